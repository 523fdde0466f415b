//! Keys and refunded sums that have left memory still count: after a restart, with damaged files,
//! after a lost disk, and in a backup.

mod checkpoints;
mod damage;

use std::fs;
use std::path::PathBuf;

use tributary_chain::Batch;
use tributary_chain::operation::{Action, FloatPolicy, OpenMerchant, Operation};
use tributary_chain::set_rules::{SetRules, TermLimits};
use tributary_chain::terms::{CallerKey, PaymentTerms, ProvedPayment, Purpose, RefundTerms, Terms};
use tributary_host::backup::{self, Backup};
use tributary_ledger::KeyScope;
use tributary_service::data_dir::{self, Origin};
use tributary_transport::Role;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, Amount, OutcomeCode, PaymentId, PaymentKind, Receipt, Slot,
};
use tributary_wire::Canonical;
use tributary_wire::node::{NodeError, NodeReply, NodeRequest};
use tributary_wire::query::{AnswerValue, Query};

use crate::cluster::{BANK, CHAIN, Cluster, HF_CHAIN, POUND, bank_key, eventually};
use crate::payments::{batch, batch_for, customer, fresh_id, open_and_issue, payment, transfer};

const HOUR_MS: u64 = 3_600_000;
/// Payments of 10 pence with a key. Half of the keys are kept long. Of each payment 3 are refunded.
const PAYMENTS: u64 = 48;

struct Scene {
    cluster: Cluster,
    ids: Vec<PaymentId>,
    proofs: Vec<ProvedPayment>,
}

fn shop() -> AccountId {
    AccountId::named(AccountClass::Hf, BANK, &"shop".parse().unwrap(), Slot::new(1).unwrap())
}

fn key(number: u64) -> CallerKey {
    CallerKey::new(
        &number.to_string(),
        if number.is_multiple_of(2) { HOUR_MS } else { 2_400 * HOUR_MS },
    )
}

fn operation(action: Action) -> Vec<Operation> {
    vec![Operation { id: fresh_id(), action }]
}

impl Scene {
    fn new(replicas: u16) -> Self {
        Self::on(Cluster::new(replicas))
    }

    /// The nodes that do not run yet save checkpoints often.
    fn on(mut cluster: Cluster) -> Self {
        cluster.limits.checkpoint_after_blocks = 4;
        cluster.limits.log_tail_bytes = Some(0);
        cluster.limits.checkpoint_after_bytes = Some(16 << 10);
        for node in 0..cluster.nodes.len() {
            if cluster.nodes[node].is_none() {
                cluster.start(node);
            }
        }
        cluster.submit(&open_and_issue(&cluster.genesis, 0..3));
        let limits = TermLimits { keys_max: 1_024, refunded_max: 1_024, ..TermLimits::default() };
        let rules = Action::SetRules(SetRules { chain: CHAIN, version: 8, limits: Some(limits) });
        cluster.submit(&batch(&cluster.genesis, operation(rules), vec![]));
        let mut scene = Self { cluster, ids: Vec::new(), proofs: Vec::new() };
        scene.open_shop();
        let (ids, receipts) = scene.pay_all();
        assert!(receipts.iter().all(|it| it.code.is_committed() && !it.replay), "{receipts:?}");
        scene.proofs = ids.iter().map(|id| scene.proof(*id)).collect();
        scene.ids = ids;
        assert!(scene.refund_all(3).iter().all(|it| it.code.is_committed()));
        scene.pass_blocks(12);
        scene
    }

    /// Its float keeps its money on the user chain.
    fn open_shop(&self) {
        let (cluster, name) = (&self.cluster, "shop".parse().unwrap());
        let float = FloatPolicy { target: Amount::new(10_000), low_mark: Amount::ZERO };
        let open =
            Action::OpenMerchant(OpenMerchant { account: shop(), name, asset: POUND, float });
        cluster.submit(&batch_for(HF_CHAIN, &cluster.genesis, operation(open), vec![]));
        let relay = |node| cluster.peer(Role::Relay, node);
        let (chain, peer) = (HF_CHAIN, CHAIN);
        let ask = NodeRequest::Outgoing { chain, peer, after: 0, acknowledged: 0, wait_ms: 1_000 };
        let source = relay(cluster.nodes.len() - 1);
        let delivery = eventually("the notice is certified", || match source.ask(&ask) {
            Ok(NodeReply::Outgoing(delivery)) => delivery,
            _ => None,
        });
        let deliver = NodeRequest::Deliver { chain: CHAIN, deliveries: vec![*delivery] };
        let relays: Vec<_> = cluster.nodes_of(CHAIN).map(relay).collect();
        eventually("the notice is delivered", || {
            relays.iter().find(|it| {
                matches!(it.ask(&deliver), Ok(NodeReply::Delivered(results)) if results == [Ok(1)])
            })
        });
    }

