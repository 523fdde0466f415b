//! Cancellations: a final refusal that the sender asks for, so that no copy of a payment executes later.
//!
//! [`crate::execute::entry`] has found id, key and alias unused, and stores the refusal under the first two.
//! No owner's signature, approval, proof or quote is checked: it may be the very reason to cancel, and
//! the sender could have withheld the payment anyway.

use tributary_chain::terms::Terms;
use tributary_types::{AccountId, Amount, OutcomeCode, PaymentKind, Receipt};

use super::transactions::{checked_legs, sponsored_party};
use super::{KeptKey, KeyScope};
use crate::execute::payment::PaymentContext;
use crate::ledger::Ledger;
use crate::limits::GROUP_ROWS_MAX;
use crate::refusal::{Refusal, ensure};

impl Ledger {
    /// Returns the refusal, and stores it under the alias. `own` is the entry that the key will get.
    #[cold]
    pub(crate) fn cancel_payment(
        &mut self,
        context: &PaymentContext<'_>,
        terms: &Terms,
        cause: u16,
        own: Option<KeptKey>,
    ) -> Result<Receipt, Refusal> {
        let sponsored = self.check_cancellation(context, terms)?;
        // A suspended member may cancel too.
        if sponsored.institution() != context.institution {
            self.core.check_sponsor_or_successor(context.institution, sponsored)?;
        }
        let code = OutcomeCode::RegistryConflict;
        let alias = terms.key.and_then(|key| key.alias.filter(|alias| *alias != key.hash));
        if let Some((alias, own)) = alias.zip(own) {
            // Both rows must leave the reserve for the keys of migrating slots free.
            ensure(self.core.terms.keys.can_take(GROUP_ROWS_MAX + 2), OutcomeCode::TooManyKeys)?;
            let tag = self.core.tag_of(&KeyScope::of(context, terms, alias));
            let content = terms.content_under(Some(alias), context.record).short();
            self.core.terms.keys.insert(KeptKey { tag, content, code, ..own });
        }
        Ok(Receipt::refused(code, Amount::new(cause.into())))
    }

    /// Only the chain that would execute the payment cancels it. Returns the account for which the sender must act.
    fn check_cancellation(
        &self,
        context: &PaymentContext<'_>,
        terms: &Terms,
    ) -> Result<AccountId, Refusal> {
        let (payment, core) = (context.payment, &self.core);
        if let Some(transaction) = terms.purpose.transaction() {
            // Else anybody could give another's record a final refusal, on any chain.
            checked_legs(payment, transaction)?;
            core.check_home(transaction.account)?;
            return Ok(sponsored_party(&transaction.legs[transaction.submitted()]));
        }
        self.chain_state.check_movement(core, payment)?;
        let payer = terms.parties(payment).0;
        let (sponsored, fits_purpose) = match terms.purpose.named_hold() {
            Some(id) => (core.party_to_end_hold(context, id), payment.kind == PaymentKind::Payment),
            // The record of a merchant's exchange debits the last dealer.
            None => (payer, payer == payment.debit || payment.debit.is_merchant()),
        };
        ensure(fits_purpose, OutcomeCode::KindMismatch)?;
        Ok(sponsored)
    }
}
