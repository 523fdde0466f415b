//! Which rules an account has, when one applies, and which ones can be published.

use std::collections::BTreeSet;

use tributary_chain::policy::release::Release;
use tributary_chain::policy::rule::{Conditions, Consequence, FeeRate, Kinds, Rule, Tested};
use tributary_chain::policy::{PolicyId, PolicyVersion};
use tributary_chain::signers::Signers;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, AccountName, Amount, AssetId, Domain, Encode as _, RuleId,
};

use super::InForce;
use crate::model::rules::PAYMENT_MAX;
use crate::model::signers::check_form;

/// A canary has so many parts of the accounts at most.
pub(super) const SHARES: u16 = 10_000;
pub(super) const TAGS_MAX: usize = 8;
const RULES_MAX: usize = 64;
const INSTITUTIONS_MAX: usize = 64;
const MILLION: u128 = 1_000_000;

/// The tested account as it would be after a payment of `amount`. A merchant has the default for the rest.
#[derive(Debug, Clone, Default)]
pub(super) struct After {
    pub(super) amount: u128,
    pub(super) level: u8,
    pub(super) tags: Vec<AccountName>,
    pub(super) today: u128,
    pub(super) month: u128,
    pub(super) balance: u128,
}

/// A rule that an account has.
#[derive(Debug, Clone)]
pub(super) struct Bound {
    pub(super) id: RuleId,
    pub(super) rule: Rule,
    pub(super) is_of_cluster: bool,
    pub(super) is_of_canary: bool,
}

impl InForce {
    /// The cluster's come first.
    pub(crate) fn versions_of(
        &self,
        account: AccountId,
        asset: AssetId,
    ) -> impl Iterator<Item = (&Release, &PolicyVersion)> {
        self.releases.values().filter_map(move |(release, tables)| {
            let version = match release.canary {
                _ if !binds(release, account, asset) => None,
                Some(it) if lot(release.policy, account) < it.share.into() => Some(it.version),
                _ => release.version,
            };
            Some((release, tables.iter().find(|it| Some(it.version) == version)?))
        })
    }

    pub(super) fn rules_of(&self, account: AccountId, asset: AssetId, side: Tested) -> Vec<Bound> {
        let mut all = Vec::new();
        for (release, table) in self.versions_of(account, asset) {
            let (policy, version) = (number_of(table.policy), table.version);
            let own = (0..).zip(&table.rules).filter(|(_, rule)| rule.tests == side);
            all.extend(own.map(|(place, rule)| Bound {
                id: RuleId { policy, version, rule: place },
                rule: rule.clone(),
                is_of_cluster: table.policy.owner.is_none(),
                is_of_canary: release.version != Some(version),
            }));
        }
        all
    }
}

fn binds(Release { policy, scope, .. }: &Release, account: AccountId, asset: AssetId) -> bool {
    let slot = account.slot().filter(|_| account.class() == AccountClass::User);
    [policy.owner, scope.institution].iter().flatten().all(|it| *it == account.institution())
        && scope.asset.is_none_or(|it| it == asset)
        && scope.slots.is_none_or(|(first, last)| slot.is_some_and(|it| first <= it && it <= last))
}

fn number_of(policy: PolicyId) -> u64 {
    let hash = Domain::Policy.hash_value(&policy);
    hash.as_bytes()[..8].iter().fold(0, |number, byte| (number << 8) + u64::from(*byte))
}

/// An account is in every canary of this policy whose share is larger.
fn lot(policy: PolicyId, account: AccountId) -> u128 {
    const WORD: u128 = 1 << 64;
    let mut bits = u128::from(number_of(policy));
    for half in [account.get() / WORD, account.get() % WORD] {
        bits ^= half;
        for (shift, factor) in [(30, 0xbf58_476d_1ce4_e5b9), (27, 0x94d0_49bb_1331_11eb), (31, 1)] {
            bits = (bits ^ (bits >> shift)) * factor % WORD;
        }
    }
    bits % u128::from(SHARES)
}

