//! Makes the data of nodes, or those of an observer, from a backup.
//!
//! Every replica of a chain gets the same checkpoint and an empty log, as if all had just received one
//! snapshot. In that state the chain waits for its [epoch](crate::node::epoch). The data are built beside
//! their place, and moved there once the whole backup is verified.

use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::{Deserialize, Serialize};
use tributary_files::PUBLIC_MODE;
use tributary_ledger::Genesis;
use tributary_ledger::proof::TopologyProof;
use tributary_replica::store::StorageFault;
use tributary_service::data_dir::{self, DataDirError, Origin};
use tributary_service::topology::stored::StoredTopology;
use tributary_transport::trust::Anchor;

use super::new_data::{DataOwner, NewData};
use super::quorum::check_quorums;
use super::replay::replay;
use super::{Backup, BackupError, Manifest, Report, Start, aside, at, invalid};
use crate::history::packs::PackSettings;
use crate::node::cluster::chains_of;
use crate::node::config::NodeConfig;
use crate::observer::from_backup::{self, Draft};
use crate::storage::Storage;

/// What a machine must know of a backup, even if it has no node. None of it is secret.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Roots {
    /// That of the backup's charter.
    pub anchor: Option<String>,
    pub topology: Option<TopologyProof>,
    /// Whether an asset has a settlement agent.
    pub has_wires: bool,
}

/// What a restore does if a node has data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OldData {
    Refuse,
    /// They move once the whole backup is verified, and its chains can start.
    SetAside,
}

#[derive(Debug)]
pub struct Restoration {
    pub report: Report,
    pub roots: Roots,
    /// The folders with old data.
    pub aside: Vec<PathBuf>,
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
    restore_over(backup, id, genesis, nodes, (start, OldData::Refuse)).map(|it| it.report)
}

/// As [`restore_from`], with a choice about old data. `nodes` may be empty.
///
/// # Errors
/// [`BackupError`]. Old data are still in place then, unless the last step has failed.
pub fn restore_over(
    backup: &Backup,
    id: &str,
    genesis: &Genesis,
    nodes: &[NodeConfig],
    (start, old): (Start, OldData),
) -> Result<Restoration, BackupError> {
    let manifest = backup.manifest()?;
    manifest.check_cluster(genesis)?;
    if manifest.id() != id {
        return Err(BackupError::OtherId { expected: id.to_owned(), found: manifest.id() });
    }
    for NodeConfig { data_dir, .. } in nodes {
        if old == OldData::Refuse && data_dir::has_data(data_dir)? {
            return Err(DataDirError::Exists(data_dir.display().to_string()).into());
        }
    }
    let _locks = nodes.iter().map(aside::lock).collect::<Result<Vec<_>, _>>()?;
    let storages =
        nodes.iter().map(|it| begin_node(&it.data_dir)).collect::<Result<Vec<_>, _>>()?;
    let ledger = manifest.topology.as_ref().map(|proof| &proof.topology);
    let new_data = |(node, storage): (&NodeConfig, &Storage)| NewData {
        database: storage.database.clone(),
        packs: node.packs.clone(),
        owner: DataOwner::Node(chains_of(node, ledger).into_iter().collect()),
    };
    let mut drafts: Vec<_> = nodes.iter().zip(&storages).map(new_data).collect();
    let replayed = replay(backup, manifest, genesis, start, Some(&mut drafts)).and_then(
        |(mut report, roots, quorums)| {
            check_quorums(&quorums, nodes, old, &mut report)?;
            Ok((report, roots))
        },
    );
    drop((drafts, storages));
    let (report, roots) = replayed.inspect_err(|_| nodes.iter().for_each(free_disk))?;
    nodes.iter().try_for_each(|node| roots.install(&node.tls.ca, &node.topology, genesis))?;
    let mut moved = Vec::new();
    for node in nodes {
        if old == OldData::SetAside {
            moved.extend(aside::move_all(&node.data_dir)?);
        }
        finish_node(&node.data_dir, &report.manifest)?;
    }
    Ok(Restoration { report, roots, aside: moved })
}

/// Removes a failed draft that lies beside old data. Any other stays, so that the node cannot start as
/// a new one.
fn free_disk(NodeConfig { data_dir, .. }: &NodeConfig) {
    let draft = data_dir::restoring(data_dir);
    if data_dir::check(data_dir).is_ok()
        && let Err(error) = fs::remove_dir_all(&draft)
    {
        tracing::warn!("cannot remove {}: {error}", draft.display());
    }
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
    let (report, ..) = replay(backup, manifest, genesis, start, Some(&mut targets))?;
    let [NewData { database, owner: DataOwner::Observer(epochs), .. }] = targets else {
        unreachable!("the owner does not change");
    };
    drop(database);
    let tips = report.manifest.tips.values().map(|tip| tip.header.clone()).collect();
    draft.finish(&from_backup::Contents { epochs, tips })?;
    Ok(report)
}

impl Roots {
    /// Replaces the anchor beside `ca` and the proof of the file `topology`. The machine's own may be
    /// older than the backup's, or of validators, an epoch or a charter that the backup lacks.
    ///
    /// # Errors
    /// [`BackupError`]. Invalid roots change nothing.
    pub fn install(
        &self,
        ca: &Path,
        topology: &Path,
        genesis: &Genesis,
    ) -> Result<(), BackupError> {
        if let Some(proof) = &self.topology {
            proof.verify(genesis).map_err(invalid(genesis.hf_chain()))?;
        }
        let (path, anchor) = (Anchor::path(ca), self.anchor.as_deref().map(str::parse::<Anchor>));
        match anchor.transpose().map_err(invalid(genesis.hf_chain()))? {
            Some(anchor) => anchor.write(&path).map_err(at(&path))?,
            None if path.exists() => fs::remove_file(&path).map_err(at(&path))?,
            None => {}
        }
        let reset = StoredTopology::of(topology).reset(self.topology.as_ref(), genesis);
        reset.map_err(io::Error::other).map_err(at(topology))
    }
}

pub(super) fn begin_node(data_dir: &Path) -> Result<Storage, BackupError> {
    let draft = data_dir::restoring(data_dir);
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
    data_dir::set_restored_from(&draft, Some(&manifest.id()))?;
    // The log is the last: without it a node does not start.
    for ((_, from), (_, to)) in data_dir::disks(&draft).iter().zip(data_dir::disks(data_dir)) {
        tributary_files::rename(from, &to).map_err(at(&to))?;
    }
    fs::remove_dir_all(&draft).map_err(at(&draft))
}
