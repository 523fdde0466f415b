//! Applies the policies to a transaction. Each account is tested once for all that it pays, and once for all
//! that it receives. Legs on holds were tested with their holds.

use tributary_chain::policy::rule::Consequence;
use tributary_types::AccountId;
use tributary_types::OutcomeCode::{IdReused, PolicyRefused};
use tributary_types::payment::Payment;

use super::checks::{Passed, refused_by};
use crate::model::chain::{Chain, Refused, SignedPayment};

impl Chain {
    /// Returns what follows for the payers. For the payees that depends on the loans too.
    pub(crate) fn check_transaction_policies(
        &mut self,
        signed: SignedPayment<'_>,
        legs: &[Payment],
    ) -> Result<Vec<Passed>, Refused> {
        let (mut passed, mut applying) = (Vec::new(), Vec::new());
        let (id, mut fee_count, mut fee_sum) = (signed.payment.id, 0, 0);
        for own in grouped(legs, |leg| leg.debit) {
            let mut ruling = self.rule_on_payer(&own);
            if let Some(rule) = ruling.refusal() {
                self.block.seen.push("policies: transaction refused");
                return Err(refused_by(rule, PolicyRefused));
            }
            for fee in &mut ruling.fees {
                fee.id = id.fee(fee_count);
                (fee_count, fee_sum) = (fee_count + 1, fee_sum + fee.amount.get());
            }
            if let Some(fee) = ruling.fees.first() {
                self.check_fee_max(signed, fee.debit, fee_sum)?;
            }
            if ruling.fees.iter().any(|it| self.ids.contains(it.id)) {
                return Err(IdReused.into());
            }
            applying.append(&mut ruling.applying);
            passed.push(ruling.add_to(Passed::default(), id, &own));
        }
        self.check_incomes(signed, legs)?;
        self.check_approvals(signed, &applying)?;
        Ok(passed)
    }

    /// Only a payee's own institution is told the rule.
    pub(crate) fn check_incomes(
        &mut self,
        signed: SignedPayment<'_>,
        legs: &[Payment],
    ) -> Result<Vec<Passed>, Refused> {
        let mut passed = Vec::new();
        for own in grouped(legs, |leg| leg.credit) {
            let is_own = signed.batch.institution == own[0].credit.institution();
            let checked = self.check_income(&own, "policies: payee refused");
            passed.push(checked.map_err(|it| if is_own { it } else { it.code.into() })?);
        }
        Ok(passed)
    }

    /// An account can both pay and receive, so all counters start before any counts.
    pub(crate) fn follow_all_policies(&mut self, passed: Vec<Passed>) {
        passed.iter().flat_map(|it| &it.counted).for_each(|id| self.start_counters(*id));
        passed.into_iter().for_each(|it| self.follow_policies(it));
    }

    /// Nobody can approve a loan.
    pub(crate) fn may_lend(&mut self, loan: &Payment) -> bool {
        let applying = self.rule_on_payer(&[*loan]).applying;
        applying.iter().all(|it| matches!(it.rule.then, Consequence::Fee(_)))
    }
}

/// In the order in which the accounts first appear.
fn grouped(legs: &[Payment], side: fn(&Payment) -> AccountId) -> Vec<Vec<Payment>> {
    let mut groups: Vec<Vec<Payment>> = Vec::new();
    for leg in legs {
        match groups.iter_mut().find(|it| side(&it[0]) == side(leg)) {
            Some(group) => group.push(*leg),
            None => groups.push(vec![*leg]),
        }
    }
    groups
}
