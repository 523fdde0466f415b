//! Reads the rows of a table in order, and compares them with those that they should be.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use tributary_objects::ObjectStore;
use tributary_types::{ChainId, TimeMs};

use crate::batch::{Batch, Cell, Row, Sink};
use crate::day::Day;
use crate::error::{Result, damaged};
use crate::format::read::FileReader;
use crate::manifest::entry::FileInfo;
use crate::manifest::files::content;
use crate::manifest::state::State;
use crate::table::Table;

/// Most bytes of the files that are read ahead.
const AHEAD_BYTES_MAX: u64 = 512 << 20;

/// The files of a warehouse as of one entry.
pub(super) struct Files<'a> {
    store: &'a ObjectStore,
    pub(super) state: &'a State,
    by_table: BTreeMap<Table, Vec<&'a FileInfo>>,
    /// Those that a running writer may soon replace.
    ahead: BTreeMap<&'a str, Bytes>,
}

pub(super) struct Cursor<'a> {
    files: &'a Files<'a>,
    waiting: VecDeque<&'a FileInfo>,
    /// The present file, with the number of its rows so far.
    reader: Option<(&'a FileInfo, FileReader, u64)>,
    /// The name of the last file, or of the table.
    place: &'a str,
    batch: Batch,
    index: usize,
}

/// Compares the rows that it is given with the next ones of its cursors.
pub(super) struct Comparison<'a> {
    pub(super) cursors: BTreeMap<Table, Cursor<'a>>,
    result: Result<()>,
}

impl<'a> Files<'a> {
    pub(super) fn new(store: &'a ObjectStore, state: &'a State) -> Self {
        let by_table = Table::ALL.map(|table| (table, state.contents.files_of(table))).into();
        let (mut ahead, mut bytes) = (BTreeMap::new(), 0_u64);
        let open = state.contents.files.values().filter(|it| it.is_open(state.last.closed_day));
        for file in open.filter(|file| file.is_small() || file.table == Table::Balances) {
            bytes = bytes.saturating_add(file.bytes);
            // A file that fails here is read again in its turn, which reports that.
            if bytes <= AHEAD_BYTES_MAX
                && let Ok(content) = content(store, file, state.last.number)
            {
                ahead.insert(&*file.name, content);
            }
        }
        Self { store, state, by_table, ahead }
    }

    pub(super) fn of(&self, table: Table) -> &[&'a FileInfo] {
        &self.by_table[&table]
    }

    pub(super) fn content(&self, file: &FileInfo) -> Result<Bytes> {
        let ahead = self.ahead.get(&*file.name).cloned();
        ahead.map_or_else(|| content(self.store, file, self.state.last.number), Ok)
    }
}

impl<'a> Cursor<'a> {
    /// Over all files of a table, or those of one chain.
    pub(super) fn new(files: &'a Files<'a>, table: Table, chain: Option<ChainId>) -> Self {
        let of_chain = files.of(table).iter().filter(|it| chain.is_none() || it.chain() == chain);
        let (waiting, batch) = (of_chain.copied().collect(), Batch::new(table));
        Self { files, waiting, reader: None, place: table.name(), batch, index: 0 }
    }

