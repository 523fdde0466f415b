//! Notices changes of the topology while a process runs: of `topology.toml`, of the stored proof of the
//! ledger's topology, and of the addresses of host names.

use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use tributary_ledger::Genesis;
use tributary_ledger::proof::{ProofVersion, TopologyProof};

use crate::address::Address;
use crate::resolver::Resolver;
use crate::topology::Topology;
use crate::topology::addresses::{LocalAddresses, OVERRIDES_MAX, Override};
use crate::topology::stored::{Stamp, StoreError, StoredTopology, check_signers};

/// How often a process looks at the files.
pub const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The longest pause of a [`FadingPoll`].
const FADING_PAUSE_MAX: Duration = Duration::from_secs(60);

/// Paces the question whether a chain without slots was given up. For a drained chain that may never
/// happen, so the pause is a tenth of the time since the last sign of a change.
#[derive(Debug, Default)]
pub struct FadingPoll {
    changed_at: Option<Instant>,
    due_at: Option<Instant>,
}

impl FadingPoll {
    /// Whether to ask now. A change always makes it due.
    pub fn is_due(&mut self, has_changed: bool, now: Instant) -> bool {
        if has_changed {
            *self = Self::default();
        }
        let quiet = now.duration_since(*self.changed_at.get_or_insert(now));
        let is_due = self.due_at.is_none_or(|it| it <= now);
        if is_due {
            self.due_at = Some(now + FADING_PAUSE_MAX.min(quiet / 10));
        }
        is_due
    }
}

/// A process follows one topology.
static IN_USE: Mutex<Option<Arc<InUse>>> = Mutex::new(None);

#[derive(Default)]
pub(crate) struct InUse {
    serial: Option<u64>,
    pub topology: Topology,
    pub overrides: Vec<Override>,
}

pub(crate) fn in_use() -> Arc<InUse> {
    IN_USE.lock().unwrap_or_else(PoisonError::into_inner).clone().unwrap_or_default()
}

/// The serial of the ledger's topology that this process uses. `None` while it has only a file.
#[must_use]
pub fn serial_in_use() -> Option<u64> {
    in_use().serial.filter(|serial| *serial > 0)
}

#[derive(Debug)]
pub struct TopologyFile {
    path: PathBuf,
    /// The content at the last look. `None` if it could not be read.
    seen: Option<Vec<u8>>,
    last_good: Topology<Address>,
    stored: StoredTopology,
    stamp: Stamp,
    local: LocalAddresses,
    /// Has the former addresses that only unstored proofs have shown.
    unstored_moves: LocalAddresses,
    proof: Option<Arc<TopologyProof>>,
    /// `last_good` with the topology of `proof`.
    merged: Topology<Address>,
    /// A valid proof that could not be stored, until the next look.
    unstored: Option<TopologyProof>,
    /// Why the last offered proof is not stored. It is logged once.
    refusal: Option<String>,
    resolver: Resolver,
}

impl TopologyFile {
    #[must_use]
    pub fn new(path: PathBuf) -> Self {
        let (seen, last_good, stamp, proof, merged, unstored, refusal) = Default::default();
        let (stored, resolver) = (StoredTopology::of(&path), Resolver::new());
        let (local, unstored_moves) = Default::default();
        Self {
            path,
            seen,
            last_good,
            stored,
            stamp,
            local,
            unstored_moves,
            proof,
            merged,
            unstored,
            refusal,
            resolver,
        }
    }

    /// The topology at the first call, and whenever a file or an address has changed. A bad file is
    /// logged once. It never waits for a lookup: the address comes with a later call.
    pub fn changed(&mut self) -> Option<Topology> {
        let stamp = self.stored.stamp();
        let is_touched = std::mem::replace(&mut self.stamp, stamp) != self.stamp;
        let mut is_new = self.read_if_changed() | self.read_proof_if_changed(is_touched);
        if is_new || is_touched {
            is_new |= self.read_local_addresses();
        }
        let ledger = self.proof.as_ref().map(|proof| &proof.topology);
        if is_new {
            self.merged = self.local.merge(self.last_good.clone(), ledger);
        }
        let has_moved = self.resolver.update(&self.merged.host_names(), Duration::ZERO);
        (is_new || has_moved).then(|| {
            let topology = self.merged.map(|_, address| self.resolver.resolve(address));
            let overrides = ledger.map(|it| self.local.overrides(&self.path, &self.merged, it));
            let overrides = overrides.into_iter().flatten().take(OVERRIDES_MAX).collect();
            let now =
                InUse { serial: ledger.map(|it| it.serial), topology: topology.clone(), overrides };
            *IN_USE.lock().unwrap_or_else(PoisonError::into_inner) = Some(Arc::new(now));
            topology
        })
    }

