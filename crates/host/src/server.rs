//! The server of a node: requests of routers, relays and other nodes.
//!
//! Checks run from cheap to costly: size, role, chain, then signatures. Only then the chain gets
//! the request. Every wait is bounded by a permit or a deadline.

pub mod access;
pub mod archive_reads;
pub mod blocks;
pub mod deliver;
pub mod duplicates;
pub mod history;
mod known_rules;
mod nodes;
pub mod outgoing;
pub mod payment;
pub mod prove;
pub mod query;
pub mod receipts;
pub mod refusals;
pub mod searches;
pub mod submit;
mod writes;

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::watch;
use tributary_decisions::rights::Reader;
use tributary_replica::PeerMessage;
use tributary_service::backups::BackupRuns;
use tributary_service::limits::Limit;
use tributary_service::topology::ReplicaPlace;
use tributary_service::{Topology, wall_clock};
use tributary_transport::{Endpoint, FairLimit, FairPermit, Handler, Identity, Role, Trust};
use tributary_types::ChainId;
use tributary_types::codec::decode_shared;
use tributary_wire::node::{ChannelCursor, NodeError, NodeReply, NodeRequest};
use tributary_wire::peer::PeerFrame;
use tributary_wire::query::Query;
use tributary_wire::{RefusalCause, released};

use crate::chain::{ChainHandle, OVERLOADED_RETRY_MS, PeerInput};
use crate::history::archive::search::IdWindow;
use crate::history::packs::Packs;
use crate::node::checked::Checked;
use crate::node::cluster::Cluster;
use crate::node::generation::Generations;
use crate::node::hosted::HostedChains;
use crate::node::measure;
use crate::node::node_keys::NodeKeys;
use crate::node::status::SharedLimits;
use crate::node::stop::{Stop, StopState};
use crate::node::topology_follower::TopologyFollower;
use crate::server::archive_reads::ArchiveReads;
use crate::server::outgoing::OpenPolls;
use crate::server::query::Queries;
use crate::server::receipts::ReceiptProofs;
use crate::server::refusals::Refusals;
use crate::server::submit::Admission;
use crate::signatures::SignaturePool;

/// Requests up to this size do not count towards the limit on bytes. As many as one connection may
/// have under way take a megabyte.
const UNCOUNTED_BYTES_MAX: usize = 256;

/// Serves every connection to this node.
pub struct Server {
    cluster: Arc<Cluster>,
    topology: watch::Receiver<Arc<Topology>>,
    follower: TopologyFollower,
    name: String,
    keys: NodeKeys,
    chains: HostedChains,
    /// Bounds the bytes of all requests that are worked on.
    bytes: Arc<FairLimit>,
    admission: Admission,
    queries: Queries,
    waiters: Arc<FairLimit>,
    polls: OpenPolls,
    refusals: Arc<Refusals>,
    generations: Arc<Generations>,
    trust: Trust,
    endpoint: Endpoint,
    stop: Arc<Stop>,
    packs: Option<Arc<Packs>>,
    pub backups: Arc<BackupRuns>,
}

/// What decides whether another node is heard.
pub struct Peers {
    pub follower: TopologyFollower,
    pub generations: Arc<Generations>,
    pub endpoint: Endpoint,
}

impl Server {
    /// `chains` are those that this node hosts.
    #[must_use]
    pub fn new(
        checked: &Checked,
        Peers { follower, generations, endpoint }: Peers,
        chains: HostedChains,
        signatures: Arc<SignaturePool>,
        refusals: Arc<Refusals>,
        stop: Arc<Stop>,
    ) -> Self {
        let (cluster, limits) = (Arc::clone(&checked.cluster), &checked.config.limits);
        let parameters = cluster.genesis.parameters;
        let queries = Queries {
            archive: ArchiveReads::new(limits.archive_reads_max, limits.archive_read_threads),
            receipts: ReceiptProofs::new(limits.submissions_max),
            window: IdWindow {
                back_ms: parameters.id_window_back_ms,
                ahead_ms: parameters.id_window_ahead_ms,
            },
        };
        let admission = Admission::new(cluster.hash, signatures, limits.submissions_max);
        Self {
            cluster,
            topology: follower.topology(),
            follower,
            name: checked.node.name.clone(),
            keys: checked.keys.clone(),
            chains,
            bytes: FairLimit::new(limits.request_bytes_max),
            admission,
            queries,
            waiters: FairLimit::new(limits.waiters_max),
            polls: OpenPolls::default(),
            refusals,
            generations,
            trust: endpoint.trust().clone(),
            endpoint,
            stop,
            packs: None,
            backups: Arc::new(BackupRuns::load(&checked.config.data_dir)),
        }
    }

    /// Tells these packs what the backups have.
    #[must_use]
    pub fn with_packs(self, packs: Option<Arc<Packs>>) -> Self {
        Self { packs, ..self }
    }

