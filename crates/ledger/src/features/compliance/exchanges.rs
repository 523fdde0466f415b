//! Applies the policies to an exchange.
//!
//! The payer and the payee are each tested twice: for the payment between the two, and for their leg with the dealer.
//! So neither a rule about the other party nor one about the dealer can be avoided. Each dealer is tested for the leg
//! that it pays. A receipt names a rule only if it is that of a customer who pays: other institutions read it too.

use std::slice::from_ref;

use tributary_chain::policy::rule::Tested;
use tributary_chain::terms::{by_accounts, tested_for_payee, tested_for_payer};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, OutcomeCode, TimeMs};

use super::checks::{Checked, PolicyInput, refuse};
use crate::execute::block::Block;
use crate::execute::payment::PaymentContext;
use crate::execute::permit::Token;
use crate::refusal::{Refusal, ensure};
use crate::state::Core;
use crate::user::UserChain;

impl UserChain {
    /// The input has all legs in the order of the path, and the rows of the customers that are on this chain.
    pub(crate) fn exchange_policies(
        &self,
        token: Token,
        core: &mut Core,
        block: &Block,
        context: &PaymentContext<'_>,
        PolicyInput { legs, payer, payee }: PolicyInput<'_>,
    ) -> Checked {
        let [first, .., last] = legs else {
            return Ok(None);
        };
        let both = tested_for_payer(first, last);
        let (ruling, periods) = match payer {
            Some(row) => self.rule_on(core, block.time, Tested::Payer, &both, row),
            None => (core.rule_on_merchant(&both), None),
        };
        let shown = |it: Refusal| if payer.is_some() { it } else { it.code.into() };
        refuse(ruling.refusal, OutcomeCode::PolicyRefused).map_err(shown)?;
        for leg in &legs[1..] {
            let of_dealer = core.rule_on_merchant(from_ref(&by_accounts(leg)));
            let is_free = of_dealer.refusal.is_none() && of_dealer.approvals.is_empty();
            ensure(is_free, OutcomeCode::DealerUnavailable)?;
        }
        let mut writes = match payee {
            Some(row) => {
                self.exchange_payee_policies(token, core, block.time, (first.debit, last), row)?
            }
            None => None,
        };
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
    pub(crate) fn exchange_payee_policies(
        &self,
        token: Token,
        core: &Core,
        time: TimeMs,
        (payer, last): (AccountId, &Payment),
        row: u32,
    ) -> Checked {
        let [own_leg, whole] = tested_for_payee(payer, last);
        let checked = self.payee_policies(token, core, time, &own_leg, row);
        checked
            .and_then(|_| self.payee_policies(token, core, time, &whole, row))
            .map_err(|it| it.code.into())
    }
}
