//! What a backup contains. A run writes the manifest last, so an interrupted run changes nothing.
//!
//! A directory has one manifest, which the holder of its lock replaces. A bucket has no lock. There
//! each manifest is a new file with the next number, which only one writer can create. A reader takes
//! the highest generation of either kind, so a backup can be copied between the two.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tributary_chain::epoch::{Cut, Restore, ShortId};
use tributary_chain::{Certificate, Header};
use tributary_ledger::proof::TopologyProof;
use tributary_ledger::{Genesis, ShapeProof};
use tributary_objects::Location;
use tributary_types::{ChainId, Encode as _, Hash};

use super::blocks::ChainFiles;
use super::files::{Format, compress_json, decompress};
use super::{Backup, BackupError};

const MANIFEST: &str = "manifest";
const MANIFESTS: &str = "manifests";
/// A reader that has listed a bucket's manifests has this many runs to fetch the newest.
const OLDER_MANIFESTS_KEPT: usize = 15;

/// What a backup contains.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Manifest {
    pub cluster: Hash,
    /// A chain without blocks has none.
    pub tips: BTreeMap<ChainId, Tip>,
    /// Proves the added chains.
    pub(super) shape: Option<ShapeProof>,
    /// The ledger's topology when the run began. It tells a restore which chains each node has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) topology: Option<TopologyProof>,
    /// The content of a node's file of revoked certificates.
    pub(super) revocations: Vec<u8>,
    /// Counts the manifests of format 2.
    #[serde(default)]
    pub(super) generation: u64,
    #[serde(default)]
    pub(super) files: BTreeMap<ChainId, ChainFiles>,
    /// After a salvage: what it may lack, in words. It is not part of the id.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<String>,
}

/// The last block of a chain in a backup.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Tip {
    pub header: Header,
    pub(super) certificate: Certificate,
}

impl Manifest {
    /// Equal ids mean equal blocks.
    #[must_use]
    pub fn id(&self) -> String {
        self.short_id().to_string()
    }

    fn short_id(&self) -> ShortId {
        let mut hasher = blake3::Hasher::new();
        hasher.update(self.cluster.as_bytes());
        for tip in self.tips.values() {
            hasher.update(&tip.header.to_bytes());
        }
        ShortId::of(&Hash::from_bytes(hasher.finalize().into()))
    }

    /// The ledger's topology when the last run began. It is not verified yet.
    #[must_use]
    pub const fn topology(&self) -> Option<&TopologyProof> {
        self.topology.as_ref()
    }

    #[must_use]
    pub fn restore(&self) -> Restore {
        let cut =
            |&Tip { header: Header { chain, height, time, .. }, .. }| Cut { chain, height, time };
        Restore { backup: self.short_id(), cuts: self.tips.values().map(cut).collect() }
    }

    pub(super) fn check_cluster(&self, genesis: &Genesis) -> Result<(), BackupError> {
        let (expected, found) = (genesis.hash(), self.cluster);
        if expected == found { Ok(()) } else { Err(BackupError::OtherCluster { expected, found }) }
    }

    fn decode(format: Format, content: &[u8]) -> Option<Self> {
        if format == Format::Second {
            return serde_json::from_slice(&decompress(content)?).ok();
        }
        let manifest: Self = serde_json::from_slice(content).ok()?;
        let tips = manifest.tips.iter();
        let files = tips.map(|(chain, tip)| (*chain, ChainFiles::of_format_1(tip.header.height)));
        Some(Self { files: files.collect(), ..manifest })
    }
}

impl Backup {
    /// # Errors
    /// [`BackupError::Missing`] before the first complete run, or an error of the file.
    pub fn manifest(&self) -> Result<Manifest, BackupError> {
        let mut found = Vec::from_iter(self.find_manifest(MANIFEST)?);
        if let Some(newest) = self.generations(MANIFESTS)?.first() {
            let name = format!("{MANIFESTS}/{newest}");
            found.push(self.find_manifest(&name)?.ok_or_else(|| self.lacks(&name))?);
        }
        let newest = found.into_iter().max_by_key(|manifest| manifest.generation);
        newest.ok_or_else(|| BackupError::Missing(self.place("")))
    }

    /// The manifest that the next run continues. `None` for a new backup.
    pub(super) fn manifest_of(&self, genesis: &Genesis) -> Result<Option<Manifest>, BackupError> {
        match self.manifest() {
            Err(BackupError::Missing(_)) => Ok(None),
            found => found.and_then(|it| it.check_cluster(genesis).map(|()| Some(it))),
        }
    }

    /// The caller has the lock of a directory.
    pub(super) fn put_manifest(&self, manifest: &Manifest) -> Result<(), BackupError> {
        let content = compress_json(manifest)?;
        if let Location::Directory(_) = self.store.location() {
            return self.write(MANIFEST, &content);
        }
        let older = self.add_generation(MANIFESTS, manifest.generation, &content)?;
        let mut outdated = older.iter().skip(OLDER_MANIFESTS_KEPT);
        let deleted = outdated.try_for_each(|it| self.store.delete(&format!("{MANIFESTS}/{it}")));
        if let Err(error) = deleted {
            tracing::warn!("an outdated manifest stays until the next run: {error}");
        }
        Ok(())
    }

    fn find_manifest(&self, name: &str) -> Result<Option<Manifest>, BackupError> {
        let Some((format, content)) = self.find(name)? else { return Ok(None) };
        Manifest::decode(format, &content).map(Some).ok_or_else(|| self.unknown(name))
    }
}
