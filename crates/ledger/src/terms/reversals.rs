//! A reversal: a transaction whose legs give back payments of one block.
//!
//! Each original has one sum, which it shares with its [refunds](super::refunds). The proved *anchor*
//! shows in which slot the originals were booked, so only one chain can keep that sum.

use tributary_chain::terms::{ProvedPayment, Reversal, ReversedLeg, TransactionTerms};
use tributary_routing::routing_account;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Link, OutcomeCode, PaymentKind, PaymentRecord, Receipt, TimeMs};

use super::refunds::{RefundedPayment, account_beside, refund_account};
use crate::limits::GROUP_ROWS_MAX;
use crate::outcome::{Subject, outcome_leaf};
use crate::refusal::{Refusal, ensure};
use crate::sealed::{LogId, Read};
use crate::state::Core;

/// The payment of this outcome, if a reversal can give it back.
#[must_use]
pub fn reversible(record: &PaymentRecord, receipt: &Receipt) -> Option<Payment> {
    use Link::{CaptureOf, FeeOf, LegOf, PartOf};
    let (payment, link) = (record.parse().ok()?, receipt.link());
    let is_reversible = match payment.kind {
        PaymentKind::Payment | PaymentKind::Payout | PaymentKind::Transfer | PaymentKind::Issue => {
            matches!(link, None | Some(CaptureOf(_) | LegOf(_) | FeeOf(_) | PartOf(_)))
        }
        // A refund that names no payment is a payout.
        PaymentKind::Refund => link.is_none(),
        PaymentKind::Redeem => false,
    };
    (is_reversible && receipt.code.is_committed()).then_some(payment)
}

/// The account id under which a chain keeps the reversed and refunded sum of `original`.
///
/// `anchor` is the submitted leg of the original's transaction, or the original itself.
#[must_use]
pub fn reversal_account(original: &Payment, anchor: &Payment) -> AccountId {
    if original.debit.is_user() {
        return refund_account(original);
    }
    let homes = [original.credit, routing_account(anchor.debit, anchor.credit)];
    let customer = homes.into_iter().find(|it| it.is_user());
    customer.map_or(original.credit, |customer| account_beside(customer, original))
}

/// The anchor, if all originals are first outcomes of its block.
pub(super) fn anchor_of_all(reversal: &Reversal) -> Option<&ProvedPayment> {
    let is_in_block = |ReversedLeg { record, receipt, path, .. }: &ReversedLeg| {
        let leaf = outcome_leaf(Subject::Payment(record), receipt);
        !receipt.replay && path.proves(&leaf, &reversal.anchor.tree)
    };
    reversal.originals.iter().all(is_in_block).then_some(&reversal.anchor)
}

impl Core {
    /// Returns the sums that the chain must keep after this transaction: none, unless it is a reversal.
    pub(super) fn check_reversal(
        &self,
        terms: &TransactionTerms,
        legs: &[Payment],
        is_proved: bool,
        time: TimeMs,
    ) -> Result<Vec<RefundedPayment>, Refusal> {
        let Some(reversal) = terms.reversal.as_deref() else { return Ok(Vec::new()) };
        ensure(is_proved, OutcomeCode::ProofInvalid)?;
        let originals = self.find_originals(terms.account, reversal, legs);
        let originals = originals.ok_or(OutcomeCode::NotRefundable)?;
        let (paid, mut sums) = (reversal.anchor.header.time, Vec::with_capacity(legs.len()));
        for ((leg, (original, payer)), it) in legs.iter().zip(originals).zip(&reversal.originals) {
            sums.push(self.sum_after(leg, (original, paid), payer, it.refunded_before, time)?);
        }
        // The new rows must leave the reserve for the sums of migrating slots free.
        let has_room = self.terms.refunded.can_take(GROUP_ROWS_MAX + legs.len());
        ensure(has_room, OutcomeCode::LimitReached)?;
        Ok(sums)
    }

    /// Each leg's original with its [`reversal_account`]. `None` if one cannot be reversed under `account`.
    fn find_originals(
        &self,
        account: AccountId,
        Reversal { anchor: proved, originals }: &Reversal,
        legs: &[Payment],
    ) -> Option<Vec<(Payment, AccountId)>> {
        // This also keeps out a `redeem`, whose proof may be of a block that a restore has lost.
        let anchor = reversible(&proved.record, &proved.receipt)?;
        let is_hf = self.rules.chain == self.rules.hf_chain;
        let is_of_same_kind = (proved.header.chain == self.rules.hf_chain) == is_hf;
        let home = routing_account(anchor.debit, anchor.credit);
        let is_in_slot = is_hf || (home.is_user() && home.slot() == account.slot());
        if !is_of_same_kind || !is_in_slot {
            return None;
        }
        let is_part = |receipt: &Receipt| receipt.link() == Some(Link::PartOf(anchor.id));
        let found = originals.iter().zip(legs).map(|(it, leg)| {
            let original = reversible(&it.record, &it.receipt)?;
            let is_opposite = (original.debit, original.credit, original.asset)
                == (leg.credit, leg.debit, leg.asset);
            // Only its own transaction gives a leg between merchants a slot.
            let needs_anchor = !is_hf && !leg.debit.is_user() && !leg.credit.is_user();
            let has_home = !needs_anchor || (is_part(&it.receipt) && is_part(&proved.receipt));
            (is_opposite && has_home).then(|| (original, reversal_account(&original, &anchor)))
        });
        found.collect()
    }

    pub(super) fn add_reads_of_reversal(&self, reversal: &Reversal, reads: &mut Vec<Read>) {
        let Ok(anchor) = reversal.anchor.record.parse() else { return };
        for original in reversal.originals.iter().filter_map(|it| it.record.parse().ok()) {
            let key = (reversal_account(&original, &anchor).get(), original.id.get());
            self.terms.sealed.log(LogId::Refunded).add_reads(key, reads);
        }
    }
}
