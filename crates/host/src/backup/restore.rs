//! Makes the data of nodes from a backup.
//!
//! Every replica of a chain gets the same checkpoint and an empty log, as if all had just received one
//! snapshot. In that state the chain waits for its [epoch](crate::epoch). The data are built beside
//! their place, and moved there once the whole backup is verified.

use std::fs;

use tributary_chain::{Certificate, Header};
use tributary_files::PUBLIC_MODE;
use tributary_ledger::{Genesis, Ledger};
use tributary_replica::store::{Checkpoint, CheckpointStore as _, StorageFault};
use tributary_service::data_dir::{self, DataDirError, Origin};
use tributary_storage::SealedPages;
use tributary_transport::trust::Anchor;
use tributary_types::{BlockHeight, ChainId};
use tributary_wire::node::ArchivedBlock;

use super::replay::replay;
use super::source::ChainSource;
use super::{Backup, BackupError, Manifest, Report, Start, at};
use crate::archive::verify::stored;
use crate::config::NodeConfig;
use crate::packs::adopt_for_restore;
use crate::storage::Storage;

/// Raft begins anew. Its index continues from the height.
const TERM: u64 = 1;

/// The data of one node, under construction.
pub(super) struct NewData {
    config: NodeConfig,
    storage: Storage,
}

/// As [`restore_from`] the checkpoints.
///
/// # Errors
/// [`BackupError`].
pub fn restore(
    backup: &Backup,
    id: &str,
    genesis: &Genesis,
    nodes: &[NodeConfig],
) -> Result<Manifest, BackupError> {
    restore_from(backup, id, genesis, nodes, Start::Checkpoint).map(|report| report.manifest)
}

/// None of the nodes may have data. `id` is the one that all operators have agreed on. The nodes get
/// the same states from any start.
///
/// # Errors
/// [`BackupError`]. No node has data then, unless the last step has failed.
pub fn restore_from(
    backup: &Backup,
    id: &str,
    genesis: &Genesis,
    nodes: &[NodeConfig],
    start: Start,
) -> Result<Report, BackupError> {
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
    let (report, anchor) = replay(backup, manifest, genesis, start, Some(&mut drafts))?;
    nodes.iter().try_for_each(|node| restore_anchor(node, anchor))?;
    drafts.into_iter().try_for_each(|draft| draft.finish(&report.manifest))?;
    Ok(report)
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
        Ok(Self { config: config.clone(), storage: Storage::open(&draft, 0)? })
    }

    pub(super) fn hosts(&self, chain: ChainId) -> bool {
        self.config.replicas.iter().any(|replica| replica.chain == chain)
    }

    /// The lowest block that must be put here, because the node's packs end below it or it is recent.
    /// `checkpoint` is a verified header of the chain.
    pub(super) fn first_needed(
        &self,
        source: &ChainSource<'_>,
        checkpoint: &Header,
    ) -> Result<BlockHeight, BackupError> {
        let hash_at = &mut |height| source.hash_at(height);
        adopt_for_restore(&self.config, &self.storage, source.genesis, checkpoint, hash_at)
            .map(BlockHeight::next)
    }

    pub(super) fn sealed(&self) -> SealedPages {
        self.storage.database.sealed()
    }

    pub(super) fn put(&self, blocks: &[ArchivedBlock]) -> Result<(), BackupError> {
        self.storage.blocks.put_blocks(&blocks.iter().map(stored).collect::<Vec<_>>())?;
        let mut certified =
            blocks.iter().filter_map(|it| Some((&it.header, it.certificate.as_ref()?)));
        certified.try_for_each(|(header, certificate)| self.put_certificate(header, certificate))
    }

    pub(super) fn put_certificate(
        &self,
        header: &Header,
        certificate: &Certificate,
    ) -> Result<(), BackupError> {
        Ok(self.storage.blocks.put_certificate(header, certificate)?)
    }

    /// Makes the chain's blocks durable too.
    pub(super) fn end_chain(&mut self, ledger: &mut Ledger) -> Result<(), BackupError> {
        let (header, pages) = (ledger.header().clone(), ledger.take_all_pages());
        let checkpoint = Checkpoint { index: header.height.get(), term: TERM, header, pages };
        Ok(self.storage.checkpoints.save(ledger.chain(), &checkpoint, true)?)
    }

    fn finish(self, manifest: &Manifest) -> Result<(), BackupError> {
        let Self { config: NodeConfig { data_dir, .. }, storage } = self;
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
