//! The files with bodies and outcomes of blocks, one after the other and not encoded further.
//!
//! ```text
//! database/bodies/CHAIN/SEQUENCE
//! ```
//!
//! Every checkpoint of a chain ends the chain's current file, and later blocks go to the next one.
//! So a file's number tells whether the file was synced before the last checkpoint. Later files are
//! deleted at the start, since their blocks are executed again.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use tributary_chain::Header;
use tributary_files::{create_directory, sync_directory};
use tributary_replica::store::{StorageFault, StoredBlock};
use tributary_types::{BlockHeight, ChainId, canonical};

use crate::family::Family;
use crate::fault::{corrupt, io_fault, read_fault};
use crate::keys::height_key;
use crate::new_file::{FileReader, FileWriter};
use crate::{old_bodies, values};

/// Fewest bytes of a block that goes into a file. RocksDB stores smaller blocks together.
const BLOCK_BYTES_MIN: usize = 4 << 10;

/// The place of a block's body and outcomes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct BodyPlace {
    /// Number of the file.
    pub(crate) sequence: u64,
    /// Where the body begins in the file. The outcomes follow it.
    offset: u64,
    body_bytes: u64,
    outcomes_bytes: u64,
    /// CRC-32C of the block's key in the database, body and outcomes.
    checksum: u32,
}
canonical!(BodyPlace {
    sequence: u64,
    offset: u64,
    body_bytes: u64,
    outcomes_bytes: u64,
    checksum: u32,
});

/// Which body files of a chain are synced.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct SyncedBodies {
    /// Height of the chain's last checkpoint.
    pub(crate) height: BlockHeight,
    /// Number of the first file that was not synced before that checkpoint.
    pub(crate) next: u64,
}

pub(crate) type SyncedBodiesByChain = BTreeMap<ChainId, SyncedBodies>;

/// The body files of all chains of a database.
pub(crate) struct BodyFiles {
    directory: PathBuf,
    chains: Mutex<BTreeMap<ChainId, ChainFiles>>,
}

#[derive(Default)]
struct ChainFiles {
    synced_bodies: SyncedBodies,
    /// The file with number [`SyncedBodies::next`].
    open: Option<FileWriter>,
    /// The highest block that this process has put into a file.
    appended: BlockHeight,
}

impl BodyFiles {
    /// `directory` is created when it is needed.
    pub(crate) fn new(directory: PathBuf) -> Self {
        Self { directory, chains: Mutex::default() }
    }

    /// The chains that have files.
    pub(crate) fn chains(&self) -> Result<Vec<ChainId>, StorageFault> {
        Ok(numbers_in(&self.directory)?.into_iter().map(ChainId::new).collect())
    }

    /// The files that are synced and never written again, each with its chain and number.
    pub(crate) fn finished(&self) -> Result<Vec<(ChainId, u64, PathBuf)>, StorageFault> {
        let mut finished = Vec::new();
        for chain in self.chains()? {
            let next = self.lock().get(&chain).map_or(0, |files| files.synced_bodies.next);
            let numbers = numbers_in(&self.of_chain(chain))?.into_iter().filter(|it| *it < next);
            finished.extend(numbers.map(|sequence| (chain, sequence, self.path(chain, sequence))));
        }
        finished.sort();
        Ok(finished)
    }

    /// The lowest file that may have a block above `height` whose place is not in the database yet. A
    /// checkpoint can finish a file between the two writes.
    pub(crate) fn first_unsettled(&self, chain: ChainId, height: BlockHeight) -> u64 {
        self.lock().get(&chain).map_or(0, |files| {
            files.synced_bodies.next.saturating_sub((files.appended > height).into())
        })
    }

    /// Deletes a chain's files with a number below `end`, also those that have moved to another disk.
    /// A failure does not keep the other files.
    pub(crate) fn remove_below(&self, chain: ChainId, end: u64) -> Result<(), StorageFault> {
        let mut result = Ok(());
        for sequence in numbers_in(&self.of_chain(chain))?.into_iter().filter(|it| *it < end) {
            let path = self.path(chain, sequence);
            if let Err(error) = old_bodies::remove(&path) {
                result = Err(io_fault(format!("remove {}", path.display()), &error));
            }
        }
        result
    }

    /// Continues from the last checkpoints. Removes the files that were not synced before them; the
    /// database must not refer to those files any more.
    pub(crate) fn resume(&self, synced_bodies: SyncedBodiesByChain) -> Result<(), StorageFault> {
        for chain in self.chains()? {
            let next = synced_bodies.get(&chain).map_or(0, |synced_bodies| synced_bodies.next);
            remove_from(&self.of_chain(chain), next)?;
        }
        let chains = synced_bodies.into_iter().map(|(chain, synced_bodies)| {
            (chain, ChainFiles { synced_bodies, ..ChainFiles::default() })
        });
        *self.lock() = chains.collect();
        Ok(())
    }

