//! Under BFT a replica takes a state from any peer, but only if f + 1 members confirm it.

use std::cell::Cell;
use std::rc::Rc;

use tributary_chain::Body;
use tributary_ledger::{Genesis, Ledger};
use tributary_replica::state_sync::{StateId, StateOffer, StateSyncMessage};
use tributary_replica::{Limits, PeerMessage, ReplicaConfig};
use tributary_types::Hash;

use crate::cluster::Cluster;
use crate::fixture::{START, bft_genesis, config, customer, genesis, open_and_issue};

/// It asks the others in the order of their numbers.
const BEHIND: u16 = 0;
const FORGED_CUSTOMER: u64 = 666;
const FORGED_INDEX: u64 = 1 << 40;

fn with_short_logs(genesis: Genesis, seed: u64) -> Cluster {
    let (checkpoint_after_blocks, log_tail_bytes, log_lag_bytes) = (5, 0, 0);
    let limits =
        Limits { checkpoint_after_blocks, log_tail_bytes, log_lag_bytes, ..config(0).limits };
    let of = |node| ReplicaConfig { limits, streams_snapshots: true, ..config(node) };
    let configs = (0..).take(genesis.chains[0].validators.len()).map(of).collect();
    let mut cluster = Cluster::with_genesis(genesis, configs, seed);
    cluster.commit(1_000);
    cluster
}

/// [`BEHIND`] is down, and needs blocks that no log has.
fn with_one_behind(validators: u16, seed: u64) -> Cluster {
    let mut cluster = with_short_logs(bft_genesis(validators), seed);
    cluster.crash(BEHIND);
    (0..24).for_each(|number| cluster.commit(number));
    cluster
}

/// Two of four are down, so no further block gives the last header a state root.
fn standing_still(seed: u64) -> Cluster {
    let mut cluster = with_one_behind(4, seed);
    while cluster.replica(1).ledger().header().has_state_root() {
        cluster.commit(100 + cluster.next_request);
    }
    cluster.run(20);
    cluster.crash(3);
    assert!(!cluster.replica(1).ledger().header().has_state_root());
    cluster
}

fn has_customer(cluster: &Cluster, number: u64) -> bool {
    cluster.replica(BEHIND).ledger().account(&customer(number)).is_some()
}

fn check_caught_up(cluster: &mut Cluster) {
    cluster.run_until("it has the state", |it| has_customer(it, 23));
    assert!(!has_customer(cluster, FORGED_CUSTOMER));
    cluster.commit(2_000);
    cluster.run_until("it executes", |it| has_customer(it, 2_000));
}

/// Validator 1 keeps a state with money that no block has issued.
fn forge(cluster: &mut Cluster) -> Ledger {
    let mut ledger = cluster.replica(1).ledger().clone();
    let batches = vec![open_and_issue(&cluster.genesis, FORGED_CUSTOMER, START)];
    ledger.execute(&Body { batches, ..Body::default() }, Hash::ZERO);
    cluster.kept.insert((1, FORGED_INDEX), ledger.all_pages());
    ledger
}

/// Returns whether validator 1 has made an offer yet.
fn alter_offers(
    cluster: &mut Cluster,
    alter: impl Fn(&mut StateOffer) + 'static,
) -> Rc<Cell<bool>> {
    let has_offered = Rc::new(Cell::new(false));
    let flag = Rc::clone(&has_offered);
    cluster.filter = Some(Box::new(move |from, _, mut message| {
        if let (1, PeerMessage::StateSync(StateSyncMessage::Offer(offer))) = (from, &mut message) {
            alter(offer);
            flag.set(true);
        }
        Some(message)
    }));
    has_offered
}

#[test]
fn one_slow_fetch_is_enough_while_payments_go_on_and_messages_are_lost() {
    let mut cluster = with_one_behind(4, 1);
    (cluster.fetch_ms, cluster.network.loss_permille) = (2_000, 20);
    cluster.restart(BEHIND);
    let end_ms = cluster.now_ms + 5_000;
    while cluster.now_ms < end_ms {
        cluster.commit(3_000 + cluster.next_request);
        cluster.run(40);
    }
    check_caught_up(&mut cluster);
    assert_eq!((cluster.fetches, cluster.refused_fetches), (1, 0));
}

#[test]
fn a_chain_that_waits_for_the_replica_goes_on_even_if_that_crashes_during_the_install() {
    for crash_after_ms in [0, 15, 18, 40] {
        let mut cluster = standing_still(2);
        cluster.restart(BEHIND);
        cluster.run_until("it installs", |it| has_customer(it, 23));
        cluster.run(crash_after_ms);
        cluster.crash_torn(BEHIND);
        cluster.restart(BEHIND);
        check_caught_up(&mut cluster);
    }
}

