//! Copies the rows of any table. SQLite tells its columns.

use std::time::Duration;

use futures_util::TryStreamExt as _;
use serde::Serialize;
use sqlx::{AnyConnection, AssertSqlSafe, Executor as _};

use super::merge::REPLACES;
use crate::connection::{Reply, run};
use crate::error::{Error, Result, within};
use crate::migrations::MIGRATIONS;
use crate::sql::{Row, Sql, sql};

const ROWS_PER_STATEMENT: usize = 500;
const STEP_TIME_MAX: Duration = Duration::from_secs(600);

#[derive(Debug, Serialize)]
pub struct Copied {
    pub table: String,
    pub rows: u64,
    /// For the other rows, the target keeps its own.
    pub taken: u64,
}

pub(super) struct Table {
    pub(super) name: String,
    columns: Vec<Column>,
}

struct Column {
    quoted: String,
    kind: String,
    is_key: bool,
}

pub(super) async fn step(connection: &mut AnyConnection, sql: Sql) -> Result<Reply> {
    Ok(within(STEP_TIME_MAX, run(connection, sql)).await??)
}

/// A copy would lose what a newer program has added.
pub(super) async fn check_version(source: &mut AnyConnection) -> Result<()> {
    let applied = step(source, sql!("SELECT version FROM _sqlx_migrations")).await?.rows;
    if applied.len() > MIGRATIONS.len() {
        let reason = "a newer version of tributary has extended it, so copy it with that version";
        return Err(Error::Unusable(reason.to_owned()));
    }
    Ok(())
}

/// All tables that cannot be rebuilt.
pub(super) async fn list(sqlite: &mut AnyConnection) -> Result<Vec<Table>> {
    let names = sql!(
        "SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'index_*' \
         AND name NOT GLOB 'sqlite_*' AND name NOT IN ('leases', 'spools', '_sqlx_migrations') \
         AND name NOT IN ('screening_editions', 'screening_queue') ORDER BY name"
    );
    let mut tables = Vec::new();
    for row in step(sqlite, names).await?.rows {
        let (name, mut columns) = (row.get::<String>(0)?, Vec::new());
        let described = sql!("SELECT name, type, pk FROM pragma_table_info(?)", name);
        for it in step(sqlite, described).await?.rows {
            let quoted = quoted(&it.get::<String>(0)?);
            columns.push(Column { quoted, kind: it.get(1)?, is_key: it.get(2)? });
        }
        tables.push(Table { name, columns });
    }
    Ok(tables)
}

impl Table {
    pub(super) async fn copy(
        &self,
        source: &mut AnyConnection,
        target: &mut AnyConnection,
    ) -> Result<Copied> {
        let (table, columns) = (quoted(&self.name), self.listed(|it| Some(it.quoted.clone())));
        let select = AssertSqlSafe(format!("SELECT {columns} FROM {table}"));
        let mut chunks = source.fetch(sqlx::query(select)).try_chunks(ROWS_PER_STATEMENT);
        let mut copied = Copied { table: self.name.clone(), rows: 0, taken: 0 };
        // Its trigger refuses a second order for a `TxId`, but these may be paid already.
        let is_guarded = self.name == "iso_orders";
        if is_guarded {
            step(target, sql!("INSERT INTO iso_naming VALUES (0, '')")).await?;
        }
        while let Some(rows) = within(STEP_TIME_MAX, chunks.try_next()).await?.map_err(|it| it.1)? {
            copied.rows += rows.len() as u64;
            let rows: Result<Vec<_>> = rows.into_iter().map(|it| self.values(&Row(it))).collect();
            let insert = Sql::of_schema(format!("INSERT INTO {table} AS kept ({columns}) VALUES"));
            copied.taken +=
                step(target, insert.and_list(rows?).and(self.on_conflict())).await?.changed;
        }
        if is_guarded {
            step(target, sql!("DELETE FROM iso_naming WHERE id = 0")).await?;
        }
        Ok(copied)
    }

    fn values(&self, row: &Row) -> Result<Sql> {
        let mut values = Vec::new();
        for (place, column) in self.columns.iter().enumerate() {
            values.push(match column.kind.as_str() {
                "TEXT" => sql!("?", row.optional::<String>(place)?),
                "BLOB" => sql!("?", row.optional::<Vec<u8>>(place)?),
                _ => sql!("?", row.optional::<i64>(place)?),
            });
        }
        Ok(sql!("(").and_list(values).and(sql!(")")))
    }

    fn on_conflict(&self) -> Sql {
        let Some((_, condition)) = REPLACES.iter().find(|it| it.0 == self.name) else {
            return sql!("ON CONFLICT DO NOTHING");
        };
        let key = self.listed(|it| it.is_key.then(|| it.quoted.clone()));
        let set = self.listed(|it| (!it.is_key).then(|| format!("{0} = excluded.{0}", it.quoted)));
        Sql::of_schema(format!("ON CONFLICT ({key}) DO UPDATE SET {set} WHERE {condition}"))
    }

    fn listed(&self, text: fn(&Column) -> Option<String>) -> String {
        self.columns.iter().filter_map(text).collect::<Vec<_>>().join(", ")
    }
}

fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}
