//! Reads a Parquet file of a table, which may be forged.
//!
//! An engine skips rows by a file's statistics and filters, and scales amounts by its schema. So these
//! are checked too, and not only the values.

use std::panic::{AssertUnwindSafe, catch_unwind};

use bytes::Bytes;
use parquet::column::reader::{ColumnReader, ColumnReaderImpl};
use parquet::data_type::DataType;
use parquet::errors::{ParquetError, Result};
use parquet::file::metadata::ColumnChunkMetaData;
use parquet::file::reader::{FileReader as _, SerializedFileReader};
use parquet::file::statistics::Statistics;

use super::schema::{GROUP_ROWS_MAX, has_statistics, schema};
use crate::batch::{AMOUNT_BYTES, Batch, Cell, Values};
use crate::table::{Column, Table};

/// Most bytes of one column of a row group. A few bytes of a file can repeat a long text very often.
const COLUMN_BYTES_MAX: usize = 1 << 30;

pub(crate) struct FileReader {
    table: Table,
    file: SerializedFileReader<Bytes>,
    next_group: usize,
    /// `None` stands for all columns.
    wanted: Option<&'static [&'static str]>,
}

impl FileReader {
    pub(crate) fn open(table: Table, content: Bytes) -> Result<Self> {
        guarded(|| {
            let file = SerializedFileReader::new(content)?;
            let metadata = file.metadata();
            let is_same =
                metadata.file_metadata().schema().get_fields() == schema(table)?.get_fields();
            require(is_same, "it has other columns than its table")?;
            let rows = metadata.row_groups().iter().map(|group| i128::from(group.num_rows()));
            let stated = i128::from(metadata.file_metadata().num_rows());
            require(rows.sum::<i128>() == stated, "it states a wrong number of rows")?;
            Ok(Self { table, file, next_group: 0, wanted: None })
        })
    }

    /// The other columns read as null.
    pub(crate) fn only(self, columns: &'static [&'static str]) -> Self {
        Self { wanted: Some(columns), ..self }
    }

    /// The next row group.
    pub(crate) fn next(&mut self) -> Result<Option<Batch>> {
        if self.next_group == self.file.num_row_groups() {
            return Ok(None);
        }
        self.next_group += 1;
        guarded(|| self.read_group(self.next_group - 1)).map(Some)
    }

    fn read_group(&self, number: usize) -> Result<Batch> {
        let group = self.file.get_row_group(number)?;
        let rows = usize::try_from(group.metadata().num_rows())?;
        require((1..=GROUP_ROWS_MAX).contains(&rows), "a row group is empty or too large")?;
        let mut batch = Batch { rows, ..Batch::new(self.table) };
        for (index, column) in self.table.columns().iter().enumerate() {
            if self.wanted.is_some_and(|wanted| !wanted.contains(&column.name)) {
                continue;
            }
            let values = match group.get_column_reader(index)? {
                ColumnReader::BoolColumnReader(it) => {
                    read(it, rows, |it| Cell::Number((*it).into()))
                }
                ColumnReader::Int32ColumnReader(it) => {
                    read(it, rows, |it| Cell::Number((*it).into()))
                }
                ColumnReader::Int64ColumnReader(it) => read(it, rows, |it| Cell::Number(*it)),
                ColumnReader::ByteArrayColumnReader(it) => {
                    read(it, rows, |it| Cell::Text(it.data()))
                }
                ColumnReader::FixedLenByteArrayColumnReader(it) => read(it, rows, |it| {
                    let bytes = <[u8; AMOUNT_BYTES]>::try_from(it.data());
                    bytes.map_or(Cell::Null, |it| Cell::Amount(i128::from_be_bytes(it)))
                }),
                _ => Err(ParquetError::General("a column has an unknown type".to_owned())),
            }?;
            let is_true = is_true_metadata(column, group.metadata().column(index), &values);
            require(is_true, "its statistics or filters would let an engine skip rows")?;
            batch.columns[index] = values;
        }
        Ok(batch)
    }
}

fn read<T: DataType>(
    mut reader: ColumnReaderImpl<T>,
    rows: usize,
    cell_of: impl Fn(&T::T) -> Cell<'_>,
) -> Result<Values> {
    let (mut levels, mut present) = (Vec::new(), Vec::new());
    let (found, ..) = reader.read_records(rows + 1, Some(&mut levels), None, &mut present)?;
    require(found == rows, "its columns have different lengths")?;
    // A column without nulls has no levels.
    levels.resize(rows, 1);
    let (mut values, mut present) = (Values::default(), present.iter());
    for level in levels {
        let value = if level == 1 { present.next() } else { None };
        values.push(value.map_or(Cell::Null, &cell_of));
        require(values.bytes.len() <= COLUMN_BYTES_MAX, "a column is too large")?;
    }
    Ok(values)
}

fn is_true_metadata(column: &Column, chunk: &ColumnChunkMetaData, values: &Values) -> bool {
    let actual = (values.numbers.iter().min().copied(), values.numbers.iter().max().copied());
    let stated = match chunk.statistics() {
        None => actual,
        Some(it) if !has_statistics(column) || it.null_count_opt().unwrap_or(0) > 0 => {
            return false;
        }
        Some(Statistics::Int32(it)) => {
            (it.min_opt().map(|it| i64::from(*it)), it.max_opt().map(|it| i64::from(*it)))
        }
        Some(Statistics::Int64(it)) => (it.min_opt().copied(), it.max_opt().copied()),
        Some(_) => return false,
    };
    stated == actual
        && usize::try_from(chunk.num_values()) == Ok(values.levels.len())
        && chunk.file_path().is_none()
        && chunk.bloom_filter_offset().is_none()
        && chunk.column_index_offset().is_none()
        && chunk.offset_index_offset().is_none()
}

#[inline]
fn require(holds: bool, problem: &str) -> Result<()> {
    if holds { Ok(()) } else { Err(ParquetError::General(problem.to_owned())) }
}

/// The crate `parquet` panics on some malformed files.
fn guarded<T>(read: impl FnOnce() -> Result<T>) -> Result<T> {
    let malformed = |_| Err(ParquetError::General("it is malformed".to_owned()));
    catch_unwind(AssertUnwindSafe(read)).unwrap_or_else(malformed)
}
