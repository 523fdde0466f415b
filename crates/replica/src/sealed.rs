//! The replica's side of sealed pages, in which keys and refunded sums leave memory
//! ([`tributary_ledger::sealed`]). The host keeps them on disk, and does each [`SealedJob`].
//!
//! ```text
//! start, snapshot ──▶ Load the missing pages, a few at a time ──▶ execution begins
//! committed block ──▶ Read what it needs ──▶ execute
//! durable checkpoint ──▶ Load its new pages of long logs ──▶ release its pages ──▶ later Prune
//! ```
//!
//! While execution waits, consensus goes on: the replica votes and confirms entries, and a snapshot
//! can replace its state. It asks for one if no other replica has a page. While it lacks pages, it
//! stands for election only if no other replica becomes leader, which happens if its log is the
//! longest. It then hands over as soon as it can.
//!
//! Pages are loaded only for a state that is durable. Loading writes the host's index, and a start
//! from an older state must not find later records there.

use std::collections::VecDeque;

use tributary_ledger::sealed::{Found, HashedPage, LogId, Read, SealedInfo, SealedPage};
use tributary_ledger::{Ledger, PreparedBody};
use tributary_types::{BlockHeight, TimeMs};

use crate::effect::{Effect, Fatality};
use crate::replica::Replica;
use crate::sealed_check::SealedCheck;

/// Most pages of one [`SealedJob::Load`] that the ledger has to index. It takes no input meanwhile.
const LOADED_PAGES_MAX: usize = 16;
/// Most missing pages of long logs in one [`SealedJob::Load`].
const FOUND_PAGES_MAX: usize = 256;
/// After waiting this long for one job, a replica lacks pages. If it leads, it hands over.
const STALL_MS: u64 = 5_000;
/// Milliseconds of block time for which a dropped page stays, for replicas that are behind.
const GRACE_MS: u64 = 3_600_000;
/// Most checkpoints that wait for the end of their grace. Further ones are skipped.
const GRACES_MAX: usize = 256;

/// Work on sealed pages for the host. A page that is missing or damaged comes from another replica,
/// however long that takes. A job replaces an earlier one of its kind, which needs no answer then.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SealedJob {
    /// Answer with [`Replica::handle_sealed_read`].
    Read { number: u64, reads: Vec<Read> },
    /// Make sure that these pages are on disk, and add those of long logs to the index, in this
    /// order. Answer with [`Replica::handle_sealed_loaded`].
    Load { number: u64, pages: Vec<SealedInfo> },
    /// Everything else may be deleted. There is no answer.
    Prune(Vec<Retained>),
    /// Make sure that these pages have their hashes. Answer with [`Replica::handle_sealed_loaded`],
    /// without pages.
    Check { number: u64, pages: Vec<SealedInfo> },
}

/// What the host must keep of one log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Retained {
    pub log: LogId,
    /// The pages from this number on.
    pub first_page: u64,
    /// In the index, the records with a later time.
    pub expired_through: TimeMs,
}

impl Retained {
    /// What this state needs of each log.
    #[must_use]
    pub fn by(ledger: &Ledger) -> Vec<Self> {
        let of = |log| Self {
            log,
            first_page: ledger.first_sealed(log),
            expired_through: ledger.expired_through(log),
        };
        LogId::ALL.map(of).to_vec()
    }
}

/// See the module head.
#[derive(Debug, Default)]
pub(crate) struct SealedWork {
    last_job: u64,
    /// The reads of the next block.
    reading: Option<Reading>,
    loading: Option<Loading>,
    /// Pages that the ledger lacks.
    missing: u64,
    /// For how long execution has waited for the current job.
    waited_ms: u64,
    /// Whether many entries have queued up while pages were lacking, and are not executed yet.
    has_backlog: bool,
    /// Raft index of a received state that is not durable yet.
    installing: Option<u64>,
    /// Checkpoints that are being saved: one, and rarely received ones after it.
    saving: VecDeque<Saved>,
    /// The newest durable checkpoint, until its pages are being loaded.
    durable: Option<Saved>,
    /// Pages up to this height may be released as soon as no block waits for reads.
    releasable: Option<BlockHeight>,
    /// Durable checkpoints, with what they need.
    graces: VecDeque<Grace>,
    pub check: Option<SealedCheck>,
}

#[derive(Debug)]
struct Reading {
    number: u64,
    reads: Vec<Read>,
    found: Option<Vec<Found>>,
}

#[derive(Debug)]
struct Loading {
    number: u64,
    pages: Vec<SealedInfo>,
    /// The height of the checkpoint whose resident pages these are. `None` for missing pages.
    releases: Option<BlockHeight>,
}

