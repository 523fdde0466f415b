//! The thread that makes marks: for new blocks, for fetched ones, and for those that an earlier
//! release stored. Payments never wait for it, and a fault here stops nothing else.
//!
//! Each chain gets a step in each round. While a chain is behind, the thread pauses for as long as
//! the round took. Otherwise, and while the node is busy, there is one round a second.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tributary_transport::Outage;
use tributary_types::BlockHeight;

use super::Marks;
use super::id_times::{IdTimesWriter, Left};
use super::marker::{Marker, Progress};
use crate::chain::{ChainHandle, Published};
use crate::history::archive::blocks::BlockReader;
use crate::history::archive::missing::MissingBlocks;
use crate::node::stop::Stop;
use crate::node::{measure, priority};

const ROUND_INTERVAL: Duration = Duration::from_secs(1);
/// After a fault, or a block that is missing.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// A node whose chains together execute more outcomes a second is busy.
const BUSY_OUTCOMES_PER_SECOND: u64 = 100_000;

pub struct Background {
    marks: Arc<Marks>,
    /// The chains to mark now.
    hosted: Box<dyn Fn() -> Vec<Arc<ChainHandle>> + Send>,
    chains: Vec<MarkedChain>,
}

struct MarkedChain {
    marker: Marker,
    reader: Arc<BlockReader>,
    published: Arc<Published>,
    missing: Arc<MissingBlocks>,
    marked: u64,
    retry_at: Option<Instant>,
    outage: Outage,
    id_times: IdTimesWriter,
    /// New blocks are added to it only once a second, so that its runs are long.
    id_times_due: Instant,
    id_times_retry_at: Instant,
    id_times_outage: Outage,
}

impl Background {
    pub fn new(
        marks: &Arc<Marks>,
        hosted: impl Fn() -> Vec<Arc<ChainHandle>> + Send + 'static,
    ) -> Self {
        Self { marks: Arc::clone(marks), hosted: Box::new(hosted), chains: Vec::new() }
    }

    fn follow_hosted(&mut self) {
        let hosted = (self.hosted)();
        let is_of =
            |marked: &MarkedChain, it: &ChainHandle| Arc::ptr_eq(&marked.reader, &it.reader);
        self.chains.retain(|marked| hosted.iter().any(|handle| is_of(marked, handle)));
        for handle in hosted {
            if !self.chains.iter().any(|marked| is_of(marked, &handle)) {
                self.chains.push(MarkedChain {
                    marker: Marker::new(Arc::clone(&self.marks), Arc::clone(&handle.reader)),
                    reader: Arc::clone(&handle.reader),
                    published: Arc::clone(&handle.published),
                    missing: Arc::clone(&handle.missing),
                    marked: 0,
                    retry_at: None,
                    outage: Outage::default(),
                    id_times: IdTimesWriter::new(
                        Arc::clone(&self.marks),
                        Arc::clone(&handle.reader),
                    ),
                    id_times_due: Instant::now(),
                    id_times_retry_at: Instant::now(),
                    id_times_outage: Outage::default(),
                });
            }
        }
    }

    /// Runs until the node stops.
    pub(crate) fn run(mut self, stop: &Stop) -> Result<(), Infallible> {
        priority::lower_by(priority::MARKS);
        let (mut counted_at, mut counted, mut is_busy) = (Instant::now(), 0, false);
        loop {
            let began = Instant::now();
            let is_behind = self.round();
            if counted_at.elapsed() >= ROUND_INTERVAL {
                let executed: u64 = self.chains.iter().map(|it| it.reader.executed()).sum();
                let elapsed_ms = tributary_types::millis(counted_at.elapsed());
                is_busy = executed.saturating_sub(counted) * 1_000 / elapsed_ms
                    > BUSY_OUTCOMES_PER_SECOND;
                (counted_at, counted) = (Instant::now(), executed);
            }
            let pause = if is_behind && !is_busy { began.elapsed() } else { ROUND_INTERVAL };
            if !stop.pause(pause) {
                self.marks.store.close();
                return Ok(());
            }
        }
    }

    /// Returns whether a chain has more blocks that can be marked now.
    fn round(&mut self) -> bool {
        self.follow_hosted();
        if self.marks.delete_if_damaged() {
            for chain in &mut self.chains {
                chain.marker.forget();
                chain.id_times.forget();
            }
        }
        self.chains.iter_mut().fold(false, |is_behind, chain| chain.step() | is_behind)
    }
}

impl MarkedChain {
    /// Returns whether more blocks can be marked now.
    fn step(&mut self) -> bool {
        let Some(last) = self.published.get().map(|it| it.status.height) else { return false };
        let (chain, now) = (self.reader.chain(), Instant::now());
        // First, because only the last demand counts, and the marker's block is the older one.
        let has_more_id_times = self.id_times_retry_at <= now && self.store_id_times(last, now);
        if self.retry_at.is_none_or(|at| at <= now) {
            self.retry_at = Some(now + RETRY_INTERVAL);
            match self.marker.step(last) {
                Ok(Progress { marked, lacks_block }) => {
                    self.marked = marked.get();
                    if let Some(seconds) = self.outage.ends(now) {
                        tracing::info!(%chain, "blocks are marked again after {seconds} s");
                    }
                    if lacks_block {
                        self.demand(marked.next());
                    } else {
                        self.retry_at = None;
                    }
                }
                Err(error) => {
                    if self.outage.fails(&error.to_string(), now).is_some() {
                        tracing::warn!(%chain, "blocks are not marked, so old reads are slow: {error}");
                    }
                }
            }
        }
        self.reader.release_recent();
        measure::unmarked_blocks(chain, last.get().saturating_sub(self.marked));
        has_more_id_times || self.retry_at.is_none() && self.marked < last.get()
    }

    /// Returns whether more can be stored now.
    fn store_id_times(&mut self, last: BlockHeight, now: Instant) -> bool {
        let (chain, mut added) = (self.reader.chain(), Ok(()));
        if self.id_times_due <= now {
            self.id_times_due = now + ROUND_INTERVAL;
            added = self.id_times.add(last);
        }
        match added.and_then(|()| self.id_times.step()) {
            Ok(Left::More) => return true,
            Ok(Left::Nothing) => {
                if let Some(seconds) = self.id_times_outage.ends(now) {
                    tracing::info!(%chain, "the times of ids are stored again after {seconds} s");
                }
                return false;
            }
            Ok(Left::Missing(height)) => self.demand(height),
            Err(fault) => {
                if self.id_times_outage.fails(&fault.to_string(), now).is_some() {
                    tracing::warn!(%chain, "the times of ids are not stored, so old payments are slow to find: {fault}");
                }
            }
        }
        self.id_times_retry_at = now + RETRY_INTERVAL;
        false
    }

    /// The backfill does not know of deep gaps and of damaged blocks.
    fn demand(&self, height: BlockHeight) {
        if !self.missing.may_lack_blocks() {
            self.missing.demand(height);
        }
    }
}
