//! Applies the policies to an exchange. Payer and payee are each tested against the other, and against their dealer.

use tributary_chain::policy::rule::Consequence;
use tributary_types::OutcomeCode::{DealerUnavailable, PolicyRefused};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, PaymentKind};

use super::checks::{Passed, refused_by};
use crate::model::chain::{Chain, Refused, SignedPayment};

impl Chain {
    /// `whole` leads from the payer to the payee, with the money of the first leg. Only a customer who pays is told
    /// the rule.
    pub(crate) fn check_exchange_policies(
        &mut self,
        signed: SignedPayment<'_>,
        whole: &Payment,
        legs: &[Payment],
    ) -> Result<Passed, Refused> {
        let told = |it: Refused| if whole.debit.is_user() { it } else { it.code.into() };
        // As legs of a split, of which only the first has an amount.
        let own = Payment { amount: Amount::ZERO, ..by_accounts(&legs[0]) };
        let ruling = self.rule_on_payer(&[*whole, own]);
        if let Some(rule) = ruling.refusal() {
            self.block.seen.push("exchange: refused, the payer's rule");
            return Err(told(refused_by(rule, PolicyRefused)));
        }
        for leg in &legs[1..] {
            let applying = self.rule_on_payer(&[by_accounts(leg)]).applying;
            if applying
                .iter()
                .any(|it| matches!(it.rule.then, Consequence::Refuse | Consequence::Approval(_)))
            {
                self.tally(Err((DealerUnavailable, "exchange: refused, a dealer's rule")))?;
            }
        }
        let passed = self.check_payee_of_exchange(whole.debit, &legs[legs.len() - 1])?;
        self.check_approvals(signed, &ruling.applying).map_err(told)?;
        self.block.seen.extend(ruling.fees.first().map(|_| "exchange: has a fee"));
        self.charge(signed, &legs[..1], ruling, passed)
    }

    /// The amount of a last leg is not bounded, so it never counts as a refund.
    pub(crate) fn check_payee_of_exchange(
        &mut self,
        payer: AccountId,
        last: &Payment,
    ) -> Result<Passed, Refused> {
        let kind = if payer.is_user() { PaymentKind::Transfer } else { PaymentKind::Payout };
        let mut passed = Passed::default();
        for tested in [by_accounts(last), Payment { kind, debit: payer, ..*last }] {
            passed = self
                .check_payee(&tested, "exchange: refused, the payee's rule")
                .map_err(|it| it.code)?;
        }
        Ok(passed)
    }
}

/// The leg with the kind that a plain payment between its accounts has.
const fn by_accounts(leg: &Payment) -> Payment {
    let kind = if leg.debit.is_user() {
        PaymentKind::Payment
    } else if leg.credit.is_user() {
        PaymentKind::Payout
    } else {
        PaymentKind::Transfer
    };
    Payment { kind, ..*leg }
}
