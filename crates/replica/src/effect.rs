//! What goes into and out of a replica, except for peer messages: plain data.
//!
//! Carry out the effects in the order in which they are polled. Only [`Effect::Persist`],
//! [`Effect::SaveCheckpoint`], [`Effect::SendSnapshot`], [`Effect::Sealed`] and [`Effect::Sign`] are
//! answered by the host.

use std::sync::Arc;

use bytes::Bytes;
use thiserror::Error;
use tributary_chain::certificate::Vote;
use tributary_chain::evidence::DoubleSignature;
use tributary_chain::{Certificate, CertificateError, Header, InboxError};
use tributary_ledger::sealed::SealedError;
use tributary_ledger::{AdmissionError, BlockOutcomes};
use tributary_types::{BlockHeight, DecodeError, Hash, PublicKey, Receipt, TimeMs};

use crate::peer::PeerMessage;
use crate::sealed::SealedJob;
use crate::store::{Checkpoint, LogWrite};
use crate::stream::SnapshotFetch;

/// Readings of the host's clocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Now {
    /// The wall clock; may jump.
    pub wall: TimeMs,
    /// Milliseconds on a clock that never goes back.
    pub monotonic_ms: u64,
}

/// The host's number for a request; unique while the request is open.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

/// What a replica asks of its host.
#[derive(Debug, Clone)]
pub enum Effect {
    /// Write to the log. When this write and all before it are durable, call `handle_persisted`
    /// with the number.
    Persist(u64, LogWrite),
    /// Send to a validator. Messages may be lost or reordered.
    Send {
        /// The validator's number.
        to: u16,
        message: PeerMessage,
    },
    /// Send a whole state, which is a large message. Then call `handle_snapshot_sent` or
    /// `handle_snapshot_failed`.
    SendSnapshot {
        /// The validator's number.
        to: u16,
        /// Always a [`PeerMessage::Snapshot`].
        message: PeerMessage,
    },
    /// The next checkpoint, which has this index, is a snapshot. Serve its pages to the other
    /// validators for as long as they fetch them, also after later checkpoints.
    KeepCheckpoint { index: u64 },
    /// Fetch and verify a snapshot, then call `handle_snapshot_fetched`. It replaces an earlier task.
    FetchSnapshot(Box<SnapshotFetch>),
    /// The only answer to a request.
    Reply { request: RequestId, reply: Reply },
    /// A block was executed: for the archive, metrics and subscribers. After a restart, the blocks
    /// after the checkpoint come again.
    Executed(Arc<ExecutedBlock>),
    /// A quorum signed a header that this replica executed. That certifies the header and all
    /// before it. Not every header is signed: see [`crate::signing`].
    Certified { header: Header, certificate: Certificate },
    /// Save a checkpoint. When it is durable, call `handle_checkpointed` with its index.
    SaveCheckpoint {
        /// Its pages are the whole state if `complete`, otherwise those that changed.
        checkpoint: Checkpoint,
        /// Whether to delete all older pages.
        complete: bool,
    },
    /// Work on sealed pages. It comes only with
    /// [`keeps_sealed_on_disk`](crate::ReplicaConfig::keeps_sealed_on_disk), or for a state from a
    /// replica with that setting.
    Sealed(SealedJob),
    /// Sign this with the [external key](crate::ReplicaConfig::external_key). Then call
    /// `handle_signed`, also after a failure: until then no further request comes.
    Sign(Hash),
    /// The leader or the term changed.
    LeaderChanged {
        /// The validator's number.
        leader: Option<u16>,
        term: u64,
    },
    /// A replica whose disk was lost has recovered everything that it may have confirmed. Clear
    /// [`recovering_lost_disk`](crate::Restored::recovering_lost_disk) in storage.
    DiskRecovered,
    /// A validator has signed two things that exclude each other. It is verified, and may come again.
    Evidence(Box<DoubleSignature>),
    /// The replica has stopped for good. Always the last effect.
    Fatal(Fatality),
}

