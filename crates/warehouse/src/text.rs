//! Ids and bytes as the command line prints them, without an allocation for each.

use tributary_types::{AccountId, PaymentId, Reference};

const DIGITS: &[u8; 16] = b"0123456789abcdef";
/// The value of each letter of bech32. Other bytes have 0.
const LETTER_VALUES: [u8; 256] = {
    let (letters, mut values, mut value) = (b"qpzry9x8gf2tvdw0s3jn54khce6mua7l", [0; 256], 0_u8);
    while value < 32 {
        values[letters[value as usize] as usize] = value;
        value += 1;
    }
    values
};

/// `DIGIT_COUNT` is twice the number of bytes.
#[inline]
pub(crate) fn hex<const DIGIT_COUNT: usize>(bytes: &[u8]) -> [u8; DIGIT_COUNT] {
    let mut text = [0; DIGIT_COUNT];
    for (pair, byte) in text.as_chunks_mut().0.iter_mut().zip(bytes) {
        *pair = [DIGITS[usize::from(byte >> 4)], DIGITS[usize::from(byte & 15)]];
    }
    text
}

#[inline]
pub(crate) fn id(id: PaymentId) -> [u8; 36] {
    let (digits, mut text) = (hex::<32>(&id.to_be_bytes()), [b'-'; 36]);
    text[..8].copy_from_slice(&digits[..8]);
    text[9..13].copy_from_slice(&digits[8..12]);
    text[14..18].copy_from_slice(&digits[12..16]);
    text[19..23].copy_from_slice(&digits[16..20]);
    text[24..].copy_from_slice(&digits[20..]);
    text
}

/// Text has at most 16 bytes, and all else has 32 digits.
#[inline]
pub(crate) fn reference<'a>(reference: &'a Reference, digits: &'a mut [u8; 32]) -> &'a [u8] {
    let length = reference.0.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
    let text = &reference.0[..length];
    if text.iter().all(|byte| byte.is_ascii_graphic() || *byte == b' ') {
        return text;
    }
    *digits = hex(&reference.0);
    digits
}

pub(crate) fn parse_reference(text: &str) -> Option<Reference> {
    Reference::from_text(text)
        .or_else(|| tributary_types::hash::parse_hex(text).ok().map(Reference))
}

/// Closing a day reads an account for each movement, and `FromStr` is too slow for that.
pub(crate) fn parse_account(text: &[u8]) -> Option<AccountId> {
    let (last, letters) = text.get(5..31)?.split_last()?;
    let value = |letter: &u8| u128::from(LETTER_VALUES[usize::from(*letter)]);
    let high = letters.iter().fold(0, |bits, letter| bits << 5 | value(letter));
    AccountId::from_u128(high << 3 | value(last) >> 2).ok().filter(|it| it.to_ascii() == text)
}

#[cfg(test)]
mod tests {
    use tributary_types::{AssetId, ChainId, InstitutionId, TimeMs};

    use super::*;

    #[test]
    fn the_texts_are_those_of_the_command_line_and_read_back() {
        let payment = PaymentId::new(TimeMs::new(1_760_000_000_123), *b"0123456789");
        assert_eq!(id(payment), payment.to_string().as_bytes());
        for bytes in [[0; 16], *b"order 17\0\0\0\0\0\0\0\0", *b"a\0bcdefghijklmno", [0xfe; 16]] {
            let (value, mut digits) = (Reference(bytes), [0; 32]);
            assert_eq!(reference(&value, &mut digits), value.to_string().as_bytes());
            assert_eq!(parse_reference(&value.to_string()), Some(value));
        }
        let account = AccountId::issuer(InstitutionId::MAX, AssetId::new(77), ChainId::new(3));
        let mut text = account.to_ascii();
        assert_eq!(parse_account(&text), Some(account));
        text[20] ^= 1;
        assert_eq!([parse_account(&text), parse_account(b"tacc1")], [None, None]);
    }
}
