//! `chains list`: every chain with its leader, height and channels.

use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use serde::Serialize;
use tributary_client::{AskError, ChainId, ChainKind, ChannelStatus, Client, EngineKind};
use tributary_service::Topology;

use crate::cluster::layout::Layout;
use crate::commands::if_known;
use crate::exit::tell;
use crate::output::{Format, Rows, print_all_or_one};

/// Longer than an election. A chain that is stuck does not hold up the others' rows.
const CHANNELS_WAIT: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, Serialize)]
pub struct ChainState {
    chain: u16,
    kind: ChainKind,
    engine: EngineKind,
    /// Name of the leading process.
    leader: Option<String>,
    height: u64,
    certified: u64,
    term: u64,
    /// Replicas that answered.
    replicas_up: usize,
    replicas: usize,
    /// Empty while the chain has no leader, or does not answer.
    channels: Vec<ChannelStatus>,
}

/// The state of every chain, without channels.
pub async fn states(client: &Client, topology: &Topology) -> Result<Vec<ChainState>> {
    let mut states = Vec::new();
    let (overviews, engines) = tokio::join!(client.admin().chains(), client.admin().engines());
    let (overviews, engines) = (overviews?, if_known(engines)?.unwrap_or_default());
    for overview in overviews {
        let engine = engines.iter().find(|it| it.chain == overview.chain).map(|it| it.kind());
        let leader = overview
            .leader
            .and_then(|validator| topology.node_of(overview.chain, validator))
            .map(|node| node.name.clone());
        states.push(ChainState {
            chain: overview.chain.get(),
            kind: overview.kind,
            engine: engine.unwrap_or_default(),
            leader,
            height: overview.height.get(),
            certified: overview.certified.get(),
            term: overview.term,
            replicas_up: overview.replicas.iter().filter(|(_, status)| status.is_some()).count(),
            replicas: overview.replicas.len(),
            channels: Vec::new(),
        });
    }
    Ok(states)
}

pub fn rows(states: &[ChainState]) -> Rows {
    let mut rows = Rows::new(&[
        "chain",
        "kind",
        "leader",
        "height",
        "certified",
        "term",
        "replicas",
        "channels",
    ]);
    for state in states {
        let channels = state.channels.iter().map(|channel| {
            let ChannelStatus { peer, sent, acknowledged, received, .. } = channel;
            let frozen = if channel.frozen.is_some() { " FROZEN" } else { "" };
            format!(
                "{peer}: sent {sent} ({acknowledged} acknowledged), received {received}{frozen}"
            )
        });
        rows.push(vec![
            state.chain.to_string(),
            format!("{:?}", state.kind).to_lowercase(),
            state.leader.clone().unwrap_or_default(),
            state.height.to_string(),
            state.certified.to_string(),
            state.term.to_string(),
            format!("{}/{}", state.replicas_up, state.replicas),
            channels.collect::<Vec<_>>().join("; "),
        ]);
    }
    rows
}

/// Prints every chain, or the wanted one, with its channels.
pub async fn run(
    client: &Client,
    root: &Path,
    wanted: Option<ChainId>,
    format: Format,
) -> Result<()> {
    let topology = Topology::load(&Layout::new(root).topology())?;

    let mut states = states(client, &topology).await?;
    let ask = |state: &ChainState| {
        let (client, chain) = (client.with_deadline(CHANNELS_WAIT), ChainId::new(state.chain));
        state
            .leader
            .is_some()
            .then(|| tokio::spawn(async move { client.admin().channels(chain).await }))
    };
    let asked: Vec<_> = states.iter().map(ask).collect();
    for (state, asked) in states.iter_mut().zip(asked) {
        let Some(asked) = asked else { continue };
        match asked.await? {
            Err(AskError::Unreachable { .. }) => tell(&format!(
                "warning: chain {} does not tell its channels: see `tributary status`",
                state.chain
            )),
            answer => state.channels = answer?.value,
        }
    }
    print_all_or_one(format, rows(&states), &states, &["chain"], wanted)
}
