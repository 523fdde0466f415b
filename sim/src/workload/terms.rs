//! Orders with terms: keys, refunds of payments, holds, captures, voids, splits and transactions.

mod cancellations;
mod corrections;
mod credit;
mod escrows;
mod mistakes;
mod sealing;
mod transactions;

use std::sync::Arc;

use tributary_chain::record::DocumentFingerprint;
use tributary_chain::terms::{
    CallerKey, Funding, Leg, ProvedPayment, Purpose, RefundTerms, Terms, owner_message,
};
use tributary_routing::route_account;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, Detail, Domain, PaymentKind, PaymentRecord};

pub(super) use self::transactions::has_version_9;
use super::{ORDER_KINDS, OrderKind, Workload, asset_of};
use crate::archive::{Archive, ArchivedPayment};
use crate::cluster::BANK;
use crate::context::Context;
use crate::orders::{Item, Order};
use crate::runtime::prng::Chance;

/// Longest time of the holds that end within a run.
pub const SHORT_HOLD_MS_MAX: u64 = 4_000;
/// Time of the others.
pub(crate) const LONG_HOLD_MS: u64 = 86_400_000;
const KEY_MS_MAX: u64 = 40_000;
/// A refund, hold, capture, void or split has a key.
const KEYED: Chance = Chance::percent(25);
const WITH_ALIAS: Chance = Chance::percent(50);
/// An order is repeated with the alias as its key, and the key as its alias.
const OTHER_SPELLING: Chance = Chance::percent(35);
/// An order with terms is placed although its chain has old rules.
const TOO_EARLY: Chance = Chance::percent(5);

const TERMS_KINDS: [OrderKind; 15] = [
    (30, Workload::with_key),
    (20, Workload::same_key),
    (44, Workload::refund_payment),
    (36, Workload::hold),
    (28, Workload::capture),
    (8, Workload::void),
    (8, Workload::spend_held_money),
    (20, Workload::split),
    (6, Workload::same_key_other_content),
    (8, Workload::refund_unpaid),
    (8, Workload::refund_with_forged_proof),
    (14, Workload::mistake_with_terms),
    (2, Workload::terms_changed_after_signing),
    (1, Workload::wrong_rules_change),
    (4, Workload::open_refund_and_close),
];

impl Workload {
    pub(super) fn draw_with_terms(&mut self, context: &mut Context) -> Option<Order> {
        let order = self.draw_from(&TERMS_KINDS, context)?;
        if order.awaits_upgrade(&context.archive) {
            self.prng.happens(TOO_EARLY).then_some(())?;
            context.trace.count("rules: terms ordered before the upgrade");
        }
        Some(order)
    }

    /// Any payment, right or wrong, with a key.
    fn with_key(&mut self, context: &mut Context) -> Option<Order> {
        let payment = self.draw_from(&ORDER_KINDS, context)?.payment()?;
        let document = self.document(context, &payment);
        let terms = Terms { document, ..Terms::new(Some(self.key()), Purpose::Plain) };
        Some(self.order_with(context, &payment, terms))
    }

    /// An order of any front-end again, mostly under a new id.
    fn same_key(&mut self, context: &mut Context) -> Option<Order> {
        let (mut payment, mut terms) = self.earlier_with_key(context)?;
        if self.prng.below(4) > 0 {
            payment.id = self.id(context);
            terms.key.as_mut()?.keep_ms = self.prng.below(KEY_MS_MAX);
        }
        Some(self.order_with(context, &payment, terms))
    }

    fn refund_payment(&mut self, context: &mut Context) -> Option<Order> {
        if context.scenario.last_rules >= 9 && self.prng.below(4) == 0 {
            return self.correction(context);
        }
        let Archive { paid, lost, .. } = &context.archive;
        let paid = match !lost.is_empty() && self.prng.below(2) == 0 {
            true => {
                context.trace.count("restore: refund of a lost payment");
                self.prng.pick(lost)?
            }
            false => self.mostly_recent(paid)?,
        };
        let paid = transfer_to_return(context, &paid.payment).unwrap_or(paid);
        Some(self.refund_of(context, &paid.payment, paid.proof()?))
    }

    pub(super) fn refund_of(
        &mut self,
        context: &Context,
        paid: &Payment,
        original: ProvedPayment,
    ) -> Order {
        let refund = Payment {
            id: self.id(context),
            kind: if paid.kind == PaymentKind::Transfer { paid.kind } else { PaymentKind::Refund },
            debit: paid.credit,
            credit: paid.debit,
            amount: self.part_of(paid.amount),
            ..*paid
        };
        let refunded_before = match self.prng.below(8) {
            0 | 1 => Some(Amount::ZERO),
            2 => Some(Amount::new(paid.amount.get() / 2)),
            _ => None,
        };
        let purpose = Purpose::Refund(Box::new(RefundTerms { refunded_before, original }));
        self.order_for(context, &refund, purpose)
    }

