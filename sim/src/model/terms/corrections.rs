//! An issue returns a proved redeem, and a redeem books a lost one again.

use tributary_chain::AccountStatus;
use tributary_chain::terms::RefundTerms;
use tributary_types::payment::Payment;
use tributary_types::{Link, OutcomeCode, PaymentKind, Receipt};

use super::linked;
use crate::model::chain::{Chain, Refused, SignedPayment};
use crate::model::payments::{check_available, check_shape};

impl Chain {
    pub(super) fn correct(
        &mut self,
        signed: SignedPayment<'_>,
        terms: &RefundTerms,
    ) -> Result<Receipt, Refused> {
        let (payment, proof) = (&signed.payment, &terms.original);
        let Payment { debit, credit, amount, .. } = *payment;
        self.check_turn(payment)?;
        check_shape(payment, self.is_hf())?;
        self.check_order(signed, debit)?;
        self.open_issuer(payment)?;
        let is_rebooking = payment.kind == PaymentKind::Redeem;
        if !self.is_proved(proof) || self.is_lost(&proof.header) != is_rebooking {
            return Err(OutcomeCode::NotRefundable.into());
        }
        let may_return = debit.institution() == credit.institution()
            || self.governance.successor_of(credit.institution()).is_some();
        let redeem = proof.record.parse().ok().filter(|it| {
            let is_same = (it.debit, it.credit, it.amount) == (debit, credit, amount);
            (it.kind, it.asset) == (PaymentKind::Redeem, payment.asset)
                && proof.receipt.code == OutcomeCode::Committed
                && !matches!(proof.receipt.link(), Some(Link::ReversalIn(_)))
                && (is_same && proof.receipt.link().is_none()
                    || may_return && (it.debit, it.credit) == (credit, debit))
        });
        let redeem = redeem.ok_or(OutcomeCode::NotRefundable)?;
        let (id, paid) = match is_rebooking {
            true => (redeem.id.leg(u16::MAX), redeem.id.time()),
            false => (redeem.id, proof.header.time),
        };
        let paid = paid.plus_ms(400 * 86_400_000);
        let sum = self.add_to_sum(
            payment,
            (redeem.debit, &Payment { id, ..redeem }),
            paid,
            terms.refunded_before,
        )?;
        self.check_corrected_accounts(signed)?;
        self.check_embargo(payment)?;
        if !is_rebooking {
            let kind = if credit.is_user() { PaymentKind::Payout } else { PaymentKind::Transfer };
            self.check_embargo(&Payment { kind, ..*payment })?;
        }
        self.check_headroom(&[*payment], "clearing: no headroom, correction")?;
        let receipt = self.move_money(payment, self.block.position());
        self.keep_sum(sum);
        self.count_paid(debit, amount.get());
        if let Some(payee) = self.accounts.get_mut(&credit)
            && payee.status == AccountStatus::Closed
        {
            payee.status = AccountStatus::Frozen;
            self.block.seen.push("correction: reopens an account");
        }
        Ok(linked(receipt, Link::CorrectionOf(redeem.id)))
    }

    fn check_corrected_accounts(&mut self, signed: SignedPayment<'_>) -> Result<(), Refused> {
        let Payment { kind, debit, credit, asset, amount, .. } = signed.payment;
        let payer = self.holder(debit).ok_or(OutcomeCode::UnknownDebitAccount)?;
        let payee = self.holder(credit).ok_or(OutcomeCode::UnknownCreditAccount)?;
        if (payer.asset, payee.asset) != (asset, asset) {
            return Err(OutcomeCode::AssetMismatch.into());
        }
        if payer.status == AccountStatus::Closed && !payer.pays_when_closed {
            return Err(OutcomeCode::DebitAccountClosed.into());
        }
        if kind == PaymentKind::Redeem {
            self.check_blocks(&signed.payment)?;
        }
        self.check_owner(&payer, signed)?;
        if let Some(merchant) = self.merchants.get(&debit)
            && payer.available < Some(amount.get())
        {
            let floats = merchant.chains.values().map(|it| {
                it.totals.received + it.funds_sent - it.totals.refunded - it.totals.swept
            });
            let total = merchant.credits - merchant.debits + floats.sum::<u128>();
            if self.unblocked(debit, total) >= amount.get() {
                self.recall_floats(debit);
            }
        }
        check_available(&payer, amount.get())?;
        if payee.room < amount.get() { Err(OutcomeCode::AmountOverflow.into()) } else { Ok(()) }
    }
}
