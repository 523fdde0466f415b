//! Creates and checks the data directory of a node.
//!
//! A lost or unmounted disk looks like the disk of a new node. But a node that lost its data must
//! not start as a new one: it could vote against what it has already voted for, and committed
//! blocks could be lost. So a node never creates its data directory by itself. An operator creates
//! it, and says whether the node is new or a replacement:
//!
//! ```text
//! data_dir/log/               created first; without it there is no data
//! data_dir/log/made           created with it, because the log may have its own disk
//! data_dir/log/format         created at the first start, before the database
//! data_dir/log/generation     a number that grows while the node runs; old data have a lower one
//! data_dir/log/outdated       exists if a peer has seen a higher number; names that peer
//! data_dir/log/restored       the id of the backup from which the data were made
//! data_dir/set-aside-T/       the data that `tributary recovery start` has replaced
//! data_dir/peers              the generations of the other nodes
//! data_dir/backups.json       when each backup last completed a run
//! data_dir/cluster            hash of the genesis, once it is confirmed
//! data_dir/drained            exists from `tributary node drain` until `node resume`
//! data_dir/evidence/N.json    double signatures on chain N, if there are any
//! data_dir/rebuild            the request of `tributary node rebuild`; `rebuilding` once it is begun
//! data_dir/restoring/         the data that `tributary backup restore` is making
//! data_dir/revocations        revoked certificates, if there are any
//! data_dir/returning/chain-N  exists while the replica of chain N recovers from a lost
//!                             disk
//! data_dir/returning/unknown  exists until the node has learnt which chains the ledger had given to the
//!                             lost disk
//! ```

pub mod rebuild;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use serde::Serialize;
use serde::de::DeserializeOwned;
use thiserror::Error;
use tributary_types::{ChainId, Hash};

use crate::args::quoted_path;

const LOG: &str = "log";
const LOG_MADE: &str = "made";
const LOG_FORMAT: &str = "format";
const GENERATION: &str = "log/generation";
const OUTDATED: &str = "log/outdated";
const RESTORED: &str = "log/restored";
const DRAINED: &str = "drained";
const EVIDENCE: &str = "evidence";
const PEERS: &str = "peers";
const CLUSTER: &str = "cluster";
const DATABASE: &str = "database";
const REVOCATIONS: &str = "revocations";
const RESTORING: &str = "restoring";
const RETURNING: &str = "returning";
const UNKNOWN_CHAINS: &str = "returning/unknown";

/// Why a data directory is created.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Origin {
    /// A new node
    New,
    /// A node that has lost its data: the other replicas must have everything that it voted for
    Replacement,
}

/// Why a node cannot start from its data directory, or why it is not created.
#[derive(Debug, Error)]
pub enum DataDirError {
    /// The directory is missing or empty, or the log is missing.
    #[error("{0} has no data: is its disk mounted?")]
    Missing(String),
    #[error(
        "the restore of {0} is not complete: repeat `tributary backup restore` or `recovery start`"
    )]
    Restoring(String),
    /// Existing data is never overwritten.
    #[error("{0} already has data")]
    Exists(String),
    #[error(
        "{path} has the data of cluster {stored}, but the genesis is that of cluster {expected}: \
         restore the genesis file, or mount the right disk"
    )]
    OtherCluster { path: String, stored: String, expected: Hash },
    #[error(
        "this node is not new, {peer} has seen it run: mount its disk, or if that is lost, use \
         `--create-data replacement`"
    )]
    NotNew { peer: String },
    #[error(
        "{path} {what}, {peer} has seen later data of this node: mount the right disk, or if that \
         is lost, run `tributary node rebuild NODE --force`, or move the directory away and use \
         `--create-data replacement`"
    )]
    Outdated { path: String, what: &'static str, peer: String },
    #[error("{0} is damaged")]
    Damaged(String),
    #[error("the node restarts for `tributary node rebuild`")]
    Rebuilds,
    #[error("{path}: {source}")]
    Io { path: String, source: io::Error },
}

/// Creates the data directory of a node that hosts replicas of these chains.
///
/// # Errors
/// [`DataDirError::Exists`], [`DataDirError::Io`].
pub fn create(
    data_dir: &Path,
    origin: Origin,
    chains: impl IntoIterator<Item = ChainId>,
) -> Result<(), DataDirError> {
    let log = data_dir.join(LOG);
    let is_refilled = origin == Origin::Replacement && has_lost_log(data_dir)?;
    if exists(&log)? && !is_refilled {
        return Err(DataDirError::Exists(data_dir.display().to_string()));
    }
    if origin == Origin::New {
        check_not_restoring(data_dir)?;
    }
    make(data_dir)?;
    if origin == Origin::Replacement {
        make(&data_dir.join(RETURNING))?;
        make_file(&data_dir.join(UNKNOWN_CHAINS))?;
        for chain in chains {
            make_file(&mark(data_dir, chain))?;
        }
        sync(&data_dir.join(RETURNING))?;
    }
    // Last: a directory without a log counts as missing.
    make(&log)?;
    make_file(&log.join(LOG_MADE))?;
    sync(&log)?;
    sync(data_dir)?;
    data_dir.parent().map_or(Ok(()), sync)
}

