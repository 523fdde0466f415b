//! The HF chain keeps the cluster's topology. No other chain hears of it, and no payment reads it.

use tributary_chain::topology::{LedgerTopology, ProcessKind, TopologyChange, TopologyChangeError};
use tributary_types::{ChainId, OutcomeCode};

use crate::collections::hashed::Hashed;
use crate::ledger::{ChainState, Ledger};
use crate::refusal::{Refusal, ensure};
use crate::shape::ChainStatus;
use crate::state::Core;
use crate::state::parts::{InvalidPage, Optional, Pages, Part};
use crate::state::roots::Root;

/// Its hash has a place of its own in the state root, so that it can be proved.
#[derive(Debug, Clone)]
pub(crate) struct StoredTopology {
    value: Hashed<LedgerTopology>,
}

impl Default for StoredTopology {
    fn default() -> Self {
        Self { value: Hashed::new(LedgerTopology::default()) }
    }
}

impl StoredTopology {
    pub(crate) const fn get(&self) -> &LedgerTopology {
        self.value.get()
    }

    /// # Errors
    /// [`Refusal`]. Then nothing is changed.
    pub(crate) fn change(&mut self, core: &Core, change: &TopologyChange) -> Result<(), Refusal> {
        let now = self.value.get();
        let next = now.after(change).map_err(|error| match error {
            TopologyChangeError::Full => OutcomeCode::LimitReached,
            TopologyChangeError::Address | TopologyChangeError::WrongFields(_) => {
                OutcomeCode::Malformed
            }
            _ => OutcomeCode::RegistryConflict,
        })?;
        if let Some(member) = change.member {
            let charter = core.governance.get().charter.as_ref();
            let is_own = charter.is_some_and(|charter| now.is_own(change, member, &charter.trust));
            ensure(is_own, OutcomeCode::Unauthorized)?;
        }
        ensure(fits_chains(&next, core), OutcomeCode::RegistryConflict)?;
        *self.value.change() = next;
        Ok(())
    }
}

/// Whether each replica is of a chain that its node can host, and each active chain has one.
fn fits_chains(topology: &LedgerTopology, core: &Core) -> bool {
    let hf_chain = core.rules.hf_chain;
    let fits = topology.replicas().all(|(node, replica)| match node.kind {
        ProcessKind::HfAggregator => replica.chain == hf_chain,
        _ => core.rules.user_chains.contains(&replica.chain),
    });
    let is_active = |chain: &ChainId| {
        core.shape.status(*chain).is_none_or(|status| status == ChainStatus::Active)
    };
    let mut active = core.rules.user_chains.iter().copied().filter(is_active).chain([hf_chain]);
    fits && active.all(|chain| topology.replicas().any(|(_, replica)| replica.chain == chain))
}

impl Optional for LedgerTopology {
    fn is_absent(&self) -> bool {
        self.serial == 0
    }
}

impl Part for StoredTopology {
    fn commit(&mut self, root: &mut Root) {
        let hash = Hashed::commit(&mut self.value);
        root.topology = (!self.value.get().is_absent()).then_some(hash);
    }

    fn pages(&self) -> Vec<u32> {
        self.value.pages()
    }

    fn take_dirty_pages(&mut self) -> Vec<u32> {
        self.value.take_dirty_pages()
    }

    fn encode_page(&self, number: u32, out: &mut Vec<u8>) {
        self.value.encode_page(number, out);
    }

    fn restore(&mut self, pages: Pages<'_>) -> Result<(), InvalidPage> {
        self.value.restore(pages)
    }

    fn is_consistent(&self) -> bool {
        Hashed::is_consistent(&self.value)
    }
}

impl Ledger {
    /// `None` on a user chain, and until the first change of the topology.
    #[must_use]
    pub fn topology(&self) -> Option<&LedgerTopology> {
        let ChainState::Hf(hf) = &self.chain_state else { return None };
        Some(hf.topology.value.get()).filter(|topology| !topology.is_absent())
    }
}
