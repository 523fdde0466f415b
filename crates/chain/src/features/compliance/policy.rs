//! Policies: named tables of rules about payments, with versions that never change.
//!
//! A table has integers, no loops and no errors, so old blocks replay under every later program. The reasons are
//! in docs/internals/design/compliance.md#policies.
//!
//! | module | |
//! | --- | --- |
//! | [`rule`] | conditions and consequences |
//! | [`release`] | which accounts have which version |
//! | [`ruling`] | what all rules together say about a payment |
//! | [`profile`] | the level and tags of an account, and its totals of the day and month |

pub mod profile;
pub mod release;
pub mod rule;
pub mod ruling;

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_types::{AccountName, Domain, Encode as _, InstitutionId, canonical};

use self::rule::{Rule, RuleError};

pub const RULES_MAX: usize = 64;
/// Most canonical bytes of one version. A usual rule has about 70.
pub const VERSION_BYTES_MAX: usize = 16 << 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PolicyId {
    /// `None` for the cluster's, which the operator or a resolution publishes and releases.
    pub owner: Option<InstitutionId>,
    pub name: AccountName,
}
canonical!(PolicyId { owner: Option<InstitutionId>, name: AccountName });

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyVersion {
    pub policy: PolicyId,
    /// From 1, without gaps.
    pub version: u32,
    pub rules: Vec<Rule>,
}
canonical!(PolicyVersion { policy: PolicyId, version: u32, rules: Vec<Rule> });

/// Why a version cannot be published.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum PolicyError {
    #[error("a policy has 1 to {RULES_MAX} rules, not {0}")]
    RuleCount(usize),
    #[error("the policy takes {0} bytes, and at most {VERSION_BYTES_MAX} are allowed: divide it")]
    TooLarge(usize),
    /// With the rule's place, from 0.
    #[error("rule {}: {error}", place + 1)]
    Rule { place: usize, error: RuleError },
}

impl PolicyId {
    /// What a [`RuleId`](tributary_types::RuleId) calls it.
    #[must_use]
    pub fn number(&self) -> u64 {
        u64::from_be_bytes(Domain::Policy.hash_value(self).as_bytes().as_chunks().0[0])
    }
}

impl PolicyVersion {
    /// # Errors
    /// [`PolicyError`] for the first mistake.
    pub fn validate(&self) -> Result<(), PolicyError> {
        if !(1..=RULES_MAX).contains(&self.rules.len()) {
            return Err(PolicyError::RuleCount(self.rules.len()));
        }
        let bytes = self.to_bytes().len();
        if bytes > VERSION_BYTES_MAX {
            return Err(PolicyError::TooLarge(bytes));
        }
        self.rules.iter().enumerate().try_for_each(|(place, rule)| {
            let is_repeated = self.rules[..place].iter().any(|it| it.name == rule.name);
            let checked = if is_repeated { Err(RuleError::RepeatedName) } else { rule.validate() };
            checked.map_err(|error| PolicyError::Rule { place, error })
        })
    }
}
