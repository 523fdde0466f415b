//! The settings of a replica, what it starts from, and why it may refuse to start.

use std::sync::Arc;

use thiserror::Error;
use tributary_chain::certificate::DESCENDANTS_MAX;
use tributary_chain::{Certificate, Header};
use tributary_ledger::page::LARGE_TABLE_ROWS;
use tributary_ledger::rules_version::RULES_MAX;
use tributary_ledger::{
    GenesisError, IndexKey, InlineVerifier, RestoreError, SignatureVerifier, Validators,
};
use tributary_types::{BlockHeight, ChainId, PublicKey, SigningKey};

use crate::effect::Fatality;
use crate::store::{Checkpoint, LoadedLog};

/// The smallest validator set that still has a quorum without a validator that has lost its disk.
const VALIDATORS_TO_RECOVER_MIN: usize = 3;

/// Everything that a replica must know in addition to the genesis.
#[derive(Debug, Clone)]
pub struct ReplicaConfig {
    pub chain: ChainId,
    /// The validator's number. The raft id is one more.
    pub validator: u16,
    /// Signs headers. The validator set must hold its public key under that number.
    pub key: SigningKey,
    /// The validator's key, if the host signs with it on [`Sign`](crate::Effect::Sign). Then `key`
    /// signs nothing. It is only the secret of the indexes, and may be another one at each start.
    pub external_key: Option<PublicKey>,
    pub tick_ms: u64,
    /// Ticks between heartbeats of a leader.
    pub heartbeat_ticks: u32,
    /// The shortest election timeout. The longest is just below twice that.
    pub election_ticks: u32,
    pub limits: Limits,
    /// Whether the host carries out [`KeepCheckpoint`](crate::Effect::KeepCheckpoint) and
    /// [`FetchSnapshot`](crate::Effect::FetchSnapshot). It must be the same for all validators.
    pub streams_snapshots: bool,
    /// Verifies signatures during execution. By default that happens on the replica's own thread.
    pub verifier: Arc<dyn SignatureVerifier>,
    /// Whether to install a state from a peer that no certificate proves. A dishonest validator can
    /// forge such a state.
    pub accept_unproved_snapshots: bool,
    /// Whether sealed pages leave memory once a checkpoint has saved them. The host must then keep
    /// them apart from the checkpoint's other pages, and do each [`SealedJob`](crate::SealedJob).
    pub keeps_sealed_on_disk: bool,
    /// The newest version of the rules that it decodes. Tests lower it to imitate an older release.
    pub known_rules: u64,
    /// For tests: see [`IndexKey::colliding`].
    #[doc(hidden)]
    pub has_colliding_hashes: bool,
}

/// Limits of everything that could grow without bound.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// Blocks proposed and not yet executed.
    pub in_flight_blocks_max: usize,
    /// With this many blocks after the last certified one, a leader refuses batches and deliveries.
    /// With a quarter more, it makes no blocks for reads and timers either.
    pub uncertified_blocks_max: u64,
    /// Requests waiting to be proposed.
    pub pending_requests_max: usize,
    /// Bytes of requests waiting to be proposed.
    pub pending_bytes_max: usize,
    /// Reads waiting for their barrier.
    pub pending_reads_max: usize,
    /// After executing this many bytes of committed entries, the replica asks raft again what else
    /// is due, such as messages to send. A single entry may be larger.
    pub work_bytes_max: u64,
    /// If more bytes of the log wait to be executed, committed or not, the replica [`is
    /// behind`](crate::Replica::is_behind).
    pub unexecuted_bytes_max: usize,
    /// While execution waits for sealed pages, the replica takes entries until this many bytes of
    /// them wait. If it needs longer, it gets a snapshot and loads that state's pages.
    pub waiting_log_bytes_max: usize,
    /// A checkpoint is due after this many bytes of bodies, …
    pub checkpoint_after_bytes: usize,
    /// … or after this many blocks, whichever comes first.
    pub checkpoint_after_blocks: u64,
    /// Bytes of entries before a checkpoint that a leader keeps even if all followers have them.
    /// With them a follower that was away for a moment needs no snapshot.
    pub log_tail_bytes: usize,
    /// Most bytes of entries before a checkpoint that a leader keeps for a connected follower that
    /// lacks them. A replica that does not lead keeps this many.
    pub log_lag_bytes: usize,
    /// The same for a follower that gets a streamed snapshot, until it has caught up.
    pub log_snapshot_bytes: usize,
    /// Most bytes of a streamed snapshot. They are in memory before they can be verified.
    pub snapshot_bytes_max: u64,
    /// Checkpoints have only the changed rows of a table with at least this many rows.
    pub large_table_rows: usize,
    /// Ticks after which a snapshot without an answer or progress counts as lost and is sent again.
    pub snapshot_install_ticks_max: u32,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            in_flight_blocks_max: 8,
            uncertified_blocks_max: DESCENDANTS_MAX as u64 * 3 / 4,
            pending_requests_max: 16_384,
            pending_bytes_max: 32 << 20,
            pending_reads_max: 16_384,
            work_bytes_max: 256 << 10,
            // Several times what a leader has in flight.
            unexecuted_bytes_max: 32 << 20,
            // Over ten minutes of 10,000 payments a second with keys.
            waiting_log_bytes_max: 1 << 30,
            checkpoint_after_bytes: 64 << 20,
            // However small a block is, it takes some kilobytes of memory, and time at a restart.
            checkpoint_after_blocks: 8_192,
            log_tail_bytes: 16 << 20,
            log_lag_bytes: 64 << 20,
            log_snapshot_bytes: 1 << 30,
            snapshot_bytes_max: 64 << 30,
            large_table_rows: LARGE_TABLE_ROWS,
            snapshot_install_ticks_max: 600,
        }
    }
}

