//! The host signs for the replicas: late, in vain, or never.

use tributary_replica::{Limits, Replica, ReplicaConfig, Reply};

use crate::cluster::Cluster;
use crate::fixture::{config, validator_key};

pub fn external(validator: u16) -> ReplicaConfig {
    let external_key = Some(validator_key(validator).public());
    ReplicaConfig { external_key, key: validator_key(99), ..config(validator) }
}

fn with_limits(count: u16, limits: Limits, seed: u64) -> Cluster {
    let configs = (0..count).map(|node| ReplicaConfig { limits, ..external(node) });
    let mut cluster = Cluster::with_configs(configs.collect(), seed);
    cluster.commit(0);
    cluster.run_until("all is certified", is_certified);
    cluster
}

fn uncertified(cluster: &Cluster, node: u16) -> u64 {
    cluster.height(node) - cluster.replica(node).status().last_certified.get()
}

fn is_certified(cluster: &Cluster) -> bool {
    cluster.live().into_iter().all(|node| uncertified(cluster, node) == 0)
}

#[test]
fn keys_that_are_slower_than_the_blocks_do_not_fall_behind() {
    for (count, seed) in [(1, 0), (3, 1), (5, 2)] {
        let mut cluster = with_limits(count, config(0).limits, seed);
        (0..count).for_each(|node| cluster.node(node).sign_ms = 150 + 30 * u64::from(node));
        for number in 1..200 {
            cluster.commit(number);
            cluster.run(30);
            assert!(uncertified(&cluster, 0) < 50, "{}", cluster.describe());
        }
        cluster.run_until("all is certified", is_certified);
    }
}

#[test]
fn a_leader_whose_key_never_answers_commits_and_gets_certificates() {
    let mut cluster = with_limits(3, config(0).limits, 1);
    let leader = cluster.leader().unwrap();
    cluster.node(leader).sign_ms = 1 << 40;
    (1..20).for_each(|number| cluster.commit(number));
    cluster.run_until("all is certified", is_certified);
    assert_eq!(cluster.leader(), Some(leader));
}

#[test]
fn without_a_quorum_of_keys_the_chain_stops_while_its_blocks_can_still_be_proved() {
    let mut cluster = with_limits(3, Limits { uncertified_blocks_max: 8, ..config(0).limits }, 1);
    let leader = cluster.leader().unwrap();
    (0..2).for_each(|node| cluster.node(node).is_key_usable = false);
    (1..=8).for_each(|number| cluster.commit(number));
    let (refused, read) = (cluster.submit(leader, 9), cluster.read(leader));
    cluster.run(100);
    assert!(matches!(cluster.replies[&refused], Reply::Overloaded { .. }));
    assert_eq!(cluster.replies[&read], Reply::ReadReady);
    for _ in 0..5 {
        cluster.read_after(leader, cluster.replica(leader).ledger().header().time);
        cluster.run(500);
    }
    assert_eq!(uncertified(&cluster, leader), 10);
    assert_eq!(cluster.replica(leader).status().pending_reads, 0);
    cluster.node(0).is_key_usable = true;
    cluster.run_until("all is certified", is_certified);
    cluster.commit(9);
    cluster.act(leader, Replica::handle_certificate_wanted);
    cluster.run_until("all is certified", is_certified);
}

#[test]
fn slow_keys_prove_a_snapshot_while_blocks_go_on() {
    let (log_tail_bytes, log_lag_bytes) = (0, 0);
    let limits =
        Limits { checkpoint_after_blocks: 5, log_tail_bytes, log_lag_bytes, ..config(0).limits };
    for (count, seed) in [(3, 0), (3, 1), (5, 2), (7, 3)] {
        let mut cluster = with_limits(count, limits, seed);
        (0..count).for_each(|node| cluster.node(node).sign_ms = 100);
        let behind = (cluster.leader().unwrap() + 1) % count;
        cluster.crash(behind);
        cluster.run(1_000);
        (1..20).for_each(|number| cluster.commit(number));
        cluster.restart(behind);
        let has_state = (20..400).any(|number| {
            cluster.commit(number);
            cluster.height(behind) >= 20
        });
        assert!(has_state && cluster.was_sent_snapshot(behind), "{}", cluster.describe());
    }
}
