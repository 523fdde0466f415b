//! Validator sets and certificates.
//!
//! A certificate is valid if at least a quorum of distinct members of the registered validator set
//! has signed the header. The verifier knows the registered set itself and does not take it from
//! the prover.
//!
//! A header contains the hash of its parent. So a certificate also proves every ancestor of its
//! header, if the headers in between are given ([`Certificate::verify_descent`]).
//!
//! If the chain has changed its validators, the certificate's successions lead from the registered
//! set to the one that signed.

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_types::codec::{
    Decode, DecodeError, EXTENDED, Encode, Reader, decode_list, encode_list,
};
use tributary_types::{
    BlockHeight, Domain, Hash, PublicKey, Signature, SignatureCheck, SigningKey,
};

use crate::header::Header;
use crate::succession::{self, Succession};

/// Most validators of one chain.
pub const VALIDATORS_MAX: usize = 64;
/// Most headers after a proved one, up to and including the descendant that a quorum signed.
pub const DESCENDANTS_MAX: usize = 4_096;

/// The registered validators of a chain, in their fixed order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "UncheckedSet")]
pub struct ValidatorSet {
    version: u64,
    keys: Vec<PublicKey>,
}

/// A set from a file or message before it is checked.
#[derive(Deserialize)]
struct UncheckedSet {
    version: u64,
    keys: Vec<PublicKey>,
}

impl TryFrom<UncheckedSet> for ValidatorSet {
    type Error = ValidatorSetError;
    fn try_from(unchecked: UncheckedSet) -> Result<Self, ValidatorSetError> {
        Self::new(unchecked.version, unchecked.keys)
    }
}

/// Why a list of keys is not a valid validator set.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ValidatorSetError {
    /// No keys, or more than [`VALIDATORS_MAX`].
    #[error("a validator set has 1 to {VALIDATORS_MAX} keys, found {0}")]
    Size(usize),
    #[error("validator key {0} is listed twice")]
    Duplicate(PublicKey),
    /// Signatures for the key need no secret.
    #[error("validator key {0} is weak: anybody can sign for it")]
    WeakKey(PublicKey),
}

impl ValidatorSet {
    /// A set of distinct keys. `version` 0 is the genesis set. This does not look for weak keys:
    /// [`ValidatorSet::check_keys`] does, but it is slow, so it is called only when a set is
    /// registered.
    ///
    /// # Errors
    /// [`ValidatorSetError`] for a bad size or a repeated key.
    pub fn new(version: u64, keys: Vec<PublicKey>) -> Result<Self, ValidatorSetError> {
        if keys.is_empty() || keys.len() > VALIDATORS_MAX {
            return Err(ValidatorSetError::Size(keys.len()));
        }
        for (index, key) in keys.iter().enumerate() {
            if keys[..index].contains(key) {
                return Err(ValidatorSetError::Duplicate(*key));
            }
        }
        Ok(Self { version, keys })
    }

    /// Checks that no key is weak. Anybody can sign for a weak key.
    ///
    /// # Errors
    /// [`ValidatorSetError::WeakKey`] with the first weak key.
    pub fn check_keys(&self) -> Result<(), ValidatorSetError> {
        match self.keys.iter().find(|key| key.is_weak()) {
            Some(key) => Err(ValidatorSetError::WeakKey(*key)),
            None => Ok(()),
        }
    }

    /// The number of rotations since the genesis.
    #[must_use]
    pub const fn version(&self) -> u64 {
        self.version
    }

    /// The keys in order. A vote names the index of its key.
    #[must_use]
    pub fn keys(&self) -> &[PublicKey] {
        &self.keys
    }

    /// Number of signatures that a certificate needs: more than half of the set.
    #[must_use]
    pub fn quorum(&self) -> usize {
        self.keys.len() / 2 + 1
    }

    /// The hash of the set, for [`Header::validator_set`].
    #[must_use]
    pub fn hash(&self) -> Hash {
        Domain::ValidatorSet.hash_value(self)
    }
}

impl Encode for ValidatorSet {
    fn encode(&self, out: &mut Vec<u8>) {
        self.version.encode(out);
        encode_list(&self.keys, out);
    }
}

impl Decode for ValidatorSet {
    const BYTES_MIN: usize = 12;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let version = u64::decode(reader)?;
        let keys = decode_list(reader, "validators", VALIDATORS_MAX)?;
        let found = keys.len() as u64;
        Self::new(version, keys)
            .map_err(|_| DecodeError::Invalid { what: "validator set", value: found })
    }
}

