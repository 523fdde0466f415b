//! The compact form of a bucket's entries: 26 bytes each, in chunks that never move. A full chunk
//! never changes, so a checkpoint can share it.
//!
//! ```text
//!  12 bytes  id: 74 random bits, and its time since the bucket's begin (22 bits)
//!   8 bytes  content and outcome code, as in the entry
//!   6 bytes  position: blocks since the bucket's first (26 bits), index (22 bits)
//! ```
//!
//! The version and variant bits are the same in all ids (RFC 9562, section 5.7), so they are left
//! out. The common parts of times and heights are stored once per bucket.

use std::ops::Range;
use std::sync::Arc;

use prefetch_index::prefetch_index;
use tributary_types::{BlockHeight, PaymentId, Position, TimeMs};

use super::entry::Entry;

/// Longest time span of a bucket, in ms: 70 minutes.
pub(super) const SPAN_MS_MAX: u64 = 1 << OFFSET_BITS;
/// Number of entries of a chunk.
pub(super) const CHUNK_ENTRIES: usize = 8_192;
/// The place of an entry is prefetched this many entries before it is written.
const ENTRIES_AHEAD: usize = 8;
const OFFSET_BITS: u32 = 22;
/// Number of random bits of an id: 12 between version and variant, and 62 after them.
const RANDOM_BITS: u32 = 12 + LOW_BITS;
const LOW_BITS: u32 = 62;
const _: () = assert!((OFFSET_BITS + RANDOM_BITS) as usize == 8 * ID_BYTES);

const ID_BYTES: usize = 12;
const CONTENT_BYTES: usize = 8;
const POSITION_BYTES: usize = 6;
const ENTRY_BYTES: usize = ID_BYTES + CONTENT_BYTES + POSITION_BYTES;
/// Bits for an outcome's index in its block. A body has at most 4 MiB, the limit for a log entry.
/// So a block has far fewer than 2^22 outcomes, even if it decides all waiting refunds. Old
/// versions of the rules do not limit the waiting refunds of a chain: there, those of 64 merchants
/// could reach 2^22.
const INDEX_BITS: u32 = 22;
/// Bits for the number of blocks since the bucket's first: a week with a hundred blocks per second.
const BLOCKS_BITS: u32 = 26;
const _: () = assert!((BLOCKS_BITS + INDEX_BITS) as usize == 8 * POSITION_BYTES);

/// An id in its compact form.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PackedId(u128);

/// An entry in its compact form.
type Bytes = [u8; ENTRY_BYTES];

/// The common parts of a bucket's entries.
#[derive(Debug, Clone, Copy)]
struct Base {
    /// The start of the bucket's time span.
    begin: TimeMs,
    /// The height of the first entry's block.
    first_height: BlockHeight,
}

/// Entries in order of arrival.
#[derive(Debug, Clone)]
pub(super) struct Packed {
    base: Base,
    full: Vec<Arc<Vec<Bytes>>>,
    /// The chunk after the full ones.
    last: Vec<Bytes>,
}

/// A full chunk, shared with its bucket.
#[derive(Debug, Clone)]
pub(super) struct FullChunk {
    base: Base,
    entries: Arc<Vec<Bytes>>,
}

impl FullChunk {
    pub(super) fn entries(&self) -> impl Iterator<Item = Entry> {
        self.entries.iter().map(|bytes| self.base.entry(bytes))
    }
}

impl Packed {
    pub(super) const fn new(begin: TimeMs) -> Self {
        let base = Base { begin, first_height: BlockHeight::new(0) };
        Self { base, full: Vec::new(), last: Vec::new() }
    }

    pub(super) const fn len(&self) -> usize {
        self.full.len() * CHUNK_ENTRIES + self.last.len()
    }

    /// The compact form of an id. `None` if its time is outside the time span.
    pub(super) fn pack_id(&self, id: PaymentId) -> Option<PackedId> {
        let offset = id.time().get().checked_sub(self.base.begin.get())?;
        let bits = id.get();
        let low = bits & ((1 << LOW_BITS) - 1);
        let high = bits >> 64 & 0xfff;
        let packed = u128::from(offset) << RANDOM_BITS | high << LOW_BITS | low;
        (offset < SPAN_MS_MAX).then_some(PackedId(packed))
    }

    /// Appends an entry. `id` is the compact form of its id.
    ///
    /// `None` if its block is before the first entry's or at least 2^26 blocks after it, or if its
    /// index in the block is 2^22 or more.
    pub(super) fn push(&mut self, id: PackedId, entry: &Entry) -> Option<()> {
        if self.len() == 0 {
            self.base.first_height = entry.position.height();
        }
        let blocks = entry.position.height().get().checked_sub(self.base.first_height.get())?;
        let index = u64::from(entry.position.index());
        if blocks >> BLOCKS_BITS > 0 || index >> INDEX_BITS > 0 {
            return None;
        }
        let position = blocks << INDEX_BITS | index;
        let mut bytes: Bytes = [0; ENTRY_BYTES];
        let (head, rest) = bytes.split_at_mut(ID_BYTES);
        let (content, place) = rest.split_at_mut(CONTENT_BYTES);
        head.copy_from_slice(&id.0.to_le_bytes()[..ID_BYTES]);
        content.copy_from_slice(&entry.content_and_code.to_le_bytes());
        place.copy_from_slice(&position.to_le_bytes()[..POSITION_BYTES]);
        if self.last.capacity() == 0 {
            self.last.reserve_exact(CHUNK_ENTRIES);
        }
        prefetch_index(&self.last, self.last.len() + ENTRIES_AHEAD);
        self.last.push(bytes);
        if self.last.len() == CHUNK_ENTRIES {
            self.full.push(Arc::new(std::mem::take(&mut self.last)));
        }
        Some(())
    }

