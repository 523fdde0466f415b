//! Checks stored blocks, and remembers damage that no copy from a peer repairs.
//!
//! A damaged table of RocksDB stays damaged, and the compaction that meets it makes all later writes
//! fail. So a database with such damage goes on without compactions, until it is replaced.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use tributary_files::PUBLIC_MODE;
use tributary_replica::store::{BlockStore as _, StorageFault};
use tributary_types::codec::decode_exact;
use tributary_types::{BlockHeight, ChainId};

use crate::body_files::BodyPlace;
use crate::database::Database;
use crate::family::Family;
use crate::fault::{io_fault, undecodable};
use crate::keys::height_key;

const DAMAGED_FILE: &str = "damaged";

pub(crate) fn load(directory: &Path) -> Result<OnceLock<String>, StorageFault> {
    let path = directory.join(DAMAGED_FILE);
    match fs::read(&path) {
        Ok(bytes) => Ok(String::from_utf8_lossy(&bytes).into_owned().into()),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(OnceLock::new()),
        Err(error) => Err(io_fault(format!("read {}", path.display()), &error)),
    }
}

impl Database {
    /// Why this database must be replaced.
    #[must_use]
    pub fn damage(&self) -> Option<&str> {
        self.shared.damage.get().map(String::as_str)
    }

    /// Ends compactions, also after a restart. Only the first reason is kept.
    pub fn note_damage(&self, reason: &str) {
        if self.shared.damage.set(reason.to_owned()).is_err() {
            return;
        }
        tracing::error!("the database is damaged, `tributary status` names the cure: {reason}");
        let path = self.shared.directory.path().join(DAMAGED_FILE);
        if let Err(error) = tributary_files::replace(&path, reason, PUBLIC_MODE) {
            tracing::error!("cannot write {}: {error}", path.display());
        }
        let (rocksdb, off) = (&self.shared.rocksdb, [("disable_auto_compactions", "true")]);
        for family in Family::ALL {
            if let Err(error) = rocksdb.set_options_cf(self.handle(family), &off) {
                tracing::error!("cannot end compactions of {}: {error}", family.name());
            }
        }
    }

    pub(crate) fn note_if_corrupt(&self, fault: &StorageFault) {
        if matches!(fault, StorageFault::Corrupt { .. }) {
            self.note_damage(&fault.to_string());
        }
    }

    /// Compactions read no blob files, so a block in those can be fetched again.
    pub(crate) fn note_if_in_table(&self, fault: &StorageFault) {
        if fault.to_string().contains(".sst") {
            self.note_if_corrupt(fault);
        }
    }

    /// The file in which a scrub keeps its next height.
    #[must_use]
    pub fn scrub_cursor(&self, chain: ChainId) -> PathBuf {
        self.shared.directory.path().join(format!("scrub-{chain}"))
    }

    /// Reads a block and its certificate. Returns the block's bytes, or `None` if it is not on this disk.
    ///
    /// # Errors
    /// [`StorageFault::Corrupt`] for damage; [`StorageFault::Unavailable`] if the block has moved to a
    /// disk that is not mounted.
    pub fn check_block(
        &self,
        chain: ChainId,
        height: BlockHeight,
    ) -> Result<Option<usize>, StorageFault> {
        let (blocks, key) = (self.blocks(), height_key(chain, height));
        let certificate = self.get(Family::Certificates, &key, |_| Ok(()));
        certificate.and(blocks.header(chain, height)).inspect_err(|it| self.note_if_corrupt(it))?;
        let fault = match blocks.block(chain, height) {
            Ok(block) => return Ok(block.map(|it| it.body.len() + it.outcomes.len())),
            Err(fault) => fault,
        };
        let place: Option<BodyPlace> = self.get(Family::Places, &key, |bytes| {
            decode_exact(bytes).map_err(|error| undecodable(Family::Places.describe(&key), &error))
        })?;
        let moved = place.and_then(|it| self.bodies().path(chain, it.sequence).read_link().ok());
        let absent = moved.as_deref().and_then(Path::parent).filter(|folder| !folder.is_dir());
        let reason = absent.map(|it| format!("{} is missing, so mount its disk", it.display()));
        Err(reason.map_or(fault, StorageFault::Unavailable))
    }
}
