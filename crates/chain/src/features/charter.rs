//! The charter of a consortium: its members' governing keys, and how many must agree to what.

pub mod resolution;

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_types::{
    AccountName, ChainId, Hash, InstitutionId, PublicKey, canonical, canonical_enum,
};

use crate::membership::{DEPARTED_MAX, Departure, Inactive};
use crate::operation::{InstitutionEntry, InstitutionKey};
use crate::trust::{Assignment, Auditor, CaCertificate, TrustChange, TrustError, TrustList};

/// Most members of a charter.
pub const MEMBERS_MAX: usize = 32;
/// The longest delay of a class: 90 days.
pub const DELAY_MS_MAX: u64 = 90 * 86_400_000;

/// Once it is adopted, it replaces the operator's right.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Charter {
    /// From 1. It rises whenever several members change the charter, which ends all open resolutions.
    pub version: u64,
    pub members: Vec<Member>,
    pub requirements: Requirements,
    pub inactive: Inactive,
    pub trust: TrustList,
}
canonical!(Charter {
    version: u64,
    members: Vec<Member>,
    requirements: Requirements,
    inactive: Inactive,
    trust: TrustList,
});

/// An institution with a vote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub institution: InstitutionId,
    pub name: AccountName,
    /// It signs the member's ballots. It is no batch key, so no router holds it.
    pub governing_key: PublicKey,
}
canonical!(Member { institution: InstitutionId, name: AccountName, governing_key: PublicKey });

/// A member with all its keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberKeys {
    pub member: Member,
    pub batch_keys: Vec<PublicKey>,
    pub cas: Vec<CaCertificate>,
}
canonical!(MemberKeys { member: Member, batch_keys: Vec<PublicKey>, cas: Vec<CaCertificate> });

/// Actions that need the same agreement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ActionClass {
    /// Versions and limits of the rules, placement rules, the cluster's policies, and quotas.
    Rules,
    /// Changes of validators, and new chains.
    Validators,
    /// Moves between approved chains.
    Slots,
    Assets,
    /// Who is a member, suspensions, regulators, and changes of the requirements.
    Members,
    /// New keys for a member that has lost its own.
    Recovery,
}

/// What one class of actions needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Requirement {
    /// How many members must approve.
    pub threshold: u16,
    /// The block time from the last approval that is needed until the action is allowed.
    pub delay_ms: u64,
}
canonical!(Requirement { threshold: u16, delay_ms: u64 });

/// The requirement of each class.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Requirements {
    /// In the order of [`ActionClass::ALL`].
    by_class: Vec<Requirement>,
}
canonical!(Requirements { by_class: Vec<Requirement> });

/// An order to the HF chain. Each needs a resolution.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CharterChange {
    Adopt(Adoption),
    Amend(Requirements),
    /// Registers a new institution as a member.
    Admit(MemberKeys),
    /// A member replaces its own governing key.
    ReplaceKey(InstitutionKey),
    /// The other members replace all keys of this one. An institution that the adoption left out
    /// becomes a member by this.
    Recover(MemberKeys),
    Trust(TrustChange),
    /// The member can no longer pay or be paid. It keeps its vote only about members and recoveries.
    Suspend(InstitutionId),
    Reinstate(InstitutionId),
    /// All keys of the institution lapse. For one that has left already, it names another successor.
    Remove(Departure),
    /// The cluster's limits and fees no longer bind the pay-out of this institution, which has left.
    WaiveLimits(InstitutionId),
}
canonical_enum!(CharterChange, "charter change", {
    1 => Adopt(Adoption),
    2 => Amend(Requirements),
    3 => Admit(MemberKeys),
    4 => ReplaceKey(InstitutionKey),
    5 => Recover(MemberKeys),
    6 => Trust(TrustChange),
    10 => Suspend(InstitutionId),
    11 => Reinstate(InstitutionId),
    12 => Remove(Departure),
    13 => WaiveLimits(InstitutionId),
});

/// What every member signs at the beginning. Batch keys, CAs and auditors that it does not list lapse.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Adoption {
    pub members: Vec<MemberKeys>,
    pub requirements: Requirements,
    /// The hash of each active chain's validator set, ascending by chain.
    pub validators: Vec<(ChainId, Hash)>,
    pub assignments: Vec<Assignment>,
    pub auditors: Vec<Auditor>,
}
canonical!(Adoption {
    members: Vec<MemberKeys>,
    requirements: Requirements,
    validators: Vec<(ChainId, Hash)>,
    assignments: Vec<Assignment>,
    auditors: Vec<Auditor>,
});

/// Why a charter cannot work.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum CharterError {
    #[error("a charter has 2 to {MEMBERS_MAX} members, not {0}")]
    MemberCount(usize),
    #[error("{0} is listed twice, or has the governing key of another member")]
    Repeated(AccountName),
    #[error("signatures of the governing key of {0} can be forged")]
    WeakKey(AccountName),
    #[error("the charter does not have one requirement for each class")]
    Classes,
    #[error("the threshold for {} must be from 1 to {most}, not {found}", .class.name())]
    Threshold { class: ActionClass, most: usize, found: u16 },
    #[error("the threshold for members can change all others, so that for {} cannot be higher", .0.name())]
    AboveMembers(ActionClass),
    #[error("the delay for {} is longer than 90 days", .0.name())]
    LongDelay(ActionClass),
    #[error("a recovery needs a delay, in which its member can object")]
    RecoveryAtOnce,
    #[error("without the suspended members, too few would be left for the threshold for {}", .0.name())]
    Suspended(ActionClass),
    #[error("at most {DEPARTED_MAX} institutions can leave")]
    ManyDeparted,
    #[error(transparent)]
    Trust(#[from] TrustError),
}

