//! Verifies many signatures at once, with one answer for each.
//!
//! [`verify_all`] always gives the same answers as [`PublicKey::verifies`]. It combines the
//! equations of single verification, and both multiply by the cofactor (ZIP-215; RFC 8032, section
//! 5.1.7, first form). So both accept the same encodings of keys and signatures.
//!
//! The combined equation multiplies each signature by a coefficient of 128 bits. A wrong signature
//! passes for at most one of the 2^128 values of its coefficient (Bernstein, Duif, Lange, Schwabe
//! and Yang, "High-speed high-security signatures", section 5).
//!
//! The coefficients are not random. They are the output of BLAKE3 over all keys, messages and
//! signatures of the batch, as in BIP-340 ("Batch Verification"). Any change gives other
//! coefficients. So each attempt of an attacker costs one hash and succeeds with probability
//! 2^-128. All replicas get the same answers for the same batch. The order of the coefficients does
//! not matter.

use std::collections::{BTreeMap, VecDeque};
use std::convert::Infallible;
use std::sync::{Mutex, PoisonError};

use blake3::{Hasher, OutputReader};
use ed25519_zebra as zebra;
use rand_core::{TryCryptoRng, TryRng};

use crate::hash::Hash;
use crate::key::{DecompressedKey, PublicKey, Signature};

/// The BLAKE3 context of the coefficients (BLAKE3 specification, section 2.3).
const CONTEXT: &str = "tributary 2026 batch verification coefficients v1";
/// Most signatures in one equation. Larger equations save little more.
pub const JOINED_SIGNATURES_MAX: usize = 1_024;
/// If an equation fails, its signatures are checked again in equations of this size. If one of
/// those fails, its signatures are verified one by one.
const RETRY_SIGNATURES_MAX: usize = 128;
/// Fewest signatures for which a combined equation is cheaper than single ones.
pub const JOINED_SIGNATURES_MIN: usize = 3;
/// Searching this many signatures costs far less than verifying one.
const RECENT_SIGNATURES_MAX: usize = 128;
/// Enough for the validators of all chains of a large cluster.
const RECENT_KEYS_MAX: usize = 512;

/// A signature to verify.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SignatureCheck {
    /// The claimed signer.
    pub key: PublicKey,
    /// The signed hash.
    pub message: Hash,
    pub signature: Signature,
}

impl SignatureCheck {
    /// Verifies this signature alone.
    #[must_use]
    pub fn holds(&self) -> bool {
        self.key.verifies(&self.message, &self.signature)
    }
}

/// Decompressed keys, for callers that verify many single signatures of few signers.
#[derive(Debug, Default)]
pub struct RecentKeys(Mutex<BTreeMap<PublicKey, DecompressedKey>>);

impl RecentKeys {
    /// Always equals [`SignatureCheck::holds`].
    #[must_use]
    pub fn holds(&self, check: &SignatureCheck) -> bool {
        self.decompress(check.key).is_some_and(|key| key.verifies(&check.message, &check.signature))
    }

    fn decompress(&self, key: PublicKey) -> Option<DecompressedKey> {
        let lock = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = lock().get(&key) {
            return Some(*known);
        }
        let decompressed = key.decompress()?;
        let mut keys = lock();
        if keys.len() >= RECENT_KEYS_MAX {
            keys.clear();
        }
        keys.insert(key, decompressed);
        Some(decompressed)
    }
}

/// The last valid signatures, for callers that meet the same ones within moments.
#[derive(Debug, Default)]
pub struct RecentSignatures {
    valid: Mutex<VecDeque<SignatureCheck>>,
    keys: RecentKeys,
}

impl RecentSignatures {
    /// Always equals [`SignatureCheck::holds`].
    #[must_use]
    pub fn holds(&self, check: &SignatureCheck) -> bool {
        let lock = || self.valid.lock().unwrap_or_else(PoisonError::into_inner);
        if lock().contains(check) {
            return true;
        }
        let holds = self.keys.holds(check);
        if holds {
            let mut recent = lock();
            recent.truncate(RECENT_SIGNATURES_MAX - 1);
            recent.push_front(*check);
        }
        holds
    }
}

