//! The checks that all payments have in common.
//!
//! All checks come before any write, in a fixed order. The first failed check determines the
//! receipt's code.

use tributary_chain::terms::{Terms, owner_message};
use tributary_types::payment::Payment;
use tributary_types::{
    Amount, AssetId, InstitutionId, OutcomeCode, PaymentRecord, Position, PublicKey, Receipt,
    Signature, TimeMs,
};

use crate::execute::owners::SignatureResult;
use crate::refusal::Refusal;
use crate::state::Core;
use crate::state::account::Account;

/// A payment of a batch, and what its execution needs to know of the batch.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PaymentContext<'a> {
    pub(crate) payment: &'a Payment,
    pub(crate) record: &'a PaymentRecord,
    /// The probable row numbers of its accounts.
    pub(crate) row_hints: RowHints,
    /// The institution that signed the batch.
    pub(crate) institution: InstitutionId,
    pub(crate) owner_signature: Option<PaymentSignature<'a>>,
    /// The payment's terms, and the time until which the chain will keep their idempotency key.
    pub(crate) terms: Option<&'a (&'a Terms, Option<TimeMs>)>,
    /// Whether its terms have a valid joint signature, which takes the place of the owner's.
    pub(crate) is_signed_jointly: bool,
    /// The position that its outcome will have.
    pub(crate) position: Position,
}

/// The probable row numbers of both sides of a payment. [`crate::collections::table::Table::find_with_hint`]
/// checks them.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct RowHints {
    pub(crate) debit: Option<u32>,
    pub(crate) credit: Option<u32>,
}

/// An owner's signature over a payment, and the result if it was verified ahead.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PaymentSignature<'a> {
    pub(crate) signature: &'a Signature,
    /// The payment's terms, which the signature covers too.
    pub(crate) terms: Option<&'a Terms>,
    pub(crate) result: Option<SignatureResult>,
}

/// A receipt for moved money, with the links to the histories of both accounts.
pub(crate) const fn moved(
    code: OutcomeCode,
    previous_debit: Position,
    previous_credit: Position,
) -> Receipt {
    Receipt { code, replay: false, detail: Amount::ZERO, previous_debit, previous_credit }
}

impl PaymentContext<'_> {
    /// Checks that the asset exists and that the institution acts for the debit account.
    pub(crate) fn check_authority(&self, core: &Core) -> Result<(), Refusal> {
        core.check_asset(self.payment.asset)?;
        core.check_sponsor_or_successor(self.institution, self.payment.debit)
    }

    /// Checks the upper limit of one payment.
    pub(crate) fn check_amount(&self, core: &Core) -> Result<(), Refusal> {
        if self.payment.amount.get() > core.rules.version.payment_amount_max {
            return Err(OutcomeCode::AmountOverflow.into());
        }
        Ok(())
    }

    /// Checks the owner's signature if the debit account requires one.
    #[inline(always)]
    pub(crate) fn check_owner(&self, debit: &Account, core: &Core) -> Result<(), Refusal> {
        debit.owner.as_ref().map_or(Ok(()), |owner| self.check_signature(owner, core))
    }

    #[inline(never)]
    fn check_signature(&self, owner: &PublicKey, core: &Core) -> Result<(), Refusal> {
        if self.is_signed_jointly {
            return Ok(());
        }
        let missing = OutcomeCode::OwnerSignatureMissing;
        let PaymentSignature { signature, terms, result } = self.owner_signature.ok_or(missing)?;
        let holds = match result {
            Some(result) if result.key == *owner => result.holds,
            _ => owner.verifies(&owner_message(&core.rules.cluster, self.record, terms), signature),
        };
        if holds { Ok(()) } else { Err(OutcomeCode::OwnerSignatureInvalid.into()) }
    }
}

impl Core {
    pub(crate) fn check_asset(&self, asset: AssetId) -> Result<(), Refusal> {
        match self.registry.get().asset(asset) {
            Some(_) => Ok(()),
            None => Err(OutcomeCode::UnknownAsset.into()),
        }
    }
}