/// The answer to a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// To a batch: it is executed and durable on a quorum.
    Receipts {
        height: BlockHeight,
        /// Index of the batch's first outcome in the block.
        first_index: u32,
        /// One per operation, then one per payment.
        receipts: Vec<Receipt>,
    },
    /// To a delivery: the number of the channel's last message that was applied, or why the
    /// delivery was refused.
    Delivered(Result<u64, InboxError>),
    /// To a read: the ledger now holds everything that was acknowledged before the read.
    ReadReady,
    /// Nothing was done: this replica does not lead.
    NotLeader {
        /// The leader's validator number, if known.
        hint: Option<u16>,
    },
    /// The replica lost its leadership while the request was in flight. The request may still be
    /// executed. Retry with the same ids.
    Unknown,
    /// Nothing was done: a queue is full.
    Overloaded { retry_after_ms: u64 },
    /// Nothing was done: the batch breaks a rule. Retrying will not help.
    Refused(AdmissionError),
    /// Nothing was done: the request does not fit a log entry.
    TooLarge {
        /// Canonical bytes of the batch or delivery.
        bytes: usize,
        limit: usize,
    },
}

/// A block with everything that its execution produced.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExecutedBlock {
    pub header: Header,
    /// Canonical bytes of the body, as consensus ordered it.
    pub body: Bytes,
    pub outcomes: BlockOutcomes,
    /// The number of statement rows that the block has credited.
    pub credited_rows: u64,
}

impl ExecutedBlock {
    /// The reply to the batch whose `count` outcomes begin at `first`.
    pub(crate) fn receipts_from(&self, first: usize, count: usize) -> Reply {
        let receipts =
            self.outcomes.receipts.get(first..first + count).unwrap_or_default().to_vec();
        let first_index = u32::try_from(first).unwrap_or(u32::MAX);
        Reply::Receipts { height: self.header.height, first_index, receipts }
    }
}

/// Why a replica stopped for good. The fields are evidence for operators.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Fatality {
    /// A quorum signed another header than this replica executed.
    #[error("diverged at height {height}: executed {own}, {} validators signed {other}", votes.len())]
    Diverged {
        height: BlockHeight,
        /// Hash of the header executed here.
        own: Hash,
        /// Hash of the header that the quorum signed.
        other: Hash,
        /// The quorum's signatures.
        votes: Vec<Vote>,
    },
    /// Replay does not lead to the header that was certified before.
    #[error("replay of height {height} gives header {replayed}, but {certified} was certified")]
    ReplayMismatch { height: BlockHeight, replayed: Hash, certified: Hash },
    /// Consensus ordered bytes that do not decode as a body.
    #[error(
        "log entry {index} is not a block body: {error}. If the rules were upgraded, start this \
         node with a newer program"
    )]
    Undecodable {
        /// Raft index.
        index: u64,
        error: DecodeError,
    },
    /// Consensus ordered an entry of a kind that this replica does not know.
    #[error("log entry {index} is of unknown kind {kind}")]
    UnknownEntry {
        /// Raft index.
        index: u64,
        /// Raft's entry type.
        kind: u8,
    },
    #[error(
        "key {found} is not validator {validator}'s registered key {expected}: start the node with \
         that key, or run `tributary validators abort`"
    )]
    WrongKey { validator: u16, expected: PublicKey, found: PublicKey },
    /// A bug.
    #[error("raft refuses the validators of the ledger: {0}")]
    Members(String),
    /// The host has answered a job on sealed pages wrongly: a bug.
    #[error("{0}")]
    SealedPage(SealedError),
    /// raft installs a state that this replica did not receive: a bug.
    #[error("raft installs the state at log entry {index}, which was not received")]
    SnapshotMissing {
        /// Raft index.
        index: u64,
    },
    /// A bug, or more validators lie than the chain bears.
    #[error("the consensus engine failed: {0}")]
    Engine(String),
}

