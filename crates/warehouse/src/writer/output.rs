//! New rows on their way into files.

use crate::batch::{Cell, Row, Sink};
use crate::error::{Result, WarehouseError};
use crate::format::write::FileWriter;
use crate::manifest::publish::{Label, Publisher};
use crate::table::Table;

/// Most rows of one file.
pub(super) const FILE_ROWS_MAX: u64 = 1 << 20;

/// For each table, the files of one chain and day.
#[derive(Default)]
pub(super) struct Output([Vec<FileWriter>; Table::ALL.len()]);

impl Output {
    pub(super) fn copy(&mut self, table: Table, row: Row<'_>) {
        self.file(table).push(row.iter());
    }

    pub(super) fn file_count(&self) -> usize {
        self.0.iter().map(Vec::len).sum()
    }

    pub(super) fn rows(&self) -> u64 {
        self.0.iter().flatten().map(FileWriter::rows).sum()
    }

    /// The memory that it takes.
    pub(super) fn bytes(&self) -> usize {
        self.0.iter().flatten().map(FileWriter::bytes).sum()
    }

    pub(super) fn has(&self, table: Table) -> bool {
        !self.0[table as usize].is_empty()
    }

    pub(super) fn stage(self, publisher: &mut Publisher, label: Label) -> Result<()> {
        for file in self.0.into_iter().flatten() {
            let refused =
                |error| WarehouseError::Refused(format!("rows that make no file: {error}"));
            publisher.stage(file.finish().map_err(refused)?, label)?;
        }
        Ok(())
    }

    #[inline]
    fn file(&mut self, table: Table) -> &mut FileWriter {
        let files = &mut self.0[table as usize];
        if files.last().is_none_or(|file| file.rows() == FILE_ROWS_MAX) {
            files.push(FileWriter::new(table));
        }
        files.last_mut().expect("there is a file now")
    }
}

impl Sink for Output {
    #[inline]
    fn push(&mut self, table: Table, cells: &[Cell<'_>]) {
        self.file(table).push(cells.iter().copied());
    }
}
