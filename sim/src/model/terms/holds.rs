//! Holds and escrows, captures and voids.

use tributary_chain::terms::{Escrow, Leg, Purpose};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Amount, Link, OutcomeCode, PaymentId, Receipt, SlotRange, TimeMs,
};

use super::{check_period, linked};
use crate::model::chain::{Chain, Refused, SignedPayment};
use crate::model::payments::check_available;
use crate::model::signers::check_form;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hold {
    pub payment: Payment,
    pub rest: u128,
    pub until: TimeMs,
    pub escrow: Option<Escrow>,
}

impl Chain {
    /// The money of an account that only captures can spend.
    pub(crate) fn held(&self, account: AccountId) -> u128 {
        let holds = self.terms.holds.values().filter(|hold| hold.payment.debit == account);
        let fees = self.reserved_fees().filter(|fee| fee.debit == account);
        holds.map(|hold| hold.rest).chain(fees.map(|fee| fee.amount.get())).sum()
    }

    pub(in crate::model) fn take_holds(&mut self, holds: &[Hold]) {
        holds.iter().for_each(|hold| self.keep_hold(hold.clone()));
        self.move_headroom(holds, 1);
    }

    fn keep_hold(&mut self, hold: Hold) {
        self.terms.holds.insert((hold.payment.debit, hold.payment.id), hold);
    }

    /// Removes the holds of these slots, and returns them.
    pub(in crate::model) fn give_holds(&mut self, slots: SlotRange) -> Vec<Hold> {
        let given = self.terms.holds.extract_if(.., |(payer, _), _| slots.has_user(*payer));
        let given: Vec<_> = given.map(|(_, hold)| hold).collect();
        self.move_headroom(&given, -1);
        given
    }

    pub(super) fn hold(
        &mut self,
        signed: SignedPayment<'_>,
        duration_ms: u64,
        escrow: Option<&Escrow>,
    ) -> Result<Receipt, Refused> {
        let (payment, limits) = (signed.payment, self.current.limits);
        if duration_ms == 0 {
            return Err(OutcomeCode::Malformed.into());
        }
        check_period(duration_ms, limits.hold_ms_max)?;
        if let Some(Escrow { signers, .. }) = escrow {
            if signers.reset_delay_ms.is_some() {
                return Err(OutcomeCode::Malformed.into());
            }
            check_form(signers).map_err(|(code, _)| code)?;
        }
        let (payer, _) = self.parties(&payment)?;
        self.check_owner(&payer, signed)?;
        check_available(&payer, payment.amount.get())?;
        let sponsors = self.terms.holds.values().map(|hold| hold.payment.debit.institution());
        if sponsors.filter(|it| *it == signed.batch.institution).count() as u64 >= limits.holds_max
        {
            return Err(OutcomeCode::LimitReached.into());
        }
        let passed = self.check_policies(signed, &[payment])?;
        self.check_headroom(&[payment], "clearing: no headroom, hold")?;
        let until = self.block.time.plus_ms(duration_ms);
        self.keep_hold(Hold {
            payment,
            rest: payment.amount.get(),
            until,
            escrow: escrow.cloned(),
        });
        self.follow_policies(passed);
        Ok(Receipt::refused(OutcomeCode::Held, Amount::new(until.get().into())))
    }

    pub(super) fn capture(
        &mut self,
        signed: SignedPayment<'_>,
        id: PaymentId,
        further: &[Leg],
    ) -> Result<Receipt, Refused> {
        let payment = &signed.payment;
        let hold = self.hold_between(payment, id)?;
        self.check_escrow(signed, &hold)?;
        let legs = self.checked_legs(*payment, further)?;
        if further.iter().any(|leg| leg.merchant.institution() != payment.credit.institution()) {
            return Err(OutcomeCode::Unauthorized.into());
        }
        let amount = legs.iter().map(|leg| leg.amount.get()).sum();
        self.check_captured(signed, &hold, payment, amount)?;
        self.check_payees(&legs, hold.escrow.is_some())?;
        if self.is_hold_paused(payment) {
            self.postpone(payment);
            return Err(OutcomeCode::NoHeadroom.into());
        }
        self.release_hold(payment.debit, id, amount);
        Ok(linked(self.pay_legs(&legs), Link::CaptureOf(id)))
    }

