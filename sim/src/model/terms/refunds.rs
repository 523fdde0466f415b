//! Refunds that name their payment and bring its proof.

use std::collections::BTreeMap;

use tributary_chain::terms::{ProvedPayment, RefundTerms};
use tributary_types::payment::Payment;
use tributary_types::{
    Domain, Encode as _, Link, OutcomeCode, PaymentId, PaymentKind, Receipt, TimeMs,
};

use super::linked;
use crate::model::chain::{Chain, Refused, SignedPayment};
use crate::model::channel::is_certified;

/// A payment of which a refund was accepted.
#[derive(Debug, Clone)]
pub struct Refunded {
    pub payment: Payment,
    pub paid: TimeMs,
    /// The amounts of its committed and waiting refunds.
    pub(super) refunds: BTreeMap<PaymentId, u128>,
}

impl Refunded {
    pub fn sum(&self) -> u128 {
        self.refunds.values().sum()
    }
}

impl Chain {
    pub(super) fn refund(
        &mut self,
        signed: SignedPayment<'_>,
        terms: &RefundTerms,
    ) -> Result<Receipt, Refused> {
        let (refund, paid) = (signed.payment, terms.original.header.time);
        let payment = self.payment_to_refund(&refund, &terms.original)?;
        let known = self.terms.refunded.get(&payment.id).cloned();
        let is_new = known.is_none();
        let mut refunded = known.unwrap_or(Refunded { payment, paid, refunds: BTreeMap::new() });
        let sum = refunded.sum();
        if terms.refunded_before.is_some_and(|stated| stated.get() != sum) {
            return Err(Refused { code: OutcomeCode::RefundedTotalDiffers, detail: sum });
        }
        if sum + refund.amount.get() > payment.amount.get() {
            let detail = payment.amount.get() - sum;
            return Err(Refused { code: OutcomeCode::RefundExceedsPayment, detail });
        }
        let sponsors = self.terms.refunded.values().map(|it| it.payment.credit.institution());
        let own = sponsors.filter(|sponsor| *sponsor == signed.batch.institution);
        if is_new && own.count() as u64 >= self.current.limits.refunded_max {
            return Err(OutcomeCode::LimitReached.into());
        }
        let receipt = self.pay(signed)?;
        refunded.refunds.insert(refund.id, refund.amount.get());
        self.terms.refunded.insert(payment.id, refunded);
        if receipt.code == OutcomeCode::AwaitingFunds {
            self.terms.waiting.insert(refund.id, payment.id);
        }
        Ok(linked(receipt, Link::RefundOf(payment.id)))
    }

    fn payment_to_refund(
        &self,
        refund: &Payment,
        proof: &ProvedPayment,
    ) -> Result<Payment, OutcomeCode> {
        if !self.is_proved(proof) {
            return Err(OutcomeCode::ProofInvalid);
        }
        let payment = proof.record.parse().map_err(|_| OutcomeCode::NotRefundable)?;
        if proof.receipt.code != OutcomeCode::Committed
            || payment.kind != PaymentKind::Payment
            || payment.debit != refund.credit
            || payment.credit != refund.debit
            || payment.asset != refund.asset
        {
            return Err(OutcomeCode::NotRefundable);
        }
        let is_recent = proof.header.time > self.current.refund_cutoff;
        if is_recent { Ok(payment) } else { Err(OutcomeCode::RefundPeriodOver) }
    }

    /// Whether a quorum of this chain signed a header that leads back to a first outcome.
    fn is_proved(&self, proof: &ProvedPayment) -> bool {
        let cluster = &self.rules.cluster;
        let mut signed = &proof.header;
        for child in &proof.descendants {
            if child.parent != signed.hash(cluster) {
                return false;
            }
            signed = child;
        }
        // The tag of a payment, its record and its receipt, padded with zeros.
        let mut leaf = [vec![1], proof.record.to_bytes(), proof.receipt.to_bytes()].concat();
        leaf.resize(leaf.len().next_multiple_of(64), 0);
        proof.header.chain == self.id
            && !proof.receipt.replay
            && proof.path.proves(&Domain::Outcome.hash(&leaf), &proof.tree)
            && Domain::Outcome.hash_value(&proof.tree) == proof.header.receipts_root
            && is_certified(cluster, signed, &proof.certificate, &self.rules.chains[&self.id])
    }
}
