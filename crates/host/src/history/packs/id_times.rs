//! The times in the ids of each frame. A search for an id downloads only the frames that may have it.
//!
//! A client asks every chain for an id, and all but one would otherwise download the whole id window. The
//! times decide "never executed", so the node makes them itself from verified frames, and keeps them in its
//! index. For an adopted pack it has them once all frames were read, which the marker does.

use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};
use std::sync::Mutex;

use serde::{Deserialize, Serialize};
use tributary_replica::store::StorageFault;
use tributary_storage::PackId;
use tributary_types::{BlockHeight, ChainId, TimeMs};

use super::format::{Frame, FramePlace, Outline};
use super::{Packs, lock};
use crate::history::archive::block::Block;
use crate::history::archive::id_times::IdTimes;

/// The stored form, in the encoding of messages. The order of the fields must stay.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct FrameIds {
    blocks: u64,
    /// Each begins so many milliseconds after the pack's time, and is so long.
    spans: Vec<(i64, u64)>,
}

/// The frames of a pack that were read, by their first and last height.
pub type SeenFrames = Mutex<BTreeMap<(BlockHeight, BlockHeight), FrameIds>>;

impl FrameIds {
    pub fn of(pack: &PackId, frame: &Frame) -> Result<Self, StorageFault> {
        let mut times = IdTimes::NONE;
        for (block, _) in frame {
            times.add_block(&Block::decode_without_attachments(block)?);
        }
        let spans = times.spans().map(|(oldest, newest)| {
            (oldest.get().wrapping_sub(pack.time.get()).cast_signed(), newest.since_ms(oldest))
        });
        Ok(Self { blocks: frame.len() as u64, spans: spans.collect() })
    }

    fn may_hold(&self, pack: &PackId, time: TimeMs) -> bool {
        self.spans.iter().any(|(offset, length)| {
            let oldest = TimeMs::new(pack.time.get().wrapping_add_signed(*offset));
            (oldest..=oldest.plus_ms(*length)).contains(&time)
        })
    }
}

impl Packs {
    /// `frames` are all of a recorded pack.
    pub(super) fn keep_ids(&self, pack: &PackId, frames: &[FrameIds]) -> Result<(), StorageFault> {
        self.index.set_id_times(pack, tributary_wire::encode(&frames))
    }

    /// Takes a frame that was downloaded for a read.
    pub(super) fn note_ids(
        &self,
        (pack, outline): (&PackId, &Outline),
        place: &FramePlace,
        frame: &Frame,
    ) -> Result<(), StorageFault> {
        if !self.index.id_times(pack)?.is_empty() {
            return Ok(());
        }
        let (ids, cache) = (FrameIds::of(pack, frame)?, &self.caches.seen_frames);
        let seen = cache.get(pack).unwrap_or_else(|| cache.put(*pack, SeenFrames::default(), 1));
        let mut seen = lock(&seen);
        seen.insert((place.first, place.last), ids);
        let all = outline.frames.iter().map(|it| seen.get(&(it.first, it.last)).cloned());
        all.collect::<Option<Vec<_>>>().map_or(Ok(()), |all| self.keep_ids(pack, &all))
    }

    /// The frames that overlap `within` and have no id of this time, ascending.
    pub(super) fn frames_without(
        &self,
        chain: ChainId,
        within: Range<BlockHeight>,
        time: TimeMs,
    ) -> Result<Vec<RangeInclusive<BlockHeight>>, StorageFault> {
        let (mut without, mut next) = (Vec::new(), within.start);
        while let Some(pack) =
            self.index.first_from(chain, next)?.filter(|it| it.first < within.end)
        {
            next = pack.last.next();
            let stored = self.index.id_times(&pack)?;
            if stored.is_empty() {
                continue;
            }
            let frames: Vec<FrameIds> = tributary_wire::decode(&stored).map_err(|error| {
                let what = format!("the index of the pack at {} of chain {chain}", pack.last);
                StorageFault::Corrupt { what, reason: error.to_string() }
            })?;
            let mut first = pack.first;
            for frame in frames {
                let last = BlockHeight::new(first.get() + frame.blocks - 1);
                if !frame.may_hold(&pack, time) {
                    without.push(first..=last);
                }
                first = last.next();
            }
        }
        Ok(without)
    }
}
