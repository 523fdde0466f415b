//! Makes the data of nodes, or those of an observer, from a backup.
//!
//! Every replica of a chain gets the same checkpoint and an empty log, as if all had just received one
//! snapshot. In that state the chain waits for its [epoch](crate::node::epoch). The data are built beside
//! their place, and moved there once the whole backup is verified.

use std::path::Path;
use std::{fs, io};

use tributary_files::PUBLIC_MODE;
use tributary_ledger::Genesis;
use tributary_replica::store::StorageFault;
use tributary_service::data_dir::{self, DataDirError, Origin};
use tributary_service::topology::stored::StoredTopology;
use tributary_transport::trust::Anchor;

use super::new_data::{DataOwner, NewData};
use super::replay::replay;
use super::{Backup, BackupError, Manifest, Report, Start, at};
use crate::history::packs::PackSettings;
use crate::node::cluster::chains_of;
use crate::node::config::NodeConfig;
use crate::observer::from_backup::{self, Draft};
use crate::storage::Storage;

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
    let storages = nodes.iter().map(begin_node).collect::<Result<Vec<_>, _>>()?;
    let ledger = manifest.topology.as_ref().map(|proof| &proof.topology);
    let new_data = |(node, storage): (&NodeConfig, &Storage)| NewData {
        database: storage.database.clone(),
        packs: node.packs.clone(),
        owner: DataOwner::Node(chains_of(node, ledger).into_iter().collect()),
    };
    let mut drafts: Vec<_> = nodes.iter().zip(&storages).map(new_data).collect();
    let (report, anchor) = replay(backup, manifest, genesis, start, Some(&mut drafts))?;
    nodes.iter().try_for_each(|node| restore_anchor(node, anchor))?;
    nodes.iter().try_for_each(|node| restore_topology(node, &report.manifest, genesis))?;
    drop((drafts, storages));
    nodes.iter().try_for_each(|node| finish_node(&node.data_dir, &report.manifest))?;
    Ok(report)
}

/// Prepares states and blocks that an observer takes in place of its own at its next start. The cluster
/// may have been restored from this backup, or may still be the one that it was taken of.
///
/// # Errors
/// [`BackupError`]. The observer's own data stay as they are.
pub fn restore_observer(
    backup: &Backup,
    genesis: &Genesis,
    (data_dir, packs): (&Path, Option<&PackSettings>),
    start: Start,
) -> Result<Report, BackupError> {
    let manifest = backup.manifest()?;
    manifest.check_cluster(genesis)?;
    data_dir::check_cluster(data_dir, &manifest.cluster)?;
    let (draft, database) = Draft::begin(data_dir)?;
    let owner = DataOwner::Observer(Vec::new());
    let mut targets = [NewData { database, packs: packs.cloned(), owner }];
    let (report, _) = replay(backup, manifest, genesis, start, Some(&mut targets))?;
    let [NewData { database, owner: DataOwner::Observer(epochs), .. }] = targets else {
        unreachable!("the owner does not change");
    };
    drop(database);
    let tips = report.manifest.tips.values().map(|tip| tip.header.clone()).collect();
    draft.finish(&from_backup::Contents { epochs, tips })?;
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

/// The machine's own proof may be older than the backup's, or have validators that the backup lacks.
fn restore_topology(
    node: &NodeConfig,
    manifest: &Manifest,
    genesis: &Genesis,
) -> Result<(), BackupError> {
    let stored = StoredTopology::of(&node.topology);
    let store =
        |()| manifest.topology.iter().try_for_each(|proof| stored.store_beside(proof, genesis));
    stored.remove().and_then(store).map_err(io::Error::other).map_err(at(&node.topology))
}

fn begin_node(config: &NodeConfig) -> Result<Storage, BackupError> {
    let draft = data_dir::restoring(&config.data_dir);
    if draft.try_exists().map_err(at(&draft))? {
        // What an interrupted restore has left may be damaged in any way.
        if let Err(fault @ StorageFault::InUse(_)) = Storage::open(&draft, 0) {
            return Err(fault.into());
        }
        fs::remove_dir_all(&draft).map_err(at(&draft))?;
    }
    data_dir::create(&draft, Origin::New, [])?;
    Ok(Storage::open(&draft, 0)?)
}

fn finish_node(data_dir: &Path, manifest: &Manifest) -> Result<(), BackupError> {
    let (draft, revocations) = (data_dir::restoring(data_dir), data_dir::revocations(data_dir));
    let written = tributary_files::replace(&revocations, &manifest.revocations, PUBLIC_MODE);
    written.map_err(at(&revocations))?;
    data_dir::record_cluster(data_dir, &manifest.cluster)?;
    // The log is the last: without it a node does not start.
    for ((_, from), (_, to)) in data_dir::disks(&draft).iter().zip(data_dir::disks(data_dir)) {
        tributary_files::rename(from, &to).map_err(at(&to))?;
    }
    fs::remove_dir_all(&draft).map_err(at(&draft))
}
