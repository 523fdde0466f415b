//! Checks and books the legs of a transaction, split or capture, all or none.
//!
//! ```text
//! parties → owners → cover → headroom → holds → book
//! ```
//!
//! The order within `cover` depends on the [`Form`], and is part of consensus:
//!
//! ```text
//! general: policies → funds and loans, leg by leg → totals → floats
//! split:   funds for the sum → policies, as for one payment; totals come with the parties
//! ```
//!
//! On the HF chain, [`Row::Proxy`] stands for a row of the merchants.

mod funds;

use std::borrow::Cow;

use tributary_chain::terms::Funding;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Amount, Link, OutcomeCode, PaymentId, PaymentKind, Position, Receipt,
};

use self::funds::Purse;
use super::book::BookedLegs;
use super::hf::HfPermit;
use super::{Form, Row, Rows, TOKEN};
use crate::execute::block::Block;
use crate::execute::party::{Party, PartyRow as _};
use crate::execute::payment::{PaymentContext, RowHints};
use crate::features::compliance::{PolicyInput, TransactionWrites, sum_of};
use crate::ledger::ChainState;
use crate::refusal::Refusal;
use crate::state::Core;
use crate::state::id_window::Fingerprint;
use crate::terms::Hold;
use crate::user::UserChain;

/// Proves that all legs have passed their checks.
#[must_use = "the legs have left their holds and taken their headroom, so they must be booked"]
pub(crate) struct TransactionPermit<'a> {
    id: PaymentId,
    /// Links each requested leg to the transaction.
    link: Link,
    /// Whether its only leg gives a top-up back.
    pays_issuer: bool,
    /// In the order of booking.
    postings: Vec<Posting<'a>>,
    /// One for each account, if the legs were covered one by one.
    purses: Vec<Purse>,
    /// In the order of booking.
    loans: Vec<Loan>,
    writes: TransactionWrites,
}

/// A requested leg.
#[derive(Clone, Copy)]
struct Posting<'a> {
    payment: &'a Payment,
    rows: Rows,
    is_held: bool,
    on_credit: bool,
}

struct Loan {
    /// The place of the posting that needs it, and is booked next.
    before: usize,
    payment: Payment,
    rows: Rows,
}

