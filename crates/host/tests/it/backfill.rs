//! A replica was away for longer than the log reaches back, so it gets a whole state. Its archive
//! becomes complete again, even if a peer serves wrong blocks.

use std::sync::{Arc, Mutex};

use bytes::Bytes;
use tributary_ledger::Parameters;
use tributary_replica::store::{BlockStore as _, LogStore as _, StorageFault, StoredBlock};
use tributary_storage::{Database, DatabaseLimits, LogLimits, RaftEngineLog};
use tributary_transport::{Handler, Identity, Listener, Role, UnixSockets};
use tributary_types::payment::Payment;
use tributary_types::{BlockHeight, OutcomeCode, Receipt};
use tributary_wire::node::{ArchivedBlock, NodeError, NodeReply, NodeRequest, Submitted};
use tributary_wire::query::{AnswerValue, HistoryEntry, Query};

use crate::cluster::{CHAIN, Cluster, Peer, eventually};
use crate::payments::{batch, customer, open_and_issue, transfer};

/// How long the ledger remembers an id, in the test that waits until it has forgotten some.
const WINDOW_BACK_MS: u64 = 4_000;
/// The replica that is away.
const AWAY: usize = 2;

/// The state is saved every few blocks, and the log is cut behind it.
fn cluster(parameters: Parameters) -> Cluster {
    let mut cluster = Cluster::with(3, parameters);
    cluster.limits.checkpoint_after_blocks = 3;
    cluster.limits.checkpoint_after_bytes = Some(4_000);
    cluster.limits.log_tail_bytes = Some(0);
    for node in 0..3 {
        cluster.start(node);
    }
    cluster.wait_until_ready();
    eventually("two customers have money", || {
        let receipts = cluster.submit(&open_and_issue(&cluster.genesis, 0..2)).receipts;
        is_executed(&receipts).then_some(())
    });
    cluster
}

/// Whether all is committed. On a busy machine, a short window can end before the batch has a
/// block. Then nothing of it is executed.
fn is_executed(receipts: &[Receipt]) -> bool {
    let is_expired = receipts.iter().all(|receipt| receipt.code == OutcomeCode::Expired);
    assert!(is_expired || receipts.iter().all(|it| it.code.is_committed()), "{receipts:?}");
    !is_expired
}

type Paid = (Payment, Submitted);

/// Makes payments of a penny, one block each.
fn pay(cluster: &Cluster, count: usize) -> Vec<Paid> {
    let pay = || {
        let payment = transfer(0, 1, 1);
        let paid = cluster.submit(&batch(&cluster.genesis, vec![], vec![payment]));
        if is_executed(&paid.receipts) && !paid.receipts[0].replay {
            return Some((payment, paid));
        }
        // An election can take the reply to an attempt that has paid. Then its repetition is a replay, or too late.
        let answer = cluster.query(&Query::Payment(payment.id));
        let AnswerValue::Payment(found) = answer.value else { panic!("{answer:?}") };
        let first = found.filter(|it| it.receipt.code.is_committed())?;
        let (height, first_index) = (first.position.height(), first.position.index());
        Some((payment, Submitted { height, first_index, receipts: vec![first.receipt], ..paid }))
    };
    (0..count).map(|_| eventually("a payment is committed", pay)).collect()
}

/// First and last index in the log of a node that does not run.
fn log_of(cluster: &Cluster, node: usize) -> (u64, u64) {
    let path = cluster.config(node).data_dir.join("log");
    let log = RaftEngineLog::open(&path, LogLimits::default()).unwrap().load(CHAIN).unwrap();
    let index = |entry: Option<&tributary_replica::store::LogEntry>| entry.map_or(0, |e| e.index);
    (index(log.entries.first()), index(log.entries.last()))
}

/// Makes payments while one replica is away, until no log reaches back to where it was.
fn pay_beyond_the_log(cluster: &mut Cluster) -> Vec<Paid> {
    let (_, last) = log_of(cluster, AWAY);
    let mut paid = pay(cluster, 12);
    for node in 0..AWAY {
        eventually("the log is cut", || {
            paid.extend(pay(cluster, 3));
            cluster.kill(node);
            let (first, _) = log_of(cluster, node);
            cluster.start(node);
            cluster.wait_until_ready();
            (first > last + 1).then_some(())
        });
    }
    paid
}

fn status(peer: &Peer<'_>) -> Option<(BlockHeight, Option<usize>)> {
    let request = NodeRequest::Query { chain: CHAIN, query: Query::Status };
    let Ok(NodeReply::Answer(answer)) = peer.ask(&request) else { return None };
    let AnswerValue::Status(status) = answer.value else { return None };
    Some((answer.height, status.leader.map(usize::from)))
}

