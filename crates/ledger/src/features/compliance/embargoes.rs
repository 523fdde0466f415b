//! Applies the cluster's policies to money that reaches another institution without a new test of its payer.
//!
//! An *embargo* is a rule of the cluster that refuses, names institutions, and reads no amount, total or balance.
//! It does not stop what is in transit, because the payee's chain may have credited that already.

use std::slice::from_ref;

use tributary_chain::policy::release::ReleasedPolicy;
use tributary_chain::policy::rule::{Consequence, Facts, Rule, Tested};
use tributary_chain::policy::ruling::Ruling;
use tributary_types::payment::Payment;
use tributary_types::{Amount, OutcomeCode, PaymentKind, RuleId};

use super::checks::refuse;
use crate::refusal::Refusal;
use crate::state::Core;

impl Core {
    /// # Errors
    /// `policy_refused`, with the first embargo that binds the payer of this leg.
    pub(crate) fn check_embargo(&self, leg: &Payment) -> Result<(), Refusal> {
        if !self.is_bound_between_institutions(leg) {
            return Ok(());
        }
        // Any amount above zero gives the same answer.
        let mut facts = merchant_facts(from_ref(leg), Amount::new(1));
        if leg.debit.is_user() {
            facts.tested = Tested::Payer;
            if let Some(row) = self.compliance.profiles.get(leg.debit.get()) {
                (facts.level, facts.tags) = (row.profile.level, row.profile.tags.as_slice());
            }
        }
        let binds =
            |it: &Rule| it.tests == facts.tested && is_embargo(it) && it.when.hold_for(&facts);
        let embargo = self.cluster_policies().iter().find_map(|released| {
            let table = released.table_for(leg.debit, leg.asset)?;
            let (rule, _) = (0..).zip(&table.rules).find(|(_, rule)| binds(rule))?;
            Some(RuleId { policy: released.number, version: table.version, rule })
        });
        refuse(embargo, OutcomeCode::PolicyRefused)
    }

    /// An issue to another institution is tested as itself, and as the payment that a merchant would make.
    pub(super) fn rule_on_issue(&self, issue: &Payment) -> Ruling {
        if !self.is_bound_between_institutions(issue) {
            return Ruling::default();
        }
        let kind = if issue.credit.is_user() { PaymentKind::Payout } else { PaymentKind::Transfer };
        let legs = [*issue, Payment { kind, ..*issue }];
        Ruling::of(self.cluster_policies(), &merchant_facts(&legs, issue.amount), &|_| false)
    }

    pub(super) fn cluster_policies(&self) -> &[ReleasedPolicy] {
        let all = self.compliance.policies();
        &all[..all.partition_point(|it| it.release.policy.owner.is_none())]
    }

    fn is_bound_between_institutions(&self, leg: &Payment) -> bool {
        self.rules.version.tests_all_movements
            && !self.compliance.policies().is_empty()
            && !leg.debit.has_sponsor_of(leg.credit)
    }
}

#[inline]
pub(super) const fn merchant_facts(legs: &[Payment], amount: Amount) -> Facts<'_> {
    let (tested, none) = (Tested::Merchant, Amount::ZERO);
    Facts { tested, legs, amount, level: 0, tags: &[], today: none, month: none, balance: none }
}

fn is_embargo(Rule { when, then, .. }: &Rule) -> bool {
    let listed = when.payer_institutions.len() + when.payee_institutions.len();
    *then == Consequence::Refuse
        && (listed > 0 || when.between_institutions == Some(true))
        && when.amount_above.is_none_or(|it| it == Amount::ZERO)
        && when.amount_at_most.or(when.balance_above).or(when.balance_below).is_none()
        && !when.has_totals()
}
