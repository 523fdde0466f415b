//! The handle through which the other threads of the process reach a chain.

use std::sync::Arc;
use std::time::Instant;

use crossbeam_channel::{Sender, TrySendError};
use tokio::sync::{oneshot, watch};
use tributary_chain::channel::OutboxSlice;
use tributary_chain::epoch::EpochStart;
use tributary_chain::{Batch, Delivery};
use tributary_ledger::sealed::{SealedId, SealedInfo, SealedPage};
use tributary_types::{AccountId, ChainId, PublicKey};
use tributary_wire::node::{NodeError, Submitted};
use tributary_wire::query::EngineStatus;
use tributary_wire::witness::ReadPoint;

use super::input::{
    AsOf, DeliveryResult, Found, MessageRange, PeerInput, PendingRead, ReplySender, Request,
    StateRead, Turn,
};
use super::published::{CertifiedView, Published};
use super::shared_chain::{Input, SharedChain};
use crate::history::archive::blocks::BlockReader;
use crate::history::archive::marks::Marks;
use crate::history::archive::missing::MissingBlocks;
use crate::node::measure;
use crate::node::network::PeerArchive;
use crate::storage::sealed::ChainPages;
use crate::storage::snapshots::KeptSnapshots;

pub const OVERLOADED_RETRY_MS: u64 = 20;

/// Receives the chain's reply.
pub type ReplyReceiver<T> = oneshot::Receiver<Result<T, NodeError>>;

/// A handle to one chain, for all threads but its own.
#[derive(Clone)]
pub struct ChainHandle {
    pub chain: ChainId,
    /// This replica's index in the validator set.
    pub validator: u16,
    /// This queue and the next lead to the chain's thread.
    pub requests: Sender<Request>,
    pub peers: Sender<PeerInput>,
    /// Owns the replica, and runs small inputs inline.
    pub shared_chain: Arc<SharedChain>,
    /// The replica's latest status.
    pub published: Arc<Published>,
    /// The newest certified header.
    pub certified: watch::Receiver<Option<Arc<CertifiedView>>>,
    pub reader: Arc<BlockReader>,
    pub marks: Arc<Marks>,
    /// Takes requests for blocks that the archive lacks.
    pub missing: Arc<MissingBlocks>,
    pub snapshots: Arc<KeptSnapshots>,
    pub sealed: Arc<ChainPages>,
    /// Lists the chain's other validators.
    pub others: Arc<dyn Fn() -> Vec<PeerArchive> + Send + Sync>,
    /// The state that [`ChainHandle::read_state`] reads.
    pub read_point: ReadPoint,
}

impl ChainHandle {
    /// A cheap check before costly work on a request that only a leader carries out. The
    /// replica checks again.
    ///
    /// # Errors
    /// [`NodeError::NotLeader`] if another replica led a moment ago.
    pub fn check_leads(&self) -> Result<(), NodeError> {
        let leader = self.published.get().and_then(|published| published.status.leader);
        if leader == Some(self.validator) {
            return Ok(());
        }
        Err(NodeError::NotLeader { chain: self.chain, leader })
    }

    /// Executes a batch whose signatures are verified.
    pub async fn submit(
        &self,
        batch: Batch,
        turn: Turn,
        received: Instant,
    ) -> Result<Submitted, NodeError> {
        let batch = Box::new(batch);
        let unknown = NodeError::OutcomeUnknown;
        self.call(|reply| Request::Submit { batch, turn, received, reply }, unknown).await
    }

    /// The owner keys of accounts, as of a moment ago.
    pub async fn owners(
        &self,
        accounts: Vec<Option<AccountId>>,
    ) -> Result<Vec<Option<PublicKey>>, NodeError> {
        self.call(|reply| Request::Owners { accounts, reply }, stopping()).await
    }

    /// Begins to execute a delivery. The receiver gets the channel's cursor after it, or the
    /// reason why it was refused.
    pub fn begin_deliver(
        &self,
        delivery: Delivery,
        is_watched: bool,
    ) -> Result<ReplyReceiver<DeliveryResult>, NodeError> {
        let delivery = Box::new(delivery);
        self.begin(|reply| Request::Deliver { delivery, is_watched, reply })
    }

    pub async fn read_state(&self, read: StateRead) -> Result<(AsOf, Found), NodeError> {
        let at = self.read_point;
        self.call(|reply| Request::StateRead(PendingRead { read, at, reply }), stopping()).await
    }

    pub async fn engine_status(&self) -> Result<EngineStatus, NodeError> {
        self.call(Request::Engine, stopping()).await
    }

    /// Unacknowledged messages. Any replica answers. `None` if there is no such peer.
    pub async fn messages(&self, range: MessageRange) -> Result<Option<OutboxSlice>, NodeError> {
        self.call(|reply| Request::Messages { range, reply }, stopping()).await
    }

    /// `Ok` does not mean that the epoch has begun. That is published.
    pub async fn begin_epoch(&self, start: EpochStart) -> Result<(), NodeError> {
        let start = Box::new(start);
        self.call(|reply| Request::BeginEpoch { start, reply }, stopping()).await
    }

    /// The first of these sealed pages, as far as they are in memory. Any replica answers.
    pub async fn resident_pages(
        &self,
        pages: Vec<SealedInfo>,
    ) -> Result<Vec<SealedPage>, NodeError> {
        self.call(|reply| Request::ResidentPages { pages, reply }, stopping()).await
    }

    /// The next sealed pages of a log that are only on disk. `None` while the replica still loads them.
    pub async fn released_pages(
        &self,
        from: SealedId,
    ) -> Result<Option<Vec<SealedInfo>>, NodeError> {
        self.call(|reply| Request::ReleasedPages { from, reply }, stopping()).await
    }

    /// Has the last executed block certified. The certificate is published.
    pub fn want_certificate(&self) -> Result<(), NodeError> {
        self.put(Request::CertificateWanted)
    }

    /// Hands over an input from another validator. False if the queue is full and it is lost.
    #[must_use]
    pub fn put_peer(&self, input: PeerInput) -> bool {
        match self.shared_chain.try_run_inline(Input::Peer(input)) {
            Some(Input::Peer(input)) => self.peers.try_send(input).is_ok(),
            _ => true,
        }
    }

    async fn call<T>(
        &self,
        request: impl FnOnce(ReplySender<T>) -> Request,
        if_chain_ends: NodeError,
    ) -> Result<T, NodeError> {
        self.begin(request)?.await.unwrap_or(Err(if_chain_ends))
    }

    fn begin<T>(
        &self,
        request: impl FnOnce(ReplySender<T>) -> Request,
    ) -> Result<ReplyReceiver<T>, NodeError> {
        let (reply, answer) = oneshot::channel();
        self.put(request(reply)).map(|()| answer)
    }

    fn put(&self, request: Request) -> Result<(), NodeError> {
        let Some(Input::Request(request)) =
            self.shared_chain.try_run_inline(Input::Request(request))
        else {
            return Ok(());
        };
        match self.requests.try_send(request) {
            Ok(()) => Ok(()),
            Err(TrySendError::Full(_)) => {
                measure::overloaded(self.chain);
                Err(NodeError::Overloaded { retry_after_ms: OVERLOADED_RETRY_MS })
            }
            Err(TrySendError::Disconnected(_)) => Err(stopping()),
        }
    }
}

fn stopping() -> NodeError {
    NodeError::Unavailable("the node is stopping".to_owned())
}