/// Stops one leader after another, until the replica that was away leads.
fn make_it_lead(cluster: &mut Cluster) {
    eventually("it leads", || {
        let (_, leader) = status(&cluster.router(AWAY))?;
        let leader = leader?;
        if leader == AWAY {
            return Some(());
        }
        cluster.stop(leader);
        cluster.start(leader);
        None
    });
}

/// The final answer of the replica that was away. While it still fetches blocks, the query is repeated. An election
/// that was under way can take the lead from it, so it is made to lead again.
fn ask(cluster: &mut Cluster, query: &Query) -> AnswerValue {
    let request = NodeRequest::Query { chain: CHAIN, query: query.clone() };
    eventually("an answer", || {
        let reply = cluster.router(AWAY).ask(&request);
        match reply {
            Ok(NodeReply::Answer(answer)) => return Some(answer.value),
            Ok(NodeReply::Error(NodeError::NotLeader { .. })) => make_it_lead(cluster),
            Ok(NodeReply::Error(NodeError::Unavailable(_))) | Err(_) => {}
            Ok(other) => panic!("{other:?}"),
        }
        None
    })
}

fn check_payment(cluster: &mut Cluster, (payment, submitted): &Paid) {
    let AnswerValue::Payment(Some(found)) = ask(cluster, &Query::Payment(payment.id)) else {
        panic!("payment {} is not found", payment.id)
    };
    assert_eq!(found.payment, Some(*payment));
    assert_eq!(found.receipt, submitted.receipts[0]);
    assert_eq!(found.position.height(), submitted.height);
}

/// The whole history of customer 0, page by page.
fn history(cluster: &mut Cluster) -> Vec<HistoryEntry> {
    let mut entries: Vec<HistoryEntry> = Vec::new();
    loop {
        let before = entries.last().map(|entry| entry.position);
        let query = Query::History { account: customer(0), before, limit: 100 };
        let AnswerValue::History(page) = ask(cluster, &query) else { panic!("no history") };
        if page.is_empty() {
            return entries;
        }
        entries.extend(page);
    }
}

#[test]
fn a_replica_that_was_away_answers_about_what_happened_meanwhile() {
    let mut cluster =
        cluster(Parameters { id_window_back_ms: WINDOW_BACK_MS, ..Parameters::default() });
    let mut paid = pay(&cluster, 3);
    cluster.kill(AWAY);
    paid.extend(pay_beyond_the_log(&mut cluster));
    cluster.start(AWAY);
    let last_away = paid.last().unwrap().0.id;
    eventually("the ledger has forgotten the ids", || {
        paid.extend(pay(&cluster, 1));
        let now = cluster.query(&Query::Books).time;
        (now > last_away.time().plus_ms(WINDOW_BACK_MS)).then_some(())
    });
    make_it_lead(&mut cluster);
    for paid in &paid {
        check_payment(&mut cluster, paid);
    }
    let found: Vec<_> = history(&mut cluster).iter().map(|entry| entry.payment).collect();
    let expected: Vec<_> = paid.iter().rev().map(|(payment, _)| *payment).collect();
    assert_eq!(found[..expected.len()], expected);
    assert_eq!(found.len(), expected.len() + 1, "and the issue");
}

/// A node that serves only blocks, and wrong ones.
struct Liar {
    blocks: Vec<ArchivedBlock>,
    told: Mutex<Vec<BlockHeight>>,
}

impl Handler for Liar {
    fn admit(&self, _: &Identity) -> Result<(), String> {
        Ok(())
    }

    async fn request(self: Arc<Self>, _: Arc<Identity>, payload: Bytes) -> Result<Vec<u8>, String> {
        let request = tributary_wire::decode(&payload).map_err(|error| error.to_string())?;
        let NodeRequest::Blocks { from, to, .. } = request else {
            return Err("only blocks".to_owned());
        };
        let wanted = |block: &&ArchivedBlock| (to..=from).contains(&block.header.height);
        let mut served: Vec<_> = self.blocks.iter().filter(wanted).cloned().collect();
        // One payment is left out.
        if let Some(block) = served.first_mut() {
            block.body.pop();
            self.told.lock().unwrap().push(block.header.height);
        }
        Ok(tributary_wire::encode(&NodeReply::Blocks(served)))
    }

    fn message(&self, _: &Identity, _: Bytes) -> Result<(), String> {
        Ok(())
    }
}

