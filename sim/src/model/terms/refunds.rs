//! Refunds that name their payment and bring its proof.

use tributary_chain::merkle::MerklePath;
use tributary_chain::terms::{ExchangeRefund, ProvedExchange, ProvedPayment, RefundTerms};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Amount, Domain, Encode as _, ExchangeStep, Link, OutcomeCode, PaymentId,
    PaymentKind, PaymentRecord, Receipt, SlotRange, TimeMs,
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
    (account_beside(paid.credit, paid), paid.id)
}

/// An id with the slot and the institution of `user`.
pub(super) fn account_beside(user: AccountId, paid: &Payment) -> AccountId {
    let serial = Domain::Terms.hash_value(&(paid.debit, paid.credit)).short() % (1 << 80);
    AccountId::from_u128((user.get() >> 80 << 80) + serial).expect("a user can have any serial")
}

/// The last leg, as if the customer of the first leg had paid it. `None` unless they are the committed ends of one
/// exchange, on the chain of that customer.
pub(super) fn received_by_exchange(ends: &ProvedExchange) -> Option<Payment> {
    let (first, last) = (ends.first.parse().ok()?, ends.last.record.parse().ok()?);
    for receipt in [ends.first_receipt, ends.last.receipt] {
        let is_leg = receipt.link() == Some(Link::ExchangeOf(first.id));
        (is_leg && receipt.code == OutcomeCode::Committed).then_some(())?;
    }
    let has_arrived = ends.last.receipt.exchange_step() == Some(ExchangeStep::Arrived);
    if !first.debit.is_user()
        || first.id == last.id
        || last.kind == PaymentKind::Transfer
        || has_arrived
    {
        return None;
    }
    let kind = if last.credit.is_user() { PaymentKind::Transfer } else { PaymentKind::Payment };
    Some(Payment { kind, debit: first.debit, ..last })
}

/// Whether the tree of `proof` has this outcome.
pub(super) fn is_in_tree(
    record: &PaymentRecord,
    receipt: &Receipt,
    path: &MerklePath,
    proof: &ProvedPayment,
) -> bool {
    // The tag of a payment, its record and its receipt, padded with zeros.
    let mut leaf = [vec![1], record.to_bytes(), receipt.to_bytes()].concat();
    leaf.resize(leaf.len().next_multiple_of(64), 0);
    path.proves(&Domain::Outcome.hash(&leaf), &proof.tree)
}

/// When the refund period of a payment begins.
pub(super) const fn time_paid(paid: &Payment, proof: &ProvedPayment) -> TimeMs {
    match paid.kind {
        PaymentKind::Transfer => paid.id.time(),
        _ => proof.header.time,
    }
}

impl TermsState {
    /// Whether this waiting refund has proved its payment.
    pub(crate) fn names_payment(&self, refund: PaymentId) -> bool {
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
        let proof = &terms.original;
        if !self.is_proved(proof) {
            return Err(OutcomeCode::ProofInvalid.into());
        }
        let is_leg = matches!(proof.receipt.link(), Some(Link::ExchangeOf(_)));
        self.block.seen.extend(is_leg.then_some("exchange: refused, plain refund of a leg"));
        let is_seized = matches!(proof.receipt.link(), Some(Link::SeizedBy(_)));
        let is_final = self.version().has_transactions
            && matches!(
                proof.receipt.link(),
                Some(Link::ReversalIn(_) | Link::Loan(_) | Link::Repayment(_))
            );
        let is_paid =
            proof.receipt.code == OutcomeCode::Committed && !is_seized && !is_leg && !is_final;
        let payment = proof.record.parse().ok().filter(|_| is_paid);
        let sum = self.sum_after(&signed.payment, payment, proof, terms.refunded_before)?;
        let receipt = self.pay(signed)?;
        self.keep_sum(sum);
        Ok(linked(receipt, Link::RefundOf(sum.id)))
    }

