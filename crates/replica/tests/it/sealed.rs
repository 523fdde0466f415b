//! Keys leave memory in sealed pages, and still answer for their payments.

use tributary_chain::Batch;
use tributary_chain::operation::{Action, Operation};
use tributary_chain::set_rules::{SetRules, TermLimits};
use tributary_chain::terms::{CallerKey, PaymentTerms, Purpose, Terms};
use tributary_ledger::sealed::LogId;
use tributary_replica::{Limits, PeerMessage, ReplicaConfig, Reply, RequestId, SealedJob};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, PaymentKind, Receipt, Reference};

use crate::cluster::{Cluster, Event};
use crate::fixture::{BANK, CHAIN, POUND, START, bank_key, config, customer, id};
use crate::membership::change;

const HOUR_MS: u64 = 3_600_000;
/// Keys that each test pays with at first. Half of them are kept long.
const KEYS: u64 = 80;

fn limits() -> Limits {
    Limits {
        checkpoint_after_blocks: 4,
        log_tail_bytes: 0,
        log_lag_bytes: 0,
        snapshot_install_ticks_max: 50,
        ..config(0).limits
    }
}

/// Three replicas whose first keys are on disk, and their leader.
fn with_keys_on_disk(limits: Limits, seed: u64) -> (Cluster, u16) {
    with_keys_on_disks_of(3, limits, seed)
}

fn with_keys_on_disks_of(validators: u16, limits: Limits, seed: u64) -> (Cluster, u16) {
    let (keeps_sealed_on_disk, streams_snapshots) = (true, true);
    let of =
        |node| ReplicaConfig { limits, keeps_sealed_on_disk, streams_snapshots, ..config(node) };
    let mut cluster = Cluster::with_configs((0..validators).map(of).collect(), seed);
    cluster.commit(0);
    let limits = Some(TermLimits { keys_max: 1_024, ..TermLimits::default() });
    let action = Action::SetRules(SetRules { chain: CHAIN, version: 8, limits });
    let mut batch = Batch::empty(CHAIN, BANK);
    batch.operations.push(Operation { id: id(0, START, 9), action });
    let batch = batch.signed(&cluster.genesis.hash(), &bank_key());
    assert!(receipts(&mut cluster, &batch)[0].code.is_committed());
    for first in (0..KEYS).step_by(10) {
        let batch = keyed(&cluster, first..first + 10);
        assert!(receipts(&mut cluster, &batch).iter().all(|it| it.code.is_committed()));
    }
    pass_blocks(&mut cluster, 8);
    let leader = cluster.leader().unwrap();
    let ledger = cluster.replica(leader).ledger();
    assert!(ledger.sealed_pages(LogId::Keys).count() > 5);
    assert!(ledger.sealed_pages(LogId::References).count() > 5);
    assert_eq!(ledger.resident_sealed().count(), 0);
    (cluster, leader)
}

/// Issues a penny to customer 0 under each of these keys, with new ids.
fn keyed(cluster: &Cluster, keys: std::ops::Range<u64>) -> Batch {
    let mut batch = Batch::empty(CHAIN, BANK);
    for (index, key) in (0..).zip(keys) {
        let payment = Payment {
            id: id(cluster.next_request << 16 | key, cluster.wall(), 5),
            kind: PaymentKind::Issue,
            debit: AccountId::issuer(BANK, POUND, CHAIN),
            credit: customer(0),
            amount: Amount::new(1),
            asset: POUND,
            reference: Reference::default(),
        };
        let keep_ms = if key % 2 == 0 { HOUR_MS } else { 2_400 * HOUR_MS };
        let key = Some(CallerKey::new(&key.to_string(), keep_ms));
        batch.payments.push((&payment).into());
        batch.terms.push(PaymentTerms { payment: index, terms: Terms::new(key, Purpose::Plain) });
    }
    batch.signed(&cluster.genesis.hash(), &bank_key())
}

fn receipts(cluster: &mut Cluster, batch: &Batch) -> Vec<Receipt> {
    for _ in 0..20 {
        let Some(leader) = cluster.await_leader() else { continue };
        let request = cluster.submit_batch(leader, batch.clone());
        cluster.run_while(2_000, |cluster| !cluster.replies.contains_key(&request));
        if let Some(Reply::Receipts { receipts, .. }) = cluster.replies.get(&request) {
            return receipts.clone();
        }
    }
    panic!("no receipts\n{}", cluster.describe());
}

