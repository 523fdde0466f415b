//! Batches: payments and operations under one institution's signature.
//!
//! The signature covers the cluster, the chain and every byte, so a router that forwards a batch
//! cannot change it. The block contains the signature, so it can be verified again later.

mod attachments;
mod sealed;

use serde::{Deserialize, Serialize};
use tributary_types::codec::{
    Decode, DecodeError, Encode, Reader, decode_list, encode_count, encode_list,
};
use tributary_types::{
    ChainId, Domain, Hash, InstitutionId, PaymentRecord, PublicKey, Signature, SignatureCheck,
    SigningKey, canonical,
};

use crate::operation::Operation;
use crate::terms::{self, PaymentTerms};

pub use self::attachments::skip_attachments;
pub use self::sealed::SealedBatch;

/// Most payments in one batch. Each leg of a split counts as one.
pub const BATCH_PAYMENTS_MAX: usize = 8_192;
/// Most operations in one batch.
pub const BATCH_OPERATIONS_MAX: usize = 4_096;

/// Most bytes of terms in one batch, by [`terms::bytes_max`]. With it, a block and its outcomes fit
/// one message between nodes.
pub const BATCH_TERMS_BYTES_MAX: usize = 1 << 20;

/// An owner's signature over one payment of the batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnerSignature {
    /// Index of the payment in the batch.
    pub payment: u32,
    /// Signs [`terms::owner_message`].
    pub signature: Signature,
}
canonical!(OwnerSignature { payment: u32, signature: Signature });

/// A signed batch for one chain. Operations execute before payments.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Batch {
    /// The chain that executes the batch.
    pub chain: ChainId,
    /// The institution that signed the batch.
    pub institution: InstitutionId,
    /// The key that signed the batch. It must be registered for the institution.
    pub key: PublicKey,
    /// In order of execution.
    pub operations: Vec<Operation>,
    /// In order of execution, after the operations.
    pub payments: Vec<PaymentRecord>,
    /// Strictly ascending by payment.
    pub owner_signatures: Vec<OwnerSignature>,
    /// Strictly ascending by payment.
    pub terms: Vec<PaymentTerms>,
    /// The institution's signature over [`Batch::signing_hash`].
    pub signature: Signature,
}

impl Batch {
    /// The version of the rules that a program must know to decode its operations; 0 without any.
    #[must_use]
    pub fn rules_to_decode(&self) -> u64 {
        self.operations.iter().map(|it| it.action.rules_to_decode()).max().unwrap_or(0)
    }

    /// Signs payments and operations for one chain.
    #[must_use]
    pub fn sign(
        cluster: &Hash,
        chain: ChainId,
        institution: InstitutionId,
        key: &SigningKey,
        operations: Vec<Operation>,
        payments: Vec<PaymentRecord>,
        owner_signatures: Vec<OwnerSignature>,
    ) -> Self {
        Self { operations, payments, owner_signatures, ..Self::empty(chain, institution) }
            .signed(cluster, key)
    }

    /// A batch to fill, and to finish with [`Batch::signed`].
    #[must_use]
    pub fn empty(chain: ChainId, institution: InstitutionId) -> Self {
        let (operations, payments, owner_signatures, terms) = Default::default();
        let (key, signature) = (PublicKey::from_bytes([0; 32]), Signature::from_bytes([0; 64]));
        Self { chain, institution, key, operations, payments, owner_signatures, terms, signature }
    }

    /// The same content with this key and its signature.
    #[must_use]
    pub fn signed(mut self, cluster: &Hash, key: &SigningKey) -> Self {
        self.key = key.public();
        self.signature = key.sign(&self.signing_hash(cluster));
        self
    }

    /// The hash that the institution signs.
    #[must_use]
    pub fn signing_hash(&self, cluster: &Hash) -> Hash {
        // The canonical bytes, but without a copy of the payments.
        let (mut before, mut after) = (Vec::new(), Vec::new());
        self.encode_before_payments(&mut before);
        attachments::encode(&self.owner_signatures, &self.terms, &mut after);
        let payments = PaymentRecord::bytes_of(&self.payments);
        Domain::Batch.hash_parts(&[cluster.as_bytes(), &before, payments, &after])
    }

    /// Whether the signature is that of [`Batch::key`].
    #[must_use]
    pub fn is_signed(&self, cluster: &Hash) -> bool {
        self.signature_check(cluster).holds()
    }

