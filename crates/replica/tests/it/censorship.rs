//! Under BFT, a proposer that withholds work is replaced, and an honest one is not.

use tributary_chain::Batch;
use tributary_chain::body::BODY_PAYMENTS_MAX;
use tributary_replica::bft::BftMessage;
use tributary_replica::{
    ChangeNotice, Forwarded, Item, LeadPolicy, PeerError, PeerMessage, Replica, Reply, RequestId,
    Standing,
};
use tributary_types::{BlockHeight, OutcomeCode, Signature};

use crate::channels::HfChain;
use crate::cluster::Cluster;
use crate::fixture::{START, bank_key, open_and_issue, pay};
use crate::membership::change;
use crate::proposers::at_rest;

impl Cluster {
    pub fn all_but(&self, validator: u16) -> Vec<u16> {
        self.validators().filter(|it| *it != validator).collect()
    }

    #[track_caller]
    pub fn await_reply(&mut self, request: RequestId) -> Reply {
        self.run_until("the request is answered", |it| it.replies.contains_key(&request));
        self.replies[&request].clone()
    }

    /// The validator ignores what the others demand of it.
    fn make_censor(&mut self, censor: u16) {
        self.filter = Some(Box::new(move |_, to, message| {
            let demands = matches!(message, PeerMessage::Forward(_) | PeerMessage::Standing(_));
            (to != censor || !demands).then_some(message)
        }));
    }

    /// No body with another request has room for it.
    fn full_batch(&self, number: u64) -> Batch {
        let mut batch = pay(&self.genesis, number, 1, 1, START);
        batch.payments = vec![batch.payments[0]; BODY_PAYMENTS_MAX];
        batch.signed(&self.genesis.hash(), &bank_key())
    }

    fn failed_rounds(&self) -> u64 {
        self.replica(0).bft_status().unwrap().failed_rounds
    }

    /// How many replays the proposer executes, of at most so many.
    fn replay(&mut self, proposer: u16, most: usize) -> usize {
        let is_executed = |_: &usize| {
            let request = self.submit(proposer, 0);
            matches!(self.await_reply(request), Reply::Receipts { .. })
        };
        (0..most).take_while(is_executed).count()
    }

    /// Drains all validators but this one.
    fn hand_over_to(&mut self, next: u16) {
        for validator in self.validators() {
            let policy = LeadPolicy { is_drained: validator != next, spreads: false };
            self.act(validator, |replica| replica.handle_lead_policy(policy));
        }
        self.run(3_000);
    }

    /// Waits two seconds for the reply. A busy proposer makes other blocks meanwhile.
    #[track_caller]
    fn reply_despite(&mut self, proposer: u16, is_busy: bool, request: RequestId) -> Reply {
        for number in 100..140 {
            if is_busy {
                self.submit(proposer, number);
            }
            self.run_while(50, |it| !it.replies.contains_key(&request));
        }
        self.replies.get(&request).cloned().unwrap_or_else(|| panic!("{}", self.describe()))
    }
}

#[test]
fn a_censored_batch_is_executed_by_the_next_proposer() {
    for is_busy in [false, true] {
        let (mut cluster, censor) = at_rest(4, 1);
        cluster.make_censor(censor);
        let (batch, others) = (open_and_issue(&cluster.genesis, 1, START), cluster.all_but(censor));
        let requests: Vec<_> = others.iter().map(|it| cluster.watch(*it, batch.clone())).collect();
        let reply = cluster.reply_despite(censor, is_busy, requests[0]);
        assert!(matches!(reply, Reply::Receipts { .. }), "{reply:?}");
        cluster.settle();
        assert!(requests.iter().all(|request| cluster.replies[request] == reply));
        assert_ne!(cluster.leader(), Some(censor));
        let refused = cluster.replica(others[0]).bft_status().unwrap().refused_for_omission;
        assert_eq!(refused > 0, is_busy);
    }
}

