//! Splits: every leg is checked before the first one is paid.

use tributary_chain::terms::Leg;
use tributary_types::payment::Payment;
use tributary_types::{AccountClass, Link, OutcomeCode, PaymentId, PaymentRecord, Receipt};

use super::linked;
use crate::model::chain::{Chain, Refused, SignedPayment};
use crate::model::ids::Content;
use crate::model::payments::check_available;

impl Chain {
    pub(super) fn split(
        &mut self,
        signed: SignedPayment<'_>,
        further: &[Leg],
    ) -> Result<Receipt, Refused> {
        let legs = self.checked_legs(signed.payment, further)?;
        let (payer, _) = self.parties(&legs[0])?;
        self.check_payees(&legs, false)?;
        self.check_owner(&payer, signed)?;
        check_available(&payer, legs.iter().map(|leg| leg.amount.get()).sum())?;
        let passed = self.check_policies(signed, &legs)?;
        self.check_headroom(&legs, "clearing: no headroom, split")?;
        let receipt = linked(self.pay_legs(&legs), Link::LegOf(legs[0].id));
        self.follow_policies(passed);
        Ok(receipt)
    }

    /// Uses up the id of a leg that may be paid later.
    pub(crate) fn reserve_leg(&mut self, leg: &Payment) {
        self.ids.retire(leg.id, Content::Leg);
    }

    pub(crate) fn pay_reserved_fee(&mut self, fee: &Payment, of: PaymentId) {
        let position = self.block.late_position();
        let paid = linked(self.move_money(fee, position), Link::FeeOf(of));
        self.ids.update(fee.id, paid.code, position);
        self.block.late.push((PaymentRecord::from(fee), paid));
    }

    pub(super) fn checked_legs(
        &self,
        first: Payment,
        further: &[Leg],
    ) -> Result<Vec<Payment>, Refused> {
        let mut legs = vec![first];
        for (number, &Leg { merchant, amount }) in (1..).zip(further) {
            let leg = Payment { id: first.id.leg(number), credit: merchant, amount, ..first };
            self.check_leg(&leg, &legs)?;
            legs.push(leg);
        }
        Ok(legs)
    }

    pub(super) fn check_payees(
        &mut self,
        legs: &[Payment],
        passes_freeze: bool,
    ) -> Result<(), Refused> {
        for leg in legs {
            if self.parties_with(leg, passes_freeze.then_some(leg.debit))?.1.room < leg.amount.get()
            {
                return Err(OutcomeCode::AmountOverflow.into());
            }
        }
        Ok(())
    }

    /// Returns the receipt of the first leg, without a link.
    pub(super) fn pay_legs(&mut self, legs: &[Payment]) -> Receipt {
        let receipt = self.move_money(&legs[0], self.block.position());
        legs[1..].iter().for_each(|leg| self.pay_added_leg(leg, Link::LegOf(legs[0].id)));
        receipt
    }

    /// Pays a further leg, a fee or a seizure as the next late outcome.
    pub(crate) fn pay_added_leg(&mut self, leg: &Payment, link: Link) {
        let position = self.block.late_position();
        let paid = linked(self.move_money(leg, position), link);
        self.ids.remember(leg.id, Content::Leg, paid.code, position);
        self.block.late.push((PaymentRecord::from(leg), paid));
    }

    fn check_leg(&self, leg: &Payment, earlier: &[Payment]) -> Result<(), OutcomeCode> {
        let mistakes = [
            (leg.amount.get() == 0, OutcomeCode::AmountZero),
            (leg.amount.get() > self.version().payment_max, OutcomeCode::AmountOverflow),
            (leg.credit.class() != AccountClass::Hf, OutcomeCode::KindMismatch),
            (earlier.iter().any(|other| other.credit == leg.credit), OutcomeCode::SameAccount),
            (self.ids.contains(leg.id), OutcomeCode::IdReused),
        ];
        mistakes.into_iter().find(|(is_made, _)| *is_made).map_or(Ok(()), |(_, code)| Err(code))
    }
}
