//! Payers, merchants, a relay and an operator that act in a seeded order.

use std::collections::BTreeMap;

use tributary_chain::clearing::{AgentOrder, AgentStep, Backing, ClearingChange};
use tributary_chain::message::{Transfer, TransferOutcome};
use tributary_chain::operation::{FloatPolicy, OpenAccount, OpenMerchant, RegistryChange};
use tributary_chain::set_rules::SetRules;
use tributary_chain::shape::{MoveSlots, NewChain, ShapeChange};
use tributary_chain::terms::{CallerKey, Leg, Purpose, RefundTerms, SplitCapture, Terms};
use tributary_chain::{Action, Message, ValidatorSet};
use tributary_ledger::{Ledger, OutcomeProof};
use tributary_testing::asset;
use tributary_types::codec::decode_exact;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, Amount, AssetId, ChainId, Detail, Domain, OutcomeCode, PaymentKind,
    PaymentRecord, Receipt, Reference, Slot, SlotRange,
};

use super::cluster::{BANK, Cluster, GBP, HF, NEW, ONE, OTHER, TWO, key};

/// Around the border between the two chains of the genesis.
const SLOTS: [u16; 6] = [8_189, 8_190, 8_191, 8_192, 8_193, 8_194];

pub struct Workload {
    pub cluster: Cluster,
    pub users: Vec<AccountId>,
    pub shops: Vec<AccountId>,
    random: (u64, u64),
    sent: Vec<(Payment, Option<Terms>)>,
    /// Captures, voids and refunds that earlier payments allow.
    sequels: Vec<(Payment, Purpose)>,
}

impl Workload {
    pub fn new(seed: u64) -> Self {
        let mut cluster = Cluster::new();
        for chain in cluster.chains() {
            cluster
                .act((chain, BANK), Action::SetRules(SetRules { chain, version: 8, limits: None }));
        }
        let (users, shops, sent, sequels) = Default::default();
        let mut it = Self { cluster, users, shops, random: (seed, 0), sent, sequels };
        // The same entries twice: each is committed, and must have one row.
        for _ in 0..2 {
            let euro = RegistryChange::Asset(asset(AssetId::new(2), "EUR"));
            it.cluster.act((HF, BANK), Action::Register(euro));
            it.shops = ["shop", "cafe"].map(|name| it.open_merchant(name)).into();
        }
        it.cluster.relay();
        for (slot, institution) in SLOTS.into_iter().zip([BANK, BANK, OTHER].into_iter().cycle()) {
            let (name, slot) = ("ann".parse().unwrap(), Slot::new(slot).unwrap());
            let account = AccountId::named(AccountClass::User, institution, &name, slot);
            let open = Action::OpenAccount(OpenAccount { account, asset: GBP, owner: None });
            let chain = it.chain_of(account);
            it.cluster.act((chain, institution), open);
            let receipt = it.pay(AccountId::issuer(institution, GBP, chain), account, 5_000, None);
            assert_eq!(receipt.code, OutcomeCode::Committed);
            it.users.push(account);
        }
        it
    }

    pub fn open_merchant(&mut self, name: &str) -> AccountId {
        let name = name.parse().unwrap();
        let account = AccountId::named(AccountClass::Hf, BANK, &name, Slot::new(5).unwrap());
        let open = OpenMerchant { account, name, asset: GBP, float: FloatPolicy::default() };
        self.cluster.act((HF, BANK), Action::OpenMerchant(open));
        account
    }

    pub fn add_chain(&mut self) {
        let validators = ValidatorSet::new(0, vec![key(NEW.get(), 0).public()]).unwrap();
        let change = ShapeChange::AddChain(NewChain { id: NEW, validators });
        self.cluster.act((HF, BANK), Action::ChangeShape(change));
        let genesis = self.cluster.shape_proof().verify(&self.cluster.genesis).unwrap();
        self.cluster.ledgers.insert(NEW, Ledger::genesis(&genesis, NEW).unwrap());
        self.cluster.relay();
    }

    /// Only orders the move.
    pub fn move_user(&mut self, user: AccountId, chain: ChainId) {
        let (first, last) = (user.slot().unwrap(), user.slot().unwrap());
        let order = MoveSlots {
            ranges: vec![SlotRange { first, last, chain }],
            accounts_per_second: u32::MAX,
        };
        self.cluster.try_act((HF, BANK), Action::ChangeShape(ShapeChange::MoveSlots(order)));
    }

