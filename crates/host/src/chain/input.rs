//! The inputs of a chain: one closed enum per queue.
//!
//! | queue | from | when full |
//! | --- | --- | --- |
//! | [`Completion`] | log, archive, network | never: the chain bounds how much it has under way |
//! | [`PeerInput`] | network | a message is counted and lost, consensus sends it again; an end is reported again |
//! | [`Request`] | server | the client gets `overloaded` |

use std::time::Instant;

use tokio::sync::oneshot;
use tributary_chain::channel::OutboxSlice;
use tributary_chain::epoch::EpochStart;
use tributary_chain::record::RecordSubject;
use tributary_chain::{Batch, Delivery};
use tributary_decisions::rights::Reader;
use tributary_ledger::clearing::ClearingQuery;
use tributary_ledger::compliance::ComplianceQuery;
use tributary_ledger::proof::{
    ClearingProofParts, RecordProofParts, RoutesProofParts, ShapeProofParts, StateProofParts,
    TopologyProofParts,
};
use tributary_ledger::sealed::{self, SealedInfo, SealedPage, Search};
use tributary_ledger::{KeptKey, RefundedPayment};
use tributary_replica::PeerMessage;
use tributary_types::{
    AccountId, AssetId, BlockHeight, ChainId, Hash, PaymentId, Position, PublicKey, Signature,
    TimeMs,
};
use tributary_wire::node::{NodeError, Submitted};
use tributary_wire::query::{AnswerValue, EngineStatus, PaymentFound, Query};
use tributary_wire::witness::ReadPoint;

use super::proof::ProofCapture;

/// Work that the chain handed to another thread is done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Completion {
    /// Log writes up to and including this one are durable.
    Persisted(u64),
    /// The checkpoint of this raft index is durable.
    Checkpointed(u64),
    /// A snapshot reached this validator.
    SnapshotSent(u16),
    /// A snapshot did not reach this validator.
    SnapshotFailed(u16),
    /// The fetch of a snapshot has its result.
    SnapshotFetched,
    /// The answers to the reads of sealed pages with this number.
    SealedRead(u64, Vec<sealed::Found>),
    /// The sealed pages of the job with this number are on disk. The ledger has to index these.
    SealedLoaded(u64, Vec<sealed::HashedPage>),
    /// All other replicas were asked for a sealed page in vain.
    SealedUnavailable,
    /// A device has signed this message, or has failed to.
    Signed(Hash, Option<Signature>),
}

/// An input from another validator of the chain.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "nearly all are messages")]
pub enum PeerInput {
    Message {
        /// The sender, as its certificate proves.
        from: u16,
        message: PeerMessage,
    },
    /// The process of this validator has ended. This comes after all messages that were
    /// received from it.
    Ended(u16),
}

/// Where a reply goes. Nothing reads it if the caller has left.
pub type ReplySender<T> = oneshot::Sender<Result<T, NodeError>>;

/// The cursor after a delivery, or why it was refused.
pub type DeliveryResult = Result<u64, String>;

/// A request of the server.
#[derive(Debug)]
pub enum Request {
    /// Execute a batch whose signatures are verified.
    Submit {
        batch: Box<Batch>,
        turn: Turn,
        received: Instant,
        /// Sent when the batch is final.
        reply: ReplySender<Submitted>,
    },
    Deliver {
        delivery: Box<Delivery>,
        is_watched: bool,
        reply: ReplySender<DeliveryResult>,
    },
    StateRead(PendingRead),
    /// There is no barrier.
    Engine(ReplySender<EngineStatus>),
    /// The owner keys of accounts. There is no barrier: the keys only predict what
    /// execution will ask for.
    Owners {
        /// `None` stands for a malformed payment.
        accounts: Vec<Option<AccountId>>,
        /// In the same order. `None` also for an account without an owner key.
        reply: ReplySender<Vec<Option<PublicKey>>>,
    },
    /// Propose the start of the epoch that a restored chain waits for.
    BeginEpoch {
        start: Box<EpochStart>,
        /// An error if the ledger would refuse it.
        reply: ReplySender<()>,
    },
    /// The first of these sealed pages, as far as they are in memory.
    ResidentPages {
        pages: Vec<SealedInfo>,
        reply: ReplySender<Vec<SealedPage>>,
    },
    /// The next sealed pages of a log that are only on disk.
    ReleasedPages {
        from: sealed::SealedId,
        /// `None` while the replica still loads its pages.
        reply: ReplySender<Option<Vec<SealedInfo>>>,
    },
    /// Have the last executed block certified, if it is not yet. There is no reply: the
    /// certificate is published.
    CertificateWanted,
    /// Unacknowledged messages to a peer. There is no barrier: a certificate proves them.
    Messages {
        range: MessageRange,
        /// `None` if there is no such peer.
        reply: ReplySender<Option<OutboxSlice>>,
    },
}

