//! The archive with the packs under it. The disk answers if it can, and otherwise the store.
//!
//! A pack is recorded before its blocks are removed. So a read that looks at the disk first and at the
//! index afterwards finds each block, whatever is removed meanwhile.

use std::ops::{Range, RangeInclusive};
use std::sync::Arc;
use std::time::Instant;

use tributary_chain::certificate::DESCENDANTS_MAX;
use tributary_chain::{Certificate, Header};
use tributary_replica::store::{BlockStore, StorageFault, StoredBlock};
use tributary_storage::PackId;
use tributary_types::{BlockHeight, ChainId, TimeMs};

use super::format::{self, Frame, FramePlace};
use super::{HOUR_MS, Packs, PacksError};

/// So that tiny frames do not make the cache's list long.
const FRAME_WEIGHT_MIN: u64 = 64 << 10;

impl Packs {
    /// The first frame of a pack that `is_wanted`. It must hold for the last one.
    fn frame(
        &self,
        pack: &PackId,
        is_wanted: impl Fn(&FramePlace) -> bool,
    ) -> Result<Arc<Frame>, StorageFault> {
        self.load_frame(pack, is_wanted).map_err(|error| {
            if !matches!(error, PacksError::NotDownloaded) {
                // The pack may have been uploaded again, with other certificates and so other offsets.
                self.caches.outlines.remove(pack);
            }
            self.failed_read(error)
        })
    }

    fn load_frame(
        &self,
        pack: &PackId,
        is_wanted: impl Fn(&FramePlace) -> bool,
    ) -> Result<Arc<Frame>, PacksError> {
        let (reader, caches) = (self.reader(pack, &self.remote), &self.caches);
        let outline = match caches.outlines.get(pack) {
            Some(outline) => outline,
            None => caches.outlines.put(*pack, reader.outline()?, 1),
        };
        let place = outline.frames.iter().find(|place| is_wanted(place));
        let place = place.ok_or_else(|| reader.damaged("it lacks a frame"))?;
        let key = (pack.hash, place.last);
        if let Some(frame) = caches.frames.get(&key).filter(|it| first_of(it) == Some(place.first))
        {
            return Ok(frame);
        }
        let frame = reader.frame(place)?;
        self.note_ids((pack, &outline), place, &frame)?;
        if let Some(seconds) = self.read_outage.ends(Instant::now()) {
            tracing::info!("old blocks are read again after {seconds} s");
        }
        let weight: u64 = frame.iter().map(|(block, _)| format::weight(block)).sum();
        Ok(caches.frames.put(key, frame, weight.max(FRAME_WEIGHT_MIN)))
    }

    fn failed_read(&self, error: PacksError) -> StorageFault {
        self.note_failure("read", &error);
        error.into()
    }

    fn packed_block(
        &self,
        chain: ChainId,
        height: BlockHeight,
    ) -> Result<Option<StoredBlock>, StorageFault> {
        let Some(pack) = self.index.containing(chain, height)? else { return Ok(None) };
        let frame = self.frame(&pack, |place| place.last >= height)?;
        let index = frame.partition_point(|(block, _)| block.header.height < height);
        Ok(frame.get(index).map(|(block, _)| block.clone()))
    }

    fn is_on_disk(&self, chain: ChainId, height: BlockHeight) -> Result<bool, StorageFault> {
        Ok(self.local.header(chain, height)?.is_some())
    }
}

impl BlockStore for Packs {
    fn put_blocks(&self, blocks: &[StoredBlock]) -> Result<(), StorageFault> {
        self.local.put_blocks(blocks)
    }

    fn put_certificate(
        &self,
        header: &Header,
        certificate: &Certificate,
    ) -> Result<(), StorageFault> {
        self.local.put_certificate(header, certificate)
    }

    fn block(
        &self,
        chain: ChainId,
        height: BlockHeight,
    ) -> Result<Option<StoredBlock>, StorageFault> {
        match self.local.block(chain, height) {
            Ok(None) => self.packed_block(chain, height),
            // It was removed during the read.
            Err(StorageFault::Corrupt { .. }) if !self.is_on_disk(chain, height)? => {
                self.packed_block(chain, height)
            }
            found => found,
        }
    }

