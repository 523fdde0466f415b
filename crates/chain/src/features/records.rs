//! Records: the fingerprints of documents under a subject, and what their parties say about them.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use tributary_types::codec::decode_list;
use tributary_types::hash::HexError;
use tributary_types::{
    AccountName, Decode, DecodeError, Domain, Encode, Hash, InstitutionId, Reader, TimeMs,
    canonical,
};

/// Most institutions whose confirmation one document can need.
pub const DOCUMENT_NEEDS_MAX: usize = 32;

/// The SHA-256 hash of a document. Its text is what `sha256sum` prints.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct DocumentFingerprint {
    sha256: Hash,
}
canonical!(DocumentFingerprint { sha256: Hash });

/// What a record is about. Each institution has its own names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordSubject {
    /// Only this institution adds documents.
    pub owner: InstitutionId,
    pub name: AccountName,
}
canonical!(RecordSubject { owner: InstitutionId, name: AccountName });

/// Adds a document to a record. The first one begins the record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddDocument {
    pub subject: RecordSubject,
    pub document: DocumentFingerprint,
    /// The other institutions that must confirm it: ascending, and at most [`DOCUMENT_NEEDS_MAX`].
    pub needs: Vec<InstitutionId>,
}

/// A party confirms a document, or withdraws from it. A withdrawal is final.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnswerDocument {
    pub subject: RecordSubject,
    pub document: DocumentFingerprint,
    pub confirms: bool,
}
canonical!(AnswerDocument {
    subject: RecordSubject,
    document: DocumentFingerprint,
    confirms: bool
});

/// All entries under one subject, oldest first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Record {
    pub subject: RecordSubject,
    pub entries: Vec<RecordEntry>,
}
canonical!(Record { subject: RecordSubject, entries: Vec<RecordEntry> });

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordEntry {
    /// Block time.
    pub time: TimeMs,
    /// The institution that signed the batch.
    pub by: InstitutionId,
    pub kind: RecordEntryKind,
    pub document: DocumentFingerprint,
    /// Empty unless the entry adds the document.
    pub needs: Vec<InstitutionId>,
}
canonical!(RecordEntry {
    time: TimeMs,
    by: InstitutionId,
    kind: RecordEntryKind,
    document: DocumentFingerprint,
    needs: Vec<InstitutionId>,
});

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[repr(u8)]
pub enum RecordEntryKind {
    /// It also counts as the owner's confirmation.
    Added = 0,
    Confirmed = 1,
    Withdrawn = 2,
}

/// What the entries of a record say about one document. Each party is in one of the three lists.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordedDocument {
    pub fingerprint: DocumentFingerprint,
    /// Block time.
    pub added: TimeMs,
    pub confirmed_by: Vec<InstitutionId>,
    pub waiting_for: Vec<InstitutionId>,
    pub withdrawn_by: Vec<InstitutionId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DocumentStatus {
    /// A party has not answered yet.
    Waiting,
    /// All parties have confirmed it.
    Confirmed,
    /// A party has withdrawn. This is final.
    Withdrawn,
}

impl Record {
    /// The entries that add a document, oldest first.
    pub fn additions(&self) -> impl DoubleEndedIterator<Item = &RecordEntry> {
        self.entries.iter().filter(|entry| entry.kind == RecordEntryKind::Added)
    }

    /// Oldest first.
    pub fn documents(&self) -> impl DoubleEndedIterator<Item = RecordedDocument> {
        self.additions().filter_map(|entry| self.document(entry.document))
    }

    /// `None` if the record does not have it.
    #[must_use]
    pub fn document(&self, fingerprint: DocumentFingerprint) -> Option<RecordedDocument> {
        let mut entries = self.entries.iter().filter(|entry| entry.document == fingerprint);
        let first = entries.next()?;
        let (mut confirmed_by, mut waiting_for) = (vec![first.by], first.needs.clone());
        let mut withdrawn_by = Vec::new();
        for entry in entries {
            waiting_for.retain(|party| *party != entry.by);
            confirmed_by.retain(|party| *party != entry.by);
            match entry.kind {
                RecordEntryKind::Added | RecordEntryKind::Confirmed => confirmed_by.push(entry.by),
                RecordEntryKind::Withdrawn => withdrawn_by.push(entry.by),
            }
        }
        let added = first.time;
        Some(RecordedDocument { fingerprint, added, confirmed_by, waiting_for, withdrawn_by })
    }

    /// The owner and the needed institutions of each document, so with repetitions.
    pub fn parties(&self) -> impl Iterator<Item = InstitutionId> {
        self.additions().flat_map(RecordEntry::parties)
    }

    /// A running hash of the subject and of all entries in their order.
    #[must_use]
    pub fn digest(&self) -> Hash {
        let first = Domain::RecordSubject.hash_value(&self.subject);
        self.entries.iter().fold(first, |before, entry| entry.digest_after(before))
    }
}

impl RecordEntry {
    /// Its author, and the institutions that it needs.
    pub fn parties(&self) -> impl Iterator<Item = InstitutionId> {
        std::iter::once(self.by).chain(self.needs.iter().copied())
    }

    /// One step of [`Record::digest`].
    #[must_use]
    pub fn digest_after(&self, before: Hash) -> Hash {
        Domain::RecordEntry.hash_parts(&[before.as_bytes(), &self.to_bytes()])
    }
}

impl RecordedDocument {
    #[must_use]
    pub const fn status(&self) -> DocumentStatus {
        match (self.withdrawn_by.is_empty(), self.waiting_for.is_empty()) {
            (false, _) => DocumentStatus::Withdrawn,
            (true, false) => DocumentStatus::Waiting,
            (true, true) => DocumentStatus::Confirmed,
        }
    }
}

impl DocumentStatus {
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Waiting => "waiting",
            Self::Confirmed => "confirmed",
            Self::Withdrawn => "withdrawn",
        }
    }
}

impl RecordEntryKind {
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Added => "added",
            Self::Confirmed => "confirmed",
            Self::Withdrawn => "withdrawn",
        }
    }
}

impl DocumentFingerprint {
    #[must_use]
    pub const fn from_bytes(sha256: [u8; 32]) -> Self {
        Self { sha256: Hash::from_bytes(sha256) }
    }
}

impl fmt::Display for DocumentFingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.sha256.fmt(f)
    }
}

impl FromStr for DocumentFingerprint {
    type Err = HexError;
    fn from_str(text: &str) -> Result<Self, HexError> {
        text.parse().map(|sha256| Self { sha256 })
    }
}

impl Encode for AddDocument {
    fn encode(&self, out: &mut Vec<u8>) {
        (self.subject, self.document).encode(out);
        self.needs.encode(out);
    }
}

impl Decode for AddDocument {
    const BYTES_MIN: usize = RecordSubject::BYTES_MIN + DocumentFingerprint::BYTES_MIN + 4;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (subject, document) = Decode::decode(reader)?;
        let needs = decode_list(reader, "needed institutions", DOCUMENT_NEEDS_MAX)?;
        Ok(Self { subject, document, needs })
    }
}

impl Encode for RecordEntryKind {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(*self as u8);
    }
}

impl Decode for RecordEntryKind {
    const BYTES_MIN: usize = 1;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match u8::decode(reader)? {
            0 => Ok(Self::Added),
            1 => Ok(Self::Confirmed),
            2 => Ok(Self::Withdrawn),
            other => Err(DecodeError::Invalid { what: "kind of entry", value: other.into() }),
        }
    }
}
