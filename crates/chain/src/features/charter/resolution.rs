//! A resolution allows an administrative action once, if enough members of the charter approve it.
//!
//! Members send their signed [`Ballot`]s to the chain that will execute the action. Any institution
//! may then submit the action itself, as the operation that an operator would send without a charter.

use serde::{Deserialize, Serialize};
use tributary_types::{
    ChainId, Domain, Hash, PublicKey, Signature, SigningKey, TimeMs, canonical, canonical_enum,
};

use crate::epoch::ShortId;
use crate::features::charter::{Adoption, CharterChange, Member};
use crate::features::clearing::ClearingChange;
use crate::features::compliance::ComplianceChange;
use crate::membership::Departure;
use crate::operation::{Action, InstitutionKey, RegistryChange};
use crate::set_rules::{SetRules, SetSettlement};
use crate::shape::ShapeChange;
use crate::succession::ChangeValidators;
use crate::topology::TopologyChange;

/// Hex digits of an id. Fewer would let a proposer find two resolutions with the same id.
const ID_DIGITS: usize = 32;

/// The [`Action`]s that need an operator or a resolution.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AdminAction {
    Register(RegistryChange),
    SetRules(SetRules),
    ChangeShape(ShapeChange),
    ChangeValidators(ChangeValidators),
    ChangeCharter(Box<CharterChange>),
    ChangeClearing(Box<ClearingChange>),
    ChangeCompliance(Box<ComplianceChange>),
    ChangeTopology(Box<TopologyChange>),
    SetSettlement(SetSettlement),
}
canonical_enum!(AdminAction, "administrative action", {
    6 => Register(RegistryChange),
    7 => SetRules(SetRules),
    8 => ChangeShape(ShapeChange),
    10 => ChangeValidators(ChangeValidators),
    11 => ChangeCharter(Box<CharterChange>),
    16 => ChangeClearing(Box<ClearingChange>),
    18 => ChangeCompliance(Box<ComplianceChange>),
    21 => ChangeTopology(Box<TopologyChange>),
    22 => SetSettlement(SetSettlement),
});

/// What members decide on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resolution {
    /// At most one for each chain.
    pub actions: Vec<AdminAction>,
    /// The version of the charter; 0 for the adoption.
    pub charter: u64,
    /// A restore may lose the use of a resolution, or an objection. So it ends all resolutions.
    pub epoch: Option<ShortId>,
    /// A ballot that was held back cannot propose an action that has been executed since this time.
    pub drafted: TimeMs,
    /// The block time from which it allows nothing. Chains remember it until then.
    pub expires: TimeMs,
    /// Tells resolutions apart that are otherwise equal.
    pub nonce: u64,
}
canonical!(Resolution {
    actions: Vec<AdminAction>,
    charter: u64,
    epoch: Option<ShortId>,
    drafted: TimeMs,
    expires: TimeMs,
    nonce: u64,
});

/// A member's decision. The first approval proposes the resolution.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ballot {
    /// The chain that records it. The signature holds for all chains of the resolution.
    pub chain: ChainId,
    pub resolution: Resolution,
    /// `false` is an objection. It also takes an approval back, and is final.
    pub approves: bool,
    pub governing_key: PublicKey,
    pub signature: Signature,
}
canonical!(Ballot {
    chain: ChainId,
    resolution: Resolution,
    approves: bool,
    governing_key: PublicKey,
    signature: Signature,
});

impl AdminAction {
    #[must_use]
    pub fn of(action: &Action) -> Option<Self> {
        Some(match action {
            Action::Register(change) => Self::Register(change.clone()),
            Action::SetRules(set) => Self::SetRules(*set),
            Action::SetSettlement(set) => Self::SetSettlement(*set),
            Action::ChangeShape(change) => Self::ChangeShape(change.clone()),
            Action::ChangeValidators(order) => Self::ChangeValidators(*order),
            Action::ChangeCharter(change) => Self::ChangeCharter(change.clone()),
            Action::ChangeClearing(change) => Self::ChangeClearing(change.clone()),
            Action::ChangeTopology(change) => Self::ChangeTopology(change.clone()),
            Action::ChangeCompliance(change) if change.owner().is_none() => {
                Self::ChangeCompliance(change.clone())
            }
            Action::OpenAccount(_)
            | Action::ChangeCompliance(_)
            | Action::ChangeProfile(_)
            | Action::Enforce(_)
            | Action::PlaceAccount(_)
            | Action::ReserveName(_)
            | Action::ChangeCredit(_)
            | Action::SetAccountStatus(_)
            | Action::OpenMerchant(_)
            | Action::SetMerchantStatus(_)
            | Action::ChangeSigners(_)
            | Action::SetFloat(_)
            | Action::AddDocument(_)
            | Action::AnswerDocument(_)
            | Action::StateNodes(_)
            | Action::Clear(_)
            | Action::Vote(_) => return None,
        })
    }

    /// The first version of the rules that has it.
    #[must_use]
    pub fn first_rules(&self) -> u64 {
        Action::from(self.clone()).first_rules()
    }

