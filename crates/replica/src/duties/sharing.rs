//! Work that waits a moment for the next batch, and shares its block.
//!
//! A small block costs the validators about the same whatever it has, and a batch that arrives meanwhile
//! waits for it. Without sharing, each settlement would add two blocks to a user chain: one for the
//! statement, and one for its acknowledgement.

use tributary_types::TimeMs;

use super::LATE_MS;
use crate::pending::Item;
use crate::replica::Replica;

/// For so many milliseconds after a block with batches, the proposer expects a further batch.
const NEXT_BATCH_MS: u64 = 100;
// The other validators must not find the work late.
const _: () = assert!(2 * NEXT_BATCH_MS < LATE_MS);

impl Replica {
    /// Whether the ledger's work is a reason for a block now. What the last block has left, such as the
    /// next rows of a move, does not wait.
    pub(super) fn is_ledger_urgent(&self, present: TimeMs) -> bool {
        self.is_ledger_due(0, present)
            && (!self.expects_batch() || self.ledger.next_due() <= Some(self.ledger.header().time))
    }

    /// The same for a kept request. Only a bare acknowledgement of the HF chain waits.
    pub(super) fn is_item_urgent(&self, item: &Item) -> bool {
        let Item::Delivery(delivery) = item else { return true };
        !(self.expects_batch()
            && delivery.messages.is_empty()
            && delivery.source() == self.genesis.hf_chain())
    }

    fn expects_batch(&self) -> bool {
        let is_recent = |at_ms| self.now_ms() < at_ms + NEXT_BATCH_MS;
        self.duties.recent.last_executed_ms().is_some_and(is_recent)
            || self.in_flight.iter().any(|own| !own.body.batches.is_empty())
                && !self.has_executed_all()
    }
}
