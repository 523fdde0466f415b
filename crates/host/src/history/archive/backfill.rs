//! Fetches the blocks that this replica's archive lacks from the other replicas of the chain. It
//! lacks them because a snapshot took the replica past them.
//!
//! The backfill looks for gaps below the checkpoint that the replica started from, and below every
//! snapshot that it installs, down to [`search::SEARCH_BLOCKS_MAX`] blocks. Deeper gaps are found when a
//! reader needs a block there, and so are blocks that the disk has damaged, and missing certificates.
//!
//! A gap is filled from the top down, since each block is proved by the header above it
//! ([`crate::history::archive::verify`]). One request is under way at a time. If a peer has no valid blocks,
//! the next one is asked. Forged blocks are refused and logged. Blocks lost in a crash are missing
//! again and are found again.
//!
//! A node that removes old blocks first looks for [packs](crate::history::packs) in its store, and adopts them
//! instead. Their blocks count as present.
//!
//! After every reply the backfill rests as long as the reply took, at most [`REST_MS_MAX`], since
//! its peers have payments to execute. The network's round trips count as rest. A request of a reader
//! ends the rest.

mod certificates;
mod search;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::time::timeout;
use tributary_chain::Header;
use tributary_replica::store::StorageFault;
use tributary_service::runtime::spawn_blocking;
use tributary_types::{BlockHeight, Hash, TimeMs};
use tributary_wire::node::{ArchivedBlock, BLOCKS_PER_REPLY_MAX};

use self::search::below;
use crate::history::archive::blocks::BlockReader;
use crate::history::archive::gaps::{GAPS_MAX, Gap, Gaps};
use crate::history::archive::missing::{MissingBlocks, MissingRequest};
use crate::history::archive::verify::{ChainRules, ForgedBlock};
use crate::history::packs::{Adoption, Downloads, Packs};
use crate::node::measure::BackfillMetrics;
use crate::server::refusals::Refusals;

const REPLY_WAIT_MS_MAX: u64 = 10_000;
/// Longest rest after a reply.
pub const REST_MS_MAX: u64 = 250;
/// A request with a lost packet takes two round trips, in which no peer works. They need no rest, and
/// they replace as much of it.
const RESTFUL_ROUND_TRIPS: u32 = 4;
/// Wait after no peer had the missing blocks. It doubles each time, up to [`RETRY_WAIT_MS_MAX`].
const RETRY_WAIT_MS_MIN: u64 = 100;
const RETRY_WAIT_MS_MAX: u64 = 10_000;

/// Another replica of the chain.
pub trait BlockSource: Send + Sync {
    /// The name under which refusals are logged.
    fn name(&self) -> String;

    /// Of the network, if it is known.
    fn round_trip(&self) -> Option<Duration> {
        None
    }

    /// Its blocks in `within`, from the highest down. It may return only some of them, or none.
    ///
    /// # Errors
    /// One sentence, if the peer does not answer.
    fn blocks(
        &self,
        within: RangeInclusive<BlockHeight>,
    ) -> impl Future<Output = Result<Vec<ArchivedBlock>, String>> + Send;
}

pub struct BackfillContext<S> {
    /// Checks fetched blocks.
    pub rules: Arc<ChainRules>,
    pub reader: Arc<BlockReader>,
    /// Requests for missing blocks.
    pub missing: Arc<MissingBlocks>,
    /// Lists the other replicas.
    pub peers: Box<dyn Fn() -> Vec<S> + Send + Sync>,
    /// Logs forged blocks.
    pub refusals: Arc<Refusals>,
}

/// The backfill of one chain; see the module head.
pub struct Backfill<S> {
    context: BackfillContext<S>,
    packs: Option<Arc<Packs>>,
    metrics: BackfillMetrics,
    /// Every block up to this one is wanted.
    state: Option<Header>,
    /// The heights that have not been searched for gaps yet.
    unsearched: Option<RangeInclusive<BlockHeight>>,
    gaps: Gaps,
    /// Index of the peer to ask next.
    next_peer: usize,
    /// Failed attempts to fill a gap since the last success.
    failures: usize,
    retry_wait_ms: u64,
    /// The blocks for which the peers have lately given all certificates that they have, and when.
    searched: BTreeMap<BlockHeight, Instant>,
}

impl<S: BlockSource> Backfill<S> {
    #[must_use]
    pub fn new(context: BackfillContext<S>) -> Self {
        Self {
            metrics: BackfillMetrics::new(context.rules.chain),
            context,
            packs: None,
            state: None,
            unsearched: None,
            gaps: Gaps::default(),
            next_peer: 0,
            failures: 0,
            retry_wait_ms: RETRY_WAIT_MS_MIN,
            searched: BTreeMap::new(),
        }
    }

    #[must_use]
    pub fn with_packs(self, packs: Option<Arc<Packs>>) -> Self {
        Self { packs, ..self }
    }

