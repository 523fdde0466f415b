//! The HF chain checks and records the operator's orders.

use tributary_chain::shape::{MoveSlots, NewChain, ShapeChange};
use tributary_types::{ChainId, OutcomeCode, SlotRange, TimeMs};

use super::ShapeMessage;
use crate::hf::{HfChain, LastStatement};
use crate::limits::MOVES_MAX;
use crate::refusal::Refusal;
use crate::shape::{AddedChain, ChainStatus, Joining, Move, Phase};
use crate::state::Core;

impl HfChain {
    /// # Errors
    /// [`Refusal`]. Then nothing is changed.
    pub(crate) fn change_shape(
        &mut self,
        core: &mut Core,
        change: &ShapeChange,
        time: TimeMs,
    ) -> Result<(), Refusal> {
        match change {
            ShapeChange::AddChain(new) => self.add_chain(core, new, time),
            ShapeChange::CancelChain(chain) if core.lost.get().given_up.contains(chain) => Ok(()),
            ShapeChange::CancelChain(chain)
                if core.rules.version.cancels_lost_chains
                    && core.shape.status(*chain) == Some(ChainStatus::Active) =>
            {
                self.give_up(core, *chain)
            }
            ShapeChange::CancelChain(chain) => core.cancel_chain(*chain),
            ShapeChange::MoveSlots(order) => core.order_move(order, time),
            ShapeChange::AddPlacement(rule) => core.add_placement(rule),
            ShapeChange::EndPlacement(number) => core.end_placement(*number),
            ShapeChange::PauseMove(number) => core.set_paused(*number, true),
            ShapeChange::ResumeMove(number) => core.set_paused(*number, false),
            ShapeChange::AbortMove(number) => {
                core.set_paused(*number, true)?;
                core.shape.plan.change().moves.retain(|order| order.number != *number);
                Ok(())
            }
        }
    }

    fn add_chain(&mut self, core: &mut Core, new: &NewChain, time: TimeMs) -> Result<(), Refusal> {
        let (id, validators) = (new.id, new.validators.clone());
        let is_same = |known: &AddedChain| {
            (known.id, &known.validators) == (id, &validators)
                && known.status != ChainStatus::Cancelled
        };
        if core.shape.added.get().iter().any(is_same) {
            return Ok(());
        }
        if validators.version() != 0 {
            return Err(OutcomeCode::Malformed.into());
        }
        validators.check_keys().map_err(|_| OutcomeCode::WeakKey)?;
        if id < core.rules.chain || !core.can_add(id) {
            return Err(OutcomeCode::RegistryConflict.into());
        }
        let added = AddedChain { id, validators, created: time, status: ChainStatus::Joining };
        core.announce(&ShapeMessage::Chain(added.clone()).into())?;
        core.add_chain(added);
        core.await_confirmation(new);
        self.last_statements.change().0.insert(id, LastStatement::default());
        let joining = Joining { chain: id, copied: None, last_message: None };
        core.shape.plan.change().joining.push(joining);
        Ok(())
    }
}

impl Core {
    /// The ranges that an order would set in motion. That of a ballot may be malformed, and has none.
    pub(crate) fn ranges_moved_by<'a>(&'a self, change: &'a ShapeChange) -> &'a [SlotRange] {
        match change {
            ShapeChange::MoveSlots(order) if are_in_order(&order.ranges) => &order.ranges,
            ShapeChange::ResumeMove(number) => {
                let found = self.shape.plan.get().moves.iter().find(|it| it.number == *number);
                found.map(|it| it.ranges.as_slice()).unwrap_or_default()
            }
            _ => &[],
        }
    }

    /// Whether a chain is joining, or slots are to move.
    pub(crate) const fn has_open_orders(&self) -> bool {
        let plan = self.shape.plan.get();
        !plan.joining.is_empty() || !plan.moves.is_empty() || plan.step.is_some()
    }

    /// Whether a group of slots may be between two chains.
    pub(crate) const fn has_step(&self) -> bool {
        self.shape.plan.get().step.is_some()
    }