    /// The limits that refuse batches.
    pub fn limits(&self) -> SharedLimits {
        vec![
            (Limit::NODE_REQUEST_BYTES, Arc::clone(&self.bytes)),
            (Limit::NODE_BATCHES, Arc::clone(&self.admission.in_progress)),
        ]
    }

    async fn answer(
        &self,
        caller: &Arc<Identity>,
        request: NodeRequest,
    ) -> Result<NodeReply, NodeError> {
        access::check_request(caller, &request).inspect_err(|_| measure::denied("request"))?;
        if self.stop.state() != StopState::Running {
            return Err(NodeError::Unavailable("the node is stopping".to_owned()));
        }
        match request {
            NodeRequest::Submit(batch) => self.submit(caller, batch.0, Vec::new()).await,
            NodeRequest::SubmitAfter { batch, after } => self.submit(caller, batch.0, after).await,
            NodeRequest::SubmitProved { batch, watch_above } => {
                self.submit_proved(caller, batch.0, watch_above).await
            }
            NodeRequest::ConfirmBatch { chain, first } => self.confirm(caller, chain, first).await,
            NodeRequest::Deliver { chain, deliveries } => {
                self.deliver(chain, deliveries, false).await
            }
            NodeRequest::DeliverWatched { chain, deliveries } => {
                self.deliver(chain, deliveries, true).await
            }
            NodeRequest::Outgoing { chain, peer, after, acknowledged, wait_ms } => {
                let known = ChannelCursor { peer, after, acknowledged };
                self.outgoing(caller, chain, known, wait_ms).await
            }
            NodeRequest::OutgoingToPeers { chain, known, wait_ms, replaces } => {
                self.outgoing_to_peers(caller, chain, &known, wait_ms, replaces).await
            }
            NodeRequest::Query { chain, query } => {
                self.query(caller, access::reader(caller.role), 0, &*self.chain(chain)?, query)
                    .await
            }
            NodeRequest::MerchantQuery { chain, merchant, query } => {
                self.query(caller, Reader::Merchant(merchant), 0, &*self.chain(chain)?, query).await
            }
            NodeRequest::QueryOfChains { chain, chains, merchant, query } => {
                let reader = merchant.map_or(access::reader(caller.role), Reader::Merchant);
                self.query(caller, reader, chains, &*self.chain(chain)?, query).await
            }
            NodeRequest::Witness { chain, chains, merchant, query, at } => {
                let reader = merchant.map_or(access::reader(caller.role), Reader::Merchant);
                let chain =
                    ChainHandle { read_point: at, ..ChainHandle::clone(&*self.chain(chain)?) };
                self.query(caller, reader, chains, &chain, query).await
            }
            NodeRequest::SnapshotPart { chain, index, offset } => {
                self.snapshot_part(caller, &*self.chain(chain)?, index, offset).await
            }
            NodeRequest::Topology { known } => Ok(self.topology_after(known)),
            NodeRequest::ValidatorKey { chain, validator } => {
                self.validator_key(ReplicaPlace { chain, validator })
            }
            NodeRequest::Cluster => Ok(NodeReply::Cluster(self.cluster.hash)),
            NodeRequest::Epochs(told) => self.epochs(caller, &told),
            NodeRequest::Generation(told) => {
                let known = self.generations.note(&caller.name, told).await;
                let known = known.map_err(NodeError::Unavailable)?;
                Ok(NodeReply::Generation { known, clock: wall_clock() })
            }
            NodeRequest::Blocks { chain, from, to } => self.blocks(caller, chain, from, to).await,
            NodeRequest::BackedUp { chain, height, header } => {
                let reply = self.backed_up(caller, chain, height, header).await;
                reply.inspect(|_| self.record_backup(caller))
            }
            NodeRequest::ForgetBackup => self.forget_backup(caller).await,
            NodeRequest::SealedPages { chain, pages } => self.sealed(caller, chain, pages).await,
        }
    }

    async fn query(
        &self,
        caller: &Arc<Identity>,
        reader: Reader,
        chains: u64,
        chain: &ChainHandle,
        query: Query,
    ) -> Result<NodeReply, NodeError> {
        // A status costs nothing, and routers need it to find a leader.
        let _permit = match query {
            Query::Status | Query::KnownRules | Query::Committee => None,
            _ => Some(self.waiter(caller, chain.chain)?),
        };
        Ok(NodeReply::Answer(Box::new(self.queries.answer(chain, reader, chains, query).await?)))
    }

    fn chain(&self, chain: ChainId) -> Result<Arc<ChainHandle>, NodeError> {
        let handle = self.chains.get(chain).ok_or(NodeError::UnknownChain(chain))?;
        if handle.published.get().is_none() {
            return Err(NodeError::starting());
        }
        Ok(handle)
    }

