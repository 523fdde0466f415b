//! A chain hands a group of slots over, at the end of one block.
//!
//! The balances go to the control account. The accounts leave with the rows of every table that
//! moves with a slot: their holds, refunded sums and keys. From version 8 of the rules on, the chain
//! first sends a [`copy`](super::copy) of what would not fit, and many holds follow in later blocks.
//! From version 9 on, so do many profiles.
//!
//! Transfers and refunds that are not final must end here. So the chain postpones new ones of the
//! group and waits for the open ones. After [`WAIT_MS_MAX`] it declines, and the group stays.

use tributary_types::{Slot, SlotRange, TimeMs};

use super::ShapeMessage;
use super::copy::{Giving, ROWS_PER_BLOCK};
use super::slot_rows::{MovingTable, ROWS_PER_MESSAGE, SlotRow, send_rows};
use crate::credit::CreditLine;
use crate::execute::block::Block;
use crate::features::compliance::{ExecutedOrder, ProfileRow};
use crate::limits::{FORMER_OWNERS_MAX, GROUP_ROWS_MAX};
use crate::notices::HandOver;
use crate::sealed::{Log, PAGE_RECORDS_MAX};
use crate::shape::{Group, Obstacle};
use crate::signers::AccountSigners;
use crate::state::Core;
use crate::state::account::Account;
use crate::terms::Hold;
use crate::user::UserChain;

const WAIT_MS_MAX: u64 = 500;
/// With at most this much in it before, the outbox still fits a page after the largest hand-over.
const OUTBOX_BYTES_MAX: usize = 3 << 20;
/// A copy is not given up for pending payments, or for rows that keep coming, before so many attempts.
const ATTEMPTS_MAX: u16 = 16;
/// Between two of them, the group's transfers and refunds run for this long.
const PAUSE_MS: u64 = 1_000;

/// The rows of a group that are in the giver's tables.
struct Rest {
    /// Without the holds, and the profiles that follow. All are counted only until there are too many.
    rows: usize,
    holds: usize,
}

impl UserChain {
    pub(crate) fn hand_over_if_ordered(&mut self, core: &mut Core, block: &Block) {
        if !core.shape.has_moves() || !core.channels.can_send_reply(core.rules.hf_chain) {
            return;
        }
        let report = match core.giving() {
            Some(_) => self.continue_giving(core, block),
            None => self.give_at_once(core, block.time),
        };
        if let Some(report) = report {
            core.shape.slots.change().leaving = None;
            core.tell_hf_chain(report);
            self.follow_slots(core, block);
        }
    }

    /// Before version 8. Returns the report to the HF chain when the step has ended.
    fn give_at_once(&self, core: &mut Core, time: TimeMs) -> Option<ShapeMessage> {
        let (group, until) = core.shape.slots.get().leaving?;
        match self.hand_over(core, group, time) {
            Ok((last, accounts)) => Some(core.finish_hand_over(group, last, accounts)),
            Err(Obstacle::PendingPayments) if time < until => None,
            Err(obstacle) => Some(ShapeMessage::Declined((group.number, obstacle))),
        }
    }

    /// Returns the report to the HF chain when the step has ended.
    fn continue_giving(&mut self, core: &mut Core, block: &Block) -> Option<ShapeMessage> {
        let giving = core.giving()?;
        if giving.left.is_none()
            && giving.obstacle.is_none()
            && let Err(obstacle) = self.try_to_leave(core, block)
        {
            core.shape.slots.change().leaving = None;
            core.change_giving(|it| (it.obstacle, it.wait_until) = (Some(obstacle), None));
        }
        let giving = core.giving()?.clone();
        let report = match (&giving.left, giving.obstacle) {
            (Some((last, accounts)), _) if core.send_rest(&giving) => {
                core.finish_hand_over(giving.group, last.clone(), *accounts)
            }
            (None, Some(obstacle)) if core.has_received_all(&giving) => {
                ShapeMessage::Declined((giving.group.number, obstacle))
            }
            _ => return None,
        };
        *core.terms.giving.change() = None;
        Some(report)
    }