    fn submit(&self, items: Vec<(Payment, Terms)>) -> Vec<Receipt> {
        let mut batch = Batch::empty(CHAIN, BANK);
        for (index, (payment, terms)) in (0..).zip(items) {
            batch.payments.push((&payment).into());
            batch.terms.push(PaymentTerms { payment: index, terms });
        }
        self.cluster.submit(&batch.signed(&self.cluster.genesis.hash(), &bank_key())).receipts
    }

    /// Under new ids.
    fn pay_all(&self) -> (Vec<PaymentId>, Vec<Receipt>) {
        let item = |number| {
            let terms = Terms::new(Some(key(number)), Purpose::Plain);
            (payment(PaymentKind::Payment, customer(0), shop(), 10), terms)
        };
        let items: Vec<_> = (0..PAYMENTS).map(item).collect();
        (items.iter().map(|(payment, _)| payment.id).collect(), self.submit(items))
    }

    fn refund_all(&self, pence: u128) -> Vec<Receipt> {
        let item = |original: &ProvedPayment| {
            let terms = RefundTerms { refunded_before: None, original: original.clone() };
            let terms = Terms::new(None, Purpose::Refund(Box::new(terms)));
            (payment(PaymentKind::Refund, shop(), customer(0), pence), terms)
        };
        self.submit(self.proofs.iter().map(item).collect())
    }

    fn proof(&self, id: PaymentId) -> ProvedPayment {
        let answer = self.cluster.query(&Query::ProveOutcome(id));
        let AnswerValue::OutcomeProof(Some(proof)) = answer.value else { panic!("{answer:?}") };
        proof.into_payment().unwrap()
    }

    fn pass_blocks(&self, count: usize) {
        for _ in 0..count {
            self.cluster.submit(&batch(&self.cluster.genesis, vec![], vec![transfer(1, 2, 1)]));
        }
    }

    /// A follower that lags has none of the pages yet.
    fn wait_until_executed(&self, nodes: &[usize]) {
        let height = self.cluster.query(&Query::Books).height;
        let status = NodeRequest::Query { chain: CHAIN, query: Query::Status };
        for node in nodes.iter().map(|node| self.cluster.router(*node)) {
            eventually("the replica has executed everything", || {
                matches!(node.ask(&status), Ok(NodeReply::Answer(it)) if it.height >= height)
                    .then_some(())
            });
        }
    }

    fn keys_query() -> Query {
        let (debit, credit) = (customer(0), shop());
        let scope = |number| KeyScope { institution: BANK, debit, credit, hash: key(number).hash };
        Query::Keys((0..=PAYMENTS).map(scope).collect())
    }

    /// Every key answers for its first payment, and each payment has `refunded` pence of refunds.
    fn check(&self, refunded: u128) {
        let answer = self.cluster.query(&Self::keys_query());
        let AnswerValue::Keys(kept) = answer.value else { panic!("{answer:?}") };
        let kept: Vec<_> = kept.iter().map(|it| it.map(|it| it.id)).collect();
        assert_eq!(kept, self.ids.iter().copied().map(Some).chain([None]).collect::<Vec<_>>());
        for id in self.ids.iter().step_by(7) {
            let answer = self.cluster.query(&Query::Refunded(customer(0), *id));
            let AnswerValue::Refunded(Some(sum)) = answer.value else { panic!("{answer:?}") };
            assert_eq!(sum.refunded, Amount::new(refunded));
        }
        assert!(self.pay_all().1.iter().all(|it| it.replay && it.code.is_committed()));
        let refused = self.refund_all(11 - refunded);
        assert!(refused.iter().all(|it| it.code == OutcomeCode::RefundExceedsPayment));
    }

    fn sealed(&self, node: usize) -> PathBuf {
        self.cluster.config(node).data_dir.join("database/sealed")
    }

    /// The file of a log at a node.
    fn file(&self, node: usize, log: &str) -> PathBuf {
        self.sealed(node).join(format!("{CHAIN}/{log}-0"))
    }

    /// Stops a node, so that all its pages are on disk, and starts it with these alone.
    fn restart(&mut self, node: usize) {
        self.cluster.stop(node);
        self.cluster.start(node);
    }

    /// Makes all pages of keys unreadable, in place.
    fn damage(&self, node: usize) {
        let file = fs::OpenOptions::new().write(true).open(self.file(node, "keys")).unwrap();
        let length = file.metadata().unwrap().len();
        file.set_len(0).and_then(|()| file.set_len(length)).unwrap();
    }
}

