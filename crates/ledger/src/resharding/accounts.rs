//! Accounts move with their slot, and their balances go through the control accounts.
//!
//! On the giver an empty row stays for each account, which leads to its history on that chain.

use std::collections::BTreeMap;

use tributary_chain::AccountStatus;
use tributary_types::{AccountClass, Amount, AssetId, ChainId, Position, Slot, SlotRange, TimeMs};

use super::{ShapeMessage, SlotRow};
use crate::limits::{GROUP_ROWS_MAX, ROWS_MAX};
use crate::refusal::RuleBroken;
use crate::shape::Group;
use crate::state::Core;
use crate::state::account::{Account, ControlTotals};

const ROWS_INDEXED_AT_ONCE_MAX: usize = 1 << 18;

/// The rows of user accounts. It is derived: in a small table only when a group leaves.
#[derive(Debug, Clone, Default)]
pub(super) struct RowsBySlot {
    slots: Vec<Vec<u32>>,
    indexed: u32,
}

impl RowsBySlot {
    pub(super) fn update(&mut self, rows: &[Account]) {
        self.slots.resize(Slot::COUNT.into(), Vec::new());
        for row in &rows[self.indexed as usize..] {
            if row.id.class() == AccountClass::User {
                self.slots[usize::from(row.id.slot_field())].push(self.indexed);
            }
            self.indexed += 1;
        }
    }
}

impl SlotRow for Account {
    const TURN: u8 = 0;
    const MESSAGE: fn(Vec<Self>) -> ShapeMessage = ShapeMessage::Accounts;

    fn count(core: &Core, slots: SlotRange) -> usize {
        core.accounts_in(slots).count()
    }

    /// [`Core::book_leaving`] has taken their money.
    fn give(core: &mut Core, slots: SlotRange) -> Vec<Self> {
        let numbers: Vec<_> = core.accounts_in(slots).collect();
        let mut rows: Vec<_> = numbers.iter().map(|it| core.accounts.row(*it).clone()).collect();
        for number in numbers {
            core.accounts.row_mut(number).leave();
        }
        rows.sort_unstable_by_key(|row| row.id);
        rows
    }

    fn has_room(core: &Core) -> bool {
        core.accounts.rows().len() + GROUP_ROWS_MAX < ROWS_MAX
    }

    fn take(core: &mut Core, group: &Group, rows: Vec<Self>, _: TimeMs) -> Result<(), RuleBroken> {
        let is_possible = |row: &Account| {
            group.slots.has_user(row.id)
                && core.accounts.get(row.id).is_none_or(Account::has_left)
                && (row.status != AccountStatus::Closed || row.balance().is_zero())
        };
        if !rows.is_sorted_by(|a, b| a.id < b.id)
            || !rows.iter().all(is_possible)
            || core.accounts.rows().len() + rows.len() > ROWS_MAX + GROUP_ROWS_MAX
        {
            return Err(RuleBroken("account that cannot be in the group"));
        }
        let booked = core.book_balances(group.giver, &rows, Account::after_being_owed);
        booked.ok_or(RuleBroken("account with an impossible balance or asset"))?;
        for row in rows {
            // Each chain has its own part of the history.
            if let Some(number) = core.accounts.find(row.id) {
                let known = core.accounts.row_mut(number);
                *known = Account { last: known.last, ..row };
            } else {
                core.accounts.insert(Account { last: Position::NONE, ..row });
            }
        }
        Ok(())
    }
}

impl Core {
    /// Adds new accounts to [`RowsBySlot`] as they come, once there are too many to add all at once.
    pub(crate) fn index_new_accounts(&mut self) {
        if self.accounts.rows().len() >= ROWS_INDEXED_AT_ONCE_MAX {
            self.shape.rows_by_slot.update(self.accounts.rows());
        }
    }

    /// Books the money of the accounts in these slots as owed to their receiver. Returns their
    /// number. `None` if the control accounts cannot take it.
    pub(super) fn book_leaving(&mut self, slots: SlotRange) -> Option<u32> {
        let rows: Vec<_> =
            self.accounts_in(slots).map(|it| self.accounts.row(it).clone()).collect();
        let count = u32::try_from(rows.len()).ok()?;
        self.book_balances(slots.chain, &rows, Account::after_owing)?;
        Some(count)
    }

    /// The number of accounts in each of these slots, by slot. A small number may include accounts
    /// that have left.
    pub(super) fn accounts_by_slot(&self, slots: SlotRange) -> Vec<usize> {
        let (index, rows) = (&self.shape.rows_by_slot, self.accounts.rows());
        let mut counts = vec![0; Slot::COUNT.into()];
        for slot in slots.slots().map(|slot| usize::from(slot.get())) {
            let known = index.slots.get(slot).map_or(&[][..], Vec::as_slice);
            let live = known.iter().filter(|number| !rows[**number as usize].has_left());
            counts[slot] =
                if known.len() > GROUP_ROWS_MAX / 2 { live.count() } else { known.len() };
        }
        let new = rows[index.indexed as usize..].iter().filter(|row| !row.has_left());
        for row in new.filter(|row| slots.has_user(row.id)) {
            counts[usize::from(row.id.slot_field())] += 1;
        }
        counts
    }

    fn accounts_in(&self, slots: SlotRange) -> impl Iterator<Item = u32> {
        let places = usize::from(slots.first.get())..=usize::from(slots.last.get());
        let rows = self.shape.rows_by_slot.slots[places].iter().flatten().copied();
        rows.filter(|number| !self.accounts.row(*number).has_left())
    }

    /// Books the balances on the control accounts of `peer`: all of them, or none.
    fn book_balances(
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