    fn waiter(&self, peer: &Arc<Identity>, chain: ChainId) -> Result<FairPermit, NodeError> {
        self.waiters.acquire(&self.trust.share_of(peer), 1).ok_or_else(|| {
            measure::overloaded(chain);
            NodeError::Overloaded { retry_after_ms: OVERLOADED_RETRY_MS }
        })
    }

    /// Hands another validator's frame to its chain.
    fn take_frame(&self, peer: &Identity, payload: &Bytes) -> Result<(), String> {
        let frame = PeerFrame::decode(payload).map_err(|e| e.to_string())?;
        let chain = access::check_frame(&self.topology.borrow(), peer, &frame).and_then(|()| {
            let unhosted = || format!("chain {} has no replica here", frame.chain);
            self.chains.get(frame.chain).ok_or_else(unhosted)
        });
        let chain = match chain {
            Ok(chain) => chain,
            // While validators change, two nodes may have different topologies. Their connection
            // stays open, because it carries their other chains.
            Err(reason) if peer.role == Role::Node => {
                self.refusals.note(&peer.to_string(), &reason);
                return Ok(());
            }
            Err(reason) => return Err(reason),
        };
        let message: PeerMessage = decode_shared(&frame.message).map_err(|e| e.to_string())?;
        if !self.generations.hears(&peer.name) {
            return Ok(());
        }
        if !chain.put_peer(PeerInput::Message { from: frame.from, message }) {
            measure::peer_message_lost(frame.chain, "incoming");
        }
        Ok(())
    }
}

impl Handler for Server {
    const PASSES_ON: bool = true;

    fn admit(&self, peer: &Identity) -> Result<(), String> {
        let admitted = match peer.role {
            Role::Node => self.topology.borrow().node(&peer.name).is_some(),
            Role::Relay | Role::Router(_) | Role::Auditor => true,
            Role::Institution(_) | Role::Merchant(_) => false,
        };
        if admitted {
            return Ok(());
        }
        let reason = format!("{peer} may not connect to a node");
        measure::refused();
        Err(reason)
    }

    fn address_of_node(&self, name: &str) -> Option<SocketAddr> {
        self.topology.borrow().node(name).and_then(|_| self.endpoint.proved_address(name))
    }

    fn refused_as_revoked(&self) {
        measure::denied("revoked");
    }

    async fn request(
        self: Arc<Self>,
        peer: Arc<Identity>,
        payload: Bytes,
    ) -> Result<Vec<u8>, String> {
        // Small requests pass even if the node is full, so that routers can find the leader.
        let is_counted = payload.len() > UNCOUNTED_BYTES_MAX;
        let permit =
            is_counted.then(|| self.bytes.acquire(&self.trust.share_of(&peer), payload.len()));
        if let Some(None) = permit {
            measure::overloaded_unread();
            let error = NodeError::Overloaded { retry_after_ms: OVERLOADED_RETRY_MS };
            return Ok(tributary_wire::encode(&NodeReply::Error(error)));
        };
        let request: NodeRequest = match tributary_wire::decode(&payload) {
            Ok(request) => request,
            Err(error) => {
                self.refusals.note(&peer.to_string(), &error.to_string());
                return Err(error.to_string());
            }
        };
        drop(payload);
        let reply = self.answer(&peer, request).await.unwrap_or_else(|error| {
            // Other causes are usual: every client learns of moved slots and placed accounts so.
            if let NodeError::Refused(_)
            | NodeError::RefusedFor(RefusalCause::Denied(_))
            | NodeError::Forbidden(_) = error
            {
                self.refusals.note(&peer.to_string(), &error.to_string());
            }
            NodeReply::Error(error)
        });
        Ok(tributary_wire::encode(&reply))
    }

    fn reword_for_third_release(reply: Vec<u8>) -> Vec<u8> {
        released::node_reply_for_third_release(reply)
    }

    fn reword_for_released(reply: Vec<u8>) -> Vec<u8> {
        released::node_reply(reply)
    }

    fn message(&self, peer: &Identity, payload: Bytes) -> Result<(), String> {
        self.take_frame(peer, &payload).inspect_err(|_| measure::refused())
    }

    fn admit_large_message(&self, peer: &Identity) -> Result<(), String> {
        match peer.role {
            Role::Node => Ok(()),
            Role::Relay
            | Role::Router(_)
            | Role::Institution(_)
            | Role::Merchant(_)
            | Role::Auditor => {
                measure::refused();
                Err(format!("{peer} has no states to send"))
            }
        }
    }

    fn large_message(&self, peer: &Identity, payload: Bytes) -> Result<(), String> {
        self.take_frame(peer, &payload).inspect_err(|_| measure::refused())
    }
}