#[test]
fn keys_and_refunded_sums_count_from_disk_after_a_kill_and_without_their_index() {
    let mut scene = Scene::new(1);
    eventually("pages of all logs are on disk", || {
        ["keys", "references", "refunded"].iter().all(|it| scene.file(0, it).exists()).then_some(())
    });
    scene.check(3);
    assert!(scene.refund_all(2).iter().all(|it| it.code.is_committed()));
    scene.cluster.kill(0);
    scene.cluster.start(0);
    scene.check(5);
    scene.pass_blocks(8);
    scene.cluster.stop(0);
    fs::remove_dir_all(scene.sealed(0).join("index")).unwrap();
    scene.cluster.start(0);
    scene.check(5);
    assert!(scene.refund_all(5).iter().all(|it| it.code.is_committed()));
    scene.check(10);
}

#[test]
fn a_query_that_cannot_read_its_page_is_unavailable() {
    let mut scene = Scene::new(1);
    scene.restart(0);
    scene.check(3);
    scene.damage(0);
    let request = NodeRequest::Query { chain: CHAIN, query: Scene::keys_query() };
    let reply = scene.cluster.router(0).ask(&request).unwrap();
    let NodeReply::Error(NodeError::Unavailable(reason)) = reply else { panic!("{reply:?}") };
    assert!(reason.starts_with("keys and refunded sums cannot be read now"), "{reason}");
    scene.restart(0);
    eventually("the node says what it lacks", || {
        let missing = scene.cluster.nodes[0].as_ref().unwrap().missing();
        missing.iter().any(|it| it.contains("pages of keys still to load")).then_some(())
    });
}

#[test]
fn pages_come_from_peers_after_damage_and_after_the_loss_of_each_disk() {
    let mut scene = Scene::new(3);
    scene.wait_until_executed(&[0, 1, 2]);
    (0..3).for_each(|node| scene.restart(node));
    scene.cluster.wait_until_ready();
    [0, 1].into_iter().for_each(|node| scene.damage(node));
    scene.check(3);
    for node in 0..3 {
        scene.cluster.wait_until_ready();
        scene.cluster.kill(node);
        let data_dir = scene.cluster.config(node).data_dir;
        fs::remove_dir_all(&data_dir).unwrap();
        scene.pass_blocks(4);
        data_dir::create(&data_dir, Origin::Replacement, [CHAIN]).unwrap();
        scene.cluster.start(node);
    }
    scene.cluster.wait_until_ready();
    scene.check(3);
    let request = NodeRequest::SealedPages { chain: CHAIN, pages: Vec::<Canonical<_>>::new() };
    for (role, name) in [(Role::Node, "node-3"), (Role::Auditor, "auditor")] {
        let link = scene.cluster.link_as(role, name, 0);
        let reply = crate::cluster::Peer { cluster: &scene.cluster, link }.ask(&request);
        assert!(matches!(reply, Ok(NodeReply::Error(_))), "{name}: {reply:?}");
    }
}

/// As when a leader dies whose snapshot a follower has just installed.
#[test]
fn a_peer_serves_the_pages_that_it_has_only_in_memory() {
    let mut cluster = Cluster::new(3);
    cluster.start(2);
    let mut scene = Scene::on(cluster);
    scene.wait_until_executed(&[0, 2]);
    scene.cluster.wait_until_ready();
    scene.cluster.stop(0);
    scene.cluster.kill(1);
    fs::remove_dir_all(scene.sealed(0)).unwrap();
    scene.cluster.start(0);
    scene.cluster.wait_until_ready();
    assert!(scene.file(0, "refunded").exists());
    scene.check(3);
}

#[test]
fn a_backup_with_sealed_pages_is_verified_and_restored() {
    let mut scene = Scene::new(1);
    scene.check(3);
    let (cluster, key_file) = (&mut scene.cluster, "backup.key");
    let path = |name: &str| cluster.dir.path().join(name);
    fs::write(path(key_file), "ab".repeat(32)).unwrap();
    let backup = Backup::open(&path("backup"), &path(key_file)).unwrap();
    let auditor = cluster.credentials(Role::Auditor, "auditor");
    let take = |it: &Cluster| backup::take(&backup, &it.genesis, &it.topology, &auditor).unwrap();
    take(cluster);
    // These blocks are in a later file, so their replay reads pages from disk.
    scene.check(3);
    let cluster = &mut scene.cluster;
    let id = take(cluster).id();
    assert_eq!(backup::verify(&backup, &cluster.genesis).unwrap().id(), id);
    let nodes = [0, 1].map(|node| cluster.config(node));
    for (node, config) in nodes.iter().enumerate() {
        cluster.kill(node);
        fs::remove_dir_all(&config.data_dir).unwrap();
    }
    backup::restore(&backup, &id, &cluster.genesis, &nodes).unwrap();
    (0..2).for_each(|node| cluster.start(node));
    assert!(scene.file(0, "refunded").exists());
    scene.check(3);
}
