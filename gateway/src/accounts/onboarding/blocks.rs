//! The fields by which a reply about an account tells of regulators' orders and of its debt.

use serde::Serialize;
use tributary_client::{AccountId, Amount};
use tributary_reports::{Blocked, CreditSummary};
use utoipa::ToSchema;

use crate::access::caller::Caller;

#[derive(Default, Serialize, ToSchema)]
pub struct Blocks {
    /// A regulator has blocked the whole account, so it is `frozen` also after you reopen it. Present
    /// while any order is in force, but not for a merchant's key.
    #[serde(skip_serializing_if = "Option::is_none")]
    is_blocked: Option<bool>,
    /// With `is_blocked`: the account can pay only what it has above this.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    blocked_amount: Option<Amount>,
    /// What it owes on its credit line. `null` if the router is too old to tell.
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    debt: Option<Amount>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    credit_line: Option<CreditLine>,
}

#[derive(Serialize, ToSchema)]
pub struct CreditLine {
    /// The merchant that pays the loans and gets the repayments.
    #[schema(value_type = String)]
    lender: AccountId,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    limit: Amount,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    debt: Amount,
    /// The sum of all write-offs.
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    written_off: Amount,
}

impl From<CreditSummary> for CreditLine {
    fn from(CreditSummary { lender, limit, debt, written_off }: CreditSummary) -> Self {
        Self { lender, limit, debt, written_off }
    }
}

impl Blocks {
    pub(crate) fn of(caller: &Caller, blocked: Blocked) -> Self {
        let shows_orders = !blocked.is_nothing() && caller.key().rights.merchant().is_none();
        Self {
            is_blocked: shows_orders.then_some(blocked.orders.is_blocked),
            blocked_amount: shows_orders.then_some(blocked.orders.amount),
            debt: blocked.debt(),
            credit_line: blocked.credit.map(CreditLine::from),
        }
    }
}
