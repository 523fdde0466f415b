//! Block time follows the majority of the validators' clocks, not a single one.

use crate::cluster::Cluster;
use crate::fixture::{START, bft_config, bft_genesis, config, genesis, issue_id, open_and_issue};
use tributary_replica::Reply;

const DAY_MS: i64 = 86_400_000;

fn block_time_after(cluster: &mut Cluster, blocks: u64) -> u64 {
    for number in 1..=blocks {
        cluster.commit(number);
        cluster.run(1_000);
    }
    let leader = cluster.leader().unwrap();
    cluster.replica(leader).ledger().header().time.get()
}

#[test]
fn one_wrong_clock_does_not_move_block_time() {
    for wrong in 0..3 {
        for skew_ms in [DAY_MS, -DAY_MS] {
            let mut cluster = Cluster::new(3, 1);
            cluster.set_wall_skew_ms(wrong, skew_ms);
            let time = block_time_after(&mut cluster, 5);
            let wall = cluster.wall().get();
            assert!(time <= wall + 50, "validator {wrong} drags by {skew_ms}: {time} after {wall}");
            assert!(time + 3_000 > wall, "validator {wrong} holds back: {time} before {wall}");
        }
    }
}

#[test]
fn block_time_never_goes_back() {
    let mut cluster = Cluster::new(3, 2);
    let mut last = 0;
    for number in 1..=10 {
        for validator in cluster.validators() {
            let skew_ms = i64::try_from(cluster.draw(10_000)).unwrap() - 5_000;
            cluster.set_wall_skew_ms(validator, skew_ms);
        }
        cluster.commit(number);
        cluster.run(500);
        let time = cluster.replica(cluster.leader().unwrap()).ledger().header().time.get();
        assert!(time >= last);
        last = time;
    }
}

#[test]
fn a_chain_that_was_down_for_days_advances_block_time_before_it_executes_payments() {
    let mut cluster = Cluster::new(3, 3);
    for validator in cluster.validators() {
        cluster.set_wall_skew_ms(validator, 3 * DAY_MS);
    }
    cluster.run(500);
    let leader = cluster.await_leader().unwrap();
    let now = cluster.wall().plus_ms(3 * DAY_MS.unsigned_abs());
    let batch = open_and_issue(&cluster.genesis, 1, now);
    let request = cluster.submit_batch(leader, batch);
    cluster.run(3_000);
    let Some(Reply::Receipts { height, receipts, .. }) = cluster.replies.get(&request) else {
        panic!("{:?}", cluster.replies.get(&request));
    };
    assert!(receipts.iter().all(|receipt| receipt.code.is_committed()), "{receipts:?}");
    let step_ms = cluster.genesis.parameters.time_step_ms_max;
    let steps = 3 * DAY_MS.unsigned_abs() / step_ms;
    assert!((steps..=steps + 2).contains(&height.get()), "{height} after {steps} steps");
    let leader = cluster.leader().unwrap();
    assert!(cluster.replica(leader).ledger().payment(&issue_id(1, now)).is_some());
}

#[test]
fn under_rules_9_a_pause_of_500_days_costs_a_few_blocks() {
    for (mut genesis, configs) in [
        (genesis(3), (0..3).map(config).collect::<Vec<_>>()),
        (bft_genesis(4), (0..4).map(bft_config).collect()),
    ] {
        genesis.parameters.rules = 9;
        let mut cluster = Cluster::with_genesis(genesis, configs, 3);
        for validator in cluster.validators() {
            cluster.set_wall_skew_ms(validator, 500 * DAY_MS);
        }
        cluster.run(500);
        let leader = cluster.await_leader().unwrap();
        let now = cluster.wall().plus_ms(500 * DAY_MS.unsigned_abs());
        let batch = open_and_issue(&cluster.genesis, 1, now);
        let request = cluster.submit_batch(leader, batch);
        cluster.run(3_000);
        let Some(Reply::Receipts { height, receipts, .. }) = cluster.replies.get(&request) else {
            panic!("{:?}", cluster.replies.get(&request));
        };
        assert!(receipts.iter().all(|receipt| receipt.code.is_committed()), "{receipts:?}");
        assert!(height.get() <= 5, "{height}");
    }
}

