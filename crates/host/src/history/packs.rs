//! Old blocks leave the node, in compressed and encrypted packs, for a directory or a bucket.
//!
//! Guarantees:
//! - A block is removed only right after its pack was read from the store and verified.
//! - What is read from the store is checked against the hash of a header that this node has executed,
//!   or has proved by the headers above it.
//! - A failing store gives [`StorageFault::Unavailable`], never "there is no such block".
//! - The node never replaces or deletes an object.
//!
//! | module | |
//! | --- | --- |
//! | [`format`] | the bytes of a pack, and their check |
//! | [`names`] | where a pack lies in the store |
//! | [`remote`] | calls to the store |
//! | [`packing`] | decides the bounds of packs, and uploads them |
//! | [`removal`] | removes packed blocks from the node |
//! | [`background`] | the thread that does both |
//! | [`reading`] | the archive with the packs under it |
//! | [`id_times`] | tells which frames may have an id |
//! | [`adoption`] | takes the store's packs in place of blocks that the node lacks |
//! | [`repacking`] | makes the packs that a store lacks from a backup's blocks |

mod adoption;
mod background;
mod cache;
mod error;
mod format;
mod id_times;
mod measure;
mod names;
mod packing;
mod reading;
mod remote;
mod removal;
mod repacking;
mod settings;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tributary_ledger::Genesis;
use tributary_objects::EncryptionKey;
use tributary_replica::store::BlockStore;
#[cfg(doc)]
use tributary_replica::store::StorageFault;
use tributary_storage::{Database, PackId, PackIndex, RocksBlocks};
use tributary_transport::Outage;
use tributary_types::{BlockHeight, ChainId, Hash};

pub use self::adoption::Adoption;
use self::cache::Caches;
pub use self::error::PacksError;
pub use self::format::fuzzing;
use self::format::{PackReader, Source};
pub use self::remote::Downloads;
use self::remote::Remote;
pub use self::repacking::{BlockOrigin, Repacked};
pub use self::settings::PackSettings;
use crate::history::archive::missing::MissingBlocks;
use crate::history::archive::verify::{ChainRules, ValidatorSets};
use crate::node::stop::Stop;

const KEY_PURPOSE: &str = "tributary packs 1";
const HOUR_MS: u64 = 3_600_000;
/// How long the status tells of a missing or damaged pack that a read has met.
const DAMAGE_NOTICE: Duration = Duration::from_secs(600);

/// What the removal of blocks waits for, besides their age.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Removal {
    AfterBackup,
    /// For a process whose blocks are copies of those of the nodes.
    WithoutBackup,
}

/// The packs of all chains of a process. As a [`BlockStore`] it is the whole archive.
pub struct Packs {
    cluster: Hash,
    key: EncryptionKey,
    remote: Remote,
    database: Database,
    local: RocksBlocks,
    index: PackIndex,
    pack_bytes: u64,
    /// How long blocks stay, in block time. `None` if they stay for ever.
    keep_ms: Option<u64>,
    removal: Removal,
    /// The auditor whose backup counts.
    backup: String,
    stop: Arc<Stop>,
    chains: Mutex<BTreeMap<ChainId, Arc<PackedChain>>>,
    caches: Caches,
    /// Why the last round of the thread has failed.
    failure: Mutex<Option<String>>,
    damage: Mutex<Option<(Instant, String)>>,
    read_outage: Outage,
}

struct PackedChain {
    rules: Arc<ChainRules>,
    missing: Arc<MissingBlocks>,
    /// The height up to which a backup has the blocks.
    backed_up: AtomicU64,
}

/// The archive of a process: its database, with the packs under it if it has any.
#[must_use]
pub fn archive(packs: Option<&Arc<Packs>>, database: &Database) -> Arc<dyn BlockStore> {
    match packs {
        Some(packs) => Arc::<Packs>::clone(packs),
        None => Arc::new(database.blocks()),
    }
}

impl Packs {
    /// It does not contact the store, so a start never waits for it.
    ///
    /// # Errors
    /// [`PacksError`], also if there are no settings although the database has given up blocks.
    pub fn open(
        settings: Option<&PackSettings>,
        database: &Database,
        genesis: &Genesis,
        removal: Removal,
        stop: &Arc<Stop>,
    ) -> Result<Option<Arc<Self>>, PacksError> {
        let Some(settings) = settings else {
            return if database.lacks_removed_blocks() {
                Err(PacksError::NoStore)
            } else {
                Ok(None)
            };
        };
        Self::with_store(settings, database, genesis, removal, stop).map(|it| Some(Arc::new(it)))
    }

