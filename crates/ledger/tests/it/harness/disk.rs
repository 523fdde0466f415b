//! A second replica of a chain, which keeps no sealed page in memory and whose hashes collide.
//!
//! It is restored without its sealed pages now and then. Each block must give it the same result as
//! the replica that has everything in memory.

use std::collections::BTreeMap;

use tributary_chain::Body;
use tributary_ledger::sealed::{Found, LogId, Read, RecordKey, SealedId, SealedPage, Search};
use tributary_ledger::{BlockResult, Genesis, IndexKey, Ledger, Page, PageKey};
use tributary_types::{Hash, TimeMs};

pub struct DiskReplica {
    pub ledger: Ledger,
    /// How many reads it has answered.
    pub reads: usize,
    key: IndexKey,
    restart_blocks: u64,
    pages: BTreeMap<PageKey, Page>,
    sealed: BTreeMap<SealedId, SealedPage>,
    index: BTreeMap<(LogId, RecordKey), (TimeMs, u64, Vec<u8>)>,
}

impl DiskReplica {
    pub fn of(ledger: &Ledger, key: IndexKey, restart_blocks: u64) -> Self {
        let (pages, sealed, index) = Default::default();
        let ledger = ledger.clone();
        let mut replica = Self { ledger, reads: 0, key, restart_blocks, pages, sealed, index };
        let pages = replica.ledger.take_all_pages();
        replica.save(pages);
        replica
    }

    pub fn execute(&mut self, genesis: &Genesis, body: &Body, root: Hash) -> BlockResult {
        let reads = self.ledger.reads_for(body);
        self.reads += reads.len();
        let answers = reads.into_iter().map(|read| (read, self.read(&read))).collect();
        self.ledger.supply(answers).unwrap();
        let result = self.ledger.execute(body, root);
        // Its tables are saved as patches, like large ones.
        self.ledger.work_ahead(1);
        // So a search also meets pages in memory beside those on disk.
        let height = result.header.height;
        if !height.get().is_multiple_of(3) {
            let pages = self.ledger.take_dirty_pages();
            self.save(pages);
            self.ledger.release_sealed(height);
            assert_eq!(self.ledger.resident_sealed().count(), 0);
            if height.get() % self.restart_blocks == 1 {
                self.restart(genesis);
            }
        }
        result
    }

    pub fn finish<E: Copy>(&self, search: &Search<E>) -> Option<E> {
        let answers: Vec<_> = search.reads().iter().map(|read| self.read(read)).collect();
        search.finish(&answers).unwrap()
    }

    fn restart(&mut self, genesis: &Genesis) {
        let (header, pages) = (self.ledger.header().clone(), self.pages.values().cloned());
        let pages: Vec<_> = pages.collect();
        let mut ledger =
            Ledger::restore_keyed(genesis, header.chain, header, &pages, self.key).unwrap();
        for missing in ledger.missing_sealed().collect::<Vec<_>>() {
            match missing.id.log.is_long() {
                true => ledger.found_on_disk(missing.id),
                false => ledger.load_sealed(&self.sealed[&missing.id]).unwrap(),
            }
        }
        assert!(!ledger.has_missing_sealed());
        self.ledger = ledger;
    }

    fn read(&self, read: &Read) -> Found {
        match read {
            Read::Page { page, .. } => read.in_page(&self.sealed[&page.id]),
            Read::Index { log, key } => match self.index.get(&(*log, *key)) {
                Some((_, page, record)) => Found { page: *page, records: record.clone() },
                None => Found::default(),
            },
        }
    }

    fn save(&mut self, pages: Vec<Page>) {
        for page in pages {
            match (SealedPage::of(&page), LogId::of_section(page.key.section)) {
                (Some(sealed), _) => self.add(sealed),
                (None, Some(_)) => self.sealed.retain(|id, _| id.page_key() != page.key),
                (None, None) => drop(self.pages.insert(page.key, page)),
            }
        }
    }

    fn add(&mut self, page: SealedPage) {
        let SealedId { log, number } = page.id;
        for record in page.each_record().filter(|_| log.is_long()) {
            let entry = (log.time_of(record), number, record.to_vec());
            let known = self.index.entry((log, log.key_of(record))).or_default();
            *known = entry.max(known.clone());
        }
        self.sealed.insert(page.id, page);
    }
}
