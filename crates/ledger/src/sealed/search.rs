//! Finds an entry in sealed pages, with reads of the host for those on its disk.
//!
//! Of all records with the key, the one with the latest time is chosen, and of several such the one
//! in the newest page. It counts unless it has expired. A slot that returns brings its entries
//! again, so what stayed of it here is never newer than those.

use tributary_types::TimeMs;

use super::{Log, LogId, Record, RecordKey, Sealed, SealedError, SealedInfo, SealedPage, page};

/// What a host must read from its disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Read {
    /// The records of a page from the key `first` to the key `last`.
    Page { page: SealedInfo, first: RecordKey, last: RecordKey },
    /// One record with this key from all released pages of a long log: that with the latest
    /// [`LogId::time_of`], and of several such the one in the newest page. It may be left out if it
    /// has expired.
    Index { log: LogId, key: RecordKey },
}

/// The answer to a [`Read`]. A read that failed has none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Found {
    /// The number of the page. It has no meaning without records.
    pub page: u64,
    /// Empty if there are none.
    pub records: Vec<u8>,
}

impl Read {
    #[must_use]
    pub const fn log(&self) -> LogId {
        match self {
            Self::Page { page, .. } => page.id.log,
            Self::Index { log, .. } => *log,
        }
    }

    /// The records of this page that have the read's keys.
    #[must_use]
    pub fn in_page(&self, page: &SealedPage) -> Found {
        let (log, (first, last)) = (page.id.log, self.keys());
        let key_at = |at: usize| log.key_of(&page.records[at * log.record_bytes()..]);
        let (mut low, mut high) = (0, page.each_record().len());
        while low < high {
            let middle = low.midpoint(high);
            (low, high) = if key_at(middle) < first { (middle + 1, high) } else { (low, middle) };
        }
        let records = page.each_record().skip(low).take_while(|it| log.key_of(it) <= last);
        Found { page: page.id.number, records: records.collect::<Vec<_>>().concat() }
    }

    const fn keys(&self) -> (RecordKey, RecordKey) {
        match *self {
            Self::Page { first, last, .. } => (first, last),
            Self::Index { key, .. } => (key, key),
        }
    }

    /// The entries of an answer.
    pub(super) fn entries<E: Record>(&self, found: &Found) -> Result<Vec<E>, SealedError> {
        let (first, last) = self.keys();
        let is_asked = |entry: &E| {
            (first..=last).contains(&E::record_key(entry.key()))
                && !matches!(self, Self::Page { page, .. } if page.id.number != found.page)
        };
        let entries = page::decode(&found.records).filter(|it| it.iter().all(is_asked));
        entries.ok_or(SealedError::WrongAnswer(self.log()))
    }
}

/// A search that needs nothing more from the ledger. Any thread can finish it.
#[derive(Debug, Clone)]
pub struct Search<E> {
    /// The table's entry. With it, there is nothing to read.
    in_table: Option<E>,
    reads: Vec<Read>,
    /// What was found in memory.
    hits: Vec<Hit<E>>,
    expired_through: TimeMs,
    entries: fn(&Read, &Found) -> Result<Vec<E>, SealedError>,
    time: fn(&E) -> TimeMs,
}

#[derive(Debug, Clone, Copy)]
struct Hit<E> {
    log: LogId,
    page: u64,
    entry: E,
}

impl<E: Copy> Search<E> {
    /// What the host must read. Nearly always nothing for a key that is new.
    #[must_use]
    pub fn reads(&self) -> &[Read] {
        &self.reads
    }