    /// Runs until it is dropped.
    ///
    /// # Errors
    /// The first [`StorageFault`] other than damage.
    pub async fn run(mut self) -> Result<(), StorageFault> {
        loop {
            is_damaged(self.take_requests().await)?;
            if let Some(heights) = self.unsearched.take_if(|_| self.gaps.len() < GAPS_MAX) {
                self.search(heights).await?;
            } else if let Some(gap) = self.gaps.pop() {
                if is_damaged(self.fill(gap).await)? {
                    self.gaps.push_last(gap);
                    self.failures += 1;
                }
            } else {
                self.context.missing.tell_complete();
                self.context.missing.wait().await;
            }
            self.metrics.missing(self.gaps.blocks());
            if self.failures > 0 && self.failures >= self.gaps.len() {
                self.failures = 0;
                let wait = Duration::from_millis(self.retry_wait_ms);
                self.retry_wait_ms = (2 * self.retry_wait_ms).min(RETRY_WAIT_MS_MAX);
                self.rest(wait).await;
            }
        }
    }

    /// Takes the new requests.
    async fn take_requests(&mut self) -> Result<(), StorageFault> {
        let MissingRequest { state, demanded, unproved } = self.context.missing.take();
        if let Some(header) = state {
            self.gaps.clear();
            self.unsearched = below(header.height);
            self.state = Some(header);
        }
        if let Some(height) = demanded {
            self.demanded(height).await?;
        }
        if let Some(height) = unproved {
            self.fetch_certificate(height).await?;
        }
        Ok(())
    }

    /// Makes sure that the gap around a height is filled first.
    async fn demanded(&mut self, height: BlockHeight) -> Result<(), StorageFault> {
        if self.gaps.prefer(height) {
            return Ok(());
        }
        if let Some(gap) = self.damaged(height).await? {
            self.gaps.push_first(gap);
            return Ok(());
        }
        let Some(top) = self.state.as_ref().map(|state| state.height) else { return Ok(()) };
        if height > top || height == BlockHeight::new(0) {
            return Ok(());
        }
        let reader = Arc::clone(&self.context.reader);
        // From a block that is here, the search for a gap could read every header up to the top.
        let gap =
            move || if reader.has(height)? { Ok(None) } else { reader.first_gap(height..=top) };
        match blocking(gap).await? {
            Some(run) if *run.start() == height => {
                self.gaps.push_first(Gap { low: height, high: *run.end(), top: None });
                if self.unsearched.is_none() {
                    self.unsearched = below(BlockHeight::new(height.get() - 1));
                }
            }
            // The block has come meanwhile.
            _ => self.context.missing.tell_fetched(height),
        }
        Ok(())
    }

    /// A gap of one block if the block's header is here but the rest is damaged.
    async fn damaged(&self, height: BlockHeight) -> Result<Option<Gap>, StorageFault> {
        let (reader, rules) = (Arc::clone(&self.context.reader), Arc::clone(&self.context.rules));
        let find = move || {
            let Some(header) = if_available(reader.header(height))? else { return Ok(None) };
            let gap = Gap { low: height, high: height, top: Some(rules.hash(&header)) };
            Ok(if_available(reader.stored(height))?.is_none().then_some(gap))
        };
        blocking(|| Downloads::Never.during(find)).await
    }

    async fn fill(&mut self, gap: Gap) -> Result<(), StorageFault> {
        let started = Instant::now();
        let (gap, top) = match gap.top {
            Some(top) => (gap, top),
            None => match self.find_gap_top(gap).await? {
                GapTop::Known(gap, top) => (gap, top),
                GapTop::Filled => return Ok(()),
                GapTop::Unknown => {
                    self.gaps.push_last(gap);
                    self.failures += 1;
                    return Ok(());
                }
            },
        };
        let bounds = match self.adopt(gap.high, top).await? {
            Adoption::Adopted { first, parent } => {
                if let Some(left) = gap.without(gap.high.get() - first.get() + 1, parent) {
                    self.gaps.push_first(left);
                }
                self.context.missing.tell_fetched(first);
                return Ok(());
            }
            Adoption::EndsAt(height) => (gap.low.max(height.next()), None),
            Adoption::OnlyBefore(time) => (gap.low, Some(time)),
            Adoption::Nothing => (gap.low, None),
        };
        let peers = (self.context.peers)();
        for _ in 0..peers.len() {
            let peer = &peers[self.next_peer % peers.len()];
            if let Some(left) = self.ask(peer, gap, bounds, top).await? {
                self.failures = 0;
                self.retry_wait_ms = RETRY_WAIT_MS_MIN;
                if let Some(left) = left {
                    self.gaps.push_first(left);
                }
                let most = Duration::from_millis(REST_MS_MAX);
                let rested = RESTFUL_ROUND_TRIPS * peer.round_trip().unwrap_or_default();
                self.rest(started.elapsed().saturating_sub(rested).min(most)).await;
                return Ok(());
            }
            self.next_peer = (self.next_peer + 1) % peers.len();
        }
        self.gaps.push_last(gap);
        self.failures += 1;
        Ok(())
    }

    async fn adopt(&self, high: BlockHeight, top: Hash) -> Result<Adoption, StorageFault> {
        let (Some(packs), Some(state)) = (self.packs.clone(), self.state.clone()) else {
            return Ok(Adoption::Nothing);
        };
        blocking(move || packs.adopt(&state, (high, top))).await
    }

