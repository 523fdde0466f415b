//! The canonical bytes of lists of terms.
//!
//! Most entries have nothing but an idempotency key, and take several times more memory than bytes.
//! So they are read and written in one step, and buffers are sized for them.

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
        decode(reader, count).map(|decoded| decoded.list)
    }
}

/// A list with what a batch checks of it, so that it need not be read again.
pub(crate) struct DecodedTerms {
    pub list: Vec<PaymentTerms>,
    pub further_legs: usize,
    ascends: bool,
}

impl DecodedTerms {
    /// As [`super::is_in_order`].
    pub fn is_in_order(&self, payments: usize) -> bool {
        self.ascends && self.list.last().is_none_or(|last| (last.payment as usize) < payments)
    }
}

pub(crate) fn decode(reader: &mut Reader<'_>, count: usize) -> Result<DecodedTerms, DecodeError> {
    let fitting = (reader.remaining() / KEY_ENTRY_BYTES).min(BATCH_PAYMENTS_MAX);
    let mut list = Vec::with_capacity(count.min(fitting));
    let (mut further_legs, mut ascends, mut last) = (0, true, None);
    for _ in 0..count {
        let before: Option<u32> = last;
        if let Some((payment, key)) = take_key_entry(reader) {
            last = Some(payment);
            // Unlike `push`, this builds the large value in its place.
            list.extend(std::iter::once_with(move || PaymentTerms {
                payment,
                terms: Terms::new(Some(key), Purpose::Plain),
            }));
        } else {
            let entry = PaymentTerms::decode(reader)?;
            last = Some(entry.payment);
            further_legs += entry.terms.further_legs();
            list.push(entry);
        }
        ascends &= before < last;
    }
    Ok(DecodedTerms { list, further_legs, ascends })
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
    let Terms {
        key: Some(key),
        purpose: Purpose::Plain,
        document: None,
        joint_signature: None,
        fee_max: None,
        approval: None,
        cancellation: None,
    } = terms
    else {
        return terms.encode(out);
    };
    out.push(if key.alias.is_some() { KEY_AND_ALIAS } else { KEY });
    key.encode(out);
    if let Some(alias) = key.alias {
        alias.encode(out);
    }
    out.push(PLAIN);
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
