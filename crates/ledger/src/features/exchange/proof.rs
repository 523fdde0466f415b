//! The proof of all legs of an exchange. Their latest outcomes are in one block of the payer's chain.

use serde::{Deserialize, Serialize};
use tributary_chain::Body;
use tributary_chain::merkle::{MerklePath, TreeCommitment};
use tributary_chain::terms::{ProvedExchange, ProvedPayment, QUOTES_MAX, end_to_end};
use tributary_types::payment::Payment;
use tributary_types::{ExchangeStep, Link, PaymentId, PaymentKind, PaymentRecord, Receipt};

use crate::genesis::Genesis;
use crate::outcome::{BlockOutcomes, Subject, outcome_leaf};
use crate::proof::{BlockProof, ProofError, verify_receipts};

/// An exchange that is committed or in transit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExchangeProof {
    pub first: ProvedLeg,
    /// Between dealers, in the order of the path.
    pub middle: Vec<ProvedLeg>,
    pub last: ProvedLeg,
    pub block: BlockProof,
    /// The receipts tree of the block.
    pub tree: TreeCommitment,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProvedLeg {
    pub payment: Payment,
    pub receipt: Receipt,
    pub path: MerklePath,
}

impl ExchangeProof {
    /// `None` if the block has no legs of the exchange `id`. `block`, `body` and `outcomes` must be of the same block.
    #[must_use]
    pub fn from_block(
        block: BlockProof,
        body: &Body,
        outcomes: &BlockOutcomes,
        id: PaymentId,
    ) -> Option<Self> {
        let (tree, mut legs) = (outcomes.tree(body), Vec::new());
        for (index, (subject, receipt)) in (0..).zip(outcomes.iter(body)) {
            if let (Subject::Payment(record), true) = (subject, is_leg(receipt, id)) {
                let (payment, path) = (record.parse().ok()?, tree.path(index)?);
                legs.push(ProvedLeg { payment, receipt: *receipt, path });
            }
        }
        legs.sort_by_key(|leg| place(&leg.payment, id));
        let (last, first) = (legs.pop()?, (!legs.is_empty()).then(|| legs.remove(0))?);
        Some(Self { first, middle: legs, last, block, tree: tree.commitment() })
    }

    /// The id under which it was submitted.
    #[must_use]
    pub const fn id(&self) -> PaymentId {
        if self.first.payment.debit.is_user() {
            self.first.payment.id
        } else {
            self.last.payment.id
        }
    }

    /// In the order of the path.
    pub fn legs(&self) -> impl Iterator<Item = &ProvedLeg> {
        [&self.first].into_iter().chain(&self.middle).chain([&self.last])
    }

    /// The payment from its payer to its payee, with the id and the money of the first leg.
    #[must_use]
    pub fn sent(&self) -> Payment {
        end_to_end(&self.first.payment, &self.last.payment, &self.first.payment)
    }

    /// The payment from its payer to its payee, with the id and the money of the last leg.
    #[must_use]
    pub fn received(&self) -> Payment {
        end_to_end(&self.first.payment, &self.last.payment, &self.last.payment)
    }

    /// Verifies everything from the legs up to the validators of the genesis, and that no leg is left out.
    ///
    /// # Errors
    /// [`ProofError`] for the first invalid part.
    pub fn verify(&self, genesis: &Genesis) -> Result<(), ProofError> {
        self.block.verify(genesis)?;
        verify_receipts(&self.block.header, &self.tree)?;
        let is_in_block = |leg: &ProvedLeg| {
            let record = PaymentRecord::from(&leg.payment);
            leg.path.proves(&outcome_leaf(Subject::Payment(&record), &leg.receipt), &self.tree)
        };
        if !self.legs().all(is_in_block) {
            return Err(ProofError::Path);
        }
        let (id, is_paid_by_customer) = (self.id(), self.first.payment.debit.is_user());
        let further = self.legs().filter(|leg| leg.payment.id != id);
        let ends = [&self.first, &self.last].map(|leg| leg.payment.kind);
        let is_whole = self.legs().all(|leg| is_leg(&leg.receipt, id))
            && (1..=u16::MAX).zip(further).all(|(number, leg)| leg.payment.id == id.leg(number))
            && self.middle.iter().all(|leg| leg.payment.kind == PaymentKind::Transfer)
            && !ends.contains(&PaymentKind::Transfer)
            && self.first.payment != self.last.payment
            && (is_paid_by_customer || self.last.payment.credit.is_user());
        if is_whole { Ok(()) } else { Err(ProofError::OtherPayment) }
    }

    /// What the terms of its refund need.
    #[must_use]
    pub fn into_ends(self) -> ProvedExchange {
        let Self { first, last, block, tree, .. } = self;
        let BlockProof { header, descendants, certificate, .. } = block;
        let ProvedLeg { payment, receipt, path } = last;
        let record = PaymentRecord::from(&payment);
        ProvedExchange {
            first: PaymentRecord::from(&first.payment),
            first_receipt: first.receipt,
            first_path: first.path,
            last: ProvedPayment { record, receipt, path, tree, header, descendants, certificate },
        }
    }
}

/// An arrival is of another chain's exchange, which can have the same id.
fn is_leg(receipt: &Receipt, id: PaymentId) -> bool {
    receipt.link() == Some(Link::ExchangeOf(id))
        && receipt.exchange_step() != Some(ExchangeStep::Arrived)
}

/// Ascends along the path.
fn place(leg: &Payment, id: PaymentId) -> usize {
    match (1..=u16::MAX).take(QUOTES_MAX).position(|number| id.leg(number) == leg.id) {
        Some(further) => further + 1,
        None if leg.debit.is_user() => 0,
        None => QUOTES_MAX + 1,
    }
}
