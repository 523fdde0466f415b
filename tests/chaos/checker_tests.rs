//! Tests of the checker: a history without violations, and one with a violation of each rule.

use tributary_client::TimeMs;

use super::*;
use crate::history::{FaultCount, Look, MerchantTotals, PayerTotals, Stay};

fn id(number: u8) -> PaymentId {
    PaymentId::new(TimeMs::new(1), [number; 10])
}

fn submission(number: u8, kind: Kind, times: (Micros, Micros), answer: Answer) -> Submission {
    let (invoked, completed) = times;
    let (payer, merchant, amount, request) = (0, 0, 10, (u64::from(number), 0));
    let id = id(number);
    Submission { id, kind, payer, merchant, amount, request, invoked, completed, answer }
}

fn read(subject: Subject, times: (Micros, Micros), paid: u128) -> Read {
    let (invoked, completed) = times;
    Read { subject, invoked, completed, totals: [(PAID, paid)].into() }
}

fn probe(right: Right, reply: Reply) -> Probe {
    Probe { what: "a reader".to_owned(), right, invoked: 0, reply }
}

fn denied() -> Reply {
    Reply::Denied("no right".to_owned())
}

/// Two acknowledged payments and a refund; two payments without an answer, of which one was
/// committed; and a repeated payment.
fn good() -> History {
    let unanswered = || Answer::Unanswered("no answer".to_owned());
    let place = |height| (1, height, 0);
    History {
        submissions: vec![
            submission(1, Kind::Payment, (0, 10), Answer::Committed(place(100))),
            submission(2, Kind::Payment, (20, 30), Answer::Committed(place(101))),
            submission(3, Kind::Refund, (40, 50), Answer::Pending),
            submission(4, Kind::Payment, (60, 70), unanswered()),
            submission(5, Kind::Payment, (80, 90), unanswered()),
            submission(1, Kind::Payment, (95, 99), Answer::Committed(place(100))),
        ],
        reads: vec![
            read(Subject::Payer(0), (11, 12), 10),
            read(Subject::Merchant(0), (35, 65), 30),
            read(Subject::Merchant(0), (36, 39), 20),
            read(Subject::Payer(0), (72, 75), 20),
            read(Subject::Payer(0), (76, 78), 30),
        ],
        probes: vec![
            probe(Right::OwnRead, Reply::Answered),
            probe(Right::ForeignRead, denied()),
            probe(Right::ForeignWrite, denied()),
            probe(Right::Revoked, denied()),
        ],
        final_outcomes: [
            (id(1), FinalOutcome::Committed(place(100))),
            (id(2), FinalOutcome::Committed(place(101))),
            (id(3), FinalOutcome::Committed(place(110))),
            (id(4), FinalOutcome::Committed(place(111))),
            (id(5), FinalOutcome::NeverExecuted),
        ]
        .into(),
        payers: vec![PayerTotals {
            opening: 1_000,
            debits: 30,
            credits: 1_010,
            committed: [(1, 100), (2, 101), (3, 110), (4, 111)]
                .map(|(number, height)| (id(number), place(height)))
                .into(),
        }],
        stays: vec![vec![Stay { chain: 1, from: 0, until: Micros::MAX }]],
        merchants: vec![MerchantTotals { received: 30, refunded: 10, payments: 4 }],
        faults: vec![
            FaultCount { kind: "kill".to_owned(), struck: 3, is_due: true },
            FaultCount { kind: "delay".to_owned(), struck: 0, is_due: false },
        ],
        ..History::default()
    }
}

/// The rules that a good history violates after a change.
fn broken(change: impl FnOnce(&mut History)) -> Vec<&'static str> {
    let mut history = good();
    change(&mut history);
    let mut rules: Vec<_> = check(&history).into_iter().map(|violation| violation.rule).collect();
    rules.dedup();
    rules
}

#[test]
fn a_good_history_violates_no_rule() {
    assert_eq!(check(&good()), []);
}

#[test]
fn a_reply_against_a_right_is_found() {
    let added = |right, reply| broken(|history| history.probes.push(probe(right, reply)));
    assert_eq!(added(Right::OwnRead, denied()), ["rights"]);
    for right in [Right::ForeignRead, Right::ForeignWrite, Right::Revoked] {
        assert_eq!(added(right, Reply::Answered), ["rights"]);
    }
    for (right, _) in Right::ALL {
        assert_eq!(added(right, Reply::Absent), ["rights"]);
        assert_eq!(added(right, Reply::Unanswered("no answer".to_owned())), [""; 0]);
    }
    for reply in [Reply::Answered, denied()] {
        assert_eq!(added(Right::ReadDuringUpgrade, reply), [""; 0]);
    }
    assert_eq!(added(Right::ReadBeforeUpgrade, Reply::Answered), [""; 0]);
    assert_eq!(added(Right::ReadBeforeUpgrade, denied()), ["rights"]);
}

#[test]
fn a_right_that_was_never_tested_is_found() {
    for index in 0..good().probes.len() {
        let reply = Reply::Unanswered("no answer".to_owned());
        assert_eq!(broken(|history| history.probes[index].reply = reply), ["enough"]);
    }
}

