//! The configuration of a node process (`shard-node` or `hf-aggregator`).
//!
//! ```toml
//! name = "node-1"
//! genesis = "../genesis.json"
//! topology = "../topology.toml"
//! data_dir = "data"
//!
//! [tls]
//! ca = "../ca/ca.pem"
//! certificate = "certificate.pem"
//! key = "key.pem"
//!
//! [[replica]]
//! chain = 1
//! validator = 0
//! key = "../keys/chain-1-validator-0.seed"
//!
//! [limits]
//! chain_inputs_max = 4096
//! ```
//!
//! Relative paths start at the directory of the file. The topology says where the node
//! listens. Every key can be overridden; see
//! `tributary_service::settings`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tributary_service::settings::{Settings, SettingsError, resolve, resolve_key};
use tributary_service::tls::TlsPaths;
use tributary_service::topology::ReplicaPlace;
use tributary_transport::limits::FRAME_BYTES_MAX;
use tributary_types::ChainId;

pub use crate::history::archive::old_blocks::OldBlocks;
pub use crate::history::packs::PackSettings;

/// The file of a `shard-node` or an `hf-aggregator`, such as `/etc/tributary/shard-node.toml`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeConfig {
    /// This node's name in the topology and in its certificate.
    pub name: String,
    /// The cluster's `genesis.json`.
    pub genesis: PathBuf,
    /// The HF chain's proof of the added chains that this node hosts, from `tributary chains birth`.
    /// Chains of the genesis need none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub birth: Option<PathBuf>,
    /// The cluster's `topology.toml`. It says where this node listens, and where its peers are.
    pub topology: PathBuf,
    /// The directory of the log, the checkpoints and the archive of blocks. `--create-data` creates
    /// it. One process at a time may use it.
    pub data_dir: PathBuf,
    /// Whether peers on the same machine and of the same user use UNIX sockets instead of
    /// QUIC streams.
    #[serde(default = "tributary_service::settings::yes")]
    pub shortcuts: bool,
    /// Whether this node asks for its share of the chains' leadership, and gives other nodes theirs.
    #[serde(default = "tributary_service::settings::yes")]
    pub spread_leaders: bool,
    /// Whether a replica installs a state from another replica without a proof. A dishonest leader
    /// could then invent money. Set it only while a further replica is lost, so that no quorum can
    /// sign a state.
    #[serde(default, alias = "takes_unproved_states")]
    pub accept_unproved_snapshots: bool,
    /// The certificates for mutual TLS with the rest of the cluster.
    pub tls: TlsPaths,
    /// The file with a secret from which the node derives the keys of the validators that the ledger's
    /// topology gives it. If it is not set, the first `replica.key` that is no device serves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub validator_seed: Option<PathBuf>,
    /// The replicas that this node hosts with keys of their own: exactly those that the topology file
    /// gives it. The ledger's topology can add and remove replicas without a change here.
    #[serde(rename = "replica", default)]
    pub replicas: Vec<ReplicaConfig>,
    /// Moves old blocks to a cheaper disk. Without this section they stay in `data_dir`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub old_blocks: Option<OldBlocks>,
    /// Uploads blocks to a directory or a bucket, and can remove old ones from the node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub packs: Option<PackSettings>,
    /// Lengths of queues, sizes of caches and numbers of threads. A request that finds a limit
    /// reached is answered `overloaded`.
    #[serde(default)]
    pub limits: Limits,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReplicaConfig {
    /// The chain's number.
    pub chain: ChainId,
    /// The validator's number: its index in the chain's list in the genesis, or the number that it
    /// got when it was added.
    pub validator: u16,
    /// The file with the validator's signing key: 64 hexadecimal digits, with mode 0600. For a key in
    /// a device: its PKCS#11 URI, or a file with that URI.
    pub key: PathBuf,
}

impl ReplicaConfig {
    #[must_use]
    pub const fn place(&self) -> ReplicaPlace {
        ReplicaPlace { chain: self.chain, validator: self.validator }
    }
}

