//! An operator, payers and relays act in random order, on chains whose clocks differ and that are
//! restored from checkpoints. `TRIBUTARY_SHAPE_SEEDS` sets the number of runs.

use std::collections::BTreeMap;

use tributary_chain::set_rules::TermLimits;
use tributary_ledger::IndexKey;
use tributary_types::{Domain, PaymentId};

use super::*;

const STEPS: usize = 1_500;
const OPENING: u128 = 10_000;
/// Short, so that ids expire during moves.
const WINDOW_MS: u64 = 6_000;
/// Few slots, so that each moves often within one window.
const SLOTS: [u16; 6] = [8_189, 8_190, 8_191, 8_192, 8_193, 8_194];

struct Submission {
    payment: Payment,
    terms: Option<Terms>,
    /// The same for all submissions that may execute only once together.
    identity: PaymentId,
    /// Named by its last receipt.
    next: Option<ChainId>,
}

struct Run {
    world: World,
    random: (u64, u64),
    users: Vec<AccountId>,
    shop: AccountId,
    submissions: Vec<Submission>,
    /// By identity: the chain that decided, the payment, and its latest outcome.
    decided: BTreeMap<PaymentId, (ChainId, Payment, OutcomeCode)>,
    /// Captures and refunds that can be submitted, each under the id of its hold or payment.
    sequels: Vec<(Payment, Option<Terms>)>,
}

#[test]
fn every_account_is_in_one_place_and_every_payment_is_decided_once() {
    let seeds = std::env::var("TRIBUTARY_SHAPE_SEEDS").map_or(6, |text| text.parse().unwrap());
    let (mut groups, mut decided) = (0, 0);
    for seed in 0..seeds {
        println!("seed {seed}");
        let mut run = Run::new(seed);
        (0..STEPS).for_each(|_| run.step());
        run.finish();
        groups += run.world.shape().routes.version() - run.world.genesis.routes.version();
        decided += run.decided.len();
    }
    println!("{groups} groups moved, {decided} payments decided");
    assert!(groups > 5 * seeds);
}

impl Run {
    fn new(seed: u64) -> Self {
        let parameters = Parameters { id_window_back_ms: WINDOW_MS, ..Parameters::default() };
        let mut world = World::upgraded(2, parameters);
        let shop = world.open_merchant("shop", float(u128::from(seed % 2) * 50, 0));
        // A third of the runs has tiny sealed pages. An added chain keeps version 7 in them.
        if seed % 3 == 2 {
            let limits =
                TermLimits { keys_max: 1_000, refunded_max: 1_000, ..TermLimits::default() };
            for chain in world.chains() {
                let set = SetRules { chain, version: 8, limits: Some(limits) };
                assert_eq!(world.act(chain, Action::SetRules(set)), Committed);
            }
            world.add_disk_replicas(IndexKey::FIXED.colliding(), 50);
        }
        let users = SLOTS.map(|slot| user(0, slot)).to_vec();
        for account in &users {
            let chain = world.genesis.routes.chain_of(account.slot().unwrap());
            world.open_all(chain, &[*account]);
            world.pay(chain, PaymentKind::Issue, world.issuer(chain), *account, OPENING);
        }
        let (submissions, decided, sequels) = Default::default();
        Self { world, random: (seed, 0), users, shop, submissions, decided, sequels }
    }

    fn below(&mut self, limit: usize) -> usize {
        self.random.1 += 1;
        usize::try_from(Domain::Content.hash_value(&self.random).short() % limit as u128).unwrap()
    }

