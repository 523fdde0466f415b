//! The whole cluster at one moment: what `tributary status` finds, and the load, the channels and the
//! operations under way.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tributary_client::{ChainId, Client, TimeMs, wall_clock};
use tributary_reports::progress::{self, Progress};
use tributary_reports::status;
use tributary_reports::status::findings::{self, Finding};
use tributary_reports::status::view::{ClusterView, State};
use tributary_service::Topology;
use tributary_service::runtime::spawn_blocking;

use super::channels::{Channel, Channels};
use super::meter::{Load, Meter};

/// A router takes a second to give up on a replica.
const READ_WAIT: Duration = Duration::from_millis(1_500);
/// A channel whose oldest message is older than this is a problem.
const CHANNEL_AGE_MS_MAX: u64 = 10_000;

pub struct Sample {
    pub time: TimeMs,
    pub topology: Arc<Topology>,
    pub hf_chain: ChainId,
    pub view: ClusterView,
    pub load: Load,
    pub channels: Vec<Channel>,
    pub operations: Vec<Progress>,
    pub findings: Vec<Finding>,
}

pub struct Sampler {
    client: Client,
    file: Option<PathBuf>,
    /// The last one that could be read.
    topology: Arc<Topology>,
    meter: Meter,
    channels: Channels,
    /// The last ones that the HF chain told.
    operations: Vec<Progress>,
}

impl Sampler {
    pub fn new(client: &Client, file: Option<PathBuf>) -> Self {
        let (topology, meter, channels, operations) = Default::default();
        Self {
            client: client.with_deadline(READ_WAIT),
            file,
            topology,
            meter,
            channels,
            operations,
        }
    }

    pub async fn take(&mut self) -> Sample {
        let unread = self.read_topology().await.err();
        let (client, topology, meter) = (&self.client, &self.topology, &mut self.meter);
        let processes = async {
            let view =
                status::look_with_client(topology, Box::pin(async { Some(client.clone()) })).await;
            (meter.measure(&view).await, view)
        };
        let chains = client.chain_ids();
        let channels = join_all(chains.iter().map(|chain| client.admin().channels(*chain)));
        let validators =
            join_all(chains.iter().map(|chain| progress::of_validators(client, *chain)));
        let ((load, view), channels, validators, shape) =
            tokio::join!(processes, channels, validators, self::shape(client));
        let time = wall_clock();
        let answers: BTreeMap<_, _> =
            channels.into_iter().flatten().map(|it| (it.chain, it.value)).collect();
        if let Some(of_shape) = shape {
            self.operations = of_shape;
        }
        let changes = validators.into_iter().filter_map(|it| it.ok()?);
        let mut sample = Sample {
            time,
            topology: Arc::clone(&self.topology),
            hf_chain: self.client.genesis().hf_chain(),
            findings: findings::of(&view, time),
            view,
            load,
            channels: self.channels.update(&answers, time),
            operations: self.operations.iter().cloned().chain(changes).collect(),
        };
        let is_new = |new: &Finding| sample.findings.iter().all(|it| it.subject != new.subject);
        let stalled = sample.channels.iter().filter_map(|it| sample.finding(it));
        let stalled: Vec<_> = stalled.filter(is_new).collect();
        sample.findings.extend(stalled.into_iter().chain(unread));
        sample.findings.sort_by_key(|finding| finding.level);
        sample
    }

    /// Looking up its host names can take seconds, so no thread of the API does it.
    async fn read_topology(&mut self) -> Result<(), Finding> {
        let unread = |why: &dyn Display| {
            Finding::warning("topology", format!("the list of processes is not known: {why}."))
        };
        let unset = || unread(&"set `topology` in the gateway's configuration");
        let file = self.file.clone().ok_or_else(unset)?;
        let read = spawn_blocking(move || Topology::load(&file)).await;
        self.topology = Arc::new(read.map_err(|it| unread(&it))?.map_err(|it| unread(&it))?);
        Ok(())
    }
}

/// The joins and moves. It also makes the client learn of a chain that has joined or is lost.
async fn shape(client: &Client) -> Option<Vec<Progress>> {
    let shape = client.admin().shape().await.ok()??.value;
    if progress::active_chains(client, &shape) != client.chain_ids() {
        client.admin().prove_shape().await.ok()?;
    }
    Some(progress::of_shape(&shape))
}

impl Sample {
    /// Why no message gets from one chain to another. It names no process, so merchants may read it.
    pub fn obstacle(&self, from: ChainId, to: ChainId) -> Option<String> {
        let channel = self.channels.iter().find(|it| (it.from, it.to) == (from, to));
        let stuck =
            self.view.chains.iter().find(|it| !it.commits && [from, to].contains(&it.chain));
        let mut relays = self.view.processes.iter().filter(|it| it.role == "relay").peekable();
        if channel.is_some_and(|it| it.is_frozen) {
            Some(format!("chain {to} takes no messages of chain {from}, which has broken a rule"))
        } else if let Some(stuck) = stuck {
            Some(format!("chain {} does not commit just now", stuck.chain))
        } else if relays.peek().is_some() && relays.all(|it| it.state == State::NoAnswer) {
            Some("no relay runs, and relays carry the messages between chains".to_owned())
        } else {
            let since =
                channel?.since.filter(|since| self.time.since_ms(*since) > CHANNEL_AGE_MS_MAX);
            since.map(|_| format!("no relay delivers the messages of chain {from} to chain {to}"))
        }
    }

    /// A chain that does not commit has a finding of its own.
    fn finding(&self, channel: &Channel) -> Option<Finding> {
        let Channel { from, to, .. } = *channel;
        if channel.is_frozen {
            return Some(findings::frozen_channel(from, to));
        }
        let is_old = channel.since.is_some_and(|it| self.time.since_ms(it) > CHANNEL_AGE_MS_MAX);
        let commits =
            self.view.chains.iter().all(|it| it.commits || ![from, to].contains(&it.chain));
        let why = self.obstacle(from, to).filter(|_| is_old && commits)?;
        let text = format!(
            "messages from chain {from} to {to} wait: {why}. Start the relays, or read their logs."
        );
        Some(
            Finding::error(format!("channel {from} {to}"), text)
                .with_command("tributary chains list"),
        )
    }
}
