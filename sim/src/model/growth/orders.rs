//! The operator's orders to the HF chain: chains, and moves of slots.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::ValidatorSet;
use tributary_chain::shape::{MoveSlots, NewChain, ShapeChange};
use tributary_types::{ChainId, OutcomeCode, Slot, SlotRange};

use super::Note;
use crate::model::chain::{Chain, Refused};
use crate::model::channel::Sent;
use crate::model::choices::Choices;
use crate::model::difference::Difference;

const MOVES_MAX: usize = 64;

/// A user chain has only `given_up`.
#[derive(Debug, Clone, Default)]
pub struct Plan {
    added: BTreeMap<ChainId, (ValidatorSet, Status)>,
    /// The unfinished orders by their numbers, each in the fewest ranges.
    pub(in crate::model) moves: BTreeMap<u64, Vec<SlotRange>>,
    moves_ordered: u64,
    /// Whether a group was moving after the last block.
    had_step: bool,
    pub(in crate::model) in_flight: Option<(u64, SlotRange)>,
    has_ever_had_step: bool,
    /// The chains that have had slots, were promised some, or were in doubt at the upgrade.
    used: BTreeSet<ChainId>,
    /// Those that were cancelled while they were active.
    pub given_up: Vec<ChainId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Status {
    Joining,
    Active,
    Cancelled,
}

impl Plan {
    /// True also for a chain of the genesis.
    pub fn is_active(&self, chain: ChainId) -> bool {
        self.added.get(&chain).is_none_or(|(_, status)| *status == Status::Active)
    }

    pub(in crate::model) fn is_unused(&self, chain: ChainId) -> bool {
        self.added.contains_key(&chain) && !self.used.contains(&chain)
    }

    /// The added chains with their first validators.
    pub fn added(&self) -> impl Iterator<Item = (ChainId, &ValidatorSet)> {
        self.added.iter().map(|(id, (validators, _))| (*id, validators))
    }

    pub fn cancelled(&self) -> Vec<ChainId> {
        let cancelled = self.added.iter().filter(|(_, (_, status))| *status == Status::Cancelled);
        cancelled.map(|(id, _)| *id).collect()
    }

    pub(super) fn activate(&mut self, chain: ChainId) {
        self.added.entry(chain).and_modify(|(_, status)| *status = Status::Active);
    }
}

impl Chain {
    /// A step may have ended in this block. Whether the ledger's receipt has this code tells that.
    pub(crate) fn is_refused_for_step(&self, code: OutcomeCode) -> bool {
        self.plan.had_step && self.block.is_chosen(code)
    }

    pub(crate) fn has_open_orders(&self) -> bool {
        !self.plan.moves.is_empty()
            || self.plan.added.values().any(|(_, status)| *status == Status::Joining)
            || self.is_refused_for_step(OutcomeCode::RegistryConflict)
    }

    /// The caller has checked the right to give the order.
    pub(in crate::model) fn change_shape(&mut self, change: &ShapeChange) -> Result<(), Refused> {
        let plan = &mut self.plan;
        match change {
            ShapeChange::AddChain(new) => return self.add_chain(new),
            ShapeChange::MoveSlots(order) => return self.order_move(order),
            ShapeChange::AddPlacement(rule) => return self.add_placement(rule),
            ShapeChange::EndPlacement(number) => return self.end_placement(*number),
            ShapeChange::CancelChain(chain) => match plan.added.get(chain) {
                None => return Err(OutcomeCode::RegistryConflict.into()),
                Some((_, Status::Active)) => return self.give_up(*chain),
                Some((_, Status::Cancelled)) => {}
                Some((_, Status::Joining)) => {
                    self.announce_cancelled(*chain)?;
                    self.plan.added.entry(*chain).and_modify(|it| it.1 = Status::Cancelled);
                }
            },
            ShapeChange::PauseMove(number)
            | ShapeChange::ResumeMove(number)
            | ShapeChange::AbortMove(number)
                if !(1..=plan.moves_ordered).contains(number) =>
            {
                return Err(OutcomeCode::RegistryConflict.into());
            }
            ShapeChange::AbortMove(number) => _ = plan.moves.remove(number),
            ShapeChange::PauseMove(_) | ShapeChange::ResumeMove(_) => {}
        }
        Ok(())
    }

    /// Runs at the upgrade. A chain that has sent three messages may have been drained.
    pub(in crate::model) fn find_used_chains(&mut self) {
        let plan = &mut self.plan;
        plan.used.extend(plan.in_flight.map(|it| it.1.chain));
        for (chain, channel) in &self.channels {
            if plan.has_ever_had_step && plan.is_active(*chain) && channel.received >= 3 {
                plan.used.insert(*chain);
            }
        }
    }

