//! What a request puts into a block, and how much of it fits.

use tributary_chain::body::{
    BODY_BATCHES_MAX, BODY_BYTES_MAX, BODY_DELIVERIES_MAX, BODY_PAYMENTS_MAX,
};
use tributary_chain::{Batch, Body, Delivery};
use tributary_ledger::limits::BODY_ENTRIES_MAX;
use tributary_types::{Encode as _, canonical_enum};

/// What a request puts into a block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Item {
    Batch(Batch),
    Delivery(Box<Delivery>),
}
canonical_enum!(Item, "request", { 1 => Batch(Batch), 2 => Delivery(Box<Delivery>) });

impl Item {
    pub(crate) fn bytes_in_body(&self) -> Vec<u8> {
        match self {
            Self::Batch(batch) => batch.to_bytes(),
            Self::Delivery(delivery) => delivery.to_bytes(),
        }
    }

    pub(super) fn outcomes(&self) -> usize {
        match self {
            Self::Batch(batch) => outcomes_of(batch),
            Self::Delivery(_) => 0,
        }
    }

    fn messages(&self) -> usize {
        if let Self::Delivery(delivery) = self { delivery.messages.len() } else { 0 }
    }

    /// Its place among the batches or the deliveries of a body. A copy that differs at all does not count.
    pub(crate) fn place_in(&self, body: &Body) -> Option<usize> {
        match self {
            Self::Batch(batch) => {
                body.batches.iter().position(|it| it.signature == batch.signature && it == batch)
            }
            Self::Delivery(delivery) => body.deliveries.iter().position(|it| *it == **delivery),
        }
    }
}

fn outcomes_of(batch: &Batch) -> usize {
    batch.operations.len() + batch.payments_and_legs()
}

/// How full a body is. A single item may exceed the limits.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct BodySize {
    deliveries: usize,
    messages: usize,
    batches: usize,
    outcomes: usize,
    bytes: usize,
}

impl BodySize {
    pub fn of(body: &Body, bytes: usize) -> Self {
        let outcomes = body.batches.iter().map(outcomes_of).sum();
        let messages = body.deliveries.iter().map(|it| it.messages.len()).sum();
        let (deliveries, batches) = (body.deliveries.len(), body.batches.len());
        Self { deliveries, messages, batches, outcomes, bytes }
    }

    pub const fn has_too_many_entries(self) -> bool {
        self.items() > 1 && self.messages + self.outcomes > BODY_ENTRIES_MAX
    }

    pub const fn items(self) -> usize {
        self.deliveries + self.batches
    }

    pub fn add(&mut self, item: &Item, bytes: usize) {
        self.add_counted(item, item.outcomes(), bytes);
    }

    pub(super) fn add_counted(&mut self, item: &Item, outcomes: usize, bytes: usize) {
        match item {
            Item::Batch(_) => self.batches += 1,
            Item::Delivery(_) => self.deliveries += 1,
        }
        self.messages += item.messages();
        self.outcomes += outcomes;
        self.bytes += bytes;
    }

    pub fn has_room(self, item: &Item, bytes: usize) -> bool {
        self.has_room_for(item, item.outcomes(), bytes)
    }

    pub(super) fn has_room_for(self, item: &Item, outcomes: usize, bytes: usize) -> bool {
        let fits = self.outcomes + outcomes <= BODY_PAYMENTS_MAX
            && self.messages + item.messages() + self.outcomes + outcomes <= BODY_ENTRIES_MAX
            && self.bytes + bytes <= BODY_BYTES_MAX
            && self.deliveries < BODY_DELIVERIES_MAX
            && self.batches < BODY_BATCHES_MAX;
        self.items() == 0 || fits
    }
}
