//! Messages from routers, relays and other nodes to a node, and its replies.

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_chain::epoch::Epochs;
use tributary_chain::signers::KeySignature;
use tributary_chain::succession::Succession;
use tributary_chain::{Batch, Certificate, Delivery, Header};
use tributary_ledger::proof::{ProofVersion, TopologyProof};
use tributary_ledger::sealed::SealedInfo;
use tributary_types::codec::{Decode, Encode};
use tributary_types::{
    AccountId, BlockHeight, ChainId, Hash, Position, Receipt, Signature, TimeMs,
};

use crate::canonical::{self, Canonical};
use crate::query::{Answer, Query};
use crate::receipts::{BatchConfirmation, ProvedReceipts};
use crate::refusal::RefusalCause;
use crate::witness::ReadPoint;

/// Most batches that one [`NodeRequest::SubmitAfter`] names.
pub const EARLIER_BATCHES_MAX: usize = 15;
/// Most deliveries in one request.
pub const DELIVERIES_PER_REQUEST_MAX: usize = 64;
/// How long a node may hold a [`NodeRequest::Outgoing`] request open, in ms.
pub const OUTGOING_WAIT_MS_MAX: u64 = 10_000;
/// Most blocks in one [`NodeReply::Blocks`].
pub const BLOCKS_PER_REPLY_MAX: usize = 1_024;
/// Most bytes of blocks in one [`NodeReply::Blocks`]. Only a single block may be larger.
pub const BLOCKS_REPLY_BYTES_MAX: usize = 2 << 20;
/// Most bytes of one [`SnapshotPart`].
pub const SNAPSHOT_PART_BYTES_MAX: usize = 2 << 20;
/// Most pages in one [`NodeRequest::SealedPages`], and so in its reply.
pub const SEALED_PAGES_PER_REPLY_MAX: usize = 8;

/// A request to a node.
pub type NodeRequest = NodeRequestOf<Batch>;

/// A request to a node, with `B` as the type of batches. A router forwards the batch of a front-end
/// as a `SealedBatch`, without decoding it. The encoded bytes are the same.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(bound(serialize = "B: Encode", deserialize = "B: Decode"))]
pub enum NodeRequestOf<B> {
    /// From routers: executes a signed batch. The reply comes when the batch is final on this
    /// chain.
    Submit(Canonical<B>),
    /// From relays: executes deliveries on `chain`, in this order.
    Deliver {
        /// The destination chain.
        chain: ChainId,
        /// May come from different source chains.
        deliveries: Vec<Canonical<Delivery>>,
    },
    /// From relays: asks for new messages from `chain` to `peer`, and for a proof of how many
    /// messages `chain` has received from `peer`. The node holds the request open until it has
    /// either, at most [`OUTGOING_WAIT_MS_MAX`].
    Outgoing {
        /// The source chain.
        chain: ChainId,
        /// The destination chain.
        peer: ChainId,
        /// `peer` has received the messages from `chain` up to this number.
        after: u64,
        /// `peer` knows that `chain` has received its messages up to this number.
        acknowledged: u64,
        /// How long the relay is willing to wait.
        wait_ms: u64,
    },
    /// From every role: reads.
    Query { chain: ChainId, query: Query },
    /// From nodes and auditors: asks for archived blocks, from `from` down to `to`. Any replica answers, with as
    /// many as it has without a gap and as fit into [`BLOCKS_REPLY_BYTES_MAX`]. The caller must
    /// verify them.
    Blocks {
        chain: ChainId,
        /// The highest block.
        from: BlockHeight,
        /// The lowest block, at most `from`.
        to: BlockHeight,
    },
    /// From routers: reads with the rights of one merchant of the router's institution.
    MerchantQuery { chain: ChainId, merchant: AccountId, query: Query },
    /// From routers: as `Query` or `MerchantQuery`, for a client that knows that slots move,
    /// and this many active chains.
    QueryOfChains { chain: ChainId, chains: u64, merchant: Option<AccountId>, query: Query },
    /// From nodes: asks for the hash of the genesis.
    Cluster,
    /// From nodes: tells the generation of the caller's data, or only asks for the stored one.
    Generation(Option<Generation>),
    /// From nodes that host the chain: asks for the next bytes of a snapshot that the replica has
    /// offered. `index` is its raft index.
    SnapshotPart { chain: ChainId, index: u64, offset: u64 },
    /// From nodes: tells from which backup the caller's data are restored, and asks the same.
    Epochs(Epochs),
    /// From nodes that host the chain: asks for sealed pages. Any replica answers. The caller must
    /// check their hashes.
    SealedPages { chain: ChainId, pages: Vec<Canonical<SealedInfo>> },
    /// From routers: as `Submit`, but the batch executes only after the batches with these
    /// signatures. If this leader does not get them soon, it answers `Overloaded`.
    SubmitAfter { batch: Canonical<B>, after: Vec<Signature> },
    /// As `QueryOfChains`, from a reader that compares the answers of several validators.
    Witness {
        chain: ChainId,
        chains: u64,
        merchant: Option<AccountId>,
        query: Query,
        at: ReadPoint,
    },
    /// From routers: as `Submit`. The reply comes once the block is certified, and proves the receipts.
    SubmitProved {
        batch: Canonical<B>,
        /// If set, the batch is *watched*: any validator of a Byzantine-tolerant chain takes it, sees
        /// that a block gets it, and answers from a block above this height.
        watch_above: Option<BlockHeight>,
    },
    /// From routers: asks which batch of their institution begins at a position. Any replica answers.
    ConfirmBatch { chain: ChainId, first: Position },
    /// From relays: as `Deliver`, but watched like a batch.
    DeliverWatched { chain: ChainId, deliveries: Vec<Canonical<Delivery>> },
    /// From auditors: a backup has the chain's blocks up to the one whose header has this hash.
    BackedUp { chain: ChainId, height: BlockHeight, header: Hash },
    /// Asks for the topology that the node keeps, if that is newer than this version. No chain is read.
    Topology { known: Option<ProofVersion> },
    /// From routers: asks for the key with which the node would sign as this validator.
    ValidatorKey { chain: ChainId, validator: u16 },
    /// From auditors: the caller takes no more backups, so their age is not reported. The reply is `BackedUp`.
    ForgetBackup,
    /// From relays: as `Outgoing`, for several channels. The node replies once any of them has news.
    OutgoingToPeers {
        chain: ChainId,
        /// Strictly ascending by peer.
        known: Vec<ChannelCursor>,
        wait_ms: u64,
        /// Ends the caller's other such requests for this chain, with empty replies.
        replaces: bool,
    },
}

