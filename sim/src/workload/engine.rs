//! The operator switches every active chain to BFT: it makes its validators four, and orders the engine.
//! Sometimes it withdraws that order, or gives it at the wrong time.

use std::cmp::Ordering;

use tributary_chain::succession::{
    ChangeValidators, NewValidator, ValidatorChange, ValidatorOrder,
};
use tributary_chain::{Action, EngineKind};
use tributary_ledger::rules_version::RULES_WITH_BFT;
use tributary_types::ChainId;

use super::Workload;
use crate::cluster::{BANK, validator_key};
use crate::context::Context;
use crate::orders::OrderNumber;
use crate::runtime::prng::Chance;

const PAUSE_US_MAX: u64 = 3_000_000;
const ANY_ENGINE: Chance = Chance::percent(10);

impl Workload {
    pub fn engine_orders(&mut self, context: &mut Context) -> Vec<OrderNumber> {
        let mut numbers = Vec::new();
        if self.client != 0 || !context.scenario.has_bft() || context.now_us < self.engine_due_us {
            return numbers;
        }
        self.engine_due_us = context.now_us + self.prng.below(PAUSE_US_MAX);
        for chain in Vec::from_iter(context.archive.chain_ids()) {
            let Some(order) = self.engine_order(chain, context) else { continue };
            let action = Action::ChangeValidators(ChangeValidators { chain, order });
            let order = self.operation(context, chain, BANK, action);
            numbers.push(self.remember(order, context));
        }
        numbers
    }

    fn engine_order(&mut self, chain: ChainId, context: &mut Context) -> Option<ValidatorOrder> {
        let is_ready = context.is_active(chain) && context.archive.version(chain) >= RULES_WITH_BFT;
        if !is_ready || !context.scenario.gets_bft(chain) {
            return None;
        }
        if !context.healing && self.prng.happens(ANY_ENGINE) {
            return self
                .prng
                .pick(&[EngineKind::Raft, EngineKind::Bft])
                .copied()
                .map(ValidatorOrder::Engine);
        }
        let roster = context.rosters.get_mut(&chain).filter(|_| !context.checks.runs_bft(chain))?;
        let now = &roster.now;
        if now.change.is_some() {
            let missing = now.joining().filter(|it| !context.cluster.placed(chain).contains(it));
            return missing.map(ValidatorOrder::Abort);
        }
        let new = NewValidator {
            number: now.next_number,
            key: validator_key(chain, now.next_number).public(),
        };
        let named = now.numbers.iter().find(|it| roster.named.contains(it));
        let (add, remove) = match now.numbers.len().cmp(&4) {
            Ordering::Equal => return Some(ValidatorOrder::Engine(EngineKind::Bft)),
            Ordering::Less => (Some(new), None),
            Ordering::Greater => (None, named.or(now.numbers.first()).copied()),
        };
        roster.named.extend(remove);
        Some(ValidatorOrder::Change(ValidatorChange { add, remove }))
    }
}
