//! Stores the times in the ids of one chain's blocks, newest first.
//!
//! Those of the blocks that a replica has just executed are in memory. Other blocks are read: an
//! observer's, fetched ones, and those whose times a crash has lost or an earlier release has not
//! stored. New blocks go first, because most searches are for recent payments.

use std::ops::Range;
use std::sync::Arc;

use tributary_replica::store::StorageFault;
use tributary_storage::BlockSpan;
use tributary_types::BlockHeight;

use super::Marks;
use crate::history::archive::block::Block;
use crate::history::archive::blocks::BlockReader;
use crate::history::archive::id_times::IdTimes;
use crate::history::packs::Downloads;

/// A run ends with so many blocks, or once so many outcomes were read for it.
const RUN_BLOCKS_MAX: u64 = 4_096;
const RUN_OUTCOMES_MAX: usize = 32_768;
/// A step ends with so many runs, or with one for which blocks were read.
const STEP_RUNS_MAX: usize = 16;

/// What is left after a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Left {
    Nothing,
    More,
    /// The archive lacks the next block.
    Missing(BlockHeight),
}

/// How a run came about.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    Known,
    Read,
}

pub struct IdTimesWriter {
    marks: Arc<Marks>,
    reader: Arc<BlockReader>,
    /// The last block that was added.
    last: Option<BlockHeight>,
    /// The heights up to `last` that may lack their times, ascending.
    open: Vec<Range<u64>>,
}

impl IdTimesWriter {
    #[must_use]
    pub const fn new(marks: Arc<Marks>, reader: Arc<BlockReader>) -> Self {
        Self { marks, reader, last: None, open: Vec::new() }
    }

    /// Takes on the blocks up to `last`, as far as they are stored.
    ///
    /// # Errors
    /// [`StorageFault`].
    pub fn add(&mut self, last: BlockHeight) -> Result<(), StorageFault> {
        let (store, last) = (&self.marks.store, self.reader.last_stored(last));
        let stored = || store.open().and_then(|()| store.id_times_complete(self.reader.chain()));
        let before = self.last.map_or_else(stored, Ok).map_err(|fault| self.marks.noted(fault))?;
        self.last = Some(before.max(last));
        match self.open.last_mut() {
            _ if last <= before => {}
            Some(newest) if newest.end == before.next().get() => newest.end = last.next().get(),
            _ => self.open.push(before.next().get()..last.next().get()),
        }
        Ok(())
    }

    /// Stores the times of the newest open blocks.
    ///
    /// # Errors
    /// [`StorageFault`]. The step can be repeated.
    pub fn step(&mut self) -> Result<Left, StorageFault> {
        for _ in 0..STEP_RUNS_MAX {
            let Some((open, last)) = self.open.last().cloned().zip(self.last) else { break };
            let (first, source) = Downloads::Never.during(|| self.store_end_of(&open))?;
            if first == open.end {
                return Ok(Left::Missing(BlockHeight::new(first - 1)));
            }
            if first <= open.start && self.open.len() == 1 {
                let written = self.marks.store.set_id_times_complete(self.reader.chain(), last);
                written.map_err(|fault| self.marks.noted(fault))?;
            }
            self.open.pop();
            self.open.extend(Some(open.start..first).filter(|rest| !rest.is_empty()));
            if source == Source::Read {
                break;
            }
        }
        Ok(if self.open.is_empty() { Left::Nothing } else { Left::More })
    }

    /// Forgets what it knows of the store.
    pub(super) fn forget(&mut self) {
        (self.last, self.open) = (None, Vec::new());
    }

    /// Returns the height from which all of `open` have their times. It stops at a missing block.
    fn store_end_of(&self, open: &Range<u64>) -> Result<(u64, Source), StorageFault> {
        let (store, chain) = (&self.marks.store, self.reader.chain());
        let (noted, last) = (|fault| self.marks.noted(fault), BlockHeight::new(open.end - 1));
        let mut first = open.end;
        for _ in 0..RUN_BLOCKS_MAX {
            let run = store.id_times_run(chain, BlockHeight::new(first - 1)).map_err(noted)?;
            let Some(run) = run.filter(|_| first > open.start) else { break };
            first = run.start().get();
        }
        if first < open.end {
            return Ok((first, Source::Known));
        }
        // Packs have no gaps, so the older blocks are in them too.
        let packed = (open.start, Source::Known);
        if self.reader.has_packed_id_times(last)? {
            return Ok(packed);
        }
        let (mut spans, mut outcomes, mut source) = (Vec::new(), 0, Source::Known);
        while first > open.start && open.end - first < RUN_BLOCKS_MAX && outcomes < RUN_OUTCOMES_MAX
        {
            let height = BlockHeight::new(first - 1);
            let times = if let Some(times) = self.reader.noted_ids(height) {
                times
            } else {
                source = Source::Read;
                let stored = match self.reader.stored(height) {
                    Ok(Some(stored)) => stored,
                    // An adopted pack gets its times when it is first downloaded.
                    Err(StorageFault::Unavailable(_)) if height == last => return Ok(packed),
                    Ok(None) | Err(StorageFault::Unavailable(_)) => break,
                    Err(fault) => return Err(fault),
                };
                let block = Block::decode_without_attachments(&stored)?;
                outcomes += block.outcome_count();
                IdTimes::of(&block)
            };
            spans.extend(times.spans().map(|(from, to)| BlockSpan { height, times: from..=to }));
            first -= 1;
        }
        if first < open.end {
            spans.reverse();
            store
                .write_id_times(chain, &(BlockHeight::new(first)..=last), &spans)
                .map_err(noted)?;
        }
        Ok((first, source))
    }
}
