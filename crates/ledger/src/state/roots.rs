//! The state root is a hash over the parts of the state.
//!
//! Together, the parts commit to everything that execution reads, except what is in the header
//! (height, time, parent) or in the genesis.
//!
//! Hashing the changed rows and their tree nodes takes a third of the execution time. So a user
//! chain does it once for many blocks. A header has a state root only if it is the first in a span
//! of [`STATE_ROOT_INTERVAL_MS`] or [`STATE_ROOT_INTERVAL_BLOCKS`], or if its block is empty. A
//! leader adds an empty block when a client waits for a state root.

use serde::{Deserialize, Serialize};
use tributary_chain::DenseTree;
use tributary_chain::merkle::TreeCommitment;
use tributary_types::{ChainId, Domain, Hash, TimeMs, canonical};

use crate::ledger::{ChainState, Ledger};
use crate::resharding::ShapeHashes;

/// A user chain has at least one header with a state root in this much block time.
pub const STATE_ROOT_INTERVAL_MS: u64 = 1_000;
/// A user chain has at least one header with a state root in this many blocks. This matters if
/// block time stands still, because clocks were set back.
pub const STATE_ROOT_INTERVAL_BLOCKS: u64 = 1_024;
/// This many rows are hashed in a fraction of a millisecond.
const ROWS_FEW: usize = 1_024;
/// This many ids are hashed in the time of one row with its tree nodes.
const IDS_PER_ROW: usize = 32;
/// The spans of this many chains start at different times. So the chains on one machine do not all
/// hash at once.
const CHAINS_IN_TURN: u64 = 4;

/// The parts that `state_root` commits to. A part that a kind of chain does not have is an empty
/// tree or a zero hash.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StateParts {
    /// User, issuer and control accounts.
    pub accounts: TreeCommitment,
    /// Proxies and their waiting refunds (user chain). The HF chain has none. Under a charter, the
    /// root of its empty tree commits to the trust list.
    pub proxies: TreeCommitment,
    /// Merchants (HF chain).
    pub merchants: TreeCommitment,
    /// Assets, institutions and their keys. From version 6 of the rules on, also the rules and the
    /// state of terms, from 7 on the shape: a further part would change the form of proofs.
    pub registry: Hash,
    pub routes: Hash,
    /// The ids of recent payments and operations.
    pub id_window: Hash,
    /// Inboxes and outboxes.
    pub channels: Hash,
    /// Unanswered transfers to other chains (user chain), or the records once there is one (HF chain).
    pub transfers: Hash,
    /// The progress of settlement: the chain's own (user chain), or that of each user chain (HF
    /// chain). Once the HF chain has a scheme of clearing, also its schemes and journal.
    pub settlement: Hash,
}
canonical!(StateParts {
    accounts: TreeCommitment,
    proxies: TreeCommitment,
    merchants: TreeCommitment,
    registry: Hash,
    routes: Hash,
    id_window: Hash,
    channels: Hash,
    transfers: Hash,
    settlement: Hash,
});

impl Default for StateParts {
    fn default() -> Self {
        let no_tree = TreeCommitment { root: Hash::ZERO, count: 0 };
        let no_hash = Hash::ZERO;
        Self {
            accounts: no_tree,
            proxies: no_tree,
            merchants: no_tree,
            registry: no_hash,
            routes: no_hash,
            id_window: no_hash,
            channels: no_hash,
            transfers: no_hash,
            settlement: no_hash,
        }
    }
}

impl StateParts {
    #[must_use]
    pub fn root(&self) -> Hash {
        Domain::State.hash_value(self)
    }
}

/// A state root in the making. Every part puts its hashes here.
pub(crate) struct Root {
    /// `registry` is still the hash of the registry alone.
    pub(crate) parts: StateParts,
    /// The hashes of the rules and of the tables that came with version 6 or later, in the order of
    /// the list of parts. Empty before version 6.
    pub(crate) terms: Vec<u8>,
    /// `None` before version 7.
    pub(crate) shape: Option<ShapeHashes>,
    pub(crate) id_answers: TreeCommitment,
    /// `None` unless the chain has a topology.
    pub(crate) topology: Option<Hash>,
}

