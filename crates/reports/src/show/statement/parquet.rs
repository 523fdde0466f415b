//! A statement as Apache Parquet: one row for each movement, with the columns of CSV.
//!
//! Amounts are in minor units. The key `summary` of the file's metadata has the summary as JSON.

use std::io::{self, Write};
use std::sync::Arc;

use parquet::data_type::{
    ByteArray, ByteArrayType, DataType, FixedLenByteArray, FixedLenByteArrayType, Int64Type,
};
use parquet::errors::Result;
use parquet::file::metadata::KeyValue;
use parquet::file::properties::WriterProperties;
use parquet::file::writer::{SerializedFileWriter, SerializedRowGroupWriter};
use parquet::schema::parser::parse_message_type;
use tributary_client::Balance;

use super::{Line, Summary, WriteError, Writer};

/// Rows are kept in memory until they are so many, or so large.
const GROUP_ROWS: usize = 16_384;
const GROUP_BYTES: usize = 8 << 20;
/// Sixteen bytes hold 38 digits. A balance on the way is a sum of up to five checked amounts.
const DIGITS_MAX: usize = 37;
const COLUMNS: [&str; 14 + Line::TRAILING_COLUMNS.len()] = {
    let mut all = ["balance"; _];
    all[13] = "movement";
    all.split_at_mut(12).0.copy_from_slice(Line::COLUMNS);
    all.split_at_mut(14).1.copy_from_slice(Line::TRAILING_COLUMNS);
    all
};

pub struct Parquet<W: Write + Send> {
    file: SerializedFileWriter<W>,
    columns: [Column; COLUMNS.len()],
    rows: usize,
    bytes: usize,
}

enum Column {
    Time(Vec<i64>),
    Amount(Vec<FixedLenByteArray>),
    /// The values that are there, and for each row 1 if it has one and else 0.
    OptionalAmount(Vec<FixedLenByteArray>, Vec<i16>),
    Text(Vec<ByteArray>),
}

impl<W: Write + Send> Parquet<W> {
    pub fn new(out: W, summary: &Summary) -> Result<Self, WriteError> {
        summary.check_digits("Parquet", DIGITS_MAX)?;
        let columns = COLUMNS.map(|name| match name {
            "time" => Column::Time(Vec::new()),
            "amount" | "balance" => Column::Amount(Vec::new()),
            "exchange_amount" | "gross" | "fee" => Column::OptionalAmount(Vec::new(), Vec::new()),
            _ => Column::Text(Vec::new()),
        });
        let fields = COLUMNS.iter().zip(&columns).map(|(name, column)| match column {
            Column::Time(_) => format!("required int64 {name} (TIMESTAMP(MILLIS,true));"),
            Column::Amount(_) => {
                format!("required fixed_len_byte_array(16) {name} (DECIMAL(38,0));")
            }
            Column::OptionalAmount(..) => {
                format!("optional fixed_len_byte_array(16) {name} (DECIMAL(38,0));")
            }
            Column::Text(_) => format!("required binary {name} (STRING);"),
        });
        let schema = format!("message statement {{ {} }}", fields.collect::<String>());
        let metadata = vec![KeyValue::new("summary".to_owned(), summary.json().to_string())];
        let properties = WriterProperties::builder().set_key_value_metadata(Some(metadata));
        let file = parse_message_type(&schema).and_then(|schema| {
            SerializedFileWriter::new(out, Arc::new(schema), Arc::new(properties.build()))
        });
        Ok(Self { file: file.map_err(io::Error::from)?, columns, rows: 0, bytes: 0 })
    }

    fn write_group(&mut self) -> Result<()> {
        if std::mem::take(&mut self.rows) == 0 {
            return Ok(());
        }
        self.bytes = 0;
        let mut group = self.file.next_row_group()?;
        for column in &mut self.columns {
            match column {
                Column::Time(values) => write::<Int64Type, W>(&mut group, values, None)?,
                Column::Amount(values) => {
                    write::<FixedLenByteArrayType, W>(&mut group, values, None)?
                }
                Column::OptionalAmount(values, levels) => {
                    let levels = std::mem::take(levels);
                    write::<FixedLenByteArrayType, W>(&mut group, values, Some(&levels))?;
                }
                Column::Text(values) => write::<ByteArrayType, W>(&mut group, values, None)?,
            }
        }
        group.close().map(drop)
    }
}

fn write<T: DataType, W: Write + Send>(
    group: &mut SerializedRowGroupWriter<'_, W>,
    values: &mut Vec<T::T>,
    levels: Option<&[i16]>,
) -> Result<()> {
    let mut column = group.next_column()?.expect("the schema was made of the same columns");
    column.typed::<T>().write_batch(&std::mem::take(values), levels, None)?;
    column.close()
}

fn decimal(minor: &str) -> io::Result<FixedLenByteArray> {
    let minor: i128 = minor.parse().map_err(io::Error::other)?;
    Ok(minor.to_be_bytes().to_vec().into())
}

impl<W: Write + Send> Writer for Parquet<W> {
    fn begin(&mut self, _: &Summary) -> io::Result<()> {
        Ok(())
    }

    fn movement(&mut self, _: &Summary, line: &Line, balance: Balance) -> io::Result<()> {
        let cells = line.cells().into_iter().map(crate::Cell::into_plain);
        let cells = cells.chain([balance.to_string(), line.words.movement.to_owned()]);
        let cells = cells.chain(line.trailing_cells().into_iter().map(crate::Cell::into_plain));
        for (column, text) in self.columns.iter_mut().zip(cells) {
            self.bytes += text.len();
            match column {
                Column::Time(values) => values.push(line.movement.entry.time.get().cast_signed()),
                Column::Amount(values) => values.push(decimal(&text)?),
                Column::OptionalAmount(_, levels) if text.is_empty() => levels.push(0),
                Column::OptionalAmount(values, levels) => {
                    values.push(decimal(&text)?);
                    levels.push(1);
                }
                Column::Text(values) => values.push(text.into_bytes().into()),
            }
        }
        self.rows += 1;
        if self.rows == GROUP_ROWS || self.bytes >= GROUP_BYTES {
            self.write_group()?;
        }
        Ok(())
    }

    fn end(&mut self, _: &Summary) -> io::Result<()> {
        self.write_group()?;
        self.file.finish()?;
        Ok(())
    }
}
