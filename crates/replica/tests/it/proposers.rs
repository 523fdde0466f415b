//! Under BFT: which validator proposes, what time its blocks have, and what the others serve.

use tributary_chain::certificate::Vote;
use tributary_chain::epoch::{Epoch, EpochStart, Restore, ShortId};
use tributary_chain::{Certificate, EngineKind, Header};
use tributary_replica::store::Checkpoint;
use tributary_replica::{
    CertifiedHeader, ChangeNotice, LeadPolicy, PeerMessage, Replica, ReplicaConfig, Reply,
};
use tributary_types::{Hash, OutcomeCode, TimeMs};

use crate::cluster::Cluster;
use crate::external_keys::external;
use crate::fixture::{
    HF_CHAIN, START, bft_config, bft_genesis, customer, open_and_issue, validator_key,
};
use crate::membership::change;

/// A chain with customer 0 that has nothing left to do, and its proposer.
pub fn at_rest(validators: u16, seed: u64) -> (Cluster, u16) {
    let mut cluster = Cluster::bft(validators, seed);
    cluster.commit(0);
    cluster.run(2_000);
    let proposer = cluster.leader().unwrap();
    (cluster, proposer)
}

#[test]
fn an_idle_chain_makes_no_blocks_and_keeps_its_proposer() {
    let (mut cluster, proposer) = at_rest(4, 1);
    let before = cluster.replica(0).status();
    cluster.run(10_000);
    assert_eq!(cluster.replica(0).status(), before);
    let request = cluster.submit(cluster.all_but(proposer)[0], 1);
    assert_eq!(cluster.replies[&request], Reply::NotLeader { hint: Some(proposer) });
}

fn shift_heard_clocks(cluster: &mut Cluster, liar: u16, shift_ms: i64) {
    cluster.filter = Some(Box::new(move |_, to, mut message| {
        if let (PeerMessage::BftClock((notice, _)), true) = (&mut message, to == liar) {
            notice.wall = TimeMs::new(notice.wall.get().saturating_add_signed(shift_ms));
        }
        Some(message)
    }));
    cluster.run(500);
}

#[test]
fn a_proposer_cannot_move_block_time_or_hold_it_back() {
    for shift_ms in [3_000, 3_000_000, -3_000] {
        let (mut cluster, liar) = at_rest(4, 2);
        shift_heard_clocks(&mut cluster, liar, shift_ms);
        let request = cluster.submit(liar, 1);
        assert_eq!(cluster.await_reply(request), Reply::Unknown);
        cluster.commit(1);
        let honest = cluster.replica(cluster.leader().unwrap());
        assert_eq!(honest.bft_status().unwrap().refused_for_time, 1);
        assert!(honest.ledger().header().time.get().abs_diff(cluster.wall().get()) < 200);
    }
}

#[test]
fn a_restored_hf_chain_refuses_an_old_start_of_its_epoch() {
    let mut genesis = bft_genesis(4);
    let hf = genesis.chains.iter_mut().find(|it| it.id == HF_CHAIN).unwrap();
    hf.validators = (0..4).map(|it| validator_key(it).public()).collect();
    hf.engine = EngineKind::Bft;
    let config = |it| ReplicaConfig { chain: HF_CHAIN, ..bft_config(it) };
    let mut cluster = Cluster::with_genesis(genesis, (0..4).map(config).collect(), 15);
    let restore = Restore { backup: ShortId(7), cuts: Vec::new() };
    let mut ledger = cluster.replica(0).ledger().clone();
    ledger.execute_restore(&restore).unwrap();
    let (header, pages) = (ledger.header().clone(), ledger.take_all_pages());
    let checkpoint = Checkpoint { index: 1, term: 1, header, pages };
    for validator in 0..4 {
        cluster.crash(validator);
        cluster.disk(validator).save(checkpoint.clone(), true);
        cluster.restart(validator);
    }
    let liar = ledger.bft().unwrap().proposer;
    shift_heard_clocks(&mut cluster, liar, -3_000);
    let epochs = Epoch::append(&[], restore, Hash::ZERO, START);
    let start = EpochStart { epochs, hf_block: None };
    (0..4).for_each(|it| cluster.act(it, |it| it.handle_epoch_start(start.clone()).unwrap()));
    let honest = cluster.all_but(liar)[0];
    cluster.run_until("an epoch", |it| it.replica(honest).ledger().epochs().awaited.is_none());
    assert_eq!(cluster.replica(honest).bft_status().unwrap().refused_for_time, 1);
    assert!(cluster.replica(honest).ledger().epochs().begun[0].began > START);
}