#[test]
fn under_rules_8_a_chain_catches_up_unasked_but_follows_no_single_clock() {
    for (mut genesis, configs) in [
        (genesis(3), (0..3).map(config).collect::<Vec<_>>()),
        (bft_genesis(4), (0..4).map(bft_config).collect()),
    ] {
        genesis.parameters.rules = 8;
        let mut cluster = Cluster::with_genesis(genesis, configs, 3);
        let leader = cluster.await_leader().unwrap();
        for (ahead, days) in [(vec![leader], 0), (cluster.validators().collect(), 2)] {
            ahead.into_iter().for_each(|it| cluster.set_wall_skew_ms(it, 9 * DAY_MS));
            cluster.run(10_000);
            let time = cluster.replica(leader).ledger().header().time;
            assert_eq!(time.since_ms(START) / DAY_MS.unsigned_abs(), days);
        }
        // A failed proposer is replaced although no request waits.
        let leader = cluster.await_leader().unwrap();
        let others: Vec<_> = cluster.validators().filter(|it| *it != leader).collect();
        cluster.crash(leader);
        others.iter().for_each(|it| cluster.set_wall_skew_ms(*it, 10 * DAY_MS));
        cluster.run(20_000);
        let time = cluster.replica(others[0]).ledger().header().time;
        assert_eq!(time.since_ms(START) / DAY_MS.unsigned_abs(), 3);
    }
}

#[test]
fn a_leader_waits_for_the_clocks_of_a_quorum() {
    let mut cluster = Cluster::new(1, 4);
    let request = cluster.submit(0, 1);
    assert!(!cluster.replies.contains_key(&request), "no clock was read yet");
    cluster.run(100);
    assert!(cluster.replies.contains_key(&request));
    assert_eq!(config(0).validator, 0);
    assert!(cluster.replica(0).ledger().header().time >= START);
}

/// Block time decides whether an id can still execute. On an idle chain it would never advance.
#[test]
fn an_idle_chain_advances_block_time_for_a_read_that_needs_it() {
    let mut cluster = Cluster::new(3, 5);
    cluster.commit(1);
    for validator in cluster.validators() {
        cluster.set_wall_skew_ms(validator, 3 * DAY_MS);
    }
    cluster.run(5_000);
    let leader = cluster.await_leader().unwrap();
    let header = |cluster: &Cluster| cluster.replica(leader).ledger().header().clone();
    let idle = header(&cluster);
    let read = cluster.read(leader);
    cluster.run_until("a plain read", |cluster| cluster.replies.contains_key(&read));
    assert_eq!(header(&cluster), idle, "a plain read makes no block");

    let after = idle.time.plus_ms(2 * DAY_MS.unsigned_abs());
    let read = cluster.read_after(leader, after);
    cluster.run_until("the read", |cluster| cluster.replies.contains_key(&read));
    assert_eq!(cluster.replies.get(&read), Some(&Reply::ReadReady));
    let moved = header(&cluster);
    assert!(moved.time > after, "{} is not after {after}", moved.time);
    let read = cluster.read_after(leader, after);
    cluster.run_until("the same read again", |cluster| cluster.replies.contains_key(&read));
    let read = cluster.read_after(leader, after.plus_ms(30 * DAY_MS.unsigned_abs()));
    cluster.run_until("a read of a future time", |cluster| cluster.replies.contains_key(&read));
    assert_eq!(header(&cluster), moved, "neither read needs a block");
}

#[test]
fn a_read_that_waits_for_block_time_is_refused_when_leadership_is_lost() {
    let mut cluster = Cluster::new(3, 6);
    cluster.commit(1);
    cluster.run(1_000);
    let leader = cluster.await_leader().unwrap();
    let after = cluster.replica(leader).ledger().header().time;
    cluster.isolate(leader);
    let read = cluster.read_after(leader, after);
    cluster.run_until("an answer", |cluster| cluster.replies.contains_key(&read));
    assert!(matches!(cluster.replies.get(&read), Some(Reply::NotLeader { .. })));
}