    pub(crate) fn with_store(
        settings: &PackSettings,
        database: &Database,
        genesis: &Genesis,
        removal: Removal,
        stop: &Arc<Stop>,
    ) -> Result<Self, PacksError> {
        // A repeated id is compared with a block of up to one window ago. Queries for an id's final
        // answer come when its window has closed, and search that window.
        let parameters = genesis.parameters;
        let spared_ms = 2 * (parameters.id_window_back_ms + parameters.id_window_ahead_ms);
        let keep_ms = settings.keep_hours.map(|hours| spared_ms.max(u64::from(hours) * HOUR_MS));
        let packs = Self::new(settings, database, genesis.hash(), keep_ms, stop)?;
        Ok(Self { removal, ..packs })
    }

    fn new(
        settings: &PackSettings,
        database: &Database,
        cluster: Hash,
        keep_ms: Option<u64>,
        stop: &Arc<Stop>,
    ) -> Result<Self, PacksError> {
        let (key, objects) = settings.open()?;
        Ok(Self {
            cluster,
            key,
            remote: Remote::new(objects, Arc::clone(stop)),
            database: database.clone(),
            local: database.blocks(),
            index: database.pack_index()?,
            pack_bytes: settings.pack_bytes,
            keep_ms,
            removal: Removal::AfterBackup,
            backup: settings.backup.clone(),
            stop: Arc::clone(stop),
            chains: Mutex::default(),
            caches: Caches::default(),
            failure: Mutex::default(),
            damage: Mutex::default(),
            read_outage: Outage::default(),
        })
    }

    /// Has a chain packed from now on. `missing` is asked for blocks that the archive lacks.
    pub fn add_chain(&self, rules: Arc<ChainRules>, missing: Arc<MissingBlocks>) {
        let (chain, backed_up) = (rules.chain, AtomicU64::new(0));
        lock(&self.chains).insert(chain, Arc::new(PackedChain { rules, missing, backed_up }));
    }

    pub fn remove_chain(&self, chain: ChainId) {
        lock(&self.chains).remove(&chain);
    }

    /// Another auditor's backup may be a trial, and gone tomorrow.
    #[must_use]
    pub fn waits_for_backup_of(&self, auditor: &str) -> bool {
        self.backup == auditor
    }

    /// A backup has the chain's blocks up to this height. The caller has compared its header.
    pub fn note_backup(&self, chain: ChainId, height: BlockHeight) {
        if let Some(chain) = lock(&self.chains).get(&chain) {
            chain.backed_up.fetch_max(height.get(), Ordering::Relaxed);
        }
    }

    /// What an operator must mend.
    #[must_use]
    pub fn problem(&self) -> Option<String> {
        let damage = lock(&self.damage).clone().filter(|(at, _)| at.elapsed() < DAMAGE_NOTICE);
        damage.map(|(_, reason)| reason).or_else(|| lock(&self.failure).clone())
    }

    /// A chain that was not added has no known validators, so none of its certificates passes.
    fn rules(&self, chain: ChainId) -> Arc<ChainRules> {
        let known = lock(&self.chains).get(&chain).map(|it| Arc::clone(&it.rules));
        let (cluster, validators) = (self.cluster, ValidatorSets::default());
        known.unwrap_or_else(|| Arc::new(ChainRules { chain, cluster, validators }))
    }

    fn reader<'a>(&'a self, pack: &PackId, source: &'a dyn Source) -> PackReader<'a> {
        PackReader { rules: self.rules(pack.chain), key: &self.key, pack: *pack, source }
    }

    /// Counts and logs the failure of a read or an adoption.
    fn note_failure(&self, what: &'static str, error: &PacksError) {
        if matches!(error, PacksError::NotDownloaded | PacksError::Stopping) {
            return;
        }
        measure::failed(what);
        let (reason, now) = (error.to_string(), Instant::now());
        if self.read_outage.fails(&reason, now).is_some() {
            tracing::warn!("old blocks cannot be read: {reason}");
        }
        if matches!(error, PacksError::Missing(_) | PacksError::Damaged { .. }) {
            *lock(&self.damage) = Some((now, reason));
        }
    }
}

/// Every guarded value is valid after each statement, so a panic of another thread does not spoil it.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
