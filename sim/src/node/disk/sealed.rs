//! Stored bytes with their checksum.
//!
//! The bytes on disk may differ from those that were written: a bit flips, or a crash tears a write
//! that was not synced. Checkers use the written bytes. A process reads the bytes on disk and gets
//! an error if the checksum does not match.

use thiserror::Error;

use crate::runtime::prng::Prng;

const CHECKSUM_BYTES: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("{0} is corrupt: wrong checksum")]
pub struct Corrupt(pub &'static str);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sealed {
    bytes: Vec<u8>,
    /// How the bytes on disk differ from those that were written.
    damage: Option<Damage>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Damage {
    /// This bit of the data, or of the checksum behind it, is flipped.
    Flipped { byte: usize, mask: u8 },
    /// The bytes from here on are zero: the file was allocated in advance.
    Torn { from: usize },
}

impl Sealed {
    /// The checksum is only computed when there is damage to detect.
    #[must_use]
    pub const fn new(bytes: Vec<u8>) -> Self {
        Self { bytes, damage: None }
    }

    /// The bytes that were written, whatever is on disk now.
    #[must_use]
    pub fn written(&self) -> &[u8] {
        &self.bytes
    }

    /// The bytes on disk. Fails if the checksum does not match; `what` names the data in the error.
    pub fn read(&self, what: &'static str) -> Result<Vec<u8>, Corrupt> {
        let mut bytes = self.bytes.clone();
        let Some(damage) = self.damage else { return Ok(bytes) };
        let mut expected = checksum(&bytes);
        match damage {
            Damage::Flipped { byte, mask } => {
                let place = bytes.iter_mut().chain(&mut expected).nth(byte);
                place.into_iter().for_each(|byte| *byte ^= mask);
            }
            Damage::Torn { from } => bytes.iter_mut().skip(from).for_each(|byte| *byte = 0),
        }
        if checksum(&bytes) == expected { Ok(bytes) } else { Err(Corrupt(what)) }
    }

    pub fn flip_bit(&mut self, prng: &mut Prng) {
        let byte = prng.index(self.bytes.len() + CHECKSUM_BYTES);
        self.damage = Some(Damage::Flipped { byte, mask: 1 << prng.below(8) });
    }

    /// A crash leaves the first bytes only, or all of them.
    pub fn tear(&mut self, prng: &mut Prng) {
        self.damage = Some(Damage::Torn { from: prng.index(self.bytes.len() + 1) });
    }
}

fn checksum(bytes: &[u8]) -> [u8; CHECKSUM_BYTES] {
    let mut checksum = [0; CHECKSUM_BYTES];
    checksum.copy_from_slice(&blake3::hash(bytes).as_bytes()[..CHECKSUM_BYTES]);
    checksum
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_flipped_bit_is_noticed_and_what_was_written_is_still_known() {
        let whole = Sealed::new(vec![7; 5]);
        assert_eq!(whole.read("entry"), Ok(vec![7; 5]));
        for byte in 0..5 + CHECKSUM_BYTES {
            for bit in 0..8 {
                let damage = Some(Damage::Flipped { byte, mask: 1 << bit });
                let flipped = Sealed { damage, ..whole.clone() };
                assert_eq!(flipped.read("entry"), Err(Corrupt("entry")));
                assert_eq!(flipped.written(), [7; 5]);
            }
        }
    }

    #[test]
    fn a_torn_write_is_noticed_unless_nothing_of_it_is_missing() {
        let torn = |from| Sealed { damage: Some(Damage::Torn { from }), ..Sealed::new(vec![7; 5]) };
        assert_eq!(torn(4).read("write"), Err(Corrupt("write")));
        assert_eq!(torn(5).read("write"), Ok(vec![7; 5]));
    }
}
