//! Reversals. Each original has one sum on one chain, which its refunds share.

use tributary_chain::terms::{Reversal, ReversedLeg, TransactionTerms};
use tributary_routing::routing_account;
use tributary_types::OutcomeCode::{Committed, NotRefundable, ProofInvalid};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Link, PaymentKind, PaymentRecord, Receipt};

use super::Leg;
use crate::model::chain::{Chain, Refused};
use crate::model::terms::refunds::{Refunded, account_beside, is_in_tree, name_of_sum, time_paid};

impl Chain {
    /// Empty if the transaction is no reversal.
    pub(super) fn sums_after_reversal(
        &mut self,
        terms: &TransactionTerms,
        legs: &[Leg],
    ) -> Result<Vec<Refunded>, Refused> {
        let Some(Reversal { anchor, originals }) = terms.reversal.as_deref() else {
            return Ok(Vec::new());
        };
        let is_beside = |it: &ReversedLeg| {
            !it.receipt.replay && is_in_tree(&it.record, &it.receipt, &it.path, anchor)
        };
        if !self.is_proved(anchor) || !originals.iter().all(is_beside) {
            return Err(ProofInvalid.into());
        }
        let first = reversible(&anchor.record, &anchor.receipt).ok_or(NotRefundable)?;
        let (routed, is_hf) = (routing_account(first.debit, first.credit), self.is_hf());
        let is_of_slot = is_hf || routed.is_user() && routed.slot() == terms.account.slot();
        if !is_of_slot || is_hf != (anchor.header.chain == self.rules.hf_chain) {
            return Err(NotRefundable.into());
        }
        let mut checked = Vec::new();
        for ((leg, _), original) in legs.iter().zip(originals) {
            let links = [anchor.receipt.link(), original.receipt.link()];
            let is_anchored = is_hf || links == [Some(Link::PartOf(first.id)); 2];
            let paid = reversible(&original.record, &original.receipt).filter(|it| {
                (it.debit, it.credit, it.asset) == (leg.credit, leg.debit, leg.asset)
                    && (it.debit.is_user() || it.credit.is_user() || is_anchored)
            });
            checked.push((leg, paid.ok_or(NotRefundable)?, original.refunded_before));
        }
        let sums = checked.into_iter().map(|(leg, paid, before)| {
            self.add_to_sum(
                leg,
                (home_of_sum(&paid, routed), &paid),
                time_paid(&paid, anchor),
                before,
            )
        });
        sums.collect()
    }
}

/// A refund that names no payment is a payout.
fn reversible(record: &PaymentRecord, receipt: &Receipt) -> Option<Payment> {
    let payment = record.parse().ok().filter(|_| receipt.code == Committed)?;
    match (payment.kind, receipt.link()) {
        (PaymentKind::Redeem, _) | (PaymentKind::Refund, Some(_)) => None,
        (
            _,
            None | Some(Link::CaptureOf(_) | Link::LegOf(_) | Link::FeeOf(_) | Link::PartOf(_)),
        ) => Some(payment),
        _ => None,
    }
}

/// `routed` is the account that decided the chain of the anchor.
fn home_of_sum(paid: &Payment, routed: AccountId) -> AccountId {
    if paid.debit.is_user() {
        return name_of_sum(paid).0;
    }
    let user = [paid.credit, routed].into_iter().find(|it| it.is_user());
    user.map_or(paid.credit, |it| account_beside(it, paid))
}
