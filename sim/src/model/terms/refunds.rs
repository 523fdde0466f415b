//! Refunds that name their payment and bring its proof.

use tributary_chain::terms::{ProvedPayment, RefundTerms};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Domain, Encode as _, Link, OutcomeCode, PaymentId, PaymentKind, Receipt, SlotRange,
    TimeMs,
};

use super::{TermsState, linked};
use crate::model::chain::{Chain, Refused, SignedPayment};
use crate::model::channel::is_certified;
use crate::model::difference::Difference;

/// A payment of which a refund was accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Refunded {
    pub id: PaymentId,
    pub payer: AccountId,
    pub merchant: AccountId,
    /// Of its committed and waiting refunds.
    pub sum: u128,
    pub paid: TimeMs,
}

/// The sum of a transfer stays with its payee's slot, under a serial that both accounts determine.
pub(super) fn name_of_sum(paid: &Payment) -> (AccountId, PaymentId) {
    if paid.kind != PaymentKind::Transfer {
        return (paid.debit, paid.id);
    }
    let serial = Domain::Terms.hash_value(&(paid.debit, paid.credit)).short() % (1 << 80);
    let account = AccountId::from_u128((paid.credit.get() >> 80 << 80) + serial);
    (account.expect("only users return transfers"), paid.id)
}

/// When the refund period of a payment begins.
const fn time_paid(paid: &Payment, proof: &ProvedPayment) -> TimeMs {
    match paid.kind {
        PaymentKind::Transfer => paid.id.time(),
        _ => proof.header.time,
    }
}

impl TermsState {
    /// Whether this waiting refund has proved its payment.
    pub(in crate::model) fn names_payment(&self, refund: PaymentId) -> bool {
        self.pending.get(&refund).is_some_and(|it| it.refund_of.is_some())
    }

    /// All that takes room: the sums that are in no page, and every record of every page.
    pub(in crate::model) fn stored_sums(&self) -> impl Iterator<Item = &Refunded> {
        let unsealed = self.refunded.values().filter(|(_, is_sealed)| !is_sealed);
        unsealed.map(|(sum, _)| sum).chain(self.sum_pages.iter().flatten())
    }
}

impl Chain {
    pub(super) fn refund(
        &mut self,
        signed: SignedPayment<'_>,
        terms: &RefundTerms,
    ) -> Result<Receipt, Refused> {
        let refund = signed.payment;
        let payment = self.payment_to_refund(&refund, &terms.original)?;
        let ((payer, id), merchant) = (name_of_sum(&payment), payment.credit);
        let paid = time_paid(&payment, &terms.original);
        let known = self.terms.refunded.get(&(payer, id)).copied();
        if let Some((_, true)) = known {
            let records = self.terms.sum_pages.iter().flatten();
            self.block.seen.push(
                match records.filter(|it| (it.payer, it.id) == (payer, id)).count() {
                    1 => "sealed: a refunded sum counts",
                    _ => "sealed: the newest of several sums counts",
                },
            );
        }
        let sum = known.map_or(0, |(known, _)| known.sum);
        if terms.refunded_before.is_some_and(|stated| stated.get() != sum) {
            return Err(Refused { code: OutcomeCode::RefundedTotalDiffers, detail: sum });
        }
        if sum + refund.amount.get() > payment.amount.get() {
            let detail = payment.amount.get() - sum;
            return Err(Refused { code: OutcomeCode::RefundExceedsPayment, detail });
        }
        let sponsors = self.terms.stored_sums().map(|it| it.merchant.institution());
        let own = sponsors.filter(|sponsor| *sponsor == merchant.institution()).count();
        // A sealed sum needs a further record. For those the chain has the same room once more.
        let limit = self.current.limits.refunded_max;
        let limit = known.map_or(Some(limit), |(_, is_sealed)| is_sealed.then_some(2 * limit));
        if limit.is_some_and(|limit| own as u64 >= limit) {
            return Err(OutcomeCode::LimitReached.into());
        }
        let receipt = self.pay(signed)?;
        let refunded = Refunded { id, payer, merchant, sum: sum + refund.amount.get(), paid };
        self.terms.refunded.insert((payer, id), (refunded, false));
        Ok(linked(receipt, Link::RefundOf(id)))
    }

    /// Removes the sums of these slots, and returns them.
    pub(in crate::model) fn give_sums(&mut self, slots: SlotRange) -> Vec<Refunded> {
        let given = self.terms.refunded.extract_if(.., |(payer, _), _| slots.has_user(*payer));
        given.map(|(_, (sum, _))| sum).collect()
    }

    /// The rows of a message must be in a page, or among the sums that have just left: `given`.
    pub(in crate::model) fn sums_to_send(
        &mut self,
        rows: &[Refunded],
        given: &[Refunded],
    ) -> Result<Vec<Refunded>, Difference> {
        let is_sealed = |row: &Refunded| self.terms.sum_pages.iter().flatten().any(|it| it == row);
        if let Some(row) = rows.iter().find(|row| !given.contains(row) && !is_sealed(row)) {
            return Err(self.differs("a refunded sum that is sent", "one that is kept", row));
        }
        if rows.iter().any(is_sealed) {
            self.block.seen.push("sealed: refunded sums are copied for a move");
        }
        Ok(rows.to_vec())
    }

    pub(in crate::model) fn take_sums(&mut self, sums: &[Refunded]) {
        for sum in sums {
            let before = self.terms.refunded.insert((sum.payer, sum.id), (*sum, false));
            if before.is_some_and(|(before, _)| before != *sum) {
                self.block.seen.push("sealed: a copied sum replaces an older one");
            }
        }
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
        let is_return = refund.kind == PaymentKind::Transfer;
        if proof.receipt.code != OutcomeCode::Committed
            || matches!(proof.receipt.link(), Some(Link::SeizedBy(_)))
            || payment.kind != if is_return { PaymentKind::Transfer } else { PaymentKind::Payment }
            || payment.debit != refund.credit
            || payment.credit != refund.debit
            || payment.asset != refund.asset
        {
            return Err(OutcomeCode::NotRefundable);
        }
        let cutoff = self.refund_cutoff_of(|slots| slots.has_user(name_of_sum(&payment).0));
        let is_recent = time_paid(&payment, proof) > cutoff;
        if is_recent { Ok(payment) } else { Err(OutcomeCode::RefundPeriodOver) }
    }

    /// Whether a quorum signed a header that leads back to a first outcome. Once slots move, and
    /// for a return, that can be of any chain.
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
        let is_returned = self.version().has_returns
            && proof.record.parse().is_ok_and(|it| it.kind == PaymentKind::Transfer);
        let sets = match self.channels.get(&proof.header.chain) {
            _ if proof.header.chain == self.id => &self.validators.sets,
            Some(channel) if self.shape.has_moves || is_returned => &channel.sets,
            _ => return false,
        };
        !proof.receipt.replay
            && proof.path.proves(&Domain::Outcome.hash(&leaf), &proof.tree)
            && Domain::Outcome.hash_value(&proof.tree) == proof.header.receipts_root
            && sets.iter().any(|set| is_certified(cluster, signed, &proof.certificate, set))
    }
}
