//! What a host does with sealed pages: it saves and releases them, reads from them before a block,
//! and shows them again after a restore.

use tributary_chain::Body;
use tributary_types::{AccountId, BlockHeight, TimeMs};

use super::{Found, HashedPage, Log, LogId, Read, SealedError, SealedId, SealedInfo, SealedPage};
use crate::execute::prepared::PreparedBody;
use crate::ledger::Ledger;
use crate::state::Core;
use crate::terms::{KeptKey, RefundedPayment};

impl Ledger {
    /// What the host must read before it executes this body next. It is empty if no page is on disk.
    /// A page that is released after this call makes the list outdated.
    ///
    /// # Panics
    /// If the ledger [has missing pages](Ledger::has_missing_sealed).
    #[must_use]
    pub fn reads_for(&self, body: &Body) -> Vec<Read> {
        if !self.core.terms.sealed.logs.iter().any(Log::is_on_disk) {
            return Vec::new();
        }
        self.reads_for_prepared(&self.prepare(body))
    }

    /// As [`Ledger::reads_for`].
    #[must_use]
    pub fn reads_for_prepared(
        &self,
        PreparedBody { body, batches }: &PreparedBody<'_>,
    ) -> Vec<Read> {
        let (core, mut reads) = (&self.core, Vec::new());
        if core.terms.sealed.logs.iter().any(Log::is_on_disk) {
            for (batch, prepared) in body.batches.iter().zip(batches) {
                core.add_reads_of(batch, prepared, &mut reads);
            }
            let copied = core.pages_to_copy().reads.into_iter();
            reads.extend(copied.filter(|read| core.terms.sealed.resident(read).is_none()));
        }
        reads.sort_unstable();
        reads.dedup();
        reads
    }

    /// Takes answers for the next block. Its execution panics if it lacks one that
    /// [`Ledger::reads_for`] has named.
    ///
    /// # Errors
    /// [`SealedError::WrongAnswer`]. Then that read is still unanswered.
    pub fn supply(&mut self, answers: Vec<(Read, Found)>) -> Result<(), SealedError> {
        for (read, found) in answers {
            match read.log() {
                LogId::Keys | LogId::References => read.entries::<KeptKey>(&found).map(drop)?,
                LogId::Refunded => read.entries::<RefundedPayment>(&found).map(drop)?,
            }
            self.core.terms.sealed.supplied.insert(read, found);
        }
        Ok(())
    }

    /// Frees the memory of the pages that a checkpoint of this height has. The host must have them on
    /// its disk, and those of long logs in its index.
    pub fn release_sealed(&mut self, through: BlockHeight) {
        for Log { id, resident, index, .. } in &mut self.core.terms.sealed.logs {
            for (_, released) in resident.extract_if(.., |_, it| it.height <= through) {
                if id.is_long() {
                    index.remove(released.page.id.number);
                }
            }
        }
    }

    /// All pages of a log, oldest first.
    pub fn sealed_pages(&self, log: LogId) -> impl Iterator<Item = SealedInfo> {
        let log = self.core.terms.sealed.log(log);
        log.pages.keys().map(|number| log.info(*number))
    }

    /// The pages of a log that are not in memory, from this one on.
    pub fn released_sealed(&self, from: SealedId) -> impl Iterator<Item = SealedInfo> {
        let log = self.core.terms.sealed.log(from.log);
        let mut resident = Vec::from_iter(log.resident.values().map(|it| it.page.id.number));
        resident.sort_unstable();
        let numbers = log.pages.range(from.number..).map(|(number, _)| *number);
        numbers.filter(move |it| resident.binary_search(it).is_err()).map(|number| log.info(number))
    }

    /// Whether the state still names this page.
    #[must_use]
    pub fn has_sealed(&self, page: SealedId) -> bool {
        self.core.terms.sealed.log(page.log).pages.contains_key(&page.number)
    }

    /// The pages that are in memory, by log.
    pub fn resident_sealed(&self) -> impl Iterator<Item = (SealedInfo, SealedPage)> {
        self.core.terms.sealed.logs.iter().flat_map(|log| {
            let mut pages: Vec<_> = log.resident.values().map(|it| it.page.clone()).collect();
            pages.sort_by_key(|page| page.id);
            pages.into_iter().map(|page| (log.info(page.id.number), page))
        })
    }

    /// The log has no page with a lower number, and never gets one.
    #[must_use]
    pub fn first_sealed(&self, log: LogId) -> u64 {
        let log = self.core.terms.sealed.log(log);
        log.pages.keys().next().copied().unwrap_or(log.next_page())
    }

    /// Records whose [`LogId::time_of`] is this or earlier never count again.
    #[must_use]
    pub fn expired_through(&self, log: LogId) -> TimeMs {
        self.core.expired_through(log, self.header.time)
    }

