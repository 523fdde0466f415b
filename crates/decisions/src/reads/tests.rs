//! Whom a reader believes, with every order of the replies under the test's control.

use std::sync::Arc;

use tributary_chain::{EngineKind, Header, ValidatorSet};
use tributary_types::{BlockHeight, ChainId, Hash, PaymentId, SigningKey, TimeMs};
use tributary_wire::node::NodeError;
use tributary_wire::query::{Answer, AnswerValue, Query};
use tributary_wire::witness::EngineStage::{self, Bft, BftOrdered, Raft};
use tributary_wire::witness::{Committee, ReadPoint};

use super::aligned_reads::AlignedReads;
use super::chain_trust::{ChainTrust, Reports};
use super::confirmed_read::{ConfirmedRead, Step, Ticket};

const CHAIN: ChainId = ChainId::new(1);

fn committee(engine: EngineStage, size: u8) -> Committee {
    let keys = (1..=size).map(|it| SigningKey::from_seed([it; 32]).public()).collect();
    let (set, next_number) = (ValidatorSet::new(0, keys).unwrap(), size.into());
    let (joining, former, epochs) = Default::default();
    Committee {
        engine,
        set,
        numbers: (0..next_number).collect(),
        next_number,
        joining,
        former,
        epochs,
    }
}

/// One letter for each validator: `b` and `o` for a running and an ordered engine, `r` for Raft, a digit
/// for Raft with so many members, `?` for an old program, `-` for silence.
fn report(reports: &mut Reports, all: &str) -> &'static str {
    let size = u8::try_from(all.len()).unwrap();
    (0..size).for_each(|validator| reports.handle_silence(validator.into()));
    for (validator, letter) in (0..).zip(all.bytes()).filter(|it| it.1 != b'-') {
        let report = match letter {
            b'b' => Some(committee(Bft, size)),
            b'o' => Some(committee(BftOrdered, size)),
            b'r' => Some(committee(Raft, size)),
            b'?' => None,
            digit => Some(committee(Raft, digit - b'0')),
        };
        reports.handle_committee(validator, report);
    }
    match reports.trust() {
        ChainTrust::Unknown => "unknown",
        ChainTrust::Leader => "leader",
        ChainTrust::Proofs(_) => "proofs",
    }
}

fn reports(first_engine: EngineKind, demands_proofs: bool, size: usize) -> Reports {
    Reports::new(first_engine, demands_proofs, (0..).take(size).collect())
}

#[test]
fn liars_decide_neither_for_raft_nor_against_it() {
    let table = [
        ("leader", "--- b-- rrr- brrr ??-- 33-- rrrr---"),
        ("unknown", "---- ?--- 1--- b--- rr-- ?rb- 3--3 ??----- ??r---- bb-----"),
        ("proofs", "?bb- rrbb oo-- ??rrbbb"),
    ];
    for (expected, cases) in table {
        for all in cases.split(' ') {
            let found = report(&mut reports(EngineKind::Raft, false, all.len()), all);
            assert_eq!(found, expected, "{all}");
        }
    }
    assert_eq!(report(&mut reports(EngineKind::Bft, false, 4), "????"), "unknown");
    for (all, expected) in [("1--", "unknown"), ("???", "unknown"), ("1rr", "proofs")] {
        assert_eq!(report(&mut reports(EngineKind::Raft, true, 3), all), expected, "{all}");
    }
}

#[test]
fn trust_ends_with_its_reports_and_only_a_majority_leads_back_to_raft() {
    let mut reports = reports(EngineKind::Raft, false, 4);
    let found = ["rrrr", "r---", "rbb-", "?3--", "rrr-"].map(|all| report(&mut reports, all));
    assert_eq!(found, ["leader", "unknown", "proofs", "unknown", "leader"]);
}

#[test]
fn a_validator_that_has_left_confirms_nothing() {
    let mut reports = reports(EngineKind::Bft, false, 5);
    let present = Committee { next_number: 5, ..committee(Bft, 4) };
    let mut forged = committee(Bft, 5);
    forged.set = ValidatorSet::new(9, forged.set.keys().to_vec()).unwrap();
    for (validator, report) in [(0, &present), (1, &present), (3, &forged), (4, &forged)] {
        reports.handle_committee(validator, Some(report.clone()));
    }
    assert_eq!(reports.trust(), ChainTrust::Proofs(Arc::new(present)));
}

#[test]
fn the_proposer_needs_an_honest_witness_and_a_liars_term_counts_nothing() {
    let mut reports = reports(EngineKind::Bft, false, 4);
    report(&mut reports, "bbbb");
    let found = [(0, 0, u64::MAX), (1, 0, 4), (2, 1, 5), (3, 1, 5)].map(|(from, leader, term)| {
        reports.handle_status(from, Some(leader), term);
        reports.proposer()
    });
    assert_eq!(found, [None, Some(0), Some(0), Some(1)]);
}

fn read() -> ConfirmedRead {
    ConfirmedRead::new(Hash::ZERO, CHAIN, Query::Outcome(PaymentId::new(TimeMs::new(1), [0; 10])))
}

fn round(read: &mut ConfirmedRead, engine: EngineStage, size: u8) -> Vec<(Ticket, ReadPoint)> {
    read.begin_round(Arc::new(committee(engine, size)), Some(0))
}

