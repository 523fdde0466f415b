//! A chain hands a group of slots over, at the end of one block.
//!
//! The balances go to the control account. The accounts leave with their holds, refunded sums and
//! keys. An empty row stays for each, which leads to its history on this chain.
//!
//! Transfers and refunds that are not final must end here. So the chain postpones new ones of the
//! group and waits for the open ones. After [`WAIT_MS_MAX`] it declines, and the group stays.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use tributary_chain::shape::SHAPE_MESSAGE_BYTES_MAX;
use tributary_types::{AccountClass, Amount, AssetId, ChainId, Slot, SlotRange, TimeMs};

use super::ShapeMessage;
use super::message::HandOver;
use crate::execute::block::Block;
use crate::limits::{FORMER_OWNERS_MAX, GROUP_ROWS_MAX};
use crate::shape::{Group, Obstacle};
use crate::state::Core;
use crate::state::account::{Account, ControlTotals};
use crate::terms::KeptKey;
use crate::user::UserChain;

const WAIT_MS_MAX: u64 = 500;
const ROW_BYTES_MAX: usize = 100;
const ROWS_PER_MESSAGE: usize = 3_072;
const _: () = assert!(ROWS_PER_MESSAGE * ROW_BYTES_MAX < SHAPE_MESSAGE_BYTES_MAX);
/// The rows fill their messages, except the last of each of the four kinds. One more ends it.
const MESSAGES_MAX: usize = GROUP_ROWS_MAX / ROWS_PER_MESSAGE + 5;
/// With at most this much in it before, the outbox still fits a page after the largest hand-over.
const OUTBOX_BYTES_MAX: usize = 3 << 20;

/// The rows of user accounts. It is derived, and only when a group leaves.
#[derive(Debug, Clone, Default)]
pub(super) struct RowsBySlot {
    slots: Vec<Vec<u32>>,
    indexed: u32,
}