    /// Some short holds take about all of the payer's money.
    pub(crate) fn hold(&mut self, context: &mut Context) -> Option<Order> {
        let mut payment = self.pay_merchant(context)?.payment()?;
        let mut duration_ms = self.prng.between(1, SHORT_HOLD_MS_MAX);
        match self.prng.below(10) {
            0 | 1 => duration_ms = LONG_HOLD_MS,
            2..=4 => payment.amount = self.pence(700, 1_000),
            _ => {}
        }
        let purpose = self.purpose_of_hold(context, &payment, duration_ms);
        Some(self.order_for(context, &payment, purpose))
    }

    fn capture(&mut self, context: &mut Context) -> Option<Order> {
        let hold = self.some_hold(context)?;
        let payment = Payment { id: self.id(context), amount: self.part_of(hold.amount), ..hold };
        let purpose = Purpose::capture(hold.id, self.legs_of_capture(context, &payment));
        self.order_on_hold(context, &payment, purpose)
    }

    /// Half of the captures have legs, once their chain takes them. Some of those go to any institution.
    fn legs_of_capture(&self, context: &Context, capture: &Payment) -> Vec<Leg> {
        let [_, kind, pence, ..] = *Domain::Order.hash_value(&capture.id).as_bytes();
        if kind % 2 == 1 || context.archive.version(self.chain_of(context, capture)) < 8 {
            return Vec::new();
        }
        let amount = Amount::new(u128::from(pence % 4 + 1));
        let mut legs = Vec::new();
        for (merchant, _) in self.directory.merchants() {
            let fits = merchant != capture.credit && asset_of(merchant) == capture.asset;
            if fits && (merchant.has_sponsor_of(capture.credit) || kind.is_multiple_of(8)) {
                legs.push(Leg { merchant, amount });
            }
        }
        legs
    }

    fn void(&mut self, context: &mut Context) -> Option<Order> {
        let hold = self.some_hold(context)?;
        let payment = Payment { id: self.id(context), ..hold };
        self.order_on_hold(context, &payment, Purpose::Void(hold.id))
    }

    /// The payer of a hold spends about all of its money, or more, in another way.
    fn spend_held_money(&mut self, context: &mut Context) -> Option<Order> {
        let hold = self.some_hold(context)?;
        let (home, other) =
            (self.chain_of(context, &hold), self.directory.some_chain(&mut self.prng)?);
        let (kind, credit) = match self.prng.below(4) {
            0 => (PaymentKind::Payment, hold.credit),
            1 => (PaymentKind::Redeem, AccountId::issuer(BANK, hold.asset, home)),
            _ => (PaymentKind::Transfer, self.directory.some_user(other, &mut self.prng)?),
        };
        let pence = self.prng.between(700, 1_500);
        let payment = self.payment(context, kind, hold.debit, credit, pence);
        Some(self.order(context, &payment))
    }

    /// Mostly one whose time is not over.
    fn some_hold(&mut self, context: &Context) -> Option<Payment> {
        let (now, any) = (context.true_time(), self.prng.below(8) == 0);
        let lasts = |detail| matches!(detail, Detail::HeldUntil(until) if now < until);
        let mut drawn = (0..6).filter_map(|_| self.mostly_recent(&context.archive.holds));
        drawn.find(|hold| any || lasts(hold.receipt.detail())).map(|hold| hold.payment)
    }

    /// Some splits have legs that the payer can afford one by one, but not together.
    pub(crate) fn split(&mut self, context: &mut Context) -> Option<Order> {
        let payment = self.pay_merchant(context)?.payment()?;
        let most = if self.prng.below(8) == 0 { 900 } else { 30 };
        let mut legs = Vec::new();
        for (merchant, _) in self.directory.merchants() {
            let fits = merchant != payment.credit && asset_of(merchant) == payment.asset;
            if self.prng.happens(Chance::percent(if fits { 80 } else { 2 })) {
                legs.push(Leg { merchant, amount: self.pence(1, most) });
            }
        }
        Some(self.order_for(context, &payment, Purpose::Split(legs)))
    }

