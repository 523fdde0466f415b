//! The block in execution: its height, its time and its outcomes so far.

use std::collections::BTreeSet;

use tributary_chain::ClockReport;
use tributary_chain::set_rules::SetRules;
use tributary_types::{AccountId, BlockHeight, PaymentRecord, Position, Receipt, TimeMs};

use crate::features::compliance::Update;
use crate::outcome::BlockOutcomes;
use crate::resharding::NewQuestions;

/// Most steps of block time in one leap: 416 days by default.
const LEAP_STEPS_MAX: u64 = 10_000;

#[derive(Debug)]
pub(crate) struct Block {
    pub(crate) height: BlockHeight,
    pub(crate) time: TimeMs,
    /// Number of payments and operations in the body. Late outcomes follow them (see
    /// [`crate::outcome`]).
    body_outcomes: usize,
    outcomes: BlockOutcomes,
    /// Committed in this block. They take effect at its end.
    pub(crate) rules_changes: Vec<SetRules>,
    /// Delivered in this block. They take effect after the changes of the rules.
    pub(crate) compliance_updates: Vec<Update>,
    /// Sent at its end.
    pub(crate) questions: NewQuestions,
    /// The accounts with an item in the current batch that must wait for a move.
    pub(crate) waiting: BTreeSet<AccountId>,
    pub(crate) credited_rows: u64,
}

impl Block {
    pub(crate) fn new(height: BlockHeight, time: TimeMs, body_outcomes: usize) -> Self {
        let outcomes =
            BlockOutcomes { receipts: Vec::with_capacity(body_outcomes), late: Vec::new() };
        let (rules_changes, compliance_updates, questions, waiting) = Default::default();
        Self {
            height,
            time,
            body_outcomes,
            outcomes,
            rules_changes,
            compliance_updates,
            questions,
            waiting,
            credited_rows: 0,
        }
    }

    /// The position that the outcome of the current item will have.
    pub(crate) fn position(&self) -> Position {
        self.position_at(self.outcomes.receipts.len())
    }

    /// The position that the next late outcome will have.
    pub(crate) fn late_position(&self) -> Position {
        self.position_at(self.body_outcomes + self.outcomes.late.len())
    }

    pub(crate) const fn late_count(&self) -> usize {
        self.outcomes.late.len()
    }

    /// Records the outcome of the current item.
    pub(crate) fn record(&mut self, receipt: Receipt) {
        self.outcomes.receipts.push(receipt);
    }

    /// Records the outcome of a payment that is not in the body.
    pub(crate) fn record_late(&mut self, record: PaymentRecord, receipt: Receipt) {
        self.outcomes.late.push((record, receipt));
    }

    pub(crate) fn into_outcomes(self) -> BlockOutcomes {
        self.outcomes
    }

    /// No position if the index or height is too large, which a body that consensus accepts never
    /// causes. The history would only lack a link.
    fn position_at(&self, index: usize) -> Position {
        let index = u32::try_from(index).ok();
        index.and_then(|index| Position::new(self.height, index)).unwrap_or(Position::NONE)
    }
}

/// Block time is the median of the registered validators' clocks, or the lower middle of an even
/// number. It is never before `previous` and at most `step_ms_max` after it. Without clock reports
/// it stays the same.
pub(crate) fn block_time(
    previous: TimeMs,
    clocks: &[ClockReport],
    validators: &[u16],
    step_ms_max: u64,
) -> TimeMs {
    let registered = clocks.iter().filter(|report| validators.contains(&report.validator));
    let mut times: Vec<TimeMs> = registered.map(|report| report.time).collect();
    times.sort_unstable();
    let middle = times.len().saturating_sub(1) / 2;
    let median = times.get(middle).copied().unwrap_or(previous);
    median.clamp(previous, previous.plus_ms(step_ms_max))
}

/// How far an empty block can leap: to the earliest registered clock. So one correct clock among the
/// reports prevents a leap into the future.
pub(crate) fn leap_time(
    previous: TimeMs,
    clocks: &[ClockReport],
    validators: &[u16],
    step_ms_max: u64,
) -> TimeMs {
    let registered = clocks.iter().filter(|report| validators.contains(&report.validator));
    let earliest = registered.map(|report| report.time).min().unwrap_or(previous);
    earliest.min(previous.plus_ms(step_ms_max.saturating_mul(LEAP_STEPS_MAX)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_is_the_median_and_moves_in_bounded_steps() {
        let time = |clocks: &[u64]| {
            let report = |(validator, time): (usize, &u64)| ClockReport {
                validator: u16::try_from(validator).unwrap(),
                time: TimeMs::new(*time),
            };
            let reports: Vec<_> = clocks.iter().enumerate().map(report).collect();
            block_time(TimeMs::new(1_000), &reports, &[0, 1, 2], 100).get()
        };
        assert_eq!(time(&[]), 1_000);
        assert_eq!(time(&[1_050]), 1_050);
        assert_eq!(time(&[1_050, 1_070]), 1_050);
        assert_eq!(time(&[u64::MAX, 1_020, 0]), 1_020);
        assert_eq!(time(&[900, 950, 990]), 1_000, "never back");
        assert_eq!(time(&[9_000, 9_000, 9_000]), 1_100, "bounded step");
        assert_eq!(
            time(&[1_001, 1_002, 1_003, 1_090, 1_090]),
            1_002,
            "unregistered validators do not count"
        );
    }
}
