//! The proposer's next body under BFT. [`super::judge`] accepts every body that is chosen here.
//!
//! Requests are proposed as soon as the block before them is decided. Everything else depends on the
//! state, so it waits until that block is executed.

use tributary_chain::ClockReport;
use tributary_chain::engine::ProposerTerm;
use tributary_chain::succession::ValidatorStep;
use tributary_types::TimeMs;

use super::DECIDE_PAUSE_MS;
use crate::bft::{self, Turn};
use crate::pending::{Gathered, InFlight, Item, Proposed};
use crate::replica::Replica;

impl Replica {
    /// Returns whether it proposed.
    pub(super) fn propose_in_turn(&mut self) -> bool {
        let Some(turn) = self.engine.bft().and_then(bft::Engine::wants_body) else { return false };
        let Some(Gathered { body, bytes, requests }) = self.next_body(turn) else { return false };
        if turn.round > 0 {
            self.note_failed_proposer();
        }
        let Some(root) = self.engine.bft_mut().and_then(|it| it.propose(bytes, &body)) else {
            self.refuse_unproposed(&body, &requests);
            return false;
        };
        let (place, proposed_ms) = (Proposed::ForHeight(turn.height, root), self.now_ms());
        self.in_flight.push_back(InFlight { place, proposed_ms, body, requests });
        true
    }

    fn next_body(&mut self, turn: Turn) -> Option<Gathered> {
        let (present, clocks) = self.present()?;
        let is_current = self.has_executed_all();
        if self.awaits_epoch() {
            return self.epoch_body(present).filter(|_| is_current);
        }
        if turn.round == 0
            && let Some(step) = self.due_step().filter(|step| !self.is_paused(step))
        {
            return is_current.then(|| Gathered::without_requests(clocks, Some(step)));
        }
        let step = self.proposer_step(turn);
        if step.is_some() && !is_current || step.is_none() && self.awaits_certificate() {
            return None;
        }
        let waits = !self.pending.is_queue_empty()
            || self.unproposed(turn).any(|(item, _)| step.is_some() || self.is_item_urgent(item));
        let is_empty = match waits {
            // Requests and wanted blocks take turns, so that neither can keep the other waiting.
            true => {
                self.is_out_of_reach(present)
                    || self.grants_wanted_block(turn) && !self.follows_empty_block(turn.height)
            }
            false => {
                self.needs_empty_block(turn, present) || step.is_some() && self.is_in_pace(turn)
            }
        };
        if is_empty {
            return is_current.then(|| Gathered::without_requests(clocks, step));
        }
        waits.then(|| self.gather_with_watched(turn, clocks, step))
    }

    /// A joining validator can tell the proposer alone that it is ready, and the others then refuse
    /// `Decide`. Without a pause, that would cost every block a round.
    fn is_paused(&self, step: &ValidatorStep) -> bool {
        let is_recent = |at_ms: &u64| self.now_ms() < at_ms + DECIDE_PAUSE_MS;
        matches!(step, ValidatorStep::Decide(_)) && self.duties.failed_at_ms.values().any(is_recent)
    }

    fn needs_empty_block(&self, turn: Turn, present: TimeMs) -> bool {
        self.grants_wanted_block(turn)
            || self.is_ledger_urgent(present)
            || self.lags_far(self.ledger.header().time, present)
    }

    fn grants_wanted_block(&self, turn: Turn) -> bool {
        self.reads.want_provable() && !self.follows_empty_block(turn.height)
            || self.duties.wanted_block.is_some() && self.is_in_pace(turn)
    }

    fn is_in_pace(&self, turn: Turn) -> bool {
        turn.round > 0 || self.now_ms() >= self.empty_block_due_ms(turn.height)
    }

    /// The proposer of a later round stays. That of the first round may hand over, unless it owes a step.
    fn proposer_step(&self, turn: Turn) -> Option<ValidatorStep> {
        let proposer = if turn.round > 0 {
            turn.proposer
        } else {
            self.successor().filter(|_| self.due_step().is_none())?
        };
        Some(ValidatorStep::Proposer(ProposerTerm { proposer, term: self.term_after(turn)? }))
    }

    /// The term that a change of the proposer in this turn begins.
    pub(super) fn term_after(&self, turn: Turn) -> Option<u64> {
        Some(self.ledger.bft()?.term.saturating_add(turn.round.max(1).into()))
    }

    /// The kept requests that no decided block of this proposer has, with their sizes in bytes.
    fn unproposed(&self, turn: Turn) -> impl Iterator<Item = (&Item, usize)> {
        self.duties.pool.unproposed(
            &self.in_flight,
            turn.height,
            self.forwarders_min(),
            turn.proposer,
        )
    }

    /// How many validators must have forwarded a request for which no caller waits here.
    fn forwarders_min(&self) -> usize {
        let is_doubted = self.duties.fruitless.cast_doubt(self.now_ms());
        if is_doubted { self.ledger.validator_set().witnesses() } else { 1 }
    }

    fn gather_with_watched(
        &mut self,
        turn: Turn,
        clocks: Vec<ClockReport>,
        step: Option<ValidatorStep>,
    ) -> Gathered {
        let favoured = self.ledger.validators().after(self.duties.favoured, 1);
        self.duties.favoured = favoured;
        let watched = self.duties.pool.unproposed(
            &self.in_flight,
            turn.height,
            self.forwarders_min(),
            favoured,
        );
        // In the proposer's own turn the oldest plain request comes first, so watched ones cannot starve it.
        let plain_first = usize::from(favoured == turn.proposer);
        self.pending.gather_with(clocks, step, plain_first, watched)
    }
}
