//! The changes of policies, regulators, quotas and the keys of dealers. The HF chain executes them, and tells the user chains.

pub mod policy;
pub mod regulator;

use serde::{Deserialize, Serialize};
use tributary_types::{InstitutionId, canonical, canonical_enum};

use crate::features::compliance::policy::PolicyVersion;
use crate::features::compliance::policy::release::Release;
use crate::features::compliance::policy::rule::Consequence;
use crate::features::compliance::regulator::Regulator;
use crate::features::exchange::quote::DealerKey;

/// Most institutions with a quota of their own.
pub const QUOTAS_MAX: usize = 4_096;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ComplianceChange {
    /// Stores the next version of a policy. No account has it yet.
    Publish(PolicyVersion),
    Release(Release),
    /// Replaces the regulator of the same name.
    Appoint(Regulator),
    SetQuota(QuotaChange),
    SetDealerKey(DealerKey),
}
canonical_enum!(ComplianceChange, "change of compliance", {
    1 => Publish(PolicyVersion),
    2 => Release(Release),
    3 => Appoint(Regulator),
    4 => SetQuota(QuotaChange),
    5 => SetDealerKey(DealerKey),
});

/// How many payments and operations of one institution each chain admits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstitutionQuota {
    /// Above zero.
    pub per_second: u32,
    /// So many can come at once after a pause. Above zero.
    pub burst: u32,
}
canonical!(InstitutionQuota { per_second: u32, burst: u32 });

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuotaChange {
    /// `None` for every institution without a quota of its own.
    pub institution: Option<InstitutionId>,
    /// `None` removes it.
    pub quota: Option<InstitutionQuota>,
}
canonical!(QuotaChange { institution: Option<InstitutionId>, quota: Option<InstitutionQuota> });

impl ComplianceChange {
    /// The institution that makes this change alone. `None` if it needs the operator or a resolution.
    #[must_use]
    pub const fn owner(&self) -> Option<InstitutionId> {
        match self {
            Self::Publish(PolicyVersion { policy, .. }) | Self::Release(Release { policy, .. }) => {
                policy.owner
            }
            Self::SetDealerKey(change) => change.owner(),
            Self::Appoint(_) | Self::SetQuota(_) => None,
        }
    }

    /// Its keys. Each costs a chain one verification.
    #[must_use]
    pub fn verifications(&self) -> usize {
        match self {
            Self::Publish(version) => (version.rules.iter())
                .map(|rule| match &rule.then {
                    Consequence::Approval(signers) => signers.keys.len(),
                    Consequence::Refuse | Consequence::Fee(_) => 0,
                })
                .sum(),
            Self::Appoint(regulator) => regulator.signers.keys.len(),
            Self::SetDealerKey(_) => 1,
            Self::Release(_) | Self::SetQuota(_) => 0,
        }
    }
}
