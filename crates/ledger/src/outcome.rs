//! The outcomes of a block's payments and operations, in order.
//!
//! The items of the body come first. The *late* outcomes follow: payments of earlier blocks that
//! were decided in this one (a waiting refund, a transfer whose reply came), transfers from
//! other chains that were credited or refused here, and the further legs of splits, exchanges and
//! transactions. The index in this order is the outcome's position in its block, and its leaf in the
//! receipts tree.
//!
//! After the outcomes, the tree has a leaf for each accepted payment that carries a document. So the
//! proof of an outcome has the same form with and without a document.

mod transactions;

use tributary_chain::merkle::{RangePath, TreeCommitment};
use tributary_chain::record::DocumentFingerprint;
use tributary_chain::{Batch, Body, DenseTree, Header, Operation};
use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_list, encode_list};
use tributary_types::payment::Payment;
use tributary_types::{Domain, Hash, PaymentRecord, Position, Receipt};

pub use self::transactions::{BookedLeg, BookedTransaction, LegRole};
use crate::collections::leaves::{Leaves, leaf};

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct BlockOutcomes {
    /// One for each item of the body: per batch its operations, then its payments.
    pub receipts: Vec<Receipt>,
    /// Outcomes of payments that are not in this body.
    pub late: Vec<(PaymentRecord, Receipt)>,
}

/// The payment or operation that an outcome belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Subject<'a> {
    /// A payment of this body, of an earlier one, or of another chain.
    Payment(&'a PaymentRecord),
    Operation(&'a Operation),
}

impl BlockOutcomes {
    #[must_use]
    pub fn len(&self) -> usize {
        self.receipts.len() + self.late.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.receipts.is_empty() && self.late.is_empty()
    }

    /// Every outcome in order of position. `body` is the block's.
    pub fn iter<'a>(&'a self, body: &'a Body) -> impl Iterator<Item = (Subject<'a>, &'a Receipt)> {
        let late = self.late.iter().map(|(record, receipt)| (Subject::Payment(record), receipt));
        subjects(body).zip(&self.receipts).chain(late)
    }

    /// The outcome at `index`. `body` is the block's.
    #[must_use]
    pub fn get<'a>(&'a self, body: &'a Body, index: u32) -> Option<(Subject<'a>, &'a Receipt)> {
        self.iter(body).nth(index as usize)
    }

    /// The payments that this block has accepted with a document, in order. Each leg of a split or
    /// an exchange counts. Repetitions and refusals do not: any institution can cause those for another's payment.
    #[must_use]
    pub fn documents(&self, body: &Body) -> Vec<(Payment, DocumentFingerprint)> {
        let (mut found, mut start) = (Vec::new(), 0);
        for batch in &body.batches {
            for entry in &batch.terms {
                let index = entry.payment as usize;
                if let Some(document) = entry.terms.document
                    && let Some(receipt) = self.receipts.get(start + batch.operations.len() + index)
                    && !(receipt.replay || receipt.code.is_refused())
                    && let Some(Ok(first)) = batch.payments.get(index).map(PaymentRecord::parse)
                {
                    found.extend(entry.terms.all_legs(&first).map(|leg| (leg, document)));
                }
            }
            start += batch.outcome_count();
        }
        found
    }

    /// The receipts tree. `body` is the block's.
    #[must_use]
    pub fn tree(&self, body: &Body) -> DenseTree {
        DenseTree::from_leaves(self.leaves(body))
    }

    /// The root and leaf count of the receipts tree. `body` is the block's.
    #[must_use]
    pub fn commitment(&self, body: &Body) -> TreeCommitment {
        TreeCommitment::of(self.leaves(body))
    }

    fn leaves(&self, body: &Body) -> Vec<Hash> {
        let mut leaves = Leaves::new(Domain::Outcome, self.len());
        for (subject, receipt) in self.iter(body) {
            leaves.push(|out| encode_outcome(subject, receipt, out));
        }
        for (payment, document) in self.documents(body) {
            leaves.push(|out| encode_document(&payment, document, out));
        }
        leaves.finish()
    }
}

/// The header's `receipts_root`: the hash of the receipts tree's root and leaf count.
#[must_use]
pub fn receipts_root(tree: &TreeCommitment) -> Hash {
    Domain::Outcome.hash_value(tree)
}

/// Whether the block of this header has these outcomes, one after the other from `first_index` on.
#[must_use]
pub fn are_in_block<'a>(
    header: &Header,
    path: &RangePath,
    first_index: u32,
    outcomes: impl Iterator<Item = (Subject<'a>, &'a Receipt)>,
) -> bool {
    let mut leaves = Leaves::new(Domain::Outcome, outcomes.size_hint().0);
    for (subject, receipt) in outcomes {
        leaves.push(|out| encode_outcome(subject, receipt, out));
    }
    let tree = path.tree(first_index.into(), leaves.finish());
    tree.is_some_and(|tree| receipts_root(&tree) == header.receipts_root)
}

/// The leaf of one outcome in the receipts tree: the hash of a tag byte, the payment record or
/// operation, and the receipt, padded with zeros to a multiple of 64 bytes.
#[must_use]
pub fn outcome_leaf(subject: Subject<'_>, receipt: &Receipt) -> Hash {
    let mut bytes = Vec::new();
    encode_outcome(subject, receipt, &mut bytes);
    leaf(Domain::Outcome, bytes)
}

/// The leaf of a payment's document in the receipts tree.
#[must_use]
pub fn document_leaf(payment: &Payment, document: DocumentFingerprint) -> Hash {
    let mut bytes = Vec::new();
    encode_document(payment, document, &mut bytes);
    leaf(Domain::Outcome, bytes)
}

/// Its tag follows those of [`Subject::encode`].
fn encode_document(payment: &Payment, document: DocumentFingerprint, out: &mut Vec<u8>) {
    out.push(3);
    (PaymentRecord::from(payment), document).encode(out);
}

/// Every item of a body, in order of execution.
fn subjects(body: &Body) -> impl Iterator<Item = Subject<'_>> {
    body.batches.iter().flat_map(subjects_of)
}

/// Every item of a batch, in order of execution.
#[inline]
pub fn subjects_of(batch: &Batch) -> impl Iterator<Item = Subject<'_>> {
    let operations = batch.operations.iter().map(Subject::Operation);
    operations.chain(batch.payments.iter().map(Subject::Payment))
}

#[inline]
fn encode_outcome(subject: Subject<'_>, receipt: &Receipt, out: &mut Vec<u8>) {
    subject.encode(out);
    receipt.encode(out);
}

impl Subject<'_> {
    /// Appends a tag byte and the canonical bytes.
    #[inline]
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Payment(record) => {
                out.push(1);
                record.encode(out);
            }
            Self::Operation(operation) => {
                out.push(2);
                operation.encode(out);
            }
        }
    }
}

impl Encode for BlockOutcomes {
    fn encode(&self, out: &mut Vec<u8>) {
        encode_list(&self.receipts, out);
        encode_list(&self.late, out);
    }
}

impl Decode for BlockOutcomes {
    const BYTES_MIN: usize = 8;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let limit = Position::INDEX_LIMIT as usize;
        Ok(Self {
            receipts: decode_list(reader, "receipts", limit)?,
            late: decode_list(reader, "late outcomes", limit)?,
        })
    }
}
