//! The operator adds and cancels chains, splits and drains them, and moves slots. It pauses, resumes
//! and aborts moves. It does not look whether an order contradicts an earlier one.

use tributary_chain::Action;
use tributary_chain::shape::{MoveSlots, NewChain, ShapeChange};
use tributary_ledger::shape::{ChainStatus, ShapeView};
use tributary_routing::plan;
use tributary_types::{ChainId, Slot, SlotRange};

use super::Workload;
use crate::cluster::BANK;
use crate::context::Context;
use crate::orders::OrderNumber;

/// Longest time between two orders.
const PAUSE_US_MAX: u64 = 1_600_000;
/// In accounts per second. The low ones also make the groups small.
const RATES: [u32; 4] = [5, 20, 5_000, 5_000];

impl Workload {
    /// The order that is due, if any. After the faults the operator only resumes moves.
    pub fn shape_order(&mut self, context: &mut Context) -> Option<OrderNumber> {
        if self.client != 0 || context.now_us < self.shape_due_us {
            return None;
        }
        let shape = context.growth.shape.clone()?;
        self.shape_due_us = context.after_operator_pause(self.prng.below(PAUSE_US_MAX));
        let paused = shape.moves.iter().find(|it| it.is_paused);
        let change = if context.healing || paused.is_some() && self.prng.below(3) == 0 {
            ShapeChange::ResumeMove(paused?.number)
        } else {
            self.shape_change(&shape, context)?
        };
        let order = self.operation(context, context.cluster.hf, BANK, Action::ChangeShape(change));
        Some(self.remember(order, context))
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
