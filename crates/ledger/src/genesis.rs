//! The genesis fixes the properties of a cluster before its first block.
//!
//! Its hash is the identity of the cluster. Every signature covers it, so a signature for one
//! cluster is invalid in another. A genesis never changes. Blocks change the registry and the
//! validator sets later.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_chain::ValidatorSet;
use tributary_chain::certificate::ValidatorSetError;
use tributary_chain::engine::{BFT_VALIDATORS_MIN, EngineKind};
use tributary_chain::operation::{AssetEntry, InstitutionEntry};
use tributary_routing::RouteTable;
use tributary_types::codec::{Decode, DecodeError, EXTENDED, Encode, Reader, encode_list};
use tributary_types::{ChainId, Domain, Hash, PublicKey, TimeMs};

use crate::limits::{
    CHAINS_MAX, CLUSTER_NAME_BYTES_MAX, ID_WINDOW_MS_MAX, STATEMENTS_UNACKNOWLEDGED_MAX,
    WAITING_REFUNDS_MAX,
};
use crate::rules_version::{RULES_FIRST, RULES_MAX, RULES_OF_NEW_GENESIS, RULES_WITH_BFT};
use crate::shape::AddedChain;
use crate::state::registry::{Registry, RegistryError};

/// The kind of accounts that a chain has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[repr(u8)]
pub enum ChainKind {
    /// User accounts and proxies.
    User = 1,
    /// High-frequency accounts and the registry.
    Hf = 2,
}

impl Encode for ChainKind {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(*self as u8);
    }
}

impl Decode for ChainKind {
    const BYTES_MIN: usize = 1;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match u8::decode(reader)? {
            1 => Ok(Self::User),
            2 => Ok(Self::Hf),
            other => Err(DecodeError::Invalid { what: "chain kind", value: u64::from(other) }),
        }
    }
}

/// One chain of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChainSpec {
    /// The chain's number.
    pub id: ChainId,
    /// `user` or `hf`.
    pub kind: ChainKind,
    /// The public keys of the validators, which sign its headers. A validator's number is its index
    /// here.
    pub validators: Vec<PublicKey>,
    /// The engine with which the chain begins: `raft` or `bft`. `bft` needs at least four
    /// validators, and version 8 of the rules.
    #[serde(default, skip_serializing_if = "EngineKind::is_raft")]
    pub engine: EngineKind,
}

/// Raft is not encoded. So clusters from before there were two engines keep their identity.
impl Encode for ChainSpec {
    fn encode(&self, out: &mut Vec<u8>) {
        (self.id, self.kind).encode(out);
        if self.engine == EngineKind::Bft {
            EXTENDED.encode(out);
        }
        self.validators.encode(out);
    }
}

impl Decode for ChainSpec {
    const BYTES_MIN: usize = ChainId::BYTES_MIN + ChainKind::BYTES_MIN + 4;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (id, kind) = Decode::decode(reader)?;
        let engine = if reader.take_extended() { EngineKind::Bft } else { EngineKind::Raft };
        Ok(Self { id, kind, validators: Vec::decode(reader)?, engine })
    }
}

/// The rules of execution, equal on all chains.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Parameters {
    /// The version of the rules of execution with which the chains begin.
    ///
    /// It is at most [`RULES_MAX`]. The module [`crate::rules_version`] tells what each version
    /// does.
    #[serde(default = "rules_first")]
    pub rules: u64,
    /// Block time between two settlements of a user chain.
    pub settlement_interval_ms: u64,
    /// How far the time in a payment's id may be before block time. An older id is `expired`.
    pub id_window_back_ms: u64,
    /// How far the time in a payment's id may be after block time. A later id is `from_future`.
    pub id_window_ahead_ms: u64,
    /// Most that block time advances in one block.
    /// From protocol version 9, an empty block can take 10,000 such steps.
    pub time_step_ms_max: u64,
    /// A user chain stops settling while the HF chain has not acknowledged this many of its
    /// statements.
    pub statements_unacknowledged_max: u64,
    /// Most refunds and payouts of one chain that may wait for money. A value above 32,768 has the
    /// same effect as that limit.
    ///
    /// It is [`WAITING_REFUNDS_OF_CHAIN_MAX`](crate::limits::WAITING_REFUNDS_OF_CHAIN_MAX). In old
    /// versions of the rules this is the limit for each proxy.
    pub waiting_refunds_max: u64,
}

/// Version 1 is not encoded. So clusters from before there were versions keep their identity.
impl Encode for Parameters {
    fn encode(&self, out: &mut Vec<u8>) {
        self.settlement_interval_ms.encode(out);
        self.id_window_back_ms.encode(out);
        self.id_window_ahead_ms.encode(out);
        self.time_step_ms_max.encode(out);
        self.statements_unacknowledged_max.encode(out);
        self.waiting_refunds_max.encode(out);
        if self.rules != RULES_FIRST {
            self.rules.encode(out);
        }
    }
}

