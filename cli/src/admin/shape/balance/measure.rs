//! Measures the load of a user chain, and of its slots, from the blocks of a past period.
//!
//! The totals come from the blocks, and the nodes' counts of payments by slot divide them. Releases up to
//! 0.3 do not count, so there the events of the reader's own institution are counted here.

use std::collections::BTreeMap;
use std::ops::Range;

use anyhow::{Context, Result};
use tributary_client::{
    BlockHeight, BlockView, BlocksFrom, ChainId, Client, PAGE_BLOCKS_MAX, Position, Slot,
    SlotCounts, TimeMs, WantedRows,
};
use tributary_routing::RouteTable;

use super::plan::Load;
use crate::commands::if_known;

/// A period's blocks are cut into this many parts, and one page of blocks is read from each.
const PARTS_MAX: u64 = 32;
/// Pages of events for one chain. Its parts share them evenly.
const EVENT_PAGES_MAX: u64 = 64;
const EVENTS_PER_PAGE: u32 = 1_000;
/// If the events explain less of a chain's load, they do not tell which slots have it.
pub const SEEN_SHARE_MIN: f64 = 0.6;

/// What one chain has executed. A sample is scaled to the whole period.
#[derive(Debug, Default)]
pub struct Measurement {
    pub outcomes: f64,
    /// The outcomes that were counted as events. `None` stands for payments without a customer.
    seen: BTreeMap<Option<Slot>, f64>,
    pub events_read: usize,
    pub is_sample: bool,
}

impl Measurement {
    pub fn seen_share(&self) -> f64 {
        let seen = self.seen.values().fold(0.0, |sum, it| sum + it);
        if self.outcomes > 0.0 { seen / self.outcomes } else { 1.0 }
    }

    pub fn tells_slots(&self) -> bool {
        self.seen_share() >= SEEN_SHARE_MIN
    }

    /// The unseen outcomes count as divided like the seen ones, unless too few are seen.
    pub fn add_to(&self, load: &mut Load, chain: ChainId, seconds: f64) {
        let fixed = load.fixed.entry(chain).or_default();
        if !self.tells_slots() {
            *fixed += self.outcomes / seconds;
            return;
        }
        let scale = 1.0 / self.seen_share() / seconds;
        for (slot, outcomes) in &self.seen {
            match slot {
                Some(slot) => load.of_slots[usize::from(slot.get())] += outcomes * scale,
                None => *fixed += outcomes * scale,
            }
        }
    }

    /// Adds a part of `length` blocks, of which `blocks` are the first.
    fn add_part(
        &mut self,
        length: u64,
        blocks: &[BlockView],
        events: &SlotCounts,
        owns: impl Fn(Slot) -> bool,
    ) {
        let count = |blocks: &[BlockView]| blocks.iter().map(|it| it.outcomes).sum::<u64>();
        let whole = blocks.partition_point(|it| it.header.height < events.end.height());
        let searched = count(&blocks[..whole]) + u64::from(events.end.index());
        let outcomes = count(blocks) as f64 * length as f64 / blocks.len() as f64;
        let scaled = |number: u32| f64::from(number) * outcomes / searched.max(1) as f64;
        for (slot, &number) in &events.counts {
            *self.seen.entry(*slot).or_default() += scaled(number);
            self.events_read += number as usize;
        }
        for (group, &number) in &events.groups {
            let first = group.saturating_mul(SlotCounts::GROUP_SLOTS);
            let all = (first..first.saturating_add(SlotCounts::GROUP_SLOTS)).filter_map(Slot::new);
            let (own, moved): (Vec<_>, Vec<_>) = all.partition(|it| owns(*it));
            let slots = if own.is_empty() { moved } else { own };
            for slot in &slots {
                *self.seen.entry(Some(*slot)).or_default() += scaled(number) / slots.len() as f64;
            }
            self.events_read += number as usize;
        }
        self.outcomes += outcomes;
        self.is_sample |= (blocks.len() as u64) < length || searched < count(blocks);
    }
}

/// From this block time to the newest block.
pub async fn measure(
    client: &Client,
    table: &RouteTable,
    chain: ChainId,
    since: TimeMs,
) -> Result<Measurement> {
    let read = |from, limit| client.admin().blocks(chain, from, WantedRows::None, limit);
    let (first, mut measurement) =
        (read(BlocksFrom::Time(since), 1).await?, Measurement::default());
    let Some(oldest) = first.value.first() else { return Ok(measurement) };
    let parts = parts(oldest.header.height.get()..first.height.get() + 1);
    let pages = EVENT_PAGES_MAX / parts.len().max(1) as u64;
    for part in parts {
        let (start, length) = (BlockHeight::new(part.start), part.end - part.start);
        let limit = u32::try_from(length).unwrap_or(u32::MAX).min(PAGE_BLOCKS_MAX);
        let blocks = read(BlocksFrom::Height(start), limit).await?.value;
        let last = blocks.last().with_context(|| format!("block {start} is missing"))?;
        let events = count_events(client, chain, start..last.header.height.next(), pages).await?;
        measurement.add_part(length, &blocks, &events, |it| table.owns(chain, it));
    }
    Ok(measurement)
}

fn parts(heights: Range<u64>) -> Vec<Range<u64>> {
    let length = heights.end.saturating_sub(heights.start);
    let count = length.min(PARTS_MAX);
    let start = |part| heights.start + length * part / count;
    (0..count).map(|part| start(part)..start(part + 1)).collect()
}

async fn count_events(
    client: &Client,
    chain: ChainId,
    heights: Range<BlockHeight>,
    pages: u64,
) -> Result<SlotCounts> {
    if let Some(counts) = if_known(client.admin().slot_counts(chain, heights.clone()).await)? {
        return Ok(counts);
    }
    let start_of = |height| Position::new(height, 0).context("the height is too large");
    let end = start_of(heights.end)?;
    let mut events = SlotCounts::empty(start_of(heights.start)?);
    for _ in 0..pages {
        let page = client.admin().events_at(chain, events.end, EVENTS_PER_PAGE).await?;
        for entry in page.entries.iter().take_while(|entry| entry.position < end) {
            events.add(&entry.payment);
        }
        events.end = page.next.min(end);
        if events.end == end {
            break;
        }
    }
    Ok(events)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parts_have_each_block_once() {
        for length in [0, 1, 31, 32, 33, 1_000] {
            let parts = parts(7..7 + length);
            assert_eq!(parts.len() as u64, length.min(PARTS_MAX));
            assert!(parts.into_iter().flatten().eq(7..7 + length));
        }
    }

    #[test]
    fn unseen_outcomes_follow_the_seen_ones_unless_too_few_are_seen() {
        let (chain, slot) = (ChainId::new(1), Slot::new(5));
        let divided = |outcomes| {
            let seen = BTreeMap::from([(slot, 60.0), (None, 20.0)]);
            let mut load = Load::none();
            Measurement { outcomes, seen, ..Measurement::default() }.add_to(&mut load, chain, 10.0);
            (load.of_slots[5], load.fixed[&chain])
        };
        assert_eq!([80.0, 100.0, 200.0].map(divided), [(6.0, 2.0), (7.5, 2.5), (0.0, 20.0)]);
    }
}
