//! What all policies of an account say about one payment.
//!
//! Every rule that applies counts, and any refusal wins. So a further policy can only tighten. Fees are the
//! exception: of the cluster's rules and of the institution's, only the first that applies takes one. If the
//! legs of a split have different first rules, the one with the highest fee on its sum counts.

use std::slice::from_ref;

use serde::{Deserialize, Serialize};
use tributary_types::{AccountId, Amount, InstitutionId, RuleId};

use super::release::ReleasedPolicy;
use super::rule::{Consequence, Facts, Rule};
use crate::signers::Signers;

/// The cluster's, and that of the payer's institution.
pub const FEES_MAX: usize = 2;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ruling {
    /// The first rule that refuses. The other fields are then incomplete.
    pub refusal: Option<RuleId>,
    pub approvals: Vec<(RuleId, Signers)>,
    pub fees: Vec<Fee>,
    /// Whether a rule reads the account's totals, also one that does not apply to this payment.
    pub needs_totals: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fee {
    pub rule: RuleId,
    pub merchant: AccountId,
    pub amount: Amount,
}

/// The rules that a payment is spared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Relief {
    /// The fees of the account's institution.
    OwnFee,
    /// All rules of the account's institution.
    OwnRules,
    /// Those, and the cluster's limits and fees.
    Limits,
}

impl Relief {
    fn skips(self, rule: &Rule, is_own: bool) -> bool {
        let is_fee = matches!(rule.then, Consequence::Fee(_));
        match self {
            Self::OwnFee => is_own && is_fee,
            Self::OwnRules => is_own,
            Self::Limits => is_own || is_fee || rule.is_limit(),
        }
    }
}

impl Ruling {
    /// `policies` ascend by their ids. A fee is not taken if `can_receive` denies its merchant.
    #[inline(always)]
    #[must_use]
    pub fn of(
        policies: &[ReleasedPolicy],
        facts: &Facts<'_>,
        can_receive: &dyn Fn(AccountId) -> bool,
    ) -> Self {
        match needs_totals_if_none_applies(policies, facts) {
            Some(needs_totals) => Self { needs_totals, ..Self::default() },
            None => Self::with_consequences(policies, facts, can_receive, None),
        }
    }

    /// As [`Ruling::of`], without the rules that `relief` names.
    #[must_use]
    pub fn of_pay_out(
        policies: &[ReleasedPolicy],
        facts: &Facts<'_>,
        can_receive: &dyn Fn(AccountId) -> bool,
        relief: Relief,
    ) -> Self {
        Self::with_consequences(policies, facts, can_receive, Some(relief))
    }

    #[inline(never)]
    fn with_consequences(
        policies: &[ReleasedPolicy],
        facts: &Facts<'_>,
        can_receive: &dyn Fn(AccountId) -> bool,
        relief: Option<Relief>,
    ) -> Self {
        let of_rules = |facts: &Facts<'_>| Self::of_rules(policies, facts, relief);
        let is_due = |fee: &Fee| !fee.amount.is_zero() && can_receive(fee.merchant);
        let (mut ruling, fees) = of_rules(facts);
        let mut fees = fees.map(|it| it.filter(is_due));
        // Otherwise a small leg could choose the rate for the whole split.
        for leg in facts.legs.iter().filter(|_| facts.legs.len() > 1) {
            let (_, of_leg) = of_rules(&Facts { legs: from_ref(leg), ..*facts });
            for (fee, other) in fees.iter_mut().zip(of_leg.map(|it| it.filter(is_due))) {
                if other.map(|it| it.amount) > fee.map(|it| it.amount) {
                    *fee = other;
                }
            }
        }
        ruling.fees = fees.into_iter().flatten().collect();
        if !ruling.fees.is_empty() && ruling.refusal.is_none() {
            // The lowest balance must remain after the fees too.
            let balance = facts.balance.checked_sub(ruling.fee_sum()).unwrap_or_default();
            let (after, _) = of_rules(&Facts { balance, ..*facts });
            ruling.refusal = after.refusal;
            let further = after.approvals.into_iter();
            let further: Vec<_> = further.filter(|it| !ruling.approvals.contains(it)).collect();
            ruling.approvals.extend(further);
        }
        ruling
    }

    #[must_use]
    pub fn fee_sum(&self) -> Amount {
        Amount::new(self.fees.iter().fold(0, |sum: u128, it| sum.saturating_add(it.amount.get())))
    }

    /// Without fees. They are returned beside it: the cluster's, and the institution's.
    fn of_rules(
        policies: &[ReleasedPolicy],
        facts: &Facts<'_>,
        relief: Option<Relief>,
    ) -> (Self, [Option<Fee>; FEES_MAX]) {
        let (account, asset) = (facts.account(), facts.legs[0].asset);
        let (mut ruling, mut fees) = (Self::default(), [None; FEES_MAX]);
        for released in binding(policies, account.institution()) {
            let Some(table) = released.table_for(account, asset) else { continue };
            for (place, rule) in table.rules.iter().enumerate() {
                if rule.tests != facts.tested {
                    continue;
                }
                ruling.needs_totals |= rule.when.has_totals();
                if !rule.when.hold_for(facts)
                    || relief.is_some_and(|it| it.skips(rule, table.policy.owner.is_some()))
                {
                    continue;
                }
                let place = u8::try_from(place).unwrap_or(u8::MAX);
                let id = RuleId { policy: released.number, version: table.version, rule: place };
                match &rule.then {
                    Consequence::Refuse => {
                        return (Self { refusal: Some(id), ..ruling }, [None; FEES_MAX]);
                    }
                    Consequence::Approval(signers) => ruling.approvals.push((id, signers.clone())),
                    Consequence::Fee(rate) => {
                        let (merchant, amount) = (rate.merchant, rate.of(facts.amount));
                        let first = &mut fees[usize::from(table.policy.owner.is_some())];
                        first.get_or_insert(Fee { rule: id, merchant, amount });
                    }
                }
            }
        }
        (ruling, fees)
    }
}

/// The short way, which most payments take. `None` if a rule applies.
#[inline(always)]
fn needs_totals_if_none_applies(policies: &[ReleasedPolicy], facts: &Facts<'_>) -> Option<bool> {
    let (account, asset, mut needs_totals) = (facts.account(), facts.legs[0].asset, false);
    for released in binding(policies, account.institution()) {
        let Some(table) = released.table_for(account, asset) else { continue };
        for rule in table.rules.iter().filter(|rule| rule.tests == facts.tested) {
            needs_totals = needs_totals || rule.when.has_totals();
            if rule.when.hold_for(facts) {
                return None;
            }
        }
    }
    Some(needs_totals)
}

/// Of policies that ascend by their ids, those of the cluster and of this institution.
#[inline]
pub fn binding(
    policies: &[ReleasedPolicy],
    institution: InstitutionId,
) -> impl Iterator<Item = &ReleasedPolicy> {
    let owner = |it: &ReleasedPolicy| it.release.policy.owner;
    let own = &policies[policies.partition_point(|it| owner(it) < Some(institution))..];
    let of_cluster = policies.iter().take_while(move |it| owner(it).is_none());
    of_cluster.chain(own.iter().take_while(move |it| owner(it) == Some(institution)))
}