/// The sealed pages of a checkpoint.
#[derive(Debug)]
struct Saved {
    height: BlockHeight,
    /// The resident pages of long logs.
    unindexed: Vec<SealedInfo>,
    grace: Grace,
}

#[derive(Debug, Clone)]
struct Grace {
    /// Raft index and block time of the checkpoint.
    index: u64,
    time: TimeMs,
    retained: Vec<Retained>,
}

impl SealedWork {
    /// Whether the next entry cannot be executed yet.
    pub fn blocks_execution(&self) -> bool {
        let is_reading = self.reading.as_ref().is_some_and(|it| it.found.is_none());
        self.missing > 0 || is_reading || self.installing.is_some()
    }

    /// Whether one job has kept execution waiting for far longer than usual.
    pub const fn is_stalled(&self) -> bool {
        self.waited_ms >= STALL_MS
    }

    /// Whether execution waits for more than a usual read.
    pub const fn lacks_pages(&self) -> bool {
        self.missing > 0 || self.is_stalled()
    }

    /// Whether consensus comes before execution, which would keep it waiting for too long.
    pub const fn has_backlog(&self) -> bool {
        self.has_backlog
    }

    /// Whether a received state is not durable yet.
    pub const fn is_installing(&self) -> bool {
        self.installing.is_some()
    }

    pub const fn missing(&self) -> u64 {
        self.missing
    }

    pub const fn next_job(&mut self) -> u64 {
        self.last_job += 1;
        self.last_job
    }
}

impl Replica {
    /// Answers [`SealedJob::Read`], with one [`Found`] for each read.
    pub fn handle_sealed_read(&mut self, number: u64, found: Vec<Found>) {
        if let Some(reading) = self.sealed.reading.as_mut().filter(|it| it.number == number) {
            assert_eq!(found.len(), reading.reads.len(), "the host answers every read");
            reading.found = Some(found);
            self.sealed.waited_ms = 0;
        }
    }

    /// Answers [`SealedJob::Load`]. `loaded` are its pages that belong to no long log.
    pub fn handle_sealed_loaded(&mut self, number: u64, loaded: &[SealedPage]) {
        let hashed: Vec<_> = loaded.iter().cloned().map(HashedPage::from).collect();
        self.handle_sealed_hashed(number, &hashed);
    }

    /// As [`Replica::handle_sealed_loaded`], for a host that has hashed the pages on other threads.
    pub fn handle_sealed_hashed(&mut self, number: u64, loaded: &[HashedPage]) {
        if self.is_stopped() {
            return;
        }
        let Some(loading) = self.sealed.loading.take_if(|it| it.number == number) else {
            return self.sealed_are_checked(number);
        };
        if loading.releases.is_some() {
            self.sealed.releasable = loading.releases;
            return self.continue_sealed();
        }
        let found = loading.pages.iter().filter(|page| page.id.log.is_long());
        let count = found.map(|page| self.ledger.found_on_disk(page.id)).count() + loaded.len();
        assert_eq!(count, loading.pages.len(), "the host loads every page");
        if let Err(error) = loaded.iter().try_for_each(|page| self.ledger.load_hashed(page)) {
            return self.stop(Fatality::SealedPage(error));
        }
        self.sealed.missing -= count as u64;
        self.sealed.waited_ms = 0;
        self.continue_sealed();
    }

    /// The ledger was restored, or replaced by a received state that is still to be saved as the
    /// checkpoint at `installing`.
    pub(crate) fn begin_sealed(&mut self, installing: Option<u64>) {
        let missing = self.ledger.missing_sealed().count() as u64;
        let (last_job, graces) = (self.sealed.last_job, std::mem::take(&mut self.sealed.graces));
        let check = self.sealed.check.take();
        self.sealed =
            SealedWork { last_job, missing, installing, graces, check, ..Default::default() };
        if let Some(index) = installing {
            self.note_sealed_of_checkpoint(index);
        }
        self.continue_sealed();
    }

    /// Gives the ledger the records that it needs for the next block. False if they are not read
    /// yet: call it again for the same block once nothing blocks execution.
    pub(crate) fn supply_sealed(&mut self, body: &PreparedBody<'_>) -> Result<bool, Fatality> {
        if let Some(Reading { reads, found: Some(found), .. }) = self.sealed.reading.take() {
            let supplied = self.ledger.supply(reads.into_iter().zip(found).collect());
            return supplied.map(|()| true).map_err(Fatality::SealedPage);
        }
        let reads = self.ledger.reads_for_prepared(body);
        if reads.is_empty() {
            return Ok(true);
        }
        let number = self.sealed.next_job();
        self.emit(Effect::Sealed(SealedJob::Read { number, reads: reads.clone() }));
        self.sealed.reading = Some(Reading { number, reads, found: None });
        Ok(false)
    }

