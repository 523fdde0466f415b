//! Restores a backup into a scratch directory.
//!
//! It takes no node's configuration, so it cannot reach a key, a peer or a store of packs. The data stay
//! a draft, from which no node starts: one with real keys would sign a second epoch.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::{fs, io};

use tributary_ledger::{Genesis, IndexKey, Ledger};
use tributary_replica::store::CheckpointStore as _;
use tributary_service::data_dir;

use super::new_data::{DataOwner, NewData};
use super::replay::{cancelled, replay};
use super::restore::{Restoration, begin_node};
use super::{Backup, BackupError, Start, all_chains, at, invalid, with_added};
use crate::storage::Storage;

const PRIVATE_FOLDER_MODE: u32 = 0o700;

/// Makes the data of all chains, and loads them as a node does. It only reads the backup.
///
/// # Errors
/// [`BackupError`], also if `into` is neither absent nor empty.
pub fn rehearse(
    backup: &Backup,
    genesis: &Genesis,
    into: &Path,
) -> Result<Restoration, BackupError> {
    let manifest = backup.manifest()?;
    manifest.check_cluster(genesis)?;
    tributary_files::create_directory(into).map_err(at(into))?;
    if fs::read_dir(into).map_err(at(into))?.next().is_some() {
        return Err(at(into)(io::Error::other("a rehearsal needs an empty directory")));
    }
    fs::set_permissions(into, fs::Permissions::from_mode(PRIVATE_FOLDER_MODE)).map_err(at(into))?;
    let whole = with_added(genesis, manifest.shape.as_ref())?;
    let gone = cancelled(&whole.added);
    let chains: Vec<_> = all_chains(&whole).filter(|it| !gone.contains(it)).collect();
    let (storage, owner) = (begin_node(into)?, DataOwner::Node(chains.clone()));
    let mut drafts = [NewData { database: storage.database.clone(), packs: None, owner }];
    let (report, roots, _) =
        replay(backup, manifest, genesis, Start::Checkpoint, Some(&mut drafts))?;
    drop((drafts, storage));
    let storage = Storage::open(&data_dir::restoring(into), 0)?;
    for chain in chains {
        let saved = storage.checkpoints.load(chain)?;
        let saved = saved.ok_or_else(|| invalid(chain)("its state was not saved"))?;
        Ledger::restore_keyed(&whole, chain, saved.header, &saved.pages, IndexKey::FIXED)
            .map_err(invalid(chain))?;
    }
    Ok(Restoration { report, roots, aside: Vec::new() })
}
