//! Keys, genesis, and the topology: which node hosts which replicas.

use std::collections::BTreeMap;
use std::ops::Range;

use tributary_chain::operation::InstitutionEntry;
use tributary_chain::{EngineKind, ValidatorSet};
use tributary_ledger::Genesis;
use tributary_ledger::limits::CHAINS_MAX;
use tributary_replica::ReplicaConfig;
use tributary_types::{AssetId, ChainId, Hash, InstitutionId, PublicKey, SigningKey};

use crate::runtime::prng::{Chance, Prng};
use crate::scenario::{Engine, Scenario};

/// The asset of most accounts.
pub const POUND: AssetId = AssetId::new(1);
pub const EURO: AssetId = AssetId::new(2);
/// This and the next one are in the genesis of a run with exchanges. The longest path needs four assets.
pub const YEN: AssetId = AssetId::new(60);
pub const KRONE: AssetId = AssetId::new(61);
/// The operator of the cluster. It sponsors most accounts.
pub const BANK: InstitutionId = InstitutionId::new(7);
pub const SHOPS: InstitutionId = InstitutionId::new(8);
/// It is registered before a charter, and may be suspended or leave.
pub const THIRD: InstitutionId = InstitutionId::new(9);
/// The number of the batch key that the operator gives to [`SHOPS`] before a charter.
pub const PLANTED_KEY: u16 = 1;

const PLANNED_MAX: u64 = 3;
const NEVER_UP: Chance = Chance::percent(25);

#[derive(Debug)]
pub struct Cluster {
    pub genesis: Genesis,
    /// The hash of the genesis.
    pub hash: Hash,
    pub hf: ChainId,
    pub users: Vec<ChainId>,
    /// Those of the genesis.
    pub chains: Vec<ChainId>,
    /// The chains that the operator may add, ascending. Each has nodes of its own.
    pub planned: Vec<ChainId>,
    /// The planned chains whose nodes are never started.
    never_up: Vec<ChainId>,
    /// The node that hosts each validator of each chain.
    homes: BTreeMap<(ChainId, u16), u16>,
    /// The chains and validators that each node hosts.
    nodes: Vec<Vec<(ChainId, u16)>>,
    /// The validators of each chain that have a node, ascending.
    placed: BTreeMap<ChainId, Vec<u16>>,
    /// The first set of each chain.
    sets: BTreeMap<ChainId, ValidatorSet>,
    replicas: u16,
    /// The Byzantine validators of each chain.
    byzantine: BTreeMap<ChainId, Range<u16>>,
    /// The node of a validator's second process.
    twins: BTreeMap<(ChainId, u16), u16>,
}

#[must_use]
pub fn validator_key(chain: ChainId, validator: u16) -> SigningKey {
    key(1, u32::from(chain.get()), validator)
}

#[must_use]
pub fn other_institution(than: InstitutionId) -> InstitutionId {
    if than == BANK { SHOPS } else { BANK }
}

/// The key of an institution with this number. Key 0 is in the genesis.
#[must_use]
pub fn institution_key(institution: InstitutionId, number: u16) -> SigningKey {
    key(2, institution.get(), number)
}

#[must_use]
pub fn owner_key(number: u32) -> SigningKey {
    key(3, number, 0)
}

/// A key that is registered nowhere.
#[must_use]
pub fn strangers_key(number: u32) -> SigningKey {
    key(4, number, 0)
}

#[must_use]
pub fn governing_key(number: u64) -> SigningKey {
    key(5, u32::try_from(number).unwrap_or(u32::MAX), 0)
}

/// A key that the dealer of this institution may register.
#[must_use]
pub fn dealer_key(institution: InstitutionId, number: u16) -> SigningKey {
    key(6, institution.get(), number)
}

fn key(purpose: u8, number: u32, part: u16) -> SigningKey {
    let mut seed = [purpose; 32];
    seed[..4].copy_from_slice(&number.to_le_bytes());
    seed[4..6].copy_from_slice(&part.to_le_bytes());
    SigningKey::from_seed(seed)
}

fn first_keys(scenario: &Scenario, chain: ChainId) -> Vec<PublicKey> {
    (0..scenario.replicas_of(chain)).map(|index| validator_key(chain, index).public()).collect()
}

