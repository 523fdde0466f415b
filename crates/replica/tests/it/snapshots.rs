//! Followers that fell behind the log get the whole state.

use std::collections::BTreeMap;

use tributary_chain::epoch::{Restore, ShortId};
use tributary_replica::store::Checkpoint;
use tributary_replica::{
    DiskRecoveryRequest, Limits, Now, PeerError, PeerMessage, ReplicaConfig, Reply,
};
use tributary_types::Hash;
use tributary_types::codec::decode_exact;

use crate::cluster::Cluster;
use crate::fixture::{START, config, issue_id};

fn short_limits() -> Limits {
    Limits {
        checkpoint_after_blocks: 5,
        log_tail_bytes: 0,
        log_lag_bytes: 0,
        snapshot_install_ticks_max: 50,
        ..config(0).limits
    }
}

/// Three replicas that keep a very short log.
fn short_logs(seed: u64) -> Cluster {
    with_limits(short_limits(), seed)
}

fn with_limits(limits: Limits, seed: u64) -> Cluster {
    let configs = (0..3).map(|node| ReplicaConfig { limits, ..config(node) }).collect();
    Cluster::with_configs(configs, seed)
}

fn leave_behind(cluster: &mut Cluster, blocks: u64) -> u16 {
    cluster.commit(1_000);
    let behind = (cluster.leader().unwrap() + 1) % 3;
    cluster.crash(behind);
    // While it may be there, the log may be kept for it.
    cluster.run(1_000);
    for number in 0..blocks {
        cluster.commit(number);
    }
    cluster.run(100);
    behind
}

#[test]
fn a_follower_behind_the_log_gets_a_snapshot_and_the_entries_after_it() {
    for seed in 0..10 {
        let mut cluster = short_logs(seed);
        let behind = leave_behind(&mut cluster, 23);
        cluster.restart(behind);
        cluster.settle();
        assert!(cluster.replica(behind).status().log_first > 20);
        cluster.commit(500);
        cluster.settle();
        for number in (0..23).chain([500, 1_000]) {
            let ledger = cluster.replica(behind).ledger();
            assert!(ledger.payment(&issue_id(number, START)).is_some());
        }
        assert_eq!(cluster.replica(behind).ledger().validate(), Ok(()));
    }
}

#[test]
fn a_crash_at_any_moment_of_an_installation_is_survived() {
    for pause_ms in 0..60 {
        let mut cluster = short_logs(pause_ms);
        let behind = leave_behind(&mut cluster, 12);
        cluster.restart(behind);
        cluster.run(10 + pause_ms);
        cluster.crash_torn(behind);
        cluster.restart(behind);
        cluster.settle();
        cluster.commit(500);
        cluster.settle();
    }
}

#[test]
fn a_snapshot_that_is_lost_is_sent_again() {
    let mut cluster = short_logs(1);
    let behind = leave_behind(&mut cluster, 12);
    cluster.network.loss_permille = 300;
    cluster.restart(behind);
    cluster.run(20_000);
    cluster.network.loss_permille = 0;
    cluster.settle();
}

/// The bytes of a snapshot that is sent to `behind`, which runs again without
/// it, and alone.
fn intercepted_snapshot(cluster: &mut Cluster, behind: u16) -> Vec<u8> {
    cluster.restart(behind);
    cluster.run_until("a snapshot is sent", |cluster| cluster.was_sent_snapshot(behind));
    cluster.crash(behind);
    cluster.isolate(behind);
    cluster.restart(behind);
    cluster.last_snapshot(behind)
}

#[test]
fn a_certified_snapshot_that_a_restore_has_lost_is_refused() {
    let mut cluster = short_logs(2);
    let behind = leave_behind(&mut cluster, 12);
    let leader = cluster.leader().unwrap();
    let offer = decode_exact(&intercepted_snapshot(&mut cluster, behind)).unwrap();
    let mut ledger = cluster.replica(behind).ledger().clone();
    ledger.execute_restore(&Restore { backup: ShortId(7), cuts: Vec::new() }).unwrap();
    let (header, pages) = (ledger.header().clone(), ledger.take_all_pages());
    cluster.crash(behind);
    *cluster.disk(behind) = Default::default();
    cluster.disk(behind).save(Checkpoint { index: 1, term: 1, header, pages }, true);
    cluster.restart(behind);
    let mut result = Ok(());
    cluster.act(behind, |replica| result = replica.handle_peer(leader, offer));
    let error = result.unwrap_err().to_string();
    assert!(error.contains("this replica is restored from backup 0000000000000007"), "{error}");
}