    /// Appends those blocks that belong into files, and returns the place of each. They can be read
    /// at once, and are synced with the chain's next checkpoint.
    ///
    /// A block up to the last checkpoint stays in RocksDB. After a crash it would not be executed
    /// again, so its body must not get lost alone. RocksDB loses the body only together with the
    /// header.
    pub(crate) fn append(
        &self,
        blocks: &[StoredBlock],
    ) -> Result<Vec<Option<BodyPlace>>, StorageFault> {
        let mut chains = self.lock();
        let places = blocks.iter().map(|block| {
            let chain = block.header.chain;
            let files = chains.entry(chain).or_default();
            let is_small = block.body.len() + block.outcomes.len() < BLOCK_BYTES_MIN;
            if is_small || block.header.height <= files.synced_bodies.height {
                return Ok(None);
            }
            files.appended = files.appended.max(block.header.height);
            self.append_one(chain, files, block).map(Some)
        });
        let places = places.collect::<Result<_, _>>()?;
        for (chain, files) in chains.iter_mut() {
            let sequence = files.synced_bodies.next;
            if let Some(file) = &mut files.open {
                file.publish().map_err(|error| self.write_fault(*chain, sequence, &error))?;
            }
        }
        Ok(places)
    }

    fn append_one(
        &self,
        chain: ChainId,
        files: &mut ChainFiles,
        StoredBlock { header, body, outcomes }: &StoredBlock,
    ) -> Result<BodyPlace, StorageFault> {
        let sequence = files.synced_bodies.next;
        let mut append = || {
            let file = match &mut files.open {
                Some(file) => file,
                none => {
                    create_directory(&self.of_chain(chain))?;
                    none.insert(FileWriter::create(&self.path(chain, sequence))?)
                }
            };
            let offset = file.append(body)?;
            file.append(outcomes)?;
            Ok(BodyPlace {
                sequence,
                offset,
                body_bytes: body.len() as u64,
                outcomes_bytes: outcomes.len() as u64,
                checksum: checksum(header, body, outcomes),
            })
        };
        append().map_err(|error| self.write_fault(chain, sequence, &error))
    }

    /// Reads and checks body and outcomes of a block.
    pub(crate) fn read(
        &self,
        header: &Header,
        place: &BodyPlace,
    ) -> Result<(Bytes, Bytes), StorageFault> {
        let path = self.path(header.chain, place.sequence);
        let read = || -> io::Result<(Bytes, Bytes)> {
            let bytes = |length: u64| usize::try_from(length).map_err(io::Error::other);
            let body_bytes = bytes(place.body_bytes)?;
            let length = body_bytes.saturating_add(bytes(place.outcomes_bytes)?);
            let both = FileReader::open(&path, 0)?.into_bytes(place.offset, length)?;
            Ok((both.slice(..body_bytes), both.slice(body_bytes..)))
        };
        let (body, outcomes) = read().map_err(|error| read_fault(&path, &error))?;
        if checksum(header, &body, &outcomes) != place.checksum {
            let key = height_key(header.chain, header.height);
            return Err(corrupt(Family::Blocks.describe(&key), "checksum does not match"));
        }
        Ok((body, outcomes))
    }

    /// Syncs a chain's current file before a checkpoint at `height`. Returns
    /// [`SyncedBodies::next`], which the caller stores with that checkpoint.
    pub(crate) fn sync_chain(
        &self,
        chain: ChainId,
        height: BlockHeight,
    ) -> Result<u64, StorageFault> {
        let mut chains = self.lock();
        let files = chains.entry(chain).or_default();
        let sequence = files.synced_bodies.next;
        if let Some(file) = files.open.take() {
            let finished = file.finish().and_then(|()| sync_directory(&self.of_chain(chain)));
            finished.map_err(|error| self.write_fault(chain, sequence, &error))?;
            files.synced_bodies.next += 1;
        }
        files.synced_bodies.height = height;
        Ok(files.synced_bodies.next)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<ChainId, ChainFiles>> {
        // If a thread panicked during an append, the file has some unused bytes and is valid.
        self.chains.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn of_chain(&self, chain: ChainId) -> PathBuf {
        self.directory.join(chain.to_string())
    }

    pub(crate) fn path(&self, chain: ChainId, sequence: u64) -> PathBuf {
        self.of_chain(chain).join(sequence.to_string())
    }

    fn write_fault(&self, chain: ChainId, sequence: u64, error: &io::Error) -> StorageFault {
        io_fault(format!("write {}", self.path(chain, sequence).display()), error)
    }
}

fn checksum(header: &Header, body: &[u8], outcomes: &[u8]) -> u32 {
    let key = height_key(header.chain, header.height);
    crc32c::crc32c_append(values::checksum(&key, body), outcomes)
}

/// Removes a chain's files with number `next` or above.
fn remove_from(directory: &Path, next: u64) -> Result<(), StorageFault> {
    let found = numbers_in::<u64>(directory)?;
    found.into_iter().filter(|sequence| *sequence >= next).try_for_each(|sequence| {
        let path = directory.join(sequence.to_string());
        fs::remove_file(&path)
            .map_err(|error| io_fault(format!("remove {}", path.display()), &error))
    })
}

/// The file names in a directory that are numbers. Other files are ignored. Empty if the directory
/// does not exist.
fn numbers_in<N: FromStr>(directory: &Path) -> Result<Vec<N>, StorageFault> {
    let list = || -> io::Result<Vec<N>> {
        let entries = match fs::read_dir(directory) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };
        let names = entries.map(|entry| Ok(entry?.file_name()));
        let names = names.collect::<io::Result<Vec<_>>>()?;
        Ok(names.iter().filter_map(|name| name.to_str()?.parse().ok()).collect())
    };
    list().map_err(|error| io_fault(format!("list directory {}", directory.display()), &error))
}
