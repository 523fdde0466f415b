//! The encoding of what a batch attaches to single payments: owner signatures, then terms.
//!
//! The list of terms is present only if it is not empty. The highest bit of the count of signatures
//! says so. A batch without terms therefore has the bytes that it had before there were terms.

use tributary_types::codec::{Decode, DecodeError, Encode, Reader, encode_list};

use super::{BATCH_PAYMENTS_MAX, OwnerSignature};
use crate::terms::{PaymentTerms, list};

const HAS_TERMS: u32 = 1 << 31;

pub(super) fn encode(signatures: &[OwnerSignature], terms: &[PaymentTerms], out: &mut Vec<u8>) {
    let count = u32::try_from(signatures.len()).expect("batches are bounded far below 2^31 items");
    (if terms.is_empty() { count } else { count | HAS_TERMS }).encode(out);
    OwnerSignature::encode_each(signatures, out);
    if !terms.is_empty() {
        encode_list(terms, out);
    }
}

pub(super) fn decode(
    reader: &mut Reader<'_>,
) -> Result<(Vec<OwnerSignature>, list::DecodedTerms), DecodeError> {
    let (bytes, count) = read_up_to_terms(reader)?;
    let terms = list::decode(reader, count)?;
    let count = bytes.len() / OwnerSignature::BYTES_MIN;
    Ok((OwnerSignature::decode_each(&mut Reader::new(bytes), count)?, terms))
}

/// Reads over everything between the payments of a batch and its signature. Returns the number of
/// further legs.
///
/// # Errors
/// [`DecodeError`] if the bytes are not canonical.
pub fn skip_attachments(reader: &mut Reader<'_>) -> Result<usize, DecodeError> {
    let (_, count) = read_up_to_terms(reader)?;
    list::skip(reader, count)
}

/// The bytes of the signatures, and the number of terms.
fn read_up_to_terms<'a>(reader: &mut Reader<'a>) -> Result<(&'a [u8], usize), DecodeError> {
    let (head, what) = (u32::decode(reader)?, "owner signatures");
    let found = (head & !HAS_TERMS) as usize;
    if found > BATCH_PAYMENTS_MAX {
        return Err(DecodeError::TooMany { what, found, limit: BATCH_PAYMENTS_MAX });
    }
    let signatures = reader.take(found * OwnerSignature::BYTES_MIN, what)?;
    if head & HAS_TERMS == 0 {
        return Ok((signatures, 0));
    }
    let terms = reader.count("terms", BATCH_PAYMENTS_MAX, PaymentTerms::BYTES_MIN)?;
    if terms == 0 {
        return Err(DecodeError::Invalid { what: "number of terms", value: 0 });
    }
    Ok((signatures, terms))
}
