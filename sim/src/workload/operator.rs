//! The operator upgrades each chain at a random moment, in one step or in two. Later it raises and
//! lowers the limits. Added chains are upgraded too.

use std::collections::BTreeMap;

use tributary_chain::Action;
use tributary_chain::set_rules::{SetRules, SetSettlement, TermLimits};
use tributary_ledger::rules_version::RULES_OF_THIRD_RELEASE;
use tributary_types::ChainId;

use super::Workload;
use crate::archive::UPGRADED;
use crate::cluster::{BANK, SHOPS};
use crate::context::Context;
use crate::features::charter::workload::is_adoption_late;
use crate::orders::{Order, OrderNumber};
use crate::runtime::prng::{Chance, Prng};

/// Latest first order for a chain, also in a long run.
const UPGRADE_US_MAX: u64 = 40_000_000;
/// Longest wait before an upgrade is ordered again under a new id.
const RETRY_US_MAX: u64 = 8_000_000;
/// A limit is so small that a run reaches it.
const SMALL: Chance = Chance::percent(35);
/// An order names the version before the newest, so that chains of both versions work together.
const OLDER: Chance = Chance::percent(30);
/// An order names version 8 in a run that goes on to a later one.
const THIRD_RELEASE: Chance = Chance::percent(25);

/// When the first order for each chain is due. Only the first front-end is the operator's.
pub(crate) fn schedule(client: u16, prng: &mut Prng, context: &Context) -> BTreeMap<ChainId, u64> {
    let latest_us = UPGRADE_US_MAX.min(context.scenario.faulty_ms * 1_000 / 2);
    let latest_us = latest_us / if context.scenario.sealing { 2 } else { 1 };
    let chains = context.cluster.chains.iter().filter(|_| client == 0 && context.scenario.upgrades);
    chains.map(|chain| (*chain, prng.below(latest_us))).collect()
}

/// Whether every chain must get the newest rules now. The switch and moves of signers wait for that.
fn needs_newest(context: &Context) -> bool {
    let Context { scenario, healing, .. } = context;
    (scenario.charter || scenario.passes_third_release()) && *healing || scenario.has_bft()
}

fn some_version(prng: &mut Prng, context: &Context) -> u64 {
    let Context { scenario, healing, .. } = context;
    if prng.happens(OLDER) && !needs_newest(context) {
        UPGRADED
    } else if scenario.passes_third_release() && !*healing && prng.happens(THIRD_RELEASE) {
        RULES_OF_THIRD_RELEASE
    } else {
        scenario.last_rules
    }
}

impl Workload {
    /// The changes of rules that are due. After the faults only missing upgrades are ordered.
    pub fn operator_orders(&mut self, context: &mut Context) -> Vec<OrderNumber> {
        self.schedule_added_chains(context);
        let due = self.rules_due_us.iter().filter(|(_, due_us)| **due_us <= context.now_us);
        let chains: Vec<_> = due.map(|(chain, _)| *chain).collect();
        let mut numbers = Vec::new();
        for chain in chains {
            let wants_last = needs_newest(context) || context.scenario.passes_third_release();
            let least = if wants_last { context.scenario.last_rules } else { UPGRADED };
            let longest_us = match context.archive.version(chain) >= least {
                true if context.healing => continue,
                true => context.scenario.faulty_ms * 1_000 / 3,
                false => RETRY_US_MAX,
            };
            self.rules_due_us.insert(chain, context.now_us + self.prng.below(longest_us));
            let action = if context.archive.version(chain) >= 9 && self.prng.below(3) == 0 {
                let interval_ms = self.prng.between(100, 2_000);
                Action::SetSettlement(SetSettlement { chain, interval_ms })
            } else {
                self.set_rules(chain, context)
            };
            let order = self.operation(context, chain, BANK, action);
            numbers.push(self.remember(order, context));
        }
        numbers
    }

    fn schedule_added_chains(&mut self, context: &Context) {
        if self.rules_due_us.is_empty() || is_adoption_late(context) && !context.healing {
            return;
        }
        for chain in context.archive.chain_ids().filter(|chain| context.is_active(*chain)) {
            let due_us = || context.now_us + self.prng.below(RETRY_US_MAX);
            self.rules_due_us.entry(chain).or_insert_with(due_us);
        }
    }

    /// A change of rules by an institution that is no operator, or sent to another chain.
    pub(super) fn wrong_rules_change(&mut self, context: &mut Context) -> Option<Order> {
        let chain = self.directory.some_chain(&mut self.prng)?;
        let action = self.set_rules(chain, context);
        let (to, institution) = *self.prng.pick(&[(chain, SHOPS), (context.cluster.hf, BANK)])?;
        Some(self.operation(context, to, institution, action))
    }

    pub(crate) fn set_rules(&mut self, chain: ChainId, context: &Context) -> Action {
        if context.scenario.sealing {
            return self.rules_for_sealing(chain, context);
        }
        let (prng, usual) = (&mut self.prng, TermLimits::default());
        let mut draw = |small, usual| if prng.happens(SMALL) { prng.below(small) } else { usual };
        let limits = TermLimits {
            keys_max: draw(30, usual.keys_max),
            key_ms_max: draw(100_000, usual.key_ms_max),
            holds_max: draw(5, usual.holds_max),
            hold_ms_max: draw(8_000, usual.hold_ms_max),
            refunded_max: draw(8, usual.refunded_max),
            refund_period_ms: draw(6_000, usual.refund_period_ms),
        };
        let limits = (prng.below(5) > 0).then_some(limits);
        let version = some_version(prng, context);
        Action::SetRules(SetRules { chain, version, limits })
    }

    /// With these limits a table seals from 17 to 33 entries on, two at a time. The lowest are reached.
    fn rules_for_sealing(&mut self, chain: ChainId, context: &Context) -> Action {
        let (prng, usual) = (&mut self.prng, TermLimits::default());
        let mut count =
            || if prng.happens(SMALL) { prng.between(20, 60) } else { prng.between(60, 2_048) };
        let mut limits = TermLimits { keys_max: count(), refunded_max: count(), ..usual };
        if prng.happens(SMALL) {
            limits.refund_period_ms = prng.between(5_000, 15_000);
        }
        let version = some_version(prng, context);
        Action::SetRules(SetRules { chain, version, limits: Some(limits) })
    }
}
