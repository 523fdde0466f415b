//! A host's store of one chain's sealed pages, in memory. It behaves like the one on disk.

use std::collections::BTreeMap;
use std::ops::Range;

use tributary_ledger::Page;
use tributary_ledger::sealed::{Found, LogId, Read, RecordKey, SealedId, SealedInfo, SealedPage};
use tributary_types::TimeMs;

/// A method that needs a missing or damaged page fails with that page.
#[derive(Debug, Clone, Default)]
pub struct MemorySealed {
    pages: BTreeMap<SealedId, SealedPage>,
    index: BTreeMap<(LogId, RecordKey), Found>,
    /// The newest page of each log in the index.
    indexed: BTreeMap<LogId, u64>,
}

impl MemorySealed {
    pub fn put(&mut self, page: SealedPage) {
        self.pages.insert(page.id, page);
    }

    /// Puts the sealed pages among those of a checkpoint, and leaves the others in `pages`.
    pub fn take_from(&mut self, pages: &mut Vec<Page>) {
        let sealed = pages.extract_if(.., |page| LogId::of_section(page.key.section).is_some());
        sealed.filter_map(|page| SealedPage::of(&page)).for_each(|page| self.put(page));
    }

    pub fn ids(&self) -> impl ExactSizeIterator<Item = SealedId> {
        self.pages.keys().copied()
    }

    pub fn page(&self, page: &SealedInfo) -> Result<&SealedPage, SealedInfo> {
        self.pages.get(&page.id).filter(|it| page.holds(&it.records)).ok_or(*page)
    }

    /// Adds a page of a long log to the index, unless it is there. Returns any other page.
    pub fn load(&mut self, page: &SealedInfo) -> Result<Option<SealedPage>, SealedInfo> {
        let SealedId { log, number } = page.id;
        if !log.is_long() {
            return self.page(page).cloned().map(Some);
        }
        if self.indexed.get(&log).is_some_and(|newest| *newest >= number) {
            return self.pages.get(&page.id).map(|_| None).ok_or(*page);
        }
        for record in self.page(page)?.clone().each_record() {
            let known = self.index.entry((log, log.key_of(record))).or_default();
            if log.time_of(record) >= log.time_of(&known.records) {
                *known = Found { page: number, records: record.to_vec() };
            }
        }
        self.indexed.insert(log, number);
        Ok(None)
    }

    pub fn read(&self, read: &Read) -> Result<Found, SealedInfo> {
        match read {
            Read::Page { page, .. } => Ok(read.in_page(self.page(page)?)),
            Read::Index { log, key } => {
                Ok(self.index.get(&(*log, *key)).cloned().unwrap_or_default())
            }
        }
    }

    /// Deletes the pages of a log before `first_page`, and its expired records in the index.
    pub fn prune(&mut self, log: LogId, first_page: u64, expired_through: TimeMs) {
        self.pages.retain(|id, _| id.log != log || id.number >= first_page);
        self.index.retain(|key, it| key.0 != log || log.time_of(&it.records) > expired_through);
    }

    /// Changes a byte of a page.
    pub fn damage(&mut self, id: SealedId) {
        if let Some(page) = self.pages.get_mut(&id) {
            let mut records = page.records.to_vec();
            records[0] = records[0].wrapping_add(1);
            page.records = records.into();
        }
    }

    /// As a crash before the index was flushed.
    pub fn lose_index(&mut self) {
        self.index.clear();
        self.indexed.clear();
    }
}

/// A page with one record for each of these numbers. Its key is [`sample_key`], and its time is that
/// number too. The other bytes tell pages apart.
#[must_use]
pub fn sample_page(log: LogId, number: u64, records: Range<u64>) -> SealedPage {
    let records: Vec<_> = records.flat_map(|record| sample_record(log, number, record)).collect();
    SealedPage { id: SealedId { log, number }, records: records.into() }
}

/// Ascends with `record`, and leaves room for keys in between.
#[must_use]
pub fn sample_key(log: LogId, record: u64) -> RecordKey {
    log.key_of(&sample_record(log, 0, record))
}

fn sample_record(log: LogId, page: u64, record: u64) -> Vec<u8> {
    let mut bytes = [u128::from(2 * record + 1).to_le_bytes(); 2].concat();
    bytes.extend(page.to_le_bytes());
    bytes.resize(log.record_bytes() - size_of::<u64>(), 0);
    bytes.extend(record.to_le_bytes());
    bytes
}