impl ReplicaConfig {
    /// The settings of a production cluster: ticks of 50 ms, a heartbeat every 2 ticks, an election
    /// after 13 to 25 ticks.
    #[must_use]
    pub fn new(chain: ChainId, validator: u16, key: SigningKey) -> Self {
        Self {
            chain,
            validator,
            key,
            external_key: None,
            tick_ms: 50,
            heartbeat_ticks: 2,
            election_ticks: 13,
            limits: Limits::default(),
            streams_snapshots: false,
            known_rules: RULES_MAX,
            verifier: Arc::new(InlineVerifier),
            accept_unproved_snapshots: false,
            keeps_sealed_on_disk: false,
            has_colliding_hashes: false,
        }
    }
}

impl ReplicaConfig {
    pub(crate) fn public_key(&self) -> PublicKey {
        self.external_key.unwrap_or_else(|| self.key.public())
    }

    /// The key with which the replica signs by itself.
    pub(crate) fn own_key(&self) -> Option<SigningKey> {
        self.external_key.is_none().then(|| self.key.clone())
    }

    /// The secret of the ledger's hash indexes.
    pub(crate) fn index_key(&self) -> IndexKey {
        let key = IndexKey::of_validator(&self.key);
        if self.has_colliding_hashes { key.colliding() } else { key }
    }

    /// Whether the settings are possible together.
    pub(crate) fn check(&self) -> Result<(), StartError> {
        let wrong = |text: &str| Err(StartError::Setting(text.to_owned()));
        if self.tick_ms == 0 || self.heartbeat_ticks == 0 {
            return wrong("tick_ms and heartbeat_ticks must be at least 1");
        }
        if self.election_ticks <= self.heartbeat_ticks {
            return wrong("election_ticks must be above heartbeat_ticks");
        }
        if self.limits.in_flight_blocks_max == 0 {
            return wrong("in_flight_blocks_max must be at least 1");
        }
        Ok(())
    }

    /// Whether number and key fit the validators. A number that they do not know may have been
    /// added after this state. With `recovering_lost_disk`, also whether the set is large enough to
    /// recover from a lost disk.
    pub(crate) fn check_identity(
        &self,
        validators: &Validators,
        recovering_lost_disk: bool,
    ) -> Result<(), StartError> {
        let (chain, validator, count) = (self.chain, self.validator, validators.numbers.len());
        let found = self.public_key();
        match validators.key_of(validator) {
            Some(_) if recovering_lost_disk && count < VALIDATORS_TO_RECOVER_MIN => {
                Err(StartError::TooFewToRecover { chain, count })
            }
            Some(expected) if expected != found => {
                Err(StartError::WrongKey { validator, expected, found })
            }
            None if validators.set.keys().contains(&found) => {
                Err(StartError::UnknownValidator { chain, validator, count })
            }
            _ => Ok(()),
        }
    }
}

/// What storage holds when a replica starts. Everything is empty for a new replica.
#[derive(Debug, Clone, Default)]
pub struct Restored {
    /// The last checkpoint with all its pages.
    pub checkpoint: Option<Checkpoint>,
    pub log: LoadedLog,
    /// The highest certified header in the archive. Replay must reproduce it.
    pub certified: Option<(Header, Certificate)>,
    /// Whether the replica's disk was lost and [`Effect::DiskRecovered`] has not come since. If
    /// this is wrongly false, the replica acts as a new one that never voted or confirmed an entry.
    ///
    /// [`Effect::DiskRecovered`]: crate::Effect::DiskRecovered
    pub recovering_lost_disk: bool,
}

/// Why a replica refuses to start. Nothing in storage has changed.
#[derive(Debug, Error)]
pub enum StartError {
    /// The genesis is invalid or lacks the chain.
    #[error("genesis: {0}")]
    Genesis(#[from] GenesisError),
    /// The number is not in the set, and the key is that of another validator.
    #[error("validator {validator} does not exist, chain {chain} has {count}")]
    UnknownValidator { chain: ChainId, validator: u16, count: usize },
    /// The signing key is not the registered one.
    #[error("key {found} is not validator {validator}'s registered key {expected}")]
    WrongKey { validator: u16, expected: PublicKey, found: PublicKey },
    /// The disk was lost, and the other validators are too few to tell what was on it.
    #[error("chain {chain} has {count} validators, too few to recover from a lost disk")]
    TooFewToRecover { chain: ChainId, count: usize },
    #[error("setting: {0}")]
    Setting(String),
    /// The checkpoint's pages do not give the state that its header commits to.
    #[error("checkpoint at height {height}: {error}")]
    Checkpoint { height: BlockHeight, error: RestoreError },
    /// There is a gap between checkpoint and log, or the log lost durable entries.
    #[error("log: {0}")]
    Log(String),
    /// Replay gave another result than before.
    #[error("recovery: {0}")]
    Recovery(#[from] Fatality),
}