    /// The check behind [`Batch::is_signed`], for callers that join checks or cache keys.
    #[must_use]
    pub fn signature_check(&self, cluster: &Hash) -> SignatureCheck {
        let message = self.signing_hash(cluster);
        SignatureCheck { key: self.key, message, signature: self.signature }
    }

    /// The owner's signature over payment `index`, if the batch contains one.
    #[must_use]
    pub fn owner_signature(&self, index: u32) -> Option<&Signature> {
        let found = self.owner_signatures.binary_search_by_key(&index, |entry| entry.payment);
        found.ok().map(|position| &self.owner_signatures[position].signature)
    }

    /// The hash that the owner signs for payment `index`; `None` if there is no such payment.
    #[must_use]
    pub fn owner_message(&self, cluster: &Hash, index: u32) -> Option<Hash> {
        let record = self.payments.get(index as usize)?;
        Some(terms::owner_message(cluster, record, terms::find(&self.terms, index)))
    }

    /// The number that [`BATCH_PAYMENTS_MAX`] limits.
    #[must_use]
    pub fn payments_and_legs(&self) -> usize {
        self.payments.len() + terms::further_legs(&self.terms)
    }

    /// Number of outcomes from executing the batch: one for each operation and payment.
    #[must_use]
    pub fn outcome_count(&self) -> usize {
        self.operations.len() + self.payments.len()
    }

    /// The size that counts against limits. Unlike [`Encode::bytes_estimate`], it reads all terms.
    #[must_use]
    pub fn counted_bytes(&self) -> usize {
        self.bytes_without_terms() + terms::bytes_max(&self.terms)
    }

    /// Whether [`Batch::counted_bytes`] is at most `bytes_max`. This is quick for a large batch too.
    #[must_use]
    pub fn fits(&self, bytes_max: usize) -> bool {
        self.bytes_without_terms() <= bytes_max && self.counted_bytes() <= bytes_max
    }

    fn bytes_without_terms(&self) -> usize {
        self.payments.len() * PaymentRecord::BYTES
            + self.operations.len() * 160
            + self.owner_signatures.len() * 68
            + 160
    }

    pub(crate) fn decode_without_attachments(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let batch = Self::decode_up_to_attachments(reader)?;
        skip_attachments(reader)?;
        Ok(Self { signature: Signature::decode(reader)?, ..batch })
    }

    fn decode_up_to_attachments(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let mut batch = Self::empty(ChainId::decode(reader)?, InstitutionId::decode(reader)?);
        batch.key = PublicKey::decode(reader)?;
        batch.operations = decode_list(reader, "operations", BATCH_OPERATIONS_MAX)?;
        batch.payments = decode_list(reader, "payments", BATCH_PAYMENTS_MAX)?;
        Ok(batch)
    }

    /// Encodes everything before the bytes of the payments, including their number.
    fn encode_before_payments(&self, out: &mut Vec<u8>) {
        self.chain.encode(out);
        self.institution.encode(out);
        self.key.encode(out);
        encode_list(&self.operations, out);
        encode_count(self.payments.len(), out);
    }
}

impl Encode for Batch {
    fn encode(&self, out: &mut Vec<u8>) {
        self.encode_before_payments(out);
        PaymentRecord::encode_each(&self.payments, out);
        attachments::encode(&self.owner_signatures, &self.terms, out);
        self.signature.encode(out);
    }

    fn bytes_estimate(&self) -> usize {
        self.bytes_without_terms() + PaymentTerms::bytes_estimate_of_all(&self.terms)
    }
}

impl Decode for Batch {
    const BYTES_MIN: usize = 2 + 4 + 32 + 12 + 64;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let mut batch = Self::decode_up_to_attachments(reader)?;
        let (owner_signatures, terms) = attachments::decode(reader)?;
        batch.owner_signatures = owner_signatures;
        batch.signature = Signature::decode(reader)?;
        let ascending =
            batch.owner_signatures.windows(2).all(|pair| pair[0].payment < pair[1].payment);
        let beyond = batch
            .owner_signatures
            .last()
            .is_some_and(|last| last.payment as usize >= batch.payments.len());
        if !ascending || beyond {
            return Err(DecodeError::Invalid { what: "owner signature order", value: 0 });
        }
        if !terms.is_in_order(batch.payments.len()) {
            return Err(DecodeError::Invalid { what: "order of terms", value: 0 });
        }
        let (found, limit) = (batch.payments.len() + terms.further_legs, BATCH_PAYMENTS_MAX);
        if found > limit {
            return Err(DecodeError::TooMany { what: "payments and legs", found, limit });
        }
        Ok(Self { terms: terms.list, ..batch })
    }
}
