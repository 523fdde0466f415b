//! Requests on their way into a block: queued, parked, or in flight.
//!
//! ```text
//!  batch ────────────────────────▶ queue ──gather──▶ in flight ──executed──▶ reply
//!  delivery ──source idle────────▶   │                                  │
//!           ──source busy─▶ parked ──┴──── examined again ◀─────────────┘
//! ```
//!
//! At most one delivery of each source chain is queued or in flight. Further deliveries of that
//! source are parked and examined again after the block. By then most of them contain nothing new.
//! The number and the bytes of all waiting requests are limited.

mod item;

use std::collections::{BTreeSet, VecDeque};

use tributary_chain::body::{BODY_BYTES_MAX, BODY_PAYMENTS_MAX};
use tributary_chain::succession::ValidatorStep;
use tributary_chain::{Body, ClockReport, Delivery};
use tributary_types::codec::{EXTENDED, Encode, encode_list};
use tributary_types::{BlockHeight, ChainId, Hash};

pub(crate) use self::item::BodySize;
pub use self::item::Item;
use crate::config::Limits;
use crate::effect::RequestId;
use crate::engine::{Committed, LogPosition};

#[derive(Debug)]
struct Queued {
    request: Option<RequestId>,
    item: Item,
    /// Counted once, because that reads all terms.
    outcomes: usize,
    /// Canonical bytes of the item, as the body will hold them.
    bytes: Vec<u8>,
}

/// The requests that a block in flight will answer. An item without a queued request has `None`.
#[derive(Debug, Default)]
pub(crate) struct Requests {
    /// In the order of the body's deliveries.
    pub deliveries: Vec<Option<RequestId>>,
    /// In the order of the body's batches, each with its number of outcomes.
    pub batches: Vec<(Option<RequestId>, usize)>,
}

impl Requests {
    pub fn ids(&self) -> impl Iterator<Item = RequestId> {
        let batches = self.batches.iter().map(|(request, _)| *request);
        self.deliveries.iter().copied().chain(batches).flatten()
    }
}

/// A block that was proposed and is not executed yet.
#[derive(Debug)]
pub(crate) struct InFlight {
    pub place: Proposed,
    pub proposed_ms: u64,
    pub body: Body,
    pub requests: Requests,
}

/// How a replica finds its own block among the committed ones.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Proposed {
    /// Raft identifies the block by its position in the log.
    InLog(LogPosition),
    /// BFT identifies the block by its height and its body's root.
    ForHeight(BlockHeight, Hash),
}

impl Proposed {
    /// Whether the committed `entry`, whose block will have `height`, is this proposal.
    pub fn is(self, entry: &Committed, height: BlockHeight) -> bool {
        match self {
            Self::InLog(position) => position == entry.position,
            Self::ForHeight(at, root) => at == height && entry.root == Some(root),
        }
    }

    pub fn has_lost_to(self, entry: &Committed, height: BlockHeight) -> bool {
        entry.body.is_some() && self.is_below(height.next()) && !self.is(entry, height)
    }

    pub fn is_below(self, height: BlockHeight) -> bool {
        matches!(self, Self::ForHeight(at, _) if at < height)
    }

    pub const fn is_of_term(self, term: u64) -> bool {
        matches!(self, Self::InLog(position) if position.term == term)
    }
}

/// A body ready to be proposed.
#[derive(Debug)]
pub(crate) struct Gathered {
    pub body: Body,
    /// Its canonical bytes.
    pub bytes: Vec<u8>,
    pub requests: Requests,
}

impl Gathered {
    pub fn without_requests(clocks: Vec<ClockReport>, step: Option<ValidatorStep>) -> Self {
        assemble(clocks, step, Vec::new())
    }
}

/// The batches and deliveries that wait for a block.
#[derive(Debug)]
pub(crate) struct Pending {
    limits: Limits,
    queue: VecDeque<Queued>,
    parked: VecDeque<(RequestId, Delivery, usize)>,
    /// Source chains with a delivery queued or in flight.
    busy: BTreeSet<ChainId>,
    queue_outcomes: usize,
    queue_bytes: usize,
    parked_bytes: usize,
}

