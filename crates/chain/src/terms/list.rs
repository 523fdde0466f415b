//! The canonical bytes of lists of terms.
//!
//! Most entries have nothing but an idempotency key, and take several times more memory than bytes.
//! So they are read in one step, and buffers are sized for them.

use tributary_types::codec::{Decode, DecodeError, Encode, Reader, encode_count};

use super::encoding::{KEY, KEY_AND_ALIAS, PLAIN};
use super::{CallerKey, PaymentTerms, Purpose, Terms};
use crate::batch::BATCH_PAYMENTS_MAX;

const KEY_ENTRY_BYTES: usize = PaymentTerms::BYTES_MIN + CallerKey::BYTES_MIN;
const ALIAS_ENTRY_BYTES: usize = KEY_ENTRY_BYTES + u128::BYTES_MIN;

/// The borrowed terms of every payment of a request. They encode as a list of [`PaymentTerms`].
#[derive(Debug)]
pub struct TermsOfAll<'a>(pub Vec<&'a Terms>);

impl Encode for TermsOfAll<'_> {
    fn encode(&self, out: &mut Vec<u8>) {
        encode_count(self.0.len(), out);
        (0..).zip(&self.0).for_each(|(payment, terms)| encode_entry(payment, terms, out));
    }

    fn bytes_estimate(&self) -> usize {
        u32::BYTES_MIN + self.0.len() * ALIAS_ENTRY_BYTES
    }
}

impl Encode for PaymentTerms {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        encode_entry(self.payment, &self.terms, out);
    }

    fn bytes_estimate_of_all(values: &[Self]) -> usize {
        values.len() * ALIAS_ENTRY_BYTES
    }
}

impl Decode for PaymentTerms {
    const BYTES_MIN: usize = u32::BYTES_MIN + Terms::BYTES_MIN;

    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self { payment: u32::decode(reader)?, terms: Terms::decode(reader)? })
    }

    fn decode_each(reader: &mut Reader<'_>, count: usize) -> Result<Vec<Self>, DecodeError> {
        let fitting = (reader.remaining() / KEY_ENTRY_BYTES).min(BATCH_PAYMENTS_MAX);
        let mut list = Vec::with_capacity(count.min(fitting));
        for _ in 0..count {
            match take_key_entry(reader) {
                // Unlike `push`, this builds the large value in its place.
                Some((payment, key)) => list.extend(std::iter::once_with(|| Self {
                    payment,
                    terms: Terms::new(Some(key), Purpose::Plain),
                })),
                None => list.push(Self::decode(reader)?),
            }
        }
        Ok(list)
    }
}

/// Reads over `count` entries, and returns the sum of their further legs.
pub(crate) fn skip(reader: &mut Reader<'_>, count: usize) -> Result<usize, DecodeError> {
    let mut further_legs = 0;
    for _ in 0..count {
        if take_key_entry(reader).is_none() {
            further_legs += PaymentTerms::decode(reader)?.terms.further_legs();
        }
    }
    Ok(further_legs)
}

#[inline]
fn encode_entry(payment: u32, terms: &Terms, out: &mut Vec<u8>) {
    payment.encode(out);
    terms.encode(out);
}

/// Takes the next entry if it has nothing but a key. Otherwise the reader stays where it is.
#[inline(always)]
fn take_key_entry(reader: &mut Reader<'_>) -> Option<(u32, CallerKey)> {
    let mut ahead = reader.clone();
    let ((payment, form), key): ((u32, u8), CallerKey) = Decode::decode(&mut ahead).ok()?;
    let alias = match form {
        KEY => None,
        KEY_AND_ALIAS => Some(u128::decode(&mut ahead).ok()?),
        _ => return None,
    };
    u8::decode(&mut ahead).ok().filter(|purpose| *purpose == PLAIN)?;
    *reader = ahead;
    Some((payment, CallerKey { alias, ..key }))
}
