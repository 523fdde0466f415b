//! The key of a replica's hash indexes.

use std::fmt;

use tributary_types::{Domain, SigningKey};

/// The mark of [`IndexKey::colliding`].
const COLLIDING: u64 = 0;

/// A key to hash ids. The layout of an index never influences a result, so every replica can have
/// another key. Clients choose the ids of their payments, so the key of a replica that serves
/// clients must be secret.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct IndexKey([u64; 4]);

impl IndexKey {
    /// A public key for tests, and to re-execute old blocks. The first digits of pi.
    pub const FIXED: Self = Self([
        0x243f_6a88_85a3_08d3,
        0x1319_8a2e_0370_7344,
        0xa409_3822_299f_31d0,
        0x082e_fa98_ec4e_6c89,
    ]);

    /// The key of a validator. It is as secret as the signing key.
    #[must_use]
    pub fn of_validator(key: &SigningKey) -> Self {
        let hash = key.derive(Domain::IndexKey);
        let (words, _) = hash.as_bytes().as_chunks();
        let [a, b, c, d] = std::array::from_fn(|place| u64::from_le_bytes(words[place]));
        // Factors must be odd.
        Self([a, b | 1, c, d | 1])
    }

    /// A key for tests, under which the index of sealed pages has only 16 different hashes.
    #[doc(hidden)]
    #[must_use]
    pub const fn colliding(self) -> Self {
        let [a, b, _, d] = self.0;
        Self([a, b, COLLIDING, d])
    }

    /// Hashes the key of a sealed record.
    pub(crate) fn hash_record(self, (first, second): (u128, u128)) -> u64 {
        let hash = self.hash(second ^ u128::from(self.hash(first)));
        if self.0[2] == COLLIDING { hash % 16 } else { hash }
    }

    /// Hashes a 128-bit id. Each round multiplies 64-bit numbers and folds the halves of the
    /// product (Wang Yi, wyhash, 2019).
    pub(crate) fn hash(self, id: u128) -> u64 {
        let ((high, low), [a, b, c, d]) = (halves(id), self.0);
        fold(fold(high ^ a, b) ^ fold(low ^ c, d), b)
    }
}

impl fmt::Debug for IndexKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("IndexKey(secret)")
    }
}

fn fold(value: u64, key: u64) -> u64 {
    let (high, low) = halves(u128::from(value) * u128::from(key));
    high ^ low
}

#[expect(clippy::cast_possible_truncation, reason = "each half is used on its own")]
const fn halves(value: u128) -> (u64, u64) {
    ((value >> 64) as u64, value as u64)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// The start of the search for an id in an index with 2^17 slots.
    fn start(key: IndexKey, id: u128) -> u64 {
        key.hash(id) >> 47
    }

    #[test]
    fn ids_that_collide_under_one_key_do_not_under_another() {
        let numbers = (0..).map(|number: u128| number.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        let collide = numbers.filter(|id| start(IndexKey::FIXED, *id) == 0).take(100);
        let collide: Vec<_> = collide.collect();
        let mut last = IndexKey::FIXED;
        for seed in 1..=3_u8 {
            let key = IndexKey::of_validator(&SigningKey::from_seed([seed; 32]));
            assert_ne!(key, last);
            let starts: BTreeSet<_> = collide.iter().map(|id| start(key, *id)).collect();
            assert!(starts.len() > 95, "{} of 100 slots", starts.len());
            last = key;
        }
    }

    #[test]
    fn a_key_is_not_shown() {
        let key = IndexKey::of_validator(&SigningKey::from_seed([1; 32]));
        assert_eq!(format!("{key:?}"), "IndexKey(secret)");
    }
}