/// Lengths of queues, sizes of caches, numbers of threads. Nothing waits without a bound: a
/// request that finds a limit reached is answered `overloaded`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Limits {
    /// Requests that may wait for one chain. As many messages of its peers may wait too.
    pub chain_inputs_max: usize,
    /// Bytes of all requests that the node works on; at least 16 MiB. One peer may hold at most as
    /// many as remain free, so half of them if it is alone. Peers share `submissions_max` and
    /// `waiters_max` in the same way.
    pub request_bytes_max: usize,
    /// Batches of all chains that are being verified or executed.
    pub submissions_max: usize,
    /// Log writes that wait for the log's thread.
    pub log_writes_max: usize,
    /// Blocks, certificates and checkpoints that wait for the archive's thread.
    pub archive_writes_max: usize,
    /// Reads of the archive that wait or run. If this is at least `waiters_max`, no peer alone
    /// can take them all.
    pub archive_reads_max: usize,
    /// Threads that read old blocks from the archive.
    pub archive_read_threads: usize,
    /// How fast the node reads its own data in search of damage. 0 turns that off.
    pub scrub_bytes_per_second: u64,
    /// Payments in decoded blocks that are cached for readers.
    pub cached_payments_max: usize,
    /// Requests that may wait for a newer block or for a certificate.
    pub waiters_max: usize,
    /// Threads that verify signatures; 0 for one per core.
    pub signature_threads: usize,
    /// Owner signatures, verified at admission, that are remembered for execution. Each takes
    /// about 20 bytes; 0 for none.
    pub remembered_signatures_max: usize,
    /// Bytes of blocks after which a chain saves a checkpoint of its state. If it is not set, the
    /// node's chains share 192 MiB, and each gets between 16 and 64 MiB.
    pub checkpoint_after_bytes: Option<usize>,
    /// Blocks after which a chain saves a checkpoint, if they come before those bytes.
    pub checkpoint_after_blocks: u64,
    /// Bytes of entries that stay in the log of a chain's leader although a checkpoint covers
    /// them. By default a quarter of `checkpoint_after_bytes`, and never more than that. A
    /// replica that was away for longer gets a snapshot.
    pub log_tail_bytes: Option<usize>,
    /// Most bytes of entries that a chain's leader keeps, in memory and on disk, for a follower that
    /// fetches a snapshot. If more arrive before that is installed, the follower needs another one.
    pub log_snapshot_bytes: usize,
    /// Most bytes of a snapshot that this node fetches. They are in memory before they can be verified,
    /// so a value below the free memory protects the node from a faulty leader.
    pub snapshot_bytes_max: u64,
}

impl Default for Limits {
    fn default() -> Self {
        let replica = tributary_replica::Limits::default();
        Self {
            chain_inputs_max: 4_096,
            request_bytes_max: 256 << 20,
            submissions_max: 4_096,
            log_writes_max: 1_024,
            archive_writes_max: 512,
            archive_reads_max: 1_024,
            archive_read_threads: 2,
            scrub_bytes_per_second: 8 << 20,
            cached_payments_max: 262_144,
            waiters_max: 1_024,
            signature_threads: 0,
            remembered_signatures_max: 262_144,
            checkpoint_after_bytes: None,
            checkpoint_after_blocks: replica.checkpoint_after_blocks,
            log_tail_bytes: None,
            log_snapshot_bytes: replica.log_snapshot_bytes,
            snapshot_bytes_max: replica.snapshot_bytes_max,
        }
    }
}

impl Limits {
    fn validate(&self) -> Result<(), SettingsError> {
        let counts = [
            ("limits.chain_inputs_max", self.chain_inputs_max),
            ("limits.submissions_max", self.submissions_max),
            ("limits.log_writes_max", self.log_writes_max),
            ("limits.archive_writes_max", self.archive_writes_max),
            ("limits.archive_reads_max", self.archive_reads_max),
            ("limits.archive_read_threads", self.archive_read_threads),
            ("limits.waiters_max", self.waiters_max),
            ("limits.checkpoint_after_bytes", self.checkpoint_after_bytes.unwrap_or(1)),
        ];
        match counts.iter().find(|(_, count)| *count == 0) {
            Some((key, _)) => Err(invalid(key, "must not be 0")),
            None if self.checkpoint_after_blocks == 0 => {
                Err(invalid("limits.checkpoint_after_blocks", "must not be 0"))
            }
            None if self.snapshot_bytes_max == 0 => {
                Err(invalid("limits.snapshot_bytes_max", "must not be 0"))
            }
            None if self.request_bytes_max < 2 * FRAME_BYTES_MAX => {
                let least = 2 * FRAME_BYTES_MAX;
                let rule = format!("must be at least {least}: one peer may take half of it");
                Err(invalid("limits.request_bytes_max", &rule))
            }
            None => Ok(()),
        }
    }
}

