//! A buffer that pages share. Pages that are taken together are encoded into one buffer, because a
//! checkpoint takes tens of megabytes at once. A ledger reuses the buffer for its next checkpoint,
//! since the system must clear new memory first.

use std::mem;
use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;

use super::{Page, PageBytes, PageKey};

/// The allocator itself reuses smaller buffers.
const SPARE_BYTES_MIN: usize = 1 << 20;
/// Larger buffers are freed.
const SPARE_BYTES_MAX: usize = 256 << 20;
/// A buffer is freed if its capacity is more than this many times the requested size. Checkpoints
/// were larger when it was allocated.
const SURPLUS_FACTOR_MAX: usize = 8;

/// The pages that are being encoded into one buffer.
pub(super) struct PageBuffer {
    buffer: ReusedBuffer,
    pages: Vec<(PageKey, Form)>,
}

enum Form {
    Encoded(Range<usize>),
    Shared(PageBytes),
}

impl PageBuffer {
    /// `bytes` is the expected size.
    pub(super) fn new(bytes: usize, spare: &SpareBuffer) -> Self {
        let buffer = ReusedBuffer { bytes: spare.allocate(bytes), spare: spare.clone() };
        Self { buffer, pages: Vec::new() }
    }

    /// Adds a page with the bytes that `encode` appends.
    pub(super) fn put(&mut self, key: PageKey, encode: impl FnOnce(&mut Vec<u8>)) {
        let bytes = &mut self.buffer.bytes;
        let start = bytes.len();
        encode(bytes);
        self.pages.push((key, Form::Encoded(start..bytes.len())));
    }

    /// Adds a page that shares the memory of the ledger.
    pub(super) fn share(&mut self, key: PageKey, page: PageBytes) {
        self.pages.push((key, Form::Shared(page)));
    }

    /// All pages, in the order in which they were added.
    pub(super) fn finish(self) -> Vec<Page> {
        let bytes = Bytes::from_owner(self.buffer);
        let pages = self.pages.into_iter().map(|(key, form)| {
            let bytes = match form {
                Form::Encoded(range) => bytes.slice(range).into(),
                Form::Shared(page) => page,
            };
            Page { key, bytes }
        });
        pages.collect()
    }
}

/// A buffer that becomes the spare one when its last page is dropped.
struct ReusedBuffer {
    bytes: Vec<u8>,
    spare: SpareBuffer,
}

impl AsRef<[u8]> for ReusedBuffer {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for ReusedBuffer {
    fn drop(&mut self) {
        self.spare.keep(mem::take(&mut self.bytes));
    }
}

/// The unused buffer of a ledger, without capacity if there is none. One is enough, because a
/// replica saves one checkpoint at a time. Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct SpareBuffer(Arc<Mutex<Vec<u8>>>);

impl SpareBuffer {
    /// An empty buffer with this capacity: the spare one if its size fits.
    fn allocate(&self, bytes: usize) -> Vec<u8> {
        if bytes < SPARE_BYTES_MIN {
            return Vec::with_capacity(bytes);
        }
        let spare = self.replace(Vec::new());
        if (bytes..=bytes.saturating_mul(SURPLUS_FACTOR_MAX)).contains(&spare.capacity()) {
            return spare;
        }
        drop(spare);
        // The size is an estimate. Capacity that is never written to costs nothing.
        Vec::with_capacity(bytes + bytes / 4)
    }

    fn keep(&self, mut buffer: Vec<u8>) {
        if (SPARE_BYTES_MIN..=SPARE_BYTES_MAX).contains(&buffer.capacity()) {
            buffer.clear();
            drop(self.replace(buffer));
        }
    }

    /// Returns the previous buffer, so that the caller frees it without the lock: that takes a
    /// while. A panic cannot leave the buffer half changed, so poisoning is ignored.
    fn replace(&self, buffer: Vec<u8>) -> Vec<u8> {
        mem::replace(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner), buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_share_a_buffer_and_are_read_separately() {
        let spare = SpareBuffer::default();
        for expected in [0, SPARE_BYTES_MIN, SPARE_BYTES_MIN] {
            let mut page_buffer = PageBuffer::new(expected, &spare);
            let contents: [&[u8]; 4] = [b"first", b"", b"the third", &[7; 100_000]];
            for (number, content) in (0..).zip(contents) {
                let key = PageKey { section: 1, number };
                page_buffer.put(key, |out| out.extend_from_slice(content));
            }
            let pages = page_buffer.finish();
            assert_eq!(pages.iter().map(|page| page.key.number).collect::<Vec<_>>(), [0, 1, 2, 3]);
            for (page, content) in pages.iter().zip(contents) {
                assert_eq!(page.bytes.read(&mut Vec::new()), content);
            }
        }
    }

    #[test]
    fn a_buffer_is_reused_once_its_last_page_is_dropped() {
        let spare = SpareBuffer::default();
        let take = |content: u8| {
            let mut page_buffer = PageBuffer::new(SPARE_BYTES_MIN, &spare);
            for number in 0..2 {
                page_buffer.put(PageKey { section: 1, number }, |out| out.push(content));
            }
            page_buffer.finish()
        };
        let address = |page: &Page| page.bytes.read(&mut Vec::new()).as_ptr();
        let mut pages = take(1);
        let start = address(&pages[0]);
        pages.truncate(1);
        assert_ne!(address(&take(2)[0]), start);
        assert_eq!(pages[0].bytes, vec![1_u8].into());
        drop(pages);
        assert_eq!(address(&take(3)[0]), start);
    }

    #[test]
    fn a_spare_buffer_of_another_size_is_not_used() {
        let capacity = |spare: usize, wanted: usize| {
            let buffer = SpareBuffer::default();
            let mut used = Vec::with_capacity(spare);
            used.push(1);
            buffer.keep(used);
            let allocated = buffer.allocate(wanted);
            assert!(allocated.is_empty());
            allocated.capacity()
        };
        let (small, large) = (SPARE_BYTES_MIN, SPARE_BYTES_MIN * SURPLUS_FACTOR_MAX);
        assert_eq!(capacity(large, small), large);
        assert_eq!(capacity(large + 1, small), small + small / 4);
        assert_eq!(capacity(small, small + 1), small + 1 + small / 4);
        assert_eq!(capacity(small - 1, small), small + small / 4);
        assert_eq!(capacity(small, 0), 0);
        assert_eq!(capacity(SPARE_BYTES_MAX + 1, SPARE_BYTES_MAX), SPARE_BYTES_MAX / 4 * 5);
    }
}