impl ChainState {
    /// `holds` are open, and cover the amounts beside them.
    ///
    /// # Errors
    /// [`Refusal`]. No money has moved, but a lack of headroom or float is recorded to request more.
    #[inline(always)]
    pub(crate) fn permit_transaction<'a>(
        &mut self,
        core: &mut Core,
        block: &Block,
        context: &PaymentContext<'_>,
        form: Form<'_>,
        legs: &'a [Payment],
        holds: &[(Hold, Amount)],
    ) -> Result<TransactionPermit<'a>, Refusal> {
        let Payment { id, kind, .. } = *context.payment;
        let link = match form {
            Form::General(terms) if terms.reversal.is_some() => Link::ReversalIn(id),
            Form::General(_) => Link::PartOf(id),
            Form::Split => Link::LegOf(id),
        };
        let mut permit = TransactionPermit {
            id,
            link,
            pays_issuer: kind == PaymentKind::Redeem,
            postings: Vec::with_capacity(legs.len()),
            purses: Vec::new(),
            loans: Vec::new(),
            writes: TransactionWrites::default(),
        };
        permit.add_legs(self, core, context, form, legs, holds.first().map(|it| &it.0))?;
        permit.check_owners(core, context)?;
        // A hold has passed the policies, and has reserved its headroom.
        let mut unheld = Cow::Borrowed(legs);
        if !holds.is_empty() {
            let others = permit.postings.iter().filter(|it| !it.is_held);
            unheld = Cow::Owned(others.map(|it| *it.payment).collect::<Vec<_>>());
        }
        match (form, self) {
            (Form::General(terms), chain) => {
                let outcomes = terms.further_legs() + 1;
                permit.cover_each(chain, core, block, context, &unheld, outcomes)?;
            }
            (Form::Split, Self::User(user)) => {
                permit.cover_sum(user, core, block, context, legs)?
            }
            (Form::Split, Self::Hf(_)) => return Err(OutcomeCode::WrongChain.into()),
        }
        permit.writes.fees().for_each(|fee| unheld.to_mut().push(*fee));
        core.check_headroom(&unheld)?;
        if permit.pays_issuer {
            core.take_headroom_and_supply(TOKEN, context.payment)?;
        } else {
            holds.iter().for_each(|(hold, amount)| core.release_hold(*hold, *amount));
            core.take_checked_headroom(TOKEN, legs);
        }
        Ok(permit)
    }

    /// Books the legs with their loans, then the fees. Returns the receipt of the submitted leg.
    #[inline(always)]
    pub(crate) fn book_transaction(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        permit: TransactionPermit<'_>,
        content: Fingerprint,
    ) -> Receipt {
        let TransactionPermit { id, link, pays_issuer, postings, purses, loans, writes } = permit;
        let unheld = link.to_detail();
        // The legs of a capture keep their released link.
        let held = if let Link::LegOf(_) = link { unheld } else { Link::held_leg_detail(id) };
        let mut booked = BookedLegs::new(id, content);
        for (place, leg) in postings.iter().enumerate() {
            if let Some(loan) = loans.iter().find(|it| it.before == place) {
                let at = booked.position(block, &loan.payment);
                let receipt = self.post(core, block, loan.rows, loan.payment.amount, at);
                let detail = Link::Loan(id).to_detail();
                booked.record(core, block, (&loan.payment, at), Receipt { detail, ..receipt });
            }
            let at = booked.position(block, leg.payment);
            let receipt = self.post(core, block, leg.rows, leg.payment.amount, at);
            let detail = if leg.is_held { held } else { unheld };
            booked.record(core, block, (leg.payment, at), Receipt { detail, ..receipt });
        }
        if let Self::User(user) = self {
            user.write_for_transaction(TOKEN, core, block, writes);
            let spent = purses.iter().filter(|it| it.from_float > 0);
            user.spend_grants(core, block, spent.map(|it| (it.id, Amount::new(it.from_float))));
        }
        for Posting { payment, .. } in postings.iter().filter(|it| it.is_held) {
            core.compliance.exclude_from_limits(payment.debit, payment.amount);
        }
        for borrower in purses.iter().filter(|it| it.borrowed > 0) {
            let borrowed = Amount::new(borrower.borrowed);
            if pays_issuer {
                core.compliance.leave_out_returned(borrower.id, borrowed);
            }
            core.add_debt(borrower.row.number(), borrower.id, borrowed, block.time);
        }
        booked.receipt()
    }

    /// `None` if the chain has no such account, or only a pointer. `hint` is its probable row.
    #[inline(always)]
    fn find_party(&self, core: &Core, id: AccountId, hint: Option<u32>) -> Option<(Row, Party)> {
        match self {
            _ if !id.is_merchant() => {
                let row = core.accounts.debit_row(id, hint).ok()?;
                Some((Row::Account(row), core.accounts.row(row).party()))
            }
            Self::Hf(hf) => {
                let row = hf.merchants.find(id)?;
                Some((Row::Proxy(row), hf.merchants.row(row).party()))
            }
            Self::User(user) => {
                let row = user.proxies.find_with_hint(id, hint)?;
                Some((Row::Proxy(row), user.proxies.row(row).party()))
            }
        }
    }

    #[inline(always)]
    fn post(
        &mut self,
        core: &mut Core,
        block: &Block,
        rows: Rows,
        amount: Amount,
        at: Position,
    ) -> Receipt {
        match self {
            Self::User(user) => user.post(core, block, rows, amount, at),
            Self::Hf(hf) => hf.book(core, HfPermit::for_leg(rows, amount, at)),
        }
    }
}

