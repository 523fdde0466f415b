//! Officers publish and release policies, and give customers levels and tags. Regulators give orders.
//!
//! The first front-end acts for the officers, and the second for the regulators. Like those of a charter, these
//! operations are submitted once, and their senders read on the chains what is still missing. The payments of
//! all front-ends meet the policies as they come.

mod orders;
mod payments;
mod rules;

use tributary_chain::Action;
use tributary_chain::compliance::ComplianceChange;
use tributary_chain::policy::PolicyId;
use tributary_chain::policy::profile::ProfileChange;
use tributary_chain::policy::release::{Canary, Release, Scope};
use tributary_chain::record::DocumentFingerprint;
use tributary_chain::regulator::SignedOrder;
use tributary_ledger::Ledger;
use tributary_ledger::clearing::Viewer;
use tributary_ledger::compliance::{ComplianceAnswer, ComplianceQuery, ComplianceView};
use tributary_routing::route_account;
use tributary_types::{AccountId, AccountName, InstitutionId};

use crate::archive::UPGRADED;
use crate::cluster::{BANK, POUND, SHOPS};
use crate::context::Context;
use crate::features::charter::workload::preparations;
use crate::orders::{Order, OrderNumber};
use crate::purposes::barriers::Embargo;
use crate::runtime::prng::{Chance, Prng};
use crate::workload::Workload;
use crate::workload::customers::ledger_of;

const POLICIES: [(Option<InstitutionId>, &str); 4] =
    [(None, "limits"), (None, "scheme"), (Some(BANK), "own"), (Some(SHOPS), "own")];
const TAGS: [&str; 3] = ["business", "student", "watched"];

/// Shortest time between two rounds of one front-end.
const ROUND_US: u64 = 250_000;
/// For so long the officers want the same release of a policy. A resolution needs about that time.
const PLAN_US: u64 = 4_000_000;
/// An officer takes a step that is due.
const DECIDES: Chance = Chance::percent(60);
/// It publishes or releases what no chain takes, or does so for another owner.
const ERRS: Chance = Chance::percent(8);

#[derive(Default)]
pub(crate) struct Officers {
    due_us: u64,
    /// All that regulators have signed, oldest first.
    signed: Vec<SignedOrder>,
}

impl Workload {
    /// Returns the orders that are to be submitted once. Those that may need a resolution go to `orders`.
    pub fn policy_orders(
        &mut self,
        orders: &mut Vec<OrderNumber>,
        context: &mut Context,
    ) -> Vec<OrderNumber> {
        if !context.scenario.policies || self.client > 1 || context.now_us < self.officers.due_us {
            return Vec::new();
        }
        self.officers.due_us = context.now_us + ROUND_US;
        let Some(hf) = context.checks.ledger(context.cluster.hf).filter(|_| self.is_busy(context))
        else {
            return Vec::new();
        };
        let (mut once, mut decided) = (Vec::new(), Vec::new());
        if self.client == 1 {
            once.extend(self.change_profile(context));
            once.extend(self.regulators_orders(hf, context));
        } else {
            for (sender, action) in self.officers_steps(hf, context) {
                let chain = action.named_chain().unwrap_or(hf.chain());
                let order = self.operation(context, chain, sender, action);
                if context.scenario.charter && order.is_administrative() {
                    decided.push(order);
                } else {
                    once.push(order);
                }
            }
        }
        orders.extend(decided.into_iter().map(|it| context.orders.add(it)));
        once.into_iter().map(|it| context.orders.add(it)).collect()
    }

    /// Each with its sender.
    fn officers_steps(&mut self, hf: &Ledger, context: &Context) -> Vec<(InstitutionId, Action)> {
        let missing = preparations(hf, context).unwrap_or_default();
        if !missing.is_empty() {
            return missing.into_iter().map(|it| (BANK, it)).collect();
        }
        let (view, mut steps) = (in_force(hf), Vec::new());
        for (number, (owner, text)) in (0..).zip(POLICIES) {
            let plan = Prng::new(context.scenario.seed).fork_nth("policy", number);
            let policy = PolicyId { owner, name: name(text) };
            let Some(mut change) = self.next_step(policy, &view, &plan, context) else { continue };
            let mut sender = owner.unwrap_or(BANK);
            if self.prng.happens(ERRS) {
                rules::spoil(&mut change, &mut self.prng);
            } else if self.prng.happens(ERRS) {
                sender = self.some_sender();
            }
            steps.push((sender, change));
        }
        steps.extend(self.appointments(&view, context).into_iter().map(|it| (BANK, it)));
        if context.scenario.passes_third_release() {
            let is_wanted = context.now_us / plan_us(context) % 3 == 2;
            steps.extend(Embargo::next_step(&view, is_wanted).map(|it| (BANK, it)));
        }
        steps.retain(|_| self.prng.happens(DECIDES));
        steps.into_iter().map(|(by, it)| (by, Action::ChangeCompliance(Box::new(it)))).collect()
    }