impl Pending {
    pub fn new(limits: Limits) -> Self {
        Self {
            limits,
            queue: VecDeque::new(),
            parked: VecDeque::new(),
            busy: BTreeSet::new(),
            queue_outcomes: 0,
            queue_bytes: 0,
            parked_bytes: 0,
        }
    }

    pub fn len(&self) -> usize {
        self.queue.len() + self.parked.len()
    }

    pub fn bytes(&self) -> usize {
        self.queue_bytes + self.parked_bytes
    }

    /// Whether the limits forbid another item of `bytes`. An empty queue accepts an item of any
    /// size.
    pub fn is_full(&self, bytes: usize) -> bool {
        self.len() >= self.limits.pending_requests_max
            || (self.len() > 0 && self.bytes() + bytes > self.limits.pending_bytes_max)
    }

    /// Whether nothing waits to be proposed. Parked deliveries do not count.
    pub fn is_queue_empty(&self) -> bool {
        self.queue.is_empty()
    }

    pub fn fills_a_block(&self) -> bool {
        self.queue_outcomes >= BODY_PAYMENTS_MAX || self.queue_bytes >= BODY_BYTES_MAX
    }

    /// Whether a delivery of this source is queued or in flight.
    pub fn is_busy(&self, source: ChainId) -> bool {
        self.busy.contains(&source)
    }

    /// Appends an item to the queue. `bytes` are its canonical bytes.
    pub fn push(&mut self, request: RequestId, item: Item, bytes: Vec<u8>) {
        if let Item::Delivery(delivery) = &item {
            self.busy.insert(delivery.source());
        }
        let queued = Queued { request: Some(request), outcomes: item.outcomes(), item, bytes };
        self.queue_outcomes += queued.outcomes;
        self.queue_bytes += queued.bytes.len();
        self.queue.push_back(queued);
    }

    /// Parks a delivery of about `bytes` bytes because its source is busy.
    pub fn park(&mut self, request: RequestId, delivery: Delivery, bytes: usize) {
        self.parked_bytes += bytes;
        self.parked.push_back((request, delivery, bytes));
    }

    /// Takes the parked deliveries whose source is idle again, in order of arrival. The caller must
    /// examine each again.
    pub fn take_parked(&mut self) -> Vec<(RequestId, Delivery)> {
        let mut taken = Vec::new();
        for (request, delivery, bytes) in std::mem::take(&mut self.parked) {
            if self.busy.contains(&delivery.source()) {
                self.parked.push_back((request, delivery, bytes));
            } else {
                self.parked_bytes -= bytes;
                taken.push((request, delivery));
            }
        }
        taken
    }

    /// The block with this body is executed or lost: its sources are idle again.
    pub fn finish(&mut self, body: &Body) {
        for delivery in &body.deliveries {
            self.busy.remove(&delivery.source());
        }
    }

    /// Takes as many items from the front of the queue as fit one block.
    pub fn gather(&mut self, clocks: Vec<ClockReport>) -> Gathered {
        self.gather_with(clocks, None, 0, std::iter::empty())
    }

    /// Like [`Self::gather`], but `watched` items, which a BFT proposer must not leave out, follow the
    /// `first` few of the queue. Each comes with its size in bytes, and enters the block only once.
    pub fn gather_with<'a>(
        &mut self,
        clocks: Vec<ClockReport>,
        step: Option<ValidatorStep>,
        first: usize,
        watched: impl Iterator<Item = (&'a Item, usize)>,
    ) -> Gathered {
        let mut size = BodySize::default();
        let mut taken: Vec<_> =
            std::iter::from_fn(|| self.take(0, &mut size)).take(first).collect();
        for (item, bytes) in watched {
            if !size.has_room(item, bytes) || taken.iter().take(first).any(|it| it.item == *item) {
                continue;
            }
            if let Some(place) = self.queue.iter().position(|it| it.item == *item) {
                taken.extend(self.take(place, &mut size));
            } else {
                size.add(item, bytes);
                taken.push(Queued {
                    request: None,
                    item: item.clone(),
                    outcomes: item.outcomes(),
                    bytes: item.bytes_in_body(),
                });
            }
        }
        taken.extend(std::iter::from_fn(|| self.take(0, &mut size)));
        assemble(clocks, step, taken)
    }

