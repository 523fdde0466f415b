//! Gives a store of old blocks the packs that it lacks. The cluster may run meanwhile.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use tributary_ledger::Genesis;
use tributary_storage::{Database, DatabaseLimits};
use tributary_types::{BlockHeight, ChainId, Hash};
use tributary_wire::node::ArchivedBlock;

use super::replay::state_at_tip;
use super::source::ChainSource;
use super::{Backup, BackupError, all_chains, at, system, with_added};
use crate::history::packs::{BlockOrigin, PackSettings, Packs, Removal, Repacked};
use crate::signatures::SignaturePool;

/// Looks at `chains`, or at all of the backup's if there are none.
///
/// # Errors
/// [`BackupError`]. The packs that were made before it stay.
pub fn repack(
    backup: &Backup,
    genesis: &Genesis,
    settings: &PackSettings,
    chains: &[ChainId],
) -> Result<BTreeMap<ChainId, Repacked>, BackupError> {
    let manifest = backup.manifest()?;
    manifest.check_cluster(genesis)?;
    let genesis = &with_added(genesis, manifest.shape.as_ref())?;
    let (signatures, stop) = (&SignaturePool::new(0, 0).map_err(system)?, &Arc::default());
    // It stays empty, because no pack is recorded.
    let scratch = tempfile::tempdir().map_err(at(&std::env::temp_dir()))?;
    let database = Database::open(scratch.path(), DatabaseLimits::default())?;
    let packs = Packs::with_store(settings, &database, genesis, Removal::AfterBackup, stop)?;
    let mut all = BTreeMap::new();
    for chain in all_chains(genesis).filter(|it| chains.is_empty() || chains.contains(it)) {
        let source = ChainSource { backup, manifest: &manifest, genesis, chain, signatures, stop };
        // The state names the validators that the certificates in a pack are checked against.
        let rules = source.rules_of(&state_at_tip(&source)?)?;
        packs.add_chain(Arc::new(rules), Arc::default());
        all.insert(chain, packs.repack((chain, source.tip_height()), &source)?);
    }
    Ok(all)
}

/// Each pack is verified before its upload, and again by each node that reads it.
impl BlockOrigin for ChainSource<'_> {
    type Error = BackupError;

    fn hash_at(&self, height: BlockHeight) -> Result<Hash, BackupError> {
        ChainSource::hash_at(self, height)
    }

    fn blocks(
        &self,
        heights: RangeInclusive<BlockHeight>,
        each: &mut dyn FnMut(&ArchivedBlock) -> Result<(), BackupError>,
    ) -> Result<(), BackupError> {
        let ((first, last), each) = (heights.into_inner(), RefCell::new(each));
        let give = |blocks: &[ArchivedBlock]| {
            let mut wanted = blocks.iter().filter(|block| block.header.height >= first);
            wanted.try_for_each(|block| each.borrow_mut()(block))
        };
        let (_, next) = self.execute_format_1((first, last), &give)?;
        self.read((next, last), |blocks| give(&blocks))
    }
}
