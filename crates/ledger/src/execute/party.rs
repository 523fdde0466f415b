//! The one check of both parties of a payment, be they users, issuers, proxies or merchants.
//!
//! Every way to move or reserve money passes `Core::check_parties`: payments, holds, captures, each
//! leg of a split, a refund when it arrives and again when it has waited, and a transfer on both
//! its chains. A rule about who may pay whom therefore belongs here and nowhere else. Policies read
//! amounts and balances too, and have [a check of their own](crate::features::compliance).
//!
//! The return or rebooking of a withdrawal passes `Core::find_corrected` instead.

use tributary_chain::AccountStatus;
use tributary_chain::charter::Charter;
use tributary_types::payment::Payment;
use tributary_types::{AccountClass, AccountId, AssetId, OutcomeCode, PaymentKind};

use crate::collections::sums::Booked;
use crate::collections::table::Table;
use crate::execute::payment::RowHints;
use crate::refusal::Refusal;
use crate::state::Core;
use crate::state::account::Account;
use crate::state::merchant::Merchant;
use crate::state::proxy::Proxy;

/// What the check reads of one account, besides the account id in the payment.
#[derive(Debug, Clone, Copy)]
pub struct Party {
    pub asset: AssetId,
    pub status: AccountStatus,
}

impl Party {
    /// Without its sponsor's freeze. A regulator's block is checked apart.
    #[must_use]
    pub const fn unfrozen(self) -> Self {
        match self.status {
            AccountStatus::Frozen => Self { status: AccountStatus::Open, ..self },
            AccountStatus::Open | AccountStatus::Closed => self,
        }
    }
}

/// The rules that need only the payment and its accounts, so that a dry run can apply them too.
/// A side is `None` if the caller cannot see it, such as a user of another chain.
///
/// # Errors
/// In this order: `asset_mismatch`, a frozen or closed debit account, a frozen or closed credit
/// account.
#[inline(always)]
pub fn check_accounts(
    payment: &Payment,
    debit: Option<Party>,
    credit: Option<Party>,
) -> Result<(), OutcomeCode> {
    let has_other_asset = |party: Party| party.asset != payment.asset;
    if debit.is_some_and(has_other_asset) || credit.is_some_and(has_other_asset) {
        return Err(OutcomeCode::AssetMismatch);
    }
    match debit.map(|party| party.status) {
        None | Some(AccountStatus::Open) => {}
        Some(AccountStatus::Frozen) => return Err(OutcomeCode::DebitAccountFrozen),
        // A closed merchant can still give back or withdraw what it has.
        Some(AccountStatus::Closed) if payment.debit.class() == AccountClass::Hf => {}
        Some(AccountStatus::Closed) => return Err(OutcomeCode::DebitAccountClosed),
    }
    match credit.map(|party| party.status) {
        None | Some(AccountStatus::Open) => Ok(()),
        Some(AccountStatus::Frozen) => Err(OutcomeCode::CreditAccountFrozen),
        Some(AccountStatus::Closed) => Err(OutcomeCode::CreditAccountClosed),
    }
}

/// Only money that goes back reaches an inactive institution: refunds, and what is redeemed.
///
/// # Errors
/// The payee counts as frozen if its institution is suspended, and as closed if that has left.
#[inline(always)]
pub fn check_payee_is_active(
    payment: &Payment,
    charter: Option<&Charter>,
) -> Result<(), OutcomeCode> {
    let Some(charter) = charter else { return Ok(()) };
    let payee = payment.credit.institution();
    match payment.kind {
        PaymentKind::Refund | PaymentKind::Redeem => Ok(()),
        _ if charter.is_suspended(payee) => Err(OutcomeCode::CreditAccountFrozen),
        _ if charter.departure(payee).is_some() => Err(OutcomeCode::CreditAccountClosed),
        _ => Ok(()),
    }
}

impl Core {
    /// Checks that the debit account may pay the credit account. A side is `None` if it is on
    /// another chain. A rule that depends on this chain's state or version stands here.
    #[inline(always)]
    pub(crate) fn check_parties(
        &self,
        payment: &Payment,
        debit: Option<Party>,
        credit: Option<Party>,
    ) -> Result<(), Refusal> {
        check_accounts(payment, debit, credit)?;
        if !self.compliance.restrictions.are_none() {
            self.compliance.restrictions.check(payment)?;
        }
        Ok(check_payee_is_active(payment, self.governance.get().charter.as_ref())?)
    }

    /// As [`Core::find_parties`], for a correction. Any payee takes the money. Of the payer's freezes,
    /// only a regulator's block counts.
    pub(crate) fn find_corrected<D: PartyRow, C: PartyRow>(
        &self,
        payment: &Payment,
        payers: &Table<D>,
        payees: &Table<C>,
    ) -> Result<(u32, u32), Refusal> {
        let from = payers.debit_row(payment.debit, None)?;
        let to = payees.credit_row(payment.credit, None)?;
        let open = |party: Party| Party { status: AccountStatus::Open, ..party };
        let payer = payers.row(from).party().unfrozen();
        check_accounts(payment, Some(payer), Some(open(payees.row(to).party())))?;
        match payment.kind {
            PaymentKind::Redeem => self.compliance.restrictions.check(payment).map(|()| (from, to)),
            _ => Ok((from, to)),
        }
    }

    /// Finds both parties in their tables and checks them. Returns their row numbers.
    #[inline(always)]
    pub(crate) fn find_parties<D: PartyRow, C: PartyRow>(
        &self,
        payment: &Payment,
        row_hints: RowHints,
        payers: &Table<D>,
        payees: &Table<C>,
    ) -> Result<(u32, u32), Refusal> {
        let debit = payers.debit_row(payment.debit, row_hints.debit)?;
        let credit = payees.credit_row(payment.credit, row_hints.credit)?;
        let (payer, payee) = (payers.row(debit).party(), payees.row(credit).party());
        self.check_parties(payment, Some(payer), Some(payee))?;
        Ok((debit, credit))
    }
}

impl<R: PartyRow> Table<R> {
    /// The row number of a debit account. `row_hint` is the probable one.
    #[inline(always)]
    pub(crate) fn debit_row(&self, id: AccountId, row_hint: Option<u32>) -> Result<u32, Refusal> {
        match self.find_with_hint(id, row_hint) {
            Some(number) if self.row(number).is_party() => Ok(number),
            _ => Err(OutcomeCode::UnknownDebitAccount.into()),
        }
    }

    /// The row number of a credit account. `row_hint` is the probable one.
    #[inline(always)]
    pub(crate) fn credit_row(&self, id: AccountId, row_hint: Option<u32>) -> Result<u32, Refusal> {
        match self.find_with_hint(id, row_hint) {
            Some(number) if self.row(number).is_party() => Ok(number),
            _ => Err(OutcomeCode::UnknownCreditAccount.into()),
        }
    }
}

/// A row that can pay and be paid.
pub(crate) trait PartyRow: Booked {
    fn party(&self) -> Party;

    /// `false` if the row only reserves an id.
    fn is_party(&self) -> bool {
        true
    }
}

impl PartyRow for Account {
    fn party(&self) -> Party {
        Party { asset: self.asset, status: self.status }
    }

    fn is_party(&self) -> bool {
        !self.is_pointer()
    }
}

impl PartyRow for Proxy {
    fn party(&self) -> Party {
        Party { asset: self.asset, status: self.status }
    }
}

impl PartyRow for Merchant {
    fn party(&self) -> Party {
        Party { asset: self.asset, status: self.status }
    }
}
