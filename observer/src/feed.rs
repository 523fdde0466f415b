//! Writes the blocks that the observer has executed to the warehouse.
//!
//! The warehouse alone knows where the feed stands. After any failure the feed opens it again, and reads
//! the blocks since its last commit once more. So a store that is down costs time, and no memory.

pub mod metric;
mod proofs;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use tributary_host::observer::{Head, Observed};
use tributary_ledger::shape::ChainStatus;
use tributary_objects::ObjectStore;
use tributary_service::with_causes;
use tributary_types::{BlockHeight, ChainId, TimeMs};
use tributary_warehouse::{Scope, WarehouseError, Writer};

/// Between two looks for new blocks.
const POLL: Duration = Duration::from_millis(100);
const RETRY_MIN: Duration = Duration::from_millis(500);
const RETRY_MAX: Duration = Duration::from_secs(15);
/// A block can have an earlier time than the moment at which its chain had no later block.
const CLOCK_SLACK_MS: u64 = 30_000;
/// While the feed catches up, merging and closing days wait until the warehouse has so many open files.
const OPEN_FILES_MAX: usize = 4_096;
/// So many blocks come between two measurements of the waiting rows, which visit every column.
const RUN_BLOCKS: u64 = 8;
/// Most windows of one commit.
const WINDOWS_MAX: usize = 64;

struct Feed<'a> {
    observed: &'a Observed,
    writer: Writer,
    commit_interval: Duration,
    /// `None` before the first commit.
    committed: Option<Instant>,
    /// The HF chain's height up to which the warehouse has all windows.
    windows_until: BlockHeight,
    /// When the feed last asked for windows.
    windows_asked: Option<Instant>,
}

/// Runs until the observer stops.
///
/// # Errors
/// If the store has a warehouse that this observer can never continue. All else is tried again.
pub fn run(
    observed: &Observed,
    store: &ObjectStore,
    commit_interval: Duration,
) -> Result<(), WarehouseError> {
    let (mut delay, mut last_entry) = (RETRY_MIN, 0);
    loop {
        let entry_before = last_entry;
        let Err(error) = follow(observed, store, commit_interval, &mut last_entry) else {
            return Ok(());
        };
        if let Some(
            lasting @ (WarehouseError::OtherCluster { .. }
            | WarehouseError::OtherScope { .. }
            | WarehouseError::NewerFormat(_)),
        ) = error.downcast_ref()
        {
            return Err(lasting.clone());
        }
        if !observed.pause(Duration::ZERO) {
            return Ok(());
        }
        delay = if last_entry > entry_before { RETRY_MIN } else { RETRY_MAX.min(delay * 2) };
        metric::count_failure();
        tracing::warn!(error = with_causes(error.as_ref()), "the warehouse waits, and tries again");
        if !observed.pause(delay) {
            return Ok(());
        }
    }
}

/// `last_entry` is the newest entry that this process has seen.
fn follow(
    observed: &Observed,
    store: &ObjectStore,
    commit_interval: Duration,
    last_entry: &mut u64,
) -> Result<()> {
    let writer = Writer::open(store.clone(), &observed.genesis(), Scope::Cluster)?;
    let found = writer.summary().entry;
    ensure!(
        found >= *last_entry,
        "the store had entry {last_entry}, and now ends with {found}: is its file system mounted?"
    );
    let (committed, windows_until, windows_asked) = Default::default();
    let mut feed =
        Feed { observed, writer, commit_interval, committed, windows_until, windows_asked };
    loop {
        let has_more = feed.round()?;
        *last_entry = feed.writer.summary().entry;
        if !observed.pause(if has_more { Duration::ZERO } else { POLL }) {
            return Ok(());
        }
    }
}

