//! The hash that tells a retry from another payment with the same key or id.

use tributary_types::codec::{Decode, Encode};
use tributary_types::{Domain, Hash, PaymentId, PaymentRecord};

use super::{PaymentTerms, Terms};

/// Room for what [`Terms::content`] hashes of most payments.
const CONTENT_BYTES_USUAL: usize = 128;

impl Terms {
    /// Identifies what a payment asks for. It leaves out what may differ in a retry: the id,
    /// the time for which the key is kept, and the proof of a refunded payment.
    #[must_use]
    pub fn content(&self, record: &PaymentRecord) -> Hash {
        self.content_under(self.key.map(|key| key.hash), record)
    }

    /// The [`content`](Self::content) of the same payment if its key had this hash.
    #[must_use]
    pub fn content_under(&self, key_hash: Option<u128>, record: &PaymentRecord) -> Hash {
        let mut bytes = Vec::with_capacity(CONTENT_BYTES_USUAL);
        self.encode_content(key_hash, record, &mut bytes);
        Domain::Terms.hash(&bytes)
    }

    fn encode_content(&self, key_hash: Option<u128>, record: &PaymentRecord, out: &mut Vec<u8>) {
        let record = PaymentRecord::bytes_of(std::slice::from_ref(record));
        out.extend_from_slice(&record[PaymentId::BYTES_MIN..]);
        key_hash.encode(out);
        self.purpose.encode_without_proof(out);
        self.document.inspect(|document| document.encode(out));
        // No tag is needed: an amount is shorter than a fingerprint, so the length shows which are present.
        self.fee_max.inspect(|most| most.encode(out));
    }
}

/// The [`Terms::content`] of each entry. That of an entry without a payment has no meaning.
#[must_use]
pub fn contents(list: &[PaymentTerms], payments: &[PaymentRecord]) -> Vec<Hash> {
    const TOGETHER: usize = 16;
    let mut contents = Vec::with_capacity(list.len());
    let mut bytes = Vec::with_capacity(list.len().min(TOGETHER) * CONTENT_BYTES_USUAL);
    for entries in list.chunks(TOGETHER) {
        let mut ranges = [const { 0..0 }; TOGETHER];
        for (range, PaymentTerms { payment, terms }) in ranges.iter_mut().zip(entries) {
            let Some(record) = payments.get(*payment as usize) else { continue };
            range.start = bytes.len();
            terms.encode_content(terms.key.map(|key| key.hash), record, &mut bytes);
            range.end = bytes.len();
        }
        let inputs = ranges.map(|range| &bytes[range]);
        Domain::Terms.hash_slices(&inputs[..entries.len()], |hash| contents.push(hash));
        bytes.clear();
    }
    contents
}
