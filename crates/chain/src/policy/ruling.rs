//! What all policies of an account say about one payment.
//!
//! Every rule that applies counts, and any refusal wins. So a further policy can only tighten. Fees are the
//! exception: of the cluster's rules and of the institution's, only the first that applies takes one.

use serde::{Deserialize, Serialize};
use tributary_types::{AccountId, Amount, InstitutionId, RuleId};

use super::release::ReleasedPolicy;
use super::rule::{Consequence, Facts, Tested};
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

impl Ruling {
    /// `policies` ascend by their ids. A fee is not taken if `can_receive` denies its merchant.
    #[must_use]
    pub fn of(
        policies: &[ReleasedPolicy],
        facts: &Facts<'_>,
        can_receive: &dyn Fn(AccountId) -> bool,
    ) -> Self {
        let mut ruling = Self::of_rules(policies, facts, can_receive);
        if !ruling.fees.is_empty() && ruling.refusal.is_none() {
            // The lowest balance must remain after the fees too.
            let balance = facts.balance.checked_sub(ruling.fee_sum()).unwrap_or_default();
            let after = Self::of_rules(policies, &Facts { balance, ..*facts }, &|_| false);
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

    #[inline]
    fn of_rules(
        policies: &[ReleasedPolicy],
        facts: &Facts<'_>,
        can_receive: &dyn Fn(AccountId) -> bool,
    ) -> Self {
        let first = &facts.legs[0];
        let account = if facts.tested == Tested::Payee { first.credit } else { first.debit };
        let (mut ruling, mut has_charged) = (Self::default(), [false; FEES_MAX]);
        for released in binding(policies, account.institution()) {
            let Some(table) = released.table_for(account, first.asset) else { continue };
            for (place, rule) in table.rules.iter().enumerate() {
                if rule.tests != facts.tested {
                    continue;
                }
                ruling.needs_totals |= rule.when.has_totals();
                if !rule.when.hold_for(facts) {
                    continue;
                }
                let place = u8::try_from(place).unwrap_or(u8::MAX);
                let id = RuleId { policy: released.number, version: table.version, rule: place };
                let has_charged = &mut has_charged[usize::from(table.policy.owner.is_some())];
                match &rule.then {
                    Consequence::Refuse => return Self { refusal: Some(id), ..ruling },
                    Consequence::Approval(signers) => ruling.approvals.push((id, signers.clone())),
                    Consequence::Fee(_) if std::mem::replace(has_charged, true) => {}
                    Consequence::Fee(rate) => {
                        let (merchant, amount) = (rate.merchant, rate.of(facts.amount));
                        let is_due = !amount.is_zero() && can_receive(merchant);
                        ruling.fees.extend(is_due.then_some(Fee { rule: id, merchant, amount }));
                    }
                }
            }
        }
        ruling
    }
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
