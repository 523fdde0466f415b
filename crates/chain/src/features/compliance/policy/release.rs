//! A release says which accounts have which version of a policy. It replaces the policy's release before it.

use serde::{Deserialize, Serialize};
use tributary_types::{AccountClass, AccountId, AssetId, InstitutionId, Slot, canonical};

use super::{PolicyId, PolicyVersion};

/// The share of a canary counts in these parts of the accounts.
pub const SHARE_UNIT: u16 = 10_000;

/// Without a version and a canary, it withdraws the policy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Release {
    pub policy: PolicyId,
    pub scope: Scope,
    /// For the accounts outside of the canary.
    pub version: Option<u32>,
    pub canary: Option<Canary>,
}
canonical!(Release { policy: PolicyId, scope: Scope, version: Option<u32>, canary: Option<Canary> });

/// The accounts that a policy is bound to. An institution's own policy binds only its own accounts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scope {
    pub asset: Option<AssetId>,
    pub institution: Option<InstitutionId>,
    /// The first and the last. Only customers are in slots.
    pub slots: Option<(Slot, Slot)>,
}
canonical!(Scope {
    asset: Option<AssetId>,
    institution: Option<InstitutionId>,
    slots: Option<(Slot, Slot)>,
});

/// A version for a share of the accounts. A larger share has all accounts of a smaller one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Canary {
    pub version: u32,
    /// In parts of [`SHARE_UNIT`].
    pub share: u16,
}
canonical!(Canary { version: u32, share: u16 });

/// A release with the rules of its versions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReleasedPolicy {
    pub release: Release,
    /// [`PolicyId::number`], which every payment needs.
    pub number: u64,
    /// Those of [`Release::versions`].
    pub tables: Vec<PolicyVersion>,
}
canonical!(ReleasedPolicy { release: Release, number: u64, tables: Vec<PolicyVersion> });

impl Release {
    #[must_use]
    pub fn withdrawal(policy: PolicyId) -> Self {
        Self { policy, scope: Scope::default(), version: None, canary: None }
    }

    pub fn versions(&self) -> impl Iterator<Item = u32> {
        self.version.into_iter().chain(self.canary.map(|canary| canary.version))
    }

    /// The version that this account has. `number` is the policy's.
    #[inline(always)]
    #[must_use]
    pub fn version_for(&self, number: u64, account: AccountId, asset: AssetId) -> Option<u32> {
        let Scope { asset: bound, institution, slots } = self.scope;
        let has_slot = |(first, last): (Slot, Slot)| {
            account.class() == AccountClass::User
                && (first.get()..=last.get()).contains(&account.slot_field())
        };
        if !(bound.is_none_or(|it| it == asset)
            && self.policy.owner.or(institution).is_none_or(|it| it == account.institution())
            && slots.is_none_or(has_slot))
        {
            return None;
        }
        let canary = self.canary.filter(|it| place_in_canary(number, account) < it.share);
        canary.map(|it| it.version).or(self.version)
    }

    #[must_use]
    pub fn is_valid(&self) -> bool {
        let Scope { institution, slots, .. } = self.scope;
        let is_sound =
            |it: Canary| (1..SHARE_UNIT).contains(&it.share) && Some(it.version) != self.version;
        self.canary.is_none_or(is_sound)
            && slots.is_none_or(|(first, last)| first <= last)
            && self.policy.owner.zip(institution).is_none_or(|(owner, bound)| owner == bound)
    }
}

impl ReleasedPolicy {
    #[must_use]
    pub fn new(release: Release, tables: Vec<PolicyVersion>) -> Self {
        Self { release, number: release.policy.number(), tables }
    }

    #[inline(always)]
    #[must_use]
    pub fn table_for(&self, account: AccountId, asset: AssetId) -> Option<&PolicyVersion> {
        let version = self.release.version_for(self.number, account, asset)?;
        self.tables.iter().find(|table| table.version == version)
    }

    #[must_use]
    pub fn is_valid(&self) -> bool {
        let Release { policy, .. } = self.release;
        self.release.is_valid()
            && self.number == policy.number()
            && self.tables.iter().map(|table| table.version).eq(self.release.versions())
            && self.tables.iter().all(|table| table.policy == policy && table.validate().is_ok())
    }
}

/// Below [`SHARE_UNIT`], and spread evenly. It depends on no payment, so a payer cannot retry into the other
/// version. The steps are the finalizer of SplitMix64 (Steele, Lea and Flood, 2014).
#[inline]
fn place_in_canary(policy: u64, account: AccountId) -> u16 {
    let mix = |mut bits: u64| {
        bits = (bits ^ bits >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        bits = (bits ^ bits >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        bits ^ bits >> 31
    };
    let halves = account.get().to_be_bytes();
    let halves = halves.as_chunks().0.iter().map(|half| u64::from_be_bytes(*half));
    let mixed = halves.fold(policy, |bits, half| mix(bits ^ half));
    u16::try_from(mixed % u64::from(SHARE_UNIT)).unwrap_or(0)
}