/// All blocks of a node's archive, from a height down.
fn blocks_of(cluster: &Cluster, node: usize, from: BlockHeight) -> Vec<ArchivedBlock> {
    let link = cluster.link_as(Role::Node, "node-0", node);
    let peer = Peer { cluster, link };
    let request = NodeRequest::Blocks { chain: CHAIN, from, to: BlockHeight::new(1) };
    eventually("the archive is complete", || match peer.ask(&request) {
        Ok(NodeReply::Blocks(blocks)) if blocks.len() as u64 == from.get() => Some(blocks),
        // A node that has just been started is unavailable at first.
        Ok(NodeReply::Blocks(_) | NodeReply::Error(NodeError::Unavailable(_))) | Err(_) => None,
        Ok(other) => panic!("{other:?}"),
    })
}

/// Waits until a node's last header has a state root and a certificate. A node that is left alone
/// before that has no snapshot that another one accepts.
fn wait_for_proved_state(cluster: &Cluster, node: usize) {
    let request = NodeRequest::Query { chain: CHAIN, query: Query::Status };
    let router = cluster.router(node);
    eventually("its state is proved", || {
        let proved = cluster.query(&Query::ProveAccount(customer(0))).height;
        let Ok(NodeReply::Answer(answer)) = router.ask(&request) else { return None };
        let AnswerValue::Status(status) = answer.value else { return None };
        (answer.height == proved && status.certified == proved).then_some(())
    });
}

#[test]
fn a_peer_that_serves_forged_blocks_is_not_believed() {
    let mut cluster = cluster(Parameters::default());
    pay(&cluster, 3);
    cluster.kill(AWAY);
    let paid = pay_beyond_the_log(&mut cluster);
    let last = paid.last().unwrap().1.height;
    let honest = blocks_of(&cluster, 1, last);
    wait_for_proved_state(&cluster, 1);
    cluster.kill(0);
    let liar = Arc::new(Liar { blocks: honest.clone(), told: Mutex::default() });
    let credentials = cluster.credentials(Role::Node, "node-0");
    let entered = cluster.runtime.enter();
    let address = cluster.topology.nodes[0].address;
    let _listener =
        Listener::bind(address, &credentials, UnixSockets::On, Arc::clone(&liar)).unwrap();
    drop(entered);
    cluster.start(AWAY);
    let fetched = blocks_of(&cluster, AWAY, last);
    for (fetched, honest) in fetched.iter().zip(&honest) {
        assert_eq!(fetched.header, honest.header);
        assert_eq!(fetched.body, honest.body);
        assert_eq!(fetched.outcomes, honest.outcomes);
    }
    assert!(!liar.told.lock().unwrap().is_empty(), "it was asked, and lied");
}

/// A block from the archive of a stopped node.
fn stored(
    cluster: &Cluster,
    node: usize,
    height: BlockHeight,
) -> Result<Option<StoredBlock>, StorageFault> {
    let path = cluster.config(node).data_dir.join("database");
    Database::open(&path, DatabaseLimits::default()).unwrap().blocks().block(CHAIN, height)
}

fn store_large_block_and_stop(cluster: &mut Cluster) -> BlockHeight {
    let payments = (0..40).map(|_| transfer(0, 1, 1)).collect();
    let paid = cluster.submit(&batch(&cluster.genesis, vec![], payments));
    // After a lost reply, the payments are in an earlier block than their receipts.
    let height = paid.receipts[0].first().map_or(paid.height, |first| first.height());
    eventually("a state behind it is saved", || {
        pay(cluster, 3);
        cluster.stop(AWAY);
        let found = stored(cluster, AWAY, height).unwrap();
        if found.is_none() {
            cluster.start(AWAY);
        }
        found
    });
    height
}

#[test]
fn a_block_that_the_disk_has_damaged_is_fetched_again() {
    let mut cluster = cluster(Parameters::default());
    // A replica that lags gets the block by a backfill, which stores it as a row of the database.
    let height = eventually("a block in a file of its own is damaged", || {
        let height = store_large_block_and_stop(&mut cluster);
        let files = cluster.config(AWAY).data_dir.join(format!("database/bodies/{CHAIN}"));
        for file in std::fs::read_dir(files).into_iter().flatten() {
            let path = file.unwrap().path();
            let length = std::fs::metadata(&path).unwrap().len();
            std::fs::write(path, vec![0; usize::try_from(length).unwrap()]).unwrap();
        }
        let found = stored(&cluster, AWAY, height);
        cluster.start(AWAY);
        cluster.wait_until_ready();
        matches!(found, Err(StorageFault::Corrupt { .. })).then_some(height)
    });
    make_it_lead(&mut cluster);
    let whole = history(&mut cluster);
    assert_eq!(whole.iter().filter(|entry| entry.position.height() == height).count(), 40);
}