impl<'a> TransactionPermit<'a> {
    /// Checks the parties of all legs. In a split, they all draw on `hold` if there is one.
    #[inline(always)]
    fn add_legs(
        &mut self,
        chain: &ChainState,
        core: &Core,
        context: &PaymentContext<'_>,
        form: Form<'_>,
        legs: &'a [Payment],
        hold: Option<&Hold>,
    ) -> Result<(), Refusal> {
        let mut last_payer = None;
        for (place, leg) in legs.iter().enumerate() {
            let funding = match form {
                Form::General(terms) => terms.legs[place].funding,
                Form::Split => hold.map_or(Funding::Balance, |it| Funding::Hold(it.id)),
            };
            // Another leg's accounts may be in other tables.
            let hints = if leg.id == self.id { context.row_hints } else { RowHints::default() };
            let (from, mut payer) = match last_payer {
                Some((id, found)) if id == leg.debit => found,
                _ => (chain.find_party(core, leg.debit, hints.debit))
                    .ok_or(OutcomeCode::UnknownDebitAccount)?,
            };
            last_payer = Some((leg.debit, (from, payer)));
            let payee = chain.find_party(core, leg.credit, hints.credit);
            let (to, payee) = payee.ok_or(OutcomeCode::UnknownCreditAccount)?;
            // A freeze would give the payer's institution a veto against the keys of an escrow. Nor
            // does it stop the return of a top-up, which the bank has taken back already.
            if self.pays_issuer
                || matches!(funding, Funding::Hold(id) if core.is_escrow(leg.debit, id))
            {
                payer = payer.unfrozen();
            }
            core.check_parties(leg, Some(payer), Some(payee))?;
            if let (Form::Split, ChainState::User(user)) = (form, chain) {
                user.check_credit(core, to, leg.amount)?;
            }
            let (is_held, on_credit) =
                (matches!(funding, Funding::Hold(_)), funding == Funding::Credit);
            self.postings.push(Posting { payment: leg, rows: (from, to), is_held, on_credit });
        }
        Ok(())
    }

    /// `outcomes` counts all legs and possible loans.
    fn cover_each(
        &mut self,
        chain: &mut ChainState,
        core: &mut Core,
        block: &Block,
        context: &PaymentContext<'_>,
        unheld: &[Payment],
        outcomes: usize,
    ) -> Result<(), Refusal> {
        let has_policies = !core.compliance.policies().is_empty();
        if has_policies {
            self.writes =
                chain.transaction_policies(TOKEN, core, block, context, unheld, outcomes)?;
        }
        self.check_funds(chain, core)?;
        if has_policies && !self.pays_issuer {
            // A loan counts as received. Else a loan and a write-off would pass the payee's limits.
            for borrower in self.purses.iter().filter(|it| it.borrowed > 0) {
                let all = self.postings.iter().enumerate().flat_map(|(place, leg)| {
                    let loan = self.loans.iter().find(|it| it.before == place);
                    loan.map(|it| it.payment).into_iter().chain([*leg.payment])
                });
                let income: Vec<_> = all.filter(|it| it.credit == borrower.id).collect();
                chain.income_policies(TOKEN, core, block, context, &income, &mut self.writes)?;
            }
        }
        self.check_totals(chain, core)?;
        if let ChainState::User(user) = chain {
            self.check_floats(user, core)?;
        }
        Ok(())
    }

    /// The only payer receives and borrows nothing, so the checks of one payment cover all legs.
    #[inline(always)]
    fn cover_sum(
        &mut self,
        user: &UserChain,
        core: &mut Core,
        block: &Block,
        context: &PaymentContext<'_>,
        legs: &[Payment],
    ) -> Result<(), Refusal> {
        let (own, payer) = (context.payment, self.postings[0].rows.0.number());
        if self.postings[0].is_held {
            core.accounts.row(payer).debits_after(sum_of(legs))?;
            return if core.is_hold_paused(own) { Err(core.refuse_paused(own)) } else { Ok(()) };
        }
        core.debits_after(payer, sum_of(legs))?;
        let input = PolicyInput { legs, payer: Some(payer), payee: None };
        if !core.compliance.policies().is_empty()
            && let Some(writes) = user.payment_policies(TOKEN, core, block, context, input)?
        {
            self.writes = (*writes).into();
        }
        Ok(())
    }

    #[inline(always)]
    fn check_owners(&self, core: &Core, context: &PaymentContext<'_>) -> Result<(), Refusal> {
        let (alone, mut verified) = (PaymentContext { is_signed_jointly: false, ..*context }, None);
        for posting in self.postings.iter().filter(|it| !it.is_held) {
            let Row::Account(row) = posting.rows.0 else { continue };
            let payer = core.accounts.row(row);
            // A joint signature is that of one account's signers.
            let has_signed = context.is_signed_jointly && payer.id == context.payment.debit;
            if payer.owner.is_some() && payer.owner != verified && !has_signed {
                alone.check_owner(payer, core)?;
                verified = payer.owner;
            }
        }
        Ok(())
    }
}