    pub(crate) fn order_for(
        &mut self,
        context: &Context,
        payment: &Payment,
        purpose: Purpose,
    ) -> Order {
        let key = self.prng.happens(KEYED).then(|| self.key());
        let document = self.document(context, payment);
        self.order_with(context, payment, Terms { document, ..Terms::new(key, purpose) })
    }

    /// One payment in four has a document, once its chain takes them.
    fn document(&self, context: &Context, payment: &Payment) -> Option<DocumentFingerprint> {
        let bytes = *Domain::Order.hash_value(&payment.id).as_bytes();
        let is_taken = context.archive.version(self.chain_of(context, payment)) >= 8;
        (is_taken && bytes[0].is_multiple_of(4)).then(|| DocumentFingerprint::from_bytes(bytes))
    }

    /// The order of the right institution, with the owner's signature if it needs one.
    pub(crate) fn order_with(&self, context: &Context, payment: &Payment, terms: Terms) -> Order {
        let record = PaymentRecord::from(payment);
        let mut chain = self.chain_of(context, payment);
        let (sponsored, owner) = match &terms.purpose {
            Purpose::Transaction(it) => {
                chain = route_account(it.account, &context.cluster.genesis.routes);
                let mut unheld =
                    it.legs.iter().filter(|leg| !matches!(leg.funding, Funding::Hold(_)));
                (it.sender(), unheld.find_map(|leg| self.directory.owner(leg.payer)))
            }
            Purpose::Capture(_) | Purpose::SplitCapture(_) | Purpose::Void(_) => {
                (payment.credit, None)
            }
            _ => (terms.parties(payment).0, self.directory.owner(payment.debit)),
        };
        let message = || owner_message(&context.cluster.hash, &record, Some(&terms));
        Order {
            item: Item::Pay(record, owner.map(|key| key.sign(&message()))),
            terms: Some(Arc::new(terms)),
            chain,
            institution: sponsored.institution(),
        }
    }

    /// One text is frequent, so that different payers use it.
    pub(crate) fn key(&mut self) -> CallerKey {
        let number = if self.prng.below(6) == 0 { 0 } else { self.prng.bits() };
        let key = CallerKey::new(&format!("order {number}"), self.prng.below(KEY_MS_MAX));
        CallerKey { alias: self.prng.happens(WITH_ALIAS).then_some(!key.hash), ..key }
    }

    /// Sometimes in the key's other spelling, whose hash is the complement of the first.
    fn earlier_with_key(&mut self, context: &Context) -> Option<(Payment, Terms)> {
        let earlier = *self.mostly_recent(context.orders.with_keys())?;
        let (payment, mut terms) = parts(context.orders.get(earlier)?)?;
        if let Some(key) = terms.key.as_mut().filter(|_| self.prng.happens(OTHER_SPELLING)) {
            (key.hash, key.alias) = (!key.hash, Some(key.hash));
        }
        Some((payment, terms))
    }

    /// Often all or half, so that parts sum to exactly the whole.
    pub(crate) fn part_of(&mut self, whole: Amount) -> Amount {
        match self.prng.below(5) {
            0 => whole,
            1 | 2 => Amount::new(whole.get() / 2),
            _ => self.pence(1, u64::try_from(whole.get()).unwrap_or(1) + 1),
        }
    }

    pub(crate) fn pence(&mut self, low: u64, high: u64) -> Amount {
        Amount::new(self.prng.between(low, high).into())
    }

    pub(crate) fn mostly_recent<'a, T>(&mut self, items: &'a [T]) -> Option<&'a T> {
        let last = *self.prng.pick(&[1, 3, 3, 10, usize::MAX])?;
        self.prng.pick(&items[items.len().saturating_sub(last)..])
    }
}

/// Once a chain takes returns, the refunds of one payment in four give way to those of a recent transfer. Its proof
/// can be of either chain.
fn transfer_to_return<'a>(context: &'a Context, instead: &Payment) -> Option<&'a ArchivedPayment> {
    let (archive, [turn, age, ..]) =
        (&context.archive, *Domain::Order.hash_value(&instead.id).as_bytes());
    if turn % 4 != 1 || archive.chain_ids().all(|chain| archive.version(chain) < 8) {
        return None;
    }
    let mut transfers = archive.others.iter().rev().filter(|it| {
        let is_of_users = it.payment.kind == PaymentKind::Transfer && it.payment.debit.is_user();
        is_of_users && it.receipt.code.is_committed()
    });
    transfers.nth(usize::from(age % 3))
}

pub(crate) fn parts(order: &Order) -> Option<(Payment, Terms)> {
    Some((order.payment()?, order.terms.as_deref()?.clone()))
}
