//! Operations: everything that an institution requests, except payments.
//!
//! Like payments, operations are sent in signed batches, have a time-ordered id and get a receipt.
//! They are idempotent: a repeated id gets the first outcome again.

use serde::{Deserialize, Serialize};
use tributary_types::codec::{decode_list, encode_list};
use tributary_types::outcome::RULES_OF_FIRST_RELEASE;
use tributary_types::{
    AccountId, AccountName, Amount, AssetCode, AssetId, ChainId, Decode, DecodeError, Encode,
    InstitutionId, PaymentId, PublicKey, Reader, canonical, canonical_enum,
};

use crate::credit::ChangeCredit;
use crate::features::charter::CharterChange;
use crate::features::charter::resolution::Ballot;
use crate::features::clearing::{AgentOrder, AgentStep, ClearingChange};
use crate::features::compliance::ComplianceChange;
use crate::features::compliance::policy::profile::ProfileChange;
use crate::features::compliance::regulator::SignedOrder;
use crate::features::records::{AddDocument, AnswerDocument};
use crate::placement::{PlaceAccount, ReserveName};
use crate::set_rules::{SetRules, SetSettlement};
use crate::shape::ShapeChange;
use crate::signers::{SignersChange, SignersOrder};
use crate::succession::{ChangeValidators, ValidatorOrder};
use crate::topology::TopologyChange;
use crate::trust::PeerName;

/// Most batch keys of one institution. The limit ensures that a registry message fits a delivery.
pub const INSTITUTION_KEYS_MAX: usize = 64;

/// Whether an account can pay and be paid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[repr(u8)]
pub enum AccountStatus {
    Open = 0,
    /// The account can neither pay nor be paid until it is opened again.
    Frozen = 1,
    /// No payment can credit the account any more. Settlements and returned transfers still do, and
    /// an HF account may still pay out.
    Closed = 2,
}

impl Encode for AccountStatus {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(*self as u8);
    }
}

