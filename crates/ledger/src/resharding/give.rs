//! A chain hands a group of slots over, at the end of one block.
//!
//! The balances go to the control account. The accounts leave with the rows of every table that
//! moves with a slot: their holds, refunded sums and keys.
//!
//! Transfers and refunds that are not final must end here. So the chain postpones new ones of the
//! group and waits for the open ones. After [`WAIT_MS_MAX`] it declines, and the group stays.

use tributary_types::{Slot, SlotRange, TimeMs};

use super::ShapeMessage;
use super::message::HandOver;
use super::slot_rows::{MovingTable, ROWS_PER_MESSAGE};
use crate::execute::block::Block;
use crate::limits::{FORMER_OWNERS_MAX, GROUP_ROWS_MAX};
use crate::shape::{Group, Obstacle};
use crate::state::Core;
use crate::user::UserChain;

const WAIT_MS_MAX: u64 = 500;
/// With at most this much in it before, the outbox still fits a page after the largest hand-over.
const OUTBOX_BYTES_MAX: usize = 3 << 20;

impl UserChain {
    pub(crate) fn hand_over_if_ordered(&mut self, core: &mut Core, block: &Block) {
        let Some((group, until)) = core.shape.slots.get().leaving else { return };
        if !core.channels.can_send_reply(core.rules.hf_chain) {
            return;
        }
        let report = match self.hand_over(core, group, block.time) {
            Ok(given) => ShapeMessage::Given((group.number, given)),
            Err(Obstacle::PendingPayments) if block.time < until => return,
            Err(obstacle) => ShapeMessage::Declined((group.number, obstacle)),
        };
        core.shape.slots.change().leaving = None;
        core.tell_hf_chain(report);
        self.follow_slots(core, block);
    }

    /// Returns the last slot and the number of accounts. After an error nothing is changed.
    fn hand_over(
        &self,
        core: &mut Core,
        group: Group,
        time: TimeMs,
    ) -> Result<(Slot, u32), Obstacle> {
        let (slots, receiver) = (group.slots, group.slots.chain);
        if core.registry.get().assets().len() as u64 != group.assets {
            return Err(Obstacle::NewAsset);
        }
        let tables = core.moving_tables();
        // The rows fill their messages, except the last of each table. One more ends the hand-over.
        let messages_max = GROUP_ROWS_MAX / ROWS_PER_MESSAGE + tables.len() + 1;
        if core.is_given_up(receiver)
            || !core.channels.has_room(receiver, messages_max, OUTBOX_BYTES_MAX)
        {
            return Err(Obstacle::Channel);
        }
        let refunded = self.waiting_payees.keys().copied();
        if self.transfers.payers().chain(refunded).any(|account| slots.has_user(account)) {
            return Err(Obstacle::PendingPayments);
        }
        core.shape.rows_by_slot.update(core.accounts.rows());
        let former_owners = core.former_owners_of(slots, time);
        if core.rows_in(&tables, slots) + core.old_issuer_keys(slots).count() > GROUP_ROWS_MAX
            || former_owners.len() > FORMER_OWNERS_MAX
        {
            return Err(Obstacle::SlotTooLarge);
        }
        let routes = core.rules.routes.with(&[slots]).map_err(|_| Obstacle::Contradiction)?;
        let accounts = core.book_leaving(slots).ok_or(Obstacle::SlotTooLarge)?;
        tables.iter().for_each(|table| (table.send)(core, slots));
        let refund_cutoff = core.refund_cutoff(time, |other| other.within(slots).is_some());
        let hand_over = HandOver { last: slots.last, former_owners, refund_cutoff };
        core.channels.send(receiver, ShapeMessage::HandOver(hand_over).into());
        core.set_routes(routes);
        core.shape.slots.change().chains_needed = group.chains;
        Ok((slots.last, accounts))
    }
}

impl Core {
    /// Shortens the group to the wanted number of rows, but at least one slot.
    pub(super) fn begin_leaving(&mut self, mut group: Group, time: TimeMs) {
        self.shape.rows_by_slot.update(self.accounts.rows());
        let (tables, all, mut rows) = (self.moving_tables(), group.slots, 0);
        let fitting = all.slots().take_while(|slot| {
            rows += self.rows_in(&tables, SlotRange { first: *slot, last: *slot, ..all });
            rows <= group.rows_wanted as usize
        });
        group.slots.last = fitting.last().unwrap_or(all.first);
        self.shape.slots.change().leaving = Some((group, time.plus_ms(WAIT_MS_MAX)));
    }

    fn rows_in(&self, tables: &[MovingTable], slots: SlotRange) -> usize {
        tables.iter().map(|table| (table.count)(self, slots)).sum()
    }
}
