//! The ledger of one chain, with its checkpoints and sealed pages.

use std::sync::Mutex;

use tributary_ledger::{BlockResult, Genesis, IndexKey, Ledger, SignatureVerifier};
use tributary_replica::store::{Checkpoint, CheckpointStore as _, StorageFault};
use tributary_replica::{Limits, Retained};
use tributary_storage::{Checkpoints, SealedPages};
use tributary_types::{ChainId, SigningKey};
use tributary_wire::node::ArchivedBlock;

use super::{ObserverError, lock};
use crate::history::replay::{self, ReplayError, ReplayedPages};

pub struct State {
    pub ledger: Ledger,
    sealed: SealedPages,
    replayed: ReplayedPages,
    limits: Limits,
    /// Whether a checkpoint is on disk, so that the next one needs only the changed pages.
    has_base: bool,
    unsaved_blocks: u64,
    unsaved_bytes: usize,
}

impl State {
    /// From the last checkpoint, or else from the genesis.
    pub fn load(
        genesis: &Genesis,
        chain: ChainId,
        checkpoints: &Mutex<Checkpoints>,
        sealed: SealedPages,
    ) -> Result<Self, ObserverError> {
        let unusable = |reason: String| ObserverError::State { chain, reason };
        let key = IndexKey::of_validator(&SigningKey::from_seed(rand::random()));
        let saved = lock(checkpoints).load(chain).map_err(|it| unusable(it.to_string()))?;
        let has_base = saved.is_some();
        let ledger = match saved {
            Some(Checkpoint { header, pages, .. }) => {
                Ledger::restore_keyed(genesis, chain, header, &pages, key)
                    .map_err(|it| it.to_string())
            }
            None => Ledger::genesis_keyed(genesis, chain, key).map_err(|it| it.to_string()),
        };
        let mut ledger = ledger.map_err(unusable)?;
        for page in ledger.missing_sealed().collect::<Vec<_>>() {
            let loaded = sealed.load(chain, &page).map_err(StorageFault::from);
            match loaded.map_err(|it| unusable(it.to_string()))? {
                Some(page) => ledger.load_sealed(&page).map_err(|it| unusable(it.to_string()))?,
                None => ledger.found_on_disk(page.id),
            }
        }
        let (replayed, limits) = (ReplayedPages::new(vec![sealed.clone()]), Limits::default());
        Ok(Self { ledger, sealed, replayed, limits, has_base, unsaved_blocks: 0, unsaved_bytes: 0 })
    }

    pub fn execute(
        &mut self,
        block: &ArchivedBlock,
        signatures: &dyn SignatureVerifier,
    ) -> Result<BlockResult, ReplayError> {
        let ArchivedBlock { header, body, .. } = block;
        let result = replay::execute(&mut self.ledger, &self.replayed, signatures, header, body)?;
        self.ledger.work_ahead(self.limits.large_table_rows);
        self.unsaved_blocks += 1;
        self.unsaved_bytes += body.len();
        Ok(result)
    }

    /// As often as on a node.
    pub const fn is_checkpoint_due(&self) -> bool {
        self.unsaved_blocks >= self.limits.checkpoint_after_blocks
            || self.unsaved_bytes >= self.limits.checkpoint_after_bytes
    }

    /// Also makes the stored blocks durable.
    pub fn save(&mut self, checkpoints: &Mutex<Checkpoints>) -> Result<(), StorageFault> {
        if self.unsaved_blocks == 0 {
            return Ok(());
        }
        let (chain, ledger) = (self.ledger.chain(), &mut self.ledger);
        let mut pages =
            if self.has_base { ledger.take_dirty_pages() } else { ledger.take_all_pages() };
        self.sealed.take_from(chain, &mut pages)?;
        let (header, height) = (ledger.header().clone(), ledger.header().height);
        let checkpoint = Checkpoint { index: height.get(), term: 0, header, pages };
        lock(checkpoints).save(chain, &checkpoint, !self.has_base)?;
        (self.has_base, self.unsaved_blocks, self.unsaved_bytes) = (true, 0, 0);
        // Only now: a start from the checkpoint before must find no later record in the index, and
        // all of its own pages.
        for (page, _) in ledger.resident_sealed().filter(|(page, _)| page.id.log.is_long()) {
            self.sealed.load(chain, &page)?;
        }
        ledger.release_sealed(height);
        self.sealed.prune(chain, &Retained::by(ledger))
    }
}