    /// Narrows a gap to the blocks that are still missing, and finds the hash of its highest
    /// header.
    async fn find_gap_top(&mut self, gap: Gap) -> Result<GapTop, StorageFault> {
        let (reader, state) = (Arc::clone(&self.context.reader), self.state.clone());
        let rules = Arc::clone(&self.context.rules);
        let (run, above) = blocking(move || {
            let Some(run) = reader.first_gap(gap.low..=gap.high)? else { return Ok((None, None)) };
            let above = match state.filter(|state| state.height == *run.end()) {
                Some(state) => Some(rules.hash(&state)),
                None => if_available(reader.header(run.end().next()))?.map(|above| above.parent),
            };
            Ok((Some(run), above))
        })
        .await?;
        let Some(run) = run else { return Ok(GapTop::Filled) };
        if *run.end() < gap.high {
            self.gaps.push_last(Gap { low: run.end().next(), ..gap });
        }
        let narrowed = Gap { low: *run.start(), high: *run.end(), top: above };
        Ok(above.map_or(GapTop::Unknown, |top| GapTop::Known(narrowed, top)))
    }

    /// Asks one peer for the upper end of a gap, down to `lowest` or to the first block before `since`,
    /// and stores the blocks if they are valid.
    /// `None` if the peer gave no valid blocks; else the rest of the gap.
    async fn ask(
        &self,
        peer: &S,
        gap: Gap,
        (lowest, since): (BlockHeight, Option<TimeMs>),
        top: Hash,
    ) -> Result<Option<Option<Gap>>, StorageFault> {
        let most = BLOCKS_PER_REPLY_MAX as u64 - 1;
        let low = lowest.max(BlockHeight::new(gap.high.get().saturating_sub(most)));
        let reply = timeout(Duration::from_millis(REPLY_WAIT_MS_MAX), peer.blocks(low..=gap.high));
        let mut served = match reply.await {
            Ok(Ok(served)) => served,
            Ok(Err(reason)) => {
                tracing::debug!("no blocks from {}: {reason}", peer.name());
                return Ok(None);
            }
            Err(_) => {
                tracing::debug!("no blocks from {} in {REPLY_WAIT_MS_MAX} ms", peer.name());
                return Ok(None);
            }
        };
        if let Some(first_old) = served.iter().position(|it| Some(it.header.time) < since) {
            served.truncate(first_old + 1);
        }
        let Some(parent) = served.last().map(|lowest| lowest.header.parent) else {
            return Ok(None);
        };
        let (count, asked) = (served.len(), gap.high.get() - low.get() + 1);
        if let Err(error) = self.put(served, top, asked).await? {
            self.context.refusals.note(&peer.name(), &error.to_string());
            return Ok(None);
        }
        self.metrics.fetched(count);
        let left = gap.without(count as u64, parent);
        let lowest = left.map_or(gap.low, |left| left.high.next());
        self.context.missing.tell_fetched(lowest);
        Ok(Some(left))
    }

    /// Stores blocks if they belong to the chain.
    async fn put(
        &self,
        served: Vec<ArchivedBlock>,
        top: Hash,
        asked: u64,
    ) -> Result<Result<(), ForgedBlock>, StorageFault> {
        let (rules, reader) = (Arc::clone(&self.context.rules), Arc::clone(&self.context.reader));
        blocking(move || match rules.check(&served, top, asked) {
            Ok(()) => reader.put_fetched(&served).map(Ok),
            Err(error) => Ok(Err(error)),
        })
        .await
    }

    /// Waits for `wait`, or until a request comes.
    async fn rest(&self, wait: Duration) {
        drop(timeout(wait, self.context.missing.wait()).await);
    }
}

/// Whether the hash of a gap's highest header is known.
enum GapTop {
    /// No block of it is missing any more.
    Filled,
    /// The header above it is missing too.
    Unknown,
    /// The gap, and the hash of its highest header.
    Known(Gap, Hash),
}

/// A damaged header is no reason to end: the node's status names it, and its votes are still needed.
fn is_damaged(result: Result<(), StorageFault>) -> Result<bool, StorageFault> {
    let Err(fault @ StorageFault::Corrupt { .. }) = &result else { return result.map(|()| false) };
    tracing::error!("blocks cannot be fetched: {fault}");
    Ok(true)
}

/// A store of old blocks that fails is no reason to end. The gap stays, and is tried again.
fn if_available<T>(read: Result<Option<T>, StorageFault>) -> Result<Option<T>, StorageFault> {
    match read {
        Err(StorageFault::Unavailable(_)) => Ok(None),
        read => read,
    }
}

/// Reads or writes the disk on a blocking thread. While the runtime shuts down, this never
/// returns.
pub async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, StorageFault> + Send + 'static,
) -> Result<T, StorageFault> {
    match spawn_blocking(work).await {
        Ok(result) => result,
        Err(error) => match error.try_into_panic() {
            Ok(panic) => resume_unwind(panic),
            Err(_) => std::future::pending().await,
        },
    }
}

#[cfg(test)]
mod tests;