    /// `whole` leads from the payer of the refund to its payee, with the amount that is sent.
    pub(crate) fn sum_after_exchange(
        &mut self,
        whole: &Payment,
        terms: &ExchangeRefund,
    ) -> Result<Refunded, Refused> {
        let ProvedExchange { first, first_receipt, first_path, last } = &terms.original;
        if !self.is_proved(last) || !is_in_tree(first, first_receipt, first_path, last) {
            return Err(OutcomeCode::ProofInvalid.into());
        }
        self.sum_after(whole, received_by_exchange(&terms.original), last, terms.refunded_before)
    }

    pub(crate) fn keep_sum(&mut self, sum: Refunded) {
        self.terms.refunded.insert((sum.payer, sum.id), (sum, false));
    }

    /// The sum of a payment with this refund. `payment` is `None` if `proof` shows nothing that can be refunded.
    fn sum_after(
        &mut self,
        refund: &Payment,
        payment: Option<Payment>,
        proof: &ProvedPayment,
        refunded_before: Option<Amount>,
    ) -> Result<Refunded, Refused> {
        let payment =
            payment.filter(|it| is_opposite(it, refund)).ok_or(OutcomeCode::NotRefundable)?;
        let (home, _) = name_of_sum(&payment);
        self.add_to_sum(refund, (home, &payment), time_paid(&payment, proof), refunded_before)
    }

    /// The refund period of `payment` has begun at `paid`. Its sum is kept under `payer`.
    pub(super) fn add_to_sum(
        &mut self,
        refund: &Payment,
        (payer, payment): (AccountId, &Payment),
        paid: TimeMs,
        refunded_before: Option<Amount>,
    ) -> Result<Refunded, Refused> {
        let (id, merchant) = (payment.id, payment.credit);
        if paid <= self.refund_cutoff_of(|slots| slots.has_user(payer)) {
            return Err(OutcomeCode::RefundPeriodOver.into());
        }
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
        if refunded_before.is_some_and(|stated| stated.get() != sum) {
            return Err(Refused { code: OutcomeCode::RefundedTotalDiffers, detail: sum });
        }
        if sum + refund.amount.get() > payment.amount.get() {
            let detail = payment.amount.get().saturating_sub(sum);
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
        Ok(Refunded { id, payer, merchant, sum: sum + refund.amount.get(), paid })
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

    /// Whether a quorum signed a header that leads back to a first outcome. Once slots move, and
    /// for a return or a leg of an exchange, that can be of any chain.
    pub(super) fn is_proved(&self, proof: &ProvedPayment) -> bool {
        let cluster = &self.rules.cluster;
        let mut signed = &proof.header;
        for child in &proof.descendants {
            if child.parent != signed.hash(cluster) {
                return false;
            }
            signed = child;
        }
        let is_returned = self.version().has_returns
            && proof.record.parse().is_ok_and(|it| it.kind == PaymentKind::Transfer);
        let is_leg = self.version().has_exchanges
            && matches!(proof.receipt.link(), Some(Link::ExchangeOf(_)));
        let is_corrected = self.version().has_corrections
            && proof.record.parse().is_ok_and(|it| it.kind == PaymentKind::Redeem);
        let involves_hf = self.is_hf() || proof.header.chain == self.rules.hf_chain;
        let sets = match self.channels.get(&proof.header.chain) {
            _ if proof.header.chain == self.id => &self.validators.sets,
            _ if is_corrected && involves_hf => return false,
            Some(channel) if is_corrected => &channel.sets,
            Some(channel) if self.shape.has_moves || is_returned || is_leg => &channel.sets,
            _ => return false,
        };
        !proof.receipt.replay
            && (is_corrected || !self.is_lost(&proof.header))
            && is_in_tree(&proof.record, &proof.receipt, &proof.path, proof)
            && Domain::Outcome.hash_value(&proof.tree) == proof.header.receipts_root
            && sets.iter().any(|set| is_certified(cluster, signed, &proof.certificate, set))
    }
}

fn is_opposite(payment: &Payment, refund: &Payment) -> bool {
    let is_return = refund.kind == PaymentKind::Transfer;
    payment.kind == if is_return { PaymentKind::Transfer } else { PaymentKind::Payment }
        && payment.debit == refund.credit
        && payment.credit == refund.debit
        && payment.asset == refund.asset
}
