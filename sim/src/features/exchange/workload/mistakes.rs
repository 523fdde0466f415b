//! Exchanges with a mistake, accidental or malicious.

use tributary_chain::quote::QUOTE_MS_MAX;
use tributary_chain::terms::{Purpose, Terms};
use tributary_routing::routing_account;
use tributary_types::payment::Payment;
use tributary_types::{Amount, Hash, PaymentKind, PaymentRecord};

use super::Wish;
use super::dealers::{FLOAT_PENCE_MAX, signing_key, traveller};
use crate::cluster::{other_institution, strangers_key};
use crate::context::Context;
use crate::orders::Order;
use crate::workload::Workload;
use crate::workload::customers::ledger_of;
use crate::workload::terms::parts;

impl Workload {
    /// The quotes of any earlier exchange under a new id, and without its key. Its customer may have moved since.
    pub(super) fn quote_again(&mut self, context: &mut Context) -> Option<Order> {
        let all = context.orders.exchanges();
        let earlier =
            *if self.prng.below(3) == 0 { self.mostly_recent(all) } else { self.prng.pick(all) }?;
        let (payment, terms) = parts(context.orders.get(earlier)?)?;
        let payment = Payment { id: self.id(context), ..payment };
        Some(self.order_with(context, &payment, Terms::new(None, terms.purpose)))
    }

    /// As a front-end repeats an exchange whose outcome it does not know. The dealers may be others.
    pub(super) fn same_key_new_quotes(&mut self, context: &mut Context) -> Option<Order> {
        let newest =
            context.orders.exchanges().iter().rev().filter_map(|it| context.orders.get(*it));
        let (_, earlier) = parts(newest.filter(|it| it.has_key()).nth(self.prng.index(6))?)?;
        let exchange = earlier.purpose.exchange()?;
        let (first, last) = (exchange.quotes.first()?.quote, exchange.quotes.last()?.quote);
        let (assets, sent) = ([first.takes.asset, last.gives.asset], first.takes.amount);
        let wish = Wish { payer: first.payer, payee: first.payee, assets, sent };
        let (payment, terms) = self.exchange_for(wish, exchange.refund.clone(), context)?;
        Some(self.order_with(context, &payment, Terms::new(earlier.key, terms.purpose)))
    }

    pub(super) fn mistake_in_exchange(&mut self, context: &mut Context) -> Option<Order> {
        let (mut wish, mistake) = (self.some_wish(context)?, self.prng.below(16));
        if mistake == 0 {
            wish.sent = self.pence(1_000, 1_000_000);
        }
        let (mut payment, mut terms) = self.exchange_for(wish, None, context)?;
        let Purpose::Exchange(exchange) = &mut terms.purpose else { return None };
        let (now, signed) = (context.true_time(), exchange.quotes.last_mut()?);
        let (mut quote, mut cluster) = (signed.quote, context.cluster.hash);
        let mut key = signing_key(&quote, &mut self.prng, context);
        match mistake {
            1 | 2 => quote.expires = now.minus_ms(500).plus_ms(self.prng.below(600)),
            3 => quote.expires = now.plus_ms(QUOTE_MS_MAX + self.prng.below(60_000)),
            4 => key = strangers_key(0),
            5 => cluster = Hash::ZERO,
            6 | 7 => quote.payer = self.customer_with(wish.assets[0], context)?,
            8 => quote.payee = self.customer_with(wish.assets[1], context)?,
            9 => quote.takes.amount = self.pence(0, 3),
            10 => quote.gives = quote.takes,
            11 | 12 => quote.gives.amount = self.pence(FLOAT_PENCE_MAX / 2, FLOAT_PENCE_MAX * 2),
            _ => {}
        }
        *signed = quote.signed(&cluster, &key);
        if mistake == 13 {
            signed.quote.gives.amount = Amount::new(quote.gives.amount.get() + 1);
        }
        payment = exchange.submitted(payment.id, payment.reference).unwrap_or(payment);
        if mistake == 14 {
            payment.amount = Amount::new(payment.amount.get() + 1);
        }
        let order = self.order_with(context, &payment, terms);
        let institution =
            if mistake == 15 { other_institution(order.institution) } else { order.institution };
        Some(Order { institution, ..order })
    }

    /// A refund goes to another customer than the one who has paid. Some change the proved first leg to fit.
    pub(super) fn refund_with_wrong_ends(&mut self, context: &mut Context) -> Option<Order> {
        let (mut wish, mut refund) = self.some_refund(context)?;
        wish.payee = self.customer_with(wish.assets[1], context)?;
        if self.prng.below(2) == 0 {
            let first = Payment { debit: wish.payee, ..refund.original.first.parse().ok()? };
            refund.original.first = PaymentRecord::from(&first);
        }
        let (payment, terms) = self.exchange_for(wish, Some(refund), context)?;
        Some(self.order_with(context, &payment, terms))
    }

    /// A dealer pays out more than its float. An exchange on that chain follows while the payout waits.
    pub(super) fn exchange_behind_payout(&mut self, context: &mut Context) -> Option<Order> {
        let wish = self.some_wish(context)?;
        let (payment, terms) = self.exchange_for(wish, None, context)?;
        let gives = terms.purpose.exchange()?.quotes.first()?.quote.gives;
        let ledger = ledger_of(routing_account(wish.payer, wish.payee), context)?;
        let ranges = context.cluster.genesis.routes.user_ranges().iter();
        let payee = ranges
            .filter_map(|it| traveller(gives.asset, it))
            .find(|it| ledger.account(it).is_some())?;
        let payout =
            self.payment(context, PaymentKind::Payout, gives.account, payee, FLOAT_PENCE_MAX * 2);
        self.planned.push_front(self.order_with(context, &payment, terms));
        Some(self.order(context, &Payment { asset: gives.asset, ..payout }))
    }
}