fn genesis(scenario: &Scenario, users: &[ChainId], hf: ChainId) -> Genesis {
    let institution =
        |id, name| tributary_testing::institution(id, name, institution_key(id, 0).public());
    let shops = InstitutionEntry { operator: false, ..institution(SHOPS, "shops") };
    let institutions = vec![institution(BANK, "bank"), shops];
    let mut genesis = Genesis {
        cluster: format!("simulation {}", scenario.seed),
        created: scenario.start,
        assets: vec![tributary_testing::asset(POUND, "GBP"), tributary_testing::asset(EURO, "EUR")],
        parameters: scenario.parameters,
        ..tributary_testing::genesis(users, hf, |chain| first_keys(scenario, chain), institutions)
    };
    if scenario.exchanges {
        genesis
            .assets
            .extend([tributary_testing::asset(YEN, "JPY"), tributary_testing::asset(KRONE, "NOK")]);
    }
    if scenario.engine == Engine::Bft {
        for entry in genesis.chains.iter_mut().filter(|it| scenario.gets_bft(it.id)) {
            entry.engine = EngineKind::Bft;
        }
    }
    genesis
}

impl Cluster {
    /// The cluster of a scenario.
    pub fn new(scenario: &Scenario) -> Result<Self, String> {
        if usize::from(scenario.chains) > CHAINS_MAX {
            return Err(format!("{} chains, at most {CHAINS_MAX} are possible", scenario.chains));
        }
        let users: Vec<_> = (1..=scenario.user_chains()).map(ChainId::new).collect();
        let hf = ChainId::new(scenario.chains);
        let chains: Vec<_> = users.iter().copied().chain([hf]).collect();
        scenario.check_engine()?;
        let validators = |chain| first_keys(scenario, chain);
        let genesis = genesis(scenario, &users, hf);
        genesis.validate().map_err(|error| error.to_string())?;
        let mut prng = Prng::new(scenario.seed).fork("planned");
        let count = if scenario.growth { prng.between(1, PLANNED_MAX) } else { 0 };
        let planned: Vec<_> = (hf.get() + 1..).zip(0..count).map(|it| ChainId::new(it.0)).collect();
        let never_up = planned.iter().copied().filter(|_| prng.happens(NEVER_UP)).collect();
        let mut nodes: Vec<Vec<(ChainId, u16)>> = Vec::new();
        for chain in chains.iter().chain(&planned) {
            for validator in 0..scenario.replicas_of(*chain) {
                match nodes.get_mut(usize::from(validator)) {
                    Some(node) if scenario.shared_nodes && *chain <= hf => {
                        node.push((*chain, validator))
                    }
                    _ => nodes.push(vec![(*chain, validator)]),
                }
            }
        }
        let homes = (0..)
            .zip(&nodes)
            .flat_map(|(node, hosted)| hosted.iter().map(move |replica| (*replica, node)))
            .collect();
        let set = |chain: &ChainId| Some((*chain, ValidatorSet::new(0, validators(*chain)).ok()?));
        let sets = chains.iter().chain(&planned).filter_map(set).collect();
        let (hash, replicas) = (genesis.hash(), scenario.replicas);
        let numbers = |chain: &ChainId| (*chain, (0..scenario.replicas_of(*chain)).collect());
        let placed = chains.iter().chain(&planned).map(numbers).collect();
        let byzantine = |chain: &ChainId| {
            let switches = scenario.has_bft() && genesis.first_engine(*chain).is_raft();
            (
                *chain,
                replicas - scenario.byzantine.min(if switches { 1 } else { replicas })..replicas,
            )
        };
        Ok(Self {
            byzantine: chains.iter().chain(&planned).map(byzantine).collect(),
            twins: BTreeMap::new(),
            genesis,
            hash,
            hf,
            users,
            chains,
            planned,
            never_up,
            homes,
            nodes,
            placed,
            sets,
            replicas,
        })
    }

    /// The node that hosts a validator; node 0 for an unknown validator.
    #[must_use]
    pub fn home(&self, chain: ChainId, validator: u16) -> u16 {
        self.homes.get(&(chain, validator)).copied().unwrap_or(0)
    }

    /// Gives a validator a new node, and returns its number.
    pub fn add_node(&mut self, chain: ChainId, validator: u16) -> u16 {
        let node = self.node_count();
        self.nodes.push(vec![(chain, validator)]);
        self.homes.insert((chain, validator), node);
        self.placed.entry(chain).or_default().push(validator);
        node
    }

    #[must_use]
    pub fn is_byzantine(&self, chain: ChainId, validator: u16) -> bool {
        self.byzantine.get(&chain).is_some_and(|numbers| numbers.contains(&validator))
    }

