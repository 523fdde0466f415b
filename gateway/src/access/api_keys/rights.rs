//! What a key or a person may do, and up to which amount.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use tributary_client::{AccountId, Amount, AssetCode};

/// A right of an institution's key. `Admin` includes `Accounts`, `Deposit` and `Withdraw`, and no
/// other includes another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Scope {
    /// Takes money from customers: payments, transfers, splits, holds.
    Pay,
    /// Takes money from merchants: refunds, payouts.
    Refund,
    Read,
    /// Opens accounts, and lets money enter and leave.
    Admin,
    /// Proposes and votes on the pages of a gateway that has a governing key.
    Govern,
    /// Gives the orders of a settlement agent: wires, closings and releases.
    Settle,
    /// Opens, changes, freezes and closes accounts.
    Accounts,
    /// Does the work of a compliance officer, such as deciding the hits of screening.
    Compliance,
    /// Reads and closes alerts.
    Alerts,
    /// Sends messages to other institutions, and lets a webhook answer theirs.
    Messages,
    /// Lets money enter: top-ups, and their reversals.
    Deposit,
    /// Requests, marks, returns and rebooks withdrawals.
    Withdraw,
    /// Sends legs on credit. With `Accounts`, it sets credit lines and writes debts off.
    Credit,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Rights {
    Scopes(BTreeSet<Scope>),
    /// Reads this merchant and its payments.
    Merchant(AccountId),
    /// Reads this merchant and its payments, and refunds them.
    RefundingMerchant(AccountId),
}

/// The largest payment in each currency. If there is any limit, no other currency is allowed.
pub type AmountLimits = BTreeMap<AssetCode, Amount>;

impl Rights {
    #[must_use]
    pub const fn of_merchant(merchant: AccountId, refunds: bool) -> Self {
        if refunds { Self::RefundingMerchant(merchant) } else { Self::Merchant(merchant) }
    }

    /// The one merchant to which they are confined.
    #[must_use]
    pub const fn merchant(&self) -> Option<AccountId> {
        match self {
            Self::Scopes(_) => None,
            Self::Merchant(merchant) | Self::RefundingMerchant(merchant) => Some(*merchant),
        }
    }

    /// Those of a merchant's key hold only for that merchant.
    #[must_use]
    pub fn scopes(&self) -> BTreeSet<Scope> {
        match self {
            Self::Scopes(scopes) => scopes.clone(),
            Self::Merchant(_) => [Scope::Read].into(),
            Self::RefundingMerchant(_) => [Scope::Read, Scope::Refund].into(),
        }
    }

    pub(crate) fn can_send_money(&self) -> bool {
        use Scope::{Admin, Credit, Deposit, Pay, Refund, Withdraw};
        !self.scopes().is_disjoint(&[Pay, Refund, Admin, Deposit, Withdraw, Credit].into())
    }
}

impl Scope {
    /// All that payments and accounts need, so none of credit, governing, settling and compliance.
    pub const ALL: [Self; 4] = [Self::Pay, Self::Refund, Self::Read, Self::Admin];

    pub(crate) const fn is_part_of_admin(self) -> bool {
        matches!(self, Self::Accounts | Self::Deposit | Self::Withdraw)
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Pay => "pay",
            Self::Refund => "refund",
            Self::Read => "read",
            Self::Admin => "admin",
            Self::Govern => "govern",
            Self::Settle => "settle",
            Self::Accounts => "accounts",
            Self::Compliance => "compliance",
            Self::Alerts => "alerts",
            Self::Messages => "messages",
            Self::Deposit => "deposit",
            Self::Withdraw => "withdraw",
            Self::Credit => "credit",
        })
    }
}

impl FromStr for Scope {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let found = Self::ALL
            .into_iter()
            .chain([
                Self::Accounts,
                Self::Govern,
                Self::Settle,
                Self::Compliance,
                Self::Alerts,
                Self::Messages,
                Self::Deposit,
                Self::Withdraw,
                Self::Credit,
            ])
            .find(|scope| scope.to_string() == text);
        found.ok_or(
            "the scopes are pay, refund, read, accounts, deposit, withdraw, admin, credit, govern, \
             settle, compliance, alerts and messages",
        )
    }
}
