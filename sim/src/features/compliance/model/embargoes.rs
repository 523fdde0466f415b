//! What the cluster's rules say of issues, of own fees, and of money that was accepted before an embargo.

use tributary_chain::policy::rule::{Conditions, Consequence, Tested};
use tributary_types::OutcomeCode::PolicyRefused;
use tributary_types::payment::Payment;
use tributary_types::{Amount, PaymentKind};

use super::checks::refused_by;
use super::rules::{After, Bound, applies, sum_of};
use crate::model::chain::{Chain, Refused};

impl Chain {
    pub(crate) fn check_embargo(&self, leg: &Payment) -> Result<(), Refused> {
        let after = After { amount: 1, ..self.after_paying(leg.debit, 0) };
        let embargo = self.rules_between(leg).into_iter().find(|Bound { rule, .. }| {
            rule.then == Consequence::Refuse
                && is_about_institutions(&rule.when)
                && applies(&rule.when, &[*leg], &after)
        });
        embargo.map_or(Ok(()), |it| Err(refused_by(&it, PolicyRefused)))
    }

    /// The rules that apply to it, or would if a merchant paid.
    pub(super) fn rules_on_issue(&mut self, issue: &Payment) -> Vec<Bound> {
        let kind = if issue.credit.is_user() { PaymentKind::Payout } else { PaymentKind::Transfer };
        let after = After { amount: issue.amount.get(), ..After::default() };
        let mut rules = self.rules_between(issue);
        rules.retain(|it| applies(&it.rule.when, &[*issue, Payment { kind, ..*issue }], &after));
        self.block.seen.extend(refuses(&rules).then_some("policies: issue refused"));
        rules
    }

    /// Removes an own fee that the cluster forbids. Returns one that stays, with the cluster's rules that apply to it.
    pub(super) fn test_own_fee(
        &mut self,
        legs: &[Payment],
        rules: &[Bound],
        after: &After,
        fees: &mut Vec<Payment>,
    ) -> Option<(u128, Vec<Bound>)> {
        let fee = *fees.last().filter(|_| self.version().tests_all_movements)?;
        let rules: Vec<_> = rules.iter().filter(|it| it.is_of_cluster).cloned().collect();
        if self.fees_of(legs, &rules, after).len() == fees.len() {
            return None;
        }
        let (own, balance) = (fee.amount.get(), after.balance.saturating_sub(sum_of(fees)));
        let (today, month, mut applying) = (after.today + own, after.month + own, Vec::new());
        for (legs, amount) in [(&[fee][..], own), (legs, after.amount + own)] {
            let after = After { amount, today, month, balance, ..after.clone() };
            applying
                .extend(rules.iter().filter(|it| applies(&it.rule.when, legs, &after)).cloned());
        }
        if refuses(&applying) {
            self.block.seen.push("policies: own fee forbidden");
            fees.pop();
            return None;
        }
        Some((own, applying))
    }

    /// The cluster's rules for the payer, if the leg goes to another institution.
    fn rules_between(&self, leg: &Payment) -> Vec<Bound> {
        let is_within = leg.debit.institution() == leg.credit.institution();
        if is_within || !self.version().tests_all_movements {
            return Vec::new();
        }
        let side = if leg.debit.is_user() { Tested::Payer } else { Tested::Merchant };
        let rules = self.compliance.in_force.rules_of(leg.debit, leg.asset, side);
        rules.into_iter().filter(|it| it.is_of_cluster).collect()
    }
}

fn refuses(rules: &[Bound]) -> bool {
    rules.iter().any(|it| it.rule.then == Consequence::Refuse)
}

fn is_about_institutions(when: &Conditions) -> bool {
    let amounts = [when.amount_above.filter(|it| *it > Amount::ZERO), when.amount_at_most];
    let sums = [when.today_above, when.month_above, when.balance_above, when.balance_below];
    let lists = [&when.payer_institutions, &when.payee_institutions];
    amounts.iter().chain(&sums).all(Option::is_none)
        && (when.between_institutions == Some(true) || lists.iter().any(|it| !it.is_empty()))
}