/// The shell line that creates the data of a node whose disk is lost.
#[must_use]
pub fn replacement_command(role: &str, config: &Path) -> String {
    format!("tributary run {role} --config {} --create-data replacement", quoted_path(config))
}

/// Checks that a node may start from this directory.
///
/// # Errors
/// [`DataDirError::Missing`], [`DataDirError::Outdated`], [`DataDirError::Io`].
pub fn check(data_dir: &Path) -> Result<(), DataDirError> {
    let log = data_dir.join(LOG);
    if !exists(&log)? {
        check_not_restoring(data_dir)?;
        return Err(DataDirError::Missing(data_dir.display().to_string()));
    }
    if has_lost_log(data_dir)? {
        return Err(DataDirError::Missing(log.display().to_string()));
    }
    match read(&data_dir.join(OUTDATED))? {
        Some(peer) => Err(outdated(data_dir, peer.trim(), generation(data_dir)?)),
        None => Ok(()),
    }
}

/// Where a restore makes the data, until they are complete.
#[must_use]
pub fn restoring(data_dir: &Path) -> PathBuf {
    data_dir.join(RESTORING)
}

/// The id of the backup from which a restore has made these data.
///
/// # Errors
/// [`DataDirError::Io`].
pub fn restored_from(data_dir: &Path) -> Result<Option<String>, DataDirError> {
    Ok(read(&data_dir.join(RESTORED))?.map(|id| id.trim().to_owned()))
}

/// # Errors
/// [`DataDirError::Io`].
pub fn set_restored_from(data_dir: &Path, id: Option<&str>) -> Result<(), DataDirError> {
    let file = data_dir.join(RESTORED);
    match id {
        Some(id) => replace(&file, &format!("{id}\n")),
        None if exists(&file)? => {
            fs::remove_file(&file).map_err(at(&file))?;
            sync(&data_dir.join(LOG))
        }
        None => Ok(()),
    }
}

fn check_not_restoring(data_dir: &Path) -> Result<(), DataDirError> {
    match exists(&restoring(data_dir))? {
        true => Err(DataDirError::Restoring(data_dir.display().to_string())),
        false => Ok(()),
    }
}

/// # Errors
/// [`DataDirError::Io`].
pub fn is_drained(data_dir: &Path) -> Result<bool, DataDirError> {
    exists(&data_dir.join(DRAINED))
}

/// The node notices it within a second, and keeps it over a restart.
///
/// # Errors
/// [`DataDirError::Io`].
pub fn set_drained(data_dir: &Path, drained: bool) -> Result<(), DataDirError> {
    let file = data_dir.join(DRAINED);
    match (is_drained(data_dir)?, drained) {
        (false, true) => make_file(&file)?,
        (true, false) => fs::remove_file(&file).map_err(at(&file))?,
        _ => return Ok(()),
    }
    sync(data_dir)
}

