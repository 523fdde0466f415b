//! Forged, doubled and foreign signatures.

use tributary_chain::epoch::{Restore, ShortId};

use super::*;

#[test]
fn a_decision_needs_over_two_thirds_of_different_members() {
    let mut subject = Subject::new(7);
    for voters in [&[1, 2, 3, 4][..], &[1, 2, 3, 4, 4], &[1, 2, 3, 4, 7]] {
        assert!(subject.receive(1, subject.decision(voters, 1)).is_err(), "{voters:?}");
    }
    let all = [1, 2, 3, 4, 5];
    for (kind, number) in [(Prevote, 1), (Precommit, 2)] {
        let (precommits, body) = (subject.quorum(&all, 0, kind, 1), BodyBytes(body(number)));
        let forged = BftMessage::Decisions(Decisions(vec![Decision { precommits, body }]));
        assert!(subject.receive(1, forged).is_err());
    }
    assert_eq!(subject.executed(), 0);
    subject.receive(1, subject.decision(&all, 1)).unwrap();
    assert_eq!(subject.executed(), 1);
}

#[test]
fn proposals_on_which_the_driver_would_panic_are_refused() {
    let mut subject = Subject::new(4);
    assert!(subject.receive(2, subject.proposal(2, 0, None, 1)).is_err());
    assert!(subject.receive(1, subject.proposal(1, 0, Some(0), 1)).is_err());
    assert!(subject.engine.next_to_judge().is_none());
}

#[test]
fn bytes_that_are_no_body_get_a_nil_prevote() {
    let (mut subject, bytes) = (Subject::new(4), Bytes::from_static(b"nonsense"));
    let (height, body) = (subject.height(), Body::root_of_bytes(&bytes));
    let signed = subject.sign(1, RoundProposal { height, round: 0, valid_round: None, body });
    subject.receive(1, BftMessage::proposal(signed, Some(bytes))).unwrap();
    assert_eq!(subject.own_votes(), [(0, Prevote, None)]);
}

#[test]
fn a_later_polka_ends_a_lock_although_a_liar_has_hidden_it() {
    let mut subject = Subject::new(4);
    subject.lock(1);
    subject.hear(&[1, 2, 3], 0, Precommit, None);
    subject.hear(&[1], 1, Prevote, None);
    subject.hear(&[1, 2, 3], 1, Precommit, None);
    subject.sent.clear();
    subject.get_proposal(2, Some(1), 2);
    assert_eq!(subject.own_votes(), []);
    subject.receive(3, BftMessage::Polka(subject.quorum(&[1, 2, 3], 1, Prevote, 2))).unwrap();
    assert_eq!(subject.own_votes(), [(2, Prevote, Some(root(2)))]);
    assert_eq!(subject.engine.take_evidence()[0].validator(), 1);
}

#[test]
fn a_second_signature_is_evidence_even_after_the_decision_but_a_forged_one_is_not() {
    let mut subject = Subject::new(4);
    let [first, second] = [Some(1), None].map(|body| subject.vote(3, 0, Precommit, body));
    let rival = subject.proposal(1, 0, None, 2);
    subject.commit(1);
    subject.pass_on(3, first).unwrap();
    assert!(subject.pass_on(2, Signed { signature: first.signature, ..second }).is_err());
    assert_eq!(subject.engine.take_evidence(), []);
    for _repeated in 0..2 {
        subject.pass_on(2, second).unwrap();
        subject.receive(2, rival.clone()).unwrap();
    }
    let evidence = subject.engine.take_evidence();
    assert!(evidence.iter().map(|it| it.kind()).eq(["precommit", "proposal"]));
    evidence.iter().for_each(|it| subject.ledger.check_evidence(it).unwrap());
}