#[test]
fn an_acknowledged_payment_that_is_lost_is_found() {
    let lost = |history: &mut History| {
        history.final_outcomes.insert(id(2), FinalOutcome::NeverExecuted);
        history.payers[0].debits = 20;
        history.payers[0].committed.retain(|(one, _)| *one != id(2));
        history.merchants[0].received = 20;
        history.merchants[0].payments = 3;
    };
    assert_eq!(broken(lost), ["acknowledged"]);
}

#[test]
fn an_acknowledged_payment_at_another_place_is_found() {
    let moved = |history: &mut History| {
        history.final_outcomes.insert(id(2), FinalOutcome::Committed((1, 105, 0)));
        history.payers[0].committed[1].1 = (1, 105, 0);
    };
    assert_eq!(broken(moved), ["acknowledged"]);
}

#[test]
fn a_refusal_of_what_was_committed_is_found() {
    let refused = |history: &mut History| {
        history.submissions[4].answer = Answer::Refused("insufficient_funds".to_owned());
    };
    assert_eq!(broken(refused), [""; 0]);
    let refused = |history: &mut History| {
        history.submissions[3].answer = Answer::Refused("insufficient_funds".to_owned());
    };
    assert_eq!(broken(refused), ["acknowledged"]);
}

#[test]
fn a_doubled_payment_is_found_in_totals_and_in_the_history() {
    assert_eq!(broken(|history| history.payers[0].debits = 40), ["once"]);
    assert_eq!(broken(|history| history.payers[0].credits = 1_020), ["once"]);
    assert_eq!(broken(|history| history.merchants[0].received = 40), ["once"]);
    assert_eq!(broken(|history| history.merchants[0].refunded = 0), ["once"]);
    assert_eq!(broken(|history| history.merchants[0].payments = 5), ["once"]);
    let twice = |history: &mut History| {
        let again = (id(2), (1, 112, 0));
        history.payers[0].committed.push(again);
    };
    assert_eq!(broken(twice), ["once"]);
    assert_eq!(broken(|history| history.payers[0].committed.truncate(3)), ["once"]);
}

#[test]
fn a_total_that_decreases_is_found() {
    let back = |history: &mut History| {
        history.reads[1].completed = 45;
        history.reads[1].totals = [("swept", 7)].into();
        history.reads.push(Read { totals: [("swept", 6)].into(), ..history.reads[1].clone() });
        history.reads[5].invoked = 46;
    };
    assert_eq!(broken(back), ["forward"]);
}

#[test]
fn a_read_without_what_was_acknowledged_is_found() {
    assert_eq!(broken(|history| history.reads[0].totals = [(PAID, 0)].into()), ["current"]);
}

#[test]
fn a_read_that_includes_a_later_payment_is_found() {
    assert_eq!(broken(|history| history.reads[2].totals = [(PAID, 30)].into()), ["current"]);
}

#[test]
fn payments_of_one_payer_out_of_order_are_found() {
    let swapped = |history: &mut History| {
        for (number, height) in [(1, 101), (2, 100)] {
            history.final_outcomes.insert(id(number), FinalOutcome::Committed((1, height, 0)));
        }
        history.payers[0].committed[0].1 = (1, 101, 0);
        history.payers[0].committed[1].1 = (1, 100, 0);
        history.submissions[0].answer = Answer::Committed((1, 101, 0));
        history.submissions[5].answer = Answer::Committed((1, 101, 0));
        history.submissions[1].answer = Answer::Committed((1, 100, 0));
    };
    assert_eq!(broken(swapped), ["order"]);
}

#[test]
fn payments_of_one_request_out_of_order_are_found() {
    let swapped = |history: &mut History| {
        history.submissions[0].request = (9, 1);
        history.submissions[1].request = (9, 0);
        history.submissions[1].invoked = 0;
    };
    assert_eq!(broken(swapped), ["order"]);
}

#[test]
fn a_payment_without_an_answer_may_be_out_of_order() {
    let swapped = |history: &mut History| {
        history.submissions[4].request = (9, 0);
        history.submissions[3].request = (9, 1);
        history.submissions[4].invoked = 60;
        history.final_outcomes.insert(id(5), FinalOutcome::Committed((1, 112, 0)));
        history.payers[0].committed.push((id(5), (1, 112, 0)));
        history.payers[0].debits += 10;
        history.merchants[0].received += 10;
        history.merchants[0].payments += 1;
    };
    assert_eq!(broken(swapped), [""; 0]);
    let again = |history: &mut History| {
        swapped(history);
        let answer = Answer::Committed((1, 112, 0));
        history.submissions.push(submission(5, Kind::Payment, (120, 130), answer));
    };
    assert_eq!(broken(again), [""; 0]);
}