/// Consecutive messages of one channel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MessageRange {
    /// The receiving chain.
    pub peer: ChainId,
    /// The last message before the range.
    pub after: u64,
    /// The last message of the range. It may come as a hash only.
    pub through: u64,
}

/// A read of the state with its caller.
#[derive(Debug)]
pub struct PendingRead {
    pub read: StateRead,
    pub at: ReadPoint,
    pub reply: ReplySender<(AsOf, Found)>,
}

/// How a batch gets into a block.
#[derive(Debug)]
pub enum Turn {
    /// This replica leads, and executes it after the batches with these signatures.
    After(Vec<Signature>),
    /// This replica sees that a block above this height has it, under any proposer.
    Watched(BlockHeight),
}

/// A read of the state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StateRead {
    /// A query that the state alone answers.
    State(Query),
    /// The block up to which the archive answers this query. The state only checks that the chain
    /// may answer it.
    Newest(Query),
    /// A page of the merchants that `reader` may read.
    Merchants { reader: Reader, from: u32, limit: u32 },
    /// The latest outcome of an id that the ledger remembers.
    Payment(PaymentId),
    /// The newest entry of an account's history.
    LastEntry(AccountId),
    /// The proof of an account, proxy or merchant.
    Proof(AccountId),
    /// The proof of the route table. Only the HF chain has one; all its headers have a state root.
    RoutesProof,
    /// The same for the added chains.
    ShapeProof,
    /// The same for the topology.
    TopologyProof,
    /// A page of the records that `reader` may read.
    Records { reader: Reader, before: Option<u32>, limit: u32 },
    /// The proof of a record, if `reader` may read it.
    RecordProof { reader: Reader, subject: RecordSubject },
    /// What `reader` may see of clearing.
    Clearing { reader: Reader, query: ClearingQuery },
    /// The same with its proof.
    ClearingProof { reader: Reader, asset: AssetId, window: Option<u64> },
    /// What this reader may read of policies, profiles and orders.
    Compliance { reader: Reader, query: ComplianceQuery },
}

/// The state that a read was answered from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AsOf {
    /// Whether its rules show an institution only what concerns it.
    pub restricts_reads: bool,
    /// A reader that knows fewer active chains may leave some out.
    pub chains_needed: u64,
    pub height: BlockHeight,
    /// Block time.
    pub time: TimeMs,
}

/// The result of a [`StateRead`].
#[derive(Debug)]
pub enum Found {
    State(Box<AnswerValue>),
    /// This and the next two may still need reads of sealed pages.
    Key(Box<Search<KeptKey>>),
    Keys(Vec<Search<KeptKey>>),
    Refunded(Box<Search<RefundedPayment>>),
    Newest,
    /// Where the id's latest outcome stands, if it is remembered.
    Payment(Option<Position>),
    /// The id has no outcome yet, but can get one even after its window.
    ReservedFee(Box<PaymentFound>),
    /// [`Position::NONE`] if the account has no history.
    LastEntry(Position),
    /// `None` if there is no such account.
    Proof(Option<Box<ProofCapture<StateProofParts>>>),
    /// `None` on a user chain.
    RoutesProof(Option<Box<ProofCapture<RoutesProofParts>>>),
    ShapeProof(Option<Box<ProofCapture<ShapeProofParts>>>),
    TopologyProof(Option<Box<ProofCapture<TopologyProofParts>>>),
    RecordProof(Option<Box<ProofCapture<RecordProofParts>>>),
    ClearingProof(Option<Box<ProofCapture<ClearingProofParts>>>),
}
