//! Several batches and blocks under way, and their order.

use std::time::Duration;

use tributary_replica::{Now, Reply, RequestId};

use crate::cluster::{Cluster, Network};
use crate::fixture::{START, open_and_issue};

fn submit_after(cluster: &mut Cluster, validator: u16, number: u64, after: &[u64]) -> RequestId {
    let batch = |number| open_and_issue(&cluster.genesis, number, START);
    let (after, batch) = (after.iter().map(|it| batch(*it).signature).collect(), batch(number));
    cluster
        .request(validator, |replica, request| replica.handle_submit_after(request, batch, after))
}

fn position(cluster: &Cluster, request: RequestId) -> (u64, u32) {
    match cluster.replies.get(&request) {
        Some(Reply::Receipts { height, first_index, .. }) => (height.get(), *first_index),
        other => panic!("expected receipts, found {other:?}"),
    }
}

fn cluster_and_leader() -> (Cluster, u16) {
    let mut cluster = Cluster::new(3, 1);
    cluster.commit(1);
    let leader = cluster.leader().unwrap();
    (cluster, leader)
}

#[test]
fn batches_that_arrive_in_reverse_execute_in_order() {
    let (mut cluster, leader) = cluster_and_leader();
    let third = submit_after(&mut cluster, leader, 4, &[2, 3]);
    let second = submit_after(&mut cluster, leader, 3, &[2]);
    cluster.run(100);
    let first = cluster.submit(leader, 2);
    cluster.run(100);
    assert!([first, second, third].map(|it| position(&cluster, it)).is_sorted());
}

#[test]
fn batches_behind_a_missing_one_are_refused_and_only_so_many_wait() {
    let (mut cluster, leader) = cluster_and_leader();
    let requests: Vec<_> =
        (0..132).map(|_| submit_after(&mut cluster, leader, 3, &[1, 2])).collect();
    assert_eq!(requests.iter().filter(|it| cluster.replies.contains_key(it)).count(), 4);
    cluster.run(400);
    assert!(requests.iter().all(|it| matches!(cluster.replies[it], Reply::Overloaded { .. })));
}

#[test]
fn a_leader_that_returns_has_forgotten_the_batch_that_it_lost() {
    let (mut cluster, leader) = cluster_and_leader();
    cluster.isolate(leader);
    let lost = cluster.submit(leader, 2);
    cluster.run(3_000);
    assert_eq!(cluster.replies[&lost], Reply::Unknown);
    for _ in 0..20 {
        cluster.heal();
        cluster.settle();
        match cluster.await_leader().unwrap() {
            now if now == leader => break,
            other => cluster.isolate(other),
        }
        cluster.run(3_000);
    }
    let later = submit_after(&mut cluster, leader, 3, &[2]);
    cluster.run(400);
    assert_eq!(cluster.replies[&later], Reply::Overloaded { retry_after_ms: 0 });
}

#[test]
fn with_distant_followers_a_batch_waits_for_no_earlier_block() {
    let mut cluster = Cluster::new(3, 1);
    cluster.network = Network { delay_ms_min: 20, delay_ms_max: 20, loss_permille: 0 };
    let leader = cluster.await_leader().unwrap();
    cluster.act(leader, |replica| replica.handle_round_trip(Duration::from_millis(40)));
    let (mut requests, mut deepest) = (Vec::new(), 0);
    for ms in 0..1_500 {
        let now = Now { wall: cluster.wall(), monotonic_ms: cluster.now_ms };
        cluster.act(leader, |replica| replica.handle_tick(now));
        if ms % 10 == 0 {
            requests.push(cluster.submit(leader, 1 + ms));
        }
        deepest = deepest.max(cluster.replica(leader).status().in_flight_blocks);
        cluster.run(1);
    }
    cluster.run(45);
    assert!(deepest >= 4, "{deepest}");
    assert!(requests[120..].iter().all(|it| position(&cluster, *it).1 == 0), "a block for each");
}
