//! Replaces `ed25519-zebra` in the fast simulator. The names and the size of signatures are the
//! same, but signing is a thousand times as fast and has **no security at all**: the public key is
//! enough to sign.
//!
//! The simulator can accept that, because its liars use only their own keys. Any other program
//! cannot, so this crate has a workspace of its own. The real signatures are tested where they are
//! used, and the same seeds also run with them.

#[derive(Debug, Clone, Copy)]
pub struct SigningKey([u8; 32]);

/// The key that verifies a signature.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VerificationKey([u8; 32]);

/// The bytes of a key that was not validated yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VerificationKeyBytes([u8; 32]);

/// 64 bytes that depend on the key and the message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Signature([u8; 64]);

/// The signature is wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Error;

impl From<[u8; 32]> for SigningKey {
    fn from(seed: [u8; 32]) -> Self {
        Self(seed)
    }
}

impl AsRef<[u8]> for SigningKey {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl SigningKey {
    #[must_use]
    pub fn sign(&self, message: &[u8]) -> Signature {
        VerificationKey::from(self).signature(message)
    }
}

impl From<&SigningKey> for VerificationKey {
    fn from(key: &SigningKey) -> Self {
        Self(blake3::derive_key("tributary sim fast public key", &key.0))
    }
}

impl TryFrom<[u8; 32]> for VerificationKey {
    type Error = Error;
    fn try_from(bytes: [u8; 32]) -> Result<Self, Error> {
        Ok(Self(bytes))
    }
}

impl From<VerificationKey> for [u8; 32] {
    fn from(key: VerificationKey) -> Self {
        key.0
    }
}

impl From<[u8; 32]> for VerificationKeyBytes {
    fn from(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }
}

impl VerificationKey {
    /// Checks a signature.
    pub fn verify(&self, signature: &Signature, message: &[u8]) -> Result<(), Error> {
        if self.signature(message) == *signature { Ok(()) } else { Err(Error) }
    }

    fn signature(&self, message: &[u8]) -> Signature {
        let hash = blake3::keyed_hash(&self.0, message);
        let mut bytes = [0; 64];
        bytes[..32].copy_from_slice(hash.as_bytes());
        bytes[32..].copy_from_slice(hash.as_bytes());
        Signature(bytes)
    }
}

impl Signature {
    #[must_use]
    pub const fn from_bytes(bytes: &[u8; 64]) -> Self {
        Self(*bytes)
    }

    #[must_use]
    pub const fn to_bytes(&self) -> [u8; 64] {
        self.0
    }
}

/// Verification of many signatures at once.
pub mod batch {
    use super::{Error, Signature, VerificationKey, VerificationKeyBytes};

    /// Signatures to verify together.
    #[derive(Debug, Default)]
    pub struct Verifier {
        fails: bool,
    }

    impl Verifier {
        #[must_use]
        pub fn new() -> Self {
            Self::default()
        }

        pub fn queue(&mut self, (key, signature, message): (VerificationKeyBytes, Signature, &[u8])) {
            self.fails |= VerificationKey(key.0).verify(&signature, message).is_err();
        }

        /// Checks all of them.
        pub fn verify<R>(self, _coefficients: R) -> Result<(), Error> {
            if self.fails { Err(Error) } else { Ok(()) }
        }
    }
}
