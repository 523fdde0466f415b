//! The third institution does business, and so do others with it, whether it is suspended or not. Once it
//! has left, its successor tries all the same.

use tributary_chain::operation::SetStatus;
use tributary_chain::terms::{Purpose, Terms};
use tributary_chain::{AccountStatus, Action};
use tributary_types::PaymentKind::{Issue, Payout, Redeem, Refund};
use tributary_types::payment::Payment;

use super::issuer_for;
use crate::cluster::{BANK, THIRD};
use crate::context::Context;
use crate::orders::Order;
use crate::workload::Workload;

impl Workload {
    pub(super) fn business_of_third(&mut self, context: &Context) -> Option<Order> {
        context.checks.ledger(context.cluster.hf)?.charter()?;
        let user = *self.prng.pick(&self.customers.plain)?;
        let (merchant, name) = *self.prng.pick(&self.customers.merchants)?;
        let issuer = issuer_for(user, *self.prng.pick(&[BANK, THIRD, THIRD])?, context);
        let (kind, debit, credit) = match self.prng.below(20) {
            0 | 1 => (Issue, issuer, user),
            2 => (Redeem, user, issuer),
            3 => (Refund, merchant, user),
            4 => (Payout, merchant, user),
            5 => (Redeem, merchant, issuer_for(merchant, BANK, context)),
            6 => return Some(self.open_customer(user, context)),
            7 => return Some(self.open_shop(merchant, name, context)),
            8 => {
                let reopen = SetStatus { account: user, status: AccountStatus::Open };
                return Some(self.operation_on(user, Action::SetAccountStatus(reopen), context));
            }
            9..12 => return self.end_hold_of_third(context),
            12 => return self.refund_of_third(context),
            _ => {
                let (payment, purpose) = self.some_spending(user, context)?;
                let order = self.order_for(context, &payment, purpose);
                return Some(Order { institution: self.sender_for(user, context), ..order });
            }
        };
        let payment = self.payment(context, kind, debit, credit, 25);
        let sender = self.sender_for(debit, context);
        Some(self.order_as(context, &payment, sender))
    }

    fn end_hold_of_third(&mut self, context: &Context) -> Option<Order> {
        let holds = context.archive.holds.iter().rev().map(|it| it.payment);
        let hold = holds.filter(|it| self.customers.have_part_in(it)).nth(self.prng.index(4))?;
        let purpose = self.prng.pick(&[Purpose::Capture(hold.id), Purpose::Void(hold.id)])?.clone();
        let payment = Payment { id: self.id(context), ..hold };
        let order = self.order_with(context, &payment, Terms::new(None, purpose));
        Some(Order { institution: self.sender_for(hold.credit, context), ..order })
    }

    fn refund_of_third(&mut self, context: &Context) -> Option<Order> {
        let all = context.archive.paid.iter().rev();
        let mut own = all.filter(|it| it.payment.credit.institution() == THIRD);
        let paid = own.nth(self.prng.index(3))?;
        let order = self.refund_of(context, &paid.payment, paid.proof()?);
        Some(Order { institution: self.sender_for(paid.payment.credit, context), ..order })
    }
}
