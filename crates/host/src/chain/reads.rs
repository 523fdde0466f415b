//! Decides from which state a read is answered: after the replica's barrier, and at a block from which
//! other validators answer too.

use tributary_wire::witness::ReadPoint;

use super::driver::{ChainDriver, PendingRequest};
use super::evaluate::evaluate;
use super::input::{PendingRead, StateRead};

impl ChainDriver {
    /// Block time moves only with blocks, so on an idle chain it falls behind the clocks. The
    /// answer must not say that an id may still execute when the clocks no longer admit it.
    pub(super) fn take_read(&mut self, pending: PendingRead) {
        if !pending.at.after_barrier {
            return self.align_read(pending);
        }
        let window_back_ms = self.replica.ledger().parameters().id_window_back_ms;
        let after = match &pending.read {
            StateRead::Payment(id) => Some(id.time().plus_ms(window_back_ms)),
            _ => None,
        };
        let proves = pending.needs_state_root();
        let request = self.open(PendingRequest::StateRead(pending));
        match after {
            Some(after) => self.replica.handle_read_after(request, after),
            None if proves => self.replica.handle_read_to_prove(request),
            None => self.replica.handle_read(request),
        }
    }

    /// The read has passed its barrier, or needs none.
    pub(super) fn align_read(&mut self, pending: PendingRead) {
        // A Raft follower cannot ask for a state root. It waits for the one that its leader adds.
        let awaits_root = pending.needs_state_root() && !pending.at.after_barrier;
        let (align_ms, now_ms) = (pending.at.align_ms, self.monotonic_ms());
        let header = self.replica.ledger().header();
        if let Some(due) = self.aligned_reads.push(pending, align_ms, header, awaits_root, now_ms) {
            self.answer(due.reply, evaluate(self.replica.ledger(), &due.read));
        }
    }

    /// Call it only while readers of the archive have the last executed block.
    pub(super) fn answer_aligned_reads(&mut self) {
        if self.aligned_reads.is_empty() {
            return;
        }
        let (header, now_ms) = (self.replica.ledger().header(), self.monotonic_ms());
        let has_state_root = header.has_state_root();
        for due in self.aligned_reads.take_due(header, now_ms) {
            if due.needs_state_root() && due.at.after_barrier && !has_state_root {
                // The other validators ask for a state root after the same block.
                self.take_read(PendingRead { at: ReadPoint::NEWEST, ..due });
            } else {
                self.answer(due.reply, evaluate(self.replica.ledger(), &due.read));
            }
        }
    }
}

impl PendingRead {
    const fn needs_state_root(&self) -> bool {
        matches!(self.read, StateRead::Proof(_))
    }
}
