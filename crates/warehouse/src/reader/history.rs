//! Reads the payments and operations of all chains in the order of block time.
//!
//! So what happens to an account comes in its order, also if the account moves. Each chain and table has one
//! file in memory, besides the small files that a running writer may soon merge.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use tributary_chain::Operation;
use tributary_objects::ObjectStore;
use tributary_types::{BlockHeight, ChainId, Position, TimeMs};

use super::Warehouse;
use crate::batch::{Batch, Row};
use crate::day::Day;
use crate::error::{Result, damaged};
use crate::format::read::FileReader;
use crate::manifest::entry::FileInfo;
use crate::manifest::files::content;
use crate::rows::block::{Completed, completed_among};
use crate::rows::operations::OperationOutcome;
use crate::rows::outcomes::Outcome;
use crate::table::Table;
use crate::writer::Event;

/// Most bytes of the files that are read ahead.
const AHEAD_BYTES_MAX: u64 = 512 << 20;

/// The blocks that have outcomes: see [`Warehouse::history`].
pub struct History {
    store: ObjectStore,
    entry: u64,
    cursors: Vec<Cursor>,
}

#[derive(Debug, Clone, Default)]
pub struct BlockContent {
    pub time: TimeMs,
    pub events: Vec<Event>,
    /// Those that it has executed, each with its index among the outcomes. A member's warehouse has none.
    pub operations: Vec<(u32, Operation)>,
}

/// Orders the blocks of all chains.
type BlockKey = (TimeMs, ChainId, BlockHeight);

/// Over the files of one table and chain.
struct Cursor {
    waiting: VecDeque<(FileInfo, Option<Bytes>)>,
    reader: Option<FileReader>,
    file_name: String,
    batch: Batch,
    index: usize,
}

impl Warehouse {
    /// Everything from the first block on, as of the newest entry.
    ///
    /// # Errors
    /// [`WarehouseError`](crate::WarehouseError), also if the writer replaces a file meanwhile.
    pub fn history(&mut self) -> Result<History> {
        self.history_from(None)
    }

    /// As [`Warehouse::history`], without the days before `from`.
    ///
    /// # Errors
    /// [`WarehouseError`](crate::WarehouseError), also if the writer replaces a file meanwhile.
    pub fn history_from(&mut self, from: Option<Day>) -> Result<History> {
        let mut files = self.files(from)?;
        let (entry, closed_day) = (self.state.last.number, self.state.last.closed_day);
        let (mut cursors, mut ahead_bytes) = (Vec::new(), 0);
        for table in [Table::Outcomes, Table::Operations] {
            let mut all: Vec<_> = files.remove(&table).into_iter().flatten().collect();
            all.sort_by_key(|it| (it.info.blocks.map(|it| (it.first, it.last)), it.info.since));
            let mut by_chain = BTreeMap::<_, VecDeque<_>>::new();
            for file in all.into_iter().map(|it| it.info) {
                let is_early =
                    file.is_open(closed_day) && file.is_small() && ahead_bytes < AHEAD_BYTES_MAX;
                let ahead = is_early.then(|| content(&self.store, &file, entry)).transpose()?;
                ahead_bytes += if is_early { file.bytes } else { 0 };
                by_chain.entry(file.chain()).or_default().push_back((file, ahead));
            }
            cursors.extend(by_chain.into_values().map(|waiting| Cursor {
                waiting,
                reader: None,
                file_name: String::new(),
                batch: Batch::new(table),
                index: 0,
            }));
        }
        Ok(History { store: self.store.clone(), entry, cursors })
    }
}

impl History {
    /// `None` after the last block.
    ///
    /// # Errors
    /// [`WarehouseError`](crate::WarehouseError), also if the writer has replaced a file meanwhile.
    pub fn next_block(&mut self) -> Result<Option<BlockContent>> {
        let (source, mut first) = ((&self.store, self.entry), None);
        for cursor in &mut self.cursors {
            first = first.into_iter().chain(cursor.peek(source)?).min();
        }
        let Some(key @ (time, _, height)) = first else { return Ok(None) };
        let mut block = BlockContent { time, ..BlockContent::default() };
        for cursor in &mut self.cursors {
            while cursor.peek(source)? == Some(key) {
                let added = block.add(cursor.batch.table, cursor.batch.row(cursor.index), height);
                added.ok_or_else(|| damaged(&cursor.file_name, "a row is malformed"))?;
                cursor.index += 1;
            }
        }
        Ok(Some(block))
    }
}

impl BlockContent {
    /// As [`completed_payments`](crate::completed_payments). In a member's warehouse, a transfer between chains
    /// comes when its payer's chain commits it, and an exchange only if the member has both ends.
    #[must_use]
    pub fn completed(&self) -> Vec<Completed> {
        completed_among(&Vec::from_iter(self.events.iter().map(Event::outcome)))
    }

    fn add(&mut self, table: Table, row: Row<'_>, height: BlockHeight) -> Option<()> {
        if table == Table::Operations {
            let OperationOutcome { ordinal, operation, receipt } = OperationOutcome::parse(row)?;
            if receipt.code.is_committed() && !receipt.replay {
                self.operations.push((ordinal, operation));
            }
            return Some(());
        }
        let Outcome { ordinal, record, receipt, stage } = Outcome::parse(row)?;
        let (position, time) = (Position::new(height, ordinal)?, self.time);
        // A block also has the refusals of records that are no payments.
        let payment = record.parse().ok();
        self.events.extend(payment.map(|payment| Event {
            position,
            time,
            payment,
            receipt,
            stage,
        }));
        Some(())
    }
}

impl Cursor {
    /// The block of the next row.
    fn peek(&mut self, (store, entry): (&ObjectStore, u64)) -> Result<Option<BlockKey>> {
        while self.index == self.batch.rows {
            let next = self.reader.as_mut().map(FileReader::next).transpose();
            if let Some(batch) = next.map_err(|error| damaged(&self.file_name, error))?.flatten() {
                (self.batch, self.index) = (batch, 0);
                continue;
            }
            let Some((file, ahead)) = self.waiting.pop_front() else { return Ok(None) };
            let bytes = ahead.map_or_else(|| content(store, &file, entry), Ok)?;
            let reader =
                FileReader::open(file.table, bytes).map_err(|it| damaged(&file.name, it))?;
            (self.reader, self.file_name) = (Some(reader), file.name);
        }
        let key = key_of(self.batch.row(self.index));
        key.map(Some).ok_or_else(|| damaged(&self.file_name, "a row is malformed"))
    }
}

fn key_of(row: Row<'_>) -> Option<BlockKey> {
    let [chain, height, _, time] = row.cells();
    let (chain, height) = (ChainId::new(chain.number()?), BlockHeight::new(height.number()?));
    Some((TimeMs::new(time.number()?), chain, height))
}