    /// Takes the item at this place of the queue, if a body of that size has room for it.
    fn take(&mut self, place: usize, size: &mut BodySize) -> Option<Queued> {
        self.queue
            .get(place)
            .filter(|it| size.has_room_for(&it.item, it.outcomes, it.bytes.len()))?;
        let queued = self.queue.remove(place)?;
        size.add_counted(&queued.item, queued.outcomes, queued.bytes.len());
        self.queue_outcomes -= queued.outcomes;
        self.queue_bytes -= queued.bytes.len();
        Some(queued)
    }

    /// Empties the queue and returns all requests, parked ones too.
    pub fn clear(&mut self) -> Vec<RequestId> {
        let queued = self.queue.drain(..).filter_map(|queued| queued.request);
        let parked = self.parked.drain(..).map(|(request, _, _)| request);
        let requests = queued.chain(parked).collect();
        *self = Self::new(self.limits);
        requests
    }
}

/// Builds a body and its canonical bytes without encoding the items again.
fn assemble(
    clocks: Vec<ClockReport>,
    step: Option<ValidatorStep>,
    mut batches: Vec<Queued>,
) -> Gathered {
    let is_delivery = |it: &mut Queued| matches!(it.item, Item::Delivery(_));
    let deliveries: Vec<_> = batches.extract_if(.., is_delivery).collect();
    let mut bytes = Vec::new();
    if let Some(step) = &step {
        EXTENDED.encode(&mut bytes);
        step.encode(&mut bytes);
    }
    encode_list(&clocks, &mut bytes);
    let mut body = Body { clocks, step, ..Body::default() };
    let mut requests = Requests::default();
    // The log keeps these bytes, and so any spare capacity, beyond the next checkpoint.
    let item_bytes: usize = deliveries.iter().chain(&batches).map(|it| it.bytes.len()).sum();
    bytes.reserve_exact(2 * size_of::<u32>() + item_bytes);
    append_count(deliveries.len(), &mut bytes);
    for queued in &deliveries {
        bytes.extend_from_slice(&queued.bytes);
    }
    append_count(batches.len(), &mut bytes);
    for queued in &batches {
        bytes.extend_from_slice(&queued.bytes);
    }
    for queued in deliveries.into_iter().chain(batches) {
        match queued.item {
            Item::Delivery(delivery) => {
                requests.deliveries.push(queued.request);
                body.deliveries.push(*delivery);
            }
            Item::Batch(batch) => {
                requests.batches.push((queued.request, batch.outcome_count()));
                body.batches.push(batch);
            }
        }
    }
    Gathered { body, bytes, requests }
}

fn append_count(count: usize, bytes: &mut Vec<u8>) {
    u32::try_from(count).expect("a block holds at most a few thousand items").encode(bytes);
}

#[cfg(test)]
mod tests {
    use super::*;
    use tributary_chain::message::Transfer;
    use tributary_chain::{Batch, Message};
    use tributary_types::codec::{Decode as _, Reader};
    use tributary_types::{InstitutionId, PaymentRecord, SigningKey, TimeMs};

    fn record() -> PaymentRecord {
        tributary_types::codec::decode_exact(&[0; PaymentRecord::BYTES]).unwrap()
    }

    fn batch(payments: usize) -> Batch {
        let key = SigningKey::from_seed([1; 32]);
        let (chain, institution) = (ChainId::new(1), InstitutionId::new(1));
        let payments = vec![record(); payments];
        Batch::sign(&Hash::ZERO, chain, institution, &key, vec![], payments, vec![])
    }

    fn push(pending: &mut Pending, request: u64, payments: usize) {
        let batch = batch(payments);
        let bytes = batch.to_bytes();
        pending.push(RequestId(request), Item::Batch(batch), bytes);
    }

