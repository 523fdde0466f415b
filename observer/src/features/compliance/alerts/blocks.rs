//! The executed blocks of all chains as one stream, in the order of their times.
//!
//! After a start it first repeats the blocks of one window before the saved progress. New blocks wait for
//! that, and for chains that are still catching up, so that a pattern's payments meet in the window.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use tributary_alerts::{Progress, Rules, Side};
use tributary_client::{ChainStatus, Payment};
use tributary_host::observer::Observed;
use tributary_types::{BlockHeight, ChainId, Hash, TimeMs};
use tributary_warehouse::{Completed, completed_payments};

pub(super) struct Block {
    pub(super) chain: ChainId,
    pub(super) height: BlockHeight,
    pub(super) time: TimeMs,
    /// An exchange is two of them, each with the side for which it counts.
    pub(super) payments: Vec<(Payment, Option<Side>)>,
    /// Its alerts have not been raised before.
    pub(super) is_new: bool,
}

pub(super) struct Blocks<'a> {
    observed: &'a Observed,
    cluster: Hash,
    /// As of the start.
    saved: BTreeMap<ChainId, BlockHeight>,
    since: TimeMs,
    repeated_since: TimeMs,
    chains: BTreeMap<ChainId, Chain>,
    /// A chain that is catching up can still bring blocks from this time on.
    horizon: Option<TimeMs>,
}

#[derive(Default)]
struct Chain {
    /// The last block that was taken or skipped.
    done: u64,
    head: u64,
    next: Option<Block>,
    /// It has an alarm, or was cancelled.
    has_ended: bool,
}

impl<'a> Blocks<'a> {
    pub(super) fn new(
        observed: &'a Observed,
        cluster: Hash,
        progress: &Progress,
        rules: &Rules,
    ) -> Self {
        Self {
            observed,
            cluster,
            saved: progress.heights.clone(),
            since: progress.since,
            repeated_since: progress.refill_since(rules),
            chains: BTreeMap::new(),
            horizon: None,
        }
    }

    /// Learns how far the observer has come.
    pub(super) fn refresh(&mut self) {
        self.horizon = None;
        let genesis = self.observed.genesis();
        for (id, status) in self.observed.status().chains {
            let chain = self.chains.entry(id).or_default();
            let is_cancelled =
                genesis.added_chain(id).is_some_and(|it| it.status == ChainStatus::Cancelled);
            chain.has_ended = status.alarm.is_some() || is_cancelled;
            // A chain without a head is starting, or has an alarm. The observer reports that itself.
            let Ok(head) = self.observed.head(id) else {
                chain.head = chain.done;
                continue;
            };
            chain.head = head.header.height.get();
            if status.lag > 0 && !is_cancelled {
                self.horizon =
                    Some(self.horizon.map_or(head.header.time, |it| it.min(head.header.time)));
            }
        }
    }

    /// The next block. It stays the next one until it is [taken](Blocks::take).
    pub(super) fn peek(&mut self) -> Result<Option<&Block>> {
        let lacking = self.chains.iter().filter(|(_, it)| it.next.is_none() && it.done < it.head);
        for (id, done, head) in Vec::from_iter(lacking.map(|(id, it)| (*id, it.done, it.head))) {
            let (done, next) = self.read_next(id, done, head)?;
            let chain = self.chains.entry(id).or_default();
            (chain.done, chain.next) = (done, next);
        }
        let has_repeated = self.saved.iter().all(|(id, height)| {
            self.chains
                .get(id)
                .map_or(height.get() == 0, |it| it.has_ended || it.done >= height.get())
        });
        let waiting = self.chains.values().filter_map(|it| it.next.as_ref());
        let first = waiting.min_by_key(|it| (it.is_new, it.time));
        Ok(first.filter(|it| {
            !it.is_new || has_repeated && self.horizon.is_none_or(|end| it.time <= end)
        }))
    }

    pub(super) fn take(&mut self, chain: ChainId) {
        let chain = self.chains.entry(chain).or_default();
        chain.done = chain.next.take().map_or(chain.done, |it| it.height.get());
    }

    /// All blocks up to these have raised their alerts.
    pub(super) fn heights(&self) -> BTreeMap<ChainId, BlockHeight> {
        let mut heights = self.saved.clone();
        for (id, chain) in &self.chains {
            let height = heights.entry(*id).or_default();
            *height = BlockHeight::new(chain.done).max(*height);
        }
        heights
    }

    /// Executed blocks that have not been taken.
    pub(super) fn lag(&self) -> u64 {
        self.chains.values().map(|it| it.head.saturating_sub(it.done)).sum()
    }

    /// Also returns the height before that block.
    fn read_next(&self, chain: ChainId, done: u64, head: u64) -> Result<(u64, Option<Block>)> {
        if done > 0
            && let Some(block) = self.read(chain, done + 1)?
        {
            return Ok((done, Some(block)));
        }
        // It searches back from the head, because the oldest blocks may have left the disk.
        let (mut old, mut needed, mut step) = (done, (head + 1, None), 1);
        while old + 1 < needed.0 {
            let height = needed.0 - step.min((needed.0 - old) / 2);
            match self.read(chain, height)? {
                None => old = height,
                block => (needed, step) = ((height, block), step.saturating_mul(2)),
            }
        }
        Ok((old, needed.1))
    }

    /// `None` for a block that is too old to matter.
    fn read(&self, chain: ChainId, height: u64) -> Result<Option<Block>> {
        let height = BlockHeight::new(height);
        let block = self.observed.block(chain, height)?;
        let (time, is_new) =
            (block.header.time, self.saved.get(&chain).is_none_or(|it| *it < height));
        if time < self.since || !is_new && time < self.repeated_since {
            return Ok(None);
        }
        let completed =
            completed_payments((&block.header, &block.body, &block.outcomes), &self.cluster)
                .with_context(|| {
                    format!("block {height} of chain {chain} has other outcomes than its body")
                })?;
        Ok(Some(Block { chain, height, time, payments: with_sides(completed), is_new }))
    }
}

/// For [`Block::payments`].
pub(super) fn with_sides(completed: Vec<Completed>) -> Vec<(Payment, Option<Side>)> {
    let mut payments = Vec::with_capacity(completed.len());
    for it in completed {
        match it {
            Completed::Payment(payment) => payments.push((payment, None)),
            Completed::Exchange { sent, received } => {
                payments.extend([(sent, Some(Side::Sent)), (received, Some(Side::Received))]);
            }
        }
    }
    payments
}