const fn rules_first() -> u64 {
    RULES_FIRST
}

/// The parameters of a genesis file without any.
fn parameters_first() -> Parameters {
    Parameters { rules: RULES_FIRST, ..Parameters::default() }
}

impl Default for Parameters {
    fn default() -> Self {
        Self {
            rules: RULES_OF_NEW_GENESIS,
            settlement_interval_ms: 200,
            id_window_back_ms: 600_000,
            id_window_ahead_ms: 60_000,
            time_step_ms_max: 3_600_000,
            statements_unacknowledged_max: 4,
            waiting_refunds_max: 65_536,
        }
    }
}

/// `genesis.json` defines a cluster. `tributary deploy create` or `tributary cluster up` writes it.
/// Its hash is the cluster's identity, so it must never change once the cluster has started. Later
/// changes of chains, currencies, institutions and rules are made by commands, and stand in blocks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Genesis {
    /// A name for people, of up to 64 bytes.
    pub cluster: String,
    /// Block time of every chain at height 0.
    pub created: TimeMs,
    /// User chains and exactly one HF chain, ascending by id.
    pub chains: Vec<ChainSpec>,
    /// The currencies with which the cluster begins.
    pub assets: Vec<AssetEntry>,
    /// The institutions with which the cluster begins. At least one must be an operator.
    pub institutions: Vec<InstitutionEntry>,
    /// The first route table: a `version`, and the lists `user` and `hf`. Each entry of a list
    /// gives the slots from `first` to `last` to a `chain`.
    pub routes: RouteTable,
    /// The parameters of execution, which are equal on all chains.
    #[serde(default = "parameters_first")]
    pub parameters: Parameters,
    /// Later chains, from a verified [`ShapeProof`](crate::ShapeProof). They are part of neither
    /// the file nor the hash.
    #[serde(skip)]
    pub added: Vec<AddedChain>,
}

impl Encode for Genesis {
    fn encode(&self, out: &mut Vec<u8>) {
        encode_list(self.cluster.as_bytes(), out);
        self.created.encode(out);
        encode_list(&self.chains, out);
        encode_list(&self.assets, out);
        encode_list(&self.institutions, out);
        self.routes.encode(out);
        self.parameters.encode(out);
    }
}

/// Why the content of a genesis file is refused.
#[derive(Debug, Error)]
pub enum GenesisFileError {
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error(transparent)]
    Invalid(#[from] GenesisError),
}

/// Why a genesis is refused.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum GenesisError {
    /// The cluster's name is empty or too long.
    #[error("cluster name has {0} bytes, expected 1 to {CLUSTER_NAME_BYTES_MAX}")]
    ClusterName(usize),
    #[error("{0} chains, at most {CHAINS_MAX} are allowed")]
    TooManyChains(usize),
    /// Chains are out of order or one is listed twice.
    #[error("chain {found} follows chain {previous}: chains must ascend by id")]
    ChainOrder {
        previous: ChainId,
        /// This one should have a larger id.
        found: ChainId,
    },
    /// There must be exactly one HF chain.
    #[error("{0} HF chains, expected exactly one")]
    HfChains(usize),
    /// A chain has an invalid validator set.
    #[error("chain {chain}: {error}")]
    Validators { chain: ChainId, error: ValidatorSetError },
    /// The route table contains a chain that does not exist, or is of the wrong kind.
    #[error(
        "route table: chain {chain} has slots of {kind:?} accounts, but is missing or of another kind"
    )]
    Route {
        chain: ChainId,
        /// The kind that the slots require.
        kind: ChainKind,
    },
    /// The first entries of the registry contradict each other.
    #[error("registry: {0}")]
    Registry(#[from] RegistryError),
    /// Without an operator that has a key, the registry could never change.
    #[error("no institution is an operator with a key")]
    NoOperator,
    /// A parameter is outside its bounds.
    #[error("parameter {name} is {found}, allowed is {min} to {max}")]
    Parameter { name: &'static str, found: u64, min: u64, max: u64 },
    /// The genesis has no such chain.
    #[error("the genesis has no chain {0}")]
    UnknownChain(ChainId),
    #[error(
        "chain {chain} has {validators} validators and rules version {rules}, but the engine bft \
         needs at least {BFT_VALIDATORS_MIN} validators and version {RULES_WITH_BFT}"
    )]
    Engine { chain: ChainId, validators: usize, rules: u64 },
}

impl Genesis {
    /// The cluster's identity. Every signature covers it.
    #[must_use]
    pub fn hash(&self) -> Hash {
        Domain::Genesis.hash_value(self)
    }

    /// Reads the content of a genesis file, and [validates](Self::validate) it.
    ///
    /// # Errors
    /// It is no genesis in JSON, or breaks a rule.
    pub fn from_json(json: &[u8]) -> Result<Self, GenesisFileError> {
        let genesis: Self = serde_json::from_slice(json)?;
        genesis.validate()?;
        Ok(genesis)
    }

