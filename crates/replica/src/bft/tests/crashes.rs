//! What is durable when, and what a restart brings back.

use super::*;
use crate::engine::Tail;

#[test]
fn an_own_vote_neither_leaves_nor_releases_a_block_before_it_is_durable() {
    let mut subject = Subject::new(4);
    subject.is_disk_stalled = true;
    subject.lock(1);
    subject.wait(10, &[1, 2, 3]);
    subject.hear(&[1, 2], 0, Precommit, Some(1));
    subject.receive(3, BftMessage::DecisionRequest(BlockHeight::new(1))).unwrap();
    assert!(subject.sent.iter().all(|(_, message)| matches!(message, BftMessage::Status(_))));
    assert_eq!(subject.executed(), 0);
    subject.is_disk_stalled = false;
    subject.run();
    assert_eq!(subject.own_votes(), [(0, Prevote, Some(root(1))), (0, Precommit, Some(root(1)))]);
    assert_eq!(subject.executed(), 1);
}

#[test]
fn a_restart_keeps_votes_lock_and_body() {
    let mut subject = Subject::new(4);
    subject.lock(1);
    let mut subject = subject.crash();
    subject.get_proposal(0, None, 2);
    subject.hear(&[1, 3], 0, Precommit, None);
    subject.wait(5, &[1, 2, 3]);
    assert_eq!(subject.own_votes(), [(0, Prevote, Some(root(1))), (0, Precommit, Some(root(1)))]);
    subject.get_proposal(1, None, 2);
    assert_eq!(subject.own_votes(), [(1, Prevote, None)]);
    for round in [1, 2] {
        subject.hear(&[1, 2, 3], round, Precommit, None);
    }
    assert!(subject.sent.contains(&(1, subject.proposal(0, 3, Some(0), 1))));
    assert_eq!(subject.disk.entries.iter().filter(|entry| entry.data == body(1)).count(), 1);
}

#[test]
fn a_checkpoint_waits_for_the_decision_of_its_block() {
    let mut subject = Subject::new(4);
    subject.commit(1);
    assert_eq!((subject.executed(), subject.engine.may_checkpoint()), (1, false));
    subject.run();
    assert!(subject.engine.may_checkpoint());
    assert_eq!(subject.crash().executed(), 1);
}

#[test]
fn the_last_decisions_outlast_a_compaction_and_a_restart() {
    let mut subject = Subject::new(4);
    (1..=6).for_each(|number| subject.commit(number));
    subject.wait(1, &[]);
    let at = subject.engine.last_applied();
    subject.engine.checkpointed(at.index, at.index, Tail::default());
    subject.run();
    let engine = Engine::restore(&config(), &subject.ledger, at, subject.disk, false).unwrap();
    assert_eq!(engine.blocks.first_kept().get(), 4);
    assert_eq!(engine.blocks.served(BlockHeight::new(4)).count(), 3);
}

#[test]
fn a_damaged_log_refuses_to_start() {
    let mut subject = Subject::new(4);
    (1..=2).for_each(|number| subject.commit(number));
    let refused = |damage: fn(&mut LoadedLog), expected: &str| {
        let (mut log, at) = (subject.disk.clone(), LogPosition::default());
        damage(&mut log);
        let error = Engine::restore(&config(), &first_ledger(4), at, log, false).err().unwrap();
        assert!(error.to_string().contains(expected), "{error}");
    };
    refused(|log| drop(log.entries.remove(0)), "begins at 2");
    refused(|log| drop(log.entries.remove(2)), "has entry 4 in place of 3");
    refused(|log| log.entries[0].data = body(3), "lacks the body of entry 4");
    refused(|log| log.entries[1].kind = 0, "entry 2 is of unknown kind 0");
    refused(|log| log.entries[1].data.truncate(20), "entry 2: ");
    refused(|log| log.entries[4].term = 3, "entry 5 is not of height 2");
}

#[test]
fn after_a_snapshot_nothing_is_signed_or_dropped_until_its_checkpoint_is_durable() {
    let (mut subject, mut peer) = (Subject::new(4), Subject::new(4));
    peer.commit(1);
    subject.lock(1);
    subject.sent.clear();
    let before = subject.disk.clone();
    subject.ledger = peer.ledger;
    let at = subject.engine.install(&subject.ledger);
    subject.lock(2);
    assert_eq!((subject.own_votes(), &subject.disk), (vec![], &before));
    subject.engine.checkpointed(at.index, at.index, Tail::default());
    subject.get_proposal(0, None, 2);
    assert_eq!(subject.own_votes().len(), 2);
    for log in [before, subject.disk] {
        let engine = Engine::restore(&config(), &subject.ledger, at, log, false).unwrap();
        assert_eq!((engine.decided().get(), engine.first_index()), (1, at.index + 1));
    }
}

#[test]
fn after_a_lost_disk_nothing_is_signed_at_a_height_that_may_have_been_open() {
    let mut subject = Subject::start(&config(), first_ledger(4), LoadedLog::default(), true);
    subject.wait(1, &[1, 2, 3]);
    for (from, reached) in [(1, 0), (2, 0), (3, 1)] {
        subject.answer_probe(from, 0, reached);
    }
    for number in [1, 2] {
        assert_eq!(subject.engine.wants_block(), number == 2);
        subject.commit(number);
        subject.hear(&[3], 0, Precommit, Some(number));
    }
    assert_eq!((subject.executed(), subject.own_votes()), (2, vec![]));
    subject.commit(3);
    assert_eq!((subject.executed(), subject.engine.is_recovering_lost_disk()), (3, false));
}

#[test]
fn an_external_key_signs_one_vote_after_the_other() {
    let config = ReplicaConfig { external_key: Some(key(0).public()), key: key(50), ..config() };
    let mut subject = Subject::start(&config, first_ledger(4), LoadedLog::default(), false);
    subject.lock(1);
    for kind in [Prevote, Precommit] {
        let message = subject.engine.next_to_sign().unwrap();
        for _repeated in 0..2 {
            subject.engine.signed(message, key(0).sign(&message));
            subject.run();
        }
        assert_eq!(subject.own_votes(), [(0, kind, Some(root(1)))]);
    }
    assert_eq!(subject.engine.next_to_sign(), None);
}
