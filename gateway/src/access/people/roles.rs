//! A role is a name for some scopes.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use tributary_client::AccountId;

use super::PeopleError;
use crate::access::api_keys::{AmountLimits, Rights, Scope};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    Viewer,
    Support,
    Manager,
    Admin,
    Governor,
    Compliance,
}

/// What a person may do.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Grant {
    pub role: Role,
    /// With it, the role holds only for this merchant.
    pub merchant: Option<AccountId>,
    pub limits: AmountLimits,
}

impl Role {
    pub const ALL: [Self; 6] =
        [Self::Viewer, Self::Support, Self::Manager, Self::Admin, Self::Governor, Self::Compliance];

    #[must_use]
    pub const fn meaning(self) -> &'static str {
        self.row().1
    }

    const fn row(self) -> (&'static str, &'static str, &'static [Scope]) {
        use Scope::{Accounts, Alerts, Compliance, Govern, Pay, Read, Refund};
        match self {
            Self::Viewer => ("viewer", "reads", &[Read]),
            Self::Support => ("support", "reads and refunds", &[Read, Refund]),
            Self::Manager => ("manager", "also holds and accounts", &[Read, Refund, Pay, Accounts]),
            Self::Admin => ("admin", "also withdrawals and people", &Scope::ALL),
            Self::Governor => ("governor", "reads and votes", &[Read, Govern]),
            Self::Compliance => {
                ("compliance", "reads, and decides hits and alerts", &[Read, Compliance, Alerts])
            }
        }
    }
}

impl Grant {
    #[must_use]
    pub fn rights(&self) -> Rights {
        match self.merchant {
            Some(merchant) => Rights::of_merchant(merchant, self.role == Role::Support),
            None => Rights::Scopes(self.role.row().2.iter().copied().collect()),
        }
    }

    pub(super) fn checked_json(&self) -> Result<String, PeopleError> {
        if self.merchant.is_some() && !matches!(self.role, Role::Viewer | Role::Support) {
            return Err(PeopleError::Refused(
                "the roles for one merchant are viewer and support".to_owned(),
            ));
        }
        Ok(serde_json::json!(self).to_string())
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.row().0)
    }
}

impl FromStr for Role {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let found = Self::ALL.into_iter().find(|role| role.row().0 == text);
        found.ok_or("the roles are viewer, support, manager, admin, governor and compliance")
    }
}

impl fmt::Display for Grant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.role)?;
        self.merchant.iter().try_for_each(|merchant| write!(f, " of {merchant}"))?;
        self.limits.iter().try_for_each(|(currency, limit)| {
            write!(f, ", up to {limit} minor units of {currency}")
        })
    }
}
