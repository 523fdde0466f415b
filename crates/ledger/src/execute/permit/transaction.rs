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
use tributary_types::{Amount, Link, OutcomeCode, PaymentId, PaymentKind, Position, Receipt};

use self::funds::Purse;
use super::book::post_legs;
use super::hf::HfPermit;
use super::{Form, Row, Rows, TOKEN};
use crate::execute::block::Block;
use crate::execute::payment::PaymentContext;
use crate::features::compliance::{PolicyInput, TransactionWrites, sum_of};
use crate::ledger::ChainState;
use crate::refusal::Refusal;
use crate::state::Core;
use crate::state::id_window::Fingerprint;
use crate::terms::Hold;
use crate::user::UserChain;

/// Proves that all legs have passed their checks.
#[must_use = "the legs have left their holds and taken their headroom, so they must be booked"]
pub(crate) struct TransactionPermit {
    id: PaymentId,
    /// Links each requested leg to the transaction.
    link: Link,
    /// Whether its only leg gives a top-up back.
    pays_issuer: bool,
    /// One for each account.
    purses: Vec<Purse>,
    /// In the order of booking.
    postings: Vec<Posting>,
    writes: TransactionWrites,
}

/// A requested leg, or a loan for the next one.
#[derive(Clone, Copy)]
struct Posting {
    payment: Payment,
    /// Places among the purses.
    payer: usize,
    payee: usize,
    /// `None` for a loan.
    funding: Option<Funding>,
}

impl Posting {
    const fn is_held(&self) -> bool {
        matches!(self.funding, Some(Funding::Hold(_)))
    }
}

impl ChainState {
    /// `holds` are open, and cover the amounts beside them.
    ///
    /// # Errors
    /// [`Refusal`]. No money has moved, but a lack of headroom or float is recorded to request more.
    pub(crate) fn permit_transaction(
        &mut self,
        core: &mut Core,
        block: &Block,
        context: &PaymentContext<'_>,
        form: Form<'_>,
        legs: &[Payment],
        holds: &[(Hold, Amount)],
    ) -> Result<TransactionPermit, Refusal> {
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
            purses: Vec::with_capacity(legs.len() + 1),
            postings: Vec::with_capacity(legs.len()),
            writes: TransactionWrites::default(),
        };
        permit.add_legs(self, core, context, form, legs, holds.first().map(|it| &it.0))?;
        permit.check_owners(core, context)?;
        // A hold has passed the policies, and has reserved its headroom.
        let mut unheld = Cow::Borrowed(legs);
        if !holds.is_empty() {
            let others = permit.postings.iter().filter(|it| !it.is_held());
            unheld = Cow::Owned(others.map(|it| it.payment).collect::<Vec<_>>());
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
    pub(crate) fn book_transaction(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        permit: TransactionPermit,
        content: Fingerprint,
    ) -> Receipt {
        let TransactionPermit { id, link, pays_issuer, purses, postings, writes } = permit;
        // The legs of a capture keep their released link.
        let held =
            if let Link::LegOf(_) = link { link.to_detail() } else { Link::held_leg_detail(id) };
        let legs = postings.iter().enumerate().map(|(index, it)| match it.funding {
            Some(Funding::Hold(_)) => (index, &it.payment, held),
            Some(_) => (index, &it.payment, link.to_detail()),
            None => (index, &it.payment, Link::Loan(id).to_detail()),
        });
        let receipt = post_legs(core, block, (id, content), legs, |core, block, index, at| {
            let Posting { payment, payer, payee, .. } = &postings[index];
            self.post(core, block, (purses[*payer].row, purses[*payee].row), payment.amount, at)
        });
        if let Self::User(user) = self {
            user.write_for_transaction(TOKEN, core, block, writes);
            let spent = purses.iter().filter(|it| it.from_float > 0);
            user.spend_grants(core, block, spent.map(|it| (it.id, Amount::new(it.from_float))));
        }
        for Posting { payment, .. } in postings.iter().filter(|it| it.is_held()) {
            core.compliance.exclude_from_limits(payment.debit, payment.amount);
        }
        for borrower in purses.iter().filter(|it| it.borrowed > 0) {
            let borrowed = Amount::new(borrower.borrowed);
            if pays_issuer {
                core.compliance.leave_out_returned(borrower.id, borrowed);
            }
            core.add_debt(borrower.row.number(), borrower.id, borrowed, block.time);
        }
        receipt
    }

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

impl TransactionPermit {
    /// Checks the parties of all legs. In a split, they all draw on `hold` if there is one.
    fn add_legs(
        &mut self,
        chain: &ChainState,
        core: &Core,
        context: &PaymentContext<'_>,
        form: Form<'_>,
        legs: &[Payment],
        hold: Option<&Hold>,
    ) -> Result<(), Refusal> {
        if let Form::Split = form {
            let payer = Purse::find(chain, core, legs[0].debit, context.row_hints.debit);
            self.purses.push(payer.ok_or(OutcomeCode::UnknownDebitAccount)?);
        }
        for (place, leg) in legs.iter().enumerate() {
            let funding = match form {
                Form::General(terms) => terms.legs[place].funding,
                Form::Split => hold.map_or(Funding::Balance, |it| Funding::Hold(it.id)),
            };
            let posting = self.posting(chain, core, leg, Some(funding))?;
            if let (Form::Split, ChainState::User(user)) = (form, chain) {
                user.check_credit(core, self.purses[posting.payee].row, leg.amount)?;
            }
            self.postings.push(posting);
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
                let all = self.postings.iter().map(|it| it.payment);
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
    fn cover_sum(
        &mut self,
        user: &UserChain,
        core: &mut Core,
        block: &Block,
        context: &PaymentContext<'_>,
        legs: &[Payment],
    ) -> Result<(), Refusal> {
        let (own, payer) = (context.payment, self.purses[0].row.number());
        if self.postings[0].is_held() {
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

    /// Finds and checks both parties of a leg or loan.
    fn posting(
        &mut self,
        chain: &ChainState,
        core: &Core,
        leg: &Payment,
        funding: Option<Funding>,
    ) -> Result<Posting, Refusal> {
        let payer = self.purse(chain, core, leg.debit).ok_or(OutcomeCode::UnknownDebitAccount)?;
        let payee = self.purse(chain, core, leg.credit).ok_or(OutcomeCode::UnknownCreditAccount)?;
        // The bank has taken the top-up back already, so a freeze stops neither this leg nor its loan.
        if leg.kind == PaymentKind::Redeem {
            self.purses[payer].party = self.purses[payer].party.unfrozen();
        }
        let mut party = self.purses[payer].party;
        // A freeze would give the payer's institution a veto against the keys of an escrow.
        if matches!(funding, Some(Funding::Hold(id)) if core.is_escrow(leg.debit, id)) {
            party = party.unfrozen();
        }
        core.check_parties(leg, Some(party), Some(self.purses[payee].party))?;
        Ok(Posting { payment: *leg, payer, payee, funding })
    }

    fn check_owners(&self, core: &Core, context: &PaymentContext<'_>) -> Result<(), Refusal> {
        let (alone, mut verified) = (PaymentContext { is_signed_jointly: false, ..*context }, None);
        for posting in self.postings.iter().filter(|it| !it.is_held()) {
            let Row::Account(row) = self.purses[posting.payer].row else { continue };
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
