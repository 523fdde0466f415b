//! Deliveries from other chains are applied once, and statements are sent once, also when leaders
//! change.

use tributary_chain::certificate::Vote;
use tributary_chain::compliance::{ComplianceChange, InstitutionQuota, QuotaChange};
use tributary_chain::operation::{Action, FloatPolicy, OpenMerchant, Operation};
use tributary_chain::set_rules::SetRules;
use tributary_chain::{Batch, Body, Certificate, ClockReport, Delivery, InboxError, Message};
use tributary_ledger::{Genesis, Ledger};
use tributary_replica::{Replica, ReplicaConfig, Reply, RequestId};
use tributary_types::{AccountId, Amount, Encode, TimeMs};

use crate::cluster::Cluster;
use crate::fixture::{
    BANK, CHAIN, HF_CHAIN, POUND, START, bank_key, config, genesis, id, merchant, merchant_name,
    pay, validator_key,
};
use crate::proposers::at_rest;

/// Most bytes of one delivery in these tests.
const DELIVERY_BYTES: usize = 100_000;

/// The HF chain, executed without consensus. Its only validator signs.
pub struct HfChain {
    ledger: Ledger,
    genesis: Genesis,
}

impl HfChain {
    pub fn new(genesis: &Genesis) -> Self {
        let ledger = Ledger::genesis(genesis, HF_CHAIN).unwrap();
        Self { ledger, genesis: genesis.clone() }
    }

    /// Executes a block that opens a merchant, and so sends a merchant notice.
    pub fn open_merchant(&mut self, number: u64) {
        let open = OpenMerchant {
            account: merchant(number),
            name: merchant_name(number),
            asset: POUND,
            float: FloatPolicy::default(),
        };
        self.operate(number, Action::OpenMerchant(open));
    }

    fn operate(&mut self, number: u64, action: Action) {
        let operation = Operation { id: id(number, START, 3), action };
        let cluster = self.genesis.hash();
        let batch =
            Batch::sign(&cluster, HF_CHAIN, BANK, &bank_key(), vec![operation], vec![], vec![]);
        self.execute(Body { batches: vec![batch], ..Body::default() });
    }

    /// Takes all that a replica of four has sent.
    fn receive(&mut self, from: &Ledger) {
        let hash = from.header().hash(&self.genesis.hash());
        let votes = (0..3).map(|it| Vote::sign(it, &validator_key(it), &hash)).collect();
        let received = self.ledger.channel_status()[0].received;
        let outgoing = from.outgoing(HF_CHAIN, received, DELIVERY_BYTES).unwrap();
        let delivery = outgoing.certified(from.header().clone(), Certificate::new(votes));
        self.execute(Body { deliveries: vec![delivery], ..Body::default() });
    }

    fn execute(&mut self, mut body: Body) {
        body.clocks = vec![ClockReport { validator: 0, time: START }];
        self.ledger.execute(&body, Body::root_of_bytes(&body.to_bytes()));
    }

    /// The delivery for the user chain with the messages after number `after`.
    pub fn delivery(&self, after: u64) -> Delivery {
        let header = self.ledger.header().clone();
        let vote = Vote::sign(0, &validator_key(0), &header.hash(&self.genesis.hash()));
        let outgoing = self.ledger.outgoing(CHAIN, after, DELIVERY_BYTES).unwrap();
        outgoing.certified(header, Certificate::new(vec![vote]))
    }
}

fn delivered(cluster: &Cluster, request: RequestId) -> Result<u64, InboxError> {
    match cluster.replies.get(&request) {
        Some(Reply::Delivered(result)) => result.clone(),
        other => panic!("expected a cursor, found {other:?}"),
    }
}

/// Three replicas, and an HF chain that has one merchant notice to deliver.
fn chains(seed: u64) -> (Cluster, HfChain, u16) {
    let mut cluster = Cluster::new(3, seed);
    let mut hf = HfChain::new(&cluster.genesis);
    hf.open_merchant(1);
    let leader = cluster.await_leader().unwrap();
    cluster.run(400);
    (cluster, hf, leader)
}

#[test]
fn a_delivery_is_executed_once_and_then_answered_without_a_block() {
    let (mut cluster, hf, leader) = chains(1);
    let first = cluster.deliver(leader, hf.delivery(0));
    cluster.settle();
    assert_eq!(delivered(&cluster, first), Ok(1));
    assert!(cluster.replica(leader).ledger().proxy(&merchant(1)).is_some());
    let height = cluster.height(leader);
    let again = cluster.deliver(leader, hf.delivery(0));
    assert_eq!(delivered(&cluster, again), Ok(1));
    cluster.run(200);
    assert_eq!(cluster.height(leader), height);
}

