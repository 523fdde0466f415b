//! Three assets get a scheme. Francs are enforced from their first payment. Pounds exist already: they are
//! counted, get their opening positions, and are enforced then. Tokens have one issuer.
//!
//! The first front-end acts for the members and the agents. Like those of a charter, these orders are
//! submitted once, and their senders read on the chain what is still missing.

mod agent;
mod traders;

use tributary_chain::Action;
use tributary_chain::clearing::{AgentOrder, Backing, ClearingChange, Opening, OpeningPosition};
use tributary_ledger::Ledger;
use tributary_ledger::clearing::{Scheme, Turnover, Viewer};
use tributary_testing::asset;
use tributary_types::{Amount, AssetId, InstitutionId};

use crate::cluster::{BANK, EURO, POUND, SHOPS, THIRD};
use crate::context::Context;
use crate::features::charter::workload::preparations;
use crate::features::clearing::check::schemes;
use crate::orders::{Order, OrderNumber};
use crate::runtime::prng::{Chance, Prng};
use crate::workload::Workload;

const FRANC: AssetId = AssetId::new(50);
const TOKEN: AssetId = AssetId::new(51);
/// This member pays often, is seldom paid, and brings cover late. So it uses all of its headroom.
const DEBTOR: (AssetId, InstitutionId) = (FRANC, THIRD);

/// Shortest time between two rounds of one front-end.
const ROUND_US: u64 = 250_000;
/// The members take a step that is due.
const DECIDES: Chance = Chance::percent(50);
/// They change an agent or a supply, or try what is not allowed.
const CHANGES: Chance = Chance::percent(15);
/// Share of runs in which the members enter the opening positions only after half of the time.
const OPENS_LATE: Chance = Chance::percent(30);

#[derive(Default)]
pub(crate) struct Clearing {
    due_us: u64,
    /// All orders of agents, oldest first.
    given: Vec<AgentOrder>,
    /// The traders' last orders.
    last_trades: Vec<Order>,
}

impl Workload {
    /// Returns the orders that are to be submitted once. Those that may need a resolution go to `orders`.
    pub fn clearing_orders(
        &mut self,
        orders: &mut Vec<OrderNumber>,
        context: &mut Context,
    ) -> Vec<OrderNumber> {
        if !context.scenario.clearing || context.now_us < self.clearing.due_us {
            return Vec::new();
        }
        self.clearing.due_us = context.now_us + ROUND_US;
        let Some(hf) = context.checks.ledger(context.cluster.hf).filter(|_| self.is_busy(context))
        else {
            return Vec::new();
        };
        let (mut once, mut decided) = (self.trader_orders(hf, context), Vec::new());
        if self.client == 0 {
            for scheme in schemes(hf) {
                once.extend(self.agent_orders(&scheme, hf, context));
            }
            for action in self.decisions(hf, context) {
                let chain = action.named_chain().unwrap_or(hf.chain());
                let is_wrong =
                    matches!(action, Action::ChangeClearing(_)) && self.prng.below(12) == 0;
                let order =
                    self.operation(context, chain, if is_wrong { SHOPS } else { BANK }, action);
                if context.scenario.charter && !is_wrong {
                    decided.push(order)
                } else {
                    once.push(order)
                }
            }
        }
        orders.extend(decided.into_iter().map(|it| context.orders.add(it)));
        once.into_iter().map(|it| context.orders.add(it)).collect()
    }

    fn decisions(&mut self, hf: &Ledger, context: &Context) -> Vec<Action> {
        let (mut plan, faulty_us) =
            (Prng::new(context.scenario.seed).fork("clearing"), context.scenario.faulty_ms * 1_000);
        let missing = preparations(hf, context).unwrap_or_default();
        if !missing.is_empty() {
            return missing;
        }
        // Until then, institutions pay each other on chains that may not count.
        if context.now_us < plan.below(faulty_us / 3) && context.scenario.backup_at_ms.is_none() {
            return Vec::new();
        }
        let (schemes, pound) = (schemes(hf), asset(POUND, "GBP"));
        let of = |asset| schemes.iter().find(|it| it.asset.id == asset);
        let mut due = Vec::new();
        let issuer = Backing::Issuer((SHOPS, Amount::new(plan.between(300, 2_000).into())));
        for new in [(asset(FRANC, "CHF"), Backing::Agent(SHOPS)), (asset(TOKEN, "X-51"), issuer)] {
            due.extend(of(new.0.id).is_none().then_some(ClearingChange::AddAsset(new)));
        }
        match of(POUND) {
            None => due.push(ClearingChange::SetBacking((pound, Backing::Agent(BANK)))),
            Some(scheme) if !scheme.is_enforced => due.push(ClearingChange::Enforce(pound)),
            Some(_) => {}
        }
        if !plan.happens(OPENS_LATE) || context.now_us > faulty_us / 2 {
            let opened = hf.positions(Viewer::Auditor, POUND).opened;
            let chains =
                context.archive.chain_ids().filter(|chain| opened.iter().all(|it| it.0 != *chain));
            due.extend(
                chains
                    .filter_map(|it| opening(context.checks.ledger(it)?, context))
                    .map(ClearingChange::EnterOpening),
            );
        }
        due.retain(|_| self.prng.happens(DECIDES));
        if self.prng.happens(CHANGES) {
            due.extend(self.some_change(&schemes, context));
        }
        due.into_iter().map(|it| Action::ChangeClearing(Box::new(it))).collect()
    }

    fn some_change(&mut self, schemes: &[Scheme], context: &Context) -> Option<ClearingChange> {
        let Scheme { asset, backing, .. } = self.prng.pick(schemes)?.clone();
        let (other, step) = (self.some_sender(), self.pence(1, 150));
        let backing = match (self.prng.below(10), backing) {
            (0, _) => return Some(ClearingChange::AddAsset((asset, Backing::Agent(other)))),
            (1, _) => Backing::Issuer((other, step)),
            (2 | 3, _) => {
                // It was entered already, or does not sum to zero.
                let chain = self.directory.some_chain(&mut self.prng)?;
                let mut opening = opening(context.checks.ledger(chain)?, context)?;
                if self.prng.below(2) == 0 {
                    let first = opening.assets.first_mut()?.1.first_mut()?;
                    first.paid = first.paid.checked_add(step)?;
                }
                return Some(ClearingChange::EnterOpening(opening));
            }
            (5..7, Backing::Issuer((issuer, most))) => {
                Backing::Issuer((issuer, most.checked_add(step)?))
            }
            (7.., Backing::Issuer((issuer, most))) => {
                Backing::Issuer((issuer, most.checked_sub(step)?))
            }
            _ => Backing::Agent(other),
        };
        Some(ClearingChange::SetBacking((asset, backing)))
    }
}

/// The true positions from before a chain's count. `None` if it does not count, or always has.
fn opening(ledger: &Ledger, context: &Context) -> Option<Opening> {
    let last = ledger.positions(Viewer::Auditor, POUND).counts_after.filter(|it| it.get() > 0)?;
    let position = |(institution, Turnover { paid, received, .. })| OpeningPosition {
        institution,
        paid,
        received,
    };
    let of_asset = |asset| {
        let turnovers = context.checks.turnovers_until(asset, ledger.chain(), last);
        let entry = ledger.registry().asset(asset).filter(|_| !turnovers.is_empty())?;
        Some((entry.clone(), turnovers.into_iter().map(position).collect()))
    };
    Some(Opening {
        chains: vec![(ledger.chain(), last)],
        assets: [POUND, EURO].into_iter().filter_map(of_asset).collect(),
    })
}
