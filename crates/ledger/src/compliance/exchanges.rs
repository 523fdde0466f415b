//! Applies the policies to an exchange.
//!
//! The payer and the payee are each tested twice: for the payment between the two, and for their leg with the dealer.
//! So neither a rule about the other party nor one about the dealer can be avoided. Each dealer is tested for the leg
//! that it pays. A receipt names a rule only if it is that of a customer who pays: other institutions read it too.

use std::slice::from_ref;

use tributary_chain::policy::rule::Tested;
use tributary_chain::terms::end_to_end;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, OutcomeCode, PaymentKind, TimeMs};

use super::checks::{Checked, Tests, refuse};
use crate::execute::block::Block;
use crate::execute::payment::PaymentContext;
use crate::refusal::{Refusal, ensure};
use crate::state::Core;
use crate::user::UserChain;

impl UserChain {
    /// `tests` has all legs in the order of the path, and the rows of the customers that are on this chain.
    pub(crate) fn check_exchange_policies(
        &self,
        core: &mut Core,
        block: &Block,
        context: &PaymentContext<'_>,
        Tests { legs, payer, payee }: Tests<'_>,
    ) -> Checked {
        let ([first, .., last], false) = (legs, core.compliance.policies().is_empty()) else {
            return Ok(None);
        };
        // As for a split, each owner's highest fee counts. The second payment has no amount, so none counts twice.
        let rule_on = |one: Payment, other: Payment| {
            let both = [one, Payment { amount: Amount::ZERO, ..other }];
            match payer {
                Some(row) => self.rule_on(core, block.time, Tested::Payer, &both, row),
                None => (core.rule_on_merchant(&both), None),
            }
        };
        let (whole, own_leg) = (end_to_end(first, last, first), as_tested(first));
        let ((mut ruling, periods), (of_leg, _)) =
            (rule_on(whole, own_leg), rule_on(own_leg, whole));
        let shown = |it: Refusal| if payer.is_some() { it } else { it.code.into() };
        refuse(ruling.refusal.or(of_leg.refusal), OutcomeCode::PolicyRefused).map_err(shown)?;
        for leg in &legs[1..] {
            let of_dealer = core.rule_on_merchant(from_ref(&as_tested(leg)));
            let is_free = of_dealer.refusal.is_none() && of_dealer.approvals.is_empty();
            ensure(is_free, OutcomeCode::DealerUnavailable)?;
        }
        let mut writes = match payee {
            Some(row) => self.check_exchange_payee(core, block.time, (first.debit, last), row)?,
            None => None,
        };
        ruling.approvals.extend(of_leg.approvals);
        core.check_approvals(context, &ruling.approvals, block.time).map_err(shown)?;
        if let Some(payer) = payer.filter(|_| !ruling.fees.is_empty()) {
            let fees = self.check_fees(core, block, context, (payer, from_ref(first)), &ruling)?;
            writes.get_or_insert_default().fees = Some(fees);
        }
        if let Some(renewed) = payer.zip(periods) {
            writes.get_or_insert_default().periods.push(renewed);
        }
        Ok(writes)
    }

    /// For the customer in this row, whom the last leg of `payer`'s exchange pays.
    pub(crate) fn check_exchange_payee(
        &self,
        core: &Core,
        time: TimeMs,
        (payer, last): (AccountId, &Payment),
        row: u32,
    ) -> Checked {
        // Only the first amount of a refund is bounded, so the payee's rules see none.
        let kind = if payer.is_user() { PaymentKind::Transfer } else { PaymentKind::Payout };
        let whole = Payment { kind, debit: payer, ..*last };
        let checked = self.check_payee(core, time, &as_tested(last), row);
        checked.and_then(|_| self.check_payee(core, time, &whole, row)).map_err(|it| it.code.into())
    }
}

/// A leg has the kind that its customer or shop expects. A dealer's rules go by the accounts.
fn as_tested(leg: &Payment) -> Payment {
    let kind = match (leg.debit.is_user(), leg.credit.is_user()) {
        (true, _) => PaymentKind::Payment,
        (false, true) => PaymentKind::Payout,
        (false, false) => PaymentKind::Transfer,
    };
    Payment { kind, ..*leg }
}