#[test]
fn two_relays_at_once_make_one_block() {
    let (mut cluster, hf, leader) = chains(2);
    let height = cluster.height(leader);
    let requests: Vec<_> = (0..4).map(|_| cluster.deliver(leader, hf.delivery(0))).collect();
    let are_answered =
        |cluster: &Cluster| requests.iter().all(|request| cluster.replies.contains_key(request));
    cluster.run_until("both deliveries are answered", are_answered);
    for request in &requests {
        assert_eq!(delivered(&cluster, *request), Ok(1));
    }
    assert_eq!(cluster.height(leader), height + 1);
}

#[test]
fn a_delivery_waits_for_an_earlier_one_in_flight() {
    let (mut cluster, mut hf, leader) = chains(3);
    let first = cluster.deliver(leader, hf.delivery(0));
    hf.open_merchant(2);
    let second = cluster.deliver(leader, hf.delivery(1));
    cluster.run(300);
    assert_eq!((delivered(&cluster, first), delivered(&cluster, second)), (Ok(1), Ok(2)));
    assert!(cluster.replica(leader).ledger().proxy(&merchant(2)).is_some());
}

#[test]
fn a_gap_and_a_forgery_are_refused_without_a_block() {
    let (mut cluster, mut hf, leader) = chains(4);
    hf.open_merchant(2);
    let height = cluster.height(leader);
    let gap = cluster.deliver(leader, hf.delivery(1));
    assert!(matches!(delivered(&cluster, gap), Err(InboxError::Gap { expected: 1, found: 2 })));
    let mut forged = hf.delivery(0);
    forged.header.state_root = forged.header.parent;
    let forged = cluster.deliver(leader, forged);
    assert!(matches!(delivered(&cluster, forged), Err(InboxError::Certificate(_))));
    cluster.run(200);
    assert_eq!(cluster.height(leader), height);
}

#[test]
fn an_isolated_leader_answers_no_delivery() {
    let (mut cluster, hf, leader) = chains(5);
    cluster.isolate(leader);
    let in_flight = cluster.deliver(leader, hf.delivery(0));
    let parked = cluster.deliver(leader, hf.delivery(0));
    cluster.run(2_000);
    assert_eq!(cluster.replies[&in_flight], Reply::Unknown);
    assert_eq!(cluster.replies[&parked], Reply::NotLeader { hint: None });
}

/// Every statement that a replica has sent, in order.
fn statements(cluster: &Cluster, validator: u16) -> Vec<tributary_chain::Statement> {
    let ledger = cluster.replica(validator).ledger();
    let Some(outgoing) = ledger.outgoing(HF_CHAIN, 0, DELIVERY_BYTES) else { return Vec::new() };
    let statement = |message| match message {
        Message::Statement(statement) => Some(statement),
        _ => None,
    };
    outgoing.messages.into_iter().filter_map(statement).collect()
}

fn received_by(statements: &[tributary_chain::Statement], account: AccountId) -> Amount {
    let mut rows = statements.iter().flat_map(|statement| &statement.rows);
    let last = rows.rfind(|row| row.account == account);
    last.map_or(Amount::new(0), |row| row.counters.received)
}

#[test]
fn a_settlement_is_made_once_although_leaders_change() {
    for seed in 0..15 {
        let (mut cluster, hf, leader) = chains(seed);
        let request = cluster.deliver(leader, hf.delivery(0));
        cluster.run(300);
        assert_eq!(delivered(&cluster, request), Ok(1));
        cluster.commit(1);
        let leader = cluster.await_leader().unwrap();
        let batch = pay(&cluster.genesis, 1, 1, 250, START);
        let paid = cluster.submit_batch(leader, batch);
        cluster.run_until("the payment is final", |cluster| cluster.replies.contains_key(&paid));
        // The settlement becomes due while leaders change.
        for _ in 0..4 {
            let pause_ms = cluster.draw(150);
            cluster.run(pause_ms);
            if let Some(leader) = cluster.leader() {
                cluster.crash_torn(leader);
                let pause_ms = cluster.draw(500);
                cluster.run(pause_ms);
                cluster.restart(leader);
            }
        }
        cluster.settle();
        cluster.run_until("the settlement", |cluster| !statements(cluster, 0).is_empty());
        cluster.settle();
        let sent = statements(&cluster, 0);
        let epochs: Vec<_> = sent.iter().map(|statement| statement.epoch).collect();
        assert_eq!(epochs, [1], "seed {seed}");
        assert_eq!(received_by(&sent, merchant(1)), Amount::new(250));
        for validator in cluster.validators() {
            assert_eq!(statements(&cluster, validator), sent, "seed {seed}");
        }
    }
}