/// The payer comes from chain 2 between the two times. That chain executed one payment.
fn move_payer(history: &mut History, (from, until): (Micros, Micros), number: u8) {
    history.stays[0] =
        vec![Stay { chain: 2, from: 0, until }, Stay { chain: 1, from, until: Micros::MAX }];
    let place = (2, 900, 0);
    history.final_outcomes.insert(id(number), FinalOutcome::Committed(place));
    history.payers[0].committed[usize::from(number) - 1].1 = place;
    let own = history.submissions.iter_mut().filter(|one| one.id == id(number));
    own.for_each(|one| one.answer = Answer::Committed(place));
}

#[test]
fn a_payment_on_a_chain_that_does_not_have_its_payer_is_found() {
    assert_eq!(broken(|history| move_payer(history, (12, 18), 1)), [""; 0]);
    assert_eq!(broken(|history| move_payer(history, (0, 18), 2)), ["home"], "it had left");
    assert_eq!(broken(|history| move_payer(history, (31, 35), 1)), ["home"], "it had not come");
}

#[test]
fn payments_of_one_request_against_the_way_of_a_move_are_found() {
    for (on_former_chain, expected) in [(1, vec![]), (2, vec!["order"])] {
        let found = broken(|history| {
            history.submissions[1].request = (1, 1);
            history.submissions[1].invoked = 0;
            move_payer(history, (0, 8), on_former_chain);
        });
        assert_eq!(found, expected);
    }
}

#[test]
fn a_new_id_that_is_refused_for_its_time_is_found() {
    for answer in [Answer::Refused("expired".to_owned()), Answer::FromFuture((1, 111, 1))] {
        assert_eq!(broken(|history| history.submissions[4].answer = answer), ["time"]);
    }
}

#[test]
fn an_id_from_the_future_can_only_be_executed_later() {
    let refused_at = |height| {
        broken(|history| history.submissions[3].answer = Answer::FromFuture((1, height, 0)))
    };
    assert_eq!(refused_at(110), ["time"]);
    assert_eq!(refused_at(112), ["acknowledged", "time"]);
}

#[test]
fn a_refund_is_paid_where_it_began_to_wait_or_later() {
    let told = |place| broken(|history| history.submissions[2].answer = Answer::Committed(place));
    assert_eq!(told((1, 105, 0)), [""; 0]);
    assert_eq!(told((1, 115, 0)), ["acknowledged"]);
    assert_eq!(told((0, 105, 0)), ["acknowledged"]);
}

#[test]
fn only_refunds_wait_and_none_is_forgotten() {
    assert_eq!(broken(|history| history.submissions[3].answer = Answer::Pending), ["acknowledged"]);
    let ended = |end| {
        broken(|history| {
            history.submissions[4] = submission(5, Kind::Refund, (80, 90), Answer::Pending);
            history.final_outcomes.insert(id(5), end);
        })
    };
    assert_eq!(ended(FinalOutcome::Refused("insufficient_funds".to_owned())), [""; 0]);
    assert_eq!(ended(FinalOutcome::NeverExecuted), ["acknowledged"]);
}

#[test]
fn an_id_without_a_final_outcome_is_found() {
    let undecided = FinalOutcome::Undecided("not seen".to_owned());
    assert_eq!(
        broken(|history| drop(history.final_outcomes.insert(id(5), undecided))),
        ["definite"]
    );
    assert_eq!(broken(|history| drop(history.final_outcomes.remove(&id(5)))), ["definite"]);
}

#[test]
fn books_that_do_not_balance_are_found() {
    assert_eq!(broken(|history| history.books = Some("a penny is missing".to_owned())), ["books"]);
}

#[test]
fn a_run_without_acknowledged_payments_or_reads_or_faults_is_found() {
    let unanswered = |history: &mut History| {
        for one in &mut history.submissions {
            one.answer = Answer::Unanswered("no answer".to_owned());
        }
    };
    assert_eq!(broken(unanswered), ["enough"]);
    assert_eq!(broken(|history| history.reads.clear()), ["enough"]);
    assert_eq!(broken(|history| history.faults.clear()), ["enough"]);
    assert_eq!(broken(|history| history.faults[0].struck = 0), ["enough"]);
}

#[test]
fn a_long_run_without_a_kind_of_fault_is_found() {
    assert_eq!(broken(|history| history.faults[1].is_due = true), ["enough"]);
}

#[test]
fn a_status_that_misses_an_outage_is_found() {
    let with = |subject: &str, has_error: bool, fault_ends: Micros, wait_ends: Micros| {
        broken(|history| {
            history.submissions[4].completed = wait_ends * 1_000_000;
            history.disruptions.push(0..fault_ends * 1_000_000);
            let subjects = vec![subject.to_owned()];
            history.looks.push(Look { during: 6_000_000..7_000_000, has_error, subjects });
        })
    };
    assert_eq!(with("state shard-1", false, 9, 9), ["status"]);
    assert_eq!(with("state shard-1", true, 9, 9), [""; 0]);
    assert_eq!(with("own router-1 failures", false, 9, 9), [""; 0]);
    assert_eq!(with("state shard-1", false, 7, 9), [""; 0]);
    assert_eq!(with("state shard-1", false, 9, 7), [""; 0]);
}
