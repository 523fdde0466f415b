//! An escrow is a hold whose captures and voids need k of n keys.
//!
//! The keys are in a row beside the hold. It exists only while the hold is in the same chain's table.

use std::cell::OnceCell;

use tributary_chain::terms::Escrow;
use tributary_types::{
    AccountId, InstitutionId, OutcomeCode, PaymentId, PublicKey, TimeMs, canonical,
};

use super::{Hold, Holds};
use crate::collections::expiring::Entry;
use crate::execute::payment::PaymentContext;
use crate::ledger::Ledger;
use crate::limits::{ESCROWS_MAX, ESCROWS_OF_INSTITUTION_MAX};
use crate::refusal::{Refusal, ensure};
use crate::state::Core;

/// The keys that have approved one request. They are verified at most once.
pub(crate) type Approvers = OnceCell<Vec<PublicKey>>;

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct EscrowRow {
    pub(super) payer: AccountId,
    pub(super) hold: PaymentId,
    pub(super) escrow: Escrow,
}

canonical!(EscrowRow { payer: AccountId, hold: PaymentId, escrow: Escrow });

/// A row never expires. It goes with its hold.
impl Entry for EscrowRow {
    type Key = (u128, u128);
    const COUNT_MAX: usize = Hold::COUNT_MAX;

    fn key(&self) -> Self::Key {
        (self.payer.get(), self.hold.get())
    }

    fn time(&self) -> TimeMs {
        TimeMs::new(u64::MAX)
    }

    fn institution(&self) -> InstitutionId {
        self.payer.institution()
    }
}

impl Holds {
    /// Removes a hold. Returns its escrow, if it has one.
    pub(super) fn remove(&mut self, hold: &Hold) -> Option<Escrow> {
        self.table.remove(hold.key());
        if self.escrows.len() == 0 {
            return None;
        }
        self.escrows.remove(hold.key()).map(|row| row.escrow)
    }

    pub(super) fn are_escrows_valid(&self) -> bool {
        self.escrows.iter().all(|row| {
            self.table.get(row.key()).is_some() && row.escrow.signers.validate_form().is_ok()
        })
    }
}

impl Core {
    pub(crate) fn escrow_of(&self, hold: &Hold) -> Option<&Escrow> {
        let escrows = &self.terms.holds.escrows;
        if escrows.len() == 0 { None } else { escrows.get(hold.key()).map(|row| &row.escrow) }
    }

    pub(crate) fn is_escrow(&self, payer: AccountId, hold: PaymentId) -> bool {
        let escrows = &self.terms.holds.escrows;
        escrows.len() > 0 && escrows.get((payer.get(), hold.get())).is_some()
    }

    pub(super) fn check_new_escrow(
        &self,
        payer: AccountId,
        escrow: &Escrow,
    ) -> Result<(), Refusal> {
        ensure(escrow.signers.reset_delay_ms.is_none(), OutcomeCode::Malformed)?;
        escrow.signers.validate()?;
        let escrows = &self.terms.holds.escrows;
        let has_room = escrows.has_room(payer.institution(), ESCROWS_OF_INSTITUTION_MAX);
        ensure(has_room && escrows.len() < ESCROWS_MAX, OutcomeCode::LimitReached)
    }

    /// Checks that the request has the document and the signatures that the hold's escrow names.
    pub(crate) fn check_escrow(
        &self,
        context: &PaymentContext<'_>,
        hold: &Hold,
        time: TimeMs,
        approvers: &Approvers,
    ) -> Result<(), Refusal> {
        let Some(escrow) = self.escrow_of(hold) else { return Ok(()) };
        let has_document = context.terms.is_some_and(|(terms, _)| escrow.accepts_document(terms));
        ensure(has_document, OutcomeCode::ApprovalMissing)?;
        let keys = approvers.get_or_init(|| self.approvers(context, time));
        ensure(escrow.signers.are_met_by(keys), OutcomeCode::ApprovalMissing)
    }

    /// The account for which the sender of a capture or void must act.
    ///
    /// Only the merchant's side ends a plain hold early. Else it would guarantee nothing. The keys
    /// decide about an escrow, so either side may submit their decision.
    pub(crate) fn party_to_end_hold(
        &self,
        context: &PaymentContext<'_>,
        id: PaymentId,
    ) -> AccountId {
        let (payment, sender) = (context.payment, context.institution);
        if !self.rules.version.has_escrows
            || sender == payment.credit.institution()
            || self.check_sponsor_or_successor(sender, payment.credit).is_ok()
        {
            return payment.credit;
        }
        let may_be_escrow = match self.terms.holds.table.get((payment.debit.get(), id.get())) {
            Some(hold) => self.escrow_of(hold).is_some(),
            // The payer's side must get a final answer after the end too.
            None => context.terms.is_some_and(|(terms, _)| terms.approval.is_some()),
        };
        if may_be_escrow { payment.debit } else { payment.credit }
    }
}

impl Ledger {
    /// `None` for a plain hold, and once the hold has ended.
    #[must_use]
    pub fn escrow(&self, payer: AccountId, id: PaymentId) -> Option<(Hold, Escrow)> {
        let hold = self.hold(payer, id)?;
        Some((hold, self.core.escrow_of(&hold)?.clone()))
    }
}
