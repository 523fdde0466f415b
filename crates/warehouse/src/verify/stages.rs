//! Checks the column `stage`, which decides the movements but is under no root.
//!
//! It follows from the other outcomes. A decision needs a pending outcome before it on its chain. A
//! transfer that is decided as committed needs an arrival on another chain, and an arrival needs a transfer.
//! And a transfer is submitted with success only once, so that no arrival passes for a second one.
//! The receipt of a leg of an exchange tells its stage, and its last leg is matched like a transfer.

use std::collections::{BTreeMap, BTreeSet};

use tributary_types::payment::Payment;
use tributary_types::{ChainId, Encode as _, OutcomeCode, PaymentId, PaymentKind, TimeMs};

use super::report::Report;
use crate::error::{Result, damaged};
use crate::features::exchange::is_returned;
use crate::rows::block::BlockRows;
use crate::rows::outcomes::{Outcome, Stage};
use crate::rows::place::Place;

/// The bytes of a record.
type Record = Vec<u8>;

pub(super) struct Stages {
    /// How long after the time in its id a chain accepts a payment.
    window_ms: u64,
    /// The transfers that were debited, by id and accounts, as long as a chain could accept their ids.
    debited: BTreeSet<(PaymentId, [u128; 2])>,
    /// Refunds, transfers and legs, each with whether it is on its way to another chain.
    pending: BTreeMap<(ChainId, Record), bool>,
    /// Committed transfers with only an arrival, or only a decision.
    unmatched: BTreeMap<Record, Unmatched>,
}

struct Unmatched {
    place: Place,
    stage: Stage,
    /// Whether the warehouse has all blocks that its block has heard from.
    is_covered: bool,
}

impl Stages {
    pub(super) fn new(window_ms: u64) -> Self {
        let (debited, pending, unmatched) = Default::default();
        Self { window_ms, debited, pending, unmatched }
    }

    /// No block that is still to come, of any chain, is from before this time.
    pub(super) fn advance(&mut self, time: TimeMs) {
        while self.debited.first().is_some_and(|(id, _)| id.time().plus_ms(self.window_ms) < time) {
            self.debited.pop_first();
        }
    }

    pub(super) fn check(&mut self, block: &BlockRows, is_covered: bool) -> Result<()> {
        let place = Place::of(&block.header);
        let last_operation = block.operations.last().map(|it| it.ordinal);
        let mut is_late = false;
        for outcome in &block.outcomes {
            let is_submitted = outcome.stage == Stage::Submitted;
            let is_in_order =
                if is_submitted { !is_late } else { last_operation < Some(outcome.ordinal) };
            is_late |= !is_submitted;
            if !is_in_order || !self.take(outcome, place, is_covered) {
                let problem = format!("outcome {} cannot have its stage", outcome.ordinal);
                return Err(damaged(place, problem));
            }
        }
        Ok(())
    }

    /// After the last block of all chains.
    pub(super) fn finish(self, report: &mut Report) {
        let in_transit = self.pending.into_iter().filter(|(_, is_sent)| *is_sent);
        let mut in_transit: BTreeSet<_> = in_transit.map(|((_, record), _)| record).collect();
        for (record, Unmatched { place, stage, is_covered }) in self.unmatched {
            match stage {
                Stage::Arrived if in_transit.remove(&record) => {}
                _ if is_covered => report.find(place, "a transfer has no other side on any chain"),
                _ => report.transfers_under_way += 1,
            }
        }
        report.transfers_under_way += in_transit.len() as u64;
    }

    /// Whether a transfer can be debited at this time: for the first time, and within its id's window.
    fn debit(&mut self, payment: &Payment, time: TimeMs) -> bool {
        time <= payment.id.time().plus_ms(self.window_ms)
            && self.debited.insert((payment.id, [payment.debit.get(), payment.credit.get()]))
    }

    /// Whether the outcome can have its stage.
    fn take(&mut self, outcome: &Outcome, place: Place, is_covered: bool) -> bool {
        let &Outcome { record, receipt, stage, .. } = outcome;
        let payment = match record.parse() {
            Ok(payment) if !receipt.replay => payment,
            _ => return stage == Stage::Submitted,
        };
        let in_exchange = Stage::in_exchange(&payment, &receipt);
        let is_transfer = payment.kind == PaymentKind::Transfer;
        let can_wait = matches!(payment.kind, PaymentKind::Refund | PaymentKind::Payout);
        match in_exchange {
            None if receipt.is_added_leg(payment.id) => return stage == Stage::Leg,
            None if !is_transfer && !can_wait => return stage == Stage::Submitted,
            _ => {}
        }
        let (key, code) = ((place.chain, record.to_bytes()), receipt.code);
        let (was_pending, is_paid) = (self.pending.contains_key(&key), code.is_committed());
        let is_returned = is_returned(&receipt);
        let is_decision = matches!(stage, Stage::Decided | Stage::Credited);
        let fits = match stage {
            _ if in_exchange.is_some() => in_exchange == Some(stage) && was_pending == is_decision,
            Stage::Submitted if is_transfer && outcome.is_accepted() => {
                self.debit(&payment, place.time)
            }
            Stage::Submitted => !(was_pending && is_paid || is_returned),
            Stage::Leg => false,
            Stage::Decided if is_transfer && !is_paid => was_pending && is_returned,
            Stage::Decided if is_transfer => was_pending && receipt.previous_credit.is_none(),
            Stage::Decided => was_pending && !code.is_pending(),
            Stage::Credited => was_pending && is_transfer && is_paid,
            Stage::Arrived => {
                is_transfer
                    && !was_pending
                    && !code.is_pending()
                    && receipt.previous_debit.is_none()
            }
        };
        if is_decision {
            self.pending.remove(&key);
        } else if code.is_pending() {
            let is_sent = code == OutcomeCode::InTransit && payment.credit.is_user();
            self.pending.insert(key.clone(), is_sent);
        }
        let can_cross = is_transfer || in_exchange.is_some();
        if !(can_cross && is_paid && matches!(stage, Stage::Arrived | Stage::Decided)) {
            return fits;
        }
        match self.unmatched.remove(&key.1) {
            Some(other) => fits && other.stage != stage,
            None => {
                fits && self
                    .unmatched
                    .insert(key.1, Unmatched { place, stage, is_covered })
                    .is_none()
            }
        }
    }
}