    /// `amount` is all that the request takes from the hold.
    pub(super) fn check_captured(
        &mut self,
        signed: SignedPayment<'_>,
        hold: &Hold,
        leg: &Payment,
        amount: u128,
    ) -> Result<(), Refused> {
        if hold.rest < amount {
            return Err(Refused { code: OutcomeCode::CaptureExceedsHold, detail: hold.rest });
        }
        let Err(refused) = self.check_embargo(leg) else { return Ok(()) };
        self.block.seen.push("policies: capture under embargo");
        let is_own = signed.batch.institution == leg.debit.institution();
        Err(if is_own { refused } else { refused.code.into() })
    }

    pub(super) fn release_hold(&mut self, payer: AccountId, id: PaymentId, amount: u128) {
        if let Some(hold) = self.terms.holds.remove(&(payer, id)).filter(|it| amount < it.rest) {
            self.keep_hold(Hold { rest: hold.rest - amount, ..hold });
        }
        self.note_income(payer);
    }

    /// Enough of its keys must have signed, and all but a void need its document.
    pub(super) fn check_escrow(
        &self,
        signed: SignedPayment<'_>,
        hold: &Hold,
    ) -> Result<(), Refused> {
        let Some(Escrow { signers, document }) = &hold.escrow else { return Ok(()) };
        let has_document = signed.terms.is_some_and(|it| {
            document.is_none() || it.document == *document || matches!(it.purpose, Purpose::Void(_))
        });
        let given = self.approvers(signed).unwrap_or_default();
        let count = given.iter().filter(|key| signers.keys.contains(key)).count();
        let is_met = has_document && count >= usize::from(signers.threshold);
        if is_met { Ok(()) } else { Err(OutcomeCode::ApprovalMissing.into()) }
    }

    /// The merchant's side ends a hold. The payer's can end an escrow too, or learn that it is over.
    pub(super) fn party_to_end_hold(&self, signed: SignedPayment<'_>, id: PaymentId) -> AccountId {
        let (Payment { debit, credit, .. }, by) = (signed.payment, signed.batch.institution);
        let is_merchants = by == credit.institution()
            || self.governance.successor_of(credit.institution()) == Some(by)
                && !self.governance.is_suspended(by);
        let is_escrow = match self.terms.holds.get(&(debit, id)) {
            Some(hold) => hold.escrow.is_some(),
            None => signed.terms.is_some_and(|it| it.approval.is_some()),
        };
        if self.version().has_escrows && is_escrow && !is_merchants { debit } else { credit }
    }

    /// A void repeats the amount of its hold.
    pub(super) fn void(
        &mut self,
        signed: SignedPayment<'_>,
        id: PaymentId,
    ) -> Result<Receipt, Refused> {
        let payment = &signed.payment;
        let hold = self.hold_between(payment, id)?;
        self.check_escrow(signed, &hold)?;
        if payment.amount != hold.payment.amount {
            return Err(OutcomeCode::HoldNotOpen.into());
        }
        self.release_hold(payment.debit, id, hold.rest);
        Ok(Receipt::refused(OutcomeCode::Voided, Amount::new(hold.rest)))
    }

    /// The hold, if it has the accounts and the asset of `payment`. One that came with its slot in
    /// this block may have ended.
    pub(super) fn hold_between(&self, payment: &Payment, id: PaymentId) -> Result<Hold, Refused> {
        let sides = |it: &Payment| (it.debit, it.credit, it.asset);
        match self.terms.holds.get(&(payment.debit, id)).filter(|hold| self.block.time < hold.until)
        {
            Some(hold) if sides(&hold.payment) == sides(payment) => Ok(hold.clone()),
            _ => Err(OutcomeCode::HoldNotOpen.into()),
        }
    }
}
