//! The money of a transaction. Each leg must be covered in its turn: by a balance, an earlier leg or a loan.

use std::collections::BTreeMap;

use tributary_chain::AccountStatus;
use tributary_chain::terms::Funding;
use tributary_types::OutcomeCode::{
    AmountOverflow, DebitAccountClosed, FloatTooLow, InsufficientFunds,
};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, PaymentId};

use super::{Leg, charged_back, is_held};
use crate::model::chain::{Chain, Refused};
use crate::model::recalls::GRANTS_ONLY;

#[derive(Default)]
pub(super) struct Funds {
    /// The parties in the order in which they first appear, then the other lenders.
    purses: Vec<Purse>,
    /// By the place of their legs.
    pub(super) loans: BTreeMap<usize, Payment>,
}

/// What the legs so far mean for one account.
#[derive(Clone, Copy)]
pub(super) struct Purse {
    pub(super) id: AccountId,
    received: u128,
    /// With fees, and without held money.
    paid: u128,
    borrowed: u128,
    /// What a proxy must have at the start.
    pub(super) need: u128,
    /// Whether all that it pays asks for credit.
    on_credit: bool,
}

impl Funds {
    pub(super) fn drawn_floats(&self) -> impl Iterator<Item = &Purse> {
        self.purses.iter().filter(|it| it.need > 0)
    }

    pub(super) fn loans_by_debtor(&self) -> impl Iterator<Item = &Payment> {
        self.purses
            .iter()
            .flat_map(|purse| self.loans.values().filter(move |it| it.credit == purse.id))
    }

    fn purse(&mut self, id: AccountId) -> &mut Purse {
        let place = self.purses.iter().take_while(|it| it.id != id).count();
        if place == self.purses.len() {
            self.purses.push(Purse {
                id,
                received: 0,
                paid: 0,
                borrowed: 0,
                need: 0,
                on_credit: true,
            });
        }
        &mut self.purses[place]
    }
}

impl Chain {
    /// A payer's fees are due with its last leg.
    pub(super) fn find_funds(
        &mut self,
        id: PaymentId,
        legs: &[Leg],
        fees: &[Payment],
    ) -> Result<Funds, Refused> {
        let mut funds = Funds::default();
        for party in legs.iter().flat_map(|(leg, _)| [leg.debit, leg.credit]) {
            funds.purse(party);
        }
        for (place, &(leg, funding)) in legs.iter().enumerate() {
            let is_last =
                legs[place + 1..].iter().all(|it| it.0.debit != leg.debit || is_held(it.1));
            let own_fees = fees.iter().filter(|it| is_last && it.debit == leg.debit);
            let need = own_fees.chain([&leg]).map(|it| it.amount.get()).sum();
            if !is_held(funding)
                && let Err(short) = self.draw(funds.purse(leg.debit), need, funding)
            {
                if funding != Funding::Credit {
                    return Err(short);
                }
                self.check_open_borrower(leg.debit)?;
                let number = u16::try_from(legs.len() + funds.loans.len()).expect("legs are few");
                let loan = self
                    .cover_by_loan(funds.purse(leg.debit), id.leg(number), &leg)
                    .ok_or(short)?;
                if !loan.amount.is_zero() {
                    self.draw(funds.purse(loan.debit), loan.amount.get(), Funding::Balance)
                        .or(Err(short))?;
                    funds.loans.insert(place, loan);
                }
            }
            funds.purse(leg.credit).received += leg.amount.get();
        }
        Ok(funds)
    }

    /// The amount counts as paid even if the account lacks it. A proxy is checked later, and under an order it
    /// cannot pass on what it receives.
    fn draw(&self, purse: &mut Purse, amount: u128, funding: Funding) -> Result<(), Refused> {
        let Purse { id, received, paid, borrowed, .. } = *purse;
        purse.paid += amount;
        purse.on_credit &= funding == Funding::Credit;
        if let Some(proxy) = self.proxies.get(&id) {
            let usable = if proxy.float == GRANTS_ONLY { 0 } else { received };
            purse.need = purse.need.max(purse.paid.saturating_sub(usable));
            return Ok(());
        }
        let money = self.unblocked(id, self.own_money(id) + received - paid);
        let detail = money.saturating_sub(self.debt(id) + borrowed);
        if amount <= detail { Ok(()) } else { Err(Refused { code: InsufficientFunds, detail }) }
    }

    fn check_open_borrower(&self, id: AccountId) -> Result<(), Refused> {
        let is_closed = self.holder(id).is_some_and(|it| it.status == AccountStatus::Closed);
        if is_closed { Err(DebitAccountClosed.into()) } else { Ok(()) }
    }

    /// Lends the payer of `leg` what it has drawn beyond its money.
    fn cover_by_loan(
        &mut self,
        debtor: &mut Purse,
        id: PaymentId,
        leg: &Payment,
    ) -> Option<Payment> {
        let amount = debtor.paid.saturating_sub(self.own_money(leg.debit) + debtor.received);
        let loan = self.loan_for(id, leg.debit, amount, self.debt(leg.debit) + debtor.borrowed)?;
        debtor.received += amount;
        debtor.borrowed += amount;
        if amount > 0 {
            self.parties_with(&loan, charged_back(leg)).ok()?;
            self.may_lend(&loan).then_some(())?;
        }
        Some(loan)
    }

    /// Every account must have room for its income. All proxies that have too little make their claims,
    /// unless another order has taken one with a lower id.
    pub(super) fn check_purses(&mut self, funds: &Funds, fees: &[Payment]) -> Result<(), Refused> {
        let mut income: BTreeMap<_, _> =
            funds.purses.iter().map(|it| (it.id, it.received)).collect();
        fees.iter().for_each(|fee| *income.entry(fee.credit).or_default() += fee.amount.get());
        if income.iter().any(|(id, sum)| self.holder(*id).is_some_and(|it| it.room < *sum)) {
            return Err(AmountOverflow.into());
        }
        let is_short = |it: &&Purse| {
            let proxy = &self.proxies[&it.id];
            !proxy.waiting.is_empty()
                || proxy.totals.balance() < it.need
                || self.lacks_grant(it.id, it.need, it.on_credit)
        };
        let short: Vec<_> = funds.drawn_floats().filter(is_short).collect();
        let exhausted = short.iter().find(|it| self.is_exhausted(it.id, it.need, it.on_credit));
        let detail = exhausted.map_or(0, |it| it.id.get());
        let is_taken = |it: &Purse| self.is_taken(it.id, it.need, it.on_credit);
        let waits = |it: &Purse| short.iter().any(|other| other.id < it.id && is_taken(other));
        let asking: Vec<_> = short.iter().filter(|it| is_taken(it) || !waits(it)).collect();
        asking.iter().for_each(|it| self.claim(it.id, it.need, it.on_credit));
        exhausted.filter(|it| it.on_credit).map_or(Ok(()), |it| self.check_open_borrower(it.id))?;
        if short.is_empty() { Ok(()) } else { Err(Refused { code: FloatTooLow, detail }) }
    }
}
