//! Checkpoint pages of the id window. A page is a slice of a bucket, with the bucket's number.
//!
//! The page of a full chunk shares its memory and is encoded when it is written. So the chain's
//! thread does not wait for memory that only the page needs.

use tributary_types::codec::{Decode, Encode, Reader, decode_list, encode_count};

use super::bucket::Bucket;
use super::entry::Entry;
use super::packed::{CHUNK_ENTRIES, FullChunk, SPAN_MS_MAX};
use super::{BUCKETS, IdWindow};
use crate::collections::table::SLOTS_AHEAD;
use crate::limits::ID_WINDOW_MS_MAX;
use crate::state::page::PageBytes;
use crate::state::parts::{InvalidPage, Pages, Part};
use crate::state::roots::Root;

/// Number of entries of a page: one chunk.
const PAGE_ENTRIES: usize = CHUNK_ENTRIES;
/// Number of low bits of a page number that count the pages of a bucket. The higher bits are the
/// bucket's number modulo [`PAGE_BUCKETS`].
const PAGE_BITS: u32 = 23;
const PAGE_BUCKETS: u64 = 1 << (u32::BITS - PAGE_BITS);
const LONGEST_BUCKETS: u64 = 2 * ID_WINDOW_MS_MAX / SPAN_MS_MAX;
const _: () = assert!(PAGE_BUCKETS > BUCKETS + 2, "live buckets have different page numbers");
const _: () = assert!(PAGE_BUCKETS > LONGEST_BUCKETS + 3, "also in the longest window");

impl Part for IdWindow {
    fn commit(&mut self, root: &mut Root) {
        root.parts.id_window = self.update_hash();
    }

    fn pages(&self) -> Vec<u32> {
        self.buckets.iter().flat_map(|(number, bucket)| numbers(*number, bucket)).collect()
    }

    fn take_dirty_pages(&mut self) -> Vec<u32> {
        let mut dirty = std::mem::take(&mut self.gone_pages);
        for (number, bucket) in &mut self.buckets {
            if let Some(first) = bucket.take_unsaved() {
                let pages = page_of(first)..page_count(bucket);
                dirty.extend(pages.map(|page| page_number(*number, page)));
            }
        }
        dirty.into_iter().collect()
    }

    /// The page, if its chunk is full.
    fn shared_page(&self, page: u32) -> Option<PageBytes> {
        let (bucket, slice) = self.slice(page)?;
        let chunk = self.buckets.get(&bucket)?.entries.full_chunk(slice)?;
        Some(PageBytes::of_ids(IdPage { bucket, chunk }))
    }

    /// Appends the canonical bytes of a page whose chunk is not full. Appends nothing if the page
    /// does not exist.
    fn encode_page(&self, page: u32, out: &mut Vec<u8>) {
        let Some((number, slice)) = self.slice(page) else { return };
        let entries = &self.buckets[&number].entries;
        let rows = slice * PAGE_ENTRIES..entries.len();
        if !rows.is_empty() {
            encode_page(number, rows.len(), entries.range(rows), out);
        }
    }

    fn restore(&mut self, pages: Pages<'_>) -> Result<(), InvalidPage> {
        for pages in pages.chunk_by(|(a, _), (b, _)| a >> PAGE_BITS == b >> PAGE_BITS) {
            let ids = pages.iter().map(|(_, bytes)| bytes.len() / Entry::BYTES_MIN).sum();
            for (number, bytes) in pages {
                self.restore_page(*number, bytes, ids).map_err(|reason| (*number, reason))?;
            }
        }
        self.buckets.values_mut().for_each(Bucket::restored);
        self.stale = true;
        Ok(())
    }

    /// Whether every digest matches its entries.
    fn is_consistent(&self) -> bool {
        self.buckets.values().all(|bucket| bucket.rebuilt_digest() == bucket.digest)
    }
}

impl IdWindow {
    /// The bucket of a page, and the number of its slice.
    fn slice(&self, page: u32) -> Option<(u64, usize)> {
        let residue = u64::from(page >> PAGE_BITS);
        let number = self.buckets.keys().find(|number| *number % PAGE_BUCKETS == residue)?;
        Some((*number, (page & ((1 << PAGE_BITS) - 1)) as usize))
    }

    /// Adds the entries of a page. The pages of a bucket must come in order, and have `ids` in all.
    fn restore_page(&mut self, page: u32, bytes: &[u8], ids: usize) -> Result<(), String> {
        let mut reader = Reader::new(bytes);
        let decoded = u64::decode(&mut reader).and_then(|number| {
            let entries: Vec<Entry> = decode_list(&mut reader, "ids", PAGE_ENTRIES)?;
            Ok((number, entries))
        });
        let (number, entries) = decoded.map_err(|error| error.to_string())?;
        reader.finish().map_err(|error| error.to_string())?;
        let begin = self.begin_of(number);
        let new = || Bucket::new(begin, ids + ids / 8, self.index_key);
        let bucket = self.buckets.entry(number).or_insert_with(new);
        if page_number(number, page_of(bucket.entries.len())) != page
            || !bucket.entries.len().is_multiple_of(PAGE_ENTRIES)
        {
            return Err(format!("the page is not the next one of bucket {number}"));
        }
        let pushed = entries.iter().enumerate().try_for_each(|(at, entry)| {
            entries.get(at + SLOTS_AHEAD).inspect(|later| bucket.prefetch(later.id));
            bucket.push(entry)
        });
        pushed.ok_or_else(|| {
            format!("an id does not fit the time span or block order of bucket {number}")
        })
    }
}

/// The page of a full chunk.
#[derive(Debug, Clone)]
pub(crate) struct IdPage {
    bucket: u64,
    chunk: FullChunk,
}

impl IdPage {
    /// The size of the page. All full pages have the same size.
    pub(crate) const BYTES: usize = page_bytes(PAGE_ENTRIES);

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        encode_page(self.bucket, PAGE_ENTRIES, self.chunk.entries(), out);
    }
}

/// Appends a page with `count` entries of a bucket.
fn encode_page(bucket: u64, count: usize, entries: impl Iterator<Item = Entry>, out: &mut Vec<u8>) {
    out.reserve(page_bytes(count));
    bucket.encode(out);
    encode_count(count, out);
    entries.for_each(|entry| entry.encode(out));
}

/// The size of a page with this many entries.
const fn page_bytes(entries: usize) -> usize {
    u64::BYTES_MIN + u32::BYTES_MIN + entries * Entry::BYTES_MIN
}

pub(super) fn numbers(number: u64, bucket: &Bucket) -> impl Iterator<Item = u32> + use<> {
    (0..page_count(bucket)).map(move |page| page_number(number, page))
}

fn page_count(bucket: &Bucket) -> u32 {
    page_of(bucket.entries.len() + PAGE_ENTRIES - 1)
}

fn page_of(entry: usize) -> u32 {
    u32::try_from(entry / PAGE_ENTRIES).expect("a bucket has the ids of a few seconds")
}

fn page_number(bucket: u64, page: u32) -> u32 {
    let residue = u32::try_from(bucket % PAGE_BUCKETS).expect("the modulus is below 2^32");
    residue << PAGE_BITS | page
}