impl Decode for AccountStatus {
    const BYTES_MIN: usize = 1;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match u8::decode(reader)? {
            0 => Ok(Self::Open),
            1 => Ok(Self::Frozen),
            2 => Ok(Self::Closed),
            other => Err(DecodeError::Invalid { what: "account status", value: u64::from(other) }),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operation {
    /// Unique among all payments and operations. It also protects against duplicates.
    pub id: PaymentId,
    pub action: Action,
}
canonical!(Operation { id: PaymentId, action: Action });

/// What an operation does.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Action {
    /// User chain: opens a user account.
    OpenAccount(OpenAccount),
    /// User chain: freezes, reopens or closes a user account.
    SetAccountStatus(SetStatus),
    /// HF chain: opens a high-frequency account. Messages then open its proxies on the user chains.
    OpenMerchant(OpenMerchant),
    /// HF chain: freezes, reopens or closes a high-frequency account.
    SetMerchantStatus(SetStatus),
    /// HF chain: sets how much money a merchant keeps on each user chain.
    SetFloat(SetFloat),
    /// HF chain: adds to the registry (assets, institutions, keys).
    Register(RegistryChange),
    /// Any chain: changes its rules.
    SetRules(SetRules),
    /// HF chain: adds a chain or moves slots.
    ChangeShape(ShapeChange),
    /// User chain: opens a user account where the placement rules want it.
    PlaceAccount(PlaceAccount),
    /// Any chain: adds or removes one of its validators.
    ChangeValidators(ChangeValidators),
    /// HF chain: adopts or changes the charter.
    ChangeCharter(Box<CharterChange>),
    /// Any chain: records a member's decision about a resolution.
    Vote(Box<Ballot>),
    /// HF chain: adds the fingerprint of a document to a record.
    AddDocument(AddDocument),
    /// HF chain: confirms a document of a record, or withdraws from it.
    AnswerDocument(AnswerDocument),
    /// User chain: changes or resets the keys of a user account.
    ChangeSigners(Box<SignersOrder>),
    /// HF chain: sets what limits an asset, or enters the positions from before the count.
    ChangeClearing(Box<ClearingChange>),
    /// HF chain: a settlement agent confirms a wire or closes a window.
    Clear(Box<AgentOrder>),
    /// HF chain: publishes or releases a policy, appoints a regulator, or sets a quota or a dealer's key.
    ChangeCompliance(Box<ComplianceChange>),
    /// User chain: changes the level and tags of a user account.
    ChangeProfile(Box<ProfileChange>),
    /// The account's chain: executes a regulator's order.
    Enforce(Box<SignedOrder>),
    /// HF chain: adds, changes or removes processes of the cluster.
    ChangeTopology(Box<TopologyChange>),
    /// Any chain: changes its settlement interval.
    SetSettlement(SetSettlement),
    /// HF chain: a member states which node has each validator's key. A removal with that member as
    /// the successor is checked against this.
    StateNodes(Vec<(PublicKey, PeerName)>),
    /// The account's chain: sets a credit line, or writes off a debt.
    ChangeCredit(ChangeCredit),
    /// User chain: reserves a name for an account in a chosen slot.
    ReserveName(ReserveName),
}
canonical_enum!(Action, "action", {
    1 => OpenAccount(OpenAccount),
    2 => SetAccountStatus(SetStatus),
    3 => OpenMerchant(OpenMerchant),
    4 => SetMerchantStatus(SetStatus),
    5 => SetFloat(SetFloat),
    6 => Register(RegistryChange),
    7 => SetRules(SetRules),
    8 => ChangeShape(ShapeChange),
    9 => PlaceAccount(PlaceAccount),
    10 => ChangeValidators(ChangeValidators),
    11 => ChangeCharter(Box<CharterChange>),
    12 => Vote(Box<Ballot>),
    13 => AddDocument(AddDocument),
    14 => AnswerDocument(AnswerDocument),
    15 => ChangeSigners(Box<SignersOrder>),
    16 => ChangeClearing(Box<ClearingChange>),
    17 => Clear(Box<AgentOrder>),
    18 => ChangeCompliance(Box<ComplianceChange>),
    19 => ChangeProfile(Box<ProfileChange>),
    20 => Enforce(Box<SignedOrder>),
    21 => ChangeTopology(Box<TopologyChange>),
    22 => SetSettlement(SetSettlement),
    23 => StateNodes(Vec<(PublicKey, PeerName)>),
    24 => ChangeCredit(ChangeCredit),
    25 => ReserveName(ReserveName),
});

/// The properties of an action that routers, ledger and SDK go by: see [`Action::info`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ActionInfo<'a> {
    /// The first version of the rules that has the action.
    pub first_rules: u64,
    pub target: Target,
    pub effect: Effect<'a>,
}

/// What an action changes. That decides which chain executes it, and which institution may order it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// A user account, on the chain that has its slot, by the institution that sponsors it.
    User(AccountId),
    /// A merchant, on the HF chain, by the institution that sponsors it.
    Merchant(AccountId),
    /// The whole cluster, on the HF chain, by an operator or by a resolution.
    Cluster,
    /// The chain that the action names, by an operator or by a resolution.
    Chain(ChainId),
    /// The proposals of the chain that the action names. A governing key's signature gives the right.
    Proposals(ChainId),
    /// A record, on the HF chain. The record says which institutions may write to it.
    Record,
    /// A user account, on the chain that has its slot. The signatures of its owner or a regulator give the right.
    OwnAccount(AccountId),
    /// The clearing of an asset, on the HF chain, by its settlement agent.
    Scheme,
    /// A policy or a dealer's key of this institution, on the HF chain, by itself.
    OwnPolicy(InstitutionId),
    /// A merchant, on the HF chain. A regulator's signatures give the right.
    SupervisedMerchant,
}

