//! Old blocks leave whole nodes for a directory, and every read finds them there or says that it cannot.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use tributary_host::config::PackSettings;
use tributary_ledger::Parameters;
use tributary_objects::ObjectStore;
use tributary_service::data_dir::{self, Origin};
use tributary_service::telemetry::{MetricsHandle, install_metrics};
use tributary_storage::{Database, DatabaseLimits};
use tributary_transport::Role;
use tributary_types::payment::Payment;
use tributary_types::{BlockHeight, Hash, Position, TimeMs};
use tributary_wire::history::HistoryEnd;
use tributary_wire::node::{ArchivedBlock, NodeError, NodeReply, NodeRequest};
use tributary_wire::query::{AnswerValue, EventsFrom, Query};

use crate::cluster::{CHAIN, Cluster, Peer, eventually, now};
use crate::payments::{batch, customer, fresh_id_at, open_and_issue, transfer};

const WINDOW_BACK_MS: u64 = 3_000;
const WINDOW_AHEAD_MS: u64 = 1_000;
const SPARED_MS: u64 = 2 * (WINDOW_BACK_MS + WINDOW_AHEAD_MS);

static METRICS: LazyLock<MetricsHandle> = LazyLock::new(|| install_metrics().unwrap());

/// The first `with_store` nodes share a store. Packs, checkpoints and the log are tiny.
fn cluster(replicas: u16, with_store: usize) -> Cluster {
    let (id_window_back_ms, id_window_ahead_ms) = (WINDOW_BACK_MS, WINDOW_AHEAD_MS);
    let parameters = Parameters { id_window_back_ms, id_window_ahead_ms, ..Parameters::default() };
    let mut cluster = Cluster::with(replicas, parameters);
    cluster.limits.checkpoint_after_blocks = 3;
    cluster.limits.checkpoint_after_bytes = Some(1_000);
    cluster.limits.log_tail_bytes = Some(0);
    let key = cluster.dir.path().join("packs.key");
    fs::write(&key, "7".repeat(64)).unwrap();
    let store = store(&cluster).as_path().into();
    let backup = "test".to_owned();
    let settings = PackSettings { store, key, keep_hours: Some(0), backup, pack_bytes: 4_096 };
    cluster.packs = (0..with_store).map(|node| (node, settings.clone())).collect();
    (0..replicas.into()).for_each(|node| cluster.start(node));
    cluster.wait_until_ready();
    // On a busy machine an id can miss so short a window.
    eventually("the customers have money", || {
        let opened = cluster.submit(&open_and_issue(&cluster.genesis, 0..4));
        opened.receipts[4..].iter().all(|it| it.code.is_committed()).then_some(())
    });
    cluster
}

fn store(cluster: &Cluster) -> PathBuf {
    cluster.dir.path().join("store")
}

fn packs(store: &Path) -> Vec<PathBuf> {
    let listed = ObjectStore::open(&store.into()).unwrap().list("").unwrap();
    listed.iter().filter(|it| it.name.ends_with(".pack")).map(|it| store.join(&it.name)).collect()
}

/// Pays a penny to the next customer, in a block of its own.
fn pay(cluster: &Cluster, from: u64) -> (Payment, BlockHeight) {
    eventually("it is paid", || {
        let payment = transfer(from, from ^ 1, 1);
        let paid = cluster.submit(&batch(&cluster.genesis, vec![], vec![payment]));
        paid.receipts[0].code.is_committed().then_some((payment, paid.height))
    })
}

/// Makes blocks until the present ones are old enough to leave, and packed. Returns the last height.
fn age(cluster: &Cluster) -> BlockHeight {
    let pay_both_ways = || [2, 3].map(|from| pay(cluster, from).1)[1];
    for _ in 0..4 {
        pay_both_ways();
    }
    let end = cluster.query(&Query::Books).time.plus_ms(SPARED_MS + 1_000);
    eventually("the time has passed", || (now() > end).then_some(()));
    (0..4).map(|_| pay_both_ways()).max().unwrap()
}

