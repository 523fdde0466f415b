//! Collects the pages of a streamed snapshot. The stream is their canonical encodings, one after the
//! other, and it may be cut into parts anywhere.

use tributary_ledger::page::PAGE_BYTES_MAX;
use tributary_ledger::{Page, PageKey};
use tributary_types::codec::{Decode, DecodeError, Reader};

/// Most pages of one stream: about eight times those of the largest table of accounts.
const STREAM_PAGES_MAX: usize = 1 << 24;

/// The pages that have come so far.
#[derive(Debug, Default)]
pub struct ReceivedPages {
    pages: Vec<Page>,
    /// The beginning of the next page.
    partial: Vec<u8>,
    offset: u64,
    total_bytes: Option<u64>,
}

impl ReceivedPages {
    /// The number of bytes so far. The next part must begin here.
    #[must_use]
    pub const fn offset(&self) -> u64 {
        self.offset
    }

    /// The sender states the length of the stream. No later part may go beyond it.
    ///
    /// # Errors
    /// It is above `bytes_max`, or the sender has stated another one before.
    pub fn expect_bytes(&mut self, total_bytes: u64, bytes_max: u64) -> Result<(), String> {
        if total_bytes > bytes_max {
            return Err(format!(
                "it has {total_bytes} bytes, and limits.snapshot_bytes_max allows {bytes_max}"
            ));
        }
        match *self.total_bytes.get_or_insert(total_bytes) {
            first if first == total_bytes => Ok(()),
            first => Err(format!("its length changes from {first} to {total_bytes} bytes")),
        }
    }

    /// Adds the next part of the stream.
    ///
    /// # Errors
    /// A page is empty or too long, there are too many, or the stream is longer than stated.
    pub fn push(&mut self, part: &[u8]) -> Result<(), String> {
        self.offset += part.len() as u64;
        if let Some(total_bytes) = self.total_bytes.filter(|total| self.offset > *total) {
            return Err(format!(
                "it is longer than the {total_bytes} bytes that its sender states"
            ));
        }
        self.partial.extend_from_slice(part);
        let mut rest = &self.partial[..];
        while let Ok((key, length)) = page_head(rest) {
            if !(1..=PAGE_BYTES_MAX).contains(&length) {
                return Err(format!("a page has {length} bytes, not 1 to {PAGE_BYTES_MAX}"));
            }
            if self.pages.len() == STREAM_PAGES_MAX {
                return Err(format!("there are more than {STREAM_PAGES_MAX} pages"));
            }
            let Some((bytes, after)) = rest[Page::BYTES_MIN..].split_at_checked(length) else {
                break;
            };
            self.pages.push(Page { key, bytes: bytes.to_vec().into() });
            rest = after;
        }
        self.partial.drain(..self.partial.len() - rest.len());
        Ok(())
    }

    /// The stream has ended.
    ///
    /// # Errors
    /// It ends within a page.
    pub fn finish(self) -> Result<Vec<Page>, String> {
        match self.partial.len() {
            0 => Ok(self.pages),
            bytes => Err(format!("the last page ends after {bytes} bytes")),
        }
    }
}

/// The key and the length of a page. Fails only if there are too few bytes.
fn page_head(bytes: &[u8]) -> Result<(PageKey, usize), DecodeError> {
    let mut reader = Reader::new(bytes);
    Ok((PageKey::decode(&mut reader)?, u32::decode(&mut reader)? as usize))
}

#[cfg(test)]
mod tests {
    use tributary_types::Encode as _;

    use super::*;

    fn page(length: u32) -> Page {
        Page { key: PageKey { section: 2, number: length }, bytes: vec![7; length as usize].into() }
    }

    fn receive(stream: &[u8], part_bytes: usize) -> Result<Vec<Page>, String> {
        let mut received = ReceivedPages::default();
        stream.chunks(part_bytes).try_for_each(|part| received.push(part))?;
        assert_eq!(received.offset(), stream.len() as u64);
        received.finish()
    }

    #[test]
    fn a_stream_may_be_cut_anywhere() {
        let pages = [1, 40, 9, 300].map(page);
        let stream = pages.each_ref().map(Page::to_bytes).concat();
        for part_bytes in 1..=stream.len() {
            assert_eq!(receive(&stream, part_bytes).unwrap(), pages);
        }
    }

    #[test]
    fn a_stream_has_one_length_within_the_limit() {
        let mut received = ReceivedPages::default();
        let error = received.expect_bytes(15, 14).unwrap_err();
        assert_eq!(error, "it has 15 bytes, and limits.snapshot_bytes_max allows 14");
        received.expect_bytes(14, 14).unwrap();
        received.push(&page(5).to_bytes()).unwrap();
        let error = received.expect_bytes(28, 100).unwrap_err();
        assert_eq!(error, "its length changes from 14 to 28 bytes");
        let error = received.push(&[0]).unwrap_err();
        assert_eq!(error, "it is longer than the 14 bytes that its sender states");
    }

    #[test]
    fn a_malformed_stream_is_refused() {
        let error = |stream: &[u8]| receive(stream, 4).unwrap_err();
        assert_eq!(error(&page(5).to_bytes()[..12]), "the last page ends after 12 bytes");
        assert_eq!(error(&page(0).to_bytes()), "a page has 0 bytes, not 1 to 16777216");
        assert_eq!(error(&[0xff; 9]), "a page has 4294967295 bytes, not 1 to 16777216");
    }
}
