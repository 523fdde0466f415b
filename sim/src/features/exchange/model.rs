//! Exchanges: every leg is checked before the first one is debited, and no leg waits for money.

pub(crate) mod quotes;

use tributary_chain::terms::ExchangeTerms;
use tributary_types::OutcomeCode::{
    AmountOverflow, DealerUnavailable, FloatTooLow, IdReused, LimitReached, NoHeadroom,
    QuoteInvalid, UnknownCreditAccount, UnknownDebitAccount, WrongChain,
};
use tributary_types::payment::Payment;
use tributary_types::{ChainId, Link, OutcomeCode, PaymentKind, PaymentRecord, Position, Receipt};

use self::quotes::legs_of;
use crate::features::charter::model::Business;
use crate::model::chain::{Chain, NO_ENTRY, Refused, SignedPayment, moved};
use crate::model::ids::Content;
use crate::model::payments::check_available;
use crate::model::rules::TOTAL_MAX;
use crate::model::terms::linked;

/// A proxy takes part only while it can receive this much more.
const PROXY_ROOM_MIN: u128 = 1 << 112;
/// Most payments in transit to all chains together, once an exchange has joined them.
const IN_TRANSIT_MAX: usize = 16_384;

impl Chain {
    pub(crate) fn exchange(
        &mut self,
        signed: SignedPayment<'_>,
        terms: &ExchangeTerms,
    ) -> Result<Receipt, Refused> {
        let legs = self.check_path(signed, terms)?;
        let (first, last) = (legs[0], legs[legs.len() - 1]);
        let is_transfer = first.debit.is_user() && last.credit.is_user();
        let kind = if is_transfer { PaymentKind::Transfer } else { first.kind };
        let whole = Payment { kind, credit: last.credit, ..first };
        let used = self.check_quotes(signed, &terms.quotes)?;
        self.check_turn(&signed.payment)?;
        let sum =
            terms.refund.as_ref().map(|it| self.sum_after_exchange(&whole, it)).transpose()?;
        let peer = self.elsewhere(last.credit);
        self.check_ends(&whole, &last, peer)?;
        self.check_dealers(&legs)?;
        self.holder(first.debit).iter().try_for_each(|payer| self.check_owner(payer, signed))?;
        self.check_money(&legs, peer)?;
        let passed = self.check_exchange_policies(signed, &whole, &legs)?;
        self.check_headroom_of_legs(&whole, &legs)?;

        let link = Link::ExchangeOf(signed.payment.id);
        let receipt = linked(self.begin_leg(&signed.payment, peer, self.block.position()), link);
        for leg in legs.iter().filter(|it| **it != signed.payment) {
            let position = self.block.late_position();
            let begun = linked(self.begin_leg(leg, peer, position), link);
            self.ids.remember(leg.id, Content::Leg, begun.code, position);
            self.block.late.push((PaymentRecord::from(leg), begun));
        }
        peer.into_iter().for_each(|peer| self.ask_for_credit(peer, &legs));
        legs.iter().for_each(|leg| self.spend_grant(leg.debit, leg.amount.get()));
        used.into_iter().for_each(|key| self.keep_key(key, OutcomeCode::Committed));
        sum.into_iter().for_each(|sum| self.keep_sum(sum));
        match peer {
            Some(_) => self.open_charge(&first, passed),
            None => self.follow_policies(passed),
        }
        Ok(receipt)
    }

    fn check_path(
        &mut self,
        signed: SignedPayment<'_>,
        terms: &ExchangeTerms,
    ) -> Result<Vec<Payment>, Refused> {
        if self.is_hf() {
            return Err(WrongChain.into());
        }
        let own = &signed.payment;
        let Some(legs) = legs_of(own, terms) else {
            self.block.seen.push("exchange: refused, no path for the record");
            return Err(QuoteInvalid.into());
        };
        self.check_home(if own.debit.is_user() { own.debit } else { own.credit })?;
        self.check_sender(signed.batch.institution, legs[0].debit, Business::Existing)?;
        for leg in &legs {
            if self.check_asset(leg.asset).is_err() || leg.amount.get() > self.version().payment_max
            {
                return Err(QuoteInvalid.into());
            }
            if leg != own && self.ids.contains(leg.id) {
                return Err(IdReused.into());
            }
        }
        Ok(legs)
    }