#[test]
fn after_hours_without_a_block_time_catches_up_before_a_batch_executes() {
    let (mut cluster, proposer) = at_rest(4, 3);
    (0..4).for_each(|it| cluster.set_wall_skew_ms(it, 5 * 3_600_000));
    cluster.run(500);
    let batch = open_and_issue(&cluster.genesis, 1, cluster.wall().plus_ms(5 * 3_600_000));
    cluster.submit_batch(proposer, batch);
    cluster.check_members_have(&[1]);
    assert_eq!(cluster.leader(), Some(proposer));
}

#[test]
fn every_validator_reads_what_was_acknowledged_and_gets_a_state_root() {
    let (mut cluster, _) = at_rest(4, 4);
    for (reader, number) in (0..4).zip(1..) {
        cluster.commit(number);
        let request = cluster.read(reader);
        assert_eq!(cluster.await_reply(request), Reply::ReadReady);
        assert!(cluster.replica(reader).ledger().account(&customer(number)).is_some());
        let request = cluster.request(reader, Replica::handle_read_to_prove);
        cluster.run_while(200, |it| !it.replies.contains_key(&request));
        assert_eq!(cluster.replies[&request], Reply::ReadReady);
        assert!(cluster.replica(reader).ledger().header().has_state_root());
    }
}

#[test]
fn an_isolated_proposer_answers_every_request_and_acknowledges_none() {
    let (mut cluster, proposer) = at_rest(4, 5);
    cluster.isolate(proposer);
    let (proposed, queued) = (cluster.submit(proposer, 1), cluster.submit(proposer, 2));
    let watched = cluster.watch(proposer, open_and_issue(&cluster.genesis, 3, START));
    let replies =
        [proposed, watched, queued, cluster.read(proposer)].map(|it| cluster.await_reply(it));
    let refused = Reply::NotLeader { hint: None };
    assert_eq!(replies, [Reply::Unknown, Reply::Unknown, refused.clone(), refused]);
}

#[test]
fn a_drain_moves_the_proposer_away_and_back_without_an_unknown_outcome() {
    let (mut cluster, preferred) = at_rest(4, 6);
    for (is_drained, numbers) in [(true, 1..40), (false, 40..80)] {
        for validator in 0..4 {
            let policy =
                LeadPolicy { is_drained: is_drained && validator == preferred, spreads: true };
            cluster.act(validator, |replica| replica.handle_lead_policy(policy));
        }
        for number in numbers {
            cluster.submit(cluster.leader().unwrap_or(0), number);
            cluster.run(15);
        }
        assert_eq!(cluster.leader() != Some(preferred), is_drained);
    }
    assert!(!cluster.replies.values().any(|reply| *reply == Reply::Unknown));
    assert_eq!(cluster.replica(0).bft_status().unwrap().failed_rounds, 0);
}

#[test]
fn a_proposer_that_has_failed_does_not_get_the_chain_back_by_asking() {
    let (mut cluster, liar) = at_rest(4, 7);
    let policy = LeadPolicy { is_drained: false, spreads: true };
    (0..4).for_each(|it| cluster.act(it, |replica| replica.handle_lead_policy(policy)));
    cluster.isolate(liar);
    cluster.run(2_000);
    cluster.heal();
    cluster.filter = Some(Box::new(move |_, _, mut message| {
        if let PeerMessage::Standing(standing) = &mut message {
            standing.offer = 3;
        }
        Some(message)
    }));
    cluster.run(3_000);
    assert_ne!(cluster.leader().unwrap(), liar);
}

