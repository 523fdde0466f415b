//! Credit lines as a part of the state: how they move, and what is derived from them.

use tributary_types::{AccountClass, AccountId, Encode as _, InstitutionId, SlotRange, TimeMs};

use super::{AT_ONCE, Credit, CreditLine, NEVER};
use crate::collections::expiring::Entry;
use crate::ledger::ChainState;
use crate::limits::{ROWS_MAX, WRITE_OFFS_KEPT_MAX};
use crate::refusal::RuleBroken;
use crate::resharding::{ROW_BYTES_MAX, ROWS_COUNTED_MAX, ShapeMessage, SlotRow};
use crate::shape::Group;
use crate::state::Core;

impl CreditLine {
    pub(super) fn place_in_queue(&self) -> Option<(TimeMs, AccountId)> {
        (self.due != NEVER).then_some((self.due, self.account))
    }

    /// It reads only the lender's id, because a line may arrive before the lender's proxy.
    fn is_well_formed(&self) -> bool {
        self.write_offs.len() <= WRITE_OFFS_KEPT_MAX
            && self.lender.class() == AccountClass::Hf
            && self.lender.has_sponsor_of(self.account)
    }
}

impl ChainState {
    /// The row of an account that can have a line on this chain.
    pub(super) fn borrower_row(&self, core: &Core, account: AccountId) -> Option<u32> {
        match self {
            Self::User(_) => customer_row(core, account),
            Self::Hf(hf) => hf.merchants.find(account),
        }
    }

    /// After a restore.
    pub(crate) fn derive_debtors(&self, core: &mut Core) {
        let owing = core.credit.lines.iter().filter(|line| !line.debt.is_zero());
        let rows: Vec<_> = owing.filter_map(|line| self.borrower_row(core, line.account)).collect();
        let Credit { lines, debtors, queue } = &mut core.credit;
        rows.into_iter().for_each(|row| debtors.mark(row));
        *queue = lines.iter().filter_map(CreditLine::place_in_queue).collect();
    }

    pub(crate) fn are_lines_consistent(&self, core: &Core) -> bool {
        let Credit { lines, debtors, queue } = &core.credit;
        let fits = |line: &CreditLine| {
            let row = self.borrower_row(core, line.account).filter(|_| line.is_well_formed());
            row.is_some_and(|row| line.debt.is_zero() || debtors.contains(row))
        };
        let mut places: Vec<_> = lines.iter().filter_map(CreditLine::place_in_queue).collect();
        places.sort_unstable();
        lines.iter().all(fits) && queue.iter().eq(&places)
    }
}

fn customer_row(core: &Core, account: AccountId) -> Option<u32> {
    core.accounts.find(account).filter(|row| core.accounts.row(*row).is_live())
}

/// A line never expires.
impl Entry for CreditLine {
    type Key = u128;
    const COUNT_MAX: usize = ROWS_MAX;

    fn key(&self) -> u128 {
        self.account.get()
    }

    fn time(&self) -> TimeMs {
        NEVER
    }

    fn institution(&self) -> InstitutionId {
        self.account.institution()
    }
}

impl SlotRow for CreditLine {
    const TURN: u8 = 7;
    const MESSAGE: fn(Vec<Self>) -> ShapeMessage = ShapeMessage::CreditLines;

    fn weight(&self) -> usize {
        self.to_bytes().len().div_ceil(ROW_BYTES_MAX)
    }

    fn count(core: &Core, slots: SlotRange) -> usize {
        core.credit.lines.range(slots.user_ids()).take(ROWS_COUNTED_MAX).map(Self::weight).sum()
    }

    fn give(core: &mut Core, slots: SlotRange) -> Vec<Self> {
        let lines = core.credit.lines.take_range(slots.user_ids());
        for line in &lines {
            core.credit.queue.remove(&(line.due, line.account));
        }
        lines
    }

    fn has_room(core: &Core) -> bool {
        !core.credit.lines.is_full()
    }

    fn take(core: &mut Core, group: &Group, rows: Vec<Self>, _: TimeMs) -> Result<(), RuleBroken> {
        let table = &core.credit.lines;
        let row_of = |line: &Self| {
            let is_new = group.slots.has_user(line.account) && table.get(line.key()).is_none();
            customer_row(core, line.account).filter(|_| is_new && line.is_well_formed())
        };
        let fit = rows.is_sorted_by(|a, b| a.account < b.account) && table.can_take(rows.len());
        let numbers = rows.iter().map(row_of).collect::<Option<Vec<_>>>().filter(|_| fit);
        let numbers = numbers.ok_or(RuleBroken("credit line that cannot be in the group"))?;
        for (number, mut line) in numbers.into_iter().zip(rows) {
            if !line.debt.is_zero() {
                core.credit.debtors.mark(number);
                // A hold that follows its payer can expire on the giver, which frees money here.
                line.due = AT_ONCE;
            }
            core.credit.queue.extend(line.place_in_queue());
            core.credit.lines.insert(line);
        }
        Ok(())
    }
}