    /// Hands the group over if that is possible in this block.
    fn try_to_leave(&mut self, core: &mut Core, block: &Block) -> Result<(), Obstacle> {
        let Some(&Giving { group, last_sent, .. }) = core.giving() else { return Ok(()) };
        let (time, leaving) = (block.time, core.shape.slots.get().leaving);
        if core.is_given_up(group.slots.chain) {
            return Err(Obstacle::Channel);
        }
        if core.awaits_greeting(group.slots.chain) {
            // The greeting and the HF chain's order come through different channels.
            let may_come = leaving.is_some_and(|(_, until)| time < until);
            return if may_come { Ok(()) } else { Err(Obstacle::Full) };
        }
        core.shape.rows_by_slot.update(core.accounts.rows());
        if Account::count(core, group.slots) + core.rows_beside_accounts(group.slots)
            > GROUP_ROWS_MAX
        {
            return Err(Obstacle::SlotTooLarge);
        }
        let has_begun = self.begin_copy(core, time)?;
        if !has_begun && leaving.is_some() && self.has_pending(group.slots) {
            return Ok(());
        }
        let is_ready = core.continue_copy(time) && has_begun && core.prepare_rest(block)?;
        let is_pausing = core.giving().and_then(|it| it.wait_until).is_some_and(|it| time < it);
        let can_send = core.giving().is_some_and(|it| core.can_send(it));
        if !is_ready || is_pausing || !can_send && last_sent > 0 {
            // Transfers and refunds need not wait meanwhile.
            core.shape.slots.change().leaving = None;
            return if can_send || last_sent > 0 { Ok(()) } else { Err(Obstacle::Channel) };
        }
        let until = leaving.map_or(time.plus_ms(WAIT_MS_MAX), |(_, until)| until);
        core.shape.slots.change().leaving = None;
        match self.hand_over(core, group, time) {
            Ok(left) => {
                core.change_giving(|it| (it.left, it.wait_until) = (Some(left), None));
                self.follow_slots(core, block);
            }
            Err(Obstacle::PendingPayments) if time < until => {
                core.shape.slots.change().leaving = Some((group, until));
            }
            Err(obstacle @ Obstacle::PendingPayments) if last_sent > 0 => {
                core.count_attempt(obstacle)?;
                core.change_giving(|it| it.wait_until = Some(time.plus_ms(PAUSE_MS)));
            }
            Err(obstacle) => return Err(obstacle),
        }
        Ok(())
    }

    /// Returns whether the copy has begun. Before that, the group must have been without pending
    /// payments once, and the receiver must have room for its holds.
    fn begin_copy(&self, core: &mut Core, time: TimeMs) -> Result<bool, Obstacle> {
        let Some(&Giving { group, has_begun: false, room_for_holds, .. }) = core.giving() else {
            return Ok(true);
        };
        if let Some((_, until)) = core.shape.slots.get().leaving
            && self.has_pending(group.slots)
        {
            return if time < until { Ok(false) } else { Err(Obstacle::PendingPayments) };
        }
        let rows = Account::count(core, group.slots) + Hold::count(core, group.slots);
        match room_for_holds {
            None if rows > GROUP_ROWS_MAX || core.rows_beside_accounts(group.slots) > 0 => {
                core.ask_for_room();
                return Ok(false);
            }
            Some(room) if core.has_more_holds(group.slots, room) => return Err(Obstacle::Full),
            _ => core.change_giving(|giving| giving.has_begun = true),
        }
        Ok(true)
    }

    /// Whether a transfer or refund of these slots is not final.
    fn has_pending(&self, slots: SlotRange) -> bool {
        let refunded = self.waiting_payees.keys().copied();
        self.transfers.payers().chain(refunded).any(|account| slots.has_user(account))
    }