    fn pick<T: Clone>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())].clone()
    }

    fn user_chain(&mut self) -> ChainId {
        self.pick(&self.world.chains().into_iter().filter(|it| *it != HF).collect::<Vec<_>>())
    }

    fn step(&mut self) {
        let (chain, count) = (self.pick(&self.world.chains()), self.submissions.len());
        match self.below(100) {
            0..10 => self.submit_new(),
            10..45 if count > 0 => {
                let reach = self.pick(&[3, 3, 30, 300]).min(count);
                let back = self.below(reach);
                self.submit(count - 1 - back);
            }
            45..48 => self.operate(),
            48 => self.world.restart(chain),
            49 => {
                let ahead_ms = self.pick(&[0, 0, 0, 300, 4_000, 9_000]);
                self.world.ahead_ms.insert(chain, ahead_ms);
            }
            50..55 => {
                self.world.advance(400);
                self.world.tick(chain);
                self.record_late(chain);
            }
            _ => drop(self.carry_one()),
        }
        self.world.books();
        for account in &self.users {
            assert!(self.places(*account).len() <= 1, "{account} is in two places");
        }
    }

    fn places(&self, account: AccountId) -> Vec<ChainId> {
        let has = |chain: &ChainId| self.world.ledger(*chain).account(&account).is_some();
        self.world.chains().into_iter().filter(has).collect()
    }

    /// Delivers all messages of one channel, or only its next one. `false` if there are none.
    fn carry_one(&mut self) -> bool {
        let busy = self.world.busy_channels();
        if busy.is_empty() {
            return false;
        }
        let ((from, to), bytes) = (self.pick(&busy), self.pick(&[0, usize::MAX, usize::MAX]));
        let delivery = self.world.delivery_after(from, to, self.world.received(to, from), bytes);
        self.world.deliver(to, delivery).unwrap();
        self.record_late(to);
        if from == HF && self.world.ledger(HF).is_inactive(to) {
            self.world.carry(to, from).unwrap();
        }
        true
    }

    fn operate(&mut self) {
        let shape = self.world.shape();
        let new = ChainId::new(NEW.get() + u16::try_from(shape.added.len()).unwrap());
        let change = match (self.below(12), shape.moves.first()) {
            (0, _) if shape.added.len() < 2 => adding(new),
            (_, Some(open)) if open.is_paused => ShapeChange::ResumeMove(open.number),
            (1, Some(open)) => ShapeChange::PauseMove(open.number),
            (2, Some(open)) => ShapeChange::AbortMove(open.number),
            _ => {
                let (first, more) = (self.pick(&SLOTS), self.pick(&[0, 0, 1, 3]));
                moving(slots(first, first + more, self.user_chain()), self.pick(&[20, 5_000]))
            }
        };
        self.world.order(change);
        if self.world.shape().added.len() > shape.added.len() {
            self.world.start(new);
        }
    }

    fn submit_new(&mut self) {
        let (users, shop) = (self.users.clone(), self.shop);
        let (one, other) = (self.pick(&users), self.pick(&users));
        let issuer = self.world.issuer(if one < users[3] { ONE } else { TWO });
        let (debit, credit) =
            self.pick(&[(one, shop), (one, shop), (one, other), (shop, one), (issuer, one)]);
        let payment = self.world.payment(PaymentKind::between(debit, credit), debit, credit, 30);
        let time = self.world.now.plus_ms(self.pick(&[0, 0, 0, 5_000]));
        let time = time.minus_ms(self.pick(&[0, 0, 3_000]));
        let id = self.world.id_at(time);
        let (payment, terms) = match self.below(8) {
            0 | 1 => (payment, keyed(&id.to_string())),
            2 if credit == shop => (payment, terms(Purpose::Hold { duration_ms: DAY_MS })),
            3 | 4 if !self.sequels.is_empty() => {
                let place = self.below(self.sequels.len().min(8));
                self.sequels[place].clone()
            }
            _ => (payment, None),
        };
        let (payment, next) = (Payment { id, ..payment }, None);
        self.submissions.push(Submission { payment, terms, identity: id, next });
        self.submit(self.submissions.len() - 1);
    }

    fn submit(&mut self, number: usize) {
        let (any, renews) = (self.user_chain(), self.below(3) == 0);
        let Submission { payment, terms: sent, identity, next } = &mut self.submissions[number];
        if renews && sent.as_ref().is_some_and(|terms| terms.key.is_some()) {
            payment.id = self.world.id();
        }
        let chain = next.unwrap_or(any);
        let receipt = self.world.send(chain, payment, sent);
        *next = named(receipt);
        assert!(!matches!(receipt.code, IdReused | KeyReused | ProofInvalid), "{receipt:?}");
        // Any chain may refuse a payment to oneself.
        if tributary_ledger::is_remembered(receipt.code) && receipt.code != SameAccount {
            assert_eq!(self.decided.contains_key(identity), receipt.replay, "{payment:?}");
            assert!(!matches!(receipt.code, UnknownDebitAccount | UnknownCreditAccount));
            self.decided.entry(*identity).or_insert((chain, *payment, receipt.code));
        }
        let part = Payment { amount: amount(20), ..*payment };
        let (kind, debit, credit) = (PaymentKind::Refund, part.credit, part.debit);
        match (receipt.replay, receipt.code, payment.kind, &sent) {
            (false, Held, ..) => self.sequels.push((part, terms(Purpose::Capture(part.id)))),
            (false, Committed, PaymentKind::Payment, None) => {
                let proof = refund_of_last(&self.world, chain);
                self.sequels.push((Payment { kind, debit, credit, ..part }, proof));
            }
            _ => {}
        }
        self.record_late(chain);
    }

    fn record_late(&mut self, chain: ChainId) {
        for (record, receipt) in &self.world.last[&chain].outcomes.late {
            let late = (chain, record.parse().unwrap());
            if let Some((.., code)) = self.decided.values_mut().find(|it| (it.0, it.1) == late) {
                assert!(std::mem::replace(code, receipt.code).is_pending(), "{late:?}");
                assert!(matches!(code, Committed | InsufficientFunds | TooManyWaiting), "{code}");
            }
        }
    }

    /// A giver needs further blocks for its copy, and to learn that its receiver has it.
    fn make_due_blocks(&mut self) {
        if let Some(step) = self.world.shape().step {
            let (giver, receiver) = (step.group.giver, step.group.slots.chain);
            self.world.carry(receiver, giver).unwrap();
            self.record_late(giver);
            while self.carry_one() {}
        }
    }

    /// Everything ends, and the balances are those of the outcomes.
    fn finish(&mut self) {
        for _ in 0..40 {
            while self.carry_one() {}
            self.make_due_blocks();
            let Some(open) = self.world.shape().moves.pop() else { break };
            self.world.advance(3_000);
            self.world.order(ShapeChange::ResumeMove(open.number));
        }
        let shape = self.world.shape();
        assert_eq!((shape.moves, shape.step, shape.joining), (vec![], None, vec![]));
        assert!(self.decided.values().all(|(.., code)| !code.is_pending()));
        for account in &self.users {
            let owner = shape.routes.chain_of(account.slot().unwrap());
            assert_eq!(self.places(*account), [owner]);
            let sum = |side: fn(&Payment) -> AccountId| -> u128 {
                let paid = self.decided.values().filter(|it| it.2 == Committed);
                paid.filter(|it| side(&it.1) == *account).map(|it| it.1.amount.get()).sum()
            };
            let expected = OPENING + sum(|it| it.credit) - sum(|it| it.debit);
            assert_eq!(self.world.balance(owner, *account), expected.to_string());
        }
        // Two parts of 20 would exceed a hold or payment of 30.
        for (original, terms) in &self.sequels {
            let parts = self.submissions.iter().filter(|it| it.terms == *terms);
            let outcomes = parts.filter_map(|it| self.decided.get(&it.identity));
            assert!(outcomes.filter(|it| it.2 == Committed).count() <= 1, "{original:?}");
        }
    }
}
