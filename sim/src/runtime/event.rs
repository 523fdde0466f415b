//! All events of the simulation.

use std::sync::Arc;

use tributary_chain::Delivery;
use tributary_decisions::relay::cursor::Cursor;
use tributary_ledger::RoutesProof;
use tributary_replica::SealedJob;
use tributary_types::{BlockHeight, ChainId, Hash, Position, Signature};
use tributary_wire::node::{NodeError, Submitted};
use tributary_wire::query;
use tributary_wire::receipts::{BatchConfirmation, ProvedReceipts};
use tributary_wire::router::{Outcome, RouterError};
use tributary_wire::witness::Committee;

use crate::faults::TemporaryFault;
use crate::orders::OrderNumber;
use crate::runtime::trace::Place;

/// Something that happens at one moment of virtual time.
///
/// `life` numbers the runs of a process. An event that carries it is dropped if the process has
/// restarted since.
#[derive(Debug, Clone)]
pub enum Event {
    /// The thread of a chain has waited long enough for an input.
    Wake {
        node: u16,
        life: u64,
        chain: ChainId,
    },
    /// A message from another validator arrives.
    Peer {
        node: u16,
        chain: ChainId,
        /// The sender, as its TLS certificate proves.
        from: u16,
        /// The encoded message.
        bytes: Vec<u8>,
        /// Whether the network changed a bit of it.
        garbled: bool,
    },
    /// A node is told that the process of another validator has ended. The process may run again by
    /// now, or may never have ended.
    PeerEnded {
        node: u16,
        chain: ChainId,
        peer: u16,
    },
    /// A node has sent a snapshot, or failed to.
    SnapshotSent {
        node: u16,
        life: u64,
        chain: ChainId,
        /// The receiving validator.
        to: u16,
        succeeded: bool,
    },
    /// A device answers.
    Signed {
        node: u16,
        life: u64,
        chain: ChainId,
        message: Hash,
    },
    /// The next part of a streamed snapshot is due.
    SnapshotPart {
        node: u16,
        life: u64,
        chain: ChainId,
    },
    /// A sync of the log ends.
    Synced {
        node: u16,
        life: u64,
        /// The number of writes in the sync.
        count: usize,
    },
    /// The archive has saved the oldest pending checkpoint.
    Saved {
        node: u16,
        life: u64,
    },
    /// A job on sealed pages ends, or finds that it lacks a page.
    Sealed {
        node: u16,
        life: u64,
        chain: ChainId,
        job: SealedJob,
    },
    Start {
        node: u16,
    },
    /// A node process that was asked to stop saves its state.
    SaveBeforeStop {
        node: u16,
        life: u64,
    },
    /// A node process that was asked to stop ends.
    End {
        node: u16,
        life: u64,
    },
    /// The operator switches a validator off that has left.
    SwitchOff {
        chain: ChainId,
        validator: u16,
    },
    /// A relay or router calls a node.
    Call {
        node: u16,
        from: Place,
        /// The caller's number for this call.
        call: u64,
        chain: ChainId,
        ask: Ask,
    },
    /// A node answers a relay or router.
    Answer {
        to: Place,
        /// The caller's number for this call.
        call: u64,
        answer: Answer,
    },
    /// A front-end submits orders to a router.
    Submit {
        router: u16,
        client: u16,
        orders: Vec<OrderNumber>,
    },
    /// A router answers a front-end.
    Outcomes {
        client: u16,
        outcomes: Vec<(OrderNumber, OrderResult)>,
    },
    /// The timer of a router's task fires.
    RouterDue {
        router: u16,
        life: u64,
        task: u64,
        /// The attempt for which the timer was set.
        attempt: u32,
    },
    /// The timer of a relay's channel fires.
    RelayDue {
        relay: u16,
        life: u64,
        /// The index of the channel in the relay.
        channel: usize,
        /// The step for which the timer was set.
        step: u64,
    },
    /// The timer of a front-end fires.
    ClientDue {
        client: u16,
    },
    /// A fault strikes; the index is that in the profile's list.
    Fault(usize),
    /// A temporary fault ends.
    FaultEnds(TemporaryFault),
    /// All limits are checked.
    Inspect,
    /// The links of all processes choose their way, while one is broken.
    LinkTick,
    /// The Byzantine validators of a chain change their plan.
    Plan {
        chain: ChainId,
    },
    /// The honest validators, which a plan has drained, may lead again.
    DrainEnds {
        chain: ChainId,
    },
}

