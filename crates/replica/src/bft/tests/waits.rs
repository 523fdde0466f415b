//! Timeouts, and repairs after lost messages.

use super::*;

#[test]
fn one_validator_cannot_wake_an_idle_chain_but_waiting_work_does() {
    let mut subject = Subject::new(4);
    for round in [0, 1] {
        subject.hear(&[2], round, Prevote, None);
        subject.hear(&[2], round, Precommit, None);
    }
    subject.get_proposal(1, None, 1);
    subject.wait(100, &[1, 2, 3]);
    assert!(subject.sent.iter().all(|(_, message)| matches!(message, BftMessage::Status(_))));
    assert_eq!(subject.disk.entries, []);
    subject.engine.set_work_waits(true);
    subject.wait(14, &[1, 2, 3]);
    assert_eq!(subject.own_votes(), [(0, Prevote, None)]);
}

#[test]
fn the_round_of_an_ended_proposer_fails_without_a_tick() {
    let mut subject = Subject::new(4);
    subject.wait(1, &[1, 2, 3]);
    subject.engine.peer_ended(1);
    subject.run();
    assert_eq!(subject.own_votes(), [(0, Prevote, None)]);
    subject.hear(&[2, 3], 0, Prevote, None);
    subject.hear(&[2, 3], 0, Precommit, None);
    assert_eq!(subject.engine.role().leader, Some(2));
}

#[test]
fn a_validator_blames_a_silent_proposer_only_while_it_hears_a_quorum() {
    let mut subject = Subject::new(4);
    subject.wait(100, &[]);
    subject.wait(13, &[2, 3]);
    assert_eq!(subject.own_votes(), []);
    subject.wait(1, &[2, 3]);
    assert_eq!(subject.own_votes(), [(0, Prevote, None)]);
}

#[test]
fn a_refused_body_is_precommitted_once_a_quorum_has_accepted_it() {
    let mut subject = Subject::new(4);
    subject.receive(1, subject.proposal(1, 0, None, 1)).unwrap();
    subject.engine.judged(false);
    subject.hear(&[1, 2, 3], 0, Prevote, Some(1));
    assert_eq!(subject.own_votes(), [(0, Prevote, None), (0, Precommit, Some(root(1)))]);
}

#[test]
fn a_round_in_which_a_peer_may_be_locked_lasts_until_its_polka_can_arrive() {
    let mut subject = Subject::new(4);
    subject.get_proposal(0, None, 1);
    subject.hear(&[1, 2], 0, Prevote, None);
    subject.hear(&[3], 0, Prevote, Some(1));
    subject.hear(&[1, 2], 0, Precommit, None);
    subject.wait(3, &[1, 2, 3]);
    assert_eq!(subject.engine.round(), 0);
    subject.receive(3, BftMessage::Polka(subject.quorum(&[0, 1, 3], 0, Prevote, 1))).unwrap();
    subject.wait(2, &[1, 2, 3]);
    let open = subject.engine.open.as_ref().unwrap();
    assert_eq!((open.round(), open.rules.valid()), (1, Some((0, root(1)))));
}

#[test]
fn a_withheld_body_is_asked_of_each_voter_in_turn() {
    let (mut subject, height) = (Subject::new(4), BlockHeight::new(1));
    subject.hear(&[1, 2, 3], 0, Precommit, Some(1));
    subject.wait(6, &[1, 2, 3]);
    let request = BftMessage::BodyRequest(BodyRequest { height, root: root(1) });
    assert!((1..=3).all(|to| subject.sent.contains(&(to, request.clone()))));
    for (number, executed) in [(2, 0), (1, 1)] {
        let reply = BodyReply { height, body: BodyBytes(body(number)) };
        subject.receive(2, BftMessage::Body(reply)).unwrap();
        assert_eq!(subject.executed(), executed);
    }
}

#[test]
fn a_snapshot_is_wanted_only_if_no_peer_keeps_the_next_decision() {
    for first_kept in [1, 2].map(BlockHeight::new) {
        let mut subject = Subject::new(4);
        let status = Status { decided: BlockHeight::new(9), first_kept, ..Status::default() };
        subject.report(&[1, 2], status);
        subject.wait(15, &[]);
        let request = BftMessage::DecisionRequest(subject.height());
        let has_asked = [1, 2].iter().all(|to| subject.sent.contains(&(*to, request.clone())));
        let is_kept = first_kept == subject.height();
        assert_eq!((has_asked, subject.engine.wants_snapshot()), (is_kept, !is_kept));
    }
}

#[test]
fn a_validator_with_a_slow_disk_gives_the_proposer_more_time() {
    let mut subject = Subject::new(4);
    subject.is_disk_stalled = true;
    subject.get_proposal(0, None, 1);
    subject.wait(21, &[1, 2, 3]);
    subject.is_disk_stalled = false;
    subject.hear(&[1, 2, 3], 0, Precommit, Some(1));
    subject.sent.clear();
    subject.engine.set_work_waits(true);
    subject.wait(53, &[1, 2, 3]);
    assert_eq!(subject.own_votes(), []);
    subject.wait(1, &[1, 2, 3]);
    assert_eq!(subject.own_votes(), [(0, Prevote, None)]);
}
