//! Holds, captures and voids.

use tributary_chain::terms::Leg;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Amount, Link, OutcomeCode, PaymentId, Receipt, SlotRange, TimeMs,
};

use super::{check_period, linked};
use crate::model::chain::{Chain, Refused, SignedPayment};
use crate::model::payments::check_available;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Hold {
    pub payment: Payment,
    pub rest: u128,
    pub until: TimeMs,
}

impl Chain {
    /// The money of an account that only captures can spend.
    pub(crate) fn held(&self, account: AccountId) -> u128 {
        let holds = self.terms.holds.values().filter(|hold| hold.payment.debit == account);
        let fees = self.reserved_fees().filter(|fee| fee.debit == account);
        holds.map(|hold| hold.rest).chain(fees.map(|fee| fee.amount.get())).sum()
    }

    pub(in crate::model) fn take_holds(&mut self, holds: &[Hold]) {
        holds.iter().for_each(|hold| self.keep_hold(*hold));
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
    ) -> Result<Receipt, Refused> {
        let (payment, limits) = (signed.payment, self.current.limits);
        if duration_ms == 0 {
            return Err(OutcomeCode::Malformed.into());
        }
        check_period(duration_ms, limits.hold_ms_max)?;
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
        self.keep_hold(Hold { payment, rest: payment.amount.get(), until });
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
        let (hold, legs) = (self.hold_between(payment, id)?, self.checked_legs(*payment, further)?);
        if further.iter().any(|leg| leg.merchant.institution() != payment.credit.institution()) {
            return Err(OutcomeCode::Unauthorized.into());
        }
        let amount = legs.iter().map(|leg| leg.amount.get()).sum();
        let exceeds = Refused { code: OutcomeCode::CaptureExceedsHold, detail: hold.rest };
        let rest = hold.rest.checked_sub(amount).ok_or(exceeds)?;
        if let Err(refused) = self.check_embargo(payment) {
            self.block.seen.push("policies: capture under embargo");
            let is_own = signed.batch.institution == payment.debit.institution();
            return Err(if is_own { refused } else { refused.code.into() });
        }
        self.check_payees(&legs)?;
        if self.is_hold_paused(payment) {
            self.postpone(payment);
            return Err(OutcomeCode::NoHeadroom.into());
        }
        self.terms.holds.remove(&(payment.debit, id));
        if rest > 0 {
            self.keep_hold(Hold { rest, ..hold });
        }
        Ok(linked(self.pay_legs(&legs), Link::CaptureOf(id)))
    }

    /// A void repeats the amount of its hold.
    pub(super) fn void(&mut self, payment: &Payment, id: PaymentId) -> Result<Receipt, Refused> {
        let hold = self.hold_between(payment, id)?;
        if payment.amount != hold.payment.amount {
            return Err(OutcomeCode::HoldNotOpen.into());
        }
        self.terms.holds.remove(&(payment.debit, id));
        Ok(Receipt::refused(OutcomeCode::Voided, Amount::new(hold.rest)))
    }

    /// The hold, if it has the accounts and the asset of `payment`. One that came with its slot in
    /// this block may have ended.
    pub(super) fn hold_between(&self, payment: &Payment, id: PaymentId) -> Result<Hold, Refused> {
        let sides = |it: &Payment| (it.debit, it.credit, it.asset);
        match self.terms.holds.get(&(payment.debit, id)).filter(|hold| self.block.time < hold.until)
        {
            Some(hold) if sides(&hold.payment) == sides(payment) => Ok(*hold),
            _ => Err(OutcomeCode::HoldNotOpen.into()),
        }
    }
}
