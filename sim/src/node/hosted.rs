//! One replica in a node process. It does what the chain's thread does in the real host, in the
//! same order.
//!
//! The replica is told the time before an input if the last time is a few milliseconds old. After
//! every input its effects are carried out one by one, in the order in which the replica asks for
//! them. Sometimes inputs are handled before the remaining effects, as in the real host when
//! effects take long.

use std::collections::BTreeMap;
use std::sync::Arc;

use tributary_chain::channel::OutboxSlice;
use tributary_chain::{Certificate, Delivery, Header};
use tributary_decisions::reads::aligned_reads::AlignedReads;
use tributary_ledger::{Ledger, Outgoing, RoutesProof, RoutesProofParts};
use tributary_replica::{Replica, RequestId};
use tributary_types::{BlockHeight, ChainId, TimeMs};

use crate::node::receipts::ReceiptProofs;
use crate::node::snapshots::Snapshots;
use crate::runtime::event::Answer;
use crate::runtime::trace::Place;

/// Executed headers that are kept until they are certified.
const CAPTURES_MAX: usize = 256;
/// Most open calls for outgoing messages.
const OUTGOING_CALLS_MAX: usize = 256;

pub struct HostedReplica {
    pub node: u16,
    pub chain: ChainId,
    /// Its number among the chain's validators.
    pub validator: u16,
    pub replica: Replica,
    pub(crate) snapshots: Snapshots,
    pub(crate) proofs: ReceiptProofs,
    /// The calls of the confirmed reader.
    pub(crate) aligned_reads: AlignedReads<u64>,
    /// The caller of each open request.
    pub waiting: BTreeMap<RequestId, Caller>,
    /// When the replica was last told the time.
    pub told_at_us: Option<u64>,
    /// When the thread stops waiting for an input.
    pub wake_at_us: u64,
    outgoing_calls: Vec<OutgoingCall>,
    captured: BTreeMap<BlockHeight, Capture>,
    view: Option<View>,
    requests: u64,
}

/// The caller of a request, and how to answer it.
#[derive(Debug, Clone, Copy)]
pub struct Caller {
    pub place: Place,
    /// The caller's number for this call.
    pub call: u64,
    pub purpose: Purpose,
}

/// The purpose of a replica's request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// A batch.
    Submit,
    SubmitProved,
    Deliver,
    /// The cursor of a channel. The answer must include everything acknowledged before the
    /// question.
    Cursor {
        peer: ChainId,
        /// The highest acknowledged block when the question came.
        acknowledged: BlockHeight,
    },
    /// One answer of a confirmed read, which must be as fresh as a cursor.
    Witness {
        align_ms: u16,
        acknowledged: BlockHeight,
    },
    /// A state with a later block time than this.
    Later {
        after: TimeMs,
    },
    /// A state whose root is in its header.
    Proof,
}

/// A relay's open call for new outgoing messages.
#[derive(Debug, Clone, Copy)]
struct OutgoingCall {
    place: Place,
    call: u64,
    peer: ChainId,
    after: u64,
    acknowledged: u64,
}

/// A header with what it commits to: the channels and, on the HF chain, the route table.
struct Capture {
    header: Header,
    leaves: BTreeMap<ChainId, Outgoing>,
    routes: Option<RoutesProofParts>,
}

/// The newest certified header with what it commits to.
struct View {
    certificate: Certificate,
    capture: Capture,
}

impl HostedReplica {
    #[must_use]
    pub fn new(node: u16, chain: ChainId, validator: u16, replica: Replica) -> Self {
        let mut hosted = Self {
            node,
            chain,
            validator,
            snapshots: Snapshots::default(),
            proofs: ReceiptProofs::default(),
            aligned_reads: AlignedReads::default(),
            waiting: BTreeMap::new(),
            told_at_us: None,
            wake_at_us: 0,
            outgoing_calls: Vec::new(),
            captured: BTreeMap::new(),
            view: None,
            requests: 0,
            replica,
        };
        hosted.capture();
        hosted
    }

    /// Opens a request that must be answered exactly once.
    pub fn open(&mut self, caller: Caller) -> RequestId {
        let id = RequestId(self.requests);
        self.requests += 1;
        self.waiting.insert(id, caller);
        id
    }

