//! A chain takes a group of slots. It accepts only the rows that the HF chain told it to expect.
//! They stay unused until the last message gives it the slots.

use tributary_types::{ChainId, SlotRange, TimeMs};

use super::{ShapeMessage, SlotRow};
use crate::limits::FORMER_OWNERS_MAX;
use crate::notices::HandOver;
use crate::refusal::RuleBroken;
use crate::shape::{Group, Obstacle};
use crate::state::Core;

impl Core {
    pub(super) fn expect_group(&mut self, group: Group) {
        let has_room = self.shape.slots.get().former_owners.len() < FORMER_OWNERS_MAX
            && self.moving_tables().iter().all(|table| (table.has_room)(self));
        // One member may have raised this chain's rules alone.
        let is_ahead = self.governance.get().charter.is_some()
            && self.shape.never_had_slots()
            && self.awaits_greeting(self.rules.hf_chain);
        let obstacle = match self.is_given_up(group.giver) {
            true => Some(Obstacle::Channel),
            false => (!has_room || is_ahead).then_some(Obstacle::Full),
        };
        self.shape.slots.change().expected = obstacle.is_none().then_some(group);
        self.tell_hf_chain(match obstacle {
            None => ShapeMessage::Ready(group.number),
            Some(obstacle) => ShapeMessage::Declined((group.number, obstacle)),
        });
    }

    fn expected_from(&self, source: ChainId) -> Result<Group, RuleBroken> {
        let expected = self.shape.slots.get().expected.filter(|group| group.giver == source);
        expected.ok_or(RuleBroken("hand-over that the HF chain did not announce"))
    }

    pub(crate) fn take_rows<R: SlotRow>(
        &mut self,
        source: ChainId,
        rows: Vec<R>,
        time: TimeMs,
    ) -> Result<(), RuleBroken> {
        let group = self.expected_from(source)?;
        R::take(self, &group, rows, time)
    }

    /// The giver has used up the room that this chain has confirmed.
    pub(super) fn take_request_for_room(&mut self, source: ChainId) -> Result<(), RuleBroken> {
        let group = self.expected_from(source)?;
        self.offer_room(&group);
        Ok(())
    }

    pub(super) fn take_slots(
        &mut self,
        source: ChainId,
        hand_over: HandOver,
        time: TimeMs,
    ) -> Result<(), RuleBroken> {
        let HandOver { last, former_owners, refund_cutoff } = hand_over;
        let group = self.expected_from(source)?;
        let slots = SlotRange { last, ..group.slots };
        let impossible = RuleBroken("hand-over that does not fit the group");
        let is_within = |former: SlotRange| {
            slots.contains(former.first)
                && slots.contains(former.last)
                && self.rules.user_chains.contains(&former.chain)
        };
        if !group.slots.contains(last)
            || former_owners.len() > FORMER_OWNERS_MAX
            || !former_owners.iter().all(|former| is_within(former.slots))
            || !self.channels.can_send_reply(self.rules.hf_chain)
        {
            return Err(impossible);
        }
        self.set_routes(self.rules.routes.with(&[slots]).map_err(|_| impossible)?);
        self.add_former_owners(former_owners);
        let (own, cutoff) = (self.shape.slots.change(), self.rules.state.get().refund_cutoff(time));
        own.chains_needed = group.chains;
        own.refund_floors.retain(|(old, floor)| *floor > cutoff && old.within(slots) != Some(*old));
        own.refund_floors.extend((refund_cutoff > cutoff).then_some((slots, refund_cutoff)));
        self.tell_hf_chain(ShapeMessage::Taken((group.number, last)));
        Ok(())
    }
}
