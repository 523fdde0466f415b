//! Holds move with their payers.
//!
//! If they do not fit the hand-over, they follow the accounts in later blocks. Until then they stay in
//! the giver's table, *detached*: they reserve only headroom there, and can only expire.

use tributary_types::{SlotRange, TimeMs};

use super::{Hold, Holds};
use crate::collections::expiring::Entry as _;
use crate::limits::GROUP_ROWS_MAX;
use crate::refusal::RuleBroken;
use crate::resharding::{ROWS_COUNTED_MAX, ShapeMessage, SlotRow, of_payers};
use crate::shape::Group;
use crate::state::Core;

impl SlotRow for Hold {
    const TURN: u8 = 1;
    const MESSAGE: fn(Vec<Self>) -> ShapeMessage = ShapeMessage::Holds;

    fn count(core: &Core, slots: SlotRange) -> usize {
        core.terms.holds.table.range(of_payers(slots)).take(ROWS_COUNTED_MAX).count()
    }

    fn give(core: &mut Core, slots: SlotRange) -> Vec<Self> {
        core.detach_holds(slots);
        core.take_detached_holds(slots, GROUP_ROWS_MAX)
    }

    fn has_room(core: &Core) -> bool {
        core.terms.holds.table.len() <= core.holds_max()
    }

    fn take(core: &mut Core, group: &Group, rows: Vec<Self>, _: TimeMs) -> Result<(), RuleBroken> {
        let further = if core.rules.version.has_sealed_pages { core.holds_max() } else { 0 };
        if core.terms.holds.table.len() + rows.len() <= core.holds_max() + further + GROUP_ROWS_MAX
            && rows.iter().all(|hold| group.slots.has_user(hold.payer) && core.adopt_hold(*hold))
        {
            return Ok(());
        }
        Err(RuleBroken("hold that cannot be in the group"))
    }
}

impl Core {
    /// The payers in these slots leave. It costs their number, not that of their holds.
    pub(crate) fn detach_holds(&mut self, slots: SlotRange) {
        let (Holds { table, payers }, (mut first, last)) =
            (&mut self.terms.holds, of_payers(slots).into_inner());
        while let Some(hold) = (first <= last).then(|| table.range(first..=last).next()).flatten() {
            payers.set_held(self.accounts.find(hold.payer).expect("accounts are never removed"), 0);
            first = (hold.payer.get() + 1, 0);
        }
    }

    /// Removes the first holds of these slots.
    pub(crate) fn take_detached_holds(&mut self, slots: SlotRange, count_max: usize) -> Vec<Hold> {
        let table = &mut self.terms.holds.table;
        let keys: Vec<_> = table.range(of_payers(slots)).take(count_max).map(Hold::key).collect();
        let holds: Vec<_> = keys.into_iter().filter_map(|key| table.remove(key)).collect();
        holds.iter().for_each(|hold| self.move_reservation(hold, false));
        holds
    }

    /// Whether these slots have more than `count` holds.
    pub(crate) fn has_more_holds(&self, slots: SlotRange, count: u64) -> bool {
        let (table, count) =
            (&self.terms.holds.table, usize::try_from(count).unwrap_or(usize::MAX));
        table.len() > count && table.range(of_payers(slots)).nth(count).is_some()
    }

    pub(super) fn is_detached(&self, hold: &Hold) -> bool {
        let slots = self.terms.giving.get().as_ref().and_then(|giving| giving.slots_that_left());
        slots.is_some_and(|slots| slots.has_user(hold.payer))
    }
}