#[test]
fn a_snapshot_that_does_not_fit_its_header_is_refused() {
    let mut cluster = short_logs(2);
    let behind = leave_behind(&mut cluster, 12);
    let leader = cluster.leader().unwrap();
    let offer = intercepted_snapshot(&mut cluster, behind);
    let refused = |change: &dyn Fn(&mut tributary_replica::SnapshotMessage),
                   cluster: &mut Cluster| {
        let PeerMessage::Snapshot(mut message) = decode_exact::<PeerMessage>(&offer).unwrap()
        else {
            panic!("a snapshot");
        };
        change(&mut message);
        let mut result = Ok(());
        cluster.act(behind, |replica| {
            result = replica.handle_peer(leader, PeerMessage::Snapshot(message));
        });
        assert_eq!(cluster.height(behind), 0);
        result.unwrap_err()
    };
    let error =
        refused(&|message| message.header.state_root = Hash::from_bytes([1; 32]), &mut cluster);
    assert!(matches!(error, PeerError::Snapshot { .. }), "{error}");
    let error = refused(&|message| message.pages.clear(), &mut cluster);
    assert!(matches!(error, PeerError::Snapshot { .. }), "{error}");
    let error = refused(
        &|message| {
            let page = message.pages.iter_mut().max_by_key(|page| page.bytes.len()).unwrap();
            let last = page.bytes.len() - 1;
            let mut bytes = page.bytes.to_bytes().into_owned();
            bytes[last] ^= 1;
            page.bytes = bytes.into();
        },
        &mut cluster,
    );
    assert!(matches!(error, PeerError::Snapshot { .. }), "{error}");
    // The untouched one is taken.
    let message = decode_exact::<PeerMessage>(&offer).unwrap();
    cluster.act(behind, |replica| replica.handle_peer(leader, message).unwrap());
    assert_eq!(cluster.height(behind), cluster.height(leader));
}

#[test]
fn a_leader_that_lost_its_own_disk_must_still_prove_its_snapshot() {
    let mut cluster = short_logs(2);
    let behind = leave_behind(&mut cluster, 12);
    let leader = cluster.leader().unwrap();
    let offer = intercepted_snapshot(&mut cluster, behind);
    let mut hear_lost = |from: u16| {
        let mut result = Ok(());
        cluster.act(behind, |replica| {
            let question = DiskRecoveryRequest { since: START, last_index: 0 };
            replica.handle_peer(from, PeerMessage::DiskRecovery(question)).unwrap();
            let Ok(PeerMessage::Snapshot(mut message)) = decode_exact(&offer) else {
                panic!("a snapshot");
            };
            message.certificate = None;
            result = replica.handle_peer(leader, PeerMessage::Snapshot(message));
        });
        result
    };
    assert!(matches!(hear_lost(leader), Err(PeerError::UnprovedSnapshot(_))));
    assert!(matches!(hear_lost(3), Err(PeerError::UnprovedSnapshot(_))), "no member");
    assert_eq!(
        hear_lost(3 - leader - behind),
        Ok(()),
        "another replica lost its disk, so the leader is honest"
    );
}

#[test]
fn the_next_leader_has_the_log_that_a_follower_lacks() {
    for seed in 0..10 {
        let log_lag_bytes = Limits::default().log_lag_bytes;
        let mut cluster = with_limits(Limits { log_lag_bytes, ..short_limits() }, seed);
        let behind = leave_behind(&mut cluster, 12);
        let leader = cluster.leader().unwrap();
        cluster.crash(leader);
        cluster.restart(behind);
        cluster.commit(700);
        assert!(!cluster.was_sent_snapshot(behind));
    }
}

/// A leader that is left alone, and a follower that needs its state.
fn without_a_quorum(seed: u64, accept_unproved_snapshots: bool) -> (Cluster, [u16; 2]) {
    // Longer than the leader looks for a proof.
    let limits = Limits { snapshot_install_ticks_max: 3_000, ..short_limits() };
    let of = |node| ReplicaConfig { limits, accept_unproved_snapshots, ..config(node) };
    let mut cluster = Cluster::with_configs((0..3).map(of).collect(), seed);
    let behind = leave_behind(&mut cluster, 12);
    let leader = cluster.leader().unwrap();
    cluster.commit(600);
    cluster.crash(3 - leader - behind);
    cluster.restart(behind);
    (cluster, [leader, behind])
}