/// What an action means for the payments that follow it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect<'a> {
    /// It opens this user account, whose owner may sign payments of the same block.
    OpensUser(&'a OpenAccount),
    /// User chains refuse some payments until they learn of it, so the SDK waits for that.
    AllowsPayments,
    /// Nothing has to be prepared or awaited.
    Other,
}

impl Action {
    /// The table of all actions: first version of the rules, target, effect. It has no wildcard, so
    /// a new action or a new kind of change does not compile without its row.
    #[must_use]
    pub const fn info(&self) -> ActionInfo<'_> {
        use Effect::{AllowsPayments, OpensUser, Other};
        use RegistryChange::{AddKey, Asset, Institution, RevokeKey};
        use Target::{Chain, Cluster, Merchant, Proposals, Record, User};
        let (first_rules, target, effect) = match self {
            Self::OpenAccount(open) => (1, User(open.account), OpensUser(open)),
            Self::PlaceAccount(place) => (7, User(place.open.account), OpensUser(&place.open)),
            Self::ReserveName(reserve) => (9, User(reserve.open.account), OpensUser(&reserve.open)),
            Self::ChangeCredit(it) if it.account.is_user() => (9, User(it.account), Other),
            Self::ChangeCredit(it) => (9, Merchant(it.account), Other),
            Self::SetAccountStatus(set) => (1, User(set.account), Other),
            Self::OpenMerchant(open) => (1, Merchant(open.account), AllowsPayments),
            Self::SetMerchantStatus(set) => match set.status {
                AccountStatus::Open => (1, Merchant(set.account), AllowsPayments),
                AccountStatus::Frozen | AccountStatus::Closed => (1, Merchant(set.account), Other),
            },
            Self::SetFloat(set) => (1, Merchant(set.account), Other),
            Self::Register(Asset(_) | Institution(_) | AddKey(_)) => (1, Cluster, AllowsPayments),
            Self::Register(RevokeKey(_)) => (1, Cluster, Other),
            Self::SetRules(set) => (6, Chain(set.chain), Other),
            Self::SetSettlement(set) => (9, Chain(set.chain), Other),
            Self::ChangeShape(
                ShapeChange::AddChain(_)
                | ShapeChange::CancelChain(_)
                | ShapeChange::MoveSlots(_)
                | ShapeChange::PauseMove(_)
                | ShapeChange::ResumeMove(_)
                | ShapeChange::AbortMove(_)
                | ShapeChange::AddPlacement(_)
                | ShapeChange::EndPlacement(_),
            ) => (7, Cluster, Other),
            Self::ChangeValidators(ChangeValidators { chain, order }) => match order {
                ValidatorOrder::Change(_) | ValidatorOrder::Abort(_) => (7, Chain(*chain), Other),
                ValidatorOrder::Engine(_) => (8, Chain(*chain), Other),
            },
            Self::StateNodes(_) => (9, Record, Other),
            Self::ChangeCharter(change) if matches!(**change, CharterChange::WaiveLimits(_)) => {
                (9, Cluster, AllowsPayments)
            }
            Self::ChangeCharter(_) | Self::ChangeClearing(_) => (8, Cluster, AllowsPayments),
            Self::ChangeTopology(_) => (8, Cluster, Other),
            Self::Clear(order) if matches!(order.step, AgentStep::Reconciled(_)) => {
                (9, Target::Scheme, Other)
            }
            Self::Clear(_) => (8, Target::Scheme, Other),
            Self::ChangeCompliance(change) => match change.owner() {
                Some(owner) => (8, Target::OwnPolicy(owner), AllowsPayments),
                None => (8, Cluster, AllowsPayments),
            },
            Self::ChangeProfile(change) => (8, User(change.account), Other),
            Self::Enforce(signed) if signed.order.account.is_user() => {
                (8, Target::OwnAccount(signed.order.account), Other)
            }
            Self::Enforce(_) => (8, Target::SupervisedMerchant, Other),
            Self::Vote(ballot) => (8, Proposals(ballot.chain), Other),
            Self::AddDocument(_) | Self::AnswerDocument(_) => (8, Record, Other),
            Self::ChangeSigners(order) => match order.change {
                SignersChange::ObjectToReset(_) => (8, Target::OwnAccount(order.account), Other),
                SignersChange::Set(_)
                | SignersChange::RequestReset(_)
                | SignersChange::CompleteReset(_)
                | SignersChange::WithdrawReset(_) => (8, User(order.account), Other),
            },
        };
        ActionInfo { first_rules, target, effect }
    }

    /// The first version of the rules that has it, and all actions of its resolution.
    #[must_use]
    pub fn first_rules(&self) -> u64 {
        self.proposed().map(|it| it.info().first_rules).fold(self.info().first_rules, u64::max)
    }

    /// The version of the rules that a program must know to decode it in a block.
    #[must_use]
    pub fn rules_to_decode(&self) -> u64 {
        let own =
            if let Self::SetRules(set) = self { set.version } else { self.info().first_rules };
        self.proposed().map(|it| it.rules_to_decode()).fold(own, u64::max)
    }

    fn proposed(&self) -> impl Iterator<Item = Self> {
        let all = if let Self::Vote(ballot) = self { &ballot.resolution.actions[..] } else { &[] };
        all.iter().cloned().map(Self::from)
    }

    /// Whether the HF chain may tell other chains of it. They learn of a policy only at its release.
    #[must_use]
    pub fn may_be_announced(&self) -> bool {
        match self {
            Self::ChangeCompliance(change) => !matches!(**change, ComplianceChange::Publish(_)),
            Self::StateNodes(_) => false,
            _ => true,
        }
    }

    /// The user account that it opens.
    #[must_use]
    pub const fn opening(&self) -> Option<&OpenAccount> {
        if let Effect::OpensUser(open) = self.info().effect { Some(open) } else { None }
    }

    /// The asset that it registers.
    #[must_use]
    pub fn new_asset(&self) -> Option<&AssetEntry> {
        match self {
            Self::Register(RegistryChange::Asset(asset)) => Some(asset),
            Self::ChangeClearing(change) => change.new_asset(),
            _ => None,
        }
    }

    /// The user account that it opens or changes.
    #[must_use]
    pub const fn user(&self) -> Option<AccountId> {
        if let Target::User(account) | Target::OwnAccount(account) = self.info().target {
            Some(account)
        } else {
            None
        }
    }

    /// The chain of an action that names its chain itself.
    #[must_use]
    pub const fn named_chain(&self) -> Option<ChainId> {
        match self.info().target {
            Target::Chain(chain) | Target::Proposals(chain) => Some(chain),
            Target::User(_)
            | Target::OwnAccount(_)
            | Target::Merchant(_)
            | Target::Cluster
            | Target::Record
            | Target::OwnPolicy(_)
            | Target::SupervisedMerchant
            | Target::Scheme => None,
        }
    }

    /// The keys and signatures in it that a chain verifies one by one.
    #[must_use]
    pub fn verifications(&self) -> usize {
        match self {
            Self::ChangeSigners(order) => order.verifications(),
            Self::ChangeCompliance(change) => change.verifications(),
            Self::Enforce(signed) => signed.signatures.len(),
            _ => 0,
        }
    }

    /// Whether programs of release 0.1 can decode it.
    #[must_use]
    pub const fn is_of_first_release(&self) -> bool {
        self.info().first_rules <= RULES_OF_FIRST_RELEASE
    }

    /// Whether it came with version 7 of the rules. Only old programs call this.
    #[doc(hidden)]
    #[must_use]
    pub const fn needs_shape(&self) -> bool {
        self.info().first_rules == 7
    }
}

