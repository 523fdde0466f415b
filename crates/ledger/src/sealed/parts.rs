//! A log as two parts of the state: its directory, and the records of its pages.
//!
//! The state root commits to the directory, which has the hash of every page. A state can be
//! restored without the records: its host then shows them later.

use std::collections::BTreeSet;

use bytes::Bytes;
use tributary_types::codec::{Encode as _, decode_exact};
use tributary_types::{BlockHeight, Domain, Hash};

use super::SealedPage;
use super::log::{Log, PAGES_PER_GROUP, PageEntry, Resident};
use crate::collections::hashed::Hashed;
use crate::limits::SEALED_PAGES_MAX;
use crate::state::page::PageBytes;
use crate::state::parts::{InvalidPage, Pages, Part};
use crate::state::roots::Root;

/// The pages of a directory are its head, its floors, and then its groups of entries.
const HEAD: u32 = 0;
const FLOORS: u32 = 1;
const FIRST_GROUP: u32 = 2;

pub(crate) struct Directory<'a>(pub(crate) &'a mut Log);

impl Part for Directory<'_> {
    fn commit(&mut self, root: &mut Root) {
        let log = &mut *self.0;
        for group in std::mem::take(&mut log.changes.touched_groups) {
            match log.group_hash(group) {
                Some(hash) => log.changes.group_hashes.insert(group, hash),
                None => log.changes.group_hashes.remove(&group),
            };
            log.changes.dirty_groups.insert(group);
            log.changes.hash = None;
        }
        let groups = log.changes.group_hashes.values().copied();
        let pages = *log.changes.hash.get_or_insert_with(|| hash_of_groups(groups));
        (log.head.commit(), (log.floors.commit(), pages)).encode(&mut root.terms);
    }

    fn pages(&self) -> Vec<u32> {
        let groups = self.0.changes.group_hashes.keys().copied().map(page_of_group);
        [HEAD, FLOORS].into_iter().chain(groups).collect()
    }

    fn take_dirty_pages(&mut self) -> Vec<u32> {
        let Log { head, floors, changes, .. } = self.0;
        let singles = [head.take_dirty().then_some(HEAD), floors.take_dirty().then_some(FLOORS)];
        let groups = std::mem::take(&mut changes.dirty_groups).into_iter().map(page_of_group);
        singles.into_iter().flatten().chain(groups).collect()
    }

    fn encode_page(&self, number: u32, out: &mut Vec<u8>) {
        match number {
            HEAD => self.0.head.get().encode(out),
            FLOORS => self.0.floors.get().encode(out),
            _ => self.0.encode_group((number - FIRST_GROUP).into(), out),
        }
    }

    fn restore(&mut self, pages: Pages<'_>) -> Result<(), InvalidPage> {
        if !pages.iter().map(|page| page.0).take(2).eq([HEAD, FLOORS]) {
            return Err((HEAD, "the first two pages must exist".to_owned()));
        }
        for (number, bytes) in pages {
            self.0.restore_page(number, &bytes).map_err(|reason| (number, reason))?;
        }
        Ok(())
    }

    fn is_consistent(&self) -> bool {
        let log = &*self.0;
        let groups: BTreeSet<_> = log.pages.keys().map(|page| page / PAGES_PER_GROUP).collect();
        let hashes = groups.into_iter().filter_map(|group| log.group_hash(group));
        let records = log.pages.keys().map(|page| u64::from(log.info(*page).records));
        log.head.is_consistent()
            && log.floors.is_consistent()
            && log.changes.hash == Some(hash_of_groups(hashes))
            && log.by_time.len() == log.pages.len()
            && log.records() == records.sum::<u64>()
    }
}

pub(crate) struct Records<'a>(pub(crate) &'a mut Log);

