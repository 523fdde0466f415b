//! The rows that move with a slot. The list of the state's parts names their tables, and each kind
//! of row says how it leaves one chain and arrives on the next.

use std::ops::RangeInclusive;

use tributary_chain::shape::SHAPE_MESSAGE_BYTES_MAX;
use tributary_types::{ChainId, SlotRange, TimeMs};

use super::ShapeMessage;
use crate::limits::GROUP_ROWS_MAX;
use crate::refusal::RuleBroken;
use crate::shape::Group;
use crate::state::Core;

pub(crate) const ROW_BYTES_MAX: usize = 100;
pub(super) const ROWS_PER_MESSAGE: usize = 3_072;
/// The highest [`SlotRow::weight`].
const WEIGHT_MAX: usize = 32;
const _: () = assert!((ROWS_PER_MESSAGE + WEIGHT_MAX) * ROW_BYTES_MAX < SHAPE_MESSAGE_BYTES_MAX);
/// So many rows do not fit a hand-over, so it is needless to count further ones.
pub(crate) const ROWS_COUNTED_MAX: usize = GROUP_ROWS_MAX + 1;

/// A row that belongs to the slot of a user.
pub(crate) trait SlotRow: Clone {
    /// Tables are sent in ascending order of this number. Accounts come first.
    const TURN: u8;
    const MESSAGE: fn(Vec<Self>) -> ShapeMessage;

    /// It counts as this many rows, each of at most [`ROW_BYTES_MAX`] in a message.
    fn weight(&self) -> usize {
        1
    }

    /// The number of rows in these slots. It may end at [`ROWS_COUNTED_MAX`].
    fn count(core: &Core, slots: SlotRange) -> usize;

    /// Removes the rows of these slots on the giver. Returns what it must send.
    fn give(core: &mut Core, slots: SlotRange) -> Vec<Self>;

    /// Whether the receiver has room for the largest group.
    fn has_room(core: &Core) -> bool;

    /// Checks and adds the rows of one message on the receiver, which expects this group.
    fn take(
        core: &mut Core,
        group: &Group,
        rows: Vec<Self>,
        time: TimeMs,
    ) -> Result<(), RuleBroken>;
}

/// What becomes of a part of the state when a slot moves.
#[derive(Clone, Copy)]
pub(crate) enum OnMove {
    Stays,
    /// The slot's rows go to the receiver. See [`OnMove::rows`].
    Moves(MovingTable),
}

/// The functions of one kind of [`SlotRow`].
#[derive(Clone, Copy)]
pub(crate) struct MovingTable {
    pub(super) turn: u8,
    pub(super) count: fn(&Core, SlotRange) -> usize,
    pub(super) send: fn(&mut Core, SlotRange),
    pub(super) has_room: fn(&Core) -> bool,
}

impl OnMove {
    pub(crate) fn rows<R: SlotRow>() -> Self {
        let send = |core: &mut Core, slots: SlotRange| {
            let rows = R::give(core, slots);
            send_rows(core, slots.chain, &rows);
        };
        Self::Moves(MovingTable { turn: R::TURN, count: R::count, send, has_room: R::has_room })
    }
}

impl Core {
    /// In the order in which they are sent.
    pub(super) fn moving_tables(&mut self) -> Vec<MovingTable> {
        let mut tables = Vec::new();
        self.each_part(&mut |_, _, on_move| match on_move {
            OnMove::Stays => {}
            OnMove::Moves(table) => tables.push(table),
        });
        tables.sort_by_key(|table| table.turn);
        tables
    }
}

pub(super) fn send_rows<R: SlotRow>(core: &mut Core, receiver: ChainId, rows: &[R]) {
    send_weighed(core, receiver, rows, R::weight, R::MESSAGE);
}

/// Each message but the last has at least the weight [`ROWS_PER_MESSAGE`].
pub(crate) fn send_weighed<R: Clone>(
    core: &mut Core,
    receiver: ChainId,
    rows: &[R],
    weight: fn(&R) -> usize,
    message: fn(Vec<R>) -> ShapeMessage,
) {
    let mut sum = 0;
    let fills_message = |row: &R| {
        sum = weight(row) + if sum < ROWS_PER_MESSAGE { sum } else { 0 };
        sum >= ROWS_PER_MESSAGE
    };
    for rows in rows.split_inclusive(fills_message) {
        core.channels.send(receiver, message(rows.to_vec()).into());
    }
}

/// The keys in these slots, for a table whose keys are a payer and an id.
pub(crate) fn of_payers(slots: SlotRange) -> RangeInclusive<(u128, u128)> {
    let (first, last) = slots.user_ids().into_inner();
    (first, 0)..=(last, u128::MAX)
}
