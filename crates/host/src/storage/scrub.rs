//! Reads all blocks, checkpoints and sealed pages at a limited rate, and sets off the repair of those
//! that are damaged. It never ends the process: what it cannot check or repair becomes a finding.
//!
//! The reasons are in docs/internals/design/storage.md#damage.

use std::collections::{BTreeMap, VecDeque};
use std::convert::Infallible;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use tokio::time::{sleep, timeout};
use tributary_files::PUBLIC_MODE;
use tributary_ledger::Ledger;
use tributary_ledger::sealed::{LogId, SealedId, SealedInfo};
use tributary_replica::store::StorageFault;
use tributary_service::findings::Finding;
use tributary_storage::{Database, PagePlace, SealedFault};
use tributary_types::{BlockHeight, ChainId};

use crate::chain::ChainHandle;
use crate::history::archive::backfill::blocking;
use crate::node::{measure, rebuild};

/// The chains of a process read in turn.
pub const SCRUB_THREADS: usize = 1;
const STEP_BYTES: usize = 1 << 20;
/// A smaller block counts as this much.
const READ_BYTES_MIN: usize = 4 << 10;
/// Most sealed pages of one step.
const STEP_PAGES: usize = 64;
/// From the end of a pass to the next. A repair is reported for as long.
const PASS_PAUSE: Duration = Duration::from_secs(24 * 3_600);
const RETRY_PAUSE: Duration = Duration::from_secs(10);
const POLL_PAUSE: Duration = Duration::from_millis(500);
const REPAIR_WAIT: Duration = Duration::from_secs(15);
const CURSOR_INTERVAL: Duration = Duration::from_secs(60);
/// A pass waits while so many of its records are damaged.
const UNREPAIRED_MAX: usize = 64;

/// What one pass reads of a chain.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    Blocks,
    State,
    Sealed(LogId),
}

impl Part {
    pub fn all() -> Vec<Self> {
        [Self::Blocks, Self::State].into_iter().chain(LogId::ALL.map(Self::Sealed)).collect()
    }

    const fn name(self) -> &'static str {
        match self {
            Self::Blocks => "blocks",
            Self::State => "checkpoint pages",
            Self::Sealed(_) => "sealed pages",
        }
    }
}

#[derive(Clone, Copy)]
enum Damaged {
    Block(BlockHeight),
    /// The checkpoint with this number.
    State(u64),
    Sealed(SealedInfo),
}

/// The scrub of one database.
pub struct Scrub {
    database: Database,
    bytes_per_second: u64,
    turn: tokio::sync::Mutex<()>,
    found: Mutex<Found>,
}

#[derive(Default)]
struct Found {
    problems: BTreeMap<(ChainId, Part), Finding>,
    repairs: u64,
    last_repair: Option<Instant>,
}

/// The passes over one part.
struct Passes<'a> {
    scrub: &'a Scrub,
    handle: &'a ChainHandle,
    part: Part,
    /// The next height, or the number of the next sealed page.
    next: u64,
    /// The last height of this pass.
    last: Option<u64>,
    cursor_saved: Instant,
    unread: Vec<PagePlace>,
    has_saved_anew: bool,
    damaged: VecDeque<Damaged>,
}

impl Scrub {
    /// A rate of 0 turns it off.
    pub fn new(database: Database, bytes_per_second: u64) -> Arc<Self> {
        let (turn, found) = (tokio::sync::Mutex::new(()), Mutex::default());
        Arc::new(Self { database, bytes_per_second, turn, found })
    }

    /// Runs until it is dropped, or the database must be replaced.
    pub async fn run(
        self: Arc<Self>,
        handle: ChainHandle,
        parts: Vec<Part>,
    ) -> Result<(), Infallible> {
        let mut all = Vec::new();
        for part in parts {
            let passes = Passes {
                scrub: &self,
                handle: &handle,
                part,
                next: 0,
                last: None,
                cursor_saved: Instant::now(),
                unread: Vec::new(),
                has_saved_anew: false,
                damaged: VecDeque::new(),
            };
            all.push(passes.run());
        }
        join_all(all).await;
        Ok(())
    }

    pub fn findings(&self) -> Vec<Finding> {
        let found = self.found();
        let mut findings = Vec::from_iter(self.database.damage().map(rebuild::finding));
        findings.extend(found.problems.values().cloned());
        if found.last_repair.is_some_and(|at| at.elapsed() < PASS_PAUSE) {
            let text = format!(
                "has repaired damaged records, {} since its start. Check its disk.",
                found.repairs
            );
            findings.push(Finding::warning("repairs", text));
        }
        findings
    }