/// Why a message of a peer was refused. The replica is unharmed. Hosts count these errors per peer.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum PeerError {
    /// The sender or receiver inside the message differs from the connection's.
    #[error("message says {found} where validator {expected} was expected")]
    WrongValidator {
        /// The validator's number.
        expected: u16,
        /// What the message says: a validator's index, or a raft id less one.
        found: u64,
    },
    /// No such member of the validator set.
    #[error("validator {0} is not in the set")]
    UnknownValidator(u16),
    #[error("the signature of validator {0} over the next validator set is wrong")]
    Succession(u16),
    /// raft would not survive the message, or no honest peer sends it.
    #[error("raft message: {0}")]
    Raft(&'static str),
    /// The signature of a vote does not verify.
    #[error("vote for height {height}: {error}")]
    Vote { height: BlockHeight, error: CertificateError },
    /// A certificate does not hold for the header beside it.
    #[error("certificate of height {height}: {error}")]
    Certificate { height: BlockHeight, error: CertificateError },
    /// A snapshot's pages, header and certificate do not belong together.
    #[error("snapshot at height {height}: {reason}")]
    Snapshot { height: BlockHeight, reason: String },
    /// A snapshot that no certificate proves. It may be correct, but this replica must not trust a
    /// single validator.
    #[error(
        "no quorum has signed the state at height {0}, and accept_unproved_snapshots is not set"
    )]
    UnprovedSnapshot(BlockHeight),
    /// No honest peer sends this to the BFT engine.
    #[error("consensus message: {0}")]
    Bft(&'static str),
    #[error("forwarded request: {0}")]
    Forwarded(&'static str),
    #[error(
        "fewer than {needed} peers confirm that the chain has not switched or grown: start the \
         validators that are down, and keep only present ones in the topology"
    )]
    TooFewWitnesses { needed: usize },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ReplicaStatus {
    pub term: u64,
    pub leader: Option<u16>,
    /// Highest raft index known to be committed.
    pub commit: u64,
    /// Highest raft index that the leader reports as committed. `None` until the leader has
    /// reported one since this replica started.
    pub leader_commit: Option<u64>,
    /// Whether this replica has lacked the same committed entries for an election timeout. It is
    /// far behind, or it waits for a snapshot.
    pub is_catching_up: bool,
    /// Highest raft index executed.
    pub applied: u64,
    /// Height executed.
    pub height: BlockHeight,
    /// Highest height certified here.
    pub last_certified: BlockHeight,
    /// First raft index in the log.
    pub log_first: u64,
    /// Last raft index in the log.
    pub log_last: u64,
    /// Requests waiting to be proposed, and parked deliveries.
    pub pending_requests: usize,
    /// Bytes of the pending requests.
    pub pending_bytes: usize,
    /// Blocks proposed and not executed yet.
    pub in_flight_blocks: usize,
    /// Reads waiting for their barrier.
    pub pending_reads: usize,
    /// Whether the replica is still recovering from a lost disk.
    pub recovering_lost_disk: bool,
    /// Sealed pages that the replica has to load before it executes.
    pub missing_sealed_pages: u64,
    /// Whether execution waits for such pages, or for seconds now for a read of one.
    pub lacks_sealed_pages: bool,
}

/// What a replica under BFT reports besides its [`ReplicaStatus`]. The counters begin at its start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct BftStatus {
    /// The round of the open height. It is 0 while all is well.
    pub round: u32,
    pub failed_rounds: u64,
    /// Watched requests that wait for their block.
    pub watched_requests: usize,
    /// Those that the proposer has had for [`OVERDUE_MS`](crate::OVERDUE_MS).
    pub overdue_requests: usize,
    /// Bodies that this validator voted against because of their time.
    pub refused_for_time: u64,
    /// The same for bodies that omitted overdue work.
    pub refused_for_omission: u64,
    /// The same for bodies with a wrong step or size.
    pub refused_for_step: u64,
}