    fn header(&self, chain: ChainId, height: BlockHeight) -> Result<Option<Header>, StorageFault> {
        match self.local.header(chain, height)? {
            None => Ok(self.packed_block(chain, height)?.map(|block| block.header)),
            found => Ok(found),
        }
    }

    /// Packs are searched only as far as a proof can reach.
    fn certificate_from(
        &self,
        chain: ChainId,
        height: BlockHeight,
    ) -> Result<Option<(Header, Certificate)>, StorageFault> {
        let local = self.local.certificate_from(chain, height)?;
        let reach = BlockHeight::new(height.get().saturating_add(DESCENDANTS_MAX as u64 + 1));
        let end = local.as_ref().map_or(reach, |(header, _)| header.height.min(reach));
        let mut next = height;
        while next < end
            && let Some(pack) = self.index.first_from(chain, next)?.filter(|it| it.first < end)
        {
            next = next.max(pack.first);
            if self.is_on_disk(chain, next)? {
                next = next.next();
                continue;
            }
            let frame = self.frame(&pack, |place| place.last >= next)?;
            for (StoredBlock { header, .. }, certificate) in frame.iter() {
                if let Some(certificate) = certificate
                    && (next..end).contains(&header.height)
                {
                    let checked =
                        self.reader(&pack, &self.remote).check_certificate(header, certificate);
                    checked.map_err(|error| self.failed_read(error))?;
                    return Ok(Some((header.clone(), certificate.clone())));
                }
            }
            next = frame.last().map_or(pack.last, |(block, _)| block.header.height).next();
        }
        Ok(local)
    }

    /// The newest certificate is never removed.
    fn last_certificate(
        &self,
        chain: ChainId,
    ) -> Result<Option<(Header, Certificate)>, StorageFault> {
        self.local.last_certificate(chain)
    }

    /// It downloads at most one head and one frame. A whole hour needs none, because it begins a pack.
    fn first_height_from(
        &self,
        chain: ChainId,
        time: TimeMs,
        last: BlockHeight,
    ) -> Result<Option<BlockHeight>, StorageFault> {
        let local = self.local.first_height_from(chain, time, last)?;
        let below = local.map_or(last, |height| BlockHeight::new(height.get().saturating_sub(1)));
        if self.local.header(chain, below)?.is_some_and(|header| header.time < time) {
            return Ok(local);
        }
        let pack = self.index.first_from_time(chain, time)?.filter(|pack| pack.first <= below);
        let Some(pack) = pack else { return Ok(local) };
        if time.get() <= pack.time.get() / HOUR_MS * HOUR_MS {
            return Ok(Some(pack.first));
        }
        let frame = self.frame(&pack, |place| place.time >= time)?;
        let packed =
            frame.iter().map(|(block, _)| &block.header).find(|header| header.time >= time);
        Ok(packed.map(|header| header.height).filter(|height| *height <= below).or(local))
    }

    fn first_gap(
        &self,
        chain: ChainId,
        within: RangeInclusive<BlockHeight>,
    ) -> Result<Option<RangeInclusive<BlockHeight>>, StorageFault> {
        let (start, end) = within.into_inner();
        let mut next = start.max(self.index.packed(chain)?.next());
        while next <= end
            && let Some(gap) = self.local.first_gap(chain, next..=end)?
        {
            let (low, high) = gap.into_inner();
            match self.index.first_from(chain, low)? {
                Some(pack) if pack.first <= low => next = pack.last.next(),
                Some(pack) => {
                    return Ok(Some(low..=high.min(BlockHeight::new(pack.first.get() - 1))));
                }
                None => return Ok(Some(low..=high)),
            }
        }
        Ok(None)
    }

    fn runs_without_id(
        &self,
        chain: ChainId,
        within: Range<BlockHeight>,
        time: TimeMs,
    ) -> Result<Vec<RangeInclusive<BlockHeight>>, StorageFault> {
        self.frames_without(chain, within, time)
    }
}

fn first_of(frame: &Frame) -> Option<BlockHeight> {
    frame.first().map(|(block, _)| block.header.height)
}