/// How much of a channel the caller has already.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChannelCursor {
    /// The receiving chain.
    pub peer: ChainId,
    /// The last message that the caller has.
    pub after: u64,
    /// The last acknowledgement of the receiving chain's own messages that the caller has.
    pub acknowledged: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeReply {
    Submitted(Submitted),
    /// To [`NodeRequest::Deliver`]. For each delivery: the number of the last message that the
    /// chain has received from its source, or why it was refused.
    Delivered(Vec<Result<u64, String>>),
    /// To [`NodeRequest::Outgoing`]. `None` if there was nothing new in time.
    Outgoing(Option<Box<Canonical<Delivery>>>),
    /// To [`NodeRequest::Query`].
    Answer(Box<Answer>),
    /// In descending order. Empty if the highest requested block is not here.
    Blocks(Vec<ArchivedBlock>),
    /// The request was not executed, or its outcome is unknown.
    Error(NodeError),
    Cluster(Hash),
    Generation {
        /// The last one that the caller told before.
        known: Option<Generation>,
        /// The wall clock of the node that answers.
        clock: TimeMs,
    },
    /// `None` if the node does not keep that snapshot.
    SnapshotPart(Option<SnapshotPart>),
    /// `None` if the node has no blocks yet that tell.
    Epochs(Option<Epochs>),
    /// The first of the requested pages, up to one that is not here.
    SealedPages(Vec<SealedRecords>),
    Proved(Box<ProvedReceipts>),
    BatchConfirmed(BatchConfirmation),
    BackedUp,
    /// `None` if the node has no newer one. A certificate travels without its successions, so they are beside it.
    Topology(Option<Box<(TopologyProof, Vec<Succession>)>>),
    /// With its signature over `key_offer_hash`.
    ValidatorKey(KeySignature),
    /// As many deliveries as fit, at most one for each peer. Empty if there was nothing new in time.
    OutgoingToPeers(Vec<Canonical<Delivery>>),
}

/// A part of a snapshot, which is the canonical bytes of its pages, one after the other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotPart {
    /// The size of the whole snapshot.
    pub total_bytes: u64,
    #[serde(with = "serde_bytes")]
    pub bytes: Vec<u8>,
}

/// The records of one sealed page.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedRecords(#[serde(with = "serde_bytes")] pub Vec<u8>);

/// A number that grows while a node runs on the same data, signed by that node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Generation {
    pub number: u64,
    pub signature: Signature,
}

/// The outcomes of a batch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Submitted {
    pub chain: ChainId,
    /// The block that executed the batch.
    pub height: BlockHeight,
    /// Index of the batch's first outcome in the block.
    pub first_index: u32,
    /// One for each operation, then one for each payment.
    #[serde(with = "canonical::bytes")]
    pub receipts: Vec<Receipt>,
}

/// Why a node has no result for a request.
#[derive(Debug, Clone, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum NodeError {
    #[error("chain {0} has no replica here")]
    UnknownChain(ChainId),
    /// This replica does not lead. Retry with the same ids at the leader.
    #[error("not the leader of chain {chain}")]
    NotLeader {
        chain: ChainId,
        /// Validator index of the leader, if known.
        leader: Option<u16>,
    },
    /// A queue is full. Nothing was executed.
    #[error("overloaded, retry after {retry_after_ms} ms")]
    Overloaded { retry_after_ms: u64 },
    /// The replica lost its leadership while the request was under way. The request may or may not
    /// execute. Retry with the same ids.
    #[error("outcome unknown, retry with the same ids")]
    OutcomeUnknown,
    /// The request breaks a rule. A retry does not help.
    #[error("refused: {0}")]
    Refused(String),
    #[error("role {0} is not allowed to send this request")]
    Forbidden(String),
    /// The node is starting or stopping.
    #[error("unavailable: {0}")]
    Unavailable(String),
    /// The batch was executed. It repeats payment ids, and the node could not compare those
    /// payments with the earlier ones of the same id. Query each payment id for its outcome.
    #[error("executed, but the duplicate check failed: query each payment id")]
    NotCompared,
    /// As `Refused`, with a cause that the caller acts on.
    #[error("refused: {0}")]
    RefusedFor(RefusalCause),
}

impl NodeError {
    /// Callers compare errors with it, also those of released nodes. So its text must stay.
    #[must_use]
    pub fn starting() -> Self {
        Self::Unavailable("the node is starting".to_owned())
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertifiedHeader {
    pub header: Header,
    pub certificate: Certificate,
}

/// A block as a replica archives it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchivedBlock {
    pub header: Header,
    /// Canonical bytes of the body.
    #[serde(with = "serde_bytes")]
    pub body: Vec<u8>,
    /// Canonical bytes of the block's outcomes.
    #[serde(with = "serde_bytes")]
    pub outcomes: Vec<u8>,
    /// `None` if the replica does not have it.
    pub certificate: Option<Certificate>,
}