#[test]
fn a_far_round_counts_only_once_an_honest_validator_is_near_it() {
    let (mut subject, status) = (Subject::new(4), Status { round: 9, ..Status::default() });
    subject.report(&[3], status);
    subject.hear(&[3], 10, Prevote, None);
    subject.receive(3, subject.proposal(3, 10, None, 1)).unwrap();
    let open = subject.engine.open.as_ref().unwrap();
    assert_eq!((open.tally.votes(10, Prevote).count(), open.tally.proposal(10)), (0, None));
    subject.report(&[2], status);
    subject.hear(&[2, 3], 10, Prevote, None);
    assert_eq!(subject.engine.round(), 10);
}

#[test]
fn one_peer_cannot_bring_in_the_decision_of_another_restore() {
    let mut subject = restored();
    subject.receive(1, subject.proposal(1, 0, None, 1)).unwrap();
    subject.receive(1, BftMessage::Polka(subject.quorum(&[1, 2, 3], 0, Prevote, 1))).unwrap();
    for by in 1..=3 {
        subject.pass_on(1, subject.vote(by, 0, Precommit, Some(1))).unwrap();
    }
    subject.receive(1, subject.decision(&[1, 2, 3], 1)).unwrap();
    assert_eq!((subject.executed(), subject.own_votes()), (1, vec![]));
    for from in [2, 3] {
        subject.receive(from, subject.decision(&[1, 2, 3], 2)).unwrap();
    }
    assert!(subject.ledger.header().has_body(&body(2)));
    assert_eq!(subject.engine.take_evidence(), []);
}

#[test]
fn a_read_waits_for_what_a_quorum_has_reached_but_not_for_a_liar() {
    let mut subject = Subject::new(4);
    subject.wait(1, &[1, 2, 3]);
    subject.engine.read_index(7);
    subject.answer_probe(2, 0, 0);
    for (from, reached) in [(1, u64::MAX), (2, 1), (3, 0)] {
        subject.answer_probe(from, 1, reached);
    }
    assert_eq!(subject.reads, []);
    subject.commit(1);
    assert_eq!(subject.reads, [(7, subject.engine.last_applied().index)]);
}

#[test]
fn a_restored_chain_follows_a_validator_that_a_liar_has_sent_into_the_next_round() {
    let mut subject = restored();
    subject.hear(&[1, 2], 0, Prevote, None);
    subject.hear(&[2], 0, Precommit, None);
    let status = Status { decided: BlockHeight::new(1), round: 1, ..Status::default() };
    for _ in 0..30 {
        subject.report(&[3], status);
        subject.wait(1, &[2]);
    }
    assert_eq!(subject.engine.round(), 1);
}

#[test]
fn an_empty_replica_takes_no_history_that_only_one_peer_has() {
    let mut subject = Subject::start(&config(), first_ledger(4), LoadedLog::default(), true);
    subject.report(&[1], keeping(1));
    subject.report(&[2, 3], keeping(9_000));
    subject.receive(1, subject.decision(&[1, 2, 3], 1)).unwrap();
    subject.wait(15, &[]);
    assert_eq!((subject.executed(), subject.engine.wants_snapshot()), (0, true));
}

#[test]
fn one_peer_can_neither_cause_a_snapshot_nor_prevent_one_by_a_trickle_of_blocks() {
    let mut subject = Subject::new(4);
    for _ in 0..11 {
        subject.report(&[1], keeping(9_000));
        subject.wait(10, &[2, 3]);
    }
    assert!(!subject.engine.wants_snapshot());
    for number in 0..11 {
        subject.report(&[1], keeping(1));
        subject.report(&[2, 3], keeping(9_000));
        subject.receive(1, subject.decision(&[1, 2, 3], number)).unwrap();
        subject.wait(10, &[]);
    }
    assert!(subject.engine.wants_snapshot());
}

fn restored() -> Subject {
    let mut ledger = first_ledger(4);
    ledger.execute_restore(&Restore { backup: ShortId(1), cuts: Vec::new() }).unwrap();
    Subject::start(&config(), ledger, LoadedLog::default(), false)
}

/// The report of a peer that is far ahead.
fn keeping(first: u64) -> Status {
    let [first_kept, decided] = [first, 10_000].map(BlockHeight::new);
    Status { decided, first_kept, round: 0, can_propose: true }
}