    /// Checks everything that a ledger relies on.
    ///
    /// # Errors
    /// [`GenesisError`] for the first broken rule.
    pub fn validate(&self) -> Result<(), GenesisError> {
        let name_bytes = self.cluster.len();
        if !(1..=CLUSTER_NAME_BYTES_MAX).contains(&name_bytes) {
            return Err(GenesisError::ClusterName(name_bytes));
        }
        self.validate_chains()?;
        self.validate_routes()?;
        let registry = Registry::of(&self.assets, &self.institutions)?;
        if !registry.has_operator() {
            return Err(GenesisError::NoOperator);
        }
        self.parameters.validate()
    }

    #[must_use]
    pub fn chain(&self, id: ChainId) -> Option<&ChainSpec> {
        self.chains.iter().find(|chain| chain.id == id)
    }

    /// The HF chain. Chain 0 if there is none; [`Genesis::validate`] refuses such a genesis.
    #[must_use]
    pub fn hf_chain(&self) -> ChainId {
        let hf = self.chains.iter().find(|chain| chain.kind == ChainKind::Hf);
        hf.map_or(ChainId::default(), |chain| chain.id)
    }

    /// The engine with which a chain begins. An added chain begins with Raft.
    #[must_use]
    pub fn first_engine(&self, id: ChainId) -> EngineKind {
        self.chain(id).map_or(EngineKind::Raft, |spec| spec.engine)
    }

    /// The first validator set of a chain.
    #[must_use]
    pub fn validator_set(&self, id: ChainId) -> Option<ValidatorSet> {
        match self.chain(id) {
            Some(spec) => ValidatorSet::new(0, spec.validators.clone()).ok(),
            None => self.added_chain(id).map(|added| added.validators.clone()),
        }
    }

    #[must_use]
    pub fn added_chain(&self, id: ChainId) -> Option<&AddedChain> {
        self.added.iter().find(|added| added.id == id)
    }

    fn validate_chains(&self) -> Result<(), GenesisError> {
        if self.chains.len() > CHAINS_MAX {
            return Err(GenesisError::TooManyChains(self.chains.len()));
        }
        for pair in self.chains.windows(2) {
            if pair[0].id >= pair[1].id {
                return Err(GenesisError::ChainOrder { previous: pair[0].id, found: pair[1].id });
            }
        }
        let hf_chains = self.chains.iter().filter(|chain| chain.kind == ChainKind::Hf).count();
        if hf_chains != 1 {
            return Err(GenesisError::HfChains(hf_chains));
        }
        for chain in &self.chains {
            ValidatorSet::new(0, chain.validators.clone())
                .and_then(|set| set.check_keys())
                .map_err(|error| GenesisError::Validators { chain: chain.id, error })?;
            let (validators, rules) = (chain.validators.len(), self.parameters.rules);
            let allows_bft = validators >= BFT_VALIDATORS_MIN && rules >= RULES_WITH_BFT;
            if chain.engine == EngineKind::Bft && !allows_bft {
                return Err(GenesisError::Engine { chain: chain.id, validators, rules });
            }
        }
        Ok(())
    }

    fn validate_routes(&self) -> Result<(), GenesisError> {
        let of_kind = |kind| -> BTreeSet<ChainId> {
            self.chains.iter().filter(|chain| chain.kind == kind).map(|chain| chain.id).collect()
        };
        let check = |named: Vec<ChainId>, kind| {
            let known = of_kind(kind);
            match named.into_iter().find(|chain| !known.contains(chain)) {
                Some(chain) => Err(GenesisError::Route { chain, kind }),
                None => Ok(()),
            }
        };
        check(self.routes.user_chains(), ChainKind::User)?;
        check(self.routes.hf_chains(), ChainKind::Hf)
    }
}

impl Parameters {
    fn validate(&self) -> Result<(), GenesisError> {
        let bounds = [
            ("rules", self.rules, RULES_FIRST, RULES_MAX),
            ("settlement_interval_ms", self.settlement_interval_ms, 1, ID_WINDOW_MS_MAX),
            ("id_window_back_ms", self.id_window_back_ms, 1, ID_WINDOW_MS_MAX),
            ("id_window_ahead_ms", self.id_window_ahead_ms, 0, ID_WINDOW_MS_MAX),
            ("time_step_ms_max", self.time_step_ms_max, 1, u64::MAX),
            (
                "statements_unacknowledged_max",
                self.statements_unacknowledged_max,
                1,
                STATEMENTS_UNACKNOWLEDGED_MAX,
            ),
            ("waiting_refunds_max", self.waiting_refunds_max, 0, WAITING_REFUNDS_MAX),
        ];
        for (name, found, min, max) in bounds {
            if !(min..=max).contains(&found) {
                return Err(GenesisError::Parameter { name, found, min, max });
            }
        }
        Ok(())
    }
}
