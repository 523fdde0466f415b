//! Creates and extends the tables. A released migration never changes, and a new one only adds, so
//! that an older gateway can run beside a newer one.
//!
//! PostgreSQL's migration lock is taken only if a migration is missing, because a client that vanishes
//! keeps its lock until the server ends the session.

use sqlx::migrate::{Migrate as _, MigrateError, Migration, MigrationType, Migrator};
use sqlx::{AnyConnection, AssertSqlSafe, Executor as _, SqlSafeStr as _};

use crate::error::{Error, Result, file_damage};

pub(crate) const MIGRATIONS: [(&str, &str); 15] = [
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
    ("withdrawal events", include_str!("../migrations/12-withdrawal-events.sql")),
    ("withdrawal proofs", include_str!("../migrations/13-withdrawal-proofs.sql")),
    ("live screening", include_str!("../migrations/14-live-screening.sql")),
    ("iso20022", include_str!("../migrations/15-iso20022.sql")),
];

/// The server ends the session of a client that vanishes during a migration, and nobody queues behind
/// it for long. Servers before version 14 have no `idle_session_timeout`.
const POSTGRES_TIMEOUTS: &str = "SET lock_timeout = '8s'; \
    SELECT set_config(name, '30s', false) FROM pg_settings \
    WHERE name IN ('idle_session_timeout', 'idle_in_transaction_session_timeout')";
const LOCK_NOT_AVAILABLE: &str = "55P03";

pub(crate) async fn run(connection: &mut AnyConnection, is_postgres: bool) -> Result<()> {
    let all = (1..).zip(MIGRATIONS).map(|(version, (name, text))| {
        let text = AssertSqlSafe(in_dialect(text, is_postgres)).into_sql_str();
        Migration::new(version, name.into(), MigrationType::Simple, text, false)
    });
    let mut migrator = Migrator::with_migrations(all.collect());
    migrator.set_ignore_missing(true);
    if is_postgres {
        connection.execute(POSTGRES_TIMEOUTS).await?;
        let needs_lock = is_any_missing(connection, &migrator).await?;
        migrator.set_locking(needs_lock);
    }
    // The compiler cannot prove that the future of `run` is `Send`.
    migrator.run_direct(None, connection, false).await.map_err(|error| failure(&error))
}

async fn is_any_missing(postgres: &mut AnyConnection, migrator: &Migrator) -> Result<bool> {
    let table = "SELECT 1 WHERE to_regclass('_sqlx_migrations') IS NOT NULL";
    if postgres.fetch_all(table).await?.is_empty() {
        return Ok(true);
    }
    let applied = postgres.list_applied_migrations("_sqlx_migrations").await;
    let applied = applied.map_err(|error| failure(&error))?;
    Ok(migrator.iter().any(|own| applied.iter().all(|it| it.version != own.version)))
}

fn failure(error: &MigrateError) -> Error {
    if let MigrateError::Execute(cause) | MigrateError::ExecuteMigration(cause, _) = error
        && let Some(cause) = cause.as_database_error()
        && cause.code().as_deref() == Some(LOCK_NOT_AVAILABLE)
    {
        let reason = "another session holds a lock that the migration of the tables needs. Retry. \
                      If it lasts, find that session in pg_locks, and end it";
        return Error::Failed(reason.to_owned());
    }
    let damage = match error {
        MigrateError::Execute(cause) | MigrateError::ExecuteMigration(cause, _) => {
            file_damage(cause)
        }
        _ => None,
    };
    damage.unwrap_or_else(|| Error::Failed(error.to_string()))
}

/// Comments and layout are left out, so that they are no part of the checksum. So is a line that is
/// marked for the other database.
fn in_dialect(text: &str, is_postgres: bool) -> String {
    let mark = if is_postgres { "-- only SQLite" } else { "-- only PostgreSQL" };
    let lines = text.lines().filter(|line| !line.trim_end().ends_with(mark));
    let code = lines.map(|line| line.split_once("--").map_or(line, |it| it.0));
    let text = code.flat_map(str::split_whitespace).collect::<Vec<_>>().join(" ");
    if is_postgres {
        // Text is ordered by its bytes, as in SQLite.
        text.replace(" WITHOUT ROWID", "").replace(" TEXT", " TEXT COLLATE \"C\"")
    } else {
        text.replace("BYTEA", "BLOB").replace("BIGINT PRIMARY KEY", "INTEGER PRIMARY KEY")
    }
}
