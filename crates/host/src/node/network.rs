//! The way from a replica to the other replicas of its chain: consensus messages, and
//! requests for blocks and snapshots.
//!
//! Small messages are queued, and no thread waits for them. A message that finds no connection
//! or a full queue is lost. The replica is then told that the peer is unreachable.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use crossbeam_channel::Sender;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::AbortHandle;
use tributary_service::Topology;
use tributary_service::runtime::spawn_blocking;
use tributary_transport::PeerLink;
use tributary_types::{BlockHeight, ChainId};
use tributary_wire::node::{ArchivedBlock, NodeReply, NodeRequest};

use crate::chain::Completion;
use crate::history::archive::backfill::BlockSource;
use crate::storage::snapshots::fetch::PartResult;

const OTHER_REPLY: &str = "the reply belongs to another request";

/// By validator. `None` if the topology no longer has this replica.
pub type PeerLinks = Option<BTreeMap<u16, PeerLink>>;

/// Links to the other validators of one chain.
#[derive(Debug)]
pub struct PeerNetwork {
    chain: ChainId,
    runtime: Handle,
    links: watch::Receiver<PeerLinks>,
    topology: watch::Receiver<Arc<Topology>>,
}

/// The archive of another validator of a chain.
#[derive(Debug)]
pub struct PeerArchive {
    pub validator: u16,
    chain: ChainId,
    link: PeerLink,
}

impl PeerNetwork {
    /// Needs a runtime.
    pub fn new(
        chain: ChainId,
        links: watch::Receiver<PeerLinks>,
        topology: watch::Receiver<Arc<Topology>>,
    ) -> Self {
        Self { chain, runtime: Handle::current(), links, topology }
    }

    /// Lists the archives of the validators that the topology has at each call.
    pub fn archives(&self) -> impl Fn() -> Vec<PeerArchive> + Send + Sync + use<> {
        let (chain, links) = (self.chain, self.links.clone());
        let archive = move |(validator, link): (&u16, &PeerLink)| PeerArchive {
            validator: *validator,
            chain,
            link: link.clone(),
        };
        move || links.borrow().iter().flatten().map(archive).collect()
    }

    /// Whether the topology still has this replica.
    pub fn is_placed(&self) -> bool {
        self.links.borrow().is_some()
    }

    /// Whether the topology says that the cluster uses BFT.
    pub fn uses_bft(&self) -> bool {
        self.topology.borrow().uses_bft
    }

    /// The other validators in the topology.
    pub fn peers(&self) -> Vec<u16> {
        self.links.borrow().iter().flat_map(BTreeMap::keys).copied().collect()
    }

    /// Whether the topology has this replica and lacks that other validator.
    pub fn lacks(&self, validator: u16) -> bool {
        self.links.borrow().as_ref().is_some_and(|links| !links.contains_key(&validator))
    }

    /// The round trip within which so many other validators answer.
    pub fn round_trip_of(&self, count: usize) -> Duration {
        PeerLink::round_trip_of(count, self.links.borrow().iter().flat_map(BTreeMap::values))
    }

    pub fn name_of(&self, validator: u16) -> Option<String> {
        Some(self.links.borrow().as_ref()?.get(&validator)?.name())
    }

    /// Queues a frame. An urgent one overtakes the others. Returns false if it is lost.
    #[must_use]
    pub fn send(&self, to: u16, frame: Vec<u8>, is_urgent: bool) -> bool {
        self.links.borrow().as_ref().and_then(|links| links.get(&to)).is_some_and(|link| {
            match is_urgent {
                true => link.send_urgent(frame).is_ok(),
                false => link.send(frame).is_ok(),
            }
        })
    }

    /// Like [`Self::send`], for a frame that ends with a block. The block is not copied.
    pub(crate) fn send_block(&self, to: u16, prefix: Vec<u8>, block: Bytes) -> bool {
        let links = self.links.borrow();
        let link = links.as_ref().and_then(|links| links.get(&to));
        link.is_some_and(|link| link.send_prefixed(prefix, block).is_ok())
    }

    /// Runs a task of this chain.
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) -> AbortHandle {
        self.runtime.spawn(task).abort_handle()
    }

    /// Returns a function that asks a validator for the part of its snapshot at an offset.
    pub fn snapshot_parts(
        &self,
        keeper: u16,
        index: u64,
    ) -> impl Fn(u64) -> Pin<Box<dyn Future<Output = PartResult> + Send>> + Send + Sync + use<>
    {
        let (chain, links) = (self.chain, self.links.clone());
        move |offset| {
            let link = links.borrow().as_ref().and_then(|links| links.get(&keeper)).cloned();
            Box::pin(async move {
                let link = link.ok_or_else(|| format!("the topology lacks validator {keeper}"))?;
                match ask(&link, &NodeRequest::SnapshotPart { chain, index, offset }).await? {
                    NodeReply::SnapshotPart(part) => Ok(part),
                    _ => Err(OTHER_REPLY.to_owned()),
                }
            })
        }
    }

    /// Encodes a frame on another thread, sends it on a stream of its own, and reports the result.
    pub fn send_large(
        &self,
        to: u16,
        encode: impl FnOnce() -> Vec<u8> + Send + 'static,
        done: Sender<Completion>,
    ) {
        let link = self.links.borrow().as_ref().and_then(|links| links.get(&to)).cloned();
        self.runtime.spawn(async move {
            let sent = match (link, spawn_blocking(encode).await) {
                (Some(link), Ok(frame)) => link.send_large(Bytes::from(frame)).await.is_ok(),
                _ => false,
            };
            let completion =
                if sent { Completion::SnapshotSent(to) } else { Completion::SnapshotFailed(to) };
            if done.try_send(completion).is_err() {
                tracing::debug!("a chain's thread ended before its snapshot was sent");
            }
        });
    }
}

impl PeerArchive {
    pub fn name(&self) -> String {
        format!("{} on chain {}", self.link.name(), self.chain)
    }

    /// # Errors
    /// One sentence, if the peer does not answer or answers with an error.
    pub async fn request(&self, request: &NodeRequest) -> Result<NodeReply, String> {
        ask(&self.link, request).await
    }
}

impl BlockSource for PeerArchive {
    fn name(&self) -> String {
        Self::name(self)
    }

    fn round_trip(&self) -> Option<Duration> {
        self.link.round_trip()
    }

    async fn blocks(
        &self,
        within: RangeInclusive<BlockHeight>,
    ) -> Result<Vec<ArchivedBlock>, String> {
        let (to, from) = within.into_inner();
        let request = NodeRequest::Blocks { chain: self.chain, from, to };
        match ask(&self.link, &request).await? {
            NodeReply::Blocks(blocks) => Ok(blocks),
            _ => Err(OTHER_REPLY.to_owned()),
        }
    }
}

async fn ask(link: &PeerLink, request: &NodeRequest) -> Result<NodeReply, String> {
    let reply = link.request(tributary_wire::encode(request)).await;
    let reply = reply.map_err(|error| error.to_string())?;
    match tributary_wire::decode(&reply).map_err(|error| error.to_string())? {
        NodeReply::Error(error) => Err(error.to_string()),
        reply => Ok(reply),
    }
}