    pub fn close_window(&mut self, number: u64) {
        self.settle();
        if number == 1 {
            let backing = ClearingChange::SetBacking((asset(GBP, "GBP"), Backing::Agent(OTHER)));
            self.cluster.act((HF, BANK), Action::ChangeClearing(Box::new(backing)));
        }
        self.settle();
        let order = AgentOrder { asset: GBP, step: AgentStep::Close(number) };
        self.cluster.act((HF, OTHER), Action::Clear(Box::new(order)));
    }

    pub fn steps(&mut self, count: usize) {
        for _ in 0..count {
            let (user, other) = (self.pick(&self.users.clone()), self.pick(&self.users.clone()));
            let (shop, amount) =
                (self.pick(&self.shops.clone()), self.pick(&[1, 30, 30, 400, 9_000]));
            match self.below(100) {
                0..12 => self.pay_shop(user, shop, amount),
                12..26 => _ = self.pay(user, other, amount, None),
                // Its chain returns the money, because the payee does not exist.
                26..28 => {
                    _ = self.pay(user, AccountId::from_u128(other.get() ^ 1).unwrap(), 7, None)
                }
                28..33 => _ = self.pay(shop, user, amount, None),
                33..40 => self.continue_one(),
                40..44 => self.repeat_one(),
                44..47 => self.pay_on_the_side(user, shop),
                47..49 => self.send_rubbish(user, shop),
                49..52 => {
                    let chain = self.pick(&self.cluster.chains());
                    self.move_user(user, chain);
                }
                52..57 => self.cluster.pass(300),
                _ => self.carry_one(),
            }
        }
    }

    /// Afterwards nothing is under way.
    pub fn settle(&mut self) {
        for _ in 0..4 {
            // A chain settles only while the HF chain acknowledges its statements.
            for chain in self.cluster.chains().into_iter().filter(|chain| *chain != HF) {
                self.cluster.deliver(chain, self.cluster.delivery(HF, chain, 0));
            }
            self.cluster.relay();
            self.cluster.pass(1_000);
        }
        self.cluster.relay();
    }

    /// By the ledgers, without those that are zero. A merchant's is right only once it is settled.
    pub fn balances(&self) -> BTreeMap<AccountId, i128> {
        let homes = [ONE, TWO, HF, NEW].into_iter();
        let issuers =
            homes.flat_map(|home| [BANK, OTHER].map(|it| AccountId::issuer(it, GBP, home)));
        let balance = |account: AccountId| {
            let of = |ledger: &Ledger| match account.class() {
                AccountClass::Hf => ledger.merchant(&account).map(|it| it.balance),
                _ => ledger.account(&account).map(|it| it.balance),
            };
            let parts = self.cluster.ledgers.values().filter_map(of);
            (account, parts.map(|it| it.to_signed().unwrap()).sum())
        };
        let all = issuers.chain(self.users.iter().chain(&self.shops).copied());
        all.map(balance).filter(|(_, balance)| *balance != 0).collect()
    }

    pub fn pay(
        &mut self,
        debit: AccountId,
        credit: AccountId,
        amount: u128,
        terms: Option<Terms>,
    ) -> Receipt {
        let payment = self.payment(debit, credit, amount);
        self.send(payment, terms)
    }

    fn payment(&mut self, debit: AccountId, credit: AccountId, amount: u128) -> Payment {
        let references =
            [Reference::default(), Reference::from_text("order 7").unwrap(), Reference([0xfe; 16])];
        let (id, kind) = (self.cluster.id(), PaymentKind::between(debit, credit));
        let (amount, reference) = (Amount::new(amount), self.pick(&references));
        Payment { id, kind, debit, credit, amount, asset: GBP, reference }
    }

    /// Follows a moved account once.
    fn send(&mut self, payment: Payment, terms: Option<Terms>) -> Receipt {
        let user =
            [payment.debit, payment.credit].into_iter().find(|it| it.class() == AccountClass::User);
        let chain = user.map_or(HF, |user| self.chain_of(user));
        let ends_hold = terms.as_ref().is_some_and(|it| it.purpose.named_hold().is_some());
        let by = if ends_hold { payment.credit } else { payment.debit }.institution();
        self.sent.push((payment, terms.clone()));
        let receipt = self.cluster.pay((chain, by), (&payment).into(), terms.clone());
        match receipt.detail() {
            Detail::MovedTo(next, _) => self.cluster.pay((next, by), (&payment).into(), terms),
            _ => receipt,
        }
    }

