//! Orders that fill sealed pages, and that ask for what those have: many keys and references, old
//! keys again, and small refunds of old payments.

use tributary_chain::terms::{CallerKey, Purpose, RefundTerms, Terms};
use tributary_types::payment::Payment;
use tributary_types::{Amount, PaymentKind};

use super::parts;
use crate::context::Context;
use crate::orders::Order;
use crate::runtime::prng::Chance;
use crate::workload::{OrderKind, Workload};

const DAY_MS: u64 = 86_400_000;
/// The second and third are on both sides of the border between keys and references.
const LONG_KEYS_MS: [u64; 4] = [DAY_MS, DAY_MS / 24 * 25 - 1_000, DAY_MS / 24 * 25, 400 * DAY_MS];
/// A key is kept beyond the end of the run.
const LONG: Chance = Chance::percent(60);
/// A refund names one of the first payments of the run, so these get many sums.
const EARLY: Chance = Chance::percent(30);
const EARLY_PAYMENTS: usize = 12;

const SEALING_KINDS: [OrderKind; 3] =
    [(40, Workload::small_with_key), (20, Workload::old_key), (40, Workload::small_refund)];

impl Workload {
    pub(in crate::workload) fn draw_for_sealing(&mut self, context: &mut Context) -> Option<Order> {
        let order = self.draw_from(&SEALING_KINDS, context)?;
        (!order.awaits_upgrade(&context.archive)).then_some(order)
    }

    /// Without an alias, so that chains of version 7 take it too.
    fn small_with_key(&mut self, context: &mut Context) -> Option<Order> {
        let payment =
            Payment { amount: self.pence(2, 9), ..self.pay_merchant(context)?.payment()? };
        let mut key = CallerKey { alias: None, ..self.key() };
        if self.prng.happens(LONG) {
            key.keep_ms = *self.prng.pick(&LONG_KEYS_MS)?;
        }
        Some(self.order_with(context, &payment, Terms::new(Some(key), Purpose::Plain)))
    }

    /// Any order of the run with a key, under a new id. Some have another amount.
    fn old_key(&mut self, context: &mut Context) -> Option<Order> {
        let earlier = *self.prng.pick(context.orders.with_keys())?;
        let (mut payment, terms) = parts(context.orders.get(earlier)?)?;
        payment.id = self.id(context);
        if self.prng.below(8) == 0 {
            payment.amount = self.pence(1, 9);
        }
        Some(self.order_with(context, &payment, terms))
    }

    /// Some state a sum, which is mostly wrong: the refusal then shows the chain's sum.
    fn small_refund(&mut self, context: &mut Context) -> Option<Order> {
        let all = &context.archive.paid;
        let count =
            if self.prng.happens(EARLY) { all.len().min(EARLY_PAYMENTS) } else { all.len() };
        let paid = self.prng.pick(&all[..count])?;
        let refund = Payment {
            id: self.id(context),
            kind: PaymentKind::Refund,
            debit: paid.payment.credit,
            credit: paid.payment.debit,
            amount: self.pence(1, 2),
            ..paid.payment
        };
        let refunded_before = (self.prng.below(8) == 0).then_some(Amount::ZERO);
        let terms = RefundTerms { refunded_before, original: paid.proof()? };
        Some(self.order_for(context, &refund, Purpose::Refund(Box::new(terms))))
    }
}
