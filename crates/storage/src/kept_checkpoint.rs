//! A checkpoint that stays readable after later ones, as a snapshot for other replicas.
//!
//! It is read as one stream: the canonical encodings of its pages, in the order in which they lie on
//! the disk. Its files are removed by the first `save` after it is dropped.

use std::collections::BTreeSet;

use tributary_ledger::Page;
use tributary_replica::store::StorageFault;
use tributary_types::ChainId;
use tributary_types::codec::{Decode as _, Encode as _};

use crate::page_files::PageFiles;
use crate::page_table::{PagePlace, Segment};

/// See the module head.
#[derive(Debug)]
pub struct KeptCheckpoint {
    chain: ChainId,
    files: PageFiles,
    /// Each page with the offset in the stream at which it begins.
    pages: Vec<(u64, PagePlace)>,
    bytes: u64,
}

impl KeptCheckpoint {
    pub(crate) fn new(chain: ChainId, files: PageFiles, places: Vec<PagePlace>) -> Self {
        let (mut pages, mut bytes) = (Vec::with_capacity(places.len()), 0);
        for place in places {
            pages.push((bytes, place));
            bytes += Page::BYTES_MIN as u64 + u64::from(place.length);
        }
        Self { chain, files, pages, bytes }
    }

    /// The length of the stream.
    #[must_use]
    pub const fn bytes(&self) -> u64 {
        self.bytes
    }

    /// `length` bytes of the stream from `offset` on, or fewer at its end.
    ///
    /// # Errors
    /// [`StorageFault`], also for a page whose checksum is wrong.
    pub fn read(&self, offset: u64, length: usize) -> Result<Vec<u8>, StorageFault> {
        if offset >= self.bytes {
            return Ok(Vec::new());
        }
        let first = self.pages.partition_point(|(begin, _)| *begin <= offset) - 1;
        let end = offset.saturating_add(length as u64);
        let wanted = self.pages[first..].iter().take_while(|(begin, _)| *begin < end);
        let mut stream = Vec::new();
        self.files.read_each(self.chain, wanted.map(|(_, place)| *place), |page| {
            page.encode(&mut stream);
        })?;
        let before = usize::try_from(offset - self.pages[first].0).unwrap_or(usize::MAX);
        stream.drain(..before.min(stream.len()));
        stream.truncate(length);
        Ok(stream)
    }

    /// The files that it needs of this chain.
    pub(crate) fn segments(&self, chain: ChainId) -> BTreeSet<Segment> {
        let pages = self.pages.iter().filter(|_| self.chain == chain);
        pages.map(|(_, place)| place.segment()).collect()
    }
}
