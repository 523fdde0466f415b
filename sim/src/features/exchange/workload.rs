//! Exchanges through one to three dealers, to merchants and to customers of any chain, and their refunds.

mod dealers;
mod mistakes;

use tributary_chain::quote::{Quote, QuoteSide, SignedQuote};
use tributary_chain::terms::{ExchangeRefund, ExchangeTerms, Purpose, Terms};
use tributary_routing::routing_account;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, AssetId};

use self::dealers::{ASSETS, SPONSORS, dealer, shop, signing_key, traveller};
use crate::context::Context;
use crate::features::compliance::workload::in_force;
use crate::orders::Order;
use crate::runtime::prng::Chance;
use crate::workload::customers::ledger_of;
use crate::workload::{OrderKind, Workload, asset_of, reference};

/// Most quotes last so long that they pay after any fault.
const QUOTE_MS: [u64; 4] = [1_500, 20_000, 60_000, 3_000_000];
const PENCE_MAX: u64 = 60;
/// How many wishes are tried to find one with a payee that moves.
const DRAWS_MAX: usize = 20;
/// A party in pounds or euros is one of all other orders, which freeze it and give it an owner.
const USUAL_ACCOUNT: Chance = Chance::percent(40);
const KEYED: Chance = Chance::percent(35);
/// In a run with policies, a customer states a maximum fee. With the same chance it brings an approval.
const FOR_POLICIES: Chance = Chance::percent(30);

const KINDS: [OrderKind; 8] = [
    (25, Workload::exchange_to_moving_payee),
    (40, Workload::new_exchange),
    (18, Workload::refund_exchange),
    (12, Workload::quote_again),
    (5, Workload::same_key_new_quotes),
    (20, Workload::mistake_in_exchange),
    (3, Workload::refund_with_wrong_ends),
    (3, Workload::exchange_behind_payout),
];

/// What a payer asks dealers for.
#[derive(Debug, Clone, Copy)]
struct Wish {
    payer: AccountId,
    payee: AccountId,
    /// The payer's and the payee's.
    assets: [AssetId; 2],
    sent: Amount,
}

impl Workload {
    pub(crate) fn draw_exchange(&mut self, context: &mut Context) -> Option<Order> {
        self.draw_from(&KINDS, context)
    }

    fn new_exchange(&mut self, context: &mut Context) -> Option<Order> {
        let wish = self.some_wish(context)?;
        let (payment, terms) = self.exchange_for(wish, None, context)?;
        Some(self.order_with(context, &payment, terms))
    }

    /// The payee's slot is in a step of a move, so the last leg may have to follow it.
    fn exchange_to_moving_payee(&mut self, context: &mut Context) -> Option<Order> {
        let slots = context.growth.shape.as_ref()?.step.as_ref()?.group.slots;
        let mut drawn = (0..DRAWS_MAX).filter_map(|_| self.some_wish(context));
        let wish = drawn.find(|it| {
            it.payer.is_user() && slots.has_user(it.payee) && !slots.has_user(it.payer)
        })?;
        let (payment, terms) = self.exchange_for(wish, None, context)?;
        Some(self.order_with(context, &payment, terms))
    }

    fn refund_exchange(&mut self, context: &mut Context) -> Option<Order> {
        let (wish, refund) = self.some_refund(context)?;
        let (payment, terms) = self.exchange_for(wish, Some(refund), context)?;
        Some(self.order_with(context, &payment, terms))
    }

    /// Also of an exchange that a merchant has paid, which cannot be refunded.
    fn some_refund(&mut self, context: &Context) -> Option<(Wish, ExchangeRefund)> {
        let proof = self.mostly_recent(&context.archive.exchanges)?.exchange_proof()?;
        let (first, last) = (proof.first.payment, proof.last.payment);
        let (assets, sent) = ([last.asset, first.asset], self.part_of(last.amount));
        let refunded_before = (self.prng.below(6) == 0).then_some(Amount::ZERO);
        let wish = Wish { payer: last.credit, payee: first.debit, assets, sent };
        Some((wish, ExchangeRefund { refunded_before, original: proof.into_ends() }))
    }

