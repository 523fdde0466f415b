//! Creates and extends the tables. A released migration never changes, and a new one only adds, so
//! that an older gateway can run beside a newer one.

use sqlx::migrate::{Migration, MigrationType, Migrator};
use sqlx::{AnyConnection, AssertSqlSafe, SqlSafeStr as _};

use crate::error::{Error, Result};

pub(crate) const MIGRATIONS: [(&str, &str); 11] = [
    ("base", include_str!("../migrations/1-base.sql")),
    ("names", include_str!("../migrations/2-names.sql")),
    ("texts", include_str!("../migrations/3-texts.sql")),
    ("access", include_str!("../migrations/4-access.sql")),
    ("webhooks", include_str!("../migrations/5-webhooks.sql")),
    ("index", include_str!("../migrations/6-index.sql")),
    ("withdrawals", include_str!("../migrations/7-withdrawals.sql")),
    ("text times", include_str!("../migrations/8-text-times.sql")),
    ("screening", include_str!("../migrations/9-screening.sql")),
    ("alerts", include_str!("../migrations/10-alerts.sql")),
    ("between institutions", include_str!("../migrations/11-between-institutions.sql")),
];

pub(crate) async fn run(connection: &mut AnyConnection, is_postgres: bool) -> Result<()> {
    let all = (1..).zip(MIGRATIONS).map(|(version, (name, text))| {
        let text = AssertSqlSafe(in_dialect(text, is_postgres)).into_sql_str();
        Migration::new(version, name.into(), MigrationType::Simple, text, false)
    });
    let mut migrator = Migrator::with_migrations(all.collect());
    migrator.set_ignore_missing(true);
    // The compiler cannot prove that the future of `run` is `Send`.
    let migrated = migrator.run_direct(None, connection, false).await;
    migrated.map_err(|error| Error::Failed(error.to_string()))
}

/// Comments and layout are left out, so that they are no part of the checksum.
fn in_dialect(text: &str, is_postgres: bool) -> String {
    let code = text.lines().map(|line| line.split_once("--").map_or(line, |it| it.0));
    let text = code.flat_map(str::split_whitespace).collect::<Vec<_>>().join(" ");
    if is_postgres {
        // Text is ordered by its bytes, as in SQLite.
        text.replace(" WITHOUT ROWID", "").replace(" TEXT", " TEXT COLLATE \"C\"")
    } else {
        text.replace("BYTEA", "BLOB").replace("BIGINT PRIMARY KEY", "INTEGER PRIMARY KEY")
    }
}
