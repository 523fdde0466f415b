//! The way from a replica to the other replicas of its chain: consensus messages, and
//! requests for blocks.
//!
//! Small messages are queued, and no thread waits for them. A message that finds no connection
//! or a full queue is lost. The replica is then told that the peer is unreachable.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use bytes::Bytes;
use crossbeam_channel::Sender;
use tokio::runtime::Handle;
use tributary_service::Topology;
use tributary_service::topology::ReplicaPlace;
use tributary_transport::{NodeLinks, PeerLink};
use tributary_types::{BlockHeight, ChainId};
use tributary_wire::node::{ArchivedBlock, NodeReply, NodeRequest};

use crate::archive::backfill::BlockSource;
use crate::chain::{Completion, PeerInput};

/// Links to the other validators of one chain.
#[derive(Debug)]
pub struct PeerNetwork {
    chain: ChainId,
    runtime: Handle,
    links: BTreeMap<u16, PeerLink>,
}

/// The archive of another validator of a chain.
#[derive(Debug)]
pub struct PeerArchive {
    chain: ChainId,
    validator: u16,
    link: PeerLink,
}

impl PeerNetwork {
    /// Needs a runtime.
    pub fn dial(links: &mut NodeLinks, topology: &Topology, own: ReplicaPlace) -> Self {
        let others = topology.nodes_of(own.chain).into_iter().filter(|it| it.0 != own.validator);
        let links = others.map(|(validator, node)| (validator, links.to(&node.name, node.address)));
        Self { chain: own.chain, runtime: Handle::current(), links: links.collect() }
    }

    #[must_use]
    pub fn archives(&self) -> Vec<PeerArchive> {
        let chain = self.chain;
        let archive = |(validator, link): (&u16, &PeerLink)| PeerArchive {
            chain,
            validator: *validator,
            link: link.clone(),
        };
        self.links.iter().map(archive).collect()
    }

    /// From now on, tells the chain when the process of another validator has ended.
    pub fn report_ends(&self, peers: &Sender<PeerInput>) {
        for (validator, link) in &self.links {
            let (validator, mut ends, peers) = (*validator, link.ends(), peers.clone());
            self.runtime.spawn(async move {
                while ends.changed().await.is_ok() {
                    // If the queue is full, the link reports again while the process does not run.
                    if peers.try_send(PeerInput::Ended(validator)).is_err() {
                        tracing::debug!(validator, "a chain was not told that a peer has ended");
                    }
                }
            });
        }
    }

    /// Queues a frame. Returns false if it is lost.
    #[must_use]
    pub fn send(&self, to: u16, frame: Vec<u8>) -> bool {
        self.links.get(&to).is_some_and(|link| link.send(frame).is_ok())
    }

    /// Sends a frame on a stream of its own and reports the result.
    pub fn send_large(&self, to: u16, frame: Vec<u8>, done: Sender<Completion>) {
        let link = self.links.get(&to).cloned();
        self.runtime.spawn(async move {
            let sent = match link {
                Some(link) => link.send_large(Bytes::from(frame)).await.is_ok(),
                None => false,
            };
            let completion =
                if sent { Completion::SnapshotSent(to) } else { Completion::SnapshotFailed(to) };
            if done.try_send(completion).is_err() {
                tracing::debug!("a chain's thread ended before its snapshot was sent");
            }
        });
    }
}

impl BlockSource for PeerArchive {
    fn name(&self) -> String {
        format!("validator {} of chain {}", self.validator, self.chain)
    }

    async fn blocks(
        &self,
        within: RangeInclusive<BlockHeight>,
    ) -> Result<Vec<ArchivedBlock>, String> {
        let (to, from) = within.into_inner();
        let request = NodeRequest::Blocks { chain: self.chain, from, to };
        let reply = self.link.request(tributary_wire::encode(&request)).await;
        let reply = reply.map_err(|error| error.to_string())?;
        match tributary_wire::decode(&reply).map_err(|error| error.to_string())? {
            NodeReply::Blocks(blocks) => Ok(blocks),
            NodeReply::Error(error) => Err(error.to_string()),
            _ => Err("the reply belongs to another request".to_owned()),
        }
    }
}
