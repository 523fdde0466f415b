//! One log of sealed pages: what the state says about each page, and where its records are.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use tributary_types::{BlockHeight, Hash, InstitutionId, Slot, SlotRange, TimeMs, canonical};

use super::index::PageIndex;
use super::{LogId, Record, RecordKey, SealedId, SealedInfo, SealedPage, page};
use crate::collections::hashed::Hashed;
use crate::collections::index_key::IndexKey;
use crate::limits::{SEALED_PAGES_DROPPED_PER_BLOCK_MAX, SEALED_PAGES_MAX};

/// The entries of this many consecutive pages are hashed and saved together.
pub(super) const PAGES_PER_GROUP: u64 = 256;

#[derive(Debug, Clone)]
pub(crate) struct Log {
    pub(super) id: LogId,
    pub(super) head: Hashed<Head>,
    /// A slot that has left, with the number of the next page at that time. Its records in earlier
    /// pages are not copied again. Ascending by slot.
    pub(super) floors: Hashed<Vec<(Slot, u64)>>,
    /// By number.
    pub(super) pages: BTreeMap<u64, PageEntry>,

    // The rest is derived from the pages, or differs between replicas.
    pub(super) by_time: BTreeSet<(TimeMs, u64)>,
    /// The records of each institution that has any.
    pub(super) counts: BTreeMap<InstitutionId, u64>,
    pub(super) changes: Changes,
    /// The pages in memory, by the number of their [`SealedId::page_key`].
    pub(super) resident: BTreeMap<u32, Resident>,
    /// The pages that the host has not shown since a restore.
    pub(super) missing: BTreeSet<u64>,
    pub(super) index: PageIndex,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Head {
    pub(super) next_page: u64,
    /// The next page begins at this key of the table.
    pub(super) cursor: RecordKey,
    /// This many entries of the table could not be sealed when all were last tried.
    pub(super) staying: u64,
}

canonical!(Head { next_page: u64, cursor: RecordKey, staying: u64 });

#[derive(Debug, Clone)]
pub(super) struct PageEntry {
    pub(super) hash: Hash,
    pub(super) first: RecordKey,
    pub(super) last: RecordKey,
    /// The latest time of its records.
    pub(super) time: TimeMs,
    /// Its records, by institution.
    pub(super) counts: Vec<(InstitutionId, u16)>,
}

canonical!(PageEntry {
    hash: Hash,
    first: RecordKey,
    last: RecordKey,
    time: TimeMs,
    counts: Vec<(InstitutionId, u16)>,
});

/// What the next state root must hash, and the next checkpoint must save.
#[derive(Debug, Clone, Default)]
pub(super) struct Changes {
    /// As of the last commit. Only groups with pages.
    pub(super) group_hashes: BTreeMap<u64, Hash>,
    /// The hash of `group_hashes`, unless they have changed.
    pub(super) hash: Option<Hash>,
    pub(super) touched_groups: BTreeSet<u64>,
    pub(super) dirty_groups: BTreeSet<u64>,
    /// By the number of their [`SealedId::page_key`].
    pub(super) dirty_pages: BTreeSet<u32>,
}

#[derive(Debug, Clone)]
pub(super) struct Resident {
    pub(super) page: SealedPage,
    /// With the number before the records. They share their memory.
    pub(super) bytes: Bytes,
    /// A checkpoint of this height or later has the page.
    pub(super) height: BlockHeight,
}

impl Log {
    pub(super) fn new(id: LogId, key: IndexKey) -> Self {
        let (pages, by_time, counts, changes, resident, missing) = Default::default();
        let (head, floors) = (Hashed::new(Head::default()), Hashed::new(Vec::new()));
        let index = PageIndex::new(key);
        Self { id, head, floors, pages, by_time, counts, changes, resident, missing, index }
    }

    /// Whether a further page fits.
    pub(crate) fn has_room(&self) -> bool {
        self.pages.len() < SEALED_PAGES_MAX
    }

    pub(crate) fn count(&self, institution: InstitutionId) -> u64 {
        self.counts.get(&institution).copied().unwrap_or(0)
    }

    pub(crate) fn records(&self) -> u64 {
        self.counts.values().sum()
    }

    pub(crate) const fn next_page(&self) -> u64 {
        self.head.get().next_page
    }

    /// The pages from this number on, each with its lowest and highest key.
    pub(crate) fn pages_from(
        &self,
        number: u64,
    ) -> impl Iterator<Item = (u64, RecordKey, RecordKey)> {
        self.pages.range(number..).map(|(number, entry)| (*number, entry.first, entry.last))
    }