impl Ledger {
    /// The root of the present state. If the header has none, this hashes the changed rows.
    pub fn state_root(&mut self) -> Hash {
        if !self.header.has_state_root() {
            self.commit_state();
        }
        self.parts.root()
    }

    /// Whether the next header must have a state root, whatever its block contains. `time` is its
    /// block time.
    pub(crate) fn needs_state_root(&self, time: TimeMs) -> bool {
        let span = |time| span(self.chain(), time);
        let height = self.header.height.get().saturating_add(1);
        !self.has_periodic_state_roots()
            || span(time) != span(self.header.time)
            || height.is_multiple_of(STATE_ROOT_INTERVAL_BLOCKS)
    }

    /// Whether the next block, at this time, must hash the state and more than [`ROWS_FEW`] rows
    /// changed.
    #[must_use]
    pub fn has_much_to_hash(&self, time: TimeMs) -> bool {
        let proxies = match &self.chain_state {
            ChainState::User(user) => user.proxies.touched(),
            ChainState::Hf(_) => 0,
        };
        let ids = self.core.window.undigested() / IDS_PER_ROW;
        let rows = self.core.accounts.touched()
            + proxies
            + self.core.terms.touched()
            + self.core.credit.lines.touched()
            + self.core.compliance.charges.touched()
            + self.core.compliance.profiles.touched();
        rows + ids > ROWS_FEW && self.needs_state_root(time)
    }

    /// The block time from which the next header has a state root. `None` if the last header has
    /// one.
    pub(crate) fn state_root_due(&self) -> Option<TimeMs> {
        let next = span(self.chain(), self.header.time) + 1;
        let begin = next.saturating_mul(STATE_ROOT_INTERVAL_MS);
        let due = TimeMs::new(begin.saturating_sub(offset_ms(self.chain())));
        (!self.header.has_state_root()).then_some(due)
    }

    /// Updates all trees and hashes. The channels must be committed already.
    pub(crate) fn commit_state(&mut self) {
        let empty = DenseTree::default().commitment();
        let parts = StateParts { proxies: empty, merchants: empty, ..StateParts::default() };
        let mut root =
            Root { parts, terms: Vec::new(), shape: None, id_answers: empty, topology: None };
        self.each_part(|_, part, _| part.commit(&mut root));
        let Root { mut parts, terms, shape, id_answers, topology } = root;
        if !terms.is_empty() {
            let bytes = [&parts.registry.as_bytes()[..], &terms].concat();
            parts.registry = Domain::StatePart.hash(&bytes);
        }
        if let Some(shape) = shape {
            let topology = topology.map(|hash| (hash, self.epoch_ms()));
            parts.registry = self.core.shape.extend(parts.registry, shape, id_answers, topology);
        }
        parts.proxies = self.trust_commitment().unwrap_or(parts.proxies);
        if let ChainState::Hf(hf) = &mut self.chain_state {
            hf.clearing.extend_root(&mut parts);
        }
        self.parts = parts;
        self.core.index_new_accounts();
    }

    /// Whether some headers have no state root.
    pub(crate) const fn has_periodic_state_roots(&self) -> bool {
        self.core.rules.version.has_periodic_state_roots
            && matches!(self.chain_state, ChainState::User(_))
    }
}

/// The number of the span that contains a block time.
const fn span(chain: ChainId, time: TimeMs) -> u64 {
    time.get().saturating_add(offset_ms(chain)) / STATE_ROOT_INTERVAL_MS
}

const fn offset_ms(chain: ChainId) -> u64 {
    chain.get() as u64 % CHAINS_IN_TURN * STATE_ROOT_INTERVAL_MS / CHAINS_IN_TURN
}
