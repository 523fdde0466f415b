//! Which chain executes a payment or an operation.
//!
//! A payment runs on the chain of its user. That is the payer's chain. If a merchant or issuer
//! pays a user, it is the payee's chain. Payments between HF accounts and issuers run on the HF
//! chain. The ledger decides whether a payment is valid.

use thiserror::Error;
use tributary_types::payment::Payment;
use tributary_types::{AccountClass, AccountId, ChainId};

use crate::table::RouteTable;

/// Why no chain executes a payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum RouteError {
    /// The payer is a control account.
    #[error("debit: {0} is a control account, which takes part in no payment")]
    DebitControl(AccountId),
    /// The payee is a control account.
    #[error("credit: {0} is a control account, which takes part in no payment")]
    CreditControl(AccountId),
}

/// The chain that executes a payment.
///
/// # Errors
/// [`RouteError`] if payer or payee is a control account.
pub fn route(payment: &Payment, routes: &RouteTable) -> Result<ChainId, RouteError> {
    let (debit, credit) = (payment.debit, payment.credit);
    if debit.class() == AccountClass::Control {
        return Err(RouteError::DebitControl(debit));
    }
    if credit.class() == AccountClass::Control {
        return Err(RouteError::CreditControl(credit));
    }
    Ok(route_account(routing_account(debit, credit), routes))
}

/// The account whose chain executes a payment between these two.
#[must_use]
#[inline]
pub fn routing_account(debit: AccountId, credit: AccountId) -> AccountId {
    let has_no_user_slot = matches!(debit.class(), AccountClass::Hf | AccountClass::Issuer);
    if has_no_user_slot && credit.class() == AccountClass::User { credit } else { debit }
}

/// The chain of an account. Operations on the account run there. The slot determines the chain of a
/// user or HF account; for an HF account this is not the chain of a proxy. Issuer and control
/// accounts have their chain in their id.
#[must_use]
pub fn route_account(account: AccountId, routes: &RouteTable) -> ChainId {
    match account.slot() {
        Some(slot) if account.class() == AccountClass::Hf => routes.hf_chain_of(slot),
        Some(slot) => routes.chain_of(slot),
        None => ChainId::new(account.slot_field()),
    }
}