#[test]
fn a_leader_that_was_away_too_can_prove_the_state_in_which_its_chain_rested() {
    for seed in 0..10 {
        let mut cluster = short_logs(seed);
        let behind = leave_behind(&mut cluster, 12);
        let leader = cluster.leader().unwrap();
        cluster.run(3_000);
        cluster.crash(3 - leader - behind);
        cluster.crash(leader);
        [leader, behind].into_iter().for_each(|node| cluster.restart(node));
        cluster.run_until("it has the state", |cluster| cluster.height(behind) >= 12);
        cluster.commit(700);
    }
}

#[test]
fn a_state_that_nothing_proves_is_taken_by_order_only() {
    let mut refused = 0;
    for seed in 0..10 {
        let (mut cluster, [leader, behind]) = without_a_quorum(seed, false);
        cluster.run(60_000);
        let is_behind = cluster.height(behind) < cluster.height(leader);
        refused += u32::from(is_behind);
        let status = cluster.replica(behind).status();
        assert_eq!(status.is_catching_up, is_behind, "seed {seed}: {status:?}");
        // The follower answers heartbeats, so the leader stays. But it cannot commit.
        assert!(cluster.is_leader(leader), "seed {seed}");
        assert_eq!(cluster.replica(leader).health().lacks_quorum, is_behind, "seed {seed}");
        let leader_commit = cluster.replica(leader).status().commit;
        assert_eq!(status.leader_commit, Some(leader_commit), "seed {seed}");
        cluster.restart(3 - leader - behind);
        cluster
            .run_until("it is proved", |cluster| cluster.height(behind) == cluster.height(leader));
        cluster.commit(700);

        let (mut cluster, [leader, behind]) = without_a_quorum(seed, true);
        cluster.run(20_000);
        cluster.run_until("it has the state", |cluster| {
            cluster.height(behind) == cluster.height(leader)
        });
        cluster.commit(700);
    }
    assert!(refused > 0);
}

#[test]
fn crashes_and_partitions_with_short_logs_lose_nothing() {
    for seed in 0..20 {
        let log_lag_bytes = usize::try_from(seed % 4).unwrap() * 2_000;
        let mut cluster = with_limits(Limits { log_lag_bytes, ..short_limits() }, seed);
        cluster.network.loss_permille = 20;
        let mut requests = BTreeMap::new();
        for number in 1..=80 {
            for validator in cluster.validators() {
                if cluster.is_leader(validator) {
                    requests.insert(cluster.submit(validator, number), number);
                }
            }
            let pause_ms = cluster.draw(40);
            cluster.run(pause_ms);
            let victim = u16::try_from(cluster.draw(3)).unwrap();
            match cluster.draw(12) {
                0 => cluster.isolate(victim),
                1 | 2 => cluster.heal(),
                3 => {
                    cluster.crash_torn(victim);
                    let pause_ms = cluster.draw(1_000);
                    cluster.run(pause_ms);
                    cluster.restart(victim);
                }
                _ => {}
            }
        }
        cluster.heal();
        cluster.network.loss_permille = 0;
        cluster.commit(1_000);
        cluster.settle();
        let mut acknowledged = 0;
        for (request, number) in requests {
            if matches!(cluster.replies.get(&request), Some(Reply::Receipts { .. })) {
                acknowledged += 1;
                for validator in cluster.validators() {
                    let ledger = cluster.replica(validator).ledger();
                    assert!(ledger.payment(&issue_id(number, START)).is_some(), "seed {seed}");
                }
            }
        }
        assert!(acknowledged > 10, "seed {seed}: {acknowledged}");
    }
}

#[test]
fn a_follower_that_saves_a_state_stands_for_no_election() {
    let mut cluster = short_logs(3);
    let behind = leave_behind(&mut cluster, 12);
    let leader = cluster.leader().unwrap();
    let offer = intercepted_snapshot(&mut cluster, behind);
    let message = decode_exact::<PeerMessage>(&offer).unwrap();
    // The test does not carry out effects, so the checkpoint of the state is not saved.
    cluster.act_alone(behind, |replica| replica.handle_peer(leader, message).unwrap());
    let mut now = Now { wall: START, monotonic_ms: 1_000_000 };
    for _ in 0..100 {
        now.monotonic_ms += config(0).tick_ms;
        cluster.act_alone(behind, |replica| replica.handle_tick(now));
    }
    assert_eq!(cluster.replica(behind).status().leader, Some(leader));
    cluster.heal();
    cluster.act(behind, |_| {});
    cluster.settle();
}
