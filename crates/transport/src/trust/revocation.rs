//! One revocation: a CA's signature over the public key of a certificate.
//!
//! It names the key, because the key is what a thief has. A hash of the whole certificate would not
//! do: anyone can turn an ECDSA signature into a second valid one.

use std::fmt;

use rcgen::{KeyPair, SigningKey as _};
use rustls_pki_types::{CertificateDer, SubjectPublicKeyInfoDer};
use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_list, encode_list};
use x509_parser::prelude::{FromDer as _, X509Certificate};

use crate::limits::{REVOCATION_SIGNATURE_BYTES_MAX, REVOCATIONS_MAX};

/// Precedes the key in the signed text. No certificate begins like this.
const SIGNED_PREFIX: &[u8] = b"tributary revoked key 1\0";

/// The hash of a certificate's public key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KeyId([u8; blake3::OUT_LEN]);

impl KeyId {
    /// `None` if the certificate cannot be read.
    pub(crate) fn of(certificate: &CertificateDer<'_>) -> Option<Self> {
        let parsed = webpki::EndEntityCert::try_from(certificate).ok()?;
        Some(Self(blake3::hash(&parsed.subject_public_key_info()).into()))
    }

    pub(crate) const fn to_hash(self) -> tributary_types::Hash {
        tributary_types::Hash::from_bytes(self.0)
    }

    fn signed_text(self) -> Vec<u8> {
        [SIGNED_PREFIX, &self.0].concat()
    }
}

impl fmt::Display for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&blake3::Hash::from_bytes(self.0).to_hex())
    }
}

/// The public key of a CA.
#[derive(Debug, Clone)]
pub(crate) struct AuthorityKey {
    pub(crate) id: KeyId,
    key: SubjectPublicKeyInfoDer<'static>,
}

impl AuthorityKey {
    /// `None` if the certificate cannot be read.
    pub(crate) fn of(certificate: &CertificateDer<'_>) -> Option<Self> {
        let (_, parsed) = X509Certificate::from_der(certificate).ok()?;
        let key = parsed.public_key().raw;
        Some(Self { id: KeyId(blake3::hash(key).into()), key: key.to_vec().into() })
    }

    /// Whether this CA signed the certificate, whatever its dates are.
    pub(crate) fn has_issued(&self, certificate: &CertificateDer<'_>) -> bool {
        X509Certificate::from_der(certificate).is_ok_and(|(_, parsed)| {
            self.has_signed(parsed.tbs_certificate.as_ref(), &parsed.signature_value.data)
        })
    }

    fn has_signed(&self, text: &[u8], signature: &[u8]) -> bool {
        webpki::RawPublicKeyEntity::try_from(&self.key).is_ok_and(|key| {
            let mut algorithms = webpki::ALL_VERIFICATION_ALGS.iter();
            algorithms.any(|algorithm| key.verify_signature(*algorithm, text, signature).is_ok())
        })
    }
}

/// Says that every certificate with this key is invalid, for good.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Revocation {
    pub(super) key: KeyId,
    pub(super) authority: KeyId,
    signature: Vec<u8>,
}

impl Revocation {
    #[must_use]
    pub const fn key(&self) -> KeyId {
        self.key
    }

    pub(crate) fn sign(
        key: KeyId,
        authority: &AuthorityKey,
        secret: &KeyPair,
    ) -> Result<Self, rcgen::Error> {
        Ok(Self { key, authority: authority.id, signature: secret.sign(&key.signed_text())? })
    }

    pub(super) fn is_signed_by(&self, authority: &AuthorityKey) -> bool {
        authority.has_signed(&self.key.signed_text(), &self.signature)
    }
}

impl Encode for Revocation {
    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.key.0);
        out.extend_from_slice(&self.authority.0);
        encode_list(&self.signature, out);
    }
}

impl Decode for Revocation {
    const BYTES_MIN: usize = 2 * blake3::OUT_LEN + 4;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            key: KeyId(reader.array("revoked key")?),
            authority: KeyId(reader.array("authority")?),
            signature: decode_list(reader, "signature", REVOCATION_SIGNATURE_BYTES_MAX)?,
        })
    }
}

/// Revocations as they are sent. Their signatures are not checked yet.
#[derive(Debug)]
pub(crate) struct RevocationList(pub(super) Vec<Revocation>);

impl Encode for RevocationList {
    fn encode(&self, out: &mut Vec<u8>) {
        encode_list(&self.0, out);
    }
}

impl Decode for RevocationList {
    const BYTES_MIN: usize = 4;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        decode_list(reader, "revocations", REVOCATIONS_MAX).map(Self)
    }
}