#[test]
fn a_spoiled_copy_does_not_answer_a_watched_batch() {
    let (mut cluster, censor) = at_rest(4, 2);
    cluster.make_censor(censor);
    let batch = open_and_issue(&cluster.genesis, 1, START);
    let requests: Vec<_> =
        cluster.all_but(censor).iter().map(|it| cluster.watch(*it, batch.clone())).collect();
    // The censor takes its own block as verified, so it diverges.
    cluster.node(censor).genesis.created = START.plus_ms(1);
    cluster.submit_batch(censor, Batch { operations: Vec::new(), ..batch });
    let Reply::Receipts { receipts, .. } = cluster.await_reply(requests[0]) else { panic!() };
    assert_eq!(receipts.len(), 2);
}

#[test]
fn a_censored_delivery_is_executed() {
    let (mut cluster, censor) = at_rest(4, 3);
    cluster.make_censor(censor);
    let mut hf = HfChain::new(&cluster.genesis);
    hf.open_merchant(1);
    let others = cluster.all_but(censor).into_iter();
    let deliver = |to| cluster.request(to, |it, id| it.handle_watched_delivery(id, hf.delivery(0)));
    let requests: Vec<_> = others.map(deliver).collect();
    assert_eq!(cluster.reply_despite(censor, true, requests[0]), Reply::Delivered(Ok(1)));
}

#[test]
fn one_validator_gets_a_later_block_time_from_a_censor() {
    let (mut cluster, censor) = at_rest(4, 4);
    cluster.make_censor(censor);
    let (reader, after) = (cluster.all_but(censor)[0], cluster.wall());
    cluster.run(100);
    let request = cluster.read_after(reader, after);
    assert_eq!(cluster.reply_despite(censor, false, request), Reply::ReadReady);
    assert!(cluster.replica(reader).ledger().header().time > after);
}

#[test]
fn a_proposer_that_withholds_a_settlement_is_replaced() {
    let (mut cluster, liar) = at_rest(4, 5);
    let mut hf = HfChain::new(&cluster.genesis);
    hf.open_merchant(1);
    cluster.deliver(liar, hf.delivery(0));
    cluster.commit(1);
    for customer in [0, 1] {
        let paid = cluster.submit_batch(liar, pay(&cluster.genesis, customer, 1, 250, START));
        cluster.await_reply(paid);
    }
    let unsettled = cluster.replica(liar).ledger().settlement_status();
    cluster.filter = Some(Box::new(move |from, _, message| {
        let proposes = matches!(message, PeerMessage::Bft(BftMessage::Proposal(_)));
        (from != liar || !proposes).then_some(message)
    }));
    cluster.run(2_000);
    assert_ne!(cluster.replica(liar).ledger().settlement_status(), unsettled);
    assert_ne!(cluster.leader(), Some(liar));
}

#[test]
fn copies_of_a_batch_execute_once_but_a_deliberate_repeat_executes_again() {
    let (mut cluster, proposer) = at_rest(4, 6);
    for (number, delay_ms) in (1..).zip([0, 5, 15, 30, 300]) {
        let batch = open_and_issue(&cluster.genesis, number, START);
        let plain = cluster.submit_batch(proposer, batch.clone());
        cluster.run(delay_ms);
        let copies: Vec<_> = (0..4).map(|it| cluster.watch(it, batch.clone())).collect();
        let first = cluster.await_reply(plain);
        copies.into_iter().for_each(|copy| assert_eq!(cluster.await_reply(copy), first));
        cluster.run(400);
        let (Reply::Receipts { height, .. }, before) = (first, cluster.height(0)) else { panic!() };
        let repeat = cluster.request(0, |it, id| it.handle_watched_submit(id, batch, height));
        let again = cluster.await_reply(repeat);
        assert!(matches!(again, Reply::Receipts { height, .. } if height.get() > before));
    }
}