    /// Releases the pages that may leave memory. That changes what a block has to read, so it never
    /// happens between a block's reads and its execution.
    pub(crate) fn release_sealed(&mut self) {
        if self.sealed.reading.is_none()
            && let Some(height) = self.sealed.releasable.take()
        {
            self.ledger.release_sealed(height);
        }
    }

    /// The executed state is being saved as the checkpoint at `index`.
    pub(crate) fn note_sealed_of_checkpoint(&mut self, index: u64) {
        if !self.config.keeps_sealed_on_disk {
            return;
        }
        let (ledger, header) = (&self.ledger, self.ledger.header());
        let resident = ledger.resident_sealed().map(|(page, _)| page);
        let unindexed = resident.filter(|page| page.id.log.is_long()).collect();
        let grace = Grace { index, time: header.time, retained: Retained::by(ledger) };
        self.sealed.saving.push_back(Saved { height: header.height, unindexed, grace });
    }

    /// The checkpoint at `index` is durable, and the log is cut.
    pub(crate) fn sealed_are_saved(&mut self, index: u64) {
        let sealed = &mut self.sealed;
        sealed.installing.take_if(|installing| *installing <= index);
        while let Some(saved) = sealed.saving.pop_front_if(|saved| saved.grace.index <= index) {
            if sealed.graces.len() < GRACES_MAX {
                sealed.graces.push_back(saved.grace.clone());
            }
            sealed.durable = Some(saved);
        }
        self.prune_sealed();
        self.continue_sealed();
    }

    /// `passed_ms` have passed since the last call.
    pub(crate) fn watch_sealed(&mut self, passed_ms: u64) {
        let sealed = &mut self.sealed;
        if sealed.blocks_execution() && sealed.installing.is_none() {
            sealed.waited_ms += passed_ms;
        }
        sealed.has_backlog = (sealed.has_backlog || sealed.lacks_pages())
            && self.engine.unapplied_bytes() > self.config.limits.unexecuted_bytes_max;
        self.engine.stand_aside(sealed.lacks_pages());
        if !self.is_leader() || !self.sealed.lacks_pages() {
            return;
        }
        // A follower that declines may lack pages too. But it may also be only drained.
        if !self.hand_over_if_accepted() && self.sealed.is_stalled() {
            self.hand_over();
        }
    }

    /// Whether the log must not grow, because execution waits. The log is in memory too.
    pub(crate) fn refuses_entries(&self) -> bool {
        // A backlog of uncommitted entries may need further entries to commit.
        let is_shrinking = self.sealed.has_backlog && self.unfinished_work.executes();
        (self.sealed.blocks_execution() || is_shrinking)
            && self.engine.unapplied_bytes() > self.config.limits.waiting_log_bytes_max
    }

    /// Begins the next [`SealedJob::Load`], if none is under way.
    fn continue_sealed(&mut self) {
        self.engine.stand_aside(self.sealed.lacks_pages());
        if self.sealed.loading.is_none() && self.sealed.installing.is_none() {
            if self.sealed.missing > 0 {
                self.load(self.next_missing(), None);
            } else if let Some(Saved { height, unindexed, .. }) = self.sealed.durable.take() {
                match unindexed.is_empty() {
                    true => self.sealed.releasable = Some(height),
                    false => self.load(unindexed, Some(height)),
                }
            }
        }
        self.release_sealed();
    }

    fn next_missing(&self) -> Vec<SealedInfo> {
        let mut loaded = 0;
        let pages = self.ledger.missing_sealed().take(FOUND_PAGES_MAX).take_while(|page| {
            loaded += usize::from(!page.id.log.is_long());
            loaded <= LOADED_PAGES_MAX
        });
        pages.collect()
    }

    fn load(&mut self, pages: Vec<SealedInfo>, releases: Option<BlockHeight>) {
        let number = self.sealed.next_job();
        self.emit(Effect::Sealed(SealedJob::Load { number, pages: pages.clone() }));
        self.sealed.loading = Some(Loading { number, pages, releases });
    }

    /// A replica that is behind may still need a dropped page. So the page stays for a while, and
    /// for as long as this log can lead that replica past the drop without a snapshot.
    fn prune_sealed(&mut self) {
        let (now, log_first) = (self.ledger.header().time, self.engine.first_index());
        let is_over = |it: &mut Grace| it.index < log_first && it.time.plus_ms(GRACE_MS) <= now;
        let over = std::iter::from_fn(|| self.sealed.graces.pop_front_if(is_over)).last();
        if let Some(Grace { retained, .. }) = over {
            self.emit(Effect::Sealed(SealedJob::Prune(retained)));
        }
    }
}