    fn some_wish(&mut self, context: &Context) -> Option<Wish> {
        // Policies and clearing are mostly about pounds.
        let from = self.prng.index(ASSETS.len() + 1) % ASSETS.len();
        let to = (from + 1 + self.prng.index(ASSETS.len() - 1)) % ASSETS.len();
        let mut assets = [ASSETS[from], ASSETS[to]];
        assets.rotate_left(self.prng.index(2));
        let (payer, payee) = match self.prng.below(8) {
            0 => (self.merchant_with(assets[0])?, self.customer_with(assets[1], context)?),
            1..4 => (self.customer_with(assets[0], context)?, self.merchant_with(assets[1])?),
            _ => (self.customer_with(assets[0], context)?, self.customer_with(assets[1], context)?),
        };
        Some(Wish { payer, payee, assets, sent: self.pence(1, PENCE_MAX) })
    }

    fn customer_with(&mut self, asset: AssetId, context: &Context) -> Option<AccountId> {
        let range = self.prng.pick(context.cluster.genesis.routes.user_ranges())?;
        let usual = self.directory.some_user_with(asset, range.chain, &mut self.prng);
        let usual = usual.filter(|it| asset_of(*it) == asset && self.prng.happens(USUAL_ACCOUNT));
        usual.or_else(|| traveller(asset, range))
    }

    fn merchant_with(&mut self, asset: AssetId) -> Option<AccountId> {
        let (usual, _) = self.directory.some_merchant(&mut self.prng)?;
        let is_usual = asset_of(usual) == asset && self.prng.happens(USUAL_ACCOUNT);
        if is_usual { Some(usual) } else { Some(shop(asset)?.0) }
    }

    /// The record and the terms. `None` until the customer's chain has heard of dealers, and so has the rules.
    fn exchange_for(
        &mut self,
        wish: Wish,
        refund: Option<ExchangeRefund>,
        context: &Context,
    ) -> Option<(Payment, Terms)> {
        let ledger = ledger_of(routing_account(wish.payer, wish.payee), context)?;
        if in_force(ledger).dealers.is_empty() {
            return None;
        }
        let quotes =
            self.quotes_for(wish, context)?.into_iter().map(|it| self.sign_quote(it, context));
        let exchange = ExchangeTerms { quotes: quotes.collect(), refund };
        let id = self.id(context);
        let payment = exchange.submitted(id, reference(id))?;
        let key = self.prng.happens(KEYED).then(|| self.key());
        let mut terms = Terms::new(key, Purpose::Exchange(Box::new(exchange)));
        if context.scenario.policies && wish.payer.is_user() {
            terms.fee_max = self.prng.happens(FOR_POLICIES).then(|| self.pence(0, 10));
            if self.prng.happens(FOR_POLICIES) {
                self.approve(&payment, &mut terms, payment.debit.institution(), context)?;
            }
        }
        Some((payment, terms))
    }

    fn quotes_for(&mut self, wish: Wish, context: &Context) -> Option<Vec<Quote>> {
        let Wish { payer, payee, assets: [from, to], sent: mut amount } = wish;
        let mut path = vec![from];
        path.extend(
            ASSETS.into_iter().filter(|it| !wish.assets.contains(it) && self.prng.below(3) == 0),
        );
        path.push(to);
        let (mut quotes, expires) =
            (Vec::new(), context.true_time().plus_ms(*self.prng.pick(&QUOTE_MS)?));
        for pair in path.windows(2) {
            let sponsor = *self.prng.pick(&SPONSORS)?;
            let side = |asset, amount| {
                Some(QuoteSide { account: dealer(asset, sponsor)?.0, asset, amount })
            };
            let takes = side(pair[0], amount)?;
            amount = self.pence(1, PENCE_MAX);
            let gives = side(pair[1], amount)?;
            quotes.push(Quote { nonce: self.prng.bits(), payer, payee, takes, gives, expires });
        }
        Some(quotes)
    }

    fn sign_quote(&mut self, quote: Quote, context: &Context) -> SignedQuote {
        quote.signed(&context.cluster.hash, &signing_key(&quote, &mut self.prng, context))
    }
}