/// The blocks from `top` down to the first, as a backup reads them.
fn blocks(cluster: &Cluster, node: usize, top: BlockHeight) -> Vec<ArchivedBlock> {
    let auditor = cluster.peer(Role::Auditor, node);
    let request = NodeRequest::Blocks { chain: CHAIN, from: top, to: BlockHeight::new(1) };
    eventually("the archive is complete", || match auditor.ask(&request) {
        Ok(NodeReply::Blocks(blocks)) if blocks.len() as u64 == top.get() => Some(blocks),
        _ => None,
    })
}

/// Without the certificates, which differ between replicas.
fn contents(blocks: Vec<ArchivedBlock>) -> Vec<ArchivedBlock> {
    blocks.into_iter().map(|block| ArchivedBlock { certificate: None, ..block }).collect()
}

fn back_up(cluster: &Cluster, node: usize, height: BlockHeight) {
    let header = blocks(cluster, node, height)[0].header.hash(&cluster.genesis.hash());
    let request = NodeRequest::BackedUp { chain: CHAIN, height, header };
    assert_eq!(cluster.peer(Role::Auditor, node).ask(&request), Ok(NodeReply::BackedUp));
}

/// The lowest block on a node's disk. It restarts the node, which empties its caches.
fn lowest(cluster: &mut Cluster, node: usize) -> BlockHeight {
    cluster.stop(node);
    let path = cluster.config(node).data_dir.join("database");
    let found = Database::open(&path, DatabaseLimits::default()).unwrap().lowest_header(CHAIN);
    cluster.start(node);
    found.unwrap().unwrap().height
}

/// Reports a backup up to `last`, and waits until the blocks up to `old` have left the disk.
fn remove(cluster: &mut Cluster, node: usize, old: BlockHeight, last: BlockHeight) {
    // The node must have the blocks before it stops, because a stop saves a checkpoint above them.
    blocks(cluster, node, last);
    // All nodes with a store set the same gauge of this process. So only this one of them runs.
    let with_store: Vec<_> = cluster.packs.keys().copied().collect();
    with_store.iter().for_each(|it| cluster.stop(*it));
    let (handle, name) = (&*METRICS, "tributary_packs_height");
    metrics::gauge!(name, "chain" => CHAIN.to_string(), "stage" => "removed").set(0);
    cluster.start(node);
    back_up(cluster, node, last);
    eventually("the old blocks are gone", || {
        let text = handle.render();
        let line = text.lines().find(|it| it.starts_with(name) && it.contains("\"removed\""))?;
        let removed: u64 = line.rsplit(' ').next()?.parse().unwrap();
        (removed >= old.get()).then_some(())
    });
    assert!(lowest(cluster, node) > old);
    with_store.into_iter().filter(|it| *it != node).for_each(|it| cluster.start(it));
}

fn ask(cluster: &Cluster, query: &Query) -> Result<AnswerValue, NodeError> {
    let request = NodeRequest::Query { chain: CHAIN, query: query.clone() };
    match cluster.router(0).ask(&request).unwrap() {
        NodeReply::Answer(answer) => Ok(answer.value),
        NodeReply::Error(error) => Err(error),
        other => panic!("{other:?}"),
    }
}

/// Reads that need the block of this payment of customer 0.
fn old_reads(payment: &Payment, time: TimeMs) -> Vec<Query> {
    let (account, limit) = (customer(0), 100);
    vec![
        Query::Payment(payment.id),
        Query::ProvePayment(payment.id),
        Query::History { account, before: None, limit },
        Query::HistoryWithin { account, since: TimeMs::new(0), end: HistoryEnd::Time(time), limit },
        Query::Events { account: Some(account), from: EventsFrom::Time(time), limit: 1 },
        Query::Events { account: None, from: EventsFrom::Position(Position::NONE), limit: 5 },
        // No payment has this id.
        Query::Payment(fresh_id_at(time)),
    ]
}

