//! An entry of the id window. Its canonical encoding has 32 bytes.

use std::slice::from_ref;

use tributary_types::codec::{Decode, DecodeError, Encode, Reader};
use tributary_types::{Domain, Hash, OutcomeCode, PaymentId, PaymentRecord, Position};
use twox_hash::XxHash3_64;

use crate::collections::leaves::Leaves;
use crate::outcome::Subject;
use crate::view::StoredOutcome;

/// Identifies the content of a payment or operation: the upper 56 bits of a hash. The low 8 bits
/// are zero.
///
/// It distinguishes a repeated payment from a reused id. It is too short to resist an attacker, who
/// can construct two contents with the same fingerprint. So nothing else relies on it: see
/// [`tributary_types::Receipt::replay`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Fingerprint(u64);

impl Fingerprint {
    pub(crate) const fn bits(self) -> u64 {
        self.0
    }

    pub(crate) fn of_blake3(hash: Hash) -> Self {
        let [a, b, c, d, e, f, g, ..] = *hash.as_bytes();
        Self(u64::from_le_bytes([0, a, b, c, d, e, f, g]))
    }

    /// The fingerprint of a split's further legs. It differs from the split's own, so the split
    /// under the id of a leg is no replay.
    pub(crate) const fn of_further_legs(self) -> Self {
        Self(!self.0 & !0xff)
    }

    /// XXH3 (xxHash specification, version 0.2) of the payment record, or of all bytes of an
    /// operation.
    #[inline]
    fn of_subject(subject: Subject<'_>) -> Self {
        let hash = match subject {
            Subject::Payment(record) => {
                XxHash3_64::oneshot(PaymentRecord::bytes_of(from_ref(record)))
            }
            Subject::Operation(_) => {
                let mut bytes = Vec::new();
                subject.encode(&mut bytes);
                XxHash3_64::oneshot(&bytes)
            }
        };
        Self(hash & !0xff)
    }
}

/// Computes fingerprints, and reuses its memory for each run of payments.
pub(crate) struct Fingerprints {
    /// Present if the hash is BLAKE3, not XXH3.
    leaves: Option<Leaves>,
    found: Vec<Fingerprint>,
}

impl Fingerprints {
    /// `count` is the approximate number of payments per run.
    pub(crate) fn new(has_blake3_contents: bool, count: usize) -> Self {
        let leaves = has_blake3_contents.then(|| Leaves::new(Domain::Content, count));
        Self { leaves, found: Vec::with_capacity(count) }
    }

    /// The fingerprint of each payment or operation, in order.
    pub(crate) fn of_all<'a>(
        &mut self,
        subjects: impl Iterator<Item = Subject<'a>>,
    ) -> &[Fingerprint] {
        self.found.clear();
        if let Some(leaves) = &mut self.leaves {
            subjects.for_each(|subject| leaves.push(|out| subject.encode(out)));
            self.found.extend(leaves.drain().map(Fingerprint::of_blake3));
        } else {
            self.found.extend(subjects.map(Fingerprint::of_subject));
        }
        &self.found
    }
}

/// The outcome of one id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) id: PaymentId,
    /// 56 bits of the content's hash, and the outcome code in the low 8 bits.
    pub(super) content_and_code: u64,
    pub(super) position: Position,
}

impl Entry {
    pub(super) fn new(
        id: PaymentId,
        content: Fingerprint,
        code: OutcomeCode,
        position: Position,
    ) -> Self {
        Self { id, content_and_code: content.0 | u64::from(code as u8), position }
    }

    pub(super) const fn content(&self) -> Fingerprint {
        Fingerprint(self.content_and_code & !0xff)
    }

    pub(super) fn outcome(&self) -> StoredOutcome {
        let byte = self.content_and_code & 0xff;
        let code = OutcomeCode::ALL.iter().find(|code| **code as u64 == byte);
        let code = code.copied().expect("entries are created and decoded only with valid codes");
        StoredOutcome { code, position: self.position }
    }
}

impl Encode for Entry {
    fn encode(&self, out: &mut Vec<u8>) {
        self.id.encode(out);
        self.content_and_code.encode(out);
        self.position.encode(out);
    }
}

impl Decode for Entry {
    const BYTES_MIN: usize = 32;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let id = PaymentId::decode(reader)?;
        let content_and_code = u64::decode(reader)?;
        let byte = content_and_code & 0xff;
        if !OutcomeCode::ALL.iter().any(|code| *code as u64 == byte) {
            return Err(DecodeError::Invalid { what: "remembered outcome code", value: byte });
        }
        Ok(Self { id, content_and_code, position: Position::decode(reader)? })
    }
}

/// Every outcome code fits one byte.
const _: () = {
    let mut index = 0;
    while index < OutcomeCode::ALL.len() {
        assert!((OutcomeCode::ALL[index] as u16) < 256);
        index += 1;
    }
};
