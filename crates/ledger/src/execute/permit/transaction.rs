//! Checks and books the legs of a transaction, on both kinds of chain.
//!
//! ```text
//! parties → owners → policies → funds and loans → totals → floats → headroom → book
//! ```
//!
//! On the HF chain, [`Row::Proxy`] stands for a row of the merchants.

mod funds;

use std::borrow::Cow;

use tributary_chain::terms::{Funding, TransactionTerms};
use tributary_types::payment::Payment;
use tributary_types::{Amount, Link, OutcomeCode, PaymentId, PaymentKind, Position, Receipt};

use self::funds::Purse;
use super::book::post_legs;
use super::hf::HfPermit;
use super::{Row, Rows, TOKEN};
use crate::execute::block::Block;
use crate::execute::payment::PaymentContext;
use crate::features::compliance::TransactionWrites;
use crate::ledger::ChainState;
use crate::refusal::Refusal;
use crate::state::Core;
use crate::state::id_window::Fingerprint;
use crate::terms::Hold;

/// Proves that all legs have passed their checks.
#[must_use = "the legs have left their holds and taken their headroom, so they must be booked"]
pub(crate) struct TransactionPermit {
    id: PaymentId,
    /// Links each requested leg to the transaction.
    detail: Amount,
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
        terms: &TransactionTerms,
        legs: &[Payment],
        holds: &[(Hold, Amount)],
    ) -> Result<TransactionPermit, Refusal> {
        let Payment { id, kind, .. } = *context.payment;
        let link = if terms.reversal.is_some() { Link::ReversalIn(id) } else { Link::PartOf(id) };
        let mut permit = TransactionPermit {
            id,
            detail: link.to_detail(),
            pays_issuer: kind == PaymentKind::Redeem,
            purses: Vec::with_capacity(legs.len() + 1),
            postings: Vec::with_capacity(legs.len()),
            writes: TransactionWrites::default(),
        };
        for (leg, requested) in legs.iter().zip(&terms.legs) {
            let posting = permit.posting(self, core, leg, Some(requested.funding))?;
            permit.postings.push(posting);
        }
        permit.check_owners(core, context)?;
        // A hold has passed the policies, and has reserved its headroom.
        let mut unheld = Cow::Borrowed(legs);
        if !holds.is_empty() {
            let others = permit.postings.iter().filter(|it| !it.is_held());
            unheld = Cow::Owned(others.map(|it| it.payment).collect::<Vec<_>>());
        }
        let has_policies = !core.compliance.policies().is_empty();
        if has_policies {
            let outcomes = terms.further_legs() + 1;
            permit.writes =
                self.transaction_policies(TOKEN, core, block, context, &unheld, outcomes)?;
        }
        permit.check_funds(self, core)?;
        if has_policies && !permit.pays_issuer {
            // A loan counts as received. Else a loan and a write-off would pass the payee's limits.
            for borrower in permit.purses.iter().filter(|it| it.borrowed > 0) {
                let all = permit.postings.iter().map(|it| it.payment);
                let income: Vec<_> = all.filter(|it| it.credit == borrower.id).collect();
                self.income_policies(TOKEN, core, block, context, &income, &mut permit.writes)?;
            }
        }
        permit.check_totals(self, core)?;
        if let Self::User(user) = self {
            permit.check_floats(user, core)?;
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
        let TransactionPermit { id, detail, pays_issuer, purses, postings, writes } = permit;
        let legs = postings.iter().enumerate().map(|(index, it)| match it.funding {
            Some(_) => (index, &it.payment, detail),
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
        core.check_parties(leg, Some(self.purses[payer].party), Some(self.purses[payee].party))?;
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
