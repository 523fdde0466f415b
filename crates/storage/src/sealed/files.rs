//! The files of sealed pages. Each has [`PAGES_PER_FILE`] slots of one size, and a page's number
//! gives its file and its slot. So there is no table of places to keep or to load, pages can be
//! written in any order, and a torn write harms no other page. What a small page leaves of its slot
//! is a hole in the file.
//!
//! ```text
//! slot    header, records
//! header  CRC-32C, the page's hash, a fence for every 64 records, zeros
//! fence   the key of the first of these records, and their CRC-32C
//! ```
//!
//! A search for one key reads the header and the records behind one fence. These files use the page
//! cache, because the same headers are read again and again.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::num::NonZeroU64;
use std::ops::RangeInclusive;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use rustix::fs::{Advice, fadvise};
use tributary_files::{create_directory, sync_directory};
use tributary_ledger::sealed::{
    HashedPage, LogId, PAGE_RECORDS_MAX, RecordKey, SealedId, SealedInfo, SealedPage,
};
use tributary_replica::Retained;
use tributary_replica::store::StorageFault;
use tributary_types::codec::{Decode, Encode, Reader};
use tributary_types::{ChainId, Hash, canonical};

use super::{log_key, name_of};
use crate::fault::{corrupt, io_fault, read_fault};
use crate::values;

const PAGES_PER_FILE: u64 = 256;
const SLOT_RECORDS: usize = 4_096;
const RECORDS_PER_FENCE: usize = 64;
const FENCES_MAX: usize = SLOT_RECORDS / RECORDS_PER_FENCE;
const HEADER_BYTES: usize = 4 + 32 + 4 + FENCES_MAX * Fence::BYTES_MIN;
/// Slots begin at multiples of this, so that no block of a device holds parts of two pages.
const SLOT_ALIGNMENT: usize = 4 << 10;

const _: () = assert!(PAGE_RECORDS_MAX <= SLOT_RECORDS, "larger pages need another format");

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Fence {
    first: RecordKey,
    checksum: u32,
}
canonical!(Fence { first: RecordKey, checksum: u32 });

/// What a slot says about its page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SlotHeader {
    hash: Hash,
    fences: Vec<Fence>,
}
canonical!(SlotHeader { hash: Hash, fences: Vec<Fence> });

impl SlotHeader {
    fn of(page: &SealedPage) -> Self {
        let log = page.id.log;
        let fence = |run: &[u8]| Fence {
            first: log.key_of(&run[..log.record_bytes()]),
            checksum: crc32c::crc32c(run),
        };
        let fences = page.records.chunks(run_bytes(log)).map(fence).collect();
        Self { hash: page.info().hash, fences }
    }

    /// The stored form. Its checksum covers `key` too.
    fn seal(&self, key: &[u8]) -> Vec<u8> {
        values::seal(key, |out| {
            self.encode(out);
            out.resize(HEADER_BYTES, 0);
        })
    }

    /// Fails with what is wrong with the stored form.
    fn open(key: &[u8], stored: &[u8]) -> Result<Self, String> {
        let mut reader = Reader::new(values::open(key, stored)?);
        Self::decode(&mut reader).map_err(|error| error.to_string())
    }
}

/// See the module head.
#[derive(Debug, Clone)]
pub(super) struct SealedFiles {
    directory: PathBuf,
}

impl SealedFiles {
    pub(super) const fn new(directory: PathBuf) -> Self {
        Self { directory }
    }

    /// Writes pages and syncs them.
    pub(super) fn write(&self, chain: ChainId, pages: &[SealedPage]) -> Result<(), StorageFault> {
        if pages.is_empty() {
            return Ok(());
        }
        let directory = self.of_chain(chain);
        let failed = |error| io_fault(format!("write in {}", directory.display()), &error);
        create_directory(&directory).map_err(failed)?;
        let mut by_file = BTreeMap::<PathBuf, Vec<&SealedPage>>::new();
        for page in pages {
            by_file.entry(self.path(chain, page.id)).or_default().push(page);
        }
        for (path, pages) in by_file {
            write_slots(&path, chain, &pages)
                .map_err(|error| io_fault(format!("write {}", path.display()), &error))?;
        }
        sync_directory(&directory).map_err(failed)
    }

    /// A whole page. [`StorageFault::Corrupt`] unless every read of it would succeed.
    pub(super) fn page(
        &self,
        chain: ChainId,
        page: &SealedInfo,
    ) -> Result<HashedPage, StorageFault> {
        let slot = Slot::open(self.path(chain, page.id), chain, page)?;
        let records = slot.runs(0, slot.fences.len())?;
        let found = HashedPage::from(SealedPage { id: page.id, records: records.into() });
        if found.hash() != page.hash {
            return Err(slot.damaged("the page's hash does not match"));
        }
        Ok(found)
    }

