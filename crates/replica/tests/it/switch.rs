//! A running chain changes from Raft to BFT.

use tributary_chain::set_rules::SetRules;
use tributary_chain::succession::ValidatorOrder;
use tributary_chain::{Action, Body, EngineKind};
use tributary_ledger::EngineState;
use tributary_ledger::rules_version::RULES_WITH_BFT;
use tributary_replica::store::{HardState, LoadedLog, LogEntry, LogWrite};
use tributary_replica::{PeerMessage, Reply};
use tributary_types::{Encode as _, OutcomeCode};

use crate::cluster::Cluster;
use crate::fixture::{CHAIN, START, bft_config, customer, open_and_issue};
use crate::membership::order;

/// Sets the number of seeds of the random test.
const SEEDS_VARIABLE: &str = "TRIBUTARY_SWITCH_SEEDS";

impl Cluster {
    pub fn switch_to_bft(&mut self) {
        self.order_bft();
        self.await_bft();
    }

    pub fn upgrade_for_bft(&mut self) {
        let upgrade = SetRules { chain: CHAIN, version: RULES_WITH_BFT, limits: None };
        assert_eq!(self.operate(&Action::SetRules(upgrade)), OutcomeCode::Committed);
    }

    pub fn order_bft(&mut self) {
        self.uses_bft = true;
        self.upgrade_for_bft();
        let action = order(ValidatorOrder::Engine(EngineKind::Bft));
        assert_eq!(self.operate(&action), OutcomeCode::Committed);
    }

    #[track_caller]
    pub fn await_bft(&mut self) {
        self.run_until("all run BFT", |cluster| {
            cluster.live().iter().all(|it| cluster.replica(*it).bft_status().is_some())
        });
    }
}

fn under_raft(seed: u64) -> Cluster {
    let mut cluster = Cluster::with_configs((0..4).map(bft_config).collect(), seed);
    cluster.commit(0);
    cluster
}

#[test]
fn every_reply_is_true_although_validators_crash_during_the_switch() {
    for seed in 0..std::env::var(SEEDS_VARIABLE).map_or(12, |it| it.parse().unwrap()) {
        println!("seed {seed}");
        let (mut cluster, mut requests) = (under_raft(seed), Vec::new());
        cluster.order_bft();
        cluster.network.loss_permille = seed % 3 * 50;
        let (crash_at, crashing) = (1 + cluster.draw(20), cluster.draw(16));
        for number in 1..=30 {
            requests.push((number, cluster.submit(cluster.leader().unwrap_or(0), number)));
            cluster.run(3);
            for validator in (0..4).filter(|it| number == crash_at && crashing >> it & 1 == 1) {
                cluster.crash_torn(validator);
                cluster.restart(validator);
            }
        }
        cluster.await_bft();
        cluster.commit(31);
        cluster.check_members_have(&[0, 31]);
        for (number, request) in requests {
            let exists = cluster.replica(0).ledger().account(&customer(number)).is_some();
            match cluster.replies.get(&request) {
                None => assert!(number <= crash_at),
                Some(Reply::Unknown) => {}
                Some(reply) => assert_eq!(exists, matches!(reply, Reply::Receipts { .. })),
            }
        }
    }
}

#[test]
fn the_leader_stays_and_no_snapshot_is_needed() {
    for seed in 0..5 {
        let mut cluster = under_raft(seed);
        let leader = cluster.leader();
        cluster.switch_to_bft();
        cluster.commit(1);
        assert_eq!((cluster.leader(), cluster.fetches), (leader, 0));
    }
}

#[test]
fn raft_goes_on_until_all_four_validators_are_there() {
    let mut cluster = under_raft(1);
    let away = cluster.all_but(cluster.leader().unwrap())[0];
    cluster.crash(away);
    cluster.order_bft();
    (1..5).for_each(|number| cluster.commit(number));
    assert_eq!(
        cluster.replica(cluster.leader().unwrap()).ledger().engine(),
        EngineState::BftOrdered
    );
    cluster.restart(away);
    cluster.await_bft();
}

#[test]
fn nothing_after_the_switch_executes_under_raft_or_before_its_certificate() {
    let mut cluster = under_raft(2);
    cluster.filter = Some(Box::new(|_, _, it| (!matches!(it, PeerMessage::Vote(_))).then_some(it)));
    cluster.order_bft();
    cluster.run(1_000);
    (0..4).for_each(|validator| commit_behind_the_switch(&mut cluster, validator));
    cluster.run(1_000);
    for validator in 0..4 {
        let request = cluster.submit(validator, 1);
        assert!(matches!(cluster.replies[&request], Reply::NotLeader { .. }));
        let replica = cluster.replica(validator);
        assert_eq!(replica.ledger().bft().unwrap().since, replica.status().height);
        assert_eq!(replica.bft_status(), None);
    }
    cluster.filter = None;
    cluster.await_bft();
    cluster.commit(1);
    assert_eq!(cluster.replica(0).ledger().account(&customer(9)), None);
}

/// Leaves the log as a lying leader would: with a committed block for customer 9 at its end.
fn commit_behind_the_switch(cluster: &mut Cluster, validator: u16) {
    cluster.crash(validator);
    let body =
        Body { batches: vec![open_and_issue(&cluster.genesis, 9, START)], ..Body::default() };
    let LoadedLog { hard_state, mut entries } = cluster.disk(validator).restored().log;
    let last = entries.pop().unwrap();
    let entry = LogEntry { index: last.index + 1, kind: 0, data: body.to_bytes().into(), ..last };
    let hard_state = Some(HardState { commit: entry.index, ..hard_state });
    let write = LogWrite { chain: CHAIN, entries: vec![entry], hard_state, compact_to: None };
    cluster.disk(validator).write(0, write);
    cluster.disk(validator).sync(0);
    cluster.restart(validator);
}

#[test]
fn a_validator_with_a_lost_disk_and_a_new_one_change_their_engine_with_a_snapshot() {
    let mut cluster = under_raft(3);
    cluster.switch_to_bft();
    cluster.commit(1);
    cluster.lose_disk(2);
    cluster.restart(2);
    cluster.check_members_have(&[0, 1]);
    cluster.replace(0, bft_config);
    (0..2).for_each(|validator| cluster.crash(validator));
    cluster.commit(2);
    cluster.check_members_have(&[0, 1, 2]);
}

#[test]
fn one_certificate_is_enough_for_those_that_have_lost_the_commit() {
    let mut cluster = under_raft(4);
    cluster.filter = Some(Box::new(|_, to, it| {
        (to == 0 || !matches!(it, PeerMessage::Vote(_) | PeerMessage::Certified(_))).then_some(it)
    }));
    cluster.order_bft();
    cluster.run_until("one has switched", |it| it.replica(0).bft_status().is_some());
    (1..4).for_each(|validator| cluster.crash(validator));
    cluster.filter = None;
    for validator in 1..3 {
        let disk = cluster.disk(validator);
        let hard_state = Some(HardState { commit: 1, ..disk.restored().log.hard_state });
        disk.write(0, LogWrite { hard_state, ..LogWrite::default() });
        disk.sync(0);
        cluster.restart(validator);
    }
    cluster.await_bft();
    cluster.commit(1);
}