fn pass_blocks(cluster: &mut Cluster, count: u64) {
    for _ in 0..count {
        cluster.commit(1_000 + cluster.next_request);
    }
    cluster.run(200);
}

fn pass_to(cluster: &mut Cluster, minutes: i64) {
    cluster.validators().for_each(|node| cluster.set_wall_skew_ms(node, minutes * 60_000));
    cluster.run(1_000);
    pass_blocks(cluster, 9);
}

fn repeat_all(cluster: &mut Cluster, leader: u16) -> RequestId {
    cluster.submit_batch(leader, keyed(cluster, 0..KEYS))
}

/// Every live replica executes the repetitions, and pays nothing.
fn check_all_replay(cluster: &mut Cluster) {
    let batch = keyed(cluster, 0..KEYS);
    assert!(receipts(cluster, &batch).iter().all(|it| it.replay && it.code.is_committed()));
    cluster.settle();
    for node in cluster.live() {
        let account = cluster.replica(node).ledger().account(&customer(0)).unwrap();
        assert_eq!(account.credits, Amount::new(1_000 + u128::from(KEYS)));
        assert_eq!(cluster.fatality(node), None);
    }
}

fn damage_all(cluster: &mut Cluster, node: u16) {
    let sealed = &mut cluster.disk(node).sealed;
    sealed.ids().collect::<Vec<_>>().into_iter().for_each(|id| sealed.damage(id));
}

#[test]
fn keys_replay_from_disk_also_after_all_replicas_have_crashed() {
    for seed in 0..3 {
        let (mut cluster, _) = with_keys_on_disk(limits(), seed);
        check_all_replay(&mut cluster);
        (0..3).for_each(|node| cluster.crash_torn(node));
        cluster.disk(1).sealed.lose_index();
        (0..3).for_each(|node| cluster.restart(node));
        assert!(cluster.replica(0).status().missing_sealed_pages > 10);
        check_all_replay(&mut cluster);
    }
}

#[test]
fn a_lost_disk_is_recovered_only_with_its_pages() {
    let (mut cluster, leader) = with_keys_on_disk(limits(), 1);
    let lost = (leader + 1) % 3;
    cluster.lose_disk(lost);
    cluster.disk(lost).is_sealed_slow = true;
    cluster.restart(lost);
    cluster.run_until("it has a state", |it| it.replica(lost).status().lacks_sealed_pages);
    pass_blocks(&mut cluster, 3);
    cluster.run(1_000);
    let status = cluster.replica(lost).status();
    assert!(status.recovering_lost_disk && status.commit > status.applied, "{status:?}");
    assert!(cluster.disk(lost).recovering_lost_disk);
    cluster.disk(lost).is_sealed_slow = false;
    check_all_replay(&mut cluster);
    assert!(!cluster.disk(lost).recovering_lost_disk);
}

#[test]
fn damaged_pages_come_from_a_peer() {
    let (mut cluster, leader) = with_keys_on_disk(limits(), 2);
    damage_all(&mut cluster, leader);
    check_all_replay(&mut cluster);
    assert_eq!(cluster.leader(), Some(leader));
}

#[test]
fn a_validator_with_the_last_good_pages_leaves_only_after_the_others_have_them() {
    let (mut cluster, _) = with_keys_on_disk(limits(), 0);
    (0..2).for_each(|node| damage_all(&mut cluster, node));
    cluster.crash(2);
    cluster.operate(&change(None, Some(2)));
    cluster.run(5_000);
    assert!(!cluster.present().is_decided && cluster.present().numbers == [0, 1, 2]);
    cluster.restart(2);
    cluster.await_members(&[0, 1]);
    cluster.crash(2);
    check_all_replay(&mut cluster);
}

#[test]
fn a_dead_validator_with_the_last_good_pages_leaves_after_ten_minutes() {
    let (mut cluster, _) = with_keys_on_disk(limits(), 0);
    (0..2).for_each(|node| damage_all(&mut cluster, node));
    cluster.crash(2);
    cluster.operate(&change(None, Some(2)));
    cluster.run(599_000);
    assert_eq!(cluster.present().numbers, [0, 1, 2]);
    cluster.await_members(&[0, 1]);
}

