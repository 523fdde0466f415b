//! When a chain may refuse a new id for its time.
//!
//! The clocks of clients are correct, and clients do not repeat old ids. So no id may be `expired`.
//! `from_future` is allowed in one case: block time stands still while one validator is away and
//! the clock of another is behind, and after a minute of that the chain refuses new ids.
//! See docs/internals/design/ledger.md#time-and-payment-ids.

use std::collections::BTreeMap;

use tributary_client::OutcomeCode;

use crate::history::{Absence, Answer, ClockChange, FromFuture, History, Kind, Micros};

const SECOND: Micros = 1_000_000;
/// How far an id may be ahead of block time, less a second for the skew of good clocks.
const WINDOW_AHEAD: Micros = 59 * SECOND;
/// After a fault, a node is back within this time: the supervisor waits up to ten seconds before a
/// restart, and a handshake takes up to five.
const BACK_WITHIN: Micros = 15 * SECOND;
/// Certificates are valid from an hour before they are issued. A node whose clock is further behind
/// keeps its connections, but accepts no new one.
const CERTIFICATES_BACKDATED: Micros = 3_600 * SECOND;

/// A time in which the block time of a chain may stand still.
struct Standstill {
    chain: u16,
    from: Micros,
    until: Micros,
}

/// A text for each refusal that the rule above does not allow.
pub fn check(history: &History) -> Vec<String> {
    let expired = Answer::Refused(OutcomeCode::Expired.to_string());
    let expired = history.submissions.iter().filter(|one| one.answer == expired);
    let mut found: Vec<_> = expired.map(|one| format!("{}: expired", one.id)).collect();

    let standstills = standstills(history);
    let stands = |chain: u16, from: Micros, until: Micros| {
        standstills.iter().any(|it| it.chain == chain && it.from <= until && from <= it.until)
    };
    // When the ids were made, and when blocks with a correct time were asked for and made.
    let (mut made, mut correct) = (BTreeMap::new(), Vec::new());
    let mut refusals = history.from_future.clone();
    for one in &history.submissions {
        let (id, invoked, completed) = (one.id, one.invoked, one.completed);
        let is_first = *made.entry(id).or_insert(invoked) == invoked;
        match one.answer {
            Answer::FromFuture((chain, ..)) => {
                refusals.push(FromFuture { id, chain, invoked, completed });
            }
            Answer::Committed((chain, ..))
                if is_first && one.kind == Kind::Payment && !stands(chain, invoked, completed) =>
            {
                correct.push((chain, invoked, completed));
            }
            _ => {}
        }
    }
    for FromFuture { id, chain, invoked, completed } in refusals {
        let made = made.get(&id).copied().unwrap_or(invoked);
        let is_recent = |(on, from, until): &(u16, Micros, Micros)| {
            *on == chain && made < from + WINDOW_AHEAD && *until < invoked
        };
        if !stands(chain, invoked, completed) {
            found.push(format!("{id}: from_future, but the time of chain {chain} could move"));
        } else if correct.iter().any(is_recent) {
            found.push(format!("{id}: from_future within a minute of a block with a good time"));
        }
    }
    found
}

fn standstills(history: &History) -> Vec<Standstill> {
    let changes = &history.clock_changes;
    let ends = changes.iter().skip(1).map(|next| next.at).chain([Micros::MAX]);
    let behind = changes.iter().zip(ends).filter(|(change, _)| change.behind > WINDOW_AHEAD);
    let mut found = Vec::new();
    for (change, end) in behind {
        for absence in &history.absences {
            let has_other_behind = change
                .validators
                .iter()
                .any(|it| it.chain == absence.validator.chain && it.node != absence.validator.node);
            let (from, until) = (change.at.max(absence.from), end.min(back(absence, changes)));
            if has_other_behind && from <= until {
                found.push(Standstill { chain: absence.validator.chain, from, until });
            }
        }
    }
    found
}

/// When all peers hear the validator again.
fn back(absence: &Absence, changes: &[ClockChange]) -> Micros {
    let back = absence.until.saturating_add(BACK_WITHIN);
    let is_connecting = |change: &&ClockChange| change.behind <= CERTIFICATES_BACKDATED;
    let (before, after) = changes.split_at(changes.partition_point(|change| change.at <= back));
    if !absence.ends_connections || before.last().is_none_or(|change| is_connecting(&change)) {
        return back;
    }
    after.iter().find(is_connecting).map_or(Micros::MAX, |change| change.at + BACK_WITHIN)
}