/// Verifies many signatures. If all are valid, this is several times as fast as one by one. The
/// answers are in order and always equal those of [`SignatureCheck::holds`].
#[must_use]
pub fn verify_all(checks: &[SignatureCheck]) -> Vec<bool> {
    let mut answers = Vec::with_capacity(checks.len());
    for joined in checks.chunks(JOINED_SIGNATURES_MAX) {
        if all_hold(joined) {
            answers.resize(answers.len() + joined.len(), true);
            continue;
        }
        for again in joined.chunks(RETRY_SIGNATURES_MAX) {
            if again.len() < joined.len() && all_hold(again) {
                answers.resize(answers.len() + again.len(), true);
            } else {
                answers.extend(again.iter().map(SignatureCheck::holds));
            }
        }
    }
    answers
}

/// Whether the combined equation holds. False if there are too few signatures for one.
fn all_hold(checks: &[SignatureCheck]) -> bool {
    if checks.len() < JOINED_SIGNATURES_MIN {
        return false;
    }
    let mut verifier = zebra::batch::Verifier::new();
    for SignatureCheck { key, message, signature } in checks {
        let key = zebra::VerificationKeyBytes::from(*key.as_bytes());
        let signature = zebra::Signature::from_bytes(signature.as_bytes());
        verifier.queue((key, signature, message.as_bytes()));
    }
    verifier.verify(Coefficients::of(checks)).is_ok()
}

struct Coefficients(OutputReader);

impl Coefficients {
    fn of(checks: &[SignatureCheck]) -> Self {
        let mut hasher = Hasher::new_derive_key(CONTEXT);
        // Every check adds the same number of bytes, so the input is unambiguous.
        for check in checks {
            hasher.update(check.key.as_bytes());
            hasher.update(check.message.as_bytes());
            hasher.update(check.signature.as_bytes());
        }
        Self(hasher.finalize_xof())
    }
}

impl TryRng for Coefficients {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        let mut bytes = [0; 4];
        self.0.fill(&mut bytes);
        Ok(u32::from_le_bytes(bytes))
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        let mut bytes = [0; 8];
        self.0.fill(&mut bytes);
        Ok(u64::from_le_bytes(bytes))
    }

    fn try_fill_bytes(&mut self, out: &mut [u8]) -> Result<(), Infallible> {
        self.0.fill(out);
        Ok(())
    }
}

/// The output is unpredictable until all verified data are fixed.
impl TryCryptoRng for Coefficients {}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hash::Domain;
    use crate::key::SigningKey;

    fn first(checks: &[SignatureCheck]) -> [u8; 16] {
        let mut bytes = [0; 16];
        Coefficients::of(checks).0.fill(&mut bytes);
        bytes
    }

    #[test]
    fn only_the_last_valid_signatures_are_kept_and_each_once() {
        let (signer, recent) = (SigningKey::from_seed([1; 32]), RecentSignatures::default());
        for count in 1..=RECENT_SIGNATURES_MAX + 1 {
            let message = Domain::Header.hash(&count.to_le_bytes());
            let check =
                SignatureCheck { key: signer.public(), message, signature: signer.sign(&message) };
            assert!(recent.holds(&check));
            assert!(!recent.holds(&SignatureCheck { message: Hash::ZERO, ..check }));
            assert!(recent.holds(&check));
            assert_eq!(recent.valid.lock().unwrap().len(), count.min(RECENT_SIGNATURES_MAX));
        }
    }

    #[test]
    fn remembered_keys_are_bounded_and_change_no_answer() {
        let (signer, keys) = (SigningKey::from_seed([1; 32]), RecentKeys::default());
        let message = Domain::Header.hash(b"text");
        let good =
            SignatureCheck { key: signer.public(), message, signature: signer.sign(&message) };
        for number in 0..3 * RECENT_KEYS_MAX {
            // About half of these are points of the curve.
            let key = PublicKey::from_bytes(*Domain::Header.hash(&number.to_le_bytes()).as_bytes());
            assert!(keys.holds(&good) && !keys.holds(&SignatureCheck { key, ..good }));
            assert!(keys.0.lock().unwrap().len() <= RECENT_KEYS_MAX);
        }
    }

    #[test]
    fn coefficients_depend_on_everything_verified_and_on_nothing_else() {
        let signer = SigningKey::from_seed([1; 32]);
        let message = Domain::Payment.hash(b"text");
        let check =
            SignatureCheck { key: signer.public(), message, signature: signer.sign(&message) };
        assert_eq!(first(&[check]), first(&[check]));
        let other = Domain::Payment.hash(b"other");
        for changed in [
            SignatureCheck { key: SigningKey::from_seed([2; 32]).public(), ..check },
            SignatureCheck { message: other, ..check },
            SignatureCheck { signature: signer.sign(&other), ..check },
        ] {
            assert_ne!(first(&[check, check]), first(&[check, changed]));
        }
    }
}
