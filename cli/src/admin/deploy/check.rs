//! `deploy check`: one line for each process of this machine and for each peer of its nodes. It
//! changes nothing, and also works for a machine that was set up by hand.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use serde::Serialize;
use tributary_client::{ClientConfig, ClockOffset, InstitutionId, PublicKey};
use tributary_host::survey::{PeerView, ask_peers};
use tributary_host::{Checked, NodeConfig};
use tributary_observer::ObserverConfig;
use tributary_relay::{LoadedConfig, RelayConfig};
use tributary_reports::status::findings::Level;
use tributary_router::RouterSettings;
use tributary_service::args::fatal_error_in;
use tributary_service::settings::{Settings, load_from};
use tributary_service::status::{ProcessStatus, SignerStatus};
use tributary_service::topology::NodeRole;
use tributary_service::with_causes;
use tributary_service::{Topology, data_dir, keys};

use super::files::Holder;
use crate::admin::status::{front_end, machine};
use crate::cluster::layout::Layout;
use crate::cluster::status::{http_get, probe};
use crate::commands::word;
use crate::connect::CLOCK_OFFSET_MAX;
use crate::exit::OutcomeUnknown;
use crate::output::{Format, Rows, print};
use crate::times::parse_timeout;

const RETRY_PAUSE: Duration = Duration::from_millis(250);