    pub(super) const fn place(&self) -> &'a str {
        self.place
    }

    pub(super) fn peek(&mut self) -> Result<Option<Row<'_>>> {
        while self.index == self.batch.rows {
            let Some(batch) = self.next_batch()? else { return Ok(None) };
            (self.batch, self.index) = (batch, 0);
        }
        Ok(Some(self.batch.row(self.index)))
    }

    /// Reads the next row without passing it. `None` at the end.
    pub(super) fn parse<T>(
        &mut self,
        parse: impl FnOnce(Row<'_>) -> Option<T>,
    ) -> Result<Option<T>> {
        let Some(parsed) = self.peek()?.map(parse) else { return Ok(None) };
        parsed.map(Some).ok_or_else(|| damaged(self.place, "a row is malformed"))
    }

    /// Passes the row that was peeked at.
    pub(super) const fn advance(&mut self) {
        self.index += 1;
    }

    /// Passes the next rows as long as they are wanted, and gives a cursor over them.
    pub(super) fn take_while(
        &mut self,
        mut is_wanted: impl FnMut(Row<'_>) -> bool,
    ) -> Result<Self> {
        let (mut batch, mut place) = (Batch::new(self.batch.table), self.place);
        while let Some(row) = self.peek()?.filter(|row| is_wanted(*row)) {
            batch.push(row.iter());
            place = self.place;
            self.advance();
        }
        Ok(Self {
            files: self.files,
            waiting: VecDeque::new(),
            reader: None,
            place,
            batch,
            index: 0,
        })
    }

    /// Parses all rows of a cursor from [`Cursor::take_while`], and passes none.
    pub(super) fn parse_each(&self, parse: impl FnMut(Row<'_>) -> Option<()>) -> Result<()> {
        self.batch
            .iter()
            .try_for_each(parse)
            .ok_or_else(|| damaged(self.place, "a row is malformed"))
    }

    pub(super) fn expect_end(&mut self) -> Result<()> {
        let Some(row) = self.peek()? else { return Ok(()) };
        let row = describe(row.iter());
        Err(damaged(self.place, format!("the row {row} is added, or out of its place")))
    }

    fn expect(&mut self, cells: &[Cell<'_>]) -> Result<()> {
        let (columns, expected) = (self.batch.table.columns(), || describe(cells.iter().copied()));
        let Some(row) = self.peek()? else {
            return Err(damaged(self.place, format!("the row {} is missing", expected())));
        };
        let Some(index) = row.iter().zip(cells).position(|(found, cell)| found != *cell) else {
            self.advance();
            return Ok(());
        };
        let (name, found, cell) = (columns[index].name, row.cell(index), cells[index]);
        let problem =
            format!("where the row {} belongs, {name} is {found} and not {cell}", expected());
        Err(damaged(self.place, problem))
    }

    fn next_batch(&mut self) -> Result<Option<Batch>> {
        loop {
            if let Some((file, reader, rows)) = &mut self.reader {
                let batch = reader.next().map_err(|error| damaged(&file.name, error))?;
                *rows += batch.as_ref().map_or(0, |batch| batch.rows as u64);
                match batch {
                    Some(batch) if fits(file, &batch) => return Ok(Some(batch)),
                    None if *rows == file.rows => self.reader = None,
                    _ => {
                        let problem =
                            "its rows are not of the day, blocks or number in the manifest";
                        return Err(damaged(&file.name, problem));
                    }
                }
            }
            let Some(file) = self.waiting.pop_front() else { return Ok(None) };
            let reader = FileReader::open(file.table, self.files.content(file)?);
            let reader = reader.map_err(|error| damaged(&file.name, error))?;
            (self.reader, self.place) = (Some((file, reader, 0)), &file.name);
        }
    }
}

impl<'a> Comparison<'a> {
    pub(super) fn new(cursors: impl IntoIterator<Item = Cursor<'a>>) -> Self {
        let cursors = cursors.into_iter().map(|cursor| (cursor.batch.table, cursor)).collect();
        Self { cursors, result: Ok(()) }
    }

    /// Fails at the first difference, and if a row is left.
    pub(super) fn finish(mut self) -> Result<()> {
        self.result?;
        self.cursors.values_mut().try_for_each(Cursor::expect_end)
    }
}

impl Sink for Comparison<'_> {
    fn push(&mut self, table: Table, cells: &[Cell<'_>]) {
        if self.result.is_ok() {
            let cursor = self.cursors.get_mut(&table).expect("each rendered table has a cursor");
            self.result = cursor.expect(cells);
        }
    }
}

/// Engines choose files by the day in their names, and a restore by their blocks.
fn fits(file: &FileInfo, batch: &Batch) -> bool {
    let all = |name, fits: &dyn Fn(u64) -> bool| {
        let columns = file.table.column(name).into_iter();
        columns.flat_map(|it| &batch.columns[it].numbers).all(|it| fits(it.cast_unsigned()))
    };
    let heights = file.blocks.map(|blocks| blocks.first.get()..=blocks.last.get());
    all("chain", &|chain| file.chain().is_some_and(|it| u64::from(it.get()) == chain))
        && all("height", &|height| heights.as_ref().is_some_and(|it| it.contains(&height)))
        && all("time", &|time| file.day == Some(Day::of(TimeMs::new(time))))
        && all("day", &|day| file.day.is_some_and(|it| it.number().cast_unsigned() == day))
}

/// By its first cells, which tell a row from the others.
fn describe<'a>(cells: impl Iterator<Item = Cell<'a>>) -> String {
    let first: Vec<_> = cells.take(3).map(|cell| cell.to_string()).collect();
    format!("({}, ...)", first.join(", "))
}