pub(super) fn sum_of(legs: &[Payment]) -> u128 {
    legs.iter().map(|it| it.amount.get()).sum()
}

pub(super) fn applies(when: &Conditions, legs: &[Payment], after: &After) -> bool {
    let (first, amount) = (&legs[0], after.amount);
    let floors = [
        (when.amount_above, amount),
        (when.today_above, after.today),
        (when.month_above, after.month),
        (when.balance_above, after.balance),
    ];
    let (payer, kinds) = (first.debit.institution(), when.kinds.to_bytes()[0]);
    let has_kind =
        |leg: &Payment| when.kinds == Kinds::default() || kinds & (1 << leg.kind as u8) != 0;
    let fits = |payee| {
        (when.payee_institutions.is_empty() || when.payee_institutions.contains(&payee))
            && when.between_institutions.is_none_or(|wanted| wanted == (payee != payer))
    };
    floors.iter().all(|(floor, value)| floor.is_none_or(|it| it.get() < *value))
        && when.amount_at_most.is_none_or(|it| amount <= it.get())
        && when.balance_below.is_none_or(|it| after.balance < it.get())
        && when.asset.is_none_or(|it| it == first.asset)
        && (when.level_min..=when.level_max.unwrap_or(u8::MAX)).contains(&after.level)
        && when.tags.iter().all(|it| after.tags.contains(it))
        && when.without_tags.iter().all(|it| !after.tags.contains(it))
        && (when.payer_institutions.is_empty() || when.payer_institutions.contains(&payer))
        && legs.iter().any(|leg| has_kind(leg) && fits(leg.credit.institution()))
}

pub(super) fn fee_for(rate: &FeeRate, amount: u128) -> u128 {
    let fee = rate.fixed.get().saturating_add(amount * u128::from(rate.rate) / MILLION);
    fee.min(rate.most.map_or(u128::MAX, Amount::get)).min(PAYMENT_MAX)
}

pub(super) const fn reads_totals(when: &Conditions) -> bool {
    when.today_above.is_some() || when.month_above.is_some()
}

pub(super) fn can_approve(signers: &Signers) -> bool {
    signers.reset_delay_ms.is_none() && check_form(signers).is_ok()
}

pub(super) fn is_well_formed(PolicyVersion { rules, .. }: &PolicyVersion) -> bool {
    let names: BTreeSet<_> = rules.iter().map(|it| it.name.as_str()).collect();
    (1..=RULES_MAX).contains(&rules.len())
        && names.len() == rules.len()
        && rules.iter().all(is_sound)
}

fn is_sound(Rule { tests, when, then, .. }: &Rule) -> bool {
    let of_account = [when.today_above, when.month_above, when.balance_above, when.balance_below];
    let reads_money = of_account.iter().any(Option::is_some);
    let reads_profile = when.level_min > 0
        || when.level_max.is_some()
        || !(when.tags.is_empty() && when.without_tags.is_empty());
    let spans =
        [(when.amount_above, when.amount_at_most), (when.balance_above, when.balance_below)];
    let has_amount = reads_money || when.amount_above.or(when.amount_at_most).is_some();
    let is_allowed = match then {
        Consequence::Refuse => true,
        Consequence::Approval(signers) => *tests != Tested::Payee && can_approve(signers),
        Consequence::Fee(rate) => {
            *tests == Tested::Payer
                && when.asset.is_some()
                && rate.merchant.class() == AccountClass::Hf
                && u128::from(rate.rate) <= MILLION
                && fee_for(rate, PAYMENT_MAX) > 0
        }
    };
    is_allowed
        && (*tests != Tested::Merchant || !(reads_money || reads_profile))
        && (when.asset.is_some() || !has_amount)
        && when.level_max.is_none_or(|most| when.level_min <= most)
        && spans.iter().all(|(low, high)| low.is_none() || high.is_none() || low < high)
        && when.tags.iter().all(|it| !when.without_tags.contains(it))
        && when.tags.len().max(when.without_tags.len()) <= TAGS_MAX
        && when.payer_institutions.len().max(when.payee_institutions.len()) <= INSTITUTIONS_MAX
}
