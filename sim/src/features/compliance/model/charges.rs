//! A payment to another chain pays its fees with its commit, and stops counting with its refusal.

use tributary_types::PaymentId;
use tributary_types::payment::Payment;

use super::Counters;
use super::checks::Passed;
use crate::model::chain::Chain;

#[derive(Debug, Clone)]
pub(super) struct Charge {
    id: PaymentId,
    /// What was added to the payer's counters, and those.
    counted: Option<(u128, Counters)>,
    fees: Vec<Payment>,
}

impl Chain {
    /// The transfer, or the exchange with this first leg, is in transit.
    pub(crate) fn open_charge(&mut self, first: &Payment, mut passed: Passed) {
        if !self.version().has_free_refusals {
            return self.follow_policies(passed);
        }
        let fees: Vec<_> = passed.fees.drain(..).map(|(fee, _)| fee).collect();
        let paid = passed.paid.map(|(_, amount)| amount);
        self.follow_policies(passed);
        for fee in &fees {
            self.block.seen.push("policies: fee reserved");
            self.reserve_leg(fee);
        }
        let counted = paid.zip(self.accounts.get(&first.debit).and_then(|it| it.counters));
        if counted.is_some() || !fees.is_empty() {
            self.compliance.charges.push(Charge { id: first.id, counted, fees });
        }
    }

    pub(crate) fn end_charge(&mut self, first: &Payment, is_paid: bool) {
        let charges = &mut self.compliance.charges;
        let Some(place) = charges.iter().position(|it| it.id == first.id) else { return };
        let Charge { id, counted, fees } = charges.remove(place);
        fees.iter().for_each(|fee| self.note_income(fee.debit));
        if is_paid {
            return fees.iter().for_each(|fee| self.pay_reserved_fee(fee, id));
        }
        self.block.seen.extend(fees.first().map(|_| "policies: reserved fee released"));
        let counters = self.accounts.get_mut(&first.debit).and_then(|it| it.counters.as_mut());
        if let Some((counters, (amount, then))) = counters.zip(counted) {
            counters.give_back(amount, then);
        }
    }

    pub(crate) fn reserved_fees(&self) -> impl Iterator<Item = &Payment> {
        self.compliance.charges.iter().flat_map(|it| &it.fees)
    }
}
