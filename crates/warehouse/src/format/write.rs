//! Makes a Parquet file in memory. Only the rows of its last row group are not compressed yet.

use std::mem::{replace, take};
use std::sync::Arc;

use bytes::Bytes;
use parquet::column::writer::{ColumnWriter, ColumnWriterImpl};
use parquet::data_type::{ByteArray, DataType};
use parquet::errors::{ParquetError, Result};
use parquet::file::writer::SerializedFileWriter;

use super::schema::{GROUP_ROWS_MAX, properties, schema};
use crate::batch::{Batch, Cell, Values};
use crate::table::Table;

/// A row group of large rows ends at about this size before compression.
const GROUP_BYTES_MAX: usize = 32 << 20;
/// The size is measured after so many rows.
const MEASURED_ROWS: usize = 64;
/// So many values go to Parquet's writer at once.
const SLICE_ROWS: usize = 1_024;

pub(crate) struct FileWriter {
    batch: Batch,
    /// `None` before the first row group. An error stays until [`FileWriter::finish`].
    file: Result<Option<SerializedFileWriter<Vec<u8>>>>,
    rows: u64,
    heights: Option<(u64, u64)>,
}

/// A finished file.
pub(crate) struct Encoded {
    pub(crate) table: Table,
    pub(crate) content: Bytes,
    pub(crate) rows: u64,
    /// The least and the greatest, if the table has heights.
    pub(crate) heights: Option<(u64, u64)>,
}

impl FileWriter {
    pub(crate) fn new(table: Table) -> Self {
        Self { batch: Batch::new(table), file: Ok(None), rows: 0, heights: None }
    }

    pub(crate) const fn rows(&self) -> u64 {
        self.rows
    }

    /// The memory that it takes.
    pub(crate) fn bytes(&self) -> usize {
        self.batch.bytes() + self.file.iter().flatten().map(|it| it.bytes_written()).sum::<usize>()
    }

    #[inline]
    pub(crate) fn push<'a>(&mut self, cells: impl IntoIterator<Item = Cell<'a>>) {
        self.batch.push(cells);
        self.rows += 1;
        if self.batch.rows.is_multiple_of(MEASURED_ROWS)
            && (self.batch.rows == GROUP_ROWS_MAX || self.batch.bytes() >= GROUP_BYTES_MAX)
        {
            self.end_group();
        }
    }

    pub(crate) fn finish(mut self) -> Result<Encoded> {
        if self.batch.rows > 0 {
            self.end_group();
        }
        let file = self.file?.ok_or_else(|| ParquetError::General("it has no rows".to_owned()))?;
        let (table, content) = (self.batch.table, file.into_inner()?.into());
        Ok(Encoded { table, content, rows: self.rows, heights: self.heights })
    }

    fn end_group(&mut self) {
        let batch = &mut self.batch;
        for height in batch.table.column("height").iter().flat_map(|it| &batch.columns[*it].numbers)
        {
            let height = height.cast_unsigned();
            let (least, greatest) = self.heights.unwrap_or((height, height));
            self.heights = Some((least.min(height), greatest.max(height)));
        }
        self.file = replace(&mut self.file, Ok(None)).and_then(|file| write_group(file, batch));
        batch.clear();
    }
}

fn write_group(
    file: Option<SerializedFileWriter<Vec<u8>>>,
    batch: &mut Batch,
) -> Result<Option<SerializedFileWriter<Vec<u8>>>> {
    let table = batch.table;
    let mut file = match file {
        Some(file) => file,
        None => SerializedFileWriter::new(Vec::new(), schema(table)?, Arc::new(properties(table)))?,
    };
    let mut group = file.next_row_group()?;
    for values in &mut batch.columns {
        let mut column = group.next_column()?.expect("the schema was made of the same columns");
        let bytes = Bytes::from(take(&mut values.bytes));
        let number = |row: usize| values.numbers[row];
        let text = |row| Ok(ByteArray::from(bytes.slice(values.range(row))));
        match column.untyped() {
            ColumnWriter::BoolColumnWriter(to) => write(to, values, |row| Ok(number(row) != 0)),
            ColumnWriter::Int32ColumnWriter(to) => {
                write(to, values, |row| Ok(number(row).try_into()?))
            }
            ColumnWriter::Int64ColumnWriter(to) => write(to, values, |row| Ok(number(row))),
            ColumnWriter::ByteArrayColumnWriter(to) => write(to, values, text),
            ColumnWriter::FixedLenByteArrayColumnWriter(to) => {
                write(to, values, |row| text(row).map(Into::into))
            }
            _ => unreachable!("the schema has no other type"),
        }?;
        column.close()?;
        values.bytes = bytes.try_into_mut().map(Vec::from).unwrap_or_default();
    }
    group.close()?;
    Ok(Some(file))
}

fn write<T: DataType>(
    writer: &mut ColumnWriterImpl<'_, T>,
    values: &Values,
    value_of: impl Fn(usize) -> Result<T::T>,
) -> Result<()> {
    let is_nullable = writer.get_descriptor().max_def_level() > 0;
    let mut present = Vec::with_capacity(SLICE_ROWS);
    for (first, levels) in (0..).step_by(SLICE_ROWS).zip(values.levels.chunks(SLICE_ROWS)) {
        for (row, _) in (first..).zip(levels).filter(|(_, level)| **level == 1) {
            present.push(value_of(row)?);
        }
        writer.write_batch(&present, is_nullable.then_some(levels), None)?;
        present.clear();
    }
    Ok(())
}
