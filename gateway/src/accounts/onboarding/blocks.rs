//! The fields by which a reply about an account tells of regulators' orders.

use serde::Serialize;
use tributary_client::Amount;
use tributary_reports::Blocked;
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
}

impl Blocks {
    pub(crate) fn of(caller: &Caller, blocked: Blocked) -> Self {
        if blocked.is_nothing() || caller.key().rights.merchant().is_some() {
            return Self::default();
        }
        Self { is_blocked: Some(blocked.0.is_blocked), blocked_amount: Some(blocked.0.amount) }
    }
}