    /// Returns the last message and the number of accounts. After an error nothing is changed.
    fn hand_over(
        &self,
        core: &mut Core,
        group: Group,
        time: TimeMs,
    ) -> Result<(HandOver, u32), Obstacle> {
        let (slots, receiver) = (group.slots, group.slots.chain);
        if core.registry.get().assets().len() as u64 != group.assets {
            return Err(Obstacle::NewAsset);
        }
        let tables = core.moving_tables();
        let kinds = tables.len() + usize::from(core.rules.version.has_escrows);
        // The rows fill their messages, except the last of each kind. One more ends the hand-over.
        let messages_max = GROUP_ROWS_MAX / ROWS_PER_MESSAGE + kinds + 1;
        if core.is_given_up(receiver)
            || !core.channels.has_room(receiver, messages_max, OUTBOX_BYTES_MAX)
        {
            return Err(Obstacle::Channel);
        }
        if self.has_pending(slots) {
            return Err(Obstacle::PendingPayments);
        }
        core.shape.rows_by_slot.update(core.accounts.rows());
        let former_owners = core.former_owners_of(slots, time);
        let Rest { rows, holds } = core.rest_of(slots);
        let holds_follow = rows + holds > GROUP_ROWS_MAX;
        if holds_follow && core.giving().is_none() || former_owners.len() > FORMER_OWNERS_MAX {
            return Err(Obstacle::SlotTooLarge);
        }
        let routes = core.rules.routes.with(&[slots]).map_err(|_| Obstacle::Contradiction)?;
        let accounts = core.book_leaving(slots).ok_or(Obstacle::SlotTooLarge)?;
        if holds_follow {
            core.detach_holds(slots);
        }
        let sent = tables.iter().filter(|table| !holds_follow || table.turn != Hold::TURN);
        let profiles_follow = core.rules.version.profiles_follow;
        let sent = sent.filter(|table| !profiles_follow || table.turn != ProfileRow::TURN);
        sent.for_each(|table| (table.send)(core, slots));
        core.terms.sealed.logs.iter_mut().for_each(|log| log.forget(slots));
        let refund_cutoff = core.refund_cutoff(time, |other| other.within(slots).is_some());
        core.set_routes(routes);
        core.shape.slots.change().chains_needed = group.chains;
        Ok((HandOver { last: slots.last, former_owners, refund_cutoff }, accounts))
    }
}

impl Core {
    /// Shortens the group to the wanted number of rows, but at least one slot.
    pub(super) fn begin_leaving(&mut self, mut group: Group, block: &Block) {
        self.shape.rows_by_slot.update(self.accounts.rows());
        let (tables, all, mut rows) = (self.moving_tables(), group.slots, 0);
        let fitting = all.slots().take(self.slots_per_copy()).take_while(|slot| {
            rows += self.rows_in(&tables, SlotRange { first: *slot, last: *slot, ..all });
            rows <= group.rows_wanted as usize
        });
        group.slots.last = fitting.last().unwrap_or(all.first);
        self.shape.slots.change().leaving = Some((group, block.time.plus_ms(WAIT_MS_MAX)));
        if self.rules.version.has_sealed_pages {
            self.continue_leaving(block);
        }
    }

    /// The sealed records of so many average slots fill half of the room that any receiver confirms.
    fn slots_per_copy(&self) -> usize {
        let own = self.rules.routes.user_ranges().iter().filter(|it| it.chain == self.rules.chain);
        let slots: u64 = own.map(|range| u64::from(range.count())).sum();
        let records: u64 = self.terms.sealed.logs.iter().map(Log::records).sum();
        let fitting = (slots * GROUP_ROWS_MAX as u64 / 2).checked_div(records);
        fitting.and_then(|count| usize::try_from(count).ok()).unwrap_or(usize::MAX)
    }

