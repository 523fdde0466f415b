//! The checks of both sides of a payment that accounts, proxies and merchants have in common.

use tributary_chain::AccountStatus;
use tributary_types::{AssetId, OutcomeCode};

use crate::refusal::Refusal;

/// The properties of one side of a payment that the checks need.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Party {
    pub(crate) asset: AssetId,
    pub(crate) status: AccountStatus,
    /// A closed HF account may still pay out what it holds.
    pub(crate) pays_when_closed: bool,
}

/// Checks that both sides hold the asset, and that neither is frozen or closed.
pub(crate) fn check_parties(asset: AssetId, debit: Party, credit: Party) -> Result<(), Refusal> {
    if debit.asset != asset || credit.asset != asset {
        return Err(OutcomeCode::AssetMismatch.into());
    }
    check_debit(debit)?;
    check_credit(credit)
}

/// Checks that the debit side may pay. Its asset was checked before.
pub(crate) fn check_debit(party: Party) -> Result<(), Refusal> {
    match party.status {
        AccountStatus::Open => Ok(()),
        AccountStatus::Closed if party.pays_when_closed => Ok(()),
        AccountStatus::Frozen => Err(OutcomeCode::DebitAccountFrozen.into()),
        AccountStatus::Closed => Err(OutcomeCode::DebitAccountClosed.into()),
    }
}

/// Checks that the credit side may be paid. Its asset was checked before.
pub(crate) fn check_credit(party: Party) -> Result<(), Refusal> {
    match party.status {
        AccountStatus::Open => Ok(()),
        AccountStatus::Frozen => Err(OutcomeCode::CreditAccountFrozen.into()),
        AccountStatus::Closed => Err(OutcomeCode::CreditAccountClosed.into()),
    }
}