#[test]
fn a_follower_that_waits_confirms_entries_and_leads_only_to_hand_over() {
    let limits = Limits { log_tail_bytes: 1 << 20, log_lag_bytes: 1 << 20, ..limits() };
    let (mut cluster, leader) = with_keys_on_disk(limits, 3);
    let (waiting, other) = ((leader + 1) % 3, (leader + 2) % 3);
    cluster.crash(waiting);
    cluster.disk(waiting).is_sealed_slow = true;
    cluster.restart(waiting);
    cluster.run(300);
    cluster.crash(other);
    let (height, term) = (cluster.height(waiting), cluster.replica(leader).status().term);
    pass_blocks(&mut cluster, 3);
    assert_eq!((cluster.height(waiting), cluster.replica(leader).status().term), (height, term));
    // Only the waiting one has the whole log now.
    cluster.crash(leader);
    cluster.restart(other);
    cluster.run(600);
    assert_eq!(cluster.leader(), None);
    cluster.run_until("it leads", |it| it.leader() == Some(waiting));
    cluster.run_until("it has handed over", |it| it.leader() == Some(other));
    cluster.disk(waiting).is_sealed_slow = false;
    check_all_replay(&mut cluster);
}

#[test]
fn a_leader_whose_read_does_not_end_answers_nothing_and_hands_over() {
    let (mut cluster, leader) = with_keys_on_disk(limits(), 4);
    cluster.disk(leader).is_sealed_slow = true;
    let repeated = repeat_all(&mut cluster, leader);
    cluster.run(100);
    let read = cluster.read(leader);
    cluster.run(3_000);
    assert_eq!(cluster.leader(), Some(leader), "its heartbeats go on");
    assert!(!cluster.replies.contains_key(&repeated) && !cluster.replies.contains_key(&read));
    cluster.run_until("another one leads", |it| it.leader().is_some_and(|now| now != leader));
    cluster.run(100);
    assert_eq!(cluster.replies[&repeated], Reply::Unknown);
    assert!(cluster.replica(leader).status().lacks_sealed_pages);
    cluster.disk(leader).is_sealed_slow = false;
    check_all_replay(&mut cluster);
}

#[test]
fn a_snapshot_replaces_the_state_of_a_follower_that_has_waited_too_long() {
    let limits = Limits { waiting_log_bytes_max: 2_000, ..limits() };
    let (mut cluster, leader) = with_keys_on_disk(limits, 5);
    let waiting = (leader + 1) % 3;
    cluster.disk(waiting).is_sealed_slow = true;
    repeat_all(&mut cluster, leader);
    cluster.run(100);
    let before = cluster.replica(waiting).status();
    assert!(before.log_last > before.applied);
    pass_blocks(&mut cluster, 12);
    cluster.run_until("it has a newer state", |it| it.height(waiting) > before.height.get());
    let ledger = cluster.replica(waiting).ledger();
    assert!(ledger.has_missing_sealed());
    assert!(ledger.missing_sealed().all(|it| it.id.log.is_long()), "it keeps its index of keys");
    cluster.disk(waiting).is_sealed_slow = false;
    check_all_replay(&mut cluster);
}

#[test]
fn a_follower_takes_inputs_while_it_executes_what_has_queued_up_during_a_load() {
    let limits = Limits { unexecuted_bytes_max: 500, log_lag_bytes: 1 << 20, ..limits() };
    let (mut cluster, leader) = with_keys_on_disk(limits, 7);
    let waiting = (leader + 1) % 3;
    cluster.crash(waiting);
    cluster.disk(waiting).is_sealed_slow = true;
    cluster.restart(waiting);
    pass_blocks(&mut cluster, 12);
    let status = cluster.replica(waiting).status();
    assert!(status.log_last >= status.applied + 12, "{status:?}");
    // The replica gets the last pages here, and nothing polls its effects.
    while cluster.replica(waiting).status().lacks_sealed_pages {
        let job = cluster.events.values().find_map(|(node, _, event)| match event {
            Event::Sealed(job) if *node == waiting => Some(job.clone()),
            _ => None,
        });
        let Some(SealedJob::Load { number, pages }) = job else { panic!("{job:?}") };
        cluster
            .events
            .retain(|_, it| !matches!(it, (node, _, Event::Sealed(_)) if *node == waiting));
        let store = &mut cluster.disk(waiting).sealed;
        let loaded: Vec<_> = pages.iter().filter_map(|it| store.load(it).unwrap()).collect();
        cluster.act_alone(waiting, |replica| replica.handle_sealed_loaded(number, &loaded));
        if cluster.replica(waiting).status().lacks_sealed_pages {
            cluster.carry_out(waiting);
        }
    }
    assert!(cluster.replica(waiting).is_about_to_execute());
    assert!(!cluster.replica(waiting).is_behind());
    cluster.disk(waiting).is_sealed_slow = false;
    check_all_replay(&mut cluster);
}

