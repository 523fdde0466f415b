//! A signed batch in encoded form, for a router that only forwards it.
//!
//! Decoding reads only the number of payments and skips the payments themselves. So forwarding a
//! batch of thousands of payments costs little more than copying its bytes. The payments are
//! checked only when a node decodes the bytes as a [`Batch`].

use std::borrow::Cow;

use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_list};
use tributary_types::{ChainId, InstitutionId, PaymentRecord, PublicKey, Signature};

use super::{BATCH_OPERATIONS_MAX, BATCH_PAYMENTS_MAX, Batch, skip_attachments};
use crate::operation::Operation;
use crate::terms::further_legs;

/// The encoded batch, with the fields that a router needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SealedBatch {
    chain: ChainId,
    outcome_count: usize,
    further_legs: usize,
    bytes: Vec<u8>,
}

impl SealedBatch {
    /// The chain that executes the batch.
    #[must_use]
    pub const fn chain(&self) -> ChainId {
        self.chain
    }

    /// Like [`Batch::outcome_count`].
    #[must_use]
    pub const fn outcome_count(&self) -> usize {
        self.outcome_count
    }

    /// Its operations, payments and further legs.
    #[must_use]
    pub const fn items_and_legs(&self) -> usize {
        self.outcome_count + self.further_legs
    }
}

impl From<&Batch> for SealedBatch {
    fn from(batch: &Batch) -> Self {
        let (chain, outcome_count) = (batch.chain, batch.outcome_count());
        Self {
            chain,
            outcome_count,
            further_legs: further_legs(&batch.terms),
            bytes: batch.to_bytes(),
        }
    }
}

impl Encode for SealedBatch {
    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.bytes);
    }

    fn bytes_estimate(&self) -> usize {
        self.bytes.len()
    }

    fn held_bytes(&self) -> Cow<'_, [u8]> {
        Cow::Borrowed(&self.bytes)
    }
}

impl Decode for SealedBatch {
    const BYTES_MIN: usize = Batch::BYTES_MIN;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let mut ahead = reader.clone();
        let chain = ChainId::decode(&mut ahead)?;
        InstitutionId::decode(&mut ahead)?;
        PublicKey::decode(&mut ahead)?;
        let operations: Vec<Operation> =
            decode_list(&mut ahead, "operations", BATCH_OPERATIONS_MAX)?;
        let payments = ahead.count("payments", BATCH_PAYMENTS_MAX, PaymentRecord::BYTES)?;
        PaymentRecord::view_each(&mut ahead, payments)?;
        let further_legs = skip_attachments(&mut ahead)?;
        Signature::decode(&mut ahead)?;
        let length = reader.remaining() - ahead.remaining();
        let bytes = reader.take(length, "signed batch")?.to_vec();
        Ok(Self { chain, outcome_count: operations.len() + payments, further_legs, bytes })
    }
}