    /// Keeps what the executed header commits to, until the header is certified.
    pub fn capture(&mut self) {
        let ledger = self.replica.ledger();
        let header = ledger.header();
        if self.captured.contains_key(&header.height) {
            return;
        }
        let leaf = |peer, sent| Some((peer, ledger.outgoing(peer, sent, 0)?));
        let leaves = ledger.channel_status();
        let leaves = leaves.iter().filter_map(|channel| leaf(channel.peer, channel.sent)).collect();
        let capture = Capture { header: header.clone(), leaves, routes: ledger.prove_routes() };
        self.captured.insert(header.height, capture);
        while self.captured.len() > CAPTURES_MAX {
            self.captured.pop_first();
        }
    }

    /// Makes a certified header available to relays, unless a newer one already is.
    pub fn publish(&mut self, header: &Header, certificate: &Certificate) {
        let is_behind = |height: &BlockHeight| *height < header.height;
        while self.captured.first_key_value().is_some_and(|(height, _)| is_behind(height)) {
            self.captured.pop_first();
        }
        let captured = self.captured.remove(&header.height);
        let newer =
            self.view.as_ref().is_none_or(|view| view.capture.header.height < header.height);
        if let Some(capture) = captured.filter(|capture| capture.header == *header)
            && newer
        {
            self.view = Some(View { certificate: certificate.clone(), capture });
        }
    }

    /// The route table with its proof. `None` unless this is the HF chain and one of its headers is
    /// certified.
    #[must_use]
    pub fn routes(&self) -> Option<RoutesProof> {
        let View { certificate, capture } = self.view.as_ref()?;
        let parts = capture.routes.clone()?;
        let certificate = with_successions(certificate, self.replica.ledger());
        Some(parts.certified(capture.header.clone(), Vec::new(), certificate))
    }

    /// Keeps a call open until there is something to answer it with.
    pub fn open_outgoing_call(
        &mut self,
        place: Place,
        call: u64,
        peer: ChainId,
        after: u64,
        acknowledged: u64,
    ) {
        self.outgoing_calls
            .retain(|outgoing_call| outgoing_call.place != place || outgoing_call.peer != peer);
        if self.outgoing_calls.len() < OUTGOING_CALLS_MAX {
            self.outgoing_calls.push(OutgoingCall { place, call, peer, after, acknowledged });
        }
    }

    /// Answers the open calls for which there is something new.
    pub fn answer_outgoing_calls(&mut self) -> Vec<(Place, u64, Answer)> {
        let mut answers = Vec::new();
        let Some(view) = &self.view else { return answers };
        let ledger = self.replica.ledger();
        self.outgoing_calls.retain(|outgoing_call| match delivery(ledger, view, outgoing_call) {
            Some(delivery) => {
                answers.push((
                    outgoing_call.place,
                    outgoing_call.call,
                    Answer::Outgoing(Arc::new(delivery)),
                ));
                false
            }
            None => true,
        });
        answers
    }
}

/// A certificate for readers that have only the genesis.
#[must_use]
pub fn with_successions(certificate: &Certificate, ledger: &Ledger) -> Certificate {
    Certificate { successions: ledger.validators().successions.clone(), ..certificate.clone() }
}

/// The messages and acknowledgements that the certified header proves and the caller lacks.
fn delivery(ledger: &Ledger, view: &View, outgoing_call: &OutgoingCall) -> Option<Delivery> {
    let View { certificate, capture } = view;
    let proof = capture.leaves.get(&outgoing_call.peer)?;
    let through = proof.leaf.sent_sequence;
    let is_newer =
        through > outgoing_call.after || proof.leaf.received_sequence > outgoing_call.acknowledged;
    if !is_newer {
        return None;
    }
    let OutboxSlice { first_sequence, messages, tail } = if through > outgoing_call.after {
        ledger.messages_through(outgoing_call.peer, outgoing_call.after, through)?
    } else {
        OutboxSlice {
            first_sequence: outgoing_call.after + 1,
            messages: Vec::new(),
            tail: Vec::new(),
        }
    };
    Some(Delivery {
        first_sequence,
        messages,
        tail,
        leaf: proof.leaf,
        path: proof.path.clone(),
        channels: proof.channels,
        header: capture.header.clone(),
        certificate: Certificate { successions: proof.successions.clone(), ..certificate.clone() },
    })
}
