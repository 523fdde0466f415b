//! A chain takes a group of slots. It accepts only the rows that the HF chain told it to expect.
//! They stay unused until the last message gives it the slots.

use tributary_chain::AccountStatus;
use tributary_types::{ChainId, Position, Slot, SlotRange, TimeMs};

use super::ShapeMessage;
use super::message::HandOver;
use crate::collections::expiring::Entry as _;
use crate::limits::{FORMER_OWNERS_MAX, GROUP_ROWS_MAX, ROWS_MAX};
use crate::refusal::RuleBroken;
use crate::shape::{Group, Obstacle};
use crate::state::Core;
use crate::state::account::Account;
use crate::terms::{Hold, KeptKey, RefundedPayment};

impl Core {
    pub(super) fn expect_group(&mut self, group: Group) {
        let terms = &self.terms;
        let has_room = self.accounts.rows().len() + GROUP_ROWS_MAX < ROWS_MAX
            && self.shape.slots.get().former_owners.len() < FORMER_OWNERS_MAX
            && terms.holds.table.can_take(GROUP_ROWS_MAX)
            && terms.refunded.can_take(GROUP_ROWS_MAX)
            && terms.keys.can_take(GROUP_ROWS_MAX);
        let obstacle = match self.is_given_up(group.giver) {
            true => Some(Obstacle::Channel),
            false => (!has_room).then_some(Obstacle::Full),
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

    pub(super) fn take_accounts(
        &mut self,
        source: ChainId,
        rows: Vec<Account>,
    ) -> Result<(), RuleBroken> {
        let slots = self.expected_from(source)?.slots;
        let is_possible = |row: &Account| {
            slots.has_user(row.id)
                && self.accounts.get(row.id).is_none_or(Account::has_left)
                && (row.status != AccountStatus::Closed || row.balance().is_zero())
        };
        if !rows.is_sorted_by(|a, b| a.id < b.id)
            || !rows.iter().all(is_possible)
            || self.accounts.rows().len() + rows.len() > ROWS_MAX + GROUP_ROWS_MAX
        {
            return Err(RuleBroken("account that cannot be in the group"));
        }
        let booked = self.book_balances(source, &rows, Account::after_being_owed);
        booked.ok_or(RuleBroken("account with an impossible balance or asset"))?;
        for row in rows {
            // Each chain has its own part of the history.
            if let Some(number) = self.accounts.find(row.id) {
                let known = self.accounts.row_mut(number);
                *known = Account { last: known.last, ..row };
            } else {
                self.accounts.insert(Account { last: Position::NONE, ..row });
            }
        }
        Ok(())
    }

    pub(super) fn take_holds(&mut self, source: ChainId, rows: &[Hold]) -> Result<(), RuleBroken> {
        let slots = self.expected_from(source)?.slots;
        if self.terms.holds.table.can_take(rows.len())
            && rows.iter().all(|hold| slots.has_user(hold.payer) && self.adopt_hold(*hold))
        {
            return Ok(());
        }
        Err(RuleBroken("hold that cannot be in the group"))
    }

    pub(super) fn take_refunded(
        &mut self,
        source: ChainId,
        rows: Vec<RefundedPayment>,
    ) -> Result<(), RuleBroken> {
        let (slots, table) = (self.expected_from(source)?.slots, &mut self.terms.refunded);
        if !table.can_take(rows.len()) || !rows.iter().all(|row| slots.has_user(row.payer)) {
            return Err(RuleBroken("refunded payment that cannot be in the group"));
        }
        for row in rows {
            table.remove(row.key());
            table.insert(row);
        }
        Ok(())
    }

    pub(super) fn take_keys(
        &mut self,
        source: ChainId,
        rows: Vec<KeptKey>,
    ) -> Result<(), RuleBroken> {
        let (slots, table) = (self.expected_from(source)?.slots, &mut self.terms.keys);
        let is_in =
            |key: &KeptKey| Slot::new(key.slot_field()).is_some_and(|it| slots.contains(it));
        let issuers = self.rules.issuer_fields(slots);
        let is_possible = |key: &KeptKey| is_in(key) || issuers.contains(&key.slot_field());
        if !table.can_take(rows.len()) || !rows.iter().all(is_possible) {
            return Err(RuleBroken("key that cannot be in the group"));
        }
        for mut key in rows {
            // A copy must not replace the key that it was made of.
            if is_in(&key) || table.get(key.key()).is_none() {
                key.position = Position::NONE;
                table.remove(key.key());
                table.insert(key);
            }
        }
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