    /// The entry, or `None` if the chain has none. `answers` are in the order of the reads.
    ///
    /// # Errors
    /// [`SealedError`] if they are not the answers to these reads.
    pub fn finish(&self, answers: &[Found]) -> Result<Option<E>, SealedError> {
        let (expected, found) = (self.reads.len(), answers.len());
        if expected != found {
            return Err(SealedError::Unanswered { expected, found });
        }
        let mut hits = self.hits.clone();
        for (read, found) in self.reads.iter().zip(answers) {
            let hit = |entry| Hit { log: read.log(), page: found.page, entry };
            hits.extend((self.entries)(read, found)?.into_iter().map(hit));
        }
        let best = hits.into_iter().max_by_key(|hit| ((self.time)(&hit.entry), hit.log, hit.page));
        let best = best.map(|hit| hit.entry).filter(|it| (self.time)(it) > self.expired_through);
        Ok(self.in_table.or(best))
    }
}

impl Sealed {
    /// Begins a search in these logs, unless the table has the entry.
    pub(crate) fn search<E: Record>(
        &self,
        in_table: Option<E>,
        logs: impl Iterator<Item = LogId>,
        key: E::Key,
        expired_through: TimeMs,
    ) -> Search<E> {
        let (reads, hits) = Default::default();
        let (entries, time) = (Read::entries::<E>, E::time);
        let mut search = Search { in_table, reads, hits, expired_through, entries, time };
        let key = E::record_key(key);
        for id in logs.filter(|_| in_table.is_none()) {
            let log = self.log(id);
            log.find_resident(key, &mut search.hits);
            log.add_reads(key, &mut search.reads);
        }
        search
    }

    /// Finishes a search with what the host has supplied.
    pub(crate) fn finish<E: Record>(&self, search: &Search<E>) -> Option<E> {
        let answers: Vec<_> = search.reads.iter().map(|read| self.answer(read).clone()).collect();
        search.finish(&answers).expect("the answers were checked when they were supplied")
    }

    /// The entries of a page from the key `first` to the key `last`.
    pub(crate) fn entries<E: Record>(&self, read: &Read) -> Vec<E> {
        let resident = self.resident(read).map(|page| read.in_page(page));
        let found = resident.as_ref().unwrap_or_else(|| self.answer(read));
        read.entries(found).expect("the answers were checked when they were supplied")
    }

    /// The page of a read, if it is in memory.
    pub(crate) fn resident(&self, read: &Read) -> Option<&SealedPage> {
        let Read::Page { page, .. } = read else { return None };
        self.log(page.id.log).resident(page.id.number)
    }

    /// To take a missing answer for "there is none" would pay twice. So this is a bug of the host,
    /// which stops the replica.
    fn answer(&self, read: &Read) -> &Found {
        let answer = self.supplied.get(read);
        answer.unwrap_or_else(|| panic!("the host has released a page, and did not read {read:?}"))
    }
}

impl Log {
    pub(crate) fn prefetch(&self, key: RecordKey) {
        self.index.prefetch(key);
    }

    /// False only if no page has this key.
    pub(crate) fn may_have(&self, key: RecordKey) -> bool {
        let has_unindexed = !self.missing.is_empty() || self.id.is_long() && self.is_on_disk();
        has_unindexed || self.index.candidates(key).next().is_some()
    }

    /// Adds what the host must read to find this key.
    pub(crate) fn add_reads(&self, key: RecordKey, reads: &mut Vec<Read>) {
        assert!(self.missing.is_empty(), "the host has not shown all sealed pages of the state");
        if !self.is_on_disk() {
            return;
        }
        if self.id.is_long() {
            reads.push(Read::Index { log: self.id, key });
            return;
        }
        for number in self.index.candidates(key).filter(|it| self.resident(*it).is_none()) {
            let read = Read::Page { page: self.info(number), first: key, last: key };
            if !reads.ends_with(&[read]) {
                reads.push(read);
            }
        }
    }

    fn find_resident<E: Record>(&self, key: RecordKey, hits: &mut Vec<Hit<E>>) {
        let read = Read::Index { log: self.id, key };
        for page in self.index.candidates(key).filter_map(|number| self.resident(number)) {
            let entries = read.entries(&read.in_page(page)).expect("execution sealed the page");
            let hit = |entry| Hit { log: self.id, page: page.id.number, entry };
            hits.extend(entries.into_iter().map(hit));
        }
    }
}
