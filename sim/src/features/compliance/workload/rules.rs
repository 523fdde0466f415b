//! The rules that officers write. Their limits are so low that the usual payments reach them.

use tributary_chain::compliance::ComplianceChange;
use tributary_chain::policy::release::Canary;
use tributary_chain::policy::rule::{Conditions, Consequence, FeeRate, Rule, Tested};
use tributary_chain::policy::{PolicyId, PolicyVersion};
use tributary_types::{Amount, AssetId, InstitutionId, PaymentKind};

use super::name;
use crate::cluster::{BANK, EURO, POUND, SHOPS};
use crate::runtime::prng::{Chance, Prng};
use crate::workload::{Workload, asset_of, every_merchant};

/// A rule has one further condition.
const NARROWED: Chance = Chance::percent(50);
/// The merchant of a fee is any one, which may have another asset or not be open.
const ANY_MERCHANT: Chance = Chance::percent(15);

impl Workload {
    pub(super) fn some_version(
        &self,
        policy: PolicyId,
        version: u32,
        prng: &mut Prng,
    ) -> PolicyVersion {
        let rule = |number| {
            let (tests, mut when, then) = self.draw_rule(prng)?;
            if prng.happens(NARROWED) {
                narrow(&mut when, tests, prng);
            }
            Some(Rule { name: format!("rule {number}").parse().ok()?, tests, when, then })
        };
        PolicyVersion { policy, version, rules: (0..4).filter_map(rule).collect() }
    }

    fn draw_rule(&self, prng: &mut Prng) -> Option<(Tested, Conditions, Consequence)> {
        use Consequence::{Approval, Fee, Refuse};
        use Tested::{Merchant, Payee, Payer};
        let (asset, kind) = (*prng.pick(&[POUND, POUND, POUND, EURO])?, prng.below(15));
        let any = Conditions { asset: Some(asset), ..Conditions::default() };
        let approvers = self.customers.two_of_three(prng.index(2));
        let mut pence = |low, high| Some(Amount::new(prng.between(low, high).into()));
        Some(match kind {
            0 | 1 => (Payer, Conditions { today_above: pence(80, 900), ..any }, Refuse),
            2 => (Payer, Conditions { month_above: pence(150, 1_200), ..any }, Refuse),
            3 => (Payer, Conditions { amount_above: pence(50, 90), ..any }, Refuse),
            4 => (Payer, Conditions { balance_below: pence(100, 900), ..any }, Refuse),
            5 => (Payer, Conditions { tags: vec![name("watched")], ..any }, Refuse),
            6 => (Payee, Conditions { today_above: pence(100, 600), ..any }, Refuse),
            7 => (Payee, Conditions { month_above: pence(200, 900), ..any }, Refuse),
            8 => (Payee, Conditions { balance_above: pence(1_000, 1_600), ..any }, Refuse),
            9 => (Merchant, Conditions { amount_above: pence(130, 400), ..any }, Refuse),
            10 => {
                let when = Conditions { amount_above: pence(40, 120), ..any };
                (*prng.pick(&[Payer, Payer, Merchant])?, when, Approval(approvers))
            }
            _ => {
                let (fixed, most) = (pence(0, 2)?, pence(2, 12).filter(|it| it.get() < 8));
                let when = Conditions { amount_above: pence(0, 30), ..any };
                let fitting = every_merchant().take(3).filter(|it| asset_of(*it) == asset);
                let merchants: Vec<_> = match prng.happens(ANY_MERCHANT) {
                    true => every_merchant().collect(),
                    false => fitting.collect(),
                };
                let (merchant, rate) = (*prng.pick(&merchants)?, *prng.pick(&[15_000, 100_000])?);
                (Payer, when, Fee(FeeRate { merchant, fixed, rate, most }))
            }
        })
    }
}

fn narrow(when: &mut Conditions, tests: Tested, prng: &mut Prng) {
    use PaymentKind::{Payment, Payout, Transfer};
    match prng.below(if tests == Tested::Merchant { 5 } else { 9 }) {
        0 => when.kinds = [Payment, Payout, Transfer].into_iter().skip(prng.index(3)).collect(),
        1 => when.payer_institutions = vec![BANK],
        2 => when.payee_institutions = vec![SHOPS],
        3 => when.between_institutions = Some(prng.below(2) == 0),
        4 => when.amount_at_most = Some(Amount::new(when.amount_above.map_or(0, Amount::get) + 40)),
        5 => when.level_max = Some(0),
        6 => (when.level_min, when.level_max) = (1, Some(1)),
        7 => when.tags.push(name("student")),
        _ => when.without_tags.push(name("business")),
    }
}

/// Makes a mistake in a version or a release.
pub(super) fn spoil(change: &mut ComplianceChange, prng: &mut Prng) {
    let unknown = AssetId::new(999);
    match change {
        ComplianceChange::Publish(table) => match (prng.below(8), table.rules.first_mut()) {
            (0, _) | (_, None) => table.rules.clear(),
            (1, _) => table.version += 1,
            (2, _) => table.version -= 1,
            (3, Some(_)) => table.rules.extend_from_within(..1),
            (4, Some(rule)) => rule.when.asset = None,
            (5, Some(rule)) => rule.when.asset = Some(unknown),
            (6, Some(rule)) => (rule.when.level_min, rule.when.level_max) = (2, Some(1)),
            (_, Some(rule)) => rule.tests = Tested::Merchant,
        },
        ComplianceChange::Release(release) => match prng.below(4) {
            0 => release.version = Some(u32::MAX),
            1 => release.canary = Some(Canary { version: 1, share: 10_000 }),
            2 => release.scope.asset = Some(unknown),
            _ => release.scope.institution = Some(InstitutionId::MAX),
        },
        ComplianceChange::Appoint(_)
        | ComplianceChange::SetQuota(_)
        | ComplianceChange::SetDealerKey(_) => {}
    }
}
