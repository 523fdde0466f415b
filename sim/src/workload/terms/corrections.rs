//! Returns of redeems, and rebookings of those that a restore has lost.

use tributary_chain::terms::{Purpose, RefundTerms};
use tributary_types::PaymentKind;
use tributary_types::payment::Payment;

use crate::archive::Archive;
use crate::context::Context;
use crate::orders::Order;
use crate::workload::Workload;

impl Workload {
    /// One in eight is the wrong way round: it rebooks a kept redeem, or returns a lost one.
    pub(super) fn correction(&mut self, context: &Context) -> Option<Order> {
        let Archive { others, lost_redeems, .. } = &context.archive;
        let is_lost = !lost_redeems.is_empty() && self.prng.below(2) == 0;
        let all = if is_lost { lost_redeems } else { others };
        let redeems: Vec<_> = all.iter().filter(|it| it.is_committed_redeem()).collect();
        let chosen = *self.mostly_recent(&redeems)?;
        let mut payment = Payment { id: self.id(context), ..chosen.payment };
        if is_lost == (self.prng.below(8) == 0) {
            let (debit, credit) = (payment.credit, payment.debit);
            let amount = self.part_of(payment.amount);
            payment = Payment { kind: PaymentKind::Issue, debit, credit, amount, ..payment };
        }
        let terms = RefundTerms { refunded_before: None, original: chosen.proof()? };
        Some(self.order_for(context, &payment, Purpose::Refund(Box::new(terms))))
    }
}