#[test]
fn a_settlement_becomes_due_without_traffic() {
    let (mut cluster, hf, leader) = chains(99);
    cluster.deliver(leader, hf.delivery(0));
    cluster.commit(1);
    let batch = pay(&cluster.genesis, 1, 1, 100, START);
    cluster.submit_batch(leader, batch);
    let interval_ms = cluster.genesis.parameters.settlement_interval_ms;
    cluster.run(2 * interval_ms + 100);
    assert_eq!(statements(&cluster, leader).len(), 1);
    let height = cluster.height(leader);
    cluster.run(5_000);
    assert_eq!(cluster.height(leader), height, "a settled and idle chain makes no more blocks");
    assert!(cluster.replica(leader).ledger().header().time > TimeMs::new(START.get()));
}

#[test]
fn under_bft_settlement_gets_blocks_of_its_own_only_once_batches_stop() {
    let (mut cluster, proposer) = at_rest(4, 7);
    let mut hf = HfChain::new(&cluster.genesis);
    hf.open_merchant(1);
    cluster.deliver(proposer, hf.delivery(0));
    cluster.run(2_000);
    let mut acknowledge = |cluster: &mut Cluster| {
        hf.receive(cluster.replica(proposer).ledger());
        for to in 0..4 {
            cluster.request(to, |it, id| it.handle_watched_delivery(id, hf.delivery(1)));
        }
    };
    let channel = |cluster: &Cluster| cluster.replica(proposer).ledger().channel_status()[0];
    let (before, payments) = (cluster.height(proposer), 20);
    for _ in 0..payments {
        let paid = cluster.submit_batch(proposer, pay(&cluster.genesis, 0, 1, 1, cluster.wall()));
        cluster.await_reply(paid);
        acknowledge(&mut cluster);
        cluster.run(50);
    }
    assert_eq!(cluster.height(proposer), before + payments);
    assert!(channel(&cluster).acknowledged >= 4, "{:?}", channel(&cluster));

    cluster.run(cluster.genesis.parameters.settlement_interval_ms + 100);
    assert_eq!(cluster.replica(proposer).ledger().settlement_status().unsettled_rows, 0);
    let paid = cluster.submit_batch(proposer, pay(&cluster.genesis, 0, 1, 1, cluster.wall()));
    cluster.await_reply(paid);
    acknowledge(&mut cluster);
    let sent = channel(&cluster).sent;
    assert!(channel(&cluster).acknowledged < sent);
    cluster.run(200);
    assert_eq!(channel(&cluster).acknowledged, sent);
    assert_eq!(cluster.replica(proposer).bft_status().unwrap().failed_rounds, 0);
}

#[test]
fn a_block_with_two_results_keeps_its_own_after_a_restart_and_a_lost_disk() {
    for known_rules in [7, 8] {
        let mut genesis = genesis(3);
        genesis.parameters.rules = 7;
        let mut hf = HfChain::new(&genesis);
        hf.operate(1, Action::SetRules(SetRules { chain: HF_CHAIN, version: 8, limits: None }));
        let quota = Some(InstitutionQuota { per_second: 100, burst: 100 });
        let change = ComplianceChange::SetQuota(QuotaChange { institution: None, quota });
        hf.operate(2, Action::ChangeCompliance(Box::new(change)));
        let configs = (0..3).map(|it| ReplicaConfig { known_rules, ..config(it) }).collect();
        let (mut cluster, freezes) = (Cluster::with_genesis(genesis, configs, 1), known_rules == 7);
        cluster.commit(1);
        let request = cluster.deliver(cluster.leader().unwrap(), hf.delivery(0));
        cluster.commit(2);
        cluster.run(1_000);
        assert_eq!(delivered(&cluster, request).is_err(), freezes);
        for validator in 0..3 {
            cluster.crash(validator);
            cluster.node(validator).config = config(validator);
            cluster.restart(validator);
            cluster.settle();
            cluster.act(validator, |it| assert_eq!(it.take_log_cut_wanted(), freezes));
            cluster.act(validator, Replica::handle_space_wanted);
            cluster.run(500);
        }
        cluster.lose_disk(0);
        cluster.restart(0);
        cluster.commit(3);
        cluster.settle();
        assert_eq!(cluster.replica(0).ledger().header(), cluster.replica(1).ledger().header());
        assert_eq!(cluster.replica(0).ledger().has_old_freeze(), freezes);
    }
}