/// One validator's signature over a header that it executed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vote {
    /// Index in the validator set.
    pub validator: u16,
    /// Over [`Header::hash`].
    pub signature: Signature,
}
tributary_types::canonical!(Vote { validator: u16, signature: Signature });

impl Vote {
    /// Signs a header.
    #[must_use]
    pub fn sign(validator: u16, key: &SigningKey, header_hash: &Hash) -> Self {
        Self { validator, signature: key.sign(header_hash) }
    }

    /// Whether this is a signature of a member of `set` over `header_hash`.
    ///
    /// # Errors
    /// [`CertificateError::UnknownValidator`] or [`CertificateError::WrongSignature`].
    pub fn verify(&self, set: &ValidatorSet, header_hash: &Hash) -> Result<(), CertificateError> {
        self.verify_with(set, header_hash, &SignatureCheck::holds)
    }

    /// As [`Vote::verify`]. See [`Certificate::verify_with`] for `holds`.
    ///
    /// # Errors
    /// Those of [`Vote::verify`].
    pub fn verify_with(
        &self,
        set: &ValidatorSet,
        header_hash: &Hash,
        holds: &dyn Fn(&SignatureCheck) -> bool,
    ) -> Result<(), CertificateError> {
        let unknown = CertificateError::UnknownValidator(self.validator);
        let key = set.keys().get(usize::from(self.validator)).ok_or(unknown)?;
        if holds(&SignatureCheck { key: *key, message: *header_hash, signature: self.signature }) {
            Ok(())
        } else {
            Err(CertificateError::WrongSignature(self.validator))
        }
    }
}

/// Signatures of a quorum over one header, ordered by validator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    /// Strictly ascending by validator.
    pub votes: Vec<Vote>,
    /// Ascending. Only a verifier that knows an earlier set than the header's needs them.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "in_files")]
    pub successions: Vec<Succession>,
}

/// A field that only files have. Messages keep the form of the first release.
pub mod in_files {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    /// # Errors
    /// Those of the serializer.
    pub fn serialize<T: Serialize, S: Serializer>(field: &T, to: S) -> Result<S::Ok, S::Error> {
        if to.is_human_readable() { field.serialize(to) } else { to.serialize_unit() }
    }

    /// # Errors
    /// Those of the deserializer.
    pub fn deserialize<'de, T, D>(from: D) -> Result<T, D::Error>
    where
        T: Deserialize<'de> + Default,
        D: Deserializer<'de>,
    {
        if from.is_human_readable() { T::deserialize(from) } else { Ok(T::default()) }
    }
}

/// Why a certificate is not valid for a header.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum CertificateError {
    /// The header is of another validator set than the registered one.
    #[error("header is of validator set {found}, registered is {expected}")]
    WrongSet {
        /// Hash of the registered set.
        expected: Hash,
        /// The set's hash in the header.
        found: Hash,
    },
    #[error("{found} signatures, quorum is {needed}")]
    NoQuorum { found: usize, needed: usize },
    /// The votes are not strictly ascending by validator.
    #[error("validator {0} signs twice or out of order")]
    NotAscending(u16),
    #[error("validator {0} is not in the set")]
    UnknownValidator(u16),
    #[error("signature of validator {0} is wrong")]
    WrongSignature(u16),
}

/// Why the certificate of a descendant does not prove a header.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum DescentError {
    /// More than [`DESCENDANTS_MAX`] headers up to the signed one.
    #[error("{0} headers up to the signed one, at most {DESCENDANTS_MAX} are allowed")]
    TooMany(usize),
    #[error("the header at height {0} does not follow the one before it")]
    NotAChild(BlockHeight),
    /// The certificate is not valid for the last header.
    #[error("certificate: {0}")]
    Certificate(#[from] CertificateError),
}

impl Certificate {
    #[must_use]
    pub const fn new(votes: Vec<Vote>) -> Self {
        Self { votes, successions: Vec::new() }
    }

    /// Checks the certificate of `header` against the registered `set`. Cheap checks come first.
    ///
    /// # Errors
    /// [`CertificateError`] with the rule that fails.
    pub fn verify(
        &self,
        cluster: &Hash,
        header: &Header,
        set: &ValidatorSet,
    ) -> Result<(), CertificateError> {
        self.verify_from(cluster, header, set).map(drop)
    }

    /// As [`Certificate::verify`]. Returns the sets after the registered one, up to the header's.
    ///
    /// # Errors
    /// [`CertificateError`] with the rule that fails.
    pub fn verify_from(
        &self,
        cluster: &Hash,
        header: &Header,
        registered: &ValidatorSet,
    ) -> Result<Vec<&ValidatorSet>, CertificateError> {
        self.verify_with(cluster, header, registered, &SignatureCheck::holds)
    }

