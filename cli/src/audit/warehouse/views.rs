//! The SQL that gives DuckDB a view for each table, and the views of `views.sql` over those.

use tributary_warehouse::{ColumnKind, Table};

use super::snapshot::{LocalFile, Snapshot};

const DERIVED: &str = include_str!("views.sql");
/// Of the column `time`. It depends on no time zone.
const DATE: &str = "DATE '1970-01-01' + CAST(epoch_ms(\"time\") // 86400000 AS INTEGER) AS date";

pub fn script(snapshot: &Snapshot) -> String {
    let closed_day = snapshot.closed_day.map_or("NULL".to_owned(), |day| format!("'{day}'"));
    let mut sql = format!(
        "-- The warehouse as of entry {} of its manifest.\nSET TimeZone = 'UTC';\n\
         CREATE OR REPLACE MACRO closed_day() AS CAST({closed_day} AS DATE);\n",
        snapshot.entry
    );
    for table in Table::ALL {
        let files = snapshot.files.iter().filter(|it| it.table == table && it.is_selected);
        sql += &view(table.name(), table, files);
    }
    sql += &view("open_movements", Table::Movements, snapshot.files.iter().filter(|it| it.is_open));
    sql + "\n" + DERIVED
}

fn view<'a>(name: &str, table: Table, files: impl Iterator<Item = &'a LocalFile>) -> String {
    let paths: Vec<_> = files.map(|file| path_literal(&file.path)).collect();
    let source = if paths.is_empty() {
        let columns = table.columns().iter();
        let nulls =
            columns.map(|it| format!("CAST(NULL AS {}) AS \"{}\"", type_of(it.kind), it.name));
        format!("(SELECT {} WHERE false)", nulls.collect::<Vec<_>>().join(", "))
    } else {
        // Otherwise any `NAME=VALUE` in a path would add a column, or replace one.
        format!("read_parquet([\n    {}\n], hive_partitioning = false)", paths.join(",\n    "))
    };
    let date = match table.columns().iter().any(|column| column.name == "time") {
        _ if !table.is_daily() => String::new(),
        true => format!(", {DATE}"),
        false => ", day AS date".to_owned(),
    };
    format!("\nCREATE OR REPLACE VIEW {name} AS SELECT *{date}\nFROM {source};\n")
}

const fn type_of(kind: ColumnKind) -> &'static str {
    match kind {
        ColumnKind::Bool => "BOOLEAN",
        ColumnKind::Int => "INTEGER",
        ColumnKind::BigInt => "BIGINT",
        ColumnKind::Date => "DATE",
        ColumnKind::Time => "TIMESTAMPTZ",
        ColumnKind::Amount => "DECIMAL(38, 0)",
        ColumnKind::Text | ColumnKind::Word => "VARCHAR",
    }
}

/// DuckDB takes every path for a pattern, so wildcards are escaped too.
fn path_literal(path: &str) -> String {
    let mut literal = String::from("'");
    for character in path.chars() {
        match character {
            '\'' => literal += "''",
            '*' | '?' | '[' => literal.extend(['[', character, ']']),
            _ => literal.push(character),
        }
    }
    literal + "'"
}
