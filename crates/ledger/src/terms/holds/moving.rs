//! Holds move with their payers.
//!
//! If they do not fit the hand-over, they follow the accounts in later blocks. Until then they stay in
//! the giver's table, *detached*: they reserve only headroom there, and can only expire.
//!
//! An escrow travels in one row with its hold, so that no chain has the hold without its keys.

use tributary_chain::terms::Escrow;
use tributary_types::{ChainId, Encode as _, SlotRange, TimeMs, canonical};

use super::{EscrowRow, Hold, Holds};
use crate::limits::GROUP_ROWS_MAX;
use crate::refusal::RuleBroken;
use crate::resharding::{
    ROW_BYTES_MAX, ROWS_COUNTED_MAX, ShapeMessage, SlotRow, of_payers, send_weighed,
};
use crate::shape::Group;
use crate::state::Core;

#[derive(Debug, Clone)]
pub(crate) struct MovingEscrow {
    hold: Hold,
    escrow: Escrow,
}

canonical!(MovingEscrow { hold: Hold, escrow: Escrow });

/// What an escrow adds to the [`SlotRow::weight`] of its hold: at most 11.
fn extra_weight(escrow: &Escrow) -> usize {
    escrow.to_bytes().len().div_ceil(ROW_BYTES_MAX)
}

impl SlotRow for Hold {
    const TURN: u8 = 1;
    const MESSAGE: fn(Vec<Self>) -> ShapeMessage = ShapeMessage::Holds;

    fn count(core: &Core, slots: SlotRange) -> usize {
        let Holds { table, escrows, .. } = &core.terms.holds;
        let escrows = escrows.range(of_payers(slots)).take(ROWS_COUNTED_MAX);
        table.range(of_payers(slots)).take(ROWS_COUNTED_MAX).count()
            + escrows.map(|row| extra_weight(&row.escrow)).sum::<usize>()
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
        let (Holds { table, payers, .. }, (mut first, last)) =
            (&mut self.terms.holds, of_payers(slots).into_inner());
        while let Some(hold) = (first <= last).then(|| table.range(first..=last).next()).flatten() {
            payers.set_held(self.accounts.find(hold.payer).expect("accounts are never removed"), 0);
            first = (hold.payer.get() + 1, 0);
        }
    }

    /// Removes the first holds of these slots, until their weight reaches `room`. Sends those in
    /// escrow, and returns the others.
    pub(crate) fn take_detached_holds(&mut self, slots: SlotRange, room: usize) -> Vec<Hold> {
        let first: Vec<_> =
            self.terms.holds.table.range(of_payers(slots)).take(room).copied().collect();
        let (mut plain, mut escrows, mut weight) = (Vec::new(), Vec::new(), 0);
        for hold in &first {
            let escrow = self.terms.holds.remove(hold);
            self.move_reservation(hold, false);
            weight += 1 + escrow.as_ref().map_or(0, extra_weight);
            match escrow {
                Some(escrow) => escrows.push(MovingEscrow { hold: *hold, escrow }),
                None => plain.push(*hold),
            }
            if weight >= room {
                break;
            }
        }
        let weight_of = |row: &MovingEscrow| 1 + extra_weight(&row.escrow);
        send_weighed(self, slots.chain, &escrows, weight_of, ShapeMessage::Escrows);
        plain
    }

    /// Takes them one by one, so that a message that breaks off leaves no hold without its keys.
    pub(crate) fn take_escrows(
        &mut self,
        source: ChainId,
        rows: Vec<MovingEscrow>,
        time: TimeMs,
    ) -> Result<(), RuleBroken> {
        if rows.iter().any(|row| row.escrow.signers.validate_form().is_err()) {
            return Err(RuleBroken("escrow with impossible signers"));
        }
        for MovingEscrow { hold, escrow } in rows {
            self.take_rows(source, vec![hold], time)?;
            self.terms.holds.escrows.insert(EscrowRow { payer: hold.payer, hold: hold.id, escrow });
        }
        Ok(())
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