/// Opens a user account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenAccount {
    /// Contains the slot that placement chose.
    pub account: AccountId,
    pub asset: AssetId,
    /// If present, every debit needs a signature of this key.
    pub owner: Option<PublicKey>,
}
canonical!(OpenAccount { account: AccountId, asset: AssetId, owner: Option<PublicKey> });

/// Changes the status of an account or merchant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetStatus {
    pub account: AccountId,
    pub status: AccountStatus,
}
canonical!(SetStatus { account: AccountId, status: AccountStatus });

/// Opens a high-frequency account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenMerchant {
    /// The merchant's proxies on the user chains have the same id.
    pub account: AccountId,
    /// The id is derived from this name. Listings show it.
    pub name: AccountName,
    pub asset: AssetId,
    /// How much money each proxy keeps on its chain.
    pub float: FloatPolicy,
}
canonical!(OpenMerchant {
    account: AccountId,
    name: AccountName,
    asset: AssetId,
    float: FloatPolicy
});

/// How much of a merchant's money stays on a user chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct FloatPolicy {
    /// A settlement sweeps the money above this amount.
    pub target: Amount,
    /// If the balance is below this amount, a settlement requests money up to the target. Must not
    /// exceed the target.
    pub low_mark: Amount,
}
canonical!(FloatPolicy { target: Amount, low_mark: Amount });

