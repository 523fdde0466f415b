//! The rows of `deliveries`, and what a block's deliveries tell about its late outcomes.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::{Delivery, Message};
use tributary_types::{
    BlockHeight, ChainId, Encode as _, Hash, PaymentKind, PaymentRecord, Receipt,
};

use super::outcomes::Stage;
use super::place::Place;
use crate::batch::{Cell, Row, Sink};
use crate::table::Table;
use crate::text;

/// The number of the last message that a chain has received from each source that has sent any.
pub(crate) type Received = BTreeMap<ChainId, u64>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Delivered {
    pub(crate) source: ChainId,
    pub(crate) source_height: BlockHeight,
    pub(crate) source_hash: Hash,
    first_sequence: u64,
    last_sequence: u64,
    pub(crate) received_before: u64,
}

/// The messages of one block that can cause a late outcome of a transfer.
///
/// A chain neither applies nor verifies the messages that it has received before, so a relay can put
/// any there. They count only where no new message explains an outcome, as after a refused delivery.
#[derive(Debug, Default)]
pub(super) struct Messages {
    new: Transfers,
    repeated: Transfers,
}

#[derive(Debug, Default)]
struct Transfers {
    arrivals: BTreeSet<Vec<u8>>,
    /// The ids of the answered transfers.
    replies: BTreeSet<[u8; 16]>,
    /// Includes the ids of the transfers whose payees have moved.
    moved: BTreeSet<[u8; 16]>,
}

impl Delivered {
    pub(super) fn of(delivery: &Delivery, cluster: &Hash, received: &mut Received) -> Self {
        let delivered = Self {
            source: delivery.source(),
            source_height: delivery.header.height,
            source_hash: delivery.header.hash(cluster),
            first_sequence: delivery.first_sequence,
            last_sequence: delivery.last_sequence(),
            received_before: 0,
        };
        delivered.after(received)
    }

    /// Takes `received_before` from `received`, and advances that.
    fn after(self, received: &mut Received) -> Self {
        let received_before = received.get(&self.source).copied().unwrap_or(0);
        let delivered = Self { received_before, ..self };
        if !delivered.leaves_gap() && self.last_sequence > received_before {
            received.insert(self.source, self.last_sequence);
        }
        delivered
    }

    /// A chain refuses such a delivery.
    pub(crate) const fn leaves_gap(&self) -> bool {
        self.first_sequence > self.received_before.saturating_add(1)
    }

    pub(super) fn render(&self, place: Place, ordinal: u32, to: &mut impl Sink) {
        let [chain, height, ordinal, time] = place.cells(ordinal);
        let hash = text::hex::<64>(self.source_hash.as_bytes());
        let cells = [
            chain,
            height,
            ordinal,
            time,
            Cell::unsigned(self.source.get()),
            Cell::unsigned(self.source_height.get()),
            Cell::Text(&hash),
            Cell::unsigned(self.first_sequence),
            Cell::unsigned(self.last_sequence),
            Cell::unsigned(self.received_before),
        ];
        to.push(Table::Deliveries, &cells);
    }

    pub(crate) fn parse(row: Row<'_>, received: &mut Received) -> Option<Self> {
        let [_, _, _, _, source, height, hash, first, last] = row.cells();
        let delivered = Self {
            source: ChainId::new(source.number()?),
            source_height: BlockHeight::new(height.number()?),
            source_hash: hash.parse()?,
            first_sequence: first.number()?,
            last_sequence: last.number()?,
            received_before: 0,
        };
        Some(delivered.after(received))
    }
}

impl Messages {
    pub(super) fn add(&mut self, delivery: &Delivery, delivered: &Delivered) {
        for (offset, message) in (0..).zip(&delivery.messages) {
            let is_new = delivery.first_sequence.saturating_add(offset) > delivered.received_before;
            let transfers = if is_new { &mut self.new } else { &mut self.repeated };
            match message {
                Message::Transfer(it) => _ = transfers.arrivals.insert(it.payment.to_bytes()),
                Message::TransferOutcome(it) => _ = transfers.replies.insert(it.id.to_be_bytes()),
                Message::Shape(it) => transfers.moved.extend(it.possible_ids()),
                _ => {}
            }
        }
    }

    /// The stage of a late outcome.
    pub(super) fn stage_of(&self, record: &PaymentRecord, receipt: &Receipt) -> Stage {
        let Ok(payment) = record.parse() else { return Stage::Decided };
        match Stage::in_exchange(&payment, receipt) {
            Some(stage) => return stage,
            None if receipt.is_added_leg(payment.id) => return Stage::Leg,
            None if payment.kind == PaymentKind::Transfer => {}
            None => return Stage::Decided,
        }
        if !receipt.code.is_committed() {
            // Returned money is an entry of the payer's history, after the debit.
            return if receipt.previous_debit.is_none() { Stage::Arrived } else { Stage::Decided };
        }
        let bytes = record.to_bytes();
        let stage_by = |transfers: &Transfers| {
            if transfers.arrivals.contains(&bytes) {
                Some(Stage::Arrived)
            } else if transfers.replies.contains(record.id_bytes()) {
                receipt.previous_credit.is_none().then_some(Stage::Decided)
            } else {
                transfers.moved.contains(record.id_bytes()).then_some(Stage::Credited)
            }
        };
        stage_by(&self.new).or_else(|| stage_by(&self.repeated)).unwrap_or(Stage::Credited)
    }
}