    pub(super) fn id(&self, row: usize) -> PackedId {
        id(self.bytes(row))
    }

    pub(super) fn get(&self, row: usize) -> Entry {
        self.base.entry(self.bytes(row))
    }

    pub(super) fn range(&self, rows: Range<usize>) -> impl Iterator<Item = Entry> {
        rows.map(|row| self.get(row))
    }

    /// The chunk with this number, if it is full.
    pub(super) fn full_chunk(&self, number: usize) -> Option<FullChunk> {
        let entries = Arc::clone(self.full.get(number)?);
        Some(FullChunk { base: self.base, entries })
    }

    fn bytes(&self, row: usize) -> &Bytes {
        let (chunk, row) = (row / CHUNK_ENTRIES, row % CHUNK_ENTRIES);
        &self.full.get(chunk).map_or(&self.last, Arc::as_ref)[row]
    }
}

impl Base {
    /// Decodes an entry.
    fn entry(self, bytes: &Bytes) -> Entry {
        let (_, rest) = bytes.split_at(ID_BYTES);
        let (content, place) = rest.split_at(CONTENT_BYTES);
        let (mut content_and_code, mut position) = ([0; 8], [0; 8]);
        content_and_code.copy_from_slice(content);
        position[..POSITION_BYTES].copy_from_slice(place);
        let position = u64::from_le_bytes(position);
        let height = self.first_height.get() + (position >> INDEX_BITS);
        let index = position & ((1 << INDEX_BITS) - 1);
        let index = u32::try_from(index).unwrap_or_default();
        Entry {
            id: self.unpack_id(id(bytes)),
            content_and_code: u64::from_le_bytes(content_and_code),
            position: Position::new(BlockHeight::new(height), index).unwrap_or_default(),
        }
    }

    fn unpack_id(self, PackedId(packed): PackedId) -> PaymentId {
        let offset = u64::try_from(packed >> RANDOM_BITS).unwrap_or_default();
        let high = packed >> LOW_BITS & 0xfff;
        let low = packed & ((1 << LOW_BITS) - 1);
        PaymentId::of_bits(self.begin.plus_ms(offset), high << 64 | low)
    }
}

/// The compact id in an entry.
fn id(bytes: &Bytes) -> PackedId {
    let (id, _) = bytes.split_at(ID_BYTES);
    let mut bytes = [0; 16];
    bytes[..ID_BYTES].copy_from_slice(id);
    PackedId(u128::from_le_bytes(bytes))
}

impl PackedId {
    /// The bits of the id, for hashing.
    pub(super) const fn bits(self) -> u128 {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tributary_types::OutcomeCode;

    const BEGIN: TimeMs = TimeMs::new(1_700_000_000_000);

    fn entry(ms: u64, entropy: [u8; 10], height: u64, index: u32) -> Entry {
        let id = PaymentId::new(BEGIN.plus_ms(ms), entropy);
        let content_and_code = 0x1122_3344_5566_7700 | OutcomeCode::Committed as u64;
        let position = Position::new(BlockHeight::new(height), index).unwrap();
        Entry { id, content_and_code, position }
    }

    fn push(packed: &mut Packed, entry: &Entry) -> Option<()> {
        packed.push(packed.pack_id(entry.id)?, entry)
    }

    #[test]
    fn entries_are_decoded_as_they_were_encoded() {
        let mut packed = Packed::new(BEGIN);
        let mut entries = Vec::new();
        for index in 0..u32::try_from(2 * CHUNK_ENTRIES + 5).unwrap() {
            let random = u128::from(index).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835);
            let entropy = *random.to_le_bytes().first_chunk().unwrap();
            let number = u64::from(index);
            entries.push(entry(number % SPAN_MS_MAX, entropy, 7 + number / 100, index));
        }
        entries.push(entry(SPAN_MS_MAX - 1, [0xff; 10], 7 + (1 << 26) - 1, (1 << 22) - 1));
        entries.push(entry(0, [0; 10], 7, 0));
        for entry in &entries {
            push(&mut packed, entry).unwrap();
        }
        assert!(packed.range(0..packed.len()).eq(entries.iter().copied()));
        for (row, entry) in entries.iter().enumerate() {
            assert_eq!(Some(packed.id(row)), packed.pack_id(entry.id));
        }
    }

    #[test]
    fn entries_that_do_not_fit_the_bucket_are_refused() {
        let mut packed = Packed::new(BEGIN);
        push(&mut packed, &entry(0, [1; 10], 7, 0)).unwrap();
        assert_eq!(push(&mut packed, &entry(SPAN_MS_MAX, [1; 10], 7, 0)), None);
        assert_eq!(push(&mut packed, &entry(1, [1; 10], 6, 0)), None);
        assert_eq!(push(&mut packed, &entry(1, [1; 10], 7 + (1 << 26), 0)), None);
        assert_eq!(push(&mut packed, &entry(1, [1; 10], 7, 1 << 22)), None);
        let early =
            Entry { id: PaymentId::new(TimeMs::new(5), [1; 10]), ..entry(0, [1; 10], 7, 0) };
        assert_eq!(push(&mut packed, &early), None);
        assert_eq!(packed.len(), 1);
    }
}