/// Sets the float of a merchant on all user chains.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetFloat {
    /// The merchant.
    pub account: AccountId,
    pub float: FloatPolicy,
}
canonical!(SetFloat { account: AccountId, float: FloatPolicy });

/// One change of the registry. Only the operating institution can make it, on the HF chain.
/// Messages then repeat the change on every user chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RegistryChange {
    /// Adds an asset.
    Asset(AssetEntry),
    /// Adds an institution with its first key.
    Institution(InstitutionEntry),
    /// Adds a batch-signing key to an institution.
    AddKey(InstitutionKey),
    /// Revokes a key, from the block on that executes this operation.
    RevokeKey(InstitutionKey),
}
canonical_enum!(RegistryChange, "registry change", {
    1 => Asset(AssetEntry),
    2 => Institution(InstitutionEntry),
    3 => AddKey(InstitutionKey),
    4 => RevokeKey(InstitutionKey),
});

/// A registered asset.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AssetEntry {
    /// The asset's number in accounts and payments.
    pub id: AssetId,
    /// ISO 4217 code or private code.
    pub code: AssetCode,
    /// Decimal places of the minor unit: 2 for pence.
    pub scale: u8,
}
canonical!(AssetEntry { id: AssetId, code: AssetCode, scale: u8 });

/// A registered institution.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstitutionEntry {
    /// The institution's number in accounts and certificates.
    pub id: InstitutionId,
    /// The institution's name, as in `bravo/shop`.
    pub name: AccountName,
    /// The public keys that may sign the institution's batches.
    ///
    /// There are at most [`INSTITUTION_KEYS_MAX`].
    pub keys: Vec<PublicKey>,
    /// Whether the institution may change the registry.
    pub operator: bool,
}

impl Encode for InstitutionEntry {
    fn encode(&self, out: &mut Vec<u8>) {
        self.id.encode(out);
        self.name.encode(out);
        encode_list(&self.keys, out);
        self.operator.encode(out);
    }
}

impl Decode for InstitutionEntry {
    const BYTES_MIN: usize = 4 + AccountName::BYTES_MAX + 4 + 1;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            id: InstitutionId::decode(reader)?,
            name: AccountName::decode(reader)?,
            keys: decode_list(reader, "institution keys", INSTITUTION_KEYS_MAX)?,
            operator: bool::decode(reader)?,
        })
    }
}

/// A batch-signing key of an institution.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstitutionKey {
    pub institution: InstitutionId,
    pub key: PublicKey,
}
canonical!(InstitutionKey { institution: InstitutionId, key: PublicKey });