impl Part for Records<'_> {
    /// The directory has the hashes.
    fn commit(&mut self, _root: &mut Root) {}

    fn pages(&self) -> Vec<u32> {
        self.0.resident.keys().copied().collect()
    }

    fn take_dirty_pages(&mut self) -> Vec<u32> {
        std::mem::take(&mut self.0.changes.dirty_pages).into_iter().collect()
    }

    /// A page that is not shared has been dropped.
    fn encode_page(&self, _number: u32, _out: &mut Vec<u8>) {}

    fn shared_page(&self, number: u32) -> Option<PageBytes> {
        self.0.resident.get(&number).map(|resident| resident.bytes.clone().into())
    }

    fn restore(&mut self, pages: Pages<'_>) -> Result<(), InvalidPage> {
        let log = &mut *self.0;
        for (number, bytes) in pages {
            let bytes = Bytes::from(bytes.into_owned());
            let page = SealedPage::of_bytes(log.id, &bytes);
            let page = page.filter(|page| page.id.page_key().number == number);
            let page = page.ok_or((number, "it has another number".to_owned()))?;
            log.check(&page.info()).map_err(|error| (number, error.to_string()))?;
            log.missing.remove(&page.id.number);
            log.keep(Resident { page, bytes, height: BlockHeight::new(u64::MAX) });
        }
        // The index on disk takes pages in their order, and the missing ones first. It would skip an
        // older page, whose records would then look absent.
        let oldest = log.resident.iter().min_by_key(|(_, it)| it.page.id.number);
        match oldest.zip(log.missing.last()).filter(|_| log.id.is_long()) {
            Some(((number, it), newest_missing)) if it.page.id.number < *newest_missing => {
                Err((*number, format!("the later sealed page {newest_missing} is missing")))
            }
            _ => Ok(()),
        }
    }

    fn is_consistent(&self) -> bool {
        self.0.resident.values().all(|Resident { page, .. }| {
            let is_found = |record| {
                self.0.index.candidates(page.id.log.key_of(record)).any(|it| it == page.id.number)
            };
            self.0.check(&page.info()).is_ok() && page.each_record().all(is_found)
        })
    }
}

impl Log {
    /// The state was restored at this height. An earlier checkpoint may lack its pages.
    pub(crate) fn restored_at(&mut self, height: BlockHeight) {
        self.resident.values_mut().for_each(|resident| resident.height = height);
    }

    /// Appends nothing if the group has no pages.
    fn encode_group(&self, group: u64, out: &mut Vec<u8>) {
        let pages = self.pages.range(group * PAGES_PER_GROUP..(group + 1) * PAGES_PER_GROUP);
        let pages: Vec<_> = pages.map(|(number, entry)| (*number, entry.clone())).collect();
        if !pages.is_empty() {
            pages.encode(out);
        }
    }

    fn group_hash(&self, group: u64) -> Option<Hash> {
        let mut bytes = Vec::new();
        self.encode_group(group, &mut bytes);
        (!bytes.is_empty()).then(|| Domain::StatePart.hash(&bytes))
    }

    fn restore_page(&mut self, number: u32, bytes: &[u8]) -> Result<(), String> {
        let invalid = |error: tributary_types::DecodeError| error.to_string();
        match number {
            HEAD => self.head = Hashed::new(decode_exact(bytes).map_err(invalid)?),
            FLOORS => self.floors = Hashed::new(decode_exact(bytes).map_err(invalid)?),
            _ => {
                let group = u64::from(number - FIRST_GROUP);
                let pages: Vec<(u64, PageEntry)> = decode_exact(bytes).map_err(invalid)?;
                if pages.is_empty()
                    || !pages.is_sorted_by(|a, b| a.0 < b.0)
                    || pages.iter().any(|page| page.0 / PAGES_PER_GROUP != group)
                    || self.pages.len() + pages.len() > SEALED_PAGES_MAX
                {
                    return Err("it has entries that cannot be in this group".to_owned());
                }
                for (number, entry) in pages {
                    self.add_entry(number, entry);
                    self.missing.insert(number);
                }
                self.changes.group_hashes.insert(group, Domain::StatePart.hash(bytes));
            }
        }
        Ok(())
    }
}

fn hash_of_groups(hashes: impl Iterator<Item = Hash>) -> Hash {
    Domain::StatePart.hash_value(&hashes.collect::<Vec<_>>())
}

/// The largest number lasts for 100 years at a million payments a second.
fn page_of_group(group: u64) -> u32 {
    u32::try_from(group).map_or(u32::MAX, |group| group.saturating_add(FIRST_GROUP))
}
