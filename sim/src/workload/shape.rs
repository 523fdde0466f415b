//! The operator adds and cancels chains, splits and drains them, and moves slots. It pauses, resumes
//! and aborts moves. It does not look whether an order contradicts an earlier one.

use tributary_chain::Action;
use tributary_chain::operation::{AssetEntry, RegistryChange};
use tributary_chain::shape::{MoveSlots, NewChain, ShapeChange};
use tributary_ledger::rules_version::RULES_WITH_RECOVERY;
use tributary_ledger::shape::{ChainStatus, Move, ShapeView};
use tributary_routing::plan;
use tributary_types::{AssetId, ChainId, Slot, SlotRange};

use super::Workload;
use crate::cluster::BANK;
use crate::context::Context;
use crate::orders::OrderNumber;
use crate::runtime::prng::Chance;

/// Longest time between two orders.
const PAUSE_US_MAX: u64 = 1_600_000;
/// In accounts per second. The low ones also make the groups small.
const RATES: [u32; 4] = [5, 20, 5_000, 5_000];
/// In a run with sealing, the share of orders that concern the slot which goes back and forth.
const BACK_AND_FORTH: Chance = Chance::percent(70);
/// In such a run, an asset is registered while a group moves. Its giver then declines, often after
/// it has copied its pages.
const NEW_ASSET: Chance = Chance::percent(50);
/// The numbers of those assets.
const ASSETS: (u64, u64) = (100, 199);

impl Workload {
    /// The order that is due, if any. After the faults the operator only resumes moves.
    pub fn shape_order(&mut self, context: &mut Context) -> Option<OrderNumber> {
        if self.client != 0 || context.now_us < self.shape_due_us {
            return None;
        }
        let shape = context.growth.shape.clone()?;
        let pause_us = self.prng.below(PAUSE_US_MAX) / if context.scenario.sealing { 2 } else { 1 };
        self.shape_due_us = context.after_operator_pause(pause_us);
        let paused = shape.moves.iter().find(|it| it.is_paused);
        let is_sealing = context.scenario.sealing && !context.healing;
        if is_sealing && shape.step.is_some() && self.prng.happens(NEW_ASSET) {
            return self.new_asset(context);
        }
        let change = if context.healing || paused.is_some() && self.prng.below(3) == 0 {
            ShapeChange::ResumeMove(paused?.number)
        } else if is_sealing && self.prng.happens(BACK_AND_FORTH) {
            self.back_and_forth(&shape, context)?
        } else {
            self.shape_change(&shape, context)?
        };
        let order = self.operation(context, context.cluster.hf, BANK, Action::ChangeShape(change));
        Some(self.remember(order, context))
    }

    fn new_asset(&mut self, context: &mut Context) -> Option<OrderNumber> {
        let number = self.prng.between(ASSETS.0, ASSETS.1);
        let (id, code) =
            (AssetId::new(u32::try_from(number).ok()?), format!("X-{number}").parse().ok()?);
        let action = Action::Register(RegistryChange::Asset(AssetEntry { id, code, scale: 2 }));
        let order = self.operation(context, context.cluster.hf, BANK, action);
        Some(self.remember(order, context))
    }

    /// Sends one busy slot to another chain of the genesis, or aborts its declined move. The next
    /// order repeats that move, or begins one to a third chain.
    fn back_and_forth(&mut self, shape: &ShapeView, context: &mut Context) -> Option<ShapeChange> {
        let slot = self.directory.user(*context.cluster.users.last()?, 0)?.slot()?;
        let has_slot = |it: &&Move| it.ranges.iter().any(|range| range.contains(slot));
        if let Some(open) = shape.moves.iter().find(has_slot) {
            return open.obstacle.map(|_| ShapeChange::AbortMove(open.number));
        }
        let others = context.cluster.users.iter().filter(|it| !shape.routes.owns(**it, slot));
        let chain = **self.prng.pick(&others.collect::<Vec<_>>())?;
        let ranges = vec![SlotRange { first: slot, last: slot, chain }];
        context.growth.ordered.push((ranges.clone(), "growth: move completed"));
        Some(ShapeChange::MoveSlots(MoveSlots { ranges, accounts_per_second: 5_000 }))
    }

    fn shape_change(&mut self, shape: &ShapeView, context: &mut Context) -> Option<ShapeChange> {
        let added = shape.added.iter().filter(|it| it.status == ChainStatus::Active);
        let active: Vec<_> =
            context.cluster.users.iter().copied().chain(added.map(|it| it.id)).collect();
        let (giver, receiver) = (*self.prng.pick(&active)?, *self.prng.pick(&active)?);
        let open = self.prng.pick(&shape.moves).map(|it| it.number);
        let joining = self.prng.pick(&shape.joining).map(|it| it.chain);
        let next = context.cluster.planned.get(shape.added.len()).copied();
        let (ranges, line) = match (self.prng.below(24), next, open, joining) {
            (0..6, Some(id), ..) => {
                let validators = context.cluster.set(id)?.clone();
                return Some(ShapeChange::AddChain(NewChain { id, validators }));
            }
            (6, .., Some(chain)) => return Some(ShapeChange::CancelChain(chain)),
            (6 | 7, .., None)
                if context.archive.version(context.cluster.hf) >= RULES_WITH_RECOVERY =>
            {
                return Some(ShapeChange::CancelChain(self.prng.pick(&shape.added)?.id));
            }
            (7, .., Some(chain)) => (self.some_slots(chain)?, "growth: move completed"),
            (8..11, _, Some(number), _) => return Some(ShapeChange::PauseMove(number)),
            (11..13, _, Some(number), _) => return Some(ShapeChange::AbortMove(number)),
            (13..17, ..) => {
                let emptiest = |it: &&ChainId| plan::slots_of(&shape.routes, **it).len();
                let receiver = *active.iter().min_by_key(emptiest)?;
                (plan::share(&shape.routes, &[giver], receiver), "growth: split completed")
            }
            (17..19, ..) => {
                (plan::drain(&shape.routes, giver, &active)?, "growth: drain completed")
            }
            _ => (self.some_slots(receiver)?, "growth: move completed"),
        };
        context.growth.ordered.push((ranges.clone(), line));
        let accounts_per_second = *self.prng.pick(&RATES)?;
        Some(ShapeChange::MoveSlots(MoveSlots { ranges, accounts_per_second }))
    }

    /// The slot of a user, sometimes with its neighbours. Few slots have users, so each of them
    /// moves often within one id window.
    fn some_slots(&mut self, chain: ChainId) -> Option<Vec<SlotRange>> {
        let home = self.directory.some_chain(&mut self.prng)?;
        let slot = self.directory.some_user(home, &mut self.prng)?.slot()?.get();
        let reach = *self.prng.pick(&[0, 0, 1])?;
        let first = Slot::new(slot.saturating_sub(reach))?;
        let last = Slot::new((slot + reach).min(Slot::COUNT - 1))?;
        Some(vec![SlotRange { first, last, chain }])
    }
}
