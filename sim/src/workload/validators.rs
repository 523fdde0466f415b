//! The operator adds, replaces and removes validators of every active chain, and aborts changes. It
//! does not wait for the outcome of an order, so orders contradict each other.

use tributary_chain::Action;
use tributary_chain::succession::{
    ChangeValidators, NewValidator, ValidatorChange, ValidatorOrder,
};
use tributary_types::ChainId;

use super::Workload;
use crate::cluster::{BANK, SHOPS, validator_key};
use crate::context::Context;
use crate::orders::OrderNumber;
use crate::runtime::prng::Chance;

/// Longest time between two orders.
const PAUSE_US_MAX: u64 = 4_000_000;
const VALIDATORS_MAX: usize = 6;
/// An order goes to a chain that is changing its validators, if there is one.
const INTERFERES: Chance = Chance::percent(15);
/// An institution that is no operator gives the order.
const UNAUTHORIZED: Chance = Chance::percent(4);

impl Workload {
    /// The order that is due, if any. After the faults the operator only gives up validators that
    /// never come.
    pub fn validator_order(&mut self, context: &mut Context) -> Option<OrderNumber> {
        if self.client != 0 || !context.scenario.growth || context.now_us < self.validators_due_us {
            return None;
        }
        self.validators_due_us = context.after_operator_pause(self.prng.below(PAUSE_US_MAX));
        let (chain, order) = match missing_validator(context) {
            Some((chain, number)) if context.healing || self.prng.below(3) == 0 => {
                (chain, ValidatorOrder::Abort(number))
            }
            _ if context.healing => return None,
            _ => self.some_validator_order(context)?,
        };
        let is_stranger = !context.healing && self.prng.happens(UNAUTHORIZED);
        let action = Action::ChangeValidators(ChangeValidators { chain, order });
        let order = self.operation(context, chain, if is_stranger { SHOPS } else { BANK }, action);
        Some(self.remember(order, context))
    }

    fn some_validator_order(&mut self, context: &mut Context) -> Option<(ChainId, ValidatorOrder)> {
        let interferes = self.prng.happens(INTERFERES);
        let chains = context.rosters.iter().filter(|(chain, roster)| {
            let is_ready = context.is_active(**chain) && context.archive.is_upgraded(**chain);
            is_ready && roster.now.change.is_some() == interferes
        });
        let chain = *self.prng.pick(&chains.map(|(chain, _)| *chain).collect::<Vec<_>>())?;
        let roster = context.rosters.get_mut(&chain)?;
        let now = &roster.now;
        if let Some(open) = now.change.filter(|_| self.prng.below(4) > 0) {
            return Some((chain, ValidatorOrder::Abort(now.joining().or(open.remove)?)));
        }
        // A single validator would tolerate no wrong clock.
        let kept_min = if context.cluster.spare() > 0 { 2 } else { 0 };
        // The ledger itself keeps enough validators for one Byzantine one.
        let byzantine =
            now.numbers.iter().filter(|it| context.cluster.is_byzantine(chain, **it)).count();
        let kept_min = if byzantine > 1 { 3 * byzantine + 1 } else { kept_min };
        let count_max = VALIDATORS_MAX + if context.scenario.has_bft() { 2 } else { 0 };
        let kept = now.numbers.iter().filter(|it| !roster.named.contains(it)).count();
        let may_leave = |it: &u16| kept > kept_min || roster.named.contains(it);
        let candidates: Vec<_> = now.numbers.iter().copied().filter(may_leave).collect();
        let (number, old) = (now.next_number, self.prng.pick(&candidates).copied());
        let new = NewValidator { number, key: validator_key(chain, number).public() };
        // The number of validators wanders around the first one.
        let (count, first) = (now.numbers.len(), usize::from(context.cluster.replicas()));
        let (add, remove) = match (self.prng.below(8), count.cmp(&first)) {
            (0..5, std::cmp::Ordering::Less) | (0, _) if count < count_max => (Some(new), None),
            (0..6, std::cmp::Ordering::Greater) | (1, _) => (None, old),
            _ => (Some(new), old),
        };
        roster.named.extend(remove);
        Some((chain, ValidatorOrder::Change(ValidatorChange { add, remove })))
    }
}

/// A joining validator that has no node.
fn missing_validator(context: &Context) -> Option<(ChainId, u16)> {
    let mut joining =
        context.rosters.iter().filter_map(|(chain, it)| Some((*chain, it.now.joining()?)));
    joining.find(|(chain, number)| !context.cluster.placed(*chain).contains(number))
}