impl Settings for NodeConfig {
    fn resolve_paths(&mut self, base: &Path) {
        resolve(base, &mut self.genesis);
        self.birth.iter_mut().for_each(|birth| resolve(base, birth));
        resolve(base, &mut self.topology);
        resolve(base, &mut self.data_dir);
        self.old_blocks.iter_mut().for_each(|it| resolve(base, &mut it.directory));
        self.packs.iter_mut().for_each(|it| it.resolve_paths(base));
        self.tls.resolve_paths(base);
        self.validator_seed.iter_mut().for_each(|seed| resolve(base, seed));
        for replica in &mut self.replicas {
            resolve_key(base, &mut replica.key);
        }
    }

    fn validate(&self) -> Result<(), SettingsError> {
        if self.name.is_empty() {
            return Err(invalid("name", "must not be empty"));
        }
        if self.replicas.is_empty() && self.validator_seed.is_none() {
            return Err(invalid(
                "replica",
                "a node hosts at least one replica, or has a `validator_seed`",
            ));
        }
        let mut chains = BTreeSet::new();
        for replica in &self.replicas {
            if !chains.insert(replica.chain) {
                let rule = format!("chain {} is listed twice", replica.chain);
                return Err(invalid("replica.chain", &rule));
            }
        }
        self.packs.iter().try_for_each(PackSettings::validate)?;
        self.limits.validate()?;
        self.tls.validate()
    }
}

fn invalid(key: &str, reason: &str) -> SettingsError {
    SettingsError::Invalid { key: key.to_owned(), reason: reason.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = r#"
        name = "node-1"
        genesis = "genesis.json"
        topology = "topology.toml"
        data_dir = "data"
        [tls]
        ca = "ca.pem"
        certificate = "certificate.pem"
        key = "key.pem"
        [[replica]]
        chain = 1
        validator = 0
        key = "chain-1.seed"
        [limits]
        chain_inputs_max = 16
    "#;

    fn check(file: &str) -> Result<NodeConfig, String> {
        let dir = tempfile::tempdir().unwrap();
        for name in ["ca.pem", "certificate.pem", "key.pem"] {
            std::fs::write(dir.path().join(name), "").unwrap();
        }
        let path = dir.path().join("config.toml");
        std::fs::write(&path, file).unwrap();
        let loaded = tributary_service::settings::load_from(&path, [], &[]);
        loaded.map_err(|error| error.to_string())
    }

    #[test]
    fn limits_have_defaults_one_by_one() {
        let config = check(FILE).unwrap();
        let expected = Limits { chain_inputs_max: 16, ..Limits::default() };
        assert_eq!(config.limits, expected);
        assert!(config.replicas[0].key.is_absolute());
    }

    #[test]
    fn bad_configurations_are_one_sentence() {
        for (from, to, expected) in [
            ("chain_inputs_max", "chain_input_max", "limits.chain_input_max: unknown field"),
            ("= 16", "= 0", "setting limits.chain_inputs_max: must not be 0"),
            ("[limits]", "[packs]\nstore = \"s\"\n[limits]", "missing field `key`"),
            ("[limits]", "[packs]\nstore = \"ftp://s\"\n[limits]", "ftp:// is not supported"),
            (
                "[limits]",
                "[packs]\nstore = \"s\"\nkey = \"k\"\npack_bytes = 64\n[limits]",
                "setting packs.pack_bytes: must be from 1024 to 268435456",
            ),
            ("\"node-1\"", "\"\"", "setting name: must not be empty"),
            ("\"key.pem\"", "\"other.pem\"", "other.pem is not a file"),
        ] {
            assert!(FILE.contains(from));
            let error = check(&FILE.replace(from, to)).unwrap_err();
            assert!(error.contains(expected) && !error.contains('\n'), "{error}");
        }
    }

    #[test]
    fn a_deprecated_name_still_works() {
        for name in ["accept_unproved_snapshots", "takes_unproved_states"] {
            let config = check(&format!("{name} = true\n{FILE}")).unwrap();
            assert!(config.accept_unproved_snapshots, "{name}");
        }
        assert!(!check(FILE).unwrap().accept_unproved_snapshots);
    }

    #[test]
    fn a_chain_is_hosted_once() {
        let twice = "[[replica]]\nchain = 1\nvalidator = 1\nkey = \"b\"\n[limits]";
        let error = check(&FILE.replace("[limits]", twice)).unwrap_err();
        assert_eq!(error, "setting replica.chain: chain 1 is listed twice");
    }
}