#[derive(Debug, Args)]
pub struct CheckArguments {
    /// Wait this long for processes that are not ready or do not answer.
    #[arg(long, value_name = "TIME", value_parser = parse_timeout)]
    wait: Option<Duration>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
enum State {
    Ok,
    Waiting,
    Wrong,
}

#[derive(Serialize)]
struct Finding {
    /// A role on this machine, or the name of a peer.
    subject: String,
    state: State,
    reason: String,
}

pub async fn run(layout: &Layout, arguments: &CheckArguments, format: Format) -> Result<()> {
    let deadline = Instant::now() + arguments.wait.unwrap_or_default();
    let (findings, worst) = loop {
        let findings = findings(layout).await?;
        let worst = findings.iter().map(|finding| finding.state).max();
        let root = layout.root().display();
        let worst = worst.with_context(|| format!("{root} has no process: run `deploy join`"))?;
        if worst != State::Waiting || Instant::now() >= deadline {
            break (findings, worst);
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    };
    let mut rows = Rows::new(&["subject", "state", "reason"]);
    for Finding { subject, state, reason } in &findings {
        rows.push(vec![subject.clone(), word(*state), reason.clone()]);
    }
    print(format, &rows, &findings)?;
    match findings.iter().find(|finding| finding.state == worst) {
        Some(Finding { subject, state: State::Wrong, reason }) => bail!("{subject}: {reason}"),
        Some(Finding { subject, state: State::Waiting, reason }) => {
            bail!(OutcomeUnknown(format!("{subject}: {reason}")))
        }
        _ => Ok(()),
    }
}

pub fn load_node(config: &Path, role: NodeRole) -> Result<Checked> {
    Ok(Checked::load(load::<NodeConfig>(config)?, role)?)
}

fn load<T: Settings>(config: &Path) -> Result<T> {
    Ok(load_from(config, std::env::vars(), &[])?)
}

async fn findings(layout: &Layout) -> Result<Vec<Finding>> {
    let (mut own, mut peers) = (Vec::new(), Vec::new());
    for holder in Holder::ALL {
        let config = layout.root().join(holder.config());
        if !config.try_exists().with_context(|| format!("cannot read {}", config.display()))? {
            continue;
        }
        let (state, reason) = match examine(layout, holder, &config, &mut peers).await {
            Ok(None) => (State::Ok, String::new()),
            Ok(Some(reason)) => (State::Waiting, format!("not ready: {reason}")),
            Err(error) => (State::Wrong, with_causes(error.as_ref())),
        };
        own.push(Finding { subject: holder.stem().to_owned(), state, reason });
    }
    own.append(&mut peers);
    Ok(own)
}

/// Returns why the process is not ready. Fails if it cannot become ready.
async fn examine(
    layout: &Layout,
    holder: Holder,
    config: &Path,
    peers: &mut Vec<Finding>,
) -> Result<Option<String>> {
    if holder == Holder::FrontEnd {
        ClientConfig::load(config)?;
        let mut problems = Vec::new();
        front_end::connect(layout, &mut problems).await;
        return match problems.iter().find(|problem| problem.level == Level::Error) {
            Some(problem) => bail!("{}", problem.text.trim_end_matches('.')),
            None => Ok(None),
        };
    }
    check_as_at_start(holder, config)?;
    let http = match holder.node_role() {
        Some(role) => examine_node(&load_node(config, role)?, peers).await?,
        None if holder == Holder::Observer => {
            let ObserverConfig { name, topology, http, .. } = load(config)?;
            let topology = topology.map(|file| Topology::load_as(&file, &name)).transpose()?;
            let listed = topology.and_then(|it| Some(it.observer(&name)?.http));
            http.or(listed).context("the observer has no HTTP address")?
        }
        None if holder == Holder::Relay => {
            LoadedConfig::load(load::<RelayConfig>(config)?)?.entry.http
        }
        None => examine_router(layout, &load(config)?).await?,
    };
    let Some(mut reason) = probe(http).await else { return Ok(None) };
    if let Some(own) = machine::processes(layout).iter().find(|own| own.config == config)
        && let Some(words) = machine::last_words(layout, own).await
    {
        reason = format!("{reason}. {words}");
    }
    Ok(Some(format!("{http} says {reason}")))
}

/// Fails if its signing key is not registered. Returns the router's HTTP address.
async fn examine_router(layout: &Layout, settings: &RouterSettings) -> Result<SocketAddr> {
    let topology = Topology::load_as(&settings.topology, &settings.name)?;
    let placed = topology.router(&settings.name).map(|it| it.http);
    let http = settings.http.or(placed).context("the router has no HTTP address")?;
    let Some((institution, file)) = settings.institution.zip(settings.signing_key.as_ref()) else {
        return Ok(http);
    };
    // A router that does not answer is reported by its probe.
    let Ok((_, status)) = http_get(http, "status").await else { return Ok(http) };
    let running = ProcessStatus::parse(status).await.and_then(|it| it.signer);
    // The file has the key of the next start. Until then the router may run with another one.
    let key = keys::public_key(file)?;
    let configured = SignerStatus { institution, key, is_registered: None };
    let registered = registered_keys(layout, institution).await;
    for signer in running.into_iter().chain([configured]) {
        let is_registered = registered.as_ref().map(|keys| keys.contains(&signer.key));
        let signer =
            SignerStatus { is_registered: is_registered.or(signer.is_registered), ..signer };
        if let Some(problem) = signer.problem() {
            bail!(problem);
        }
    }
    Ok(http)
}

/// `None` without a front-end on this machine, or while the HF chain does not answer.
async fn registered_keys(layout: &Layout, institution: InstitutionId) -> Option<Vec<PublicKey>> {
    let client = front_end::connect(layout, &mut Vec::new()).await?;
    let own = client.institutions().await.ok()?.into_iter().find(|it| it.id == institution);
    Some(own.map(|entry| entry.keys).unwrap_or_default())
}

/// Runs the check of the systemd unit.
fn check_as_at_start(holder: Holder, config: &Path) -> Result<()> {
    let mut command = Command::new(std::env::current_exe()?);
    let output =
        command.args(["run", holder.stem(), "--check", "--config"]).arg(config).output()?;
    let said = String::from_utf8_lossy(&output.stderr);
    let last = said.lines().last().unwrap_or("its check has failed");
    let sentence = fatal_error_in(last, holder.stem()).unwrap_or(last);
    ensure!(output.status.success(), "{sentence}");
    Ok(())
}

/// Adds a finding for each peer. Returns the node's HTTP address.
async fn examine_node(checked: &Checked, peers: &mut Vec<Finding>) -> Result<SocketAddr> {
    for hosted in &checked.hosted {
        let (chain, validator) = (hosted.place.chain, hosted.place.validator);
        let first = checked.cluster.genesis.validator_set(chain);
        // A validator with a higher number came later. Only the chain knows its key.
        let expected = first.and_then(|set| set.keys().get(usize::from(validator)).copied());
        ensure!(
            expected.is_none_or(|key| key == hosted.signer().public()),
            "the seed for chain {chain} is not that of its validator {validator}: restore the file"
        );
    }
    // Before the peers are asked: a recovery may end meanwhile.
    let is_replacement = checked.is_replacement()?;
    for (subject, view) in ask_peers(checked).await? {
        let seen = view.as_ref().ok().and_then(|view| view.generation);
        let directory = &checked.config.data_dir;
        let own = data_dir::generation(directory)?;
        if !is_replacement && seen.is_some_and(|seen| seen > own) {
            bail!(data_dir::outdated(directory, &subject, own));
        }
        let (state, reason) = compare(checked, view);
        peers.push(Finding { subject, state, reason });
    }
    Ok(checked.node.http)
}

fn compare(checked: &Checked, view: Result<PeerView, String>) -> (State, String) {
    let causes = "it does not run, a firewall is between, its topology lacks this node, or CA or \
                  clock differ";
    let PeerView { cluster, clocks, .. } = match view {
        Ok(view) => view,
        Err(reason) => return (State::Waiting, format!("{reason}: {causes}")),
    };
    let own = checked.cluster.hash;
    if let Some(other) = cluster.filter(|other| *other != own) {
        let next = "give the wrong machine the cluster's genesis file";
        return (State::Wrong, format!("it is in cluster {other}, this node in {own}: {next}"));
    }
    match clocks.map(|(own, other)| ClockOffset::between(own, other)) {
        Some(offset) if offset.distance > CLOCK_OFFSET_MAX => {
            (State::Wrong, format!("this machine's clock is {offset} its clock: set both by NTP"))
        }
        Some(_) => (State::Ok, String::new()),
        None => (State::Ok, "its program is too old to compare genesis and clock".to_owned()),
    }
}
