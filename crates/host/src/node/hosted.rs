//! The chains of which this node runs a replica now. They change as the ledger's topology does.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use crossbeam_channel::Sender;
use tributary_types::ChainId;

use crate::chain::ChainHandle;

/// Clones share the chains.
#[derive(Clone, Default)]
pub struct HostedChains(Arc<RwLock<State>>);

#[derive(Default)]
struct State {
    /// Each with the signal by which maintenance asks it for space in the log.
    running: BTreeMap<ChainId, (Arc<ChainHandle>, Sender<()>)>,
    /// Why a replica that the ledger gives this node does not run.
    obstacles: BTreeMap<ChainId, String>,
}

impl HostedChains {
    #[must_use]
    pub fn get(&self, chain: ChainId) -> Option<Arc<ChainHandle>> {
        self.read().running.get(&chain).map(|(handle, _)| Arc::clone(handle))
    }

    /// Ascending by chain.
    #[must_use]
    pub fn all(&self) -> Vec<Arc<ChainHandle>> {
        self.read().running.values().map(|(handle, _)| Arc::clone(handle)).collect()
    }

    #[must_use]
    pub fn space_wanted(&self) -> BTreeMap<ChainId, Sender<()>> {
        self.read().running.iter().map(|(chain, (_, sender))| (*chain, sender.clone())).collect()
    }

    #[must_use]
    pub fn obstacles(&self) -> Vec<String> {
        self.read().obstacles.values().cloned().collect()
    }

    pub fn insert(&self, handle: ChainHandle, space_wanted: Sender<()>) {
        self.write().running.insert(handle.chain, (Arc::new(handle), space_wanted));
    }

    pub fn remove(&self, chain: ChainId) {
        self.write().running.remove(&chain);
    }

    /// Logs those that are new.
    pub fn set_obstacles(&self, obstacles: BTreeMap<ChainId, String>) {
        let before = std::mem::replace(&mut self.write().obstacles, obstacles.clone());
        for (_, reason) in obstacles.iter().filter(|(chain, it)| before.get(chain) != Some(it)) {
            tracing::error!("{reason}");
        }
    }

    fn read(&self) -> RwLockReadGuard<'_, State> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, State> {
        self.0.write().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for HostedChains {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.read().running.keys()).finish()
    }
}