impl Charter {
    #[must_use]
    pub fn member(&self, institution: InstitutionId) -> Option<&Member> {
        self.members.iter().find(|member| member.institution == institution)
    }

    #[must_use]
    pub fn holder_of(&self, governing_key: &PublicKey) -> Option<&Member> {
        self.members.iter().find(|member| member.governing_key == *governing_key)
    }

    /// # Errors
    /// [`CharterError`] if one member would count twice, or a requirement cannot be met.
    pub fn validate(&self) -> Result<(), CharterError> {
        let count = self.members.len();
        if !(2..=MEMBERS_MAX).contains(&count) {
            return Err(CharterError::MemberCount(count));
        }
        for (place, member) in self.members.iter().enumerate() {
            let is_same = |other: &Member| {
                other.institution == member.institution
                    || other.name == member.name
                    || other.governing_key == member.governing_key
            };
            if self.members[..place].iter().any(is_same) {
                return Err(CharterError::Repeated(member.name));
            }
            if member.governing_key.is_weak() {
                return Err(CharterError::WeakKey(member.name));
            }
        }
        self.trust.validate()?;
        if self.inactive.departed.len() > DEPARTED_MAX {
            return Err(CharterError::ManyDeparted);
        }
        self.requirements.validate(count)?;
        let most = count.saturating_sub(self.inactive.suspended.len());
        let is_unmet = |class: &ActionClass| {
            !class.counts_suspended() && usize::from(self.requirements.of(*class).threshold) > most
        };
        ActionClass::ALL
            .into_iter()
            .find(is_unmet)
            .map_or(Ok(()), |class| Err(CharterError::Suspended(class)))
    }
}

impl MemberKeys {
    /// Its entry in the registry. No member is an operator.
    #[must_use]
    pub fn entry(&self) -> InstitutionEntry {
        let Member { institution: id, name, .. } = self.member;
        InstitutionEntry { id, name, keys: self.batch_keys.clone(), operator: false }
    }
}

impl ActionClass {
    pub const ALL: [Self; 6] =
        [Self::Rules, Self::Validators, Self::Slots, Self::Assets, Self::Members, Self::Recovery];

    /// Whether suspended members vote in it. So no suspension makes the charter unchangeable.
    #[must_use]
    pub const fn counts_suspended(self) -> bool {
        matches!(self, Self::Members | Self::Recovery)
    }

    /// Two members may do without recoveries, so that neither can take the other's keys.
    pub(crate) fn threshold_max(self, members: usize) -> usize {
        members - usize::from(self == Self::Recovery && members > 2)
    }

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Rules => "rules",
            Self::Validators => "validators",
            Self::Slots => "slots",
            Self::Assets => "assets",
            Self::Members => "members",
            Self::Recovery => "recovery",
        }
    }
}

impl Requirements {
    pub fn new(of: impl FnMut(ActionClass) -> Requirement) -> Self {
        Self { by_class: ActionClass::ALL.map(of).to_vec() }
    }

    /// One member moves slots, a recovery waits a week, and all else needs `threshold` members.
    #[must_use]
    pub fn usual(threshold: u16, members: u16) -> Self {
        Self::new(|class| match class {
            ActionClass::Slots => Requirement { threshold: 1, delay_ms: 0 },
            ActionClass::Recovery => Requirement {
                threshold: threshold.min(members.saturating_sub(1).max(2)),
                delay_ms: 7 * 86_400_000,
            },
            _ => Requirement { threshold, delay_ms: 0 },
        })
    }

    /// A class that the list lacks can never be met.
    #[must_use]
    pub fn of(&self, class: ActionClass) -> Requirement {
        let found = self.by_class.get(class as usize).copied();
        found.unwrap_or(Requirement { threshold: u16::MAX, delay_ms: 0 })
    }

    /// # Errors
    /// [`CharterError`] if so many members cannot meet them, or one of them undermines another.
    pub fn validate(&self, members: usize) -> Result<(), CharterError> {
        if self.by_class.len() != ActionClass::ALL.len() {
            return Err(CharterError::Classes);
        }
        for class in ActionClass::ALL {
            let Requirement { threshold: found, delay_ms } = self.of(class);
            let is_recovery = class == ActionClass::Recovery;
            let most = class.threshold_max(members);
            if !(1..=most).contains(&usize::from(found)) {
                return Err(CharterError::Threshold { class, most, found });
            } else if found > self.of(ActionClass::Members).threshold {
                return Err(CharterError::AboveMembers(class));
            } else if delay_ms > DELAY_MS_MAX {
                return Err(CharterError::LongDelay(class));
            } else if is_recovery && delay_ms == 0 {
                return Err(CharterError::RecoveryAtOnce);
            }
        }
        Ok(())
    }
}

impl Adoption {
    #[must_use]
    pub fn charter(&self) -> Charter {
        let members = self.members.iter().map(|keys| keys.member).collect();
        let (assignments, auditors) = (self.assignments.clone(), self.auditors.clone());
        let mut trust = TrustList { serial: 1, members: Vec::new(), assignments, auditors };
        self.members.iter().take(MEMBERS_MAX).for_each(|keys| trust.set_member(keys));
        Charter {
            version: 1,
            members,
            requirements: self.requirements.clone(),
            inactive: Inactive::default(),
            trust,
        }
    }
}