    /// `work` counts the bytes that it reads. No other work begins until the rate allows it.
    async fn read<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Database, &mut usize) -> Result<T, StorageFault> + Send + 'static,
    ) -> Result<T, StorageFault> {
        let (_turn, database) = (self.turn.lock().await, self.database.clone());
        let (result, bytes) = blocking(move || {
            let mut bytes = 0_usize;
            Ok((work(&database, &mut bytes), bytes as u64))
        })
        .await?;
        measure::scrubbed(bytes);
        sleep(Duration::from_micros(bytes * 1_000_000 / self.bytes_per_second)).await;
        result
    }

    fn note_repair(&self) {
        let mut found = self.found();
        found.repairs += 1;
        found.last_repair = Some(Instant::now());
        measure::repaired(1);
    }

    fn found(&self) -> MutexGuard<'_, Found> {
        self.found.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Passes<'_> {
    async fn run(mut self) {
        let (mut pass_due, mut repair_due) = (Instant::now(), Instant::now());
        let what = format!("{} of chain {}", self.part.name(), self.handle.chain);
        let damaged_max = if self.part == Part::State { 1 } else { UNREPAIRED_MAX };
        while self.scrub.bytes_per_second > 0 && self.scrub.database.damage().is_none() {
            let now = Instant::now();
            if now >= repair_due
                && let Some(record) = self.damaged.pop_front()
            {
                let reason = match timeout(REPAIR_WAIT, self.repair(record)).await {
                    Ok(Ok(())) => continue,
                    Ok(Err(fault)) => fault.to_string(),
                    Err(_) if self.part == Part::State => "it is saving them anew".to_owned(),
                    Err(_) => {
                        "no peer has sent a good copy. Start the chain's other nodes".to_owned()
                    }
                };
                self.report(&what, format!("has damaged {what}: {reason}."));
                self.damaged.push_back(record);
                repair_due = Instant::now() + RETRY_PAUSE;
            } else if now >= pass_due && self.damaged.len() < damaged_max {
                match self.step().await {
                    Ok(true) => pass_due = now + PASS_PAUSE,
                    Ok(false) => self.clear_if_repaired(),
                    Err(fault) => {
                        self.report(&what, format!("cannot check its {what}: {fault}."));
                        sleep(RETRY_PAUSE).await;
                    }
                }
            } else {
                self.clear_if_repaired();
                let due = if self.damaged.is_empty() { pass_due } else { repair_due };
                sleep(due.saturating_duration_since(now)).await;
            }
        }
    }

    fn report(&self, subject: &str, text: String) {
        let (key, finding) = ((self.handle.chain, self.part), Finding::warning(subject, text));
        if self.scrub.found().problems.insert(key, finding.clone()).is_none() {
            tracing::warn!("this process {}", finding.text);
        }
    }

    fn clear_if_repaired(&self) {
        if self.damaged.is_empty() {
            self.scrub.found().problems.remove(&(self.handle.chain, self.part));
        }
    }

    /// Returns whether the pass is complete.
    async fn step(&mut self) -> Result<bool, StorageFault> {
        match self.part {
            Part::Blocks => self.check_blocks().await,
            Part::State => self.check_state().await,
            Part::Sealed(log) => self.check_sealed(log).await,
        }
    }

    async fn check_blocks(&mut self) -> Result<bool, StorageFault> {
        let (chain, mut next) = (self.handle.chain, self.next);
        let Some(last) = self.last else {
            let (first, last) =
                self.scrub.read(move |database, _| heights(database, chain)).await?;
            (self.next, self.last) = (first, Some(last));
            return Ok(false);
        };
        // The cursor stays below damaged blocks, so that a restart finds them again.
        if next > last || (self.damaged.is_empty() && self.cursor_saved.elapsed() > CURSOR_INTERVAL)
        {
            let cursor = if next > last { 0 } else { next };
            self.scrub.read(move |database, _| save_cursor(database, chain, cursor)).await?;
            self.cursor_saved = Instant::now();
        }
        if next > last {
            self.last = None;
            return Ok(true);
        }
        let read = self.scrub.read(move |database, bytes| {
            while next <= last && *bytes < STEP_BYTES {
                let height = BlockHeight::new(next);
                next += 1;
                match database.check_block(chain, height) {
                    Err(StorageFault::Corrupt { .. }) => return Ok((next, Some(height))),
                    read => *bytes += read?.unwrap_or(0).max(READ_BYTES_MIN),
                }
            }
            Ok((next, None))
        });
        let (next, damaged) = read.await?;
        self.next = next;
        self.damaged.extend(damaged.map(Damaged::Block));
        Ok(false)
    }

    async fn check_state(&mut self) -> Result<bool, StorageFault> {
        let (chain, mut unread) = (self.handle.chain, std::mem::take(&mut self.unread));
        if unread.is_empty() {
            // A replica that still loads its sealed pages should not save its state.
            self.released(SealedId { log: LogId::Keys, number: u64::MAX }).await;
            unread = self.places().await?;
        }
        let read = self.scrub.read(move |database, bytes| {
            *bytes = database.checkpoints().check(chain, &mut unread, STEP_BYTES)?;
            Ok(unread)
        });
        match read.await {
            // The disk does not keep what is written to it.
            Err(fault @ StorageFault::Corrupt { .. }) if self.has_saved_anew => {
                self.scrub.database.note_damage(&fault.to_string());
            }
            Err(StorageFault::Corrupt { .. }) => {
                let places = self.places().await?;
                self.damaged.extend(places.iter().map(|it| it.sequence).max().map(Damaged::State));
                self.has_saved_anew = true;
                self.handle.snapshots.note_damage();
            }
            unread => {
                self.unread = unread?;
                self.has_saved_anew &= !self.unread.is_empty();
                return Ok(self.unread.is_empty());
            }
        }
        Ok(false)
    }

    async fn check_sealed(&mut self, log: LogId) -> Result<bool, StorageFault> {
        let chain = self.handle.chain;
        let pages = self.released(SealedId { log, number: self.next }).await;
        let next = pages.get(STEP_PAGES - 1).map(|last| last.id.number + 1);
        let read = self.scrub.read(move |database, bytes| {
            let mut damaged = Vec::new();
            for page in pages {
                *bytes += page.records as usize * log.record_bytes();
                match database.sealed().page(chain, &page) {
                    Ok(_) => {}
                    Err(SealedFault::Lacks { .. }) => damaged.push(Damaged::Sealed(page)),
                    Err(SealedFault::Storage(fault)) => return Err(fault),
                }
            }
            Ok(damaged)
        });
        self.damaged.extend(read.await?);
        self.next = next.unwrap_or(0);
        Ok(next.is_none())
    }

    /// Ends when the record is good, or is no longer kept.
    async fn repair(&self, record: Damaged) -> Result<(), StorageFault> {
        let (chain, missing) = (self.handle.chain, &self.handle.missing);
        match record {
            Damaged::Block(height) => loop {
                let mut fetched = missing.fetched();
                match self.scrub.read(move |database, _| database.check_block(chain, height)).await
                {
                    Ok(Some(_)) => break,
                    Err(StorageFault::Corrupt { .. }) => missing.demand(height),
                    ended => return ended.map(drop),
                }
                // A reader's demand can replace this one.
                timeout(POLL_PAUSE, fetched.changed()).await.ok();
            },
            Damaged::State(sequence) => {
                while self.places().await?.iter().any(|place| place.sequence <= sequence) {
                    sleep(POLL_PAUSE).await;
                }
            }
            Damaged::Sealed(page) => {
                if !self.released(page.id).await.contains(&page) {
                    return Ok(());
                }
                self.handle.sealed.check(vec![page]).await?;
            }
        }
        self.scrub.note_repair();
        Ok(())
    }

    async fn places(&self) -> Result<Vec<PagePlace>, StorageFault> {
        let chain = self.handle.chain;
        self.scrub.read(move |database, _| database.checkpoints().places(chain)).await
    }

    /// Waits while the replica is overloaded or loads its pages, which the node's status tells.
    async fn released(&self, from: SealedId) -> Vec<SealedInfo> {
        loop {
            if let Ok(Some(pages)) = self.handle.released_pages(from).await {
                return pages;
            }
            sleep(POLL_PAUSE).await;
        }
    }
}

