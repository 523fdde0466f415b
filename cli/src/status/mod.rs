//! `status`: every process and chain of any cluster, and what is wrong with them.

mod tables;

use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use clap::Args;
use serde_json::json;
use tributary_client::{ChainOverview, Client, ClientConfig, wall_clock};
use tributary_reports::status::ANSWER_WAIT;
use tributary_reports::status::findings::{self, Level};
use tributary_reports::status::view::ClusterView;
use tributary_service::{Topology, TopologyError};

use crate::arguments::parse_timeout;
use crate::cluster::layout::Layout;
use crate::exit::tell;
use crate::output::{Format, print, print_line};

/// Of the time for an answer. A router takes up to a second to give up on a replica.
const CONNECT_WAIT: Duration = Duration::from_millis(700);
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

/// Takes [`ANSWER_WAIT`] at most, after the lookup of host names.
pub async fn look(layout: &Layout) -> Result<ClusterView> {
    let topology = topology(layout, Topology::load)?;
    let router = async {
        let chains = ask_router(layout).await;
        chains
            .inspect_err(|error| tracing::debug!("no router has told of the replicas: {error:#}"))
            .ok()
    };
    Ok(tributary_reports::status::look(&topology, Box::pin(router)).await)
}

async fn ask_router(layout: &Layout) -> Result<Vec<ChainOverview>> {
    let config = ClientConfig { deadline: CONNECT_WAIT, ..ClientConfig::load(&layout.client())? };
    Ok(Client::connect(config).await?.with_deadline(ANSWER_WAIT).chains().await?)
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
