//! `status`: every process and chain of any cluster, and what is wrong with them.
//!
//! [`ask`] asks all processes at once. [`view`] puts their answers together, [`findings`] says what
//! is wrong, and [`tables`] shows it.

mod ask;
mod findings;
mod tables;
pub mod view;

use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use clap::Args;
use serde_json::json;
use tributary_client::wall_clock;
use tributary_service::Topology;

use crate::arguments::parse_timeout;
use crate::cluster::layout::Layout;
use crate::exit::tell;
use crate::output::{Format, print, print_line};
use findings::Level;
use view::ClusterView;

pub const RETRY_PAUSE: Duration = Duration::from_millis(250);

#[derive(Debug, Args)]
pub struct StatusArguments {
    /// Ask again for this long, until there is no error.
    #[arg(long, value_name = "TIME", value_parser = parse_timeout)]
    wait: Option<Duration>,
}

pub async fn run(layout: &Layout, arguments: &StatusArguments, format: Format) -> Result<ExitCode> {
    let deadline = Instant::now() + arguments.wait.unwrap_or_default();
    let (view, findings, is_well) = loop {
        let view = look(layout).await?;
        let findings = findings::of(&view, wall_clock());
        let is_well = findings.iter().all(|finding| finding.level != Level::Error);
        if is_well || Instant::now() >= deadline {
            break (view, findings, is_well);
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    };
    let ClusterView { processes, chains } = &view;
    let document = json!({ "processes": processes, "chains": chains, "findings": findings });
    print(format, &tables::processes(&view), &document)?;
    if format == Format::Table {
        print_line!("")?;
        print(format, &tables::chains(&view), &())?;
        print_line!("{}", if findings.is_empty() { "\nAll is well." } else { "" })?;
        findings.iter().try_for_each(|finding| print_line!("{finding}"))?;
    } else if format == Format::Csv {
        findings.iter().for_each(|finding| tell(&finding.to_string()));
    }
    Ok(if is_well { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Takes [`ask::ANSWER_WAIT`] at most.
pub async fn look(layout: &Layout) -> Result<ClusterView> {
    let topology = topology(layout)?;
    Ok(ClusterView::of(&topology, ask::everyone(layout, &topology).await))
}

pub fn topology(layout: &Layout) -> Result<Topology> {
    let root = layout.root().display();
    let topology = Topology::load(&layout.topology());
    let topology = topology.with_context(|| format!("{root} holds no cluster (see --cluster)"))?;
    anyhow::ensure!(!topology.nodes.is_empty(), "the topology in {root} has no node");
    Ok(topology)
}