    /// The plan follows from the seed and the time, so a step that is lost is taken again.
    fn next_step(
        &self,
        policy: PolicyId,
        view: &ComplianceView,
        plan: &Prng,
        context: &Context,
    ) -> Option<ComplianceChange> {
        let turn = (context.now_us + plan.fork("phase").below(plan_us(context))) / plan_us(context);
        let newest = view.published.iter().find(|it| it.0 == policy).map_or(0, |it| it.1);
        let present = view.releases.iter().find(|it| it.policy == policy);
        let (mut prng, version) = (plan.fork_nth("release", turn), newest + 1);
        let wanted = some_release(policy, newest, &mut prng, context)?;
        let is_done = present.map_or(wanted == Release::withdrawal(policy), |it| *it == wanted);
        if newest > 0 && !is_done {
            return Some(ComplianceChange::Release(wanted));
        }
        let mut prng = plan.fork_nth("version", version.into());
        (u64::from(newest) <= turn + 1)
            .then(|| ComplianceChange::Publish(self.some_version(policy, version, &mut prng)))
    }

    fn change_profile(&mut self, context: &Context) -> Option<Order> {
        let account = self.some_customer()?;
        ledger_of(account, context).filter(|it| it.rules().version > UPGRADED)?;
        let prng = &mut self.prng;
        let mut tags = |percent| -> Vec<_> {
            TAGS.into_iter().filter(|_| prng.happens(Chance::percent(percent))).map(name).collect()
        };
        let (mut add_tags, remove_tags) = (tags(25), tags(40));
        if prng.below(20) == 0 {
            add_tags.extend((0..prng.between(6, 9)).map(|it| name(&format!("tag-{it}"))));
        }
        let level = *prng.pick(&[None, Some(0), Some(1), Some(2)])?;
        let evidence = (prng.below(2) == 0).then(|| DocumentFingerprint::from_bytes(prng.bytes()));
        let change = ProfileChange { account, level, add_tags, remove_tags, evidence };
        let sender = if prng.happens(ERRS) { self.some_sender() } else { account.institution() };
        let chain = route_account(account, &context.cluster.genesis.routes);
        Some(self.operation(context, chain, sender, Action::ChangeProfile(Box::new(change))))
    }

    fn some_customer(&mut self) -> Option<AccountId> {
        let chain = self.directory.some_chain(&mut self.prng)?;
        self.directory.some_user(chain, &mut self.prng)
    }
}

/// With rare rounds, plans would change faster than they are released.
fn plan_us(Context { scenario, .. }: &Context) -> u64 {
    PLAN_US * if scenario.is_sparse() && !scenario.is_lean() { scenario.calm } else { 1 }
}

fn some_release(
    policy: PolicyId,
    newest: u32,
    prng: &mut Prng,
    context: &Context,
) -> Option<Release> {
    let range = *prng.pick(context.cluster.genesis.routes.user_ranges())?;
    let scope = match prng.below(8) {
        0 => Scope { asset: Some(POUND), ..Scope::default() },
        1 => Scope { institution: policy.owner.or(Some(BANK)), ..Scope::default() },
        2 => Scope { slots: Some((range.first, range.last)), ..Scope::default() },
        _ => Scope::default(),
    };
    let canary = Canary { version: newest, share: *prng.pick(&[2_000, 5_000, 8_000])? };
    let before = newest.checked_sub(1).filter(|it| *it > 0);
    Some(match prng.below(10) {
        0 => Release::withdrawal(policy),
        1..5 => Release { policy, scope, version: before, canary: Some(canary) },
        _ => Release { policy, scope, version: Some(newest), canary: None },
    })
}

pub(crate) fn in_force(ledger: &Ledger) -> ComplianceView {
    match ledger.read_compliance(Viewer::Auditor, &ComplianceQuery::InForce) {
        ComplianceAnswer::InForce(view) => view,
        _ => ComplianceView::default(),
    }
}

pub(crate) fn name(text: &str) -> AccountName {
    text.parse().expect("the workload's names are valid")
}
