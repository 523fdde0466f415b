//! Makes the data of nodes from a backup.
//!
//! Every replica of a chain gets the same checkpoint and an empty log, as if all had just received one
//! snapshot. In that state the chain waits for its [epoch](crate::epoch). The data are built beside
//! their place, and moved there once the whole backup is verified.

use std::fs;
use std::path::PathBuf;

use tributary_chain::{Certificate, Header};
use tributary_files::PUBLIC_MODE;
use tributary_ledger::{Genesis, Ledger};
use tributary_replica::store::{Checkpoint, CheckpointStore as _, StorageFault, StoredBlock};
use tributary_service::data_dir::{self, DataDirError, Origin};
use tributary_storage::SealedPages;
use tributary_transport::trust::Anchor;
use tributary_types::ChainId;

use super::replay::replay;
use super::{Backup, BackupError, Manifest, at};
use crate::config::NodeConfig;
use crate::storage::Storage;

/// Raft begins anew. Its index continues from the height.
const TERM: u64 = 1;

/// The data of one node, under construction.
pub(super) struct NewData {
    data_dir: PathBuf,
    chains: Vec<ChainId>,
    storage: Storage,
}

/// None of the nodes may have data. `id` is the one that all operators have agreed on.
///
/// # Errors
/// [`BackupError`]. No node has data then, unless the last step has failed.
pub fn restore(
    backup: &Backup,
    id: &str,
    genesis: &Genesis,
    nodes: &[NodeConfig],
) -> Result<Manifest, BackupError> {
    let manifest = backup.manifest()?;
    manifest.check_cluster(genesis)?;
    if manifest.id() != id {
        return Err(BackupError::OtherId { expected: id.to_owned(), found: manifest.id() });
    }
    for NodeConfig { data_dir, .. } in nodes {
        if data_dir::has_data(data_dir)? {
            return Err(DataDirError::Exists(data_dir.display().to_string()).into());
        }
    }
    let mut drafts = nodes.iter().map(NewData::begin).collect::<Result<Vec<_>, _>>()?;
    let anchor = replay(backup, &manifest, genesis, &mut drafts)?;
    nodes.iter().try_for_each(|node| restore_anchor(node, anchor))?;
    drafts.into_iter().try_for_each(|draft| draft.finish(&manifest))?;
    Ok(manifest)
}

/// The machine's own anchor may be of validators, an epoch or a charter that the backup lacks.
fn restore_anchor(node: &NodeConfig, anchor: Option<Anchor>) -> Result<(), BackupError> {
    let path = Anchor::path(&node.tls.ca);
    match anchor {
        Some(anchor) => anchor.write(&path).map_err(at(&path)),
        None if path.exists() => fs::remove_file(&path).map_err(at(&path)),
        None => Ok(()),
    }
}

impl NewData {
    fn begin(config: &NodeConfig) -> Result<Self, BackupError> {
        let draft = data_dir::restoring(&config.data_dir);
        if draft.try_exists().map_err(at(&draft))? {
            // What an interrupted restore has left may be damaged in any way.
            if let Err(fault @ StorageFault::InUse(_)) = Storage::open(&draft, 0) {
                return Err(fault.into());
            }
            fs::remove_dir_all(&draft).map_err(at(&draft))?;
        }
        data_dir::create(&draft, Origin::New, [])?;
        let chains = config.replicas.iter().map(|replica| replica.chain).collect();
        Ok(Self { data_dir: config.data_dir.clone(), chains, storage: Storage::open(&draft, 0)? })
    }

    pub(super) fn hosts(&self, chain: ChainId) -> bool {
        self.chains.contains(&chain)
    }

    pub(super) fn sealed(&self) -> SealedPages {
        self.storage.database.sealed()
    }

    pub(super) fn put(
        &self,
        blocks: &[StoredBlock],
        certified: &[(Header, Certificate)],
    ) -> Result<(), BackupError> {
        let store = &self.storage.blocks;
        store.put_blocks(blocks)?;
        Ok(certified.iter().try_for_each(|(header, it)| store.put_certificate(header, it))?)
    }

    /// Makes the chain's blocks durable too.
    pub(super) fn end_chain(&mut self, ledger: &mut Ledger) -> Result<(), BackupError> {
        let (header, pages) = (ledger.header().clone(), ledger.take_all_pages());
        let checkpoint = Checkpoint { index: header.height.get(), term: TERM, header, pages };
        Ok(self.storage.checkpoints.save(ledger.chain(), &checkpoint, true)?)
    }

    fn finish(self, manifest: &Manifest) -> Result<(), BackupError> {
        let Self { data_dir, storage, .. } = self;
        drop(storage);
        let (draft, revocations) =
            (data_dir::restoring(&data_dir), data_dir::revocations(&data_dir));
        let written = tributary_files::replace(&revocations, &manifest.revocations, PUBLIC_MODE);
        written.map_err(at(&revocations))?;
        data_dir::record_cluster(&data_dir, &manifest.cluster)?;
        // The log is the last: without it a node does not start.
        for ((_, from), (_, to)) in data_dir::disks(&draft).iter().zip(data_dir::disks(&data_dir)) {
            tributary_files::rename(from, &to).map_err(at(&to))?;
        }
        fs::remove_dir_all(&draft).map_err(at(&draft))
    }
}