fn absent(height: u64, time: u64) -> Result<Answer, NodeError> {
    let (height, time) = (BlockHeight::new(height), TimeMs::new(time));
    Ok(Answer { chain: CHAIN, height, time, value: AnswerValue::Payment(None) })
}

#[test]
fn two_liars_of_seven_confirm_nothing_however_often_they_answer() {
    for lie in [absent(5, 999_999), absent(9, 50), Err(NodeError::Refused("no".to_owned()))] {
        let mut read = read();
        let (first, second) = (round(&mut read, Bft, 7), round(&mut read, Bft, 7));
        assert_eq!(read.handle_reply(first[2].0, absent(5, 50)), Step::Wait);
        for (ticket, _) in [first[0], first[1], second[0], second[1]] {
            assert_eq!(read.handle_reply(ticket, lie.clone()), Step::Wait);
        }
        assert_eq!(read.handle_reply(second[3].0, absent(5, 50)), Step::Wait);
        let last = read.handle_reply(first[4].0, absent(5, 50));
        assert_eq!(last, Step::Done(absent(5, 50).map(Box::new)));
    }
}

#[test]
fn no_number_of_liars_confirms_an_answer_without_a_required_signer() {
    // Validator 9 is no member.
    let mut read = read().requiring(vec![3, 9]);
    let asked = round(&mut read, Bft, 4);
    for (ticket, _) in &asked[..3] {
        assert_eq!(read.handle_reply(*ticket, absent(9, 90)), Step::Wait);
    }
    assert!(read.timeout_error().to_string().contains("3 (a required signer) has no answer"));
    assert!(matches!(read.handle_reply(asked[3].0, absent(5, 50)), Step::NextRound { .. }));
    let asked = round(&mut read, Bft, 4);
    assert_eq!(
        read.handle_reply(asked[0].0, absent(5, 50)),
        Step::Done(absent(5, 50).map(Box::new))
    );
}

#[test]
fn raft_followers_confirm_only_what_their_leader_says() {
    let mut read = read();
    let asked = round(&mut read, Raft, 3);
    assert_eq!(read.handle_reply(asked[1].0, absent(4, 40)), Step::Wait);
    assert_eq!(read.handle_reply(asked[2].0, absent(4, 40)), Step::Wait);
    assert!(matches!(read.handle_reply(asked[0].0, absent(5, 50)), Step::NextRound { .. }));
    let asked = round(&mut read, Raft, 3);
    assert!(matches!(read.handle_reply(asked[2].0, absent(5, 50)), Step::Done(Ok(_))));
}

#[test]
fn overload_is_reported_only_if_enough_members_report_it() {
    let mut read = read();
    let asked = round(&mut read, Bft, 4);
    let overloaded = Err(NodeError::Overloaded { retry_after_ms: u64::MAX });
    read.handle_reply(asked[0].0, overloaded.clone());
    assert!(read.timeout_error().to_string().contains("no 2 validators confirm one answer"));
    read.handle_reply(asked[1].0, overloaded);
    assert_eq!(read.timeout_error(), NodeError::Overloaded { retry_after_ms: 256 });
}

fn header(height: u64, time: u64) -> Header {
    Header {
        chain: CHAIN,
        height: BlockHeight::new(height),
        parent: Hash::ZERO,
        time: TimeMs::new(time),
        validator_set: Hash::ZERO,
        body_root: Hash::ZERO,
        receipts_root: Hash::ZERO,
        state_root: Hash::ZERO,
        channels_root: Hash::ZERO,
    }
}

/// The answer of a validator that is asked at `start`, on a chain with a block every `block_ms`.
fn aligned_answer(start: u64, block_ms: u64, at: ReadPoint) -> Result<Answer, NodeError> {
    let newest = |now: u64| header(now / block_ms, now - now % block_ms);
    let mut reads = AlignedReads::default();
    let end = match reads.push((), at.align_ms, &newest(start), false, start) {
        Some(()) => start,
        None => (start..start + 9_000)
            .find(|now| !reads.take_due(&newest(*now), *now).is_empty())
            .unwrap(),
    };
    absent(newest(end).height.get(), newest(end).time.get())
}

#[test]
fn validators_that_are_never_at_the_same_height_meet_while_the_fourth_is_silent() {
    for (block_ms, apart_ms, rounds_max) in [(1, 7, 2), (3, 30, 3), (90, 100, 4), (7, 500, 5)] {
        for start in (10_000..11_000).step_by(97) {
            let mut read = read();
            let is_done = (0..rounds_max).any(|number| {
                (0..3).zip(round(&mut read, Bft, 4)).any(|(place, (ticket, at))| {
                    let answer =
                        aligned_answer(start + 5_003 * number + place * apart_ms, block_ms, at);
                    matches!(read.handle_reply(ticket, answer), Step::Done(Ok(_)))
                })
            });
            assert!(is_done && read.rounds() > 1, "{block_ms} {apart_ms} {start}");
        }
    }
}

#[test]
fn an_aligned_read_of_an_idle_chain_ends_whatever_its_period() {
    let at = ReadPoint { after_barrier: true, align_ms: u16::MAX };
    assert_eq!(aligned_answer(100_000, 100_000, at), absent(1, 100_000));
}