    /// Returns whether they have changed.
    fn read_local_addresses(&mut self) -> bool {
        let mut local = LocalAddresses::read(&self.path).unwrap_or_else(|error| {
            tracing::warn!("the last good addresses stay in use: {error}");
            LocalAddresses { former: self.stored.former(), ..self.local.clone() }
        });
        self.unstored_moves.follow_offline(&local.offline);
        local.add_former(self.unstored_moves.former.clone());
        std::mem::replace(&mut self.local, local) != self.local
    }

    /// The proof in the topology that [`TopologyFile::changed`] has last returned.
    #[must_use]
    pub const fn proof(&self) -> Option<&Arc<TopologyProof>> {
        self.proof.as_ref()
    }

    #[must_use]
    pub fn version(&self) -> Option<ProofVersion> {
        self.proof.as_ref().map(|proof| proof.version())
    }

    /// Takes a proof if it is valid and newer, and stores it. It counts from the next [`TopologyFile::changed`].
    pub fn offer(&mut self, proof: &TopologyProof, genesis: &Genesis) {
        let known = self.unstored.as_ref().or(self.proof.as_deref());
        let checked = known.map_or(Ok(()), |known| check_signers(known, proof, genesis));
        let reason = match checked.and_then(|()| self.stored.store(proof, genesis)) {
            Ok(()) => return,
            // The process goes on with it, and learns it again after a restart.
            Err(error @ StoreError::Io { .. }) => {
                self.unstored_moves.note(known, proof);
                self.unstored = Some(proof.clone());
                error.to_string()
            }
            Err(error) => format!("the last good topology stays in use: {error}"),
        };
        if self.refusal.replace(reason.clone()).is_none_or(|before| before != reason) {
            tracing::warn!("{reason}");
        }
    }

    fn read_if_changed(&mut self) -> bool {
        let content = std::fs::read(&self.path).ok();
        if content == self.seen {
            return false;
        }
        self.seen = content;
        let warn = |error: &_| tracing::warn!("the last good topology stays in use: {error}");
        Topology::read_file(&self.path).inspect_err(warn).map(|read| self.last_good = read).is_ok()
    }

    /// A running process never goes back to an older proof, whatever happens to the files.
    fn read_proof_if_changed(&mut self, is_touched: bool) -> bool {
        let (stored, unstored) = (is_touched.then(|| self.stored.newest()), self.unstored.take());
        let newest =
            stored.flatten().into_iter().chain(unstored).max_by_key(TopologyProof::version);
        let newer = newest.filter(|it| Some(it.version()) > self.version());
        let Some(newer) = newer else { return false };
        tracing::info!("the ledger's topology {} is in use", newer.topology.serial);
        crate::topology::unusable_addresses(&newer.topology).for_each(|it| tracing::warn!("{it}"));
        self.proof = Some(Arc::new(newer));
        true
    }

    /// As [`TopologyFile::changed`], but passes over a topology without nodes: a file that is being
    /// written can be empty.
    pub fn changed_with_nodes(&mut self) -> Option<Topology> {
        self.changed().filter(|topology| !topology.nodes.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn polls_fade_until_something_changes() {
        let (mut poll, start) = (FadingPoll::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        let due = [0, 100, 109, 110, 9_000, 9_059, 9_060].map(|it| poll.is_due(false, at(it)));
        assert_eq!(due, [true, true, false, true, true, false, true]);
        assert!(poll.is_due(true, at(9_061)) && poll.is_due(false, at(9_062)));
    }

    #[test]
    fn each_good_change_is_reported_once() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("topology.toml");
        let mut file = TopologyFile::new(path.clone());
        let relay = |name| format!("[[relay]]\nname = '{name}'\nhttp = '127.0.0.1:1'");
        for (text, expected) in [
            (relay("a"), Some("a")),
            (relay("a"), None),
            (relay(""), None),
            (relay("b"), Some("b")),
        ] {
            std::fs::write(&path, text).unwrap();
            assert_eq!(file.changed().map(|it| it.relays[0].name.clone()).as_deref(), expected);
        }
    }
}