    #[must_use]
    pub fn is_byzantine_node(&self, node: u16) -> bool {
        self.hosted(node).iter().any(|(chain, validator)| self.is_byzantine(*chain, *validator))
    }

    /// Gives a validator a second node, and returns its number.
    pub fn add_twin(&mut self, chain: ChainId, validator: u16) -> u16 {
        let node = self.node_count();
        self.nodes.push(vec![(chain, validator)]);
        self.twins.insert((chain, validator), node);
        node
    }

    /// Returns their nodes.
    pub fn remove_twins(&mut self, is_chosen: impl Fn(ChainId, u16) -> bool) -> Vec<u16> {
        let removed = self.twins.extract_if(.., |it, _| is_chosen(it.0, it.1));
        let nodes: Vec<_> = removed.map(|(_, node)| node).collect();
        nodes.iter().for_each(|node| self.nodes[usize::from(*node)].clear());
        nodes
    }

    #[must_use]
    pub fn twin(&self, chain: ChainId, validator: u16) -> Option<u16> {
        self.twins.get(&(chain, validator)).copied()
    }

    #[must_use]
    pub fn is_twin(&self, node: u16) -> bool {
        self.twins.values().any(|twin| *twin == node)
    }

    pub fn remove_replica(&mut self, chain: ChainId, validator: u16) {
        self.nodes.iter_mut().for_each(|hosted| hosted.retain(|it| *it != (chain, validator)));
        self.placed.entry(chain).or_default().retain(|it| *it != validator);
    }

    /// The validators of a chain that have a node, ascending.
    #[must_use]
    pub fn placed(&self, chain: ChainId) -> &[u16] {
        self.placed.get(&chain).map_or(&[], Vec::as_slice)
    }

    /// This validator if it has a node, or else the next one in turn that has.
    #[must_use]
    pub fn placed_from(&self, chain: ChainId, validator: u16) -> u16 {
        let placed = self.placed(chain);
        placed.iter().find(|it| **it >= validator).or(placed.first()).copied().unwrap_or(0)
    }

    /// The validator that a caller tries after this one.
    #[must_use]
    pub fn placed_after(&self, chain: ChainId, validator: u16) -> u16 {
        self.placed_from(chain, self.placed_from(chain, validator) + 1)
    }

    /// The replicas of a node: each chain with the validator's number in it.
    #[must_use]
    pub fn hosted(&self, node: u16) -> &[(ChainId, u16)] {
        self.nodes.get(usize::from(node)).map_or(&[], Vec::as_slice)
    }

    /// The planned chain that a node is for.
    #[must_use]
    pub fn added_chain_of(&self, node: u16) -> Option<ChainId> {
        self.hosted(node).iter().map(|(chain, _)| *chain).find(|it| self.planned.contains(it))
    }

    #[must_use]
    pub fn comes_up(&self, chain: ChainId) -> bool {
        !self.never_up.contains(&chain)
    }

    #[must_use]
    pub fn node_count(&self) -> u16 {
        u16::try_from(self.nodes.len()).unwrap_or(u16::MAX)
    }

    /// The size of every first set, except that of a lone chain.
    #[must_use]
    pub const fn replicas(&self) -> u16 {
        self.replicas
    }

    #[must_use]
    pub fn set(&self, chain: ChainId) -> Option<&ValidatorSet> {
        self.sets.get(&chain)
    }

    pub fn first_sets(&self) -> impl Iterator<Item = (ChainId, &ValidatorSet)> {
        self.sets.iter().map(|(chain, set)| (*chain, set))
    }

    /// How many validators of a first set may fail while the others still form a quorum.
    #[must_use]
    pub const fn spare(&self) -> u16 {
        (self.replicas - 1) / 2
    }

    pub fn channels(&self) -> impl Iterator<Item = (ChainId, ChainId)> + '_ {
        let pairs = self.sets.keys().flat_map(|from| self.sets.keys().map(move |to| (*from, *to)));
        pairs.filter(|(from, to)| from != to)
    }

    #[must_use]
    pub fn replica_config(
        &self,
        scenario: &Scenario,
        chain: ChainId,
        validator: u16,
    ) -> ReplicaConfig {
        ReplicaConfig {
            tick_ms: scenario.tick_ms,
            election_ticks: scenario.election_ticks,
            limits: scenario.limits,
            streams_snapshots: true,
            keeps_sealed_on_disk: true,
            has_colliding_hashes: validator % 2 == 1,
            ..ReplicaConfig::new(chain, validator, validator_key(chain, validator))
        }
    }
}