    fn pay_shop(&mut self, user: AccountId, shop: AccountId, amount: u128) {
        let payment = self.payment(user, shop, amount);
        let merchant = self.shops.iter().copied().find(|it| *it != shop).unwrap();
        let legs = vec![Leg { merchant, amount: Amount::new(3) }];
        let hold = Purpose::Hold { duration_ms: 86_400_000 };
        let purpose = self.pick(&[Purpose::Plain, hold, Purpose::Split(legs.clone())]);
        let key = self.pick(&[None, Some(CallerKey::new(&payment.id.to_string(), 3_600_000))]);
        let document = self.pick(&[None, decode_exact(&[0xab; 32]).ok()]);
        let code = self.send(payment, Some(Terms { document, ..Terms::new(key, purpose) })).code;
        let part = Payment { amount: Amount::new(amount / 3), ..payment };
        if code == OutcomeCode::Held {
            let split = Purpose::SplitCapture(Box::new(SplitCapture { hold: payment.id, legs }));
            let ends = [(payment, Purpose::Void(payment.id)), (part, Purpose::Capture(payment.id))];
            self.sequels.extend(ends.into_iter().chain([(part, split)]));
        } else if let Some(block) = self.cluster.blocks[&self.chain_of(user)].last() {
            let (header, certificate) =
                (block.header.clone(), self.cluster.certificate(block.header.chain));
            let proof = OutcomeProof::from_block(
                header,
                Vec::new(),
                certificate,
                &block.body,
                &block.outcomes,
                0,
            );
            let refund = Payment { kind: PaymentKind::Refund, debit: shop, credit: user, ..part };
            let terms = |original| Box::new(RefundTerms { refunded_before: None, original });
            let original = proof.and_then(OutcomeProof::into_payment);
            self.sequels.extend(original.map(|it| (refund, Purpose::Refund(terms(it)))));
        }
    }

    fn continue_one(&mut self) {
        if let Some((payment, purpose)) = self.sequels.pop() {
            let payment = Payment { id: self.cluster.id(), ..payment };
            self.send(payment, Some(Terms::new(None, purpose)));
        }
    }

    fn repeat_one(&mut self) {
        let back = self.below(self.sent.len().min(6));
        let (payment, terms) = self.sent[self.sent.len() - 1 - back].clone();
        self.send(payment, terms);
    }

    /// With an issuer, or on the HF chain.
    fn pay_on_the_side(&mut self, user: AccountId, shop: AccountId) {
        let home = self.cluster.genesis.routes.chain_of(user.slot().unwrap());
        let (own, hf) =
            (AccountId::issuer(user.institution(), GBP, home), AccountId::issuer(BANK, GBP, HF));
        let pairs =
            [(user, own), (own, user), (hf, shop), (shop, hf), (self.shops[0], self.shops[1])];
        let (debit, credit) = self.pick(&pairs);
        self.pay(debit, credit, 11, None);
    }

    fn send_rubbish(&mut self, user: AccountId, shop: AccountId) {
        let payment =
            Payment { asset: AssetId::new(u32::MAX), ..self.payment(user, shop, u128::MAX) };
        let malformed: PaymentRecord = decode_exact(&[0xff; PaymentRecord::BYTES]).unwrap();
        for record in [malformed, (&payment).into()] {
            self.cluster.pay((ONE, BANK), record, None);
        }
    }

    /// A chain does not look at the messages that it has, so this relay forges them.
    fn carry_one(&mut self) {
        let busy = self.cluster.busy_channels();
        if busy.is_empty() {
            return;
        }
        let ((from, to), repeated) = (self.pick(&busy), self.pick(&[0, 1, 3]));
        let first_new = self.cluster.delivery(from, to, 0).first_sequence;
        let mut delivery = self.cluster.delivery(from, to, repeated);
        let mirrored = |message: &Message| match message {
            Message::Transfer(it) => {
                let id = it.payment.parse().unwrap().id;
                Some(Message::TransferOutcome(TransferOutcome { id, code: OutcomeCode::Committed }))
            }
            Message::TransferOutcome(it) => {
                let (payment, _) = self.sent.iter().find(|(payment, _)| payment.id == it.id)?;
                Some(Message::Transfer(Transfer { payment: payment.into() }))
            }
            _ => None,
        };
        let known = usize::try_from(first_new - delivery.first_sequence).unwrap();
        let (known, new) = delivery.messages.split_at_mut(known);
        known.iter_mut().zip(new.iter().filter_map(mirrored)).for_each(|(old, lie)| *old = lie);
        self.cluster.deliver(to, delivery);
    }

    fn chain_of(&self, user: AccountId) -> ChainId {
        self.cluster.ledgers[&HF].routes().chain_of(user.slot().unwrap())
    }

    fn below(&mut self, limit: usize) -> usize {
        self.random.1 += 1;
        usize::try_from(Domain::Content.hash_value(&self.random).short() % limit as u128).unwrap()
    }

    fn pick<T: Clone>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())].clone()
    }
}