    fn check_ends(
        &mut self,
        whole: &Payment,
        last: &Payment,
        peer: Option<ChainId>,
    ) -> Result<(), Refused> {
        let payer = self.holder(whole.debit).ok_or(UnknownDebitAccount)?;
        let payee = match peer {
            Some(_) => None,
            None => Some(self.holder(whole.credit).ok_or(UnknownCreditAccount)?),
        };
        self.check_parties(whole, Some(&payer), None)?;
        self.check_parties(&Payment { asset: last.asset, ..*whole }, None, payee.as_ref())
    }

    /// Also a refund is new money for a dealer, so its institution must be active.
    fn check_dealers(&mut self, legs: &[Payment]) -> Result<(), Refused> {
        for pair in legs.windows(2) {
            let (taken, given) = (Payment { kind: PaymentKind::Transfer, ..pair[0] }, pair[1]);
            let accounts = self.holder(taken.credit).zip(self.holder(given.debit));
            if accounts.is_none_or(|(takes, gives)| {
                self.check_parties(&taken, None, Some(&takes)).is_err()
                    || self.check_parties(&given, Some(&gives), None).is_err()
            }) {
                return self
                    .tally(Err((DealerUnavailable, "exchange: refused, dealer unavailable")));
            }
        }
        Ok(())
    }

    /// A proxy pays only if no refund waits for its money. All that have too little request their floats.
    fn check_money(&mut self, legs: &[Payment], peer: Option<ChainId>) -> Result<(), Refused> {
        let mut short = Vec::new();
        for leg in legs {
            let amount = leg.amount.get();
            let payer = self.holder(leg.debit).ok_or(UnknownDebitAccount)?;
            let mut is_full = peer.is_some_and(|peer| !self.may_owe(peer, leg.asset, amount));
            if let Some(proxy) = self.proxies.get(&leg.debit) {
                is_full |= payer.room < PROXY_ROOM_MIN;
                if proxy.totals.balance() < amount || self.lacks_grant(leg.debit, amount, false) {
                    short.push((leg, "exchange: refused, float too low"));
                } else if !proxy.waiting.is_empty() {
                    short.push((leg, "exchange: refused, refunds wait for the float"));
                }
            } else {
                check_available(&payer, amount)?;
                is_full |= self.accounts.get(&leg.debit).is_some_and(|it| it.credits > TOTAL_MAX);
            }
            let room = self.holder(leg.credit).map_or(0, |payee| payee.room);
            is_full |= match leg.credit.is_user() {
                true => peer.is_none() && room < amount,
                false => room < PROXY_ROOM_MIN,
            };
            if is_full {
                return Err(AmountOverflow.into());
            }
        }
        short.iter().for_each(|(leg, _)| self.claim(leg.debit, leg.amount.get(), false));
        if let Some((_, line)) = short.first() {
            return self.tally(Err((FloatTooLow, line)));
        }
        let in_transit = self.in_transit.values().flatten().count() + legs.len();
        let has_room = |peer| self.can_ask(peer, legs.len()) && in_transit <= IN_TRANSIT_MAX;
        if peer.is_none_or(has_room) { Ok(()) } else { Err(LimitReached.into()) }
    }

    fn check_headroom_of_legs(&mut self, whole: &Payment, legs: &[Payment]) -> Result<(), Refused> {
        let checked = legs.iter().try_for_each(|leg| match leg.debit == whole.debit {
            true => self.check_headroom(&[*leg], "exchange: no headroom, payer"),
            false => self.check_headroom(&[*leg], "exchange: no headroom, dealer"),
        });
        if checked.is_err_and(|it| it.code == NoHeadroom) {
            self.postpone(whole);
        }
        checked
    }

    /// If the payee is a customer of `peer`, the leg is only debited.
    fn begin_leg(&mut self, leg: &Payment, peer: Option<ChainId>, position: Position) -> Receipt {
        match peer {
            Some(_) => moved(
                OutcomeCode::InTransit,
                self.debit(leg.debit, leg.amount.get(), position),
                NO_ENTRY,
            ),
            None => self.move_money(leg, position),
        }
    }
}