impl Feed<'_> {
    /// Returns whether more work is waiting.
    fn round(&mut self) -> Result<bool> {
        if !self.follow_restores()? {
            return Ok(false);
        }
        // A chain without a head is starting, or has an alarm. The observer reports that itself.
        let head = |chain| Some((chain, self.observed.head(chain).ok()?));
        let heads: BTreeMap<_, _> = self.observed.chains().into_iter().filter_map(head).collect();
        let is_behind = self.append(&heads)?;
        self.add_windows(&heads)?;
        if self.writer.is_full() || self.writer.has_rows() && self.is_due(self.committed) {
            let proofs = proofs::for_commit(self.observed, &self.writer)?;
            self.writer.commit(proofs)?;
            self.committed = Some(Instant::now());
        }
        let complete_until = self.complete_until(&heads);
        let mut has_maintained = false;
        if !is_behind || self.writer.open_files() > OPEN_FILES_MAX {
            has_maintained = self.writer.maintain(complete_until)?;
        }
        metric::record(&self.writer.summary(), &heads, complete_until);
        Ok(is_behind || has_maintained)
    }

    /// Sets lost rows aside. `false` while the observer has not come to the newest epoch.
    fn follow_restores(&mut self) -> Result<bool> {
        let epochs = self.observed.epochs();
        if epochs.awaited.is_some() {
            return Ok(false);
        }
        // An observer that has just begun can know fewer restores than the warehouse.
        if self.writer.epochs().starts_with(&epochs.begun) {
            return Ok(true);
        }
        let Some((record, proofs)) = proofs::for_restore(self.observed, &self.writer, &epochs)?
        else {
            return Ok(false);
        };
        let cuts = self.writer.cuts(&epochs.begun);
        self.writer.restore(record, proofs)?;
        self.windows_until = BlockHeight::default();
        tracing::info!(?cuts, "the warehouse has set aside the rows that a restore lost");
        Ok(true)
    }

    /// Appends blocks in the order of their times, so that a commit touches few days. Returns whether it
    /// has stopped before the heads, because a commit is due.
    fn append(&mut self, heads: &BTreeMap<ChainId, Head>) -> Result<bool> {
        let began = Some(Instant::now());
        loop {
            let behind = heads.iter().filter_map(|(chain, head)| {
                let tip = self.writer.tip(*chain).map(|tip| (tip.time, tip.height()));
                let (time, height) = tip.unwrap_or_default();
                (height < head.header.height).then_some((time, *chain, height, head.header.height))
            });
            let Some((_, chain, tip, head)) = behind.min() else { return Ok(false) };
            for height in tip.get() + 1..=head.get().min(tip.get() + RUN_BLOCKS) {
                let block = self.observed.block(chain, BlockHeight::new(height))?;
                self.writer.append_block(&block.header, &block.body, &block.outcomes)?;
            }
            if self.writer.is_full() || self.is_due(began) {
                return Ok(true);
            }
        }
    }

    fn add_windows(&mut self, heads: &BTreeMap<ChainId, Head>) -> Result<()> {
        let head = heads.get(&self.observed.genesis().hf_chain());
        let height = head.map(|head| head.header.height).unwrap_or_default();
        if height <= self.windows_until || !self.is_due(self.windows_asked) {
            return Ok(());
        }
        self.windows_asked = Some(Instant::now());
        // A proof waits for a header with a state root. Payments do not wait with it.
        match proofs::of_windows(self.observed, &self.writer, WINDOWS_MAX) {
            Ok(proofs) => {
                proofs.iter().try_for_each(|proof| self.writer.add_window(proof))?;
                if proofs.len() < WINDOWS_MAX {
                    self.windows_until = height;
                }
            }
            Err(error) => {
                metric::count_failure();
                let error = with_causes(error.as_ref());
                tracing::warn!(error, "the warehouse gets its windows later");
            }
        }
        Ok(())
    }

    /// The block time up to which the warehouse has every block of every chain that can move money. An idle
    /// chain makes no blocks, so its word that it has none counts too.
    fn complete_until(&self, heads: &BTreeMap<ChainId, Head>) -> TimeMs {
        let genesis = self.observed.genesis();
        let active = genesis.added.iter().filter(|added| added.status == ChainStatus::Active);
        let chains = genesis.chains.iter().map(|spec| spec.id).chain(active.map(|added| added.id));
        let until = |chain| {
            let committed = self.writer.head(chain).map(|head| (head.height(), head.time));
            let (height, time) = committed.unwrap_or_default();
            let head = heads.get(&chain).filter(|head| head.header.height == height);
            head.map_or(time, |head| head.complete_until.minus_ms(CLOCK_SLACK_MS).max(time))
        };
        chains.map(until).min().unwrap_or_default()
    }

    fn is_due(&self, last: Option<Instant>) -> bool {
        last.is_none_or(|last| last.elapsed() >= self.commit_interval)
    }
}
