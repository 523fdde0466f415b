//! `status`: every process and chain of any cluster, and what is wrong with them.

mod addresses;
mod cures;
pub mod front_end;
mod gateway;
pub mod machine;
mod recovery;
mod tables;

use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use clap::Args;
use serde_json::{Value, json};
use tributary_client::wall_clock;
use tributary_reports::charter::words::NO_CHARTER;
use tributary_reports::status::findings::{self, Cure, Finding, Level};
use tributary_reports::status::view::ClusterView;
use tributary_reports::status::{backups, forecasts, stops};
use tributary_service::{Topology, TopologyError};

use crate::cluster::layout::Layout;
use crate::exit::tell;
use crate::output::{Format, print, print_line};
use crate::times::parse_timeout;

pub const RETRY_PAUSE: Duration = Duration::from_millis(250);

#[derive(Debug, Args)]
pub struct StatusArguments {
    /// Ask again for this long, until there is no error.
    #[arg(long, value_name = "TIME", value_parser = parse_timeout)]
    wait: Option<Duration>,
    /// Also fail if the machines cannot restart one after the other, as while a link is broken.
    #[arg(long)]
    before_restart: bool,
    /// First forget your retired gateways: all that do not run now.
    #[arg(long)]
    forget_gateways: bool,
}

pub async fn run(layout: &Layout, arguments: &StatusArguments, format: Format) -> Result<ExitCode> {
    if arguments.forget_gateways {
        Box::pin(gateway::forget(layout)).await?;
    }
    let deadline = Instant::now() + arguments.wait.unwrap_or_default();
    let (view, findings, is_well) = loop {
        let (view, mut findings) = Box::pin(examine(layout)).await?;
        if arguments.before_restart
            && let Some(why) = stops::obstacle_to_restarts(&view)
        {
            findings
                .push(Finding::error("restart", format!("do not restart the machines: {why}.")));
        }
        findings.sort_by_key(|finding| finding.level);
        let is_well = is_well(&findings, arguments.wait.is_some());
        if is_well || Instant::now() >= deadline {
            break (view, findings, is_well);
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    };
    let forecasts = forecasts::of(&view);
    let forecasts = forecasts::tightest(&forecasts);
    let backups = backups::of(&view);
    print(format, &tables::processes(&view), &document(&view, &findings))?;
    if format == Format::Table {
        print_line!("")?;
        print(format, &tables::chains(&view), &())?;
        if let Some(observers) = tables::observers(&view) {
            print_line!("")?;
            print(format, &observers, &())?;
        }
        print_line!(
            "{}",
            if backups.is_empty() { "\nbackup: the nodes know of none." } else { "" }
        )?;
        for (auditor, backup) in &backups {
            print_line!("backup: {}.", backups::sentence(auditor, backup))?;
        }
        // The urgent ones are among the findings.
        let calm: Vec<_> = forecasts.iter().filter(|it| !it.forecast.is_urgent()).collect();
        if !calm.is_empty() {
            print_line!("")?;
            calm.iter().try_for_each(|it| print_line!("forecast: {}.", it.sentence()))?;
        }
        for note in addresses::notes(layout, &view, &findings)? {
            print_line!("\nnote: {note}")?;
        }
        for note in charter_note(&view).into_iter().chain(engine_note(&view)) {
            print_line!("\nnote: {note}")?;
        }
        print_line!("{}", if findings.is_empty() { "\nAll is well." } else { "" })?;
        findings.iter().try_for_each(|it| print_line!("{}", cures::shown(&view, it)))?;
    } else if format == Format::Csv {
        findings.iter().for_each(|it| cures::shown(&view, it).lines().for_each(tell));
    }
    Ok(if is_well { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// The nodes of a chain that catches up with the clock are ready now and then, which must end no wait.
fn is_well(findings: &[Finding], waits: bool) -> bool {
    !findings.iter().any(|it| it.level == Level::Error || waits && it.cure == Some(Cure::Wait))
}

/// The cluster as this machine sees it, and all findings with their commands. Errors come first.
pub async fn examine(layout: &Layout) -> Result<(ClusterView, Vec<Finding>)> {
    let (seen, of_gateway) = tokio::join!(look_as_front_end(layout), gateway::findings(layout));
    let (mut view, mut of_front_end) = seen?;
    if Box::pin(addresses::learn(layout, &view)).await {
        (view, of_front_end) = Box::pin(look_as_front_end(layout)).await?;
    }
    let mut findings = [findings::of(&view, wall_clock()), of_front_end].concat();
    gateway::amend(layout, of_gateway, &mut findings);
    if view.chains.iter().any(|it| !it.is_spare && findings::is_lost(&view, it)) {
        gateway::withhold_cures(&mut findings);
    }
    if view.institutions.is_empty() && findings.iter().all(|it| it.level != Level::Error) {
        findings.extend(Box::pin(front_end::silence(layout)).await);
    }
    Box::pin(addresses::amend(layout, &view, &mut findings)).await?;
    addresses::amend_if_moved(layout, &view, &mut findings)?;
    findings.extend(addresses::of_unconfirmed(layout, &view));
    recovery::amend(layout, &mut findings);
    cures::complete(layout, &mut findings).await;
    findings.sort_by_key(|it| it.level);
    Ok((view, findings))
}

/// What `--output json` prints.
pub fn document(view: &ClusterView, findings: &[Finding]) -> Value {
    let ClusterView { processes, chains, institutions, .. } = view;
    let forecasts = forecasts::of(view);
    json!({
        "processes": processes, "chains": chains, "institutions": institutions, "findings": findings,
        "forecasts": forecasts::tightest(&forecasts), "backups": backups::of(view),
    })
}

fn engine_note(view: &ClusterView) -> Option<&'static str> {
    let is_mixed = view.has_bft() && view.chains.iter().any(|chain| chain.engine.kind.is_raft());
    is_mixed.then_some(
        "the bft chains believe what the raft chains sign. `tributary chains engine` switches one.",
    )
}

/// One platform with one institution needs no charter, and so gets no note.
fn charter_note(view: &ClusterView) -> Option<&'static str> {
    let ledgers = || view.chains.iter().filter_map(|chain| chain.ledger.as_ref());
    if ledgers().any(|ledger| ledger.open_proposals > 0) {
        return Some("there are open proposals: see `tributary proposals`.");
    }
    let lacks_charter = ledgers().count() > 0 && !ledgers().any(|ledger| ledger.has_charter);
    (lacks_charter && view.institutions.len() > 1).then_some(NO_CHARTER)
}

/// Takes [`ANSWER_WAIT`](tributary_reports::status::ANSWER_WAIT) at most, after the lookup of host
/// names.
pub async fn look(layout: &Layout) -> Result<ClusterView> {
    Ok(look_as_front_end(layout).await?.0)
}

/// Asks only the processes. A directory without a topology knows of none.
pub async fn look_at_processes(root: &Path) -> Result<ClusterView> {
    let topology = crate::features::charter::in_use::topology(root)?;
    Ok(tributary_reports::status::look(&topology, Box::pin(async { None })).await)
}

/// Also returns what is wrong with this machine's front-end.
async fn look_as_front_end(layout: &Layout) -> Result<(ClusterView, Vec<Finding>)> {
    let (topology, mut findings) = (topology(layout, Topology::load)?, Vec::new());
    let client = Box::pin(front_end::connect(layout, &mut findings));
    let view = tributary_reports::status::look_with_client(&topology, client).await;
    Ok((view, findings))
}

pub fn topology<A>(
    layout: &Layout,
    read: fn(&Path) -> Result<Topology<A>, TopologyError>,
) -> Result<Topology<A>> {
    let root = layout.root().display();
    let topology = read(&layout.topology());
    let topology = topology.with_context(|| format!("{root} holds no cluster (see --cluster)"))?;
    anyhow::ensure!(!topology.nodes.is_empty(), "the topology in {root} has no node");
    Ok(topology)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_outlasts_the_warning_that_advises_it() {
        let warning = |cure| [Finding::warning("pause 1", String::new()).with_cure(cure)];
        assert!(!is_well(&warning(Cure::Wait), true));
        assert!(is_well(&warning(Cure::Wait), false) && is_well(&warning(Cure::Restart), true));
    }
}