    /// The chain that executes it.
    #[must_use]
    pub const fn chain(&self, hf_chain: ChainId) -> ChainId {
        match self {
            Self::SetRules(SetRules { chain, .. })
            | Self::SetSettlement(SetSettlement { chain, .. })
            | Self::ChangeValidators(ChangeValidators { chain, .. }) => *chain,
            Self::Register(_)
            | Self::ChangeShape(_)
            | Self::ChangeCharter(_)
            | Self::ChangeCompliance(_)
            | Self::ChangeTopology(_)
            | Self::ChangeClearing(_) => hf_chain,
        }
    }

    /// The keys that it gives to an institution after the adoption.
    #[must_use]
    pub fn new_keys(&self) -> Vec<InstitutionKey> {
        match (self, self.charter_change()) {
            (Self::Register(RegistryChange::AddKey(own)), _)
            | (_, Some(CharterChange::ReplaceKey(own))) => vec![*own],
            (_, Some(CharterChange::Admit(new) | CharterChange::Recover(new))) => {
                let keys = new.batch_keys.iter().copied().chain([new.member.governing_key]);
                keys.map(|key| InstitutionKey { institution: new.member.institution, key })
                    .collect()
            }
            _ => Vec::new(),
        }
    }

    #[must_use]
    pub fn charter_change(&self) -> Option<&CharterChange> {
        if let Self::ChangeCharter(change) = self { Some(change) } else { None }
    }

    #[must_use]
    pub fn adoption(&self) -> Option<&Adoption> {
        let CharterChange::Adopt(adoption) = self.charter_change()? else { return None };
        Some(adoption)
    }

    #[must_use]
    pub fn departure(&self) -> Option<&Departure> {
        let CharterChange::Remove(departure) = self.charter_change()? else { return None };
        Some(departure)
    }

    /// The member whose keys it replaces, if it is a recovery.
    #[must_use]
    pub fn recovered_member(&self) -> Option<&Member> {
        let CharterChange::Recover(keys) = self.charter_change()? else { return None };
        Some(&keys.member)
    }
}

impl From<AdminAction> for Action {
    fn from(action: AdminAction) -> Self {
        match action {
            AdminAction::Register(change) => Self::Register(change),
            AdminAction::SetRules(set) => Self::SetRules(set),
            AdminAction::SetSettlement(set) => Self::SetSettlement(set),
            AdminAction::ChangeShape(change) => Self::ChangeShape(change),
            AdminAction::ChangeValidators(order) => Self::ChangeValidators(order),
            AdminAction::ChangeClearing(change) => Self::ChangeClearing(change),
            AdminAction::ChangeCompliance(change) => Self::ChangeCompliance(change),
            AdminAction::ChangeCharter(change) => Self::ChangeCharter(change),
            AdminAction::ChangeTopology(change) => Self::ChangeTopology(change),
        }
    }
}

impl From<CharterChange> for AdminAction {
    fn from(change: CharterChange) -> Self {
        Self::ChangeCharter(Box::new(change))
    }
}

impl From<ClearingChange> for AdminAction {
    fn from(change: ClearingChange) -> Self {
        Self::ChangeClearing(Box::new(change))
    }
}

impl From<ComplianceChange> for AdminAction {
    fn from(change: ComplianceChange) -> Self {
        Self::ChangeCompliance(Box::new(change))
    }
}

impl From<TopologyChange> for AdminAction {
    fn from(change: TopologyChange) -> Self {
        Self::ChangeTopology(Box::new(change))
    }
}

impl Resolution {
    #[must_use]
    pub fn hash(&self) -> Hash {
        Domain::Resolution.hash_value(self)
    }

    /// What people call it by.
    #[must_use]
    pub fn id(&self) -> String {
        Self::id_of(&self.hash())
    }

    /// The id of the resolution with this hash.
    #[must_use]
    pub fn id_of(hash: &Hash) -> String {
        hash.to_string().chars().take(ID_DIGITS).collect()
    }

    #[must_use]
    pub fn action_on(&self, chain: ChainId, hf_chain: ChainId) -> Option<&AdminAction> {
        self.actions.iter().find(|action| action.chain(hf_chain) == chain)
    }

    /// What a governing key signs.
    #[must_use]
    pub fn signing_hash(&self, cluster: &Hash, approves: bool) -> Hash {
        Domain::Ballot.hash_value(&((*cluster, self.hash()), approves))
    }
}

impl Ballot {
    #[must_use]
    pub fn sign(
        cluster: &Hash,
        chain: ChainId,
        resolution: Resolution,
        approves: bool,
        key: &SigningKey,
    ) -> Self {
        let signature = key.sign(&resolution.signing_hash(cluster, approves));
        Self { chain, resolution, approves, governing_key: key.public(), signature }
    }

    #[must_use]
    pub fn is_signed(&self, cluster: &Hash) -> bool {
        let hash = self.resolution.signing_hash(cluster, self.approves);
        self.governing_key.verifies(&hash, &self.signature)
    }
}
