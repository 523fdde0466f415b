//! The HF chain moves slots, one group at a time in the whole cluster.
//!
//! It asks the receiver first, so no account leaves for a chain that is down. It changes the route
//! table when giver and receiver report the same slots, so neither can do that alone.

use tributary_types::{ChainId, SlotRange, TimeMs};

use super::ShapeMessage;
use crate::hf::HfChain;
use crate::limits::GROUP_ROWS_WANTED;
use crate::refusal::RuleBroken;
use crate::shape::{ChainStatus, Group, Move, Obstacle, Phase, Step};
use crate::state::Core;

/// Block time until a declined group is tried again.
const RETRY_MS: u64 = 3_000;
/// A chain with this many unacknowledged bytes gets no further route table for now.
const OUTBOX_BYTES_FOR_ROUTES_MAX: usize = 256 << 10;

impl HfChain {
    /// Runs after the body of every block.
    pub(crate) fn end_block(&self, core: &mut Core, time: TimeMs) {
        self.inform_joining_chains(core);
        core.send_given_up();
        core.drop_finished_moves();
        core.start_step(time);
        core.order_hand_over();
        core.send_routes();
    }
}

impl Core {
    /// The move whose turn is next, with its group. `None` while a step is under way.
    pub(super) fn next_group(&self) -> Option<(&Move, Group)> {
        let (plan, routes) = (self.shape.plan.get(), &self.rules.routes);
        let running = plan.moves.iter().filter(|order| plan.step.is_none() && !order.is_paused);
        let groups = running.filter_map(|order| {
            let (giver, slots) = routes.misplaced(&order.ranges).next()?;
            let can_start = [giver, slots.chain]
                .into_iter()
                .all(|chain| self.is_active(chain) && self.channels.can_send_request(chain));
            let (number, assets) = (plan.steps_started + 1, self.registry.get().assets().len());
            let rows_wanted = order.accounts_per_second.min(GROUP_ROWS_WANTED);
            let chains = self.active_count();
            let group = Group { number, giver, slots, rows_wanted, assets: assets as u64, chains };
            can_start.then_some((order, group))
        });
        groups.min_by_key(|(order, _)| order.not_before)
    }

    /// How many chains a reader knows, with the HF chain.
    pub(super) fn active_count(&self) -> u64 {
        let inactive = self.shape.added.get().iter().filter(|it| it.status != ChainStatus::Active);
        (1 + self.rules.user_chains.len() - inactive.count()) as u64
    }

    /// Not during a step, which may still take slots away from their target.
    fn drop_finished_moves(&mut self) {
        let plan = self.shape.plan.get();
        let is_open = |order: &Move| self.rules.routes.misplaced(&order.ranges).next().is_some();
        if plan.step.is_none() && !plan.moves.iter().all(is_open) {
            self.shape.plan.change().moves.retain(is_open);
        }
    }

    fn start_step(&mut self, time: TimeMs) {
        let next = self.next_group().filter(|(order, _)| order.not_before <= time);
        let Some((&Move { number: order, .. }, group)) = next else { return };
        let (plan, phase) = (self.shape.plan.change(), Phase::Announced);
        plan.steps_started = group.number;
        plan.step = Some(Step { group, order, phase, since: time, given: None, taken: None });
        let expect = ShapeMessage::Expect((group, self.rules.routes.clone()));
        self.channels.send(group.slots.chain, expect.into());
    }

    fn order_hand_over(&mut self) {
        if let Some(step @ Step { phase: Phase::Ready, group, .. }) = self.shape.plan.get().step
            && self.channels.can_send_request(group.giver)
        {
            self.shape.plan.change().step = Some(Step { phase: Phase::Ordered, ..step });
            let give = ShapeMessage::Give((group, self.rules.routes.clone()));
            self.channels.send(group.giver, give.into());
            self.note_used(group.slots.chain);
        }
    }