impl Drop for Passes<'_> {
    fn drop(&mut self) {
        self.scrub.found().problems.remove(&(self.handle.chain, self.part));
    }
}

/// The answer to [`ChainHandle::released_pages`].
pub fn released_pages(ledger: &Ledger, from: SealedId) -> Option<Vec<SealedInfo>> {
    (!ledger.has_missing_sealed()).then(|| ledger.released_sealed(from).take(STEP_PAGES).collect())
}

/// The first and last height of a pass. Without a readable cursor, it begins at the lowest block.
fn heights(database: &Database, chain: ChainId) -> Result<(u64, u64), StorageFault> {
    let cursor = std::fs::read_to_string(database.scrub_cursor(chain)).unwrap_or_default();
    let lowest = database.lowest_header(chain)?.map_or(u64::MAX, |header| header.height.get());
    Ok((lowest.max(cursor.parse().unwrap_or(0)), database.checkpoints().height(chain)?.get()))
}

fn save_cursor(database: &Database, chain: ChainId, next: u64) -> Result<(), StorageFault> {
    let path = database.scrub_cursor(chain);
    if next == 0 && !path.exists() {
        return Ok(());
    }
    tributary_files::replace(&path, next.to_string(), PUBLIC_MODE).map_err(|error| {
        StorageFault::Io { action: format!("write {}", path.display()), reason: error.to_string() }
    })
}