#[cfg(test)]
mod tests {
    use tributary_client::{PaymentId, TimeMs};

    use super::*;
    use crate::history::{Submission, Validator};

    fn validator(chain: u16, node: &str) -> Validator {
        Validator { chain, node: node.to_owned() }
    }

    fn clock(second: u64, seconds_behind: u64) -> ClockChange {
        let validators = vec![validator(1, "shard-1"), validator(2, "shard-1")];
        ClockChange { at: second * SECOND, behind: seconds_behind * SECOND, validators }
    }

    fn submission(second: u64, answer: Answer) -> Submission {
        Submission {
            id: PaymentId::new(TimeMs::new(second), [0; 10]),
            kind: Kind::Payment,
            payer: 0,
            merchant: 0,
            amount: 1,
            request: (second, 0),
            invoked: second * SECOND,
            completed: (second + 1) * SECOND,
            answer,
        }
    }

    /// From second 100 on, a clock of chain 1 is behind, and another validator is away until second
    /// 200. The chain refuses an id at second 170. Returns the number of violations after a change.
    fn violations(change: impl FnOnce(&mut History)) -> usize {
        let committed = |second| submission(second, Answer::Committed((1, second, 0)));
        let (from, until) = (100 * SECOND, 200 * SECOND);
        let validator = validator(1, "shard-2");
        let mut history = History {
            submissions: vec![
                committed(90),
                committed(150),
                submission(170, Answer::FromFuture((1, 170, 0))),
            ],
            clock_changes: vec![clock(50, 600)],
            absences: vec![Absence { validator, from, until, ends_connections: true }],
            ..History::default()
        };
        change(&mut history);
        check(&history).len()
    }

    #[test]
    fn ids_may_be_from_the_future_after_a_minute_with_one_validator_away_and_another_behind() {
        assert_eq!(violations(|_| {}), 0);
        assert_eq!(violations(|it| it.absences[0].until = 160 * SECOND), 0, "it is restarting");
    }

    #[test]
    fn a_clock_that_is_behind_is_no_excuse_while_the_other_validators_are_there() {
        assert_eq!(violations(|it| it.absences.clear()), 1);
        assert_eq!(violations(|it| it.absences[0].validator = validator(1, "shard-1")), 1);
        assert_eq!(violations(|it| it.absences[0].validator = validator(2, "shard-2")), 1);
        assert_eq!(violations(|it| it.absences[0].until = 150 * SECOND), 1, "it is back");
        assert_eq!(violations(|it| it.absences[0].from = 180 * SECOND), 1, "it has not left");
    }

    #[test]
    fn a_validator_that_is_away_is_no_excuse_while_no_clock_of_its_chain_is_behind() {
        assert_eq!(violations(|it| it.clock_changes.clear()), 1);
        assert_eq!(violations(|it| it.clock_changes[0].behind = 0), 1);
        assert_eq!(violations(|it| it.clock_changes.push(clock(160, 0))), 1);
        assert_eq!(violations(|it| drop(it.clock_changes[0].validators.remove(0))), 1);
    }

    #[test]
    fn within_the_first_minute_no_id_is_from_the_future() {
        assert_eq!(violations(|it| it.absences[0].from = 160 * SECOND), 1);
        assert_eq!(violations(|it| it.clock_changes[0].at = 160 * SECOND), 1);
    }

    #[test]
    fn a_validator_stays_away_while_a_clock_is_too_far_behind_to_connect() {
        let with = |change: fn(&mut History)| {
            violations(|it| {
                (it.clock_changes[0], it.absences[0].until) = (clock(50, 7_200), 101 * SECOND);
                change(it);
            })
        };
        assert_eq!(with(|_| {}), 0);
        assert_eq!(with(|it| it.absences[0].ends_connections = false), 1);
        assert_eq!(with(|it| it.clock_changes.push(clock(120, 600))), 1);
    }

    #[test]
    fn nothing_excuses_an_expired_id() {
        let expired = Answer::Refused("expired".to_owned());
        assert_eq!(violations(|it| it.submissions[2].answer = expired), 1);
    }

    #[test]
    fn the_refusals_of_checkouts_are_judged_alike() {
        for (chain, expected) in [(1, 0), (2, 1)] {
            let Submission { id, invoked, completed, .. } = submission(175, Answer::Pending);
            let refusal = FromFuture { id, chain, invoked, completed };
            assert_eq!(violations(|it| it.from_future.push(refusal)), expected);
        }
    }
}
