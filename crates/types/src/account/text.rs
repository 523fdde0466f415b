//! Writes the text of an account id: bech32m (BIP 350) of its 16 bytes.
//!
//! The crate `bech32` reads it, but takes 250 ns to write it, and a gateway writes two for each
//! payment. The checksum is linear, so here it is one lookup for each byte.

use super::PREFIX;

/// The prefix, `1`, 26 letters for the id and 6 for the checksum.
pub const BYTES: usize = PREFIX.len() + 1 + 26 + 6;
const LETTERS: &[u8; 32] = b"qpzry9x8gf2tvdw0s3jn54khce6mua7l";
const GENERATOR: [u32; 5] = [0x3b6a_57b2, 0x2650_8e6d, 0x1ea1_19fa, 0x3d42_33dd, 0x2a14_62b3];
const BECH32M: u32 = 0x2bc8_30a3;

const OF_ZERO: u32 = checksum(0);
/// What each value of each byte, from the lowest, changes in the checksum.
static OF_BYTE: [[u32; 256]; 16] = {
    let (mut table, mut bit) = ([[0; 256]; 16], 0);
    while bit < 128 {
        let (row, first) = (&mut table[bit / 8], 1 << (bit % 8));
        let (change, mut lower) = (checksum(1 << bit) ^ OF_ZERO, 0);
        while lower < first {
            row[first + lower] = row[lower] ^ change;
            lower += 1;
        }
        bit += 1;
    }
    table
};

pub fn of(id: u128) -> [u8; BYTES] {
    let changes = id.to_le_bytes().into_iter().zip(&OF_BYTE);
    let sum = changes.fold(OF_ZERO, |sum, (byte, row)| sum ^ row[usize::from(byte)]);
    let mut text = [b'1'; BYTES];
    let (prefix, rest) = text.split_at_mut(PREFIX.len());
    prefix.copy_from_slice(PREFIX.as_bytes());
    for index in 0..26 {
        rest[1 + index] = LETTERS[usize::from(group(id, index))];
    }
    for index in 0..6 {
        rest[27 + index] = LETTERS[(sum >> (25 - 5 * index) & 31) as usize];
    }
    text
}

/// Five bits, from the highest. Two zero bits fill the last group.
const fn group(id: u128, index: usize) -> u8 {
    ((id << (5 * index)) >> 123) as u8
}

const fn checksum(id: u128) -> u32 {
    let (prefix, mut sum, mut index) = (PREFIX.as_bytes(), 1, 0);
    let length = prefix.len();
    while index < 2 * length + 1 + 26 + 6 {
        let value = match index {
            _ if index < length => prefix[index] >> 5,
            _ if index == length => 0,
            _ if index <= 2 * length => prefix[index - length - 1] & 31,
            _ if index <= 2 * length + 26 => group(id, index - 2 * length - 1),
            _ => 0,
        };
        sum = step(sum, value);
        index += 1;
    }
    sum ^ BECH32M
}

const fn step(sum: u32, value: u8) -> u32 {
    let (mut next, mut bit) = ((sum & 0x1ff_ffff) << 5 ^ value as u32, 0);
    while bit < 5 {
        next ^= GENERATOR[bit] * (sum >> (25 + bit) & 1);
        bit += 1;
    }
    next
}

#[cfg(test)]
mod tests {
    use bech32::{Bech32m, Hrp};

    use super::*;

    #[test]
    fn every_value_of_every_byte_is_written_as_the_library_writes_it() {
        let single = (0..16).flat_map(|place| (0..256_u128).map(move |byte| byte << (8 * place)));
        for id in single.flat_map(|id| [id, !id, id.wrapping_mul(u128::MAX / 7)]) {
            let expected =
                bech32::encode::<Bech32m>(Hrp::parse_unchecked(PREFIX), &id.to_be_bytes());
            assert_eq!(of(id), expected.unwrap().as_bytes());
        }
    }
}