#[test]
fn a_proposer_that_stops_is_replaced_before_any_timeout() {
    let (mut cluster, proposer) = at_rest(4, 8);
    cluster.act(proposer, Replica::handle_resign);
    cluster.run(150);
    assert!(!cluster.is_leader(proposer) && cluster.leader().is_some(), "{}", cluster.describe());
}

#[test]
fn all_validators_are_replaced() {
    let (mut cluster, _) = at_rest(4, 9);
    for old in 0..4 {
        cluster.replace(old, bft_config);
        cluster.crash(old);
        cluster.commit(u64::from(old) + 1);
    }
    cluster.check_members_have(&[0, 1, 2, 3, 4]);
}

#[test]
fn a_proposer_that_withholds_a_step_is_replaced() {
    let (mut cluster, liar) = at_rest(5, 10);
    cluster.filter = Some(Box::new(move |_, to, message| {
        (to != liar || !matches!(message, PeerMessage::Change(_))).then_some(message)
    }));
    assert_eq!(cluster.operate(&change(None, Some(liar))), OutcomeCode::Committed);
    cluster.await_members(&cluster.all_but(liar));
}

#[test]
fn no_set_is_decided_that_only_the_proposer_finds_ready() {
    let (mut cluster, liar) = at_rest(5, 11);
    cluster.filter = Some(Box::new(move |_, to, message| {
        (to == liar || !matches!(message, PeerMessage::Change(_))).then_some(message)
    }));
    assert_eq!(cluster.operate(&change(None, Some(4))), OutcomeCode::Committed);
    cluster.run(2_000);
    cluster.commit(1);
    assert!(!cluster.replica(0).ledger().validators().is_decided);
}

#[test]
fn a_proposer_cannot_give_a_seat_to_a_validator_that_never_came() {
    let (mut cluster, liar) = at_rest(4, 14);
    assert_eq!(cluster.operate(&change(Some(4), None)), OutcomeCode::Committed);
    cluster.run(500);
    let notice = ChangeNotice { revision: 1, lacks_blocks: false, signature: None };
    cluster.act(liar, |replica| replica.handle_peer(4, PeerMessage::Change(notice)).unwrap());
    cluster.run(2_000);
    assert_eq!(cluster.replica(0).ledger().validators().revision, 1);
    assert_ne!(cluster.leader(), Some(liar));
}

#[test]
fn keys_in_devices_vote_and_a_proposer_without_its_key_is_replaced() {
    let config = |it| ReplicaConfig { election_ticks: 30, ..external(it) };
    let mut cluster = Cluster::with_genesis(bft_genesis(4), (0..4).map(config).collect(), 12);
    cluster.commit(0);
    let proposer = cluster.leader().unwrap();
    cluster.node(proposer).is_key_usable = false;
    (1..4).for_each(|number| cluster.commit(number));
    cluster.check_members_have(&[0, 1, 2, 3]);
}

#[test]
fn two_signed_headers_of_one_height_are_evidence_against_their_signer_alone() {
    let (mut cluster, _) = at_rest(4, 13);
    let (header, certificate) = cluster.disk(0).certified.clone().unwrap();
    let header = Header { time: header.time.plus_ms(1), ..header };
    let (mut votes, hash) = (certificate.votes, header.hash(&cluster.genesis.hash()));
    let liar = votes[2].validator;
    votes[2] = Vote::sign(liar, &validator_key(liar), &hash);
    let forged =
        PeerMessage::Certified(CertifiedHeader { header, certificate: Certificate::new(votes) });
    cluster.act(0, |replica| replica.handle_peer(liar, forged).unwrap());
    let found: Vec<_> =
        cluster.node(0).evidence.iter().map(|it| (it.validator(), it.kind())).collect();
    assert_eq!(found, [(liar, "header")]);
}