    /// The records of each institution that [`Log::expire`] would leave.
    pub(crate) fn counts_after(&self, through: TimeMs) -> BTreeMap<InstitutionId, u64> {
        let mut counts = self.counts.clone();
        let due = self.due(through).flat_map(|number| &self.pages[&number].counts);
        for (institution, records) in due {
            counts.entry(*institution).and_modify(|count| *count -= u64::from(*records));
        }
        counts
    }

    /// Drops the pages whose records all have the time `through` or an earlier one.
    pub(crate) fn expire(&mut self, through: TimeMs) {
        let due: Vec<_> = self.due(through).collect();
        due.into_iter().for_each(|number| self.drop_page(number));
    }

    /// These slots have left. A later move does not copy the records that they have so far.
    pub(crate) fn forget(&mut self, slots: SlotRange) {
        let Some((&oldest, _)) = self.pages.first_key_value() else { return };
        let next = self.next_page();
        let floors = self.floors.change();
        floors.retain(|(slot, floor)| *floor > oldest && !slots.contains(*slot));
        floors.extend(slots.slots().map(|slot| (slot, next)));
        floors.sort_unstable();
    }

    /// The first page from which the records of a slot are copied.
    pub(crate) fn floor(&self, slot: Option<Slot>) -> u64 {
        let floors = self.floors.get();
        let place = floors.binary_search_by_key(&slot, |(slot, _)| Some(*slot));
        place.map_or(0, |place| floors[place].1)
    }

    /// The page must exist.
    pub(crate) fn info(&self, number: u64) -> SealedInfo {
        let entry = &self.pages[&number];
        let records = entry.counts.iter().map(|(_, count)| u32::from(*count)).sum();
        SealedInfo { id: self.id_of(number), hash: entry.hash, records }
    }

    pub(super) const fn id_of(&self, number: u64) -> SealedId {
        SealedId { log: self.id, number }
    }

    pub(super) fn resident(&self, number: u64) -> Option<&SealedPage> {
        let resident = self.resident.get(&self.id_of(number).page_key().number)?;
        Some(&resident.page).filter(|page| page.id.number == number)
    }

    /// Whether some records can be read only by the host.
    pub(super) fn is_on_disk(&self) -> bool {
        self.pages.len() > self.resident.len()
    }

    /// Seals entries that ascend by key. There are at most [`page::PAGE_RECORDS_MAX`].
    pub(super) fn append<E: Record>(&mut self, entries: &[E], height: BlockHeight) {
        let (Some(first), Some(last)) = (entries.first(), entries.last()) else { return };
        let number = self.next_page();
        self.head.change().next_page += 1;
        let bytes = page::encode(number, entries);
        let page = SealedPage::of_bytes(self.id, &bytes).expect("it begins with its number");
        let mut counts = BTreeMap::<_, u16>::new();
        entries.iter().for_each(|entry| *counts.entry(entry.institution()).or_default() += 1);
        let entry = PageEntry {
            hash: page::hash(number, &page.records),
            first: E::record_key(first.key()),
            last: E::record_key(last.key()),
            time: entries.iter().map(E::time).fold(first.time(), Ord::max),
            counts: counts.into_iter().collect(),
        };
        self.add_entry(number, entry);
        self.touch(number);
        self.keep(Resident { page, bytes, height });
    }

    pub(super) fn add_entry(&mut self, number: u64, entry: PageEntry) {
        for (institution, count) in &entry.counts {
            *self.counts.entry(*institution).or_default() += u64::from(*count);
        }
        self.by_time.insert((entry.time, number));
        self.pages.insert(number, entry);
    }

    pub(super) fn keep(&mut self, resident: Resident) {
        self.add_to_index(&resident.page);
        self.resident.insert(resident.page.id.page_key().number, resident);
    }

    pub(super) fn add_to_index(&mut self, page: &SealedPage) {
        self.index.insert(page.id.number, page.each_record().map(|it| page.id.log.key_of(it)));
    }

    fn due(&self, through: TimeMs) -> impl Iterator<Item = u64> {
        let due = self.by_time.iter().take_while(move |(time, _)| *time <= through);
        due.take(SEALED_PAGES_DROPPED_PER_BLOCK_MAX).map(|(_, number)| *number)
    }

    fn drop_page(&mut self, number: u64) {
        let Some(entry) = self.pages.remove(&number) else { return };
        self.by_time.remove(&(entry.time, number));
        for (institution, records) in entry.counts {
            match self.count(institution) - u64::from(records) {
                0 => self.counts.remove(&institution),
                rest => self.counts.insert(institution, rest),
            };
        }
        self.resident.remove(&self.id_of(number).page_key().number);
        self.index.remove(number);
        self.touch(number);
    }

    fn touch(&mut self, number: u64) {
        self.changes.touched_groups.insert(number / PAGES_PER_GROUP);
        self.changes.dirty_pages.insert(self.id_of(number).page_key().number);
    }
}