/// The directories that may have disks of their own, by name.
#[must_use]
pub fn disks(data_dir: &Path) -> [(&'static str, PathBuf); 2] {
    [("data", data_dir.join(DATABASE)), ("log", data_dir.join(LOG))]
}

/// Whether data were created here.
///
/// # Errors
/// [`DataDirError::Io`].
pub fn has_data(data_dir: &Path) -> Result<bool, DataDirError> {
    Ok(exists(&data_dir.join(LOG))? || was_used(data_dir)?)
}

/// Whether a node has started from this directory.
///
/// # Errors
/// [`DataDirError::Io`].
pub fn was_used(data_dir: &Path) -> Result<bool, DataDirError> {
    exists(&data_dir.join(DATABASE))
}

/// The generation of the data. It is 0 for new data, and for those of the first release.
///
/// # Errors
/// [`DataDirError::Io`].
pub fn generation(data_dir: &Path) -> Result<u64, DataDirError> {
    let file = data_dir.join(GENERATION);
    let Some(text) = read(&file)? else { return Ok(0) };
    text.trim().parse().map_err(|_| DataDirError::Damaged(file.display().to_string()))
}

/// # Errors
/// [`DataDirError::Io`].
pub fn record_generation(data_dir: &Path, generation: u64) -> Result<(), DataDirError> {
    replace(&data_dir.join(GENERATION), &format!("{generation}\n"))
}

/// What the other nodes have told, by their names.
///
/// # Errors
/// [`DataDirError::Io`].
pub fn peer_generations<T: DeserializeOwned>(
    data_dir: &Path,
) -> Result<BTreeMap<String, T>, DataDirError> {
    let file = data_dir.join(PEERS);
    let table = toml::from_str(&read(&file)?.unwrap_or_default());
    Ok(table.unwrap_or_else(|error| {
        tracing::warn!("{} is damaged, and is made again: {}", file.display(), error.message());
        BTreeMap::new()
    }))
}

/// If this record is lost, the one before it stays.
///
/// # Errors
/// [`DataDirError::Io`].
pub fn record_peer_generations<T: Serialize>(
    data_dir: &Path,
    all: &BTreeMap<String, T>,
) -> Result<(), DataDirError> {
    let file = data_dir.join(PEERS);
    replace(&file, &toml::to_string(all).map_err(io::Error::other).map_err(at(&file))?)
}

/// Makes [`check`] refuse the data from now on.
///
/// # Errors
/// [`DataDirError::Io`].
pub fn mark_outdated(data_dir: &Path, peer: &str) -> Result<(), DataDirError> {
    replace(&data_dir.join(OUTDATED), &format!("{peer}\n"))
}

/// The error for data of this generation, if `peer` has seen a later one.
#[must_use]
pub fn outdated(data_dir: &Path, peer: &str, generation: u64) -> DataDirError {
    let what = if generation == 0 { "is new or an old copy" } else { "is an old copy" };
    DataDirError::Outdated { path: data_dir.display().to_string(), what, peer: peer.to_owned() }
}

/// Whether the data name their cluster.
///
/// # Errors
/// [`DataDirError::OtherCluster`], [`DataDirError::Io`].
pub fn check_cluster(data_dir: &Path, expected: &Hash) -> Result<bool, DataDirError> {
    let file = data_dir.join(CLUSTER);
    let Some(stored) = read(&file)?.map(|text| text.trim().to_owned()) else { return Ok(false) };
    let right = expected.to_string();
    if stored == right {
        return Ok(true);
    }
    // The file has no checksum, but the hashes of two clusters share about one digit in 16.
    let shared = stored.bytes().zip(right.bytes()).filter(|(a, b)| a == b).count();
    let is_hash = stored.len() == right.len() && stored.bytes().all(|it| it.is_ascii_hexdigit());
    if !is_hash || shared > right.len() / 2 {
        tracing::warn!("{} is damaged, and is made again", file.display());
        return Ok(false);
    }
    Err(DataDirError::OtherCluster {
        path: data_dir.display().to_string(),
        stored,
        expected: *expected,
    })
}

/// If this record is lost, the node confirms its genesis again.
///
/// # Errors
/// [`DataDirError::Io`].
pub fn record_cluster(data_dir: &Path, cluster: &Hash) -> Result<(), DataDirError> {
    replace(&data_dir.join(CLUSTER), &format!("{cluster}\n"))
}

/// `None` if there is no such file.
fn read(file: &Path) -> Result<Option<String>, DataDirError> {
    match fs::read(file) {
        Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into_owned())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(at(file)(error)),
    }
}

fn replace(file: &Path, content: &str) -> Result<(), DataDirError> {
    tributary_files::replace(file, content, tributary_files::PUBLIC_MODE).map_err(at(file))
}

/// Whether there is a database without its log: the log's disk is lost or not mounted.
fn has_lost_log(data_dir: &Path) -> Result<bool, DataDirError> {
    let log = data_dir.join(LOG);
    Ok(exists(&data_dir.join(DATABASE))?
        && !exists(&log.join(LOG_MADE))?
        && !exists(&log.join(LOG_FORMAT))?)
}

/// Whether the replica of this chain still recovers from a lost disk.
///
/// # Errors
/// [`DataDirError::Io`].
pub fn recovering_lost_disk(data_dir: &Path, chain: ChainId) -> Result<bool, DataDirError> {
    exists(&mark(data_dir, chain))
}

/// Whether the lost disk may have had further chains than those that are known to recover.
///
/// # Errors
/// [`DataDirError::Io`].
pub fn has_unknown_chains(data_dir: &Path) -> Result<bool, DataDirError> {
    exists(&data_dir.join(UNKNOWN_CHAINS))
}

/// Records that the lost disk had these chains too, and no further ones.
///
/// # Errors
/// [`DataDirError::Io`].
pub fn record_lost_chains(
    data_dir: &Path,
    chains: impl IntoIterator<Item = ChainId>,
) -> Result<(), DataDirError> {
    chains.into_iter().try_for_each(|chain| make_file(&mark(data_dir, chain)))?;
    sync(&data_dir.join(RETURNING))?;
    let unknown = data_dir.join(UNKNOWN_CHAINS);
    fs::remove_file(&unknown).map_err(at(&unknown))?;
    sync(&data_dir.join(RETURNING))
}

