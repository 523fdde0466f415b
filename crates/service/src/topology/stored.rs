//! The last proof of the ledger's topology, on a machine's disk. With it, processes start while the HF
//! chain is down.
//!
//! Commands store it beside the topology file, as `topology.proof`. Processes store it in the directory
//! that systemd gives them, or else there too. The newer of the two counts. A proof is verified before
//! it is stored.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use thiserror::Error;
use tributary_files::PUBLIC_MODE;
use tributary_ledger::proof::TopologyProof;
use tributary_ledger::{Genesis, ProofError};
use tributary_types::Domain;

/// The package's topology file, and the state directory of its systemd unit.
const INSTALLED: (&str, &str) = ("/etc/tributary/topology.toml", "/var/lib/tributary");

#[derive(Debug, Clone)]
pub struct StoredTopology {
    beside: PathBuf,
    in_state_directory: Option<PathBuf>,
}

/// Differs whenever a file was replaced.
pub type Stamp = Vec<Option<(u64, i64, i64)>>;

#[derive(Debug, Error)]
pub enum StoreError {
    #[error("the topology is not of this cluster: {0}")]
    Invalid(#[from] ProofError),
    #[error("former validators of the HF chain have signed this topology")]
    FormerValidators,
    #[error("cannot store the topology in {path}: {source}")]
    Io { path: String, source: io::Error },
}

impl StoredTopology {
    #[must_use]
    pub fn of(topology_file: &Path) -> Self {
        let absolute = std::path::absolute(topology_file).unwrap_or_else(|_| topology_file.into());
        let in_state_directory =
            match (crate::tls::state_directory(), absolute == Path::new(INSTALLED.0)) {
                (directory, true) => {
                    Some(directory.unwrap_or_else(|| INSTALLED.1.into()).join("topology.proof"))
                }
                // Several clusters can share a state directory.
                (directory, false) => directory.map(|directory| {
                    let hash = Domain::StatePart.hash(absolute.as_os_str().as_encoded_bytes());
                    directory.join(format!("topology-{:.16}.proof", hash.to_string()))
                }),
            };
        Self { beside: topology_file.with_extension("proof"), in_state_directory }
    }

    pub fn paths(&self) -> impl Iterator<Item = &PathBuf> {
        self.in_state_directory.iter().chain([&self.beside])
    }

    /// `None` while the cluster has only topology files. A damaged file is logged and passed over: the
    /// next proof from a node replaces it.
    #[must_use]
    pub fn newest(&self) -> Option<TopologyProof> {
        self.paths().filter_map(|path| read(path)).max_by_key(TopologyProof::version)
    }

    #[must_use]
    pub fn stamp(&self) -> Stamp {
        let stamp =
            |path| fs::metadata(path).ok().map(|it| (it.ino(), it.mtime(), it.mtime_nsec()));
        self.paths().map(stamp).collect()
    }

    /// Stores it for a process, unless a newer one is stored.
    ///
    /// # Errors
    /// [`StoreError`].
    pub fn store(&self, proof: &TopologyProof, genesis: &Genesis) -> Result<(), StoreError> {
        let in_state = self.in_state_directory.as_ref();
        let in_state = in_state.filter(|path| path.parent().is_some_and(Path::is_dir));
        self.store_at(in_state.unwrap_or(&self.beside), proof, genesis)
    }

    /// The same for a command. Its file is part of a backup of the configuration.
    ///
    /// # Errors
    /// [`StoreError`].
    pub fn store_beside(&self, proof: &TopologyProof, genesis: &Genesis) -> Result<(), StoreError> {
        self.store_at(&self.beside, proof, genesis)
    }

    /// For a restore, which can go back to earlier validators.
    ///
    /// # Errors
    /// [`StoreError::Io`].
    pub fn remove(&self) -> Result<(), StoreError> {
        self.paths().filter(|it| it.exists()).try_for_each(|it| fs::remove_file(it).map_err(at(it)))
    }

    fn store_at(
        &self,
        path: &Path,
        new: &TopologyProof,
        genesis: &Genesis,
    ) -> Result<(), StoreError> {
        new.verify(genesis)?;
        let read_own = |path: &Path| read(path).filter(|it| it.verify(genesis).is_ok());
        let check = || {
            self.paths()
                .filter_map(|it| read_own(it))
                .try_for_each(|known| check_signers(&known, new, genesis))
        };
        // The processes of a machine share the file, and none may put an older proof over a newer one.
        let directory = path.parent().filter(|it| !it.as_os_str().is_empty());
        let lock =
            File::open(directory.unwrap_or(Path::new("."))).and_then(|it| it.lock().map(|()| it));
        check()?;
        let _lock = lock.map_err(at(path))?;
        if read_own(path).is_some_and(|known| known.version() >= new.version()) {
            return Ok(());
        }
        let text = serde_json::to_string(new).map_err(io::Error::other).map_err(at(path))?;
        tributary_files::replace(path, text + "\n", PUBLIC_MODE).map_err(at(path))
    }
}

/// A newer proof must [continue](TopologyProof::continues) the known one.
///
/// # Errors
/// [`StoreError::FormerValidators`].
pub(crate) fn check_signers(
    known: &TopologyProof,
    new: &TopologyProof,
    genesis: &Genesis,
) -> Result<(), StoreError> {
    match new.version() <= known.version() || new.continues(known, genesis) {
        true => Ok(()),
        false => Err(StoreError::FormerValidators),
    }
}

/// Checks that the topology is the one in the proof's state, but no signature.
///
/// # Errors
/// Why the bytes are no such proof.
pub fn parse(bytes: &[u8]) -> Result<TopologyProof, String> {
    let proof: TopologyProof = serde_json::from_slice(bytes).map_err(|error| error.to_string())?;
    proof.verify_content().map_err(|error| error.to_string())?;
    Ok(proof)
}

fn read(path: &Path) -> Option<TopologyProof> {
    let read = match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return None,
        read => read.map_err(|error| error.to_string()).and_then(|bytes| parse(&bytes)),
    };
    read.inspect_err(|reason| tracing::warn!("{} is passed over: {reason}", path.display())).ok()
}

fn at(path: &Path) -> impl Fn(io::Error) -> StoreError + '_ {
    move |source| StoreError::Io { path: path.display().to_string(), source }
}