impl RowsBySlot {
    fn update(&mut self, rows: &[Account]) {
        self.slots.resize(Slot::COUNT.into(), Vec::new());
        for row in &rows[self.indexed as usize..] {
            if row.id.class() == AccountClass::User {
                self.slots[usize::from(row.id.slot_field())].push(self.indexed);
            }
            self.indexed += 1;
        }
    }
}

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
        if core.is_given_up(receiver)
            || !core.channels.has_room(receiver, MESSAGES_MAX, OUTBOX_BYTES_MAX)
        {
            return Err(Obstacle::Channel);
        }
        let refunded = self.waiting_payees.keys().copied();
        if self.transfers.payers().chain(refunded).any(|account| slots.has_user(account)) {
            return Err(Obstacle::PendingPayments);
        }
        core.shape.rows_by_slot.update(core.accounts.rows());
        let former_owners = core.former_owners_of(slots, time);
        if core.rows_in(slots) + core.old_issuer_keys(slots).count() > GROUP_ROWS_MAX
            || former_owners.len() > FORMER_OWNERS_MAX
        {
            return Err(Obstacle::SlotTooLarge);
        }
        let routes = core.rules.routes.with(&[slots]).map_err(|_| Obstacle::Contradiction)?;
        let accounts = core.send_accounts(slots).ok_or(Obstacle::SlotTooLarge)?;
        core.send_terms(slots);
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
        let (all, mut rows) = (group.slots, 0);
        let fitting = all.slots().take_while(|slot| {
            rows += self.rows_in(SlotRange { first: *slot, last: *slot, ..all });
            rows <= group.rows_wanted as usize
        });
        group.slots.last = fitting.last().unwrap_or(all.first);
        self.shape.slots.change().leaving = Some((group, time.plus_ms(WAIT_MS_MAX)));
    }

    fn rows_in(&self, slots: SlotRange) -> usize {
        self.accounts_in(slots).count()
            + self.terms.holds.table.range(of_payers(slots)).count()
            + self.terms.refunded.range(of_payers(slots)).count()
            + self.terms.keys.range(tags(slots.first.get(), slots.last.get())).count()
    }

    fn accounts_in(&self, slots: SlotRange) -> impl Iterator<Item = u32> {
        let places = usize::from(slots.first.get())..=usize::from(slots.last.get());
        let rows = self.shape.rows_by_slot.slots[places].iter().flatten().copied();
        rows.filter(|number| !self.accounts.row(*number).has_left())
    }

    /// Returns their number. `None` if the control accounts cannot take their money.
    fn send_accounts(&mut self, slots: SlotRange) -> Option<u32> {
        let numbers: Vec<_> = self.accounts_in(slots).collect();
        let mut rows: Vec<_> = numbers.iter().map(|it| self.accounts.row(*it).clone()).collect();
        let count = u32::try_from(rows.len()).ok()?;
        self.book_balances(slots.chain, &rows, Account::after_owing)?;
        for number in numbers {
            self.accounts.row_mut(number).leave();
        }
        rows.sort_unstable_by_key(|row| row.id);
        self.send_rows(slots.chain, &rows, ShapeMessage::Accounts);
        Some(count)
    }

    /// Books the balances on the control accounts of `peer`: all of them, or none.
    pub(super) fn book_balances(
        &mut self,
        peer: ChainId,
        rows: &[Account],
        after: impl Fn(&Account, Amount) -> Option<ControlTotals>,
    ) -> Option<()> {
        let totals = Account::balances(rows)?.into_iter().map(|(asset, sum)| {
            let control = self.control(peer, asset)?;
            Some((control, after(self.accounts.row(control), sum)?))
        });
        for (control, totals) in totals.collect::<Option<Vec<_>>>()? {
            self.accounts.row_mut(control).set_totals(totals);
        }
        Some(())
    }

    fn send_terms(&mut self, slots: SlotRange) {
        let holds: Vec<_> = self.terms.holds.table.range(of_payers(slots)).copied().collect();
        holds.iter().for_each(|hold| self.release(*hold, hold.remaining));
        self.send_rows(slots.chain, &holds, ShapeMessage::Holds);

        let refunded = self.terms.refunded.take_range(of_payers(slots));
        self.send_rows(slots.chain, &refunded, ShapeMessage::Refunded);

        let mut keys = self.terms.keys.take_range(tags(slots.first.get(), slots.last.get()));
        let copies: Vec<_> = self.old_issuer_keys(slots).copied().collect();
        let issuers = self.rules.genesis_routes.user_chains();
        for key in keys.iter().filter(|key| issuers.contains(&ChainId::new(key.slot_field()))) {
            self.terms.keys.insert(*key);
        }
        keys.extend(copies);
        self.send_rows(slots.chain, &keys, ShapeMessage::Keys);
    }

    /// An issuer's key of version 6 does not tell its user, and looks like a key of one certain slot.
    /// So the keys of that slot stay when it leaves, and every group takes copies.
    fn old_issuer_keys(&self, slots: SlotRange) -> impl Iterator<Item = &KeptKey> {
        let fields = self.rules.issuer_fields(slots).into_iter();
        fields.flat_map(|field| self.terms.keys.range(tags(field, field)))
    }

    fn send_rows<R: Clone>(&mut self, to: ChainId, rows: &[R], kind: fn(Vec<R>) -> ShapeMessage) {
        for part in rows.chunks(ROWS_PER_MESSAGE) {
            self.channels.send(to, kind(part.to_vec()).into());
        }
    }
}

impl Account {
    /// The sum of the balances for each asset. `None` if one is negative or a sum overflows.
    pub(crate) fn balances(rows: &[Self]) -> Option<BTreeMap<AssetId, Amount>> {
        let mut sums = BTreeMap::<_, Amount>::new();
        for row in rows {
            let sum = sums.entry(row.asset).or_default();
            *sum = sum.checked_add(row.credits.checked_sub(row.debits)?)?;
        }
        Some(sums)
    }
}

/// The keys of the holds and refunded payments in these slots.
fn of_payers(slots: SlotRange) -> RangeInclusive<(u128, u128)> {
    let (first, last) = slots.user_ids().into_inner();
    (first, 0)..=(last, u128::MAX)
}

fn tags(first: u16, last: u16) -> RangeInclusive<u128> {
    u128::from(first) << 112..=u128::from(last) << 112 | u128::MAX >> 16
}