    /// The slots whose hand-over no abort can stop any more, with their receiver.
    pub(crate) fn slots_in_flight(&self) -> Option<SlotRange> {
        self.ordered_group().map(|group| group.slots)
    }

    /// The active chains that have slots or are to get some.
    pub(crate) fn serving_chains(&self) -> Vec<ChainId> {
        let (mut chains, plan) = (self.active_chains(), self.shape.plan.get());
        let ordered = plan
            .moves
            .iter()
            .flat_map(|it| &it.ranges)
            .chain(plan.step.iter().map(|it| &it.group.slots));
        let ranges = self.rules.routes.user_ranges().iter().chain(ordered);
        chains.retain(|chain| ranges.clone().any(|it| it.chain == *chain));
        chains
    }

    fn cancel_chain(&mut self, chain: ChainId) -> Result<(), Refusal> {
        if self.shape.status(chain).is_none_or(|status| status == ChainStatus::Active) {
            return Err(OutcomeCode::RegistryConflict.into());
        }
        self.exclude_chain(chain)?;
        self.end_joining(chain, ChainStatus::Cancelled);
        Ok(())
    }

    fn order_move(&mut self, order: &MoveSlots, time: TimeMs) -> Result<(), Refusal> {
        let MoveSlots { ranges, accounts_per_second } = order.clone();
        if accounts_per_second == 0 || !are_in_order(&ranges) {
            return Err(OutcomeCode::Malformed.into());
        }
        let (active, moves) = (self.active_chains(), &self.shape.plan.get().moves);
        if ranges.iter().any(|range| !active.contains(&range.chain))
            || moves.iter().any(|open| open.contradicts(&ranges))
        {
            return Err(OutcomeCode::RegistryConflict.into());
        }
        let joined = ascending(&ranges);
        if let Some(same) = moves.iter().position(|open| ascending(&open.ranges) == joined) {
            self.shape.plan.change().moves[same].accounts_per_second = accounts_per_second;
            return Ok(());
        }
        if moves.len() >= MOVES_MAX {
            return Err(OutcomeCode::LimitReached.into());
        }
        let plan = self.shape.plan.change();
        plan.moves_ordered += 1;
        plan.moves.push(Move {
            number: plan.moves_ordered,
            ranges,
            accounts_per_second,
            started: time,
            slots_moved: 0,
            accounts_moved: 0,
            is_paused: false,
            not_before: time,
            obstacle: None,
        });
        Ok(())
    }

    /// A move that has ended stays so.
    fn set_paused(&mut self, number: u64, is_paused: bool) -> Result<(), Refusal> {
        if !(1..=self.shape.plan.get().moves_ordered).contains(&number) {
            return Err(OutcomeCode::RegistryConflict.into());
        }
        let plan = self.shape.plan.change();
        if let Some(order) = plan.moves.iter_mut().find(|order| order.number == number) {
            order.is_paused = is_paused;
        }
        plan.step.take_if(|step| is_paused && step.order == number && step.phase < Phase::Ordered);
        Ok(())
    }
}

impl Move {
    /// Whether it gives any of these slots to another chain.
    #[must_use]
    pub fn contradicts(&self, ranges: &[SlotRange]) -> bool {
        let own = ascending(&self.ranges);
        ranges.iter().any(|range| {
            let later = &own[own.partition_point(|own| own.last < range.first)..];
            let mut shared = later.iter().take_while(|own| own.first <= range.last);
            shared.any(|own| own.chain != range.chain)
        })
    }
}

/// The same slots in the fewest ascending ranges.
pub(super) fn ascending(ranges: &[SlotRange]) -> Vec<SlotRange> {
    let mut sorted = ranges.to_vec();
    sorted.sort_unstable_by_key(|range| range.first);
    sorted.dedup_by(|next, open| {
        let continues = (open.chain, open.last.get() + 1) == (next.chain, next.first.get());
        if continues {
            open.last = next.last;
        }
        continues
    });
    sorted
}

fn are_in_order(ranges: &[SlotRange]) -> bool {
    ranges.iter().all(|it| it.first <= it.last) && ranges.is_sorted_by(|a, b| a.last < b.first)
}