    /// A chain that is down gets only the newest table when it returns.
    fn send_routes(&mut self) {
        for chain in self.shape.plan.get().outdated.clone() {
            if self.channels.has_room(chain, 1, OUTBOX_BYTES_FOR_ROUTES_MAX) {
                self.channels.send(chain, ShapeMessage::Routes(self.rules.routes.clone()).into());
                self.shape.plan.change().outdated.retain(|other| *other != chain);
            }
        }
    }

    /// Applies a user chain's report. One about an aborted step has no effect.
    pub(crate) fn receive_report(
        &mut self,
        source: ChainId,
        report: &ShapeMessage,
        time: TimeMs,
    ) -> Result<(), RuleBroken> {
        use ShapeMessage::{Declined, Given, Ready, Taken};
        let (Ready(number) | Declined((number, _)) | Given((number, _)) | Taken((number, _))) =
            *report
        else {
            return Err(RuleBroken("message that user chains never send to the HF chain"));
        };
        let step = self.shape.plan.get().step.filter(|step| step.group.number == number);
        let Some(mut step) = step else { return Ok(()) };
        let Group { giver, slots, .. } = step.group;
        match (report, step.phase, source == giver, source == slots.chain) {
            (Ready(_), Phase::Announced, _, true) => step.phase = Phase::Ready,
            (Given((_, given)), Phase::Ordered, true, _) if slots.contains(given.0) => {
                step.given = Some(*given);
            }
            (Taken((_, last)), Phase::Ordered, _, true) => step.taken = Some(*last),
            (Declined((_, obstacle)), Phase::Announced, _, true)
            | (Declined((_, obstacle)), Phase::Ordered, true, _) => {
                if let Some(order) = self.end_step(&step) {
                    (order.obstacle, order.not_before) = (Some(*obstacle), time.plus_ms(RETRY_MS));
                    order.postpone(slots, *obstacle);
                }
                return Ok(());
            }
            _ => return Err(RuleBroken("report that does not fit the step")),
        }
        match step.given {
            Some((last, accounts)) if step.taken == Some(last) => {
                self.finish_step(&step, SlotRange { last, ..slots }, accounts);
            }
            _ => self.shape.plan.change().step = Some(step),
        }
        Ok(())
    }

    fn finish_step(&mut self, step: &Step, moved: SlotRange, accounts: u32) {
        let routes = self.rules.routes.with(&[moved]);
        self.set_routes(routes.expect("the receiver is a user chain"));
        let mut others = self.active_chains();
        others.retain(|chain| ![step.group.giver, moved.chain].contains(chain));
        self.shape.plan.change().outdated = others;
        if let Some(order) = self.end_step(step) {
            let share_ms = u64::from(accounts) * 1_000 / u64::from(order.accounts_per_second);
            (order.obstacle, order.not_before) = (None, step.since.plus_ms(share_ms));
            order.slots_moved += moved.count();
            order.accounts_moved += u64::from(accounts);
        }
    }

    /// Returns the step's move, unless that was aborted.
    fn end_step(&mut self, step: &Step) -> Option<&mut Move> {
        let plan = self.shape.plan.change();
        plan.step = None;
        plan.moves.iter_mut().find(|order| order.number == step.order)
    }
}

impl Move {
    /// Puts declined slots last, so that they do not stop the others. If one of them may be the
    /// reason, they are tried in two halves: after at most 14 attempts that slot is alone.
    fn postpone(&mut self, declined: SlotRange, obstacle: Obstacle) {
        let place = self.ranges.iter().position(|range| range.contains(declined.first));
        let Some(whole) = place.map(|place| self.ranges.remove(place)) else { return };
        let (first, end) = (declined.first.get(), declined.last.get() + 1);
        let middle = match obstacle {
            Obstacle::PendingPayments | Obstacle::SlotTooLarge => first.midpoint(end),
            Obstacle::Channel | Obstacle::Full | Obstacle::NewAsset | Obstacle::Contradiction => {
                end
            }
        };
        for part in [0..first, end..u16::MAX, middle..end, first..middle] {
            let slots = whole.slots().filter(|slot| part.contains(&slot.get()));
            self.ranges.extend(SlotRange::join(slots.map(|slot| (slot, whole.chain))));
        }
    }
}