    /// Asks the kernel to read the beginning of a slot, if its file exists.
    pub(super) fn read_ahead(&self, chain: ChainId, id: SealedId, records: u32) -> io::Result<()> {
        let file = match File::open(self.path(chain, id)) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
            file => file?,
        };
        let bytes = HEADER_BYTES + records as usize * id.log.record_bytes();
        Ok(fadvise(&file, slot_offset(id), NonZeroU64::new(bytes as u64), Advice::WillNeed)?)
    }

    /// The records of a page that have one of these keys.
    pub(super) fn records(
        &self,
        chain: ChainId,
        page: &SealedInfo,
        keys: RangeInclusive<RecordKey>,
    ) -> Result<Vec<u8>, StorageFault> {
        let (slot, log) = (Slot::open(self.path(chain, page.id), chain, page)?, page.id.log);
        let fences_through = |key| slot.fences.partition_point(|fence| fence.first <= key);
        let end = fences_through(*keys.end());
        let runs = slot.runs(fences_through(*keys.start()).saturating_sub(1).min(end), end)?;
        let records = runs.chunks_exact(log.record_bytes());
        Ok(records.filter(|record| keys.contains(&log.key_of(record))).collect::<Vec<_>>().concat())
    }

    /// [`StorageFault::Corrupt`] if the page's file is missing, or ends before its slot.
    pub(super) fn check_length(&self, chain: ChainId, id: SealedId) -> Result<(), StorageFault> {
        let path = self.path(chain, id);
        let length = fs::metadata(&path).map_err(|error| read_fault(&path, &error))?.len();
        match length > slot_offset(id) {
            true => Ok(()),
            false => Err(read_fault(&path, &ErrorKind::UnexpectedEof.into())),
        }
    }

    /// Removes the files whose pages all come before the retained ones.
    pub(super) fn remove_before(
        &self,
        chain: ChainId,
        retained: &[Retained],
    ) -> Result<(), StorageFault> {
        let directory = self.of_chain(chain);
        let failed = |error| io_fault(format!("remove files in {}", directory.display()), &error);
        let entries = match fs::read_dir(&directory) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
            entries => entries.map_err(failed)?,
        };
        for entry in entries {
            let entry = entry.map_err(failed)?;
            let name = entry.file_name();
            let Some((log, group)) = name.to_str().and_then(|name| name.split_once('-')) else {
                continue;
            };
            let is_old = |it: &Retained| {
                name_of(it.log) == log
                    && group.parse().is_ok_and(|group: u64| group < it.first_page / PAGES_PER_FILE)
            };
            if retained.iter().any(is_old) {
                fs::remove_file(entry.path()).map_err(failed)?;
            }
        }
        Ok(())
    }

    fn of_chain(&self, chain: ChainId) -> PathBuf {
        self.directory.join(chain.to_string())
    }

    fn path(&self, chain: ChainId, SealedId { log, number }: SealedId) -> PathBuf {
        self.of_chain(chain).join(format!("{}-{}", name_of(log), number / PAGES_PER_FILE))
    }
}

/// A slot whose header belongs to the wanted page.
struct Slot {
    path: PathBuf,
    file: File,
    page: SealedInfo,
    fences: Vec<Fence>,
}

impl Slot {
    fn open(path: PathBuf, chain: ChainId, page: &SealedInfo) -> Result<Self, StorageFault> {
        let file = File::open(&path).map_err(|error| read_fault(&path, &error))?;
        let mut slot = Self { path, file, page: *page, fences: Vec::new() };
        let stored = slot.read(0, HEADER_BYTES)?;
        let header = SlotHeader::open(&slot_key(chain, page.id), &stored);
        let SlotHeader { hash, fences } = header.map_err(|reason| slot.damaged(&reason))?;
        if hash != page.hash || fences.len() != (page.records as usize).div_ceil(RECORDS_PER_FENCE)
        {
            return Err(slot.damaged("the slot has another page"));
        }
        slot.fences = fences;
        Ok(slot)
    }

    /// The records behind the fences from `first` up to `end`, checked.
    fn runs(&self, first: usize, end: usize) -> Result<Vec<u8>, StorageFault> {
        let log = self.page.id.log;
        let all = self.page.records as usize * log.record_bytes();
        let [from, to] = [first, end].map(|fence| all.min(fence * run_bytes(log)));
        let bytes = self.read(HEADER_BYTES + from, to - from)?;
        let mut runs = bytes.chunks(run_bytes(log)).zip(&self.fences[first..end]);
        match runs.all(|(run, fence)| crc32c::crc32c(run) == fence.checksum) {
            true => Ok(bytes),
            false => Err(self.damaged("checksum does not match")),
        }
    }

    fn read(&self, offset: usize, length: usize) -> Result<Vec<u8>, StorageFault> {
        let mut bytes = vec![0; length];
        let read = self.file.read_exact_at(&mut bytes, slot_offset(self.page.id) + offset as u64);
        read.map(|()| bytes).map_err(|error| read_fault(&self.path, &error))
    }

    fn damaged(&self, reason: &str) -> StorageFault {
        corrupt(format!("page {} in {}", self.page.id.number, self.path.display()), reason)
    }
}

fn write_slots(path: &Path, chain: ChainId, pages: &[&SealedPage]) -> io::Result<()> {
    let file = OpenOptions::new().create(true).truncate(false).write(true).open(path)?;
    for page in pages {
        let mut slot = SlotHeader::of(page).seal(&slot_key(chain, page.id));
        slot.extend_from_slice(&page.records);
        file.write_all_at(&slot, slot_offset(page.id))?;
    }
    file.sync_all()
}

/// Bytes of the records behind one fence.
fn run_bytes(log: LogId) -> usize {
    RECORDS_PER_FENCE * log.record_bytes()
}

fn slot_offset(SealedId { log, number }: SealedId) -> u64 {
    let bytes = (HEADER_BYTES + SLOT_RECORDS * log.record_bytes()).next_multiple_of(SLOT_ALIGNMENT);
    number % PAGES_PER_FILE * bytes as u64
}

/// What a header's checksum covers besides the header, so that it fits no other slot.
fn slot_key(chain: ChainId, id: SealedId) -> Vec<u8> {
    [&log_key(chain, id.log)[..], &id.number.to_be_bytes()].concat()
}