#[test]
fn a_backlog_of_watched_batches_deposes_no_honest_proposer() {
    let (mut cluster, proposer) = at_rest(4, 7);
    (cluster.network.delay_ms_min, cluster.network.delay_ms_max) = (60, 70);
    let (mut requests, began_ms) = (Vec::new(), cluster.now_ms);
    for number in 1..=500 {
        let batch = open_and_issue(&cluster.genesis, number, START);
        requests
            .extend(cluster.all_but(proposer).iter().map(|it| cluster.watch(*it, batch.clone())));
    }
    for request in requests {
        assert!(matches!(cluster.await_reply(request), Reply::Receipts { .. }));
    }
    assert!(cluster.now_ms > began_ms + tributary_replica::OVERDUE_MS);
    assert_eq!(cluster.failed_rounds(), 0);
}

#[test]
fn a_forged_batch_is_not_taken_from_a_validator() {
    let (mut cluster, proposer) = at_rest(4, 8);
    let (liar, height) = (cluster.all_but(proposer)[0], cluster.height(proposer));
    let signature = Signature::from_bytes([7; 64]);
    let item = Item::Batch(Batch { signature, ..open_and_issue(&cluster.genesis, 1, START) });
    let forged =
        PeerMessage::Forward(Box::new(Forwarded { executed: BlockHeight::new(height), item }));
    let refused = Err(PeerError::Forwarded("its signature is wrong"));
    cluster.act(proposer, |replica| assert_eq!(replica.handle_peer(liar, forged), refused));
    cluster.run(500);
    assert_eq!(cluster.height(proposer), height);
}

#[test]
fn a_liar_that_keeps_asking_gets_one_block_a_second_and_deposes_no_proposer() {
    for tells_proposer in [true, false] {
        let (mut cluster, proposer) = at_rest(4, 9);
        let (liar, height) = (cluster.all_but(proposer)[0], cluster.height(proposer));
        let standing = Standing { offer: 1, wants_block_after: Some(BlockHeight::new(u64::MAX)) };
        let ask = |it: &mut Replica| it.handle_peer(liar, PeerMessage::Standing(standing)).unwrap();
        for _ in 0..400 {
            let told =
                cluster.all_but(liar).into_iter().filter(|it| tells_proposer || *it != proposer);
            told.for_each(|to| cluster.act(to, ask));
            cluster.run(10);
        }
        assert!((4..=5).contains(&(cluster.height(proposer) - height)), "{}", cluster.describe());
        assert_eq!(cluster.failed_rounds(), 0);
    }
}

#[test]
fn a_proposer_that_only_replays_a_batch_is_replaced() {
    let (mut cluster, liar) = at_rest(4, 10);
    assert!((256..260).contains(&cluster.replay(liar, 300)));
    cluster.commit(1);
    assert_eq!(cluster.failed_rounds(), 1);
}

#[test]
fn a_handover_neither_ends_a_row_of_replays_nor_passes_it_on() {
    let (mut cluster, liar) = at_rest(4, 13);
    let honest = cluster.all_but(liar)[0];
    assert_eq!(cluster.replay(liar, 250), 250);
    cluster.hand_over_to(honest);
    assert_eq!(cluster.replay(honest, 20), 20);
    cluster.commit(1);
    cluster.hand_over_to(liar);
    assert!((6..10).contains(&cluster.replay(liar, 20)));
    cluster.hand_over_to(liar);
    assert_ne!(cluster.leader(), Some(liar));
    assert_eq!(cluster.failed_rounds(), 1);
}

