//! A sealed page, and the logs to which such pages belong.
//!
//! The bytes of a page are its number (8 bytes), and then its records in the order of their keys.

use bytes::Bytes;
use thiserror::Error;
use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_exact};
use tributary_types::{Domain, Hash, TimeMs, canonical};

use super::Record;
use crate::state::page::{Page, PageKey};
use crate::state::parts::section;
use crate::terms::{KeptKey, RefundedPayment};

/// Most records of one page.
pub const PAGE_RECORDS_MAX: usize = 4_096;
const NUMBER_BYTES: usize = size_of::<u64>();

/// The records of a page ascend by this.
pub type RecordKey = (u128, u128);

/// Entries that are kept for very different times are in different logs, so that pages end early.
/// Their numbers are stored, so they never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum LogId {
    /// Keys that are kept for at most [`SHORT_KEY_MS_MAX`](crate::limits::SHORT_KEY_MS_MAX).
    Keys,
    /// Keys that are kept longer, such as the references of an import.
    References,
    /// Refunded sums.
    Refunded,
}

impl LogId {
    pub const ALL: [Self; 3] = [Self::Keys, Self::References, Self::Refunded];

    /// Whether the host keeps the index of this log's released pages. The ledger keeps that of
    /// [`LogId::Keys`] in memory.
    #[must_use]
    pub const fn is_long(self) -> bool {
        !matches!(self, Self::Keys)
    }

    #[must_use]
    pub const fn record_bytes(self) -> usize {
        match self {
            Self::Keys | Self::References => KeptKey::BYTES_MIN,
            Self::Refunded => RefundedPayment::BYTES_MIN,
        }
    }

    /// The key of a record. Bytes that it lacks count as zero.
    #[must_use]
    pub fn key_of(self, record: &[u8]) -> RecordKey {
        let at = |offset| record.get(offset..).and_then(<[u8]>::first_chunk).copied();
        let (first, second) = (at(0).unwrap_or_default(), at(16).unwrap_or_default());
        match self {
            Self::Keys | Self::References => (u128::from_le_bytes(first), 0),
            Self::Refunded => (u128::from_le_bytes(second), u128::from_be_bytes(first)),
        }
    }

    /// The time by which a record expires: see [`Ledger::expired_through`](crate::Ledger).
    #[must_use]
    pub fn time_of(self, record: &[u8]) -> TimeMs {
        TimeMs::new(u64::from_le_bytes(record.last_chunk().copied().unwrap_or_default()))
    }

    /// The section of a state that has this log's pages.
    #[must_use]
    pub const fn section(self) -> u8 {
        section::SEALED_PAGES + self as u8
    }

    #[must_use]
    pub fn of_section(section: u8) -> Option<Self> {
        Self::ALL.into_iter().find(|log| log.section() == section)
    }
}

impl Encode for LogId {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(*self as u8);
    }
}

impl Decode for LogId {
    const BYTES_MIN: usize = 1;

    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let number = u8::decode(reader)?;
        let invalid = DecodeError::Invalid { what: "log of sealed pages", value: number.into() };
        Self::ALL.get(usize::from(number)).copied().ok_or(invalid)
    }
}

/// The numbers of a log ascend, and none is used twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SealedId {
    pub log: LogId,
    pub number: u64,
}

canonical!(SealedId { log: LogId, number: u64 });

impl SealedId {
    /// The key among the pages of a state. It has the low half of the number.
    #[must_use]
    #[expect(clippy::cast_possible_truncation, reason = "a page is gone before its key repeats")]
    pub const fn page_key(self) -> PageKey {
        PageKey { section: self.log.section(), number: self.number as u32 }
    }
}

/// What the state says about a page.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SealedInfo {
    pub id: SealedId,
    pub hash: Hash,
    pub records: u32,
}

canonical!(SealedInfo { id: SealedId, hash: Hash, records: u32 });

impl SealedInfo {
    /// Whether these are the page's records.
    #[must_use]
    pub fn holds(&self, records: &[u8]) -> bool {
        hash(self.id.number, records) == self.hash
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SealedPage {
    pub id: SealedId,
    pub records: Bytes,
}

impl SealedPage {
    /// `None` for a page of another section, and for the empty page that deletes one.
    #[must_use]
    pub fn of(page: &Page) -> Option<Self> {
        Self::of_bytes(LogId::of_section(page.key.section)?, &page.bytes.to_shared())
    }

    pub(super) fn of_bytes(log: LogId, bytes: &Bytes) -> Option<Self> {
        let id = SealedId { log, number: u64::from_le_bytes(*bytes.first_chunk()?) };
        Some(Self { id, records: bytes.slice(NUMBER_BYTES..) })
    }

    /// What a state with this page says about it.
    #[must_use]
    pub fn info(&self) -> SealedInfo {
        let records = u32::try_from(self.each_record().len()).unwrap_or(u32::MAX);
        SealedInfo { id: self.id, hash: hash(self.id.number, &self.records), records }
    }

    pub fn each_record(&self) -> impl ExactSizeIterator<Item = &[u8]> {
        self.records.chunks_exact(self.id.log.record_bytes())
    }
}

/// A page with the hash of its records. So the thread that reads it can hash it for the ledger.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HashedPage {
    pub(super) page: SealedPage,
    pub(super) info: SealedInfo,
}

impl From<SealedPage> for HashedPage {
    fn from(page: SealedPage) -> Self {
        Self { info: page.info(), page }
    }
}

impl HashedPage {
    #[must_use]
    pub const fn hash(&self) -> Hash {
        self.info.hash
    }

    #[must_use]
    pub fn into_page(self) -> SealedPage {
        self.page
    }
}

/// What a host gave to the ledger is not what the state says.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum SealedError {
    #[error("the state has no sealed page {} in the log {:?}", .0.number, .0.log)]
    Unknown(SealedId),
    #[error("sealed page {} of the log {:?} has another hash than in the state", .0.number, .0.log)]
    Damaged(SealedId),
    #[error("a read of the log {0:?} was answered with records that it did not ask for")]
    WrongAnswer(LogId),
    #[error("{found} reads were answered, not {expected}")]
    Unanswered { expected: usize, found: usize },
}

/// The bytes of a page with these entries.
pub(super) fn encode<E: Record>(number: u64, entries: &[E]) -> Bytes {
    let mut bytes = Vec::with_capacity(NUMBER_BYTES + entries.len() * E::BYTES_MIN);
    bytes.extend(number.to_le_bytes());
    E::encode_each(entries, &mut bytes);
    bytes.into()
}

/// `None` if the bytes are not records of this kind.
pub(super) fn decode<E: Record>(records: &[u8]) -> Option<Vec<E>> {
    records.chunks(E::BYTES_MIN).map(|record| decode_exact(record).ok()).collect()
}

pub(super) fn hash(number: u64, records: &[u8]) -> Hash {
    Domain::Page.hash_value(&(number, Domain::Entries.hash(records)))
}
