//! What a process says about itself at `/status`. Fields keep their names and meanings, and a reader
//! ignores those that it does not know.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::OnceLock;

use serde::{Deserialize, Serialize};
use tributary_keys::DeviceStatus;
use tributary_types::{ChainId, InstitutionId, PublicKey};

use crate::findings::Finding;
use crate::forecast::Forecast;
use crate::limits::LimitUse;
pub use crate::memory::Memory;

/// Follows "chain N" in the reason of a node that is not ready. `status` looks for it, also in older nodes.
pub const RECOVERS: &str = "recovers from a lost disk";
/// Linux reports CPU time in hundredths of a second.
const TICKS_PER_SECOND: f64 = 100.0;

static VERSION: OnceLock<&str> = OnceLock::new();

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ProcessStatus {
    pub name: String,
    pub role: String,
    pub version: String,
    pub commit: Option<String>,
    /// Why it is not ready. Empty if it is.
    pub reasons: Vec<String>,
    /// Unix time, like the next two.
    pub started_ms: u64,
    pub clock_ms: u64,
    /// The earliest end of its own certificate and those above it.
    pub certificate_ends_ms: Option<u64>,
    /// The hashes of the keys of the CAs above its certificate.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub issuers: Vec<tributary_types::Hash>,
    /// The serial of the charter's trust list that it applies.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trust_serial: Option<u64>,
    /// The hash of that list.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trust_list: Option<tributary_types::Hash>,
    /// The serial of the ledger's topology that it uses.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub topology_serial: Option<u64>,
    /// Where its files contradict that topology.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub overrides: Vec<crate::topology::addresses::Override>,
    /// Of a node: the id of the backup from which its chains were last restored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restored_from: Option<String>,
    /// Says whose lists it believes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub anchor: Option<String>,
    /// Of a node: for each CA that several members have in that list, their names.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub shared_cas: Vec<Vec<String>>,
    pub usage: Option<Usage>,
    pub node: Option<NodeStatus>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observer: Option<ObserverStatus>,
    /// Of a router that signs batches.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub signer: Option<SignerStatus>,
    /// Its signing keys that are in devices.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub devices: Vec<DeviceStatus>,
    /// Of a router or gateway: whether it reaches each chain that payments need.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub reaches: BTreeMap<ChainId, bool>,
    /// The nodes to which its direct link is broken, each with the node through which it reaches it.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub detours: BTreeMap<String, String>,
    /// Of a process with several certificates: the end of each, as Unix time in ms.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub certificates: BTreeMap<String, u64>,
    /// Of a router: the gateways that have ever told it that they run, by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub gateways: BTreeMap<String, crate::gateways::Heard>,
    /// What is wrong with it, even if it is ready.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<Finding>,
    /// The limits of the process itself. Those of a chain are in its [`LedgerReport`].
    pub limits: Vec<LimitUse>,
}

impl ProcessStatus {
    /// `None` if the text is no status. Another thread parses it, so that no other task waits.
    pub async fn parse(json: String) -> Option<Self> {
        crate::runtime::spawn_blocking(move || Self::from_json(&json)).await.ok()?
    }