#[test]
fn a_joiner_that_is_ready_only_for_the_proposer_costs_a_round_in_two_seconds() {
    let (mut cluster, _) = at_rest(4, 14);
    assert_eq!(cluster.operate(&change(Some(4), None)), OutcomeCode::Committed);
    let ready = ChangeNotice { revision: 1, lacks_blocks: false, signature: None };
    let tell = |it: &mut Replica| it.handle_peer(4, PeerMessage::Change(ready)).unwrap();
    let height = cluster.height(0);
    for number in 1..=60 {
        cluster.run(100);
        let Some(proposer) = cluster.leader() else { continue };
        cluster.act(proposer, tell);
        cluster.submit(proposer, number);
    }
    assert_eq!(cluster.failed_rounds(), 3);
    assert!(cluster.height(0) > height + 40, "{}", cluster.describe());
    cluster.run(800);
    for _ in 0..20 {
        (0..4).for_each(|to| cluster.act(to, tell));
        cluster.run(100);
    }
    assert!(cluster.replica(0).ledger().validators().revision > 1);
}

#[test]
fn a_liar_that_keeps_forwarding_an_old_batch_gets_few_blocks() {
    let (mut cluster, proposer) = at_rest(4, 11);
    let (others, height) = (cluster.all_but(proposer), cluster.height(proposer));
    let item = Item::Batch(open_and_issue(&cluster.genesis, 0, START));
    let old =
        PeerMessage::Forward(Box::new(Forwarded { executed: BlockHeight::new(u64::MAX), item }));
    for _ in 0..300 {
        cluster.act(proposer, |replica| replica.handle_peer(others[0], old.clone()).unwrap());
        cluster.run(10);
    }
    assert!(cluster.height(proposer) < height + 20, "{}", cluster.describe());
    let batch = open_and_issue(&cluster.genesis, 1, START);
    let requests = [1, 2].map(|place| cluster.watch(others[place], batch.clone()));
    assert!(matches!(cluster.await_reply(requests[0]), Reply::Receipts { .. }));
    assert_eq!(cluster.leader(), Some(proposer));
}

#[test]
fn full_blocks_excuse_a_censor_only_for_a_while() {
    let (mut cluster, censor) = at_rest(4, 12);
    cluster.make_censor(censor);
    let batch = cluster.full_batch(0);
    let requests: Vec<_> =
        cluster.all_but(censor).iter().map(|it| cluster.watch(*it, batch.clone())).collect();
    for number in 1..=21 {
        assert!(number > 17 || cluster.is_leader(censor));
        cluster.submit(censor, number);
        cluster.run(50);
    }
    assert!(matches!(cluster.replies[&requests[0]], Reply::Receipts { .. }));
}

#[test]
fn the_proposer_after_a_censor_gets_its_own_blocks_for_the_backlog() {
    let (mut cluster, censor) = at_rest(4, 15);
    cluster.make_censor(censor);
    let others = cluster.all_but(censor).into_iter();
    let requests: Vec<_> =
        others.map(|it| cluster.watch(it, cluster.full_batch(it.into()))).collect();
    for request in requests {
        assert!(matches!(cluster.reply_despite(censor, true, request), Reply::Receipts { .. }));
    }
    assert_eq!(cluster.failed_rounds(), 1);
}

#[test]
fn full_blocks_from_all_sides_depose_no_honest_proposer() {
    let (mut cluster, proposer) = at_rest(4, 16);
    (cluster.network.delay_ms_min, cluster.network.delay_ms_max) = (40, 50);
    let mut requests = Vec::new();
    for (number, to) in (0..16).zip((0..4).cycle()) {
        let batch = cluster.full_batch(number);
        let is_plain = to == proposer;
        requests.push(if is_plain {
            cluster.submit_batch(to, batch)
        } else {
            cluster.watch(to, batch)
        });
    }
    // Readers make every second block an empty one.
    while !requests.iter().all(|it| cluster.replies.contains_key(it)) {
        cluster.request(proposer, Replica::handle_read_to_prove);
        cluster.run(50);
    }
    assert!(requests.iter().all(|it| matches!(cluster.replies[it], Reply::Receipts { .. })));
    assert!((0..4).all(|it| cluster.replica(it).bft_status().unwrap().refused_for_omission == 0));
    assert_eq!(cluster.failed_rounds(), 0);
}