    /// A group that is leaving follows the rules of version 8 from this block on.
    pub(crate) fn continue_leaving(&mut self, block: &Block) {
        let group = self.shape.slots.get().leaving.map(|(group, _)| group);
        *self.terms.giving.change() = group.map(|group| Giving::new(group, block.height));
    }

    /// Whether the receiver has room for what is in the tables. Otherwise the chain seals more of
    /// that, or asks for room.
    fn prepare_rest(&mut self, block: &Block) -> Result<bool, Obstacle> {
        let Some(&Giving { group, room, room_for_holds, .. }) = self.giving() else {
            return Ok(true);
        };
        let Rest { rows, holds } = self.rest_of(group.slots);
        if rows > GROUP_ROWS_MAX {
            if self.seal_slots(block.height, group.slots) < PAGE_RECORDS_MAX {
                self.count_attempt(Obstacle::SlotTooLarge)?;
            }
            return Ok(false);
        }
        let holds_follow = rows + holds > GROUP_ROWS_MAX;
        let sent_at_once = if holds_follow { rows } else { rows + holds };
        // Only a receiver that answers has the rules for these.
        let needs_answer = holds_follow || self.rows_beside_accounts(group.slots) > 0;
        if sent_at_once as u64 > room || needs_answer && room_for_holds.is_none() {
            self.ask_for_room();
            return Ok(false);
        }
        if holds_follow && self.has_more_holds(group.slots, room_for_holds.unwrap_or(0)) {
            return Err(Obstacle::Full);
        }
        Ok(true)
    }

    /// Sends the next profiles and holds of slots that have left. Returns whether all are sent.
    fn send_rest(&mut self, giving: &Giving) -> bool {
        let slots = giving.group.slots;
        if self.can_send(giving) {
            let mut room = ROWS_PER_BLOCK;
            let profiles = self.take_profiles(slots, &mut room);
            send_rows(self, slots.chain, &profiles);
            let holds = self.take_detached_holds(slots, room);
            send_rows(self, slots.chain, &holds);
        }
        Hold::count(self, slots) + self.following_profiles(slots) == 0
            && self.channels.can_send_reply(slots.chain)
    }

    /// Sends the message that gives the receiver the slots. Returns the report to the HF chain.
    fn finish_hand_over(&mut self, group: Group, last: HandOver, accounts: u32) -> ShapeMessage {
        let given: (Slot, u32) = (last.last, accounts);
        self.channels.send(group.slots.chain, ShapeMessage::HandOver(last).into());
        ShapeMessage::Given((group.number, given))
    }

    fn count_attempt(&mut self, obstacle: Obstacle) -> Result<(), Obstacle> {
        self.change_giving(|giving| giving.attempts += 1);
        if self.giving().is_some_and(|it| it.attempts < ATTEMPTS_MAX) {
            Ok(())
        } else {
            Err(obstacle)
        }
    }

    /// The rows that came after version 7 of the rules, and must leave in one block with their accounts.
    pub(super) fn rows_beside_accounts(&self, slots: SlotRange) -> usize {
        AccountSigners::count(self, slots)
            + if self.rules.version.profiles_follow { 0 } else { ProfileRow::count(self, slots) }
            + ExecutedOrder::count(self, slots)
            + CreditLine::count(self, slots)
    }

    fn following_profiles(&self, slots: SlotRange) -> usize {
        if self.rules.version.profiles_follow { ProfileRow::count(self, slots) } else { 0 }
    }

    fn rest_of(&mut self, slots: SlotRange) -> Rest {
        let (tables, holds) = (self.moving_tables(), Hold::count(self, slots));
        Rest {
            rows: self.rows_in(&tables, slots) + self.issuer_keys_to_send(slots).count()
                - holds
                - self.following_profiles(slots),
            holds,
        }
    }

    fn rows_in(&self, tables: &[MovingTable], slots: SlotRange) -> usize {
        tables.iter().map(|table| (table.count)(self, slots)).sum()
    }
}
