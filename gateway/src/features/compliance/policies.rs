//! What policies mean for a payment, as the API and the pages show it.
//!
//! A merchant's key gets none of it. The name of a rule tells how much an account has or has spent, so it
//! needs the scope `read` or `compliance`.

mod recorded;
pub(crate) mod watch;

use serde::{Deserialize, Serialize};
use tributary_client::compliance::{NamedRule, PolicyId};
use tributary_client::{AccountId, AccountName, Amount, PaymentId};
use utoipa::ToSchema;

pub use self::recorded::{PaidFees, PaymentPolicies};

/// `institution` is yours. The policies of the `cluster` bind the accounts of every institution.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum PolicyOwner {
    #[default]
    Institution,
    Cluster,
}

#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct AppliedPolicy {
    #[schema(value_type = String)]
    pub policy: AccountName,
    pub owner: PolicyOwner,
    pub version: u32,
}

#[derive(Debug, Clone, Serialize, ToSchema)]
#[schema(as = PolicyRule)]
pub struct Rule {
    #[schema(value_type = String)]
    pub policy: AccountName,
    pub owner: PolicyOwner,
    pub version: u32,
    pub name: String,
}

/// A payment of its own, which its merchant can refund.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct Fee {
    #[schema(value_type = String, format = "uuid")]
    pub id: PaymentId,
    #[schema(value_type = String)]
    pub payee: AccountId,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    pub amount: Amount,
}

impl PolicyOwner {
    pub const fn of(policy: PolicyId) -> Self {
        if policy.owner.is_some() { Self::Institution } else { Self::Cluster }
    }
}

impl From<(PolicyId, u32)> for AppliedPolicy {
    fn from((policy, version): (PolicyId, u32)) -> Self {
        Self { policy: policy.name, owner: PolicyOwner::of(policy), version }
    }
}

impl From<NamedRule> for Rule {
    fn from(NamedRule { policy, version, name, .. }: NamedRule) -> Self {
        let (owner, name) = (PolicyOwner::of(policy), name.to_string());
        Self { policy: policy.name, owner, version, name }
    }
}