impl Event {
    /// The node process that this event belongs to, and its life if the event must not reach a
    /// later one.
    #[must_use]
    pub const fn process(&self) -> Option<(u16, Option<u64>)> {
        match self {
            Self::Peer { node, .. } | Self::PeerEnded { node, .. } | Self::Call { node, .. } => {
                Some((*node, None))
            }
            Self::Wake { node, life, .. }
            | Self::SnapshotSent { node, life, .. }
            | Self::SnapshotPart { node, life, .. }
            | Self::Signed { node, life, .. }
            | Self::Synced { node, life, .. }
            | Self::Saved { node, life }
            | Self::Sealed { node, life, .. }
            | Self::SaveBeforeStop { node, life } => Some((*node, Some(*life))),
            _ => None,
        }
    }

    /// The kind of event and where it happens, as numbers for the digest.
    #[must_use]
    pub fn mark(&self) -> (u8, u64) {
        match self {
            Self::Wake { node, chain, .. } => (1, place(*node, chain.get())),
            Self::Peer { node, chain, bytes, .. } => {
                (2, place(*node, chain.get()) | (bytes.len() as u64) << 32)
            }
            Self::SnapshotSent { node, chain, .. } => (3, place(*node, chain.get())),
            Self::SnapshotPart { node, chain, .. } => (30, place(*node, chain.get())),
            Self::Signed { node, chain, .. } => (41, place(*node, chain.get())),
            Self::Synced { node, .. } => (4, place(*node, 0)),
            Self::Saved { node, .. } => (5, place(*node, 0)),
            Self::Sealed { node, chain, .. } => (40, place(*node, chain.get())),
            Self::Start { node } => (6, place(*node, 0)),
            Self::End { node, .. } => (7, place(*node, 0)),
            Self::Call { node, call, .. } => (8, place(*node, 0) | *call << 32),
            Self::Answer { call, .. } => (9, *call),
            Self::Submit { router, client, .. } => (10, place(*router, *client)),
            Self::Outcomes { client, .. } => (11, place(*client, 0)),
            Self::RouterDue { router, task, .. } => (12, place(*router, 0) | *task << 32),
            Self::RelayDue { relay, step, .. } => (13, place(*relay, 0) | *step << 32),
            Self::ClientDue { client } => (14, place(*client, 0)),
            Self::Fault(index) => (15, *index as u64),
            Self::FaultEnds(_) => (16, 0),
            Self::Inspect => (17, 0),
            Self::LinkTick => (17, 1),
            Self::Plan { chain } => (21, place(0, chain.get())),
            Self::DrainEnds { chain } => (22, place(0, chain.get())),
            Self::SaveBeforeStop { node, .. } => (18, place(*node, 0)),
            Self::PeerEnded { node, chain, .. } => (19, place(*node, chain.get())),
            Self::SwitchOff { chain, validator } => (20, place(*validator, chain.get())),
        }
    }
}

const fn place(first: u16, second: u16) -> u64 {
    (first as u64) << 16 | second as u64
}

/// A request to a node.
#[derive(Debug, Clone)]
pub enum Ask {
    /// Execute this encoded batch, after the batches with these signatures.
    Submit(Arc<[u8]>, Vec<Signature>),
    /// Accept this encoded delivery.
    Deliver(Arc<[u8]>),
    /// Send what the chain has for another one. The call stays open until there is something.
    Outgoing {
        peer: ChainId,
        /// The last message that the receiving chain has.
        after: u64,
        /// The last acknowledgement of its own messages that the receiving chain has.
        acknowledged: u64,
    },
    /// Tell how far the channel with another chain is.
    Cursor {
        peer: ChainId,
    },
    /// Send the route table with its proof.
    Routes,
    /// Execute this encoded batch, and prove its receipts. With a height, watch it.
    SubmitProved(Arc<[u8]>, Option<BlockHeight>),
    /// Tell which batch begins here.
    ConfirmBatch(Position),
    DeliverWatched(Arc<[u8]>),
    Committee,
    /// List the channels, as of a block that other validators choose too.
    Witness {
        align_ms: u16,
    },
}

/// A node's answer.
#[derive(Debug, Clone)]
pub enum Answer {
    Receipts(Submitted),
    /// The number of the last message received, or an error if the delivery was refused.
    Delivered(Result<u64, ()>),
    Outgoing(Arc<Delivery>),
    Cursor(Cursor),
    /// The route table with its proof; `None` if no header with it is certified yet.
    Routes(Option<Arc<RoutesProof>>),
    Proved(Box<ProvedReceipts>),
    BatchConfirmed(BatchConfirmation),
    /// With the leader and its term.
    Committee(Box<Committee>, Option<u16>, u64),
    Read(Box<query::Answer>),
    Error(NodeError),
}

impl Answer {
    /// The request breaks a rule.
    #[must_use]
    pub fn refused(reason: impl ToString) -> Self {
        Self::Error(NodeError::Refused(reason.to_string()))
    }
}

/// What a router tells a front-end about an order.
pub type OrderResult = Result<Outcome, RouterError>;