    fn give_up(&mut self, chain: ChainId) -> Result<(), Refused> {
        use OutcomeCode::{RegistryConflict, StatusConflict};
        if !self.version().cancels_lost_chains || !self.plan.is_unused(chain) {
            return Err(RegistryConflict.into());
        }
        let is_behind = |it: &ChainId| {
            self.plan.is_active(*it) && !self.plan.is_unused(*it) && self.peer_rules(*it) < 9
        };
        if self.channels.keys().any(is_behind) || self.is_refused_for_step(StatusConflict) {
            return Err(StatusConflict.into());
        }
        self.plan.moves.values_mut().for_each(|ranges| ranges.retain(|it| it.chain != chain));
        self.plan.added.entry(chain).and_modify(|it| it.1 = Status::Cancelled);
        self.plan.given_up.push(chain);
        self.governance.unconfirmed.remove(&chain);
        self.governance.consortium.told.remove(&chain);
        self.take_shares_back(chain);
        self.block.seen.push("growth: lost chain given up");
        Ok(())
    }

    fn add_chain(&mut self, NewChain { id, validators }: &NewChain) -> Result<(), Refused> {
        let known = self.plan.added.get(id);
        if known.is_some_and(|(set, status)| set == validators && *status != Status::Cancelled) {
            return Ok(());
        }
        if validators.version() != 0 {
            return Err(OutcomeCode::Malformed.into());
        }
        if validators.keys().iter().any(|key| key.is_weak()) {
            return Err(OutcomeCode::WeakKey.into());
        }
        if self.channels.keys().chain([&self.id]).any(|other| other >= id) {
            return Err(OutcomeCode::RegistryConflict.into());
        }
        self.announce(&Sent::from(Note::Chain(*id, validators.clone())))?;
        self.plan.added.insert(*id, (validators.clone(), Status::Joining));
        self.add_peer(*id, validators);
        if self.governance.charter.is_some() {
            self.governance.unconfirmed.insert(*id, validators.hash());
        }
        Ok(())
    }

    fn order_move(&mut self, order: &MoveSlots) -> Result<(), Refused> {
        let ranges = &order.ranges;
        if order.accounts_per_second == 0
            || ranges.iter().any(|range| range.first > range.last)
            || ranges.windows(2).any(|pair| pair[0].last >= pair[1].first)
        {
            return Err(OutcomeCode::Malformed.into());
        }
        let open = || self.plan.moves.values().flatten();
        let is_wrong = |new: &SlotRange| {
            !self.channels.contains_key(&new.chain)
                || !self.plan.is_active(new.chain)
                || open().any(|old| old.chain != new.chain && old.within(*new).is_some())
        };
        if ranges.iter().any(is_wrong) {
            return Err(OutcomeCode::RegistryConflict.into());
        }
        let owners = |it: &SlotRange| it.slots().map(|slot| (slot, it.chain)).collect::<Vec<_>>();
        let joined = SlotRange::join(ranges.iter().flat_map(owners));
        if self.plan.moves.values().all(|open| *open != joined) {
            if self.plan.moves.len() >= MOVES_MAX {
                return Err(OutcomeCode::LimitReached.into());
            }
            self.plan.moves_ordered += 1;
            self.plan.moves.insert(self.plan.moves_ordered, joined);
        }
        Ok(())
    }

    /// The HF chain drops an order by itself only when every slot is where it wants it.
    pub(in crate::model) fn end_moves(&mut self, choices: &Choices) -> Result<(), Difference> {
        self.shape.routes = choices.routes.clone();
        self.plan.had_step = choices.has_step;
        self.plan.in_flight = choices.in_flight;
        self.plan.used.extend(choices.routes.user_chains());
        self.plan.has_ever_had_step |= choices.has_step;
        if self.version().cancels_lost_chains {
            self.plan.used.extend(choices.in_flight.map(|it| it.1.chain));
        }
        let is_ended = |number: &u64, _: &mut _| !choices.open_moves.contains(number);
        let ended: Vec<_> = self.plan.moves.extract_if(.., is_ended).collect();
        for range in ended.iter().flat_map(|(_, ranges)| ranges) {
            let is_elsewhere = |slot: &Slot| !choices.routes.owns(range.chain, *slot);
            if let Some(slot) = range.slots().find(is_elsewhere) {
                return Err(self.differs("a slot of an order that has ended", range, slot));
            }
        }
        let own: Vec<_> = self.plan.moves.keys().copied().collect();
        if own == choices.open_moves {
            return Ok(());
        }
        Err(self.differs("the unfinished orders", own, &choices.open_moves))
    }
}