#[test]
fn a_follower_whose_backlog_is_uncommitted_takes_the_entries_that_commit_it() {
    let limits = Limits { waiting_log_bytes_max: 2_000, unexecuted_bytes_max: 500, ..limits() };
    let (mut cluster, leader) = with_keys_on_disk(limits, 9);
    let follower = (leader + 1) % 3;
    cluster.crash((leader + 2) % 3);
    cluster.cut.insert((follower, leader));
    repeat_all(&mut cluster, leader);
    cluster.run(100);
    cluster.crash(leader);
    cluster.crash(follower);
    cluster.heal();
    // The empty first entry of the next term must not arrive alone: it would commit the backlog.
    cluster.filter = Some(Box::new(|_, _, message| match &message {
        PeerMessage::Raft(raft) if !raft.is_urgent() => None,
        _ => Some(message),
    }));
    cluster.disk(follower).is_sealed_slow = true;
    cluster.restart(leader);
    cluster.restart(follower);
    cluster.run_until("it leads again", |it| it.leader() == Some(leader));
    let request = repeat_all(&mut cluster, leader);
    cluster.run(100);
    let status = cluster.replica(follower).status();
    assert!(status.lacks_sealed_pages && status.log_last > status.commit, "{status:?}");
    cluster.disk(follower).is_sealed_slow = false;
    cluster.filter = None;
    cluster.run_until("it commits", |it| it.replies.contains_key(&request));
    assert!(matches!(cluster.replies[&request], Reply::Receipts { .. }));
    check_all_replay(&mut cluster);
}

#[test]
fn dropped_pages_are_deleted_after_their_grace() {
    let (mut cluster, leader) = with_keys_on_disk(limits(), 6);
    let on_disk = |cluster: &mut Cluster, log| {
        cluster.disk(leader).sealed.ids().filter(|id| id.log == log).count()
    };
    let before = [LogId::Keys, LogId::References].map(|log| on_disk(&mut cluster, log));
    pass_to(&mut cluster, 61);
    assert_eq!(cluster.replica(leader).ledger().sealed_pages(LogId::Keys).count(), 0);
    assert_eq!(on_disk(&mut cluster, LogId::Keys), before[0]);
    pass_to(&mut cluster, 125);
    assert_eq!(on_disk(&mut cluster, LogId::Keys), 0);
    assert_eq!(on_disk(&mut cluster, LogId::References), before[1]);
}

#[test]
fn a_follower_skips_to_a_later_state_if_all_have_lost_a_page_that_is_dropped_by_now() {
    for (validators, loses_a_disk) in [(3, false), (3, true), (4, false), (4, true)] {
        let limits = Limits { log_lag_bytes: 1 << 20, ..limits() };
        let (mut cluster, leader) = with_keys_on_disks_of(validators, limits, 8);
        if validators == 4 {
            cluster.switch_to_bft();
        }
        let (waiting, other) = ((leader + 1) % 3, (leader + 2) % 3);
        cluster.crash(waiting);
        cluster.disk(waiting).is_sealed_slow = true;
        cluster.restart(waiting);
        pass_to(&mut cluster, 61);
        (0..validators)
            .for_each(|node| cluster.disk(node).sealed.prune(LogId::Keys, u64::MAX, START));
        cluster.disk(waiting).is_sealed_slow = false;
        if loses_a_disk {
            cluster.lose_disk(other);
            cluster.restart(other);
        }
        cluster.run_until("it executes", |it| !it.replica(waiting).status().lacks_sealed_pages);
        cluster.settle();
        assert!(!cluster.disk(other).recovering_lost_disk);

        cluster.crash_torn(waiting);
        cluster.restart(waiting);
        let batch = keyed(&cluster, 0..2);
        let replays: Vec<_> = receipts(&mut cluster, &batch).iter().map(|it| it.replay).collect();
        assert_eq!(replays, [false, true], "only the key that was kept for an hour has expired");
        cluster.settle();
        assert_eq!(
            cluster.replica(waiting).ledger().header(),
            cluster.replica(leader).ledger().header()
        );
    }
}