    /// As [`Certificate::verify_from`]. `holds` must equal [`SignatureCheck::holds`], but may use a cache.
    ///
    /// # Errors
    /// [`CertificateError`] with the rule that fails.
    pub fn verify_with(
        &self,
        cluster: &Hash,
        header: &Header,
        registered: &ValidatorSet,
        holds: &dyn Fn(&SignatureCheck) -> bool,
    ) -> Result<Vec<&ValidatorSet>, CertificateError> {
        let (mut set, mut later) = (registered, Vec::new());
        let unknown = self.successions.iter().filter(|it| it.next.version > registered.version);
        for succession in unknown {
            if set.hash() == header.validator_set {
                break;
            }
            succession.verify(cluster, header.chain, set)?;
            set = &succession.next;
            later.push(&succession.next);
        }
        self.check_quorum(header, set)?;
        let hash = header.hash(cluster);
        self.votes.iter().try_for_each(|vote| vote.verify_with(set, &hash, holds))?;
        Ok(later)
    }

    /// Checks that this certificate proves `header`. The `descendants` must follow `header` one by
    /// one, and the certificate must be valid for the last of them. Without descendants it must be
    /// valid for `header` itself.
    ///
    /// # Errors
    /// [`DescentError`] with the rule that fails.
    pub fn verify_descent(
        &self,
        cluster: &Hash,
        header: &Header,
        descendants: &[Header],
        set: &ValidatorSet,
    ) -> Result<(), DescentError> {
        let last = last_descendant(cluster, header, descendants)?;
        Ok(self.verify(cluster, last, set)?)
    }

    /// As [`Certificate::verify_descent`], but returns the signatures for the caller to verify.
    /// `set` must be that of the signed header: successions are not followed.
    ///
    /// # Errors
    /// [`DescentError`] with the rule that fails.
    pub fn descent_checks(
        &self,
        cluster: &Hash,
        header: &Header,
        descendants: &[Header],
        set: &ValidatorSet,
    ) -> Result<Vec<SignatureCheck>, DescentError> {
        let signed = last_descendant(cluster, header, descendants)?;
        self.check_quorum(signed, set)?;
        let message = signed.hash(cluster);
        let check = |&Vote { validator, signature }| {
            let key = set.keys().get(usize::from(validator));
            let key = *key.ok_or(CertificateError::UnknownValidator(validator))?;
            Ok(SignatureCheck { key, message, signature })
        };
        self.votes.iter().map(check).collect()
    }

    /// Checks that the votes are of enough different validators of the header's set.
    fn check_quorum(&self, header: &Header, set: &ValidatorSet) -> Result<(), CertificateError> {
        let expected = set.hash();
        if header.validator_set != expected {
            return Err(CertificateError::WrongSet { expected, found: header.validator_set });
        }
        check_signers(&self.votes, set)
    }
}

/// Checks that the votes are of enough different validators.
pub(crate) fn check_signers(votes: &[Vote], set: &ValidatorSet) -> Result<(), CertificateError> {
    let (found, needed) = (votes.len(), set.quorum());
    if found < needed {
        return Err(CertificateError::NoQuorum { found, needed });
    }
    match votes.windows(2).find(|pair| pair[0].validator >= pair[1].validator) {
        Some(pair) => Err(CertificateError::NotAscending(pair[1].validator)),
        None => Ok(()),
    }
}

/// The last of the descendants, which must follow `header` one by one, or `header` itself.
fn last_descendant<'a>(
    cluster: &Hash,
    header: &'a Header,
    descendants: &'a [Header],
) -> Result<&'a Header, DescentError> {
    if descendants.len() > DESCENDANTS_MAX {
        return Err(DescentError::TooMany(descendants.len()));
    }
    let mut last = header;
    for child in descendants {
        if !child.follows(last, cluster) {
            return Err(DescentError::NotAChild(child.height));
        }
        last = child;
    }
    Ok(last)
}

impl Encode for Certificate {
    fn encode(&self, out: &mut Vec<u8>) {
        if !self.successions.is_empty() {
            EXTENDED.encode(out);
            encode_list(&self.successions, out);
        }
        encode_list(&self.votes, out);
    }
}

impl Decode for Certificate {
    const BYTES_MIN: usize = 4;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let successions =
            if reader.take_extended() { succession::decode_all(reader)? } else { Vec::new() };
        Ok(Self { votes: decode_list(reader, "votes", VALIDATORS_MAX)?, successions })
    }
}