/// Records that the replica has recovered. If this record is lost, the replica recovers again.
///
/// # Errors
/// [`DataDirError::Io`].
pub fn returned(data_dir: &Path, chain: ChainId) -> Result<(), DataDirError> {
    let mark = mark(data_dir, chain);
    fs::remove_file(&mark).map_err(at(&mark))
}

/// The file with the revoked certificates.
#[must_use]
pub fn revocations(data_dir: &Path) -> PathBuf {
    data_dir.join(REVOCATIONS)
}

/// The file with the double signatures of a chain's validators.
#[must_use]
pub fn evidence(data_dir: &Path, chain: ChainId) -> PathBuf {
    data_dir.join(EVIDENCE).join(format!("{chain}.json"))
}

fn mark(data_dir: &Path, chain: ChainId) -> PathBuf {
    data_dir.join(RETURNING).join(format!("chain-{chain}"))
}

fn exists(path: &Path) -> Result<bool, DataDirError> {
    path.try_exists().map_err(at(path))
}

fn make(directory: &Path) -> Result<(), DataDirError> {
    fs::create_dir_all(directory).map_err(at(directory))
}

fn make_file(path: &Path) -> Result<(), DataDirError> {
    File::create(path).and_then(|file| file.sync_all()).map_err(at(path))
}

fn sync(directory: &Path) -> Result<(), DataDirError> {
    tributary_files::sync_directory(directory).map_err(at(directory))
}

fn at(path: &Path) -> impl FnOnce(io::Error) -> DataDirError {
    move |source| DataDirError::Io { path: path.display().to_string(), source }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHAINS: [ChainId; 2] = [ChainId::new(1), ChainId::new(4)];

    #[test]
    fn data_is_created_once_and_only_on_request() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = dir.path().join("tributary/data");
        let missing = check(&data_dir).unwrap_err().to_string();
        assert!(missing.contains("is its disk mounted?"), "{missing}");
        make(&data_dir).unwrap();
        assert!(matches!(check(&data_dir), Err(DataDirError::Missing(_))), "a mount point");
        create(&data_dir, Origin::New, CHAINS).unwrap();
        check(&data_dir).unwrap();
        for origin in [Origin::New, Origin::Replacement] {
            let again = create(&data_dir, origin, CHAINS);
            assert!(matches!(again, Err(DataDirError::Exists(_))));
        }
        assert!(!recovering_lost_disk(&data_dir, CHAINS[0]).unwrap());
    }

    #[test]
    fn a_database_without_its_log_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        create(dir.path(), Origin::New, CHAINS).unwrap();
        make(&dir.path().join(DATABASE)).unwrap();
        check(dir.path()).unwrap();
        fs::remove_file(dir.path().join("log/made")).unwrap();
        let missing = check(dir.path()).unwrap_err().to_string();
        assert!(missing.contains("/log has no data: is its disk"), "{missing}");
        assert!(create(dir.path(), Origin::New, CHAINS).is_err());
        create(dir.path(), Origin::Replacement, CHAINS).unwrap();
        check(dir.path()).unwrap();
        assert!(recovering_lost_disk(dir.path(), CHAINS[0]).unwrap());
    }

    #[test]
    fn a_damaged_record_is_not_taken_for_another_cluster() {
        let (dir, own) = (tempfile::tempdir().unwrap(), Hash::from_bytes([0x11; 32]));
        for text in [String::new(), "1".repeat(9), "1".repeat(63) + "3", "\0".repeat(64)] {
            fs::write(dir.path().join(CLUSTER), text).unwrap();
            assert!(!check_cluster(dir.path(), &own).unwrap());
        }
        record_cluster(dir.path(), &Hash::ZERO).unwrap();
        assert!(matches!(check_cluster(dir.path(), &own), Err(DataDirError::OtherCluster { .. })));
    }

    #[test]
    fn each_replica_recovers_on_its_own() {
        let dir = tempfile::tempdir().unwrap();
        create(dir.path(), Origin::Replacement, CHAINS).unwrap();
        check(dir.path()).unwrap();
        returned(dir.path(), CHAINS[1]).unwrap();
        let returning = CHAINS.map(|chain| recovering_lost_disk(dir.path(), chain).unwrap());
        assert_eq!(returning, [true, false]);
        assert!(returned(dir.path(), CHAINS[1]).is_err());
    }

    #[test]
    fn an_interrupted_restore_does_not_become_a_new_node() {
        let folder = tempfile::tempdir().unwrap();
        create(&restoring(folder.path()), Origin::New, []).unwrap();
        assert!(matches!(check(folder.path()), Err(DataDirError::Restoring(_))));
        assert!(matches!(create(folder.path(), Origin::New, []), Err(DataDirError::Restoring(_))));
    }
}