    #[test]
    fn the_assembled_bytes_are_the_canonical_ones() {
        let mut pending = Pending::new(Limits::default());
        push(&mut pending, 1, 3);
        push(&mut pending, 2, 1);
        let clocks = vec![ClockReport { validator: 0, time: TimeMs::new(5) }];
        let gathered = pending.gather(clocks);
        assert_eq!(gathered.bytes.capacity(), gathered.bytes.len());
        assert_eq!(gathered.bytes, gathered.body.to_bytes());
        assert_eq!(gathered.requests.batches, [(Some(RequestId(1)), 3), (Some(RequestId(2)), 1)]);
        assert_eq!((pending.len(), pending.bytes()), (0, 0));
    }

    #[test]
    fn a_block_gathers_up_to_its_limits_in_order() {
        let mut pending = Pending::new(Limits::default());
        for (request, payments) in [(1, 4_000), (2, 4_000), (3, 4_000), (4, 10)] {
            push(&mut pending, request, payments);
        }
        assert!(pending.fills_a_block());
        let ids = |gathered: Gathered| gathered.requests.ids().map(|id| id.0).collect::<Vec<_>>();
        assert_eq!(ids(pending.gather(vec![])), [1, 2]);
        assert_eq!(ids(pending.gather(vec![])), [3, 4]);
        assert!(pending.is_queue_empty());
    }

    #[test]
    fn a_delivery_whose_outcomes_might_not_fit_waits_for_the_next_block() {
        let mut pending = Pending::new(Limits::default());
        push(&mut pending, 0, BODY_PAYMENTS_MAX);
        for (request, count) in [(1, 1_024), (2, 1_024), (3, 1)] {
            let mut delivery = Delivery::decode(&mut Reader::new(&[0; 1_024])).unwrap();
            delivery.messages = vec![Message::Transfer(Transfer { payment: record() }); count];
            let bytes = delivery.to_bytes();
            pending.push(RequestId(request), Item::Delivery(Box::new(delivery)), bytes);
        }
        let mut body = pending.gather(vec![]).body;
        assert_eq!(body.deliveries.len(), 2);
        assert!(!BodySize::of(&body, 0).has_too_many_entries());
        body.deliveries.extend(pending.gather(vec![]).body.deliveries);
        assert!(BodySize::of(&body, 0).has_too_many_entries());
    }

    #[test]
    fn watched_items_that_fit_overtake_the_queue_and_are_gathered_once() {
        let mut pending = Pending::new(Limits::default());
        (1..=3).zip(1..).for_each(|(request, payments)| push(&mut pending, request, payments));
        let watched = [1, BODY_PAYMENTS_MAX, 3, 4].map(|payments| Item::Batch(batch(payments)));
        let watched = watched.iter().map(|it| (it, it.bytes_in_body().len()));
        let gathered = pending.gather_with(vec![], Some(ValidatorStep::Decide(1)), 1, watched);
        assert_eq!(gathered.bytes, gathered.body.to_bytes());
        let id = |number| Some(RequestId(number));
        assert_eq!(gathered.requests.batches, [(id(1), 1), (id(3), 3), (None, 4), (id(2), 2)]);
    }

    #[test]
    fn a_queue_is_full_by_count_or_by_bytes() {
        let limits =
            Limits { pending_requests_max: 2, pending_bytes_max: 1_000, ..Limits::default() };
        let mut pending = Pending::new(limits);
        assert!(!pending.is_full(5_000));
        push(&mut pending, 1, 1);
        assert!(!pending.is_full(500));
        assert!(pending.is_full(5_000));
        push(&mut pending, 2, 1);
        assert!(pending.is_full(1));
    }

    #[test]
    fn clearing_returns_every_request_once() {
        let mut pending = Pending::new(Limits::default());
        push(&mut pending, 1, 1);
        push(&mut pending, 2, 1);
        assert_eq!(pending.clear(), [RequestId(1), RequestId(2)]);
        assert_eq!((pending.len(), pending.bytes()), (0, 0));
    }
}
