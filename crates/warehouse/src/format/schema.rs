//! The Parquet types of the columns, and how they are stored.

use std::sync::Arc;

use parquet::basic::{Compression, ZstdLevel};
use parquet::errors::Result;
use parquet::file::properties::{EnabledStatistics, WriterProperties};
use parquet::schema::parser::parse_message_type;
use parquet::schema::types::TypePtr;

use crate::table::{Column, ColumnKind, Table};

/// Most rows of a row group.
pub(super) const GROUP_ROWS_MAX: usize = 65_536;

pub(super) fn schema(table: Table) -> Result<TypePtr> {
    let field = |column: &Column| {
        let (physical, logical) = match column.kind {
            ColumnKind::Bool => ("boolean", ""),
            ColumnKind::Int => ("int32", ""),
            ColumnKind::BigInt => ("int64", ""),
            ColumnKind::Date => ("int32", "(DATE)"),
            ColumnKind::Time => ("int64", "(TIMESTAMP(MILLIS,true))"),
            ColumnKind::Amount => ("fixed_len_byte_array(16)", "(DECIMAL(38,0))"),
            ColumnKind::Text | ColumnKind::Word => ("binary", "(STRING)"),
        };
        let repetition = if column.is_nullable { "optional" } else { "required" };
        format!("{repetition} {physical} {} {logical};", column.name)
    };
    let fields: String = table.columns().iter().map(field).collect();
    parse_message_type(&format!("message {table} {{ {fields} }}")).map(Arc::new)
}

/// Only these columns are ordered, so the least and greatest value of any other would spare no read.
pub(super) fn has_statistics(column: &Column) -> bool {
    matches!(column.name, "chain" | "height" | "time" | "day")
}

pub(super) fn properties(table: Table) -> WriterProperties {
    let mut properties = WriterProperties::builder()
        .set_compression(Compression::ZSTD(ZstdLevel::default()))
        .set_dictionary_enabled(false)
        .set_statistics_enabled(EnabledStatistics::None)
        .set_offset_index_disabled(true);
    for column in table.columns() {
        if column.kind == ColumnKind::Word {
            properties = properties.set_column_dictionary_enabled(column.name.into(), true);
        }
        if has_statistics(column) {
            let chunk = EnabledStatistics::Chunk;
            properties = properties.set_column_statistics_enabled(column.name.into(), chunk);
        }
    }
    properties.build()
}