#[test]
fn forged_pages_under_a_confirmed_header_without_a_state_root_are_refused() {
    let mut cluster = standing_still(2);
    forge(&mut cluster);
    alter_offers(&mut cluster, |offer| offer.index = FORGED_INDEX);
    cluster.restart(BEHIND);
    check_caught_up(&mut cluster);
    assert_eq!((cluster.fetches, cluster.refused_fetches), (2, 1));
}

#[test]
fn a_forged_state_needs_one_liar_more_than_the_set_tolerates() {
    // A chain may have grown since this replica's state. The forged state has the first set.
    let cases = [
        (4, 4, 1, false, false),
        (4, 4, 2, false, true),
        (7, 7, 2, false, false),
        (7, 7, 3, false, true),
        (4, 7, 2, false, false),
        (4, 7, 3, false, true),
        (4, 4, 2, true, false),
    ];
    for (first, validators, liars, is_empty, is_deceived) in cases {
        let mut cluster = with_one_behind(first, 3);
        if is_empty {
            cluster.lose_disk(BEHIND);
        }
        let mut forged = forge(&mut cluster);
        cluster.grow_to(validators);
        // The replica does not hear the added validators at first.
        cluster.cut.extend((first..validators).map(|from| (from, BEHIND)));
        let (header, state_root) = (forged.header().clone(), forged.state_root());
        let state = StateId {
            height: header.height,
            header_hash: header.hash(forged.cluster()),
            state_root,
        };
        let lie = StateOffer { index: FORGED_INDEX, header, state_root, is_saved: true };
        let has_offered = alter_offers(&mut cluster, move |offer| offer.clone_from(&lie));
        cluster.restart(BEHIND);
        cluster.run_until("the liar offers", |_| has_offered.get());
        cluster.run(10);
        // Repetitions and the word of a stranger count for nothing.
        // They go on for longer than the liar's turn, because a silent peer is not heard.
        for _ in 0..6 {
            for from in [validators].into_iter().chain(1..=liars) {
                let message = PeerMessage::StateSync(StateSyncMessage::Confirm(state));
                cluster.act(BEHIND, |replica| replica.handle_peer(from, message).unwrap());
            }
            if !is_deceived {
                cluster.run(500);
            }
        }
        if !is_deceived {
            cluster.heal();
            check_caught_up(&mut cluster);
        } else {
            cluster.run_until("it is deceived", |it| has_customer(it, FORGED_CUSTOMER));
        }
    }
}

#[test]
fn a_source_that_never_delivers_loses_its_turn() {
    let mut cluster = with_one_behind(4, 4);
    cluster.fetch_ms = 3_600_000;
    cluster.restart(BEHIND);
    cluster.run_until("it fetches", |it| it.fetches == 1);
    cluster.fetch_ms = 20;
    cluster.run(25_000);
    assert!(cluster.replica(BEHIND).is_fetching_snapshot() && cluster.fetches == 1);
    check_caught_up(&mut cluster);
}

#[test]
fn requests_without_end_cause_few_checkpoints() {
    let mut cluster = with_short_logs(bft_genesis(4), 5);
    let end_ms = cluster.now_ms + 4_000;
    while cluster.now_ms < end_ms {
        let message = PeerMessage::StateSync(StateSyncMessage::Request(Default::default()));
        cluster.act(1, |replica| replica.handle_peer(2, message).unwrap());
        cluster.commit(cluster.next_request);
        cluster.run(80);
    }
    assert_eq!(cluster.kept.len(), 2);
}

#[test]
fn a_replica_with_a_lost_disk_leaves_raft_with_a_state_from_after_the_switch() {
    for crash_after_ms in [0, 15, 18, 500] {
        let mut cluster = with_short_logs(genesis(4), 6);
        cluster.switch_to_bft();
        cluster.lose_disk(BEHIND);
        (0..24).for_each(|number| cluster.commit(number));
        cluster.restart(BEHIND);
        assert!(cluster.replica(BEHIND).bft_status().is_none());
        cluster.run_until("it runs BFT", |it| it.replica(BEHIND).bft_status().is_some());
        cluster.run(crash_after_ms);
        cluster.crash_torn(BEHIND);
        cluster.restart(BEHIND);
        cluster.run_until("it votes", |it| !it.replica(BEHIND).status().recovering_lost_disk);
        cluster.crash(3);
        check_caught_up(&mut cluster);
    }
}
