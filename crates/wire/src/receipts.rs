//! Replies to a batch that need no trust in the node that sends them.

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_chain::epoch::CertifiedBlock;
use tributary_chain::merkle::RangePath;
use tributary_chain::{Batch, Header};
use tributary_types::{Amount, Hash, OutcomeCode, Receipt, Signature};

use crate::canonical;
use crate::node::Submitted;
use crate::router::Outcome;

/// The receipts of a batch, with the proof that a certified block has them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProvedReceipts {
    pub block: CertifiedBlock,
    /// Index of the batch's first outcome in the block.
    pub first_index: u32,
    /// As the block has them.
    #[serde(with = "canonical::bytes")]
    pub receipts: Vec<Receipt>,
    pub path: RangePath,
    /// See [`BatchConfirmation::reused`]. The proof does not cover it.
    pub reused: Vec<u32>,
}

/// What one validator has executed at a position.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BatchConfirmation {
    /// The hash of the block's header.
    pub header: Hash,
    /// The batch's signing hash and signature.
    pub batch: (Hash, Signature),
    /// The receipts that the block calls replays, although their ids were used for other content.
    /// These are indexes in the batch, ascending.
    pub reused: Vec<u32>,
}

/// A refusal whose cause can pass. A dishonest validator can keep the signed batch, and put it into a
/// block then.
#[derive(Debug, Clone, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum NotFinal {
    #[error("{}: {}", .0.receipt.code, .0.receipt.code.reason())]
    Receipt(Outcome),
    /// The validators have not admitted the batch.
    #[error("{0}")]
    Batch(String),
}

impl BatchConfirmation {
    /// For a batch without reused ids.
    #[must_use]
    pub fn of(cluster: &Hash, header: &Header, batch: &Batch) -> Self {
        let batch = (batch.signing_hash(cluster), batch.signature);
        Self { header: header.hash(cluster), batch, reused: Vec::new() }
    }
}

impl Submitted {
    /// Replaces the replays at these indexes by `id_reused`.
    #[must_use]
    pub fn with_reused(mut self, reused: &[u32]) -> Self {
        for index in reused {
            if let Some(receipt) = self.receipts.get_mut(*index as usize).filter(|it| it.replay) {
                *receipt = Receipt::refused(OutcomeCode::IdReused, Amount::ZERO);
            }
        }
        self
    }
}