    /// Whether the state was restored without some of its sealed pages. It can then neither execute
    /// a block nor search for a key or a refunded sum.
    #[must_use]
    pub fn has_missing_sealed(&self) -> bool {
        self.core.terms.sealed.logs.iter().any(|log| !log.missing.is_empty())
    }

    /// Oldest first in each log.
    pub fn missing_sealed(&self) -> impl Iterator<Item = SealedInfo> {
        let logs = self.core.terms.sealed.logs.iter();
        logs.flat_map(|log| log.missing.iter().map(|number| log.info(*number)))
    }

    /// The host has this missing page on its disk, and in its index if the log is long.
    ///
    /// # Errors
    /// [`SealedError`] if the state has no such page. Then nothing is changed.
    pub fn load_sealed(&mut self, page: &SealedPage) -> Result<(), SealedError> {
        self.load_hashed(&page.clone().into())
    }

    /// As [`Ledger::load_sealed`].
    ///
    /// # Errors
    /// [`SealedError`].
    pub fn load_hashed(
        &mut self,
        HashedPage { page, info }: &HashedPage,
    ) -> Result<(), SealedError> {
        let log = self.core.terms.sealed.log_mut(page.id.log);
        log.check(info)?;
        if log.missing.remove(&page.id.number) && !log.id.is_long() {
            log.add_to_index(page);
            log.index.reserve(log.records());
        }
        Ok(())
    }

    /// As [`Ledger::load_sealed`] for a page of a long log, whose records the ledger does not need.
    /// It has no effect on another page.
    pub fn found_on_disk(&mut self, id: SealedId) {
        if id.log.is_long() {
            self.core.terms.sealed.log_mut(id.log).missing.remove(&id.number);
        }
    }

    /// The time up to which a query takes records for expired. Those of an account that has left are
    /// all outdated.
    pub(crate) fn time_for_sealed(&self, account: AccountId, time: TimeMs) -> TimeMs {
        if self.is_elsewhere(account) { TimeMs::new(u64::MAX) } else { time }
    }

    /// For a state that was just restored, and replaces another one of the same host: takes over the
    /// index of the [`LogId::Keys`] pages that both have and that the host has on its disk. These are no
    /// longer missing here. They are missing in `replaced` instead.
    pub fn take_loaded_sealed(&mut self, replaced: &mut Self) {
        let log = self.core.terms.sealed.log_mut(LogId::Keys);
        let old = replaced.core.terms.sealed.log_mut(LogId::Keys);
        if log.missing.len() + log.resident.len() < log.pages.len() {
            return;
        }
        std::mem::swap(&mut log.index, &mut old.index);
        for (number, entry) in &old.pages {
            let is_on_disk = old.missing.insert(*number) && old.resident(*number).is_none();
            let is_same = log.pages.get(number).is_some_and(|it| it.hash == entry.hash);
            if !(is_on_disk && is_same && log.missing.remove(number)) {
                log.index.remove(*number);
            }
        }
        let resident: Vec<_> = log.resident.values().map(|it| it.page.clone()).collect();
        resident.iter().for_each(|page| log.add_to_index(page));
    }

    /// The memory of the index, and of the pages that are not released.
    #[must_use]
    pub fn sealed_memory_bytes(&self) -> usize {
        let of_log = |log: &Log| {
            log.index.bytes() + log.resident.values().map(|it| it.bytes.len()).sum::<usize>()
        };
        self.core.terms.sealed.logs.iter().map(of_log).sum()
    }
}

impl Core {
    pub(crate) fn expired_through(&self, log: LogId, time: TimeMs) -> TimeMs {
        match log {
            LogId::Keys | LogId::References => time,
            LogId::Refunded => self.rules.state.get().refund_cutoff(time),
        }
    }

    /// Runs at the start of a block.
    pub(crate) fn expire_sealed(&mut self, time: TimeMs) {
        for id in LogId::ALL {
            let through = self.expired_through(id, time);
            let log = self.terms.sealed.log_mut(id);
            assert!(log.missing.is_empty(), "the host has not shown all sealed pages of the state");
            log.expire(through);
        }
    }

    /// Runs at the end of a block.
    pub(crate) fn forget_reads(&mut self) {
        self.terms.sealed.supplied.clear();
    }
}

impl Log {
    pub(super) fn check(&self, page: &SealedInfo) -> Result<(), SealedError> {
        if !self.pages.contains_key(&page.id.number) {
            return Err(SealedError::Unknown(page.id));
        }
        let holds = self.info(page.id.number).hash == page.hash;
        if holds { Ok(()) } else { Err(SealedError::Damaged(page.id)) }
    }
}