#[test]
fn old_reads_are_answered_from_the_store_or_are_unavailable() {
    let mut cluster = cluster(1, 1);
    let paid: Vec<_> = (0..12).map(|_| pay(&cluster, 0)).collect();
    let (last, (old, old_height)) = (age(&cluster), paid[5]);
    let whole = blocks(&cluster, 0, last);
    let time = whole.iter().find(|it| it.header.height == old_height).unwrap().header.time;
    let reads = old_reads(&old, time);
    let answers = |cluster: &Cluster| reads.iter().map(|it| cluster.query(it).value).collect();
    let before: Vec<_> = answers(&cluster);

    let auditor = cluster.peer(Role::Auditor, 0);
    let tell =
        |height| auditor.ask(&NodeRequest::BackedUp { chain: CHAIN, height, header: Hash::ZERO });
    assert!(matches!(tell(last), Ok(NodeReply::Error(NodeError::Refused(_)))));
    let future = tell(BlockHeight::new(u64::MAX));
    assert!(matches!(future, Ok(NodeReply::Error(NodeError::Unavailable(_)))), "{future:?}");
    let trial = Peer { cluster: &cluster, link: cluster.link_as(Role::Auditor, "trial", 0) };
    let header = whole[0].header.hash(&cluster.genesis.hash());
    for header in [header, Hash::ZERO] {
        let told = trial.ask(&NodeRequest::BackedUp { chain: CHAIN, height: last, header });
        assert_eq!(told, Ok(NodeReply::BackedUp), "another auditor's report is ignored");
    }
    drop((auditor, trial));
    assert_eq!(lowest(&mut cluster, 0), BlockHeight::new(1));

    remove(&mut cluster, 0, paid[11].1, last);
    assert_eq!(answers(&cluster), before);
    let AnswerValue::OutcomeProof(Some(proof)) = &before[1] else { panic!("{:?}", before[1]) };
    proof.verify(&cluster.genesis).unwrap();
    assert_eq!(contents(blocks(&cluster, 0, last)), contents(whole));

    let (store, away) = (store(&cluster), cluster.dir.path().join("away"));
    cluster.stop(0);
    fs::rename(&store, &away).unwrap();
    cluster.start(0);
    pay(&cluster, 2);
    for read in &reads {
        let answer = ask(&cluster, read);
        assert!(matches!(answer, Err(NodeError::Unavailable(_))), "{read:?}: {answer:?}");
    }
    fs::rename(&away, &store).unwrap();
    assert_eq!(answers(&cluster), before);

    check_hanging_store(&mut cluster, &reads[2]);
    cluster.packs.clear();
    let refusal = cluster.try_start(0).unwrap_err().to_string();
    assert!(refusal.ends_with("has no section [packs]: put it back"), "{refusal}");
}

/// A read of a pipe without a writer never returns. The node ends stopped.
fn check_hanging_store(cluster: &mut Cluster, old: &Query) {
    cluster.stop(0);
    for pack in packs(&store(cluster)) {
        fs::remove_file(&pack).unwrap();
        assert!(Command::new("mkfifo").arg(pack).status().unwrap().success());
    }
    cluster.start(0);
    let recent = pay(cluster, 2).0;
    std::thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| assert!(matches!(ask(cluster, old), Err(NodeError::Unavailable(_)))));
        }
    });
    let history = cluster.query(&Query::History { account: customer(2), before: None, limit: 1 });
    let AnswerValue::History(entries) = history.value else { panic!("{history:?}") };
    assert_eq!(entries[0].payment, recent);
    cluster.stop(0);
}

#[test]
fn a_lost_disk_adopts_the_packs_or_without_a_store_fetches_their_blocks() {
    let mut cluster = cluster(3, 2);
    let old = (0..12).map(|_| pay(&cluster, 0).1).max().unwrap();
    let last = age(&cluster);
    let whole = contents(blocks(&cluster, 2, last));
    (0..2).for_each(|node| remove(&mut cluster, node, old, last));
    let firsts: Vec<_> = packs(&store(&cluster))
        .iter()
        .map(|it| it.file_name().unwrap().to_str().unwrap()[..13].to_owned())
        .collect();
    assert!(firsts.is_sorted_by(|one, other| one < other), "the replicas made the same packs");

    for (node, has_store) in [(2, false), (1, true)] {
        cluster.wait_until_ready();
        cluster.kill(node);
        let data = cluster.config(node).data_dir;
        fs::remove_dir_all(&data).unwrap();
        data_dir::create(&data, Origin::Replacement, [CHAIN]).unwrap();
        pay(&cluster, 2);
        cluster.start(node);
        cluster.wait_until_ready();
        assert_eq!(contents(blocks(&cluster, node, last)), whole);
        if has_store {
            assert!(lowest(&mut cluster, node) > old);
        } else {
            assert_eq!(fs::read(data.join("database/format")).unwrap(), b"3\n");
        }
    }
}
