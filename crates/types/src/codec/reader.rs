//! The reader of canonical bytes, and its errors.

use bytes::Bytes;
use thiserror::Error;

use super::Decode;

/// Why bytes do not decode.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum DecodeError {
    /// The input ended early.
    #[error("{needed} bytes needed for {what}, {left} left")]
    Truncated { what: &'static str, needed: usize, left: usize },
    /// A tag, flag or enumeration value that does not exist.
    #[error("{value} is not a valid {what}")]
    Invalid { what: &'static str, value: u64 },
    /// A list is longer than its limit.
    #[error("{what} has {found} elements, at most {limit} are allowed")]
    TooMany { what: &'static str, found: usize, limit: usize },
    /// There are bytes after the end of the value.
    #[error("{0} bytes after the end of the value")]
    Trailing(usize),
}

/// Reads values from bytes, one after the other.
#[derive(Debug, Clone)]
pub struct Reader<'a> {
    bytes: &'a [u8],
    /// The shared memory that contains the bytes, if there is any.
    whole: Option<&'a Bytes>,
}

impl<'a> Reader<'a> {
    #[must_use]
    pub fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, whole: None }
    }

    /// Starts at the first byte of shared memory. Long byte strings ([`Reader::take_shared`]) then
    /// share that memory instead of being copied. Each of them keeps all of it allocated.
    #[must_use]
    pub fn shared(bytes: &'a Bytes) -> Self {
        Self { bytes, whole: Some(bytes) }
    }

    /// Takes the next `count` bytes.
    ///
    /// # Errors
    /// [`DecodeError::Truncated`] if fewer are left.
    #[inline]
    pub fn take(&mut self, count: usize, what: &'static str) -> Result<&'a [u8], DecodeError> {
        match self.bytes.split_at_checked(count) {
            Some((head, tail)) => {
                self.bytes = tail;
                Ok(head)
            }
            None => Err(DecodeError::Truncated { what, needed: count, left: self.bytes.len() }),
        }
    }

    /// Takes the next `count` bytes as owned bytes. They share memory if the reader was made by
    /// [`Reader::shared`]; otherwise they are a copy.
    ///
    /// # Errors
    /// [`DecodeError::Truncated`] if fewer are left.
    pub fn take_shared(&mut self, count: usize, what: &'static str) -> Result<Bytes, DecodeError> {
        let taken = self.take(count, what)?;
        Ok(self.whole.map_or_else(|| Bytes::copy_from_slice(taken), |whole| whole.slice_ref(taken)))
    }

    /// Takes a fixed-size array.
    ///
    /// # Errors
    /// [`DecodeError::Truncated`] if fewer than `N` bytes are left.
    #[inline]
    pub fn array<const N: usize>(&mut self, what: &'static str) -> Result<[u8; N], DecodeError> {
        let left = self.bytes.len();
        match self.bytes.split_first_chunk::<N>() {
            Some((head, tail)) => {
                self.bytes = tail;
                Ok(*head)
            }
            None => Err(DecodeError::Truncated { what, needed: N, left }),
        }
    }

    /// Reads a `u32` element count. Checks it against `limit` and the remaining bytes; an element
    /// takes at least `element_bytes_min`.
    ///
    /// # Errors
    /// [`DecodeError::TooMany`] or [`DecodeError::Truncated`].
    #[inline]
    pub fn count(
        &mut self,
        what: &'static str,
        limit: usize,
        element_bytes_min: usize,
    ) -> Result<usize, DecodeError> {
        let found = u32::decode(self)? as usize;
        if found > limit {
            return Err(DecodeError::TooMany { what, found, limit });
        }
        let needed = found.saturating_mul(element_bytes_min);
        if needed > self.bytes.len() {
            return Err(DecodeError::Truncated { what, needed, left: self.bytes.len() });
        }
        Ok(found)
    }

    /// Reads [`EXTENDED`](super::EXTENDED) if it comes next.
    pub fn take_extended(&mut self) -> bool {
        let rest = self.bytes.strip_prefix(&super::EXTENDED);
        self.bytes = rest.unwrap_or(self.bytes);
        rest.is_some()
    }

    /// The number of remaining bytes.
    #[must_use]
    pub fn remaining(&self) -> usize {
        self.bytes.len()
    }

    /// Checks that no bytes remain.
    ///
    /// # Errors
    /// [`DecodeError::Trailing`] if bytes are left.
    pub fn finish(self) -> Result<(), DecodeError> {
        if self.bytes.is_empty() { Ok(()) } else { Err(DecodeError::Trailing(self.bytes.len())) }
    }
}
