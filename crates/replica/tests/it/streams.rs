//! From version 8 of the rules on, a follower fetches its snapshot from the leader's disk.

use tributary_ledger::Page;
use tributary_replica::{Limits, Replica, ReplicaConfig};

use crate::cluster::Cluster;
use crate::fixture::{config, genesis};

/// The leader waits this long for a report of progress.
const TIMEOUT_MS: u64 = 500;

/// Also returns a follower that is down, and needs entries that no log has.
fn with_one_behind(rules: u64, log_snapshot_bytes: usize, seed: u64) -> (Cluster, u16) {
    let limits = Limits {
        checkpoint_after_blocks: 5,
        log_tail_bytes: 0,
        log_lag_bytes: 0,
        log_snapshot_bytes,
        large_table_rows: 1,
        snapshot_install_ticks_max: 50,
        ..config(0).limits
    };
    let of = |node| ReplicaConfig { limits, streams_snapshots: true, ..config(node) };
    let mut genesis = genesis(3);
    genesis.parameters.rules = rules;
    let mut cluster = Cluster::with_genesis(genesis, (0..3).map(of).collect(), seed);
    cluster.commit(1_000);
    let behind = (cluster.leader().unwrap() + 1) % 3;
    cluster.crash(behind);
    cluster.run(1_000);
    (0..12).for_each(|number| cluster.commit(number));
    cluster.run(100);
    (cluster, behind)
}

/// Returns while the follower that was behind fetches a snapshot, which takes `fetch_ms`.
fn fetching(fetch_ms: u64, log_snapshot_bytes: usize, seed: u64) -> (Cluster, u16) {
    let (mut cluster, behind) = with_one_behind(8, log_snapshot_bytes, seed);
    cluster.fetch_ms = fetch_ms;
    cluster.restart(behind);
    cluster.run_until("it fetches", |cluster| cluster.fetches == 1);
    (cluster, behind)
}

fn pay_for(cluster: &mut Cluster, duration_ms: u64) {
    let end_ms = cluster.now_ms + duration_ms;
    while cluster.now_ms < end_ms {
        cluster.commit(cluster.now_ms);
        cluster.run(200);
    }
}

fn log_length(cluster: &Cluster, validator: u16) -> u64 {
    let status = cluster.replica(validator).status();
    status.log_last + 1 - status.log_first
}

#[test]
fn only_rules_that_no_older_release_can_run_stream_snapshots() {
    for (rules, fetches) in [(7, 0), (8, 1)] {
        let (mut cluster, behind) = with_one_behind(rules, 1 << 20, 1);
        cluster.restart(behind);
        cluster.settle();
        assert_eq!((cluster.fetches, cluster.was_sent_snapshot(behind)), (fetches, fetches == 0));
        let has_patch = |pages: &Vec<Page>| pages.iter().any(|page| page.key.number >= 1 << 31);
        assert_eq!(cluster.kept.values().any(has_patch), rules == 8);
        cluster.crash(behind);
        cluster.restart(behind);
        cluster.commit(500);
        cluster.settle();
        assert_eq!(cluster.replica(behind).ledger().validate(), Ok(()));
    }
}

#[test]
fn a_slow_fetch_under_load_is_not_repeated_and_the_log_waits_for_it() {
    for seed in 0..3 {
        let (mut cluster, behind) = fetching(10 * TIMEOUT_MS, 1 << 20, seed);
        let leader = cluster.leader().unwrap();
        let term = cluster.replica(leader).status().term;
        pay_for(&mut cluster, 8 * TIMEOUT_MS);
        cluster.act(leader, Replica::handle_space_wanted);
        assert!(log_length(&cluster, leader) > 15, "seed {seed}");
        pay_for(&mut cluster, 8 * TIMEOUT_MS);
        cluster.settle();
        assert_eq!((cluster.fetches, cluster.replica(behind).status().term), (1, term));
        assert!(log_length(&cluster, leader) < 10, "seed {seed}");
    }
}

#[test]
fn the_log_is_not_kept_beyond_its_limit_or_for_a_follower_that_has_ended() {
    for (log_snapshot_bytes, ends) in [(1_000, false), (1 << 20, true)] {
        let (mut cluster, behind) = fetching(10 * TIMEOUT_MS, log_snapshot_bytes, 1);
        if ends {
            cluster.crash(behind);
        }
        pay_for(&mut cluster, 8 * TIMEOUT_MS);
        assert!(log_length(&cluster, cluster.leader().unwrap()) < 15, "{ends}");
        cluster.fetch_ms = 20;
        if ends {
            cluster.restart(behind);
        }
        cluster.settle();
        assert_eq!(cluster.fetches, 2, "{ends}");
    }
}

#[test]
fn a_fetch_survives_a_restart_of_either_end_and_lost_messages() {
    for seed in 0..12 {
        let (mut cluster, behind) = fetching(100, 1 << 20, seed);
        cluster.network.loss_permille = 200;
        cluster.run(10 * seed);
        let victim = if seed % 2 == 0 { Some(behind) } else { cluster.leader() };
        cluster.crash_torn(victim.unwrap());
        cluster.restart(victim.unwrap());
        cluster.run(2_000);
        cluster.network.loss_permille = 0;
        cluster.commit(500);
        cluster.settle();
    }
}

#[test]
fn a_state_with_a_wrong_page_is_refused_and_a_damaged_checkpoint_is_saved_anew() {
    let (mut cluster, behind) = with_one_behind(8, 1 << 20, 2);
    let leader = cluster.leader().unwrap();
    cluster.disk(leader).damage_a_patch();
    cluster.restart(behind);
    cluster.run_until("it is refused twice", |cluster| cluster.refused_fetches == 2);
    assert!(cluster.height(behind) < 12);
    cluster.act(leader, Replica::handle_checkpoint_damaged);
    cluster.settle();
}
