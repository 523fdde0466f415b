//! Corrections record what a bank has done with a withdrawal, so no limit, fee or freeze stops them.
//!
//! Each brings the proof of a committed `redeem`. A *return* is an `issue` that gives back at most the
//! amount of one in a kept block. A *rebooking* repeats one that a restore has lost, once. Both count
//! in a refunded sum. The order of the checks is part of consensus.

use tributary_chain::AccountStatus;
use tributary_chain::terms::RefundTerms;
use tributary_types::payment::Payment;
use tributary_types::{Link, OutcomeCode, PaymentId, PaymentKind, Receipt, TimeMs};

use super::refunds::{REBOOKED_LEG, RefundedPayment, is_opposite, refund_account, refundable};
use crate::execute::block::Block;
use crate::execute::payment::PaymentContext;
use crate::execute::permit::Permit;
use crate::execute::permit::hf::HfPermit;
use crate::hf::HfChain;
use crate::ledger::{ChainState, Ledger};
use crate::refusal::{Refusal, ensure};
use crate::state::Core;

/// The refund period of a `redeem` begins this much later, so it outlasts the keys of a withdrawal.
const RETURNABLE_MS: u64 = 400 * 24 * 3_600 * 1_000;

impl Ledger {
    /// The payment is an `issue` or a `redeem`.
    #[inline(never)]
    pub(crate) fn correct(
        &mut self,
        block: &mut Block,
        context: &PaymentContext<'_>,
        terms: &RefundTerms,
        is_proved: bool,
    ) -> Result<Receipt, Refusal> {
        let (core, payment) = (&mut self.core, context.payment);
        core.check_headroom_queue(context)?;
        self.chain_state.check_movement(core, payment)?;
        context.check_authority(core)?;
        context.check_amount(core)?;
        if core.shape.has_moves() {
            core.open_issuer_of(payment)?;
        }
        // Unlike `proof_invalid`, this code stays under the key, so the next attempt knows to omit the proof.
        ensure(is_proved, OutcomeCode::NotRefundable)?;
        let (original, sum) = core.check_correction(payment, terms, block.time)?;
        let receipt = match &mut self.chain_state {
            ChainState::User(user) => {
                let permit = Permit::for_correction(user, core, context)?;
                user.book(core, block, permit)
            }
            ChainState::Hf(hf) => hf.correct(core, context, block.time)?,
        };
        core.keep_refunded(sum);
        if let Some(row) = core.accounts.find(payment.credit).filter(|_| payment.credit.is_user()) {
            core.compliance.leave_out_returned(payment.credit, payment.amount);
            // A closed account must be empty. Its institution decides what happens to the money.
            if core.accounts.row(row).status == AccountStatus::Closed {
                core.accounts.row_mut(row).status = AccountStatus::Frozen;
            }
        }
        Ok(Receipt { detail: Link::CorrectionOf(original).to_detail(), ..receipt })
    }
}

impl Core {
    /// Returns the id of the proved `redeem`, and the sum that the chain must keep afterwards.
    fn check_correction(
        &self,
        payment: &Payment,
        RefundTerms { original: proved, refunded_before }: &RefundTerms,
        time: TimeMs,
    ) -> Result<(PaymentId, RefundedPayment), Refusal> {
        let is_rebooking = payment.kind == PaymentKind::Redeem;
        let is_lost = self.epochs().check(&proved.header).is_err();
        ensure(is_lost == is_rebooking, OutcomeCode::NotRefundable)?;
        let original = refundable(proved, &self.rules.version).ok_or(OutcomeCode::NotRefundable)?;
        let (counted, since) = if is_rebooking {
            let content = |it: &Payment| (it.kind, it.debit, it.credit, it.asset, it.amount);
            // A lost rebooking proves nothing, because the first proof counts again.
            let is_first = proved.receipt.link().is_none();
            ensure(is_first && content(&original) == content(payment), OutcomeCode::NotRefundable)?;
            // Two restores can lose the same payment at two block times, so the time in its id counts.
            (Payment { id: original.id.leg(REBOOKED_LEG), ..original }, original.id.time())
        } else {
            let may_return = payment.debit.has_sponsor_of(payment.credit)
                || self.has_left(payment.credit.institution());
            ensure(may_return && is_opposite(&original, payment), OutcomeCode::NotRefundable)?;
            (original, proved.header.time)
        };
        let (since, payer) = (since.plus_ms(RETURNABLE_MS), refund_account(&counted));
        Ok((original.id, self.sum_after(payment, (counted, since), payer, *refunded_before, time)?))
    }

    /// As any `issue` to another institution, a return is also tested as the payment that it could replace.
    pub(crate) fn check_embargo_of_correction(&self, payment: &Payment) -> Result<(), Refusal> {
        self.check_embargo(payment)?;
        let kind = match payment.kind {
            PaymentKind::Redeem => return Ok(()),
            _ if payment.credit.is_user() => PaymentKind::Payout,
            _ => PaymentKind::Transfer,
        };
        self.check_embargo(&Payment { kind, ..*payment })
    }
}

impl HfChain {
    /// A rebooking that needs the merchant's floats is refused, and recalls them for the next attempt.
    fn correct(
        &mut self,
        core: &mut Core,
        context: &PaymentContext<'_>,
        time: TimeMs,
    ) -> Result<Receipt, Refusal> {
        let refusal = match HfPermit::for_correction(self, core, context) {
            Ok(permit) => return Ok(self.book(core, permit)),
            Err(refusal) => refusal,
        };
        let Payment { debit, amount, .. } = *context.payment;
        if refusal.code == OutcomeCode::InsufficientFunds
            && let Some(number) = self.merchants.find(debit)
        {
            let blocked = core.compliance.restrictions.of(debit).unwrap_or_default().amount;
            let free = self.merchants.row(number).balance().minus(blocked.into());
            if !free.minus(amount.into()).is_negative() {
                self.recall_floats(core, number, time);
            }
        }
        Err(refusal)
    }
}
