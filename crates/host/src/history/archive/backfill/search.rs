//! Searches the archive for gaps, from a state downwards.

use std::ops::RangeInclusive;
use std::sync::Arc;

use tributary_replica::store::StorageFault;
use tributary_types::BlockHeight;

use super::{Backfill, BlockSource, blocking};
use crate::history::archive::gaps::Gap;

/// Blocks that are searched below a state: 13 hours at 90 blocks a second, which takes one thread
/// some seconds. If the lowest one is missing, a disk was lost, and the search goes on below it.
pub const SEARCH_BLOCKS_MAX: u64 = 1 << 22;
/// Blocks that are searched at once.
const WINDOW_BLOCKS: u64 = 1 << 16;

impl<S: BlockSource> Backfill<S> {
    /// Searches the highest part of `heights` for gaps.
    pub(super) async fn search(
        &mut self,
        heights: RangeInclusive<BlockHeight>,
    ) -> Result<(), StorageFault> {
        let (floor, high) = heights.into_inner();
        let low = floor.max(BlockHeight::new(high.get().saturating_sub(WINDOW_BLOCKS - 1)));
        let reader = Arc::clone(&self.context.reader);
        let mut runs = blocking(move || {
            let (mut runs, mut from) = (Vec::new(), low);
            while from <= high {
                let run = match reader.first_gap(from..=high) {
                    Ok(Some(run)) => run,
                    Ok(None) => break,
                    Err(fault @ StorageFault::Corrupt { .. }) => {
                        let chain = reader.chain();
                        tracing::error!(%chain, "cannot tell which blocks from {from} to {high} \
                            are missing: {fault}");
                        break;
                    }
                    Err(fault) => return Err(fault),
                };
                from = run.end().next();
                runs.push(run);
            }
            Ok(runs)
        })
        .await?;
        let lacks_lowest = runs.first().is_some_and(|run| *run.start() == low);
        while let Some(run) = runs.pop() {
            self.gaps.push_last(Gap { low: *run.start(), high: *run.end(), top: None });
        }
        let rest = BlockHeight::new(low.get().saturating_sub(1));
        self.unsearched = match low > floor {
            true => Some(floor..=rest),
            false => below(rest).filter(|_| lacks_lowest),
        };
        if self.unsearched.is_none() && !self.gaps.is_empty() {
            let (chain, blocks) = (self.context.rules.chain, self.gaps.blocks());
            tracing::info!(%chain, blocks, "blocks are missing and will be fetched");
        }
        Ok(())
    }
}

/// The heights to search, from `high` down.
pub(super) fn below(high: BlockHeight) -> Option<RangeInclusive<BlockHeight>> {
    let low = high.get().saturating_sub(SEARCH_BLOCKS_MAX - 1).max(1);
    (high.get() >= low).then(|| BlockHeight::new(low)..=high)
}
