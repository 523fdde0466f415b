//! Asks one node. No question here makes a validator sign, write or ask the others, except that a
//! node of release 0.2 passes a read barrier for a query.

use std::convert::Infallible;
use std::ops::RangeInclusive;
use std::sync::Mutex;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use tributary_ledger::Genesis;
use tributary_service::Topology;
use tributary_service::topology_file::{CHECK_INTERVAL, TopologyFile};
use tributary_transport::topology::TopologyPoll;
use tributary_transport::{Endpoint, NodeLinks, PeerLink, RequestError};
use tributary_types::{BlockHeight, ChainId};
use tributary_wire::node::{ArchivedBlock, NodeError, NodeReply, NodeRequest};
use tributary_wire::query::{Answer, AnswerValue, Query};
use tributary_wire::router::{RouterReply, RouterRequest};
use tributary_wire::witness::ReadPoint;

use super::lock;
use crate::history::archive::backfill::BlockSource;

/// For a question that all nodes get at once. One that hangs delays the others by this.
const POLL_WAIT: Duration = Duration::from_secs(2);
const REPLY_WAIT: Duration = Duration::from_secs(10);
pub const WRONG_KIND: &str = "its reply is of another kind";

/// The links to the nodes of the newest topology.
pub struct Nodes(Mutex<(NodeLinks, Topology)>);

/// One replica.
#[derive(Clone)]
pub struct Node {
    chain: ChainId,
    link: PeerLink,
    /// Only a salvage asks an observer.
    is_observer: bool,
}

/// Why a question has no answer.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    #[error(transparent)]
    Told(NodeError),
    #[error("{0}")]
    Other(String),
}

impl Failure {
    pub fn other(reason: impl std::fmt::Display) -> Self {
        Self::Other(reason.to_string())
    }
}

impl From<Failure> for String {
    fn from(failure: Failure) -> Self {
        failure.to_string()
    }
}

/// A replica's word about itself.
#[derive(Debug, Clone, Copy)]
pub struct NodeReport {
    pub executed: BlockHeight,
    pub certified: BlockHeight,
    pub knows_leader: bool,
    pub leads: bool,
}

impl Nodes {
    pub fn new(endpoint: Endpoint, topology: Topology) -> Self {
        Self(Mutex::new((NodeLinks::new(endpoint), topology)))
    }

    /// Needs a runtime.
    pub fn of(&self, chain: ChainId) -> Vec<Node> {
        let (links, topology) = &mut *lock(&self.0);
        let nodes = topology.nodes_of(chain).into_iter();
        nodes.map(|(_, it)| Node::new(chain, links.to(&it.name, it.address), false)).collect()
    }

    pub async fn follow(&self, mut file: TopologyFile, genesis: &Genesis) -> Infallible {
        let mut poll = TopologyPoll::new(&lock(&self.0).0);
        loop {
            sleep(CHECK_INTERVAL).await;
            let answer = {
                let (links, topology) = &mut *lock(&self.0);
                poll.poll(links, topology.sources(), (genesis, file.version()))
            };
            answer.iter().for_each(|proof| file.offer(proof, genesis));
            if let Some(changed) = file.changed_with_nodes() {
                let (links, topology) = &mut *lock(&self.0);
                links.retain(|name| changed.node(name).is_some());
                *topology = changed;
            }
        }
    }
}

/// How many of so many nodes are a majority. Under both engines it includes an honest one.
pub const fn majority(nodes: usize) -> usize {
    nodes / 2 + 1
}

impl Node {
    pub const fn new(chain: ChainId, link: PeerLink, is_observer: bool) -> Self {
        Self { chain, link, is_observer }
    }

    pub async fn report(&self) -> Result<NodeReport, String> {
        let answer = self.poll(Query::Status).await?;
        let AnswerValue::Status(status) = answer.value else { return Err(WRONG_KIND.into()) };
        Ok(NodeReport {
            executed: answer.height,
            certified: status.certified,
            knows_leader: status.leader.is_some(),
            leads: status.leader == Some(status.validator),
        })
    }

    /// Whether it runs release 0.2 or older.
    pub fn is_old(&self) -> bool {
        // Asked twice, because the connection may begin or end in between.
        let may_be_old = || !self.link.is_after_second_release();
        !self.is_observer && may_be_old() && self.link.is_connected() && may_be_old()
    }

    /// As [`Node::query`], but it waits for no connection, and briefly for the reply.
    pub async fn poll(&self, query: Query) -> Result<Answer, String> {
        if !self.link.is_connected() {
            return Err(self.link.revoked().unwrap_or_else(|| "not connected".to_owned()));
        }
        Ok(timeout(POLL_WAIT, self.query(query)).await.map_err(|_| "no answer in time")??)
    }

    /// From the replica's own state, however old that is.
    pub async fn query(&self, query: Query) -> Result<Answer, Failure> {
        let (chain, at) = (self.chain, ReadPoint { after_barrier: false, align_ms: 0 });
        let request = match self.is_old() {
            true => NodeRequest::Query { chain, query },
            false => NodeRequest::Witness { chain, chains: 0, merchant: None, query, at },
        };
        match self.ask(&request).await? {
            NodeReply::Answer(answer) => Ok(*answer),
            _ => Err(Failure::other(WRONG_KIND)),
        }
    }

    /// Descending, and unchecked.
    pub async fn blocks_from(
        &self,
        from: BlockHeight,
        to: BlockHeight,
    ) -> Result<Vec<ArchivedBlock>, Failure> {
        match self.ask(&NodeRequest::Blocks { chain: self.chain, from, to }).await? {
            NodeReply::Blocks(blocks) => Ok(blocks),
            _ => Err(Failure::other(WRONG_KIND)),
        }
    }

    async fn ask(&self, request: &NodeRequest) -> Result<NodeReply, Failure> {
        let request = match self.is_observer {
            true => tributary_wire::encode(&RouterRequest::Salvage(Box::new(request.clone()))),
            false => tributary_wire::encode(request),
        };
        let reply = match timeout(REPLY_WAIT, self.link.request(request))
            .await
            .map_err(|_| Failure::other("no answer in time"))?
        {
            Err(RequestError::Refused(why))
                if self.is_observer && why.starts_with("malformed message") =>
            {
                return Err(Failure::other(
                    "its program is too old, so stop it normally and upgrade it",
                ));
            }
            reply => reply.map_err(Failure::other)?,
        };
        let reply = match self.is_observer {
            true => match tributary_wire::decode(&reply).map_err(Failure::other)? {
                RouterReply::Salvage(reply) => *reply,
                RouterReply::Error(error) => return Err(Failure::other(error)),
                _ => return Err(Failure::other(WRONG_KIND)),
            },
            false => tributary_wire::decode(&reply).map_err(Failure::other)?,
        };
        match reply {
            NodeReply::Error(error) => Err(Failure::Told(error)),
            reply => Ok(reply),
        }
    }
}

impl BlockSource for Node {
    fn name(&self) -> String {
        self.link.name()
    }

    async fn blocks(
        &self,
        within: RangeInclusive<BlockHeight>,
    ) -> Result<Vec<ArchivedBlock>, String> {
        Ok(self.blocks_from(*within.end(), *within.start()).await?)
    }
}