    fn from_json(json: &str) -> Option<Self> {
        serde_json::from_slice(json.as_bytes()).ok()
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ObserverStatus {
    pub chains: BTreeMap<ChainId, ObservedChain>,
    /// That of its data directory.
    pub disk: Option<Disk>,
    /// Why old blocks cannot be uploaded, removed or read.
    pub packs_problem: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ObservedChain {
    /// Of the last block that the observer has executed.
    pub height: u64,
    /// The blocks that a majority of the nodes have beyond it.
    pub lag: u64,
    /// The time since the observer last had all blocks. `None` while it has no state.
    pub behind_ms: Option<u64>,
    /// Executed since the start, or since a restore.
    pub outcomes: u64,
    /// Why the observer has stopped the chain.
    pub alarm: Option<String>,
}

impl ObservedChain {
    /// An observer that is further behind is not ready.
    pub const BEHIND_MS_MAX: u64 = 30_000;

    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.behind_ms.is_none_or(|ms| ms > Self::BEHIND_MS_MAX)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignerStatus {
    pub institution: InstitutionId,
    pub key: PublicKey,
    /// Whether the registry has the key. `None` until the HF chain has answered.
    pub is_registered: Option<bool>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Usage {
    /// Resident.
    pub memory_bytes: u64,
    pub cpu_seconds: f64,
    pub open_files: u64,
    pub open_files_max: Option<u64>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeStatus {
    pub drained: bool,
    /// By the directory: `data`, `log`, `old_blocks`.
    pub disks: BTreeMap<String, Disk>,
    /// How far its clock is ahead of the median of the validators' clocks.
    pub clock_offset_ms: Option<i64>,
    /// Whether it is connected to each node that shares a chain with it.
    pub peers: BTreeMap<String, bool>,
    pub replicas: BTreeMap<ChainId, ReplicaReport>,
    /// Why old blocks cannot be uploaded, removed or read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub packs_problem: Option<String>,
    pub memory: Option<Memory>,
    /// How long its memory, its disks and the limits of its chains last.
    pub forecasts: Vec<Forecast>,
    /// Whether another process reaches a node through this one.
    pub carries_detours: bool,
    /// By the name of the backup's auditor.
    pub backups: BTreeMap<String, BackupStatus>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BackupStatus {
    /// The time since its last complete run ended.
    pub age_ms: u64,
    /// Whether its last runs followed each other within seconds.
    pub is_continuous: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Disk {
    pub free_bytes: u64,
    pub size_bytes: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ReplicaReport {
    /// The leader's validator number.
    pub leader: Option<u16>,
    pub term: u64,
    pub height: u64,
    /// Whether it counts for the chain's quorum. One that joins or has left does not.
    pub votes: bool,
    /// Whether it is to lead while all is well.
    pub should_lead: bool,
    /// The round of the block that is being decided. `None` under Raft.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bft_round: Option<u32>,
    /// Whether the switch from Raft is ordered and has not happened.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub awaits_bft: bool,
    /// The members against which it has evidence. This is only its word.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub double_signers: Vec<u16>,
    /// Why it is not ready.
    pub problem: Option<String>,
    /// `None` unless the replica is ready and votes: another one may have an outdated state.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ledger: Option<LedgerReport>,
}

/// What an operator must know of a chain's state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LedgerReport {
    /// Whether its rules are too old for keys, holds, splits and refunds of payments.
    pub lacks_terms: bool,
    /// The version of its rules. `None` for a user chain without slots: no account is under them.
    pub rules_in_use: Option<u64>,
    /// Their numbers.
    pub validators: Vec<u16>,
    /// The most validators that it has ever had.
    pub validators_most: usize,
    /// The chains whose messages it no longer takes, because they have broken a rule.
    pub frozen: Vec<ChainId>,
    /// On the HF chain: the added chains without slots.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub spare_chains: Vec<ChainId>,
    pub has_charter: bool,
    /// On the HF chain: the hash of its trust list.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trust_list: Option<tributary_types::Hash>,
    /// On the HF chain, under a charter: the anchor of its present validators and epoch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub anchor: Option<String>,
    /// Proposals that can still pass, or have passed and are not carried out.
    pub open_proposals: usize,
    /// The members whose keys such a proposal would replace, or that it would remove.
    pub recoveries: Vec<String>,
    /// The members that can neither pay nor be paid.
    pub suspended: Vec<String>,
    /// The members that have left the charter, with their names.
    pub departed: Vec<(InstitutionId, String)>,
    /// Of a limit for each institution or other chain, only the fullest ones.
    pub limits: Vec<LimitUse>,
}

/// Names the program's version, such as `0.1.0 (1413a52 2026-12-21)`. The first call counts.
pub fn set_version(version: &'static str) {
    VERSION.get_or_init(|| version);
}

/// The version, and the commit if the program knows it.
#[must_use]
pub fn version() -> (&'static str, Option<&'static str>) {
    split_version(VERSION.get().unwrap_or(&env!("CARGO_PKG_VERSION")))
}

fn split_version(text: &str) -> (&str, Option<&str>) {
    match text.split_once(" (") {
        Some((version, rest)) => (version, rest.split([' ', ')']).next()),
        None => (text, None),
    }
}

impl SignerStatus {
    /// Why the router can submit nothing, and what to do.
    #[must_use]
    pub fn problem(&self) -> Option<String> {
        let Self { institution, key, is_registered } = self;
        (*is_registered == Some(false)).then(|| {
            format!(
                "its signing key {key} is not registered for institution {institution}, so every \
                 payment is refused. Give it a key that `tributary institutions add-key` has \
                 registered"
            )
        })
    }
}

impl Usage {
    /// Of this process. `None` where `/proc` is not mounted.
    #[must_use]
    pub fn measure() -> Option<Self> {
        let read = |file| std::fs::read_to_string(Path::new("/proc/self").join(file)).ok();
        let (stat, status) = (read("stat")?, read("status")?);
        // The program's name may contain blanks. It ends at the last bracket.
        let mut ticks = stat.rsplit_once(')')?.1.split_whitespace().skip(11);
        let mut seconds = || Some(ticks.next()?.parse::<f64>().ok()? / TICKS_PER_SECOND);
        let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
        let kibibytes: u64 = resident.split_whitespace().next()?.parse().ok()?;
        Some(Self {
            memory_bytes: kibibytes.saturating_mul(1_024),
            cpu_seconds: seconds()? + seconds()?,
            open_files: std::fs::read_dir("/proc/self/fd").ok()?.count() as u64,
            open_files_max: rustix::process::getrlimit(rustix::process::Resource::Nofile).current,
        })
    }
}

impl Disk {
    /// The file system of a directory. Space that only root may use does not count as free.
    #[must_use]
    pub fn measure(directory: &Path) -> Option<Self> {
        let found = rustix::fs::statvfs(directory).ok()?;
        let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
        Some(Self { free_bytes: bytes(found.f_bavail), size_bytes: bytes(found.f_blocks) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_may_name_its_commit() {
        assert_eq!(split_version("0.1.0 (1413a52 2026-12-21)"), ("0.1.0", Some("1413a52")));
        assert_eq!(split_version("0.1.0"), ("0.1.0", None));
    }

    #[test]
    fn memory_files_and_disk_are_measured() {
        let touched = std::hint::black_box(vec![1_u8; 32 << 20]);
        let usage = Usage::measure().unwrap();
        assert!(usage.memory_bytes > touched.len() as u64, "{usage:?}");
        assert!(usage.open_files >= 3 && usage.open_files_max > Some(usage.open_files));
        let folder = tempfile::tempdir().unwrap();
        let disk = Disk::measure(folder.path()).unwrap();
        assert!(0 < disk.free_bytes && disk.free_bytes <= disk.size_bytes, "{disk:?}");
        assert_eq!(Disk::measure(&folder.path().join("missing")), None);
    }
}
