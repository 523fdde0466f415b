//! The last proof of the ledger's topology, on a machine's disk. With it, processes start while the HF
//! chain is down.
//!
//! Commands store it beside the topology file, as `topology.proof`. Processes store it in the directory
//! that systemd gives them, or else there too. The newer of the two counts. A proof is verified before
//! it is stored. Beside each proof, `topology.former` has the [addresses](super::addresses) that the ledger has left.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use thiserror::Error;
use tributary_files::PUBLIC_MODE;
use tributary_ledger::proof::TopologyProof;
use tributary_ledger::{Genesis, ProofError};
use tributary_types::Domain;

use super::addresses::{LocalAddresses, NAT_FILE, OFFLINE_FILE, ProcessAddress};

/// The package's topology file, and the state directory of its systemd unit.
const INSTALLED: (&str, &str) = ("/etc/tributary/topology.toml", "/var/lib/tributary");

#[derive(Debug, Clone)]
pub struct StoredTopology {
    topology_file: PathBuf,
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
        let beside = topology_file.with_extension("proof");
        Self { topology_file: topology_file.to_owned(), beside, in_state_directory }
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
        let files = self.paths().flat_map(|it| [it.clone(), former_beside(it)]);
        files
            .chain([OFFLINE_FILE, NAT_FILE].map(|it| self.beside.with_file_name(it)))
            .map(stamp)
            .collect()
    }

    /// The former addresses of both places.
    pub(crate) fn former(&self) -> Vec<ProcessAddress> {
        let mut seen = BTreeSet::new();
        self.paths().flat_map(|it| read_former(it)).filter(|it| seen.insert(it.clone())).collect()
    }

    pub(super) fn forget_former(
        &self,
        is_back: impl Fn(&ProcessAddress) -> bool,
    ) -> Result<(), StoreError> {
        self.paths().try_for_each(|path| {
            let rest: Vec<_> = read_former(path).into_iter().filter(|it| !is_back(it)).collect();
            write_former(path, &rest)
        })
    }

    /// The state directory may be missing, or be that of the topology file.
    pub(super) fn lock_all(&self) -> Result<Vec<File>, StoreError> {
        let directories: BTreeSet<_> =
            self.paths().filter_map(|it| directory_of(it).canonicalize().ok()).collect();
        directories.iter().map(|it| lock(it).map_err(at(it))).collect()
    }

    /// A bad `addresses.toml` must not keep a proof from being stored.
    fn local_addresses(&self) -> LocalAddresses {
        LocalAddresses::read(&self.topology_file).unwrap_or_else(|error| {
            tracing::warn!("{error}");
            LocalAddresses { former: self.former(), ..LocalAddresses::default() }
        })
    }

    /// Stores it for a process, unless a newer one is stored.
    ///
    /// # Errors
    /// [`StoreError`].
    pub fn store(&self, proof: &TopologyProof, genesis: &Genesis) -> Result<(), StoreError> {
        self.store_with(proof, genesis, Vec::new())
    }

    /// The same with former addresses that no stored proof shows.
    pub(crate) fn store_with(
        &self,
        proof: &TopologyProof,
        genesis: &Genesis,
        former: Vec<ProcessAddress>,
    ) -> Result<(), StoreError> {
        let in_state = self.in_state_directory.as_ref();
        let in_state = in_state.filter(|path| path.parent().is_some_and(Path::is_dir));
        self.store_at(in_state.unwrap_or(&self.beside), proof, genesis, former)
    }

    /// The same for a command. Its file is part of a backup of the configuration.
    ///
    /// # Errors
    /// [`StoreError`].
    pub fn store_beside(&self, proof: &TopologyProof, genesis: &Genesis) -> Result<(), StoreError> {
        self.store_at(&self.beside, proof, genesis, Vec::new())
    }

    /// Replaces the stored proofs for a restore, which can go back to earlier validators.
    ///
    /// # Errors
    /// [`StoreError`]. An invalid proof changes nothing.
    pub fn reset(
        &self,
        proof: Option<&TopologyProof>,
        genesis: &Genesis,
    ) -> Result<(), StoreError> {
        let Some(proof) = proof else { return self.remove() };
        proof.verify(genesis)?;
        if let Some(old) = self.newest().filter(|it| it.verify(genesis).is_ok()) {
            let (_locks, mut local) = (self.lock_all()?, self.local_addresses());
            local.note_moves(&old.topology, &proof.topology, true);
            write_former(&self.beside, &local.former)?;
        }
        self.remove()?;
        self.store_beside(proof, genesis)
    }

    /// Removes the proofs, and leaves the former addresses.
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
        former: Vec<ProcessAddress>,
    ) -> Result<(), StoreError> {
        new.verify(genesis)?;
        let read_own = |path: &Path| read(path).filter(|it| it.verify(genesis).is_ok());
        // The processes of a machine share the file, and none may put an older proof over a newer one.
        let locked = lock(directory_of(path));
        let known: Vec<_> = self.paths().filter_map(|it| read_own(it)).collect();
        known.iter().try_for_each(|known| check_signers(known, new, genesis))?;
        let _lock = locked.map_err(at(path))?;
        let mut local = self.local_addresses();
        local.note(known.iter().max_by_key(|it| it.version()), new);
        local.add_former(former);
        write_former(path, &local.former)?;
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

fn former_beside(proof: &Path) -> PathBuf {
    proof.with_extension("former")
}

fn read_former(proof: &Path) -> Vec<ProcessAddress> {
    let path = former_beside(proof);
    let read = fs::read(&path).and_then(|it| serde_json::from_slice(&it).map_err(io::Error::other));
    read.unwrap_or_else(|error| {
        if error.kind() != io::ErrorKind::NotFound {
            tracing::warn!("{} is passed over: {error}", path.display());
        }
        Vec::new()
    })
}

pub(super) fn write_former(proof: &Path, former: &[ProcessAddress]) -> Result<(), StoreError> {
    if read_former(proof) == former {
        return Ok(());
    }
    let path = former_beside(proof);
    let text = serde_json::to_string(former).map_err(io::Error::other).map_err(at(&path))?;
    tributary_files::replace(&path, text + "\n", PUBLIC_MODE).map_err(at(&path))
}

fn directory_of(file: &Path) -> &Path {
    file.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn lock(directory: &Path) -> io::Result<File> {
    File::open(directory).and_then(|it| it.lock().map(|()| it))
}

pub(super) fn at(path: &Path) -> impl Fn(io::Error) -> StoreError + '_ {
    move |source| StoreError::Io { path: path.display().to_string(), source }
}
