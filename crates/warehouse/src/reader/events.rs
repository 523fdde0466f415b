//! Reads a member's events back, and tells what each has moved.

use std::collections::BTreeMap;

use tributary_types::{AccountId, BlockHeight, ChainId, Position, TimeMs};

use super::Warehouse;
use crate::day::Day;
use crate::error::Result;
use crate::manifest::files::each_row;
use crate::rows::outcomes::Outcome;
use crate::table::Table;
use crate::writer::Event;

impl Warehouse {
    /// Visits a member's events, each chain's in order. It leaves out the files of days before `from`, and
    /// those that end before their chain's entry in `heights`.
    ///
    /// # Errors
    /// [`WarehouseError`](crate::WarehouseError), also if the writer replaces a file meanwhile.
    pub fn events(
        &mut self,
        from: Option<Day>,
        heights: &BTreeMap<ChainId, BlockHeight>,
        mut visit: impl FnMut(ChainId, Event),
    ) -> Result<()> {
        let files = self.files(from)?.remove(&Table::Outcomes).unwrap_or_default();
        let mut files: Vec<_> =
            files.iter().filter_map(|it| Some((it.info.blocks?, &it.info))).collect();
        files.retain(|(blocks, _)| Some(&blocks.last) >= heights.get(&blocks.chain));
        files.sort_by_key(|(blocks, file)| (blocks.first, blocks.last, file.since));
        for (blocks, file) in files {
            each_row((&self.store, self.state.last.number), file, None, |row| {
                let Outcome { ordinal, record, receipt, stage } = Outcome::parse(row)?;
                let position =
                    Position::new(BlockHeight::new(row.get("height").number()?), ordinal)?;
                let (time, payment) =
                    (TimeMs::new(row.get("time").number()?), record.parse().ok()?);
                visit(blocks.chain, Event { position, time, payment, receipt, stage });
                Some(())
            })?;
        }
        Ok(())
    }
}

impl Event {
    pub(super) fn outcome(&self) -> Outcome {
        let &Self { position, payment, receipt, stage, .. } = self;
        Outcome { ordinal: position.index(), record: (&payment).into(), receipt, stage }
    }

    /// The accounts and amounts of its rows in `movements`, whichever institutions have those accounts.
    pub fn movements(&self) -> impl Iterator<Item = (AccountId, i128)> + use<> {
        let (payment, outcome) = (self.payment, self.outcome());
        let sides =
            [payment.debit, payment.credit].into_iter().zip(outcome.effect(payment.kind).signs());
        let amount = payment.amount.get().cast_signed();
        sides.filter(|(_, sign)| *sign != 0).map(move |(id, sign)| (id, amount.wrapping_mul(sign)))
    }
}
