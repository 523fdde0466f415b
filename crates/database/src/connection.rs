//! Runs statements, alone or in a transaction.
//!
//! A connection whose statement fails, is late or is cancelled is closed, and so is that of a dropped
//! transaction. The database then rolls back.

use std::sync::Arc;

use futures_util::TryStreamExt as _;
use futures_util::future::BoxFuture;
use sqlx::{AnyConnection, AssertSqlSafe, Either, Executor as _};
use tokio::sync::OwnedSemaphorePermit;

use crate::database::Database;
use crate::error::{Error, Result, within};
use crate::pool::{Pool, WAIT_MAX};
use crate::sql::{Row, Sql, sql};

#[cfg(test)]
thread_local! {
    pub(crate) static STATEMENTS: std::cell::RefCell<Vec<String>> = std::cell::RefCell::default();
}

/// Queued statements are sent once they have so many values.
const QUEUED_VALUES_MAX: usize = 4_096;

pub(crate) struct Transaction(Borrowed);

#[derive(Default)]
pub(crate) struct Reply {
    pub(crate) rows: Vec<Row>,
    pub(crate) changed: u64,
}

struct Borrowed {
    connection: Option<AnyConnection>,
    /// See [`Transaction::queue`].
    queued: Option<Sql>,
    database: Database,
    pool: Arc<Pool>,
    _place: OwnedSemaphorePermit,
}

impl Database {
    pub(crate) async fn rows(&self, sql: Sql) -> Result<Vec<Row>> {
        Ok(self.run_alone(&self.0.readers, sql).await?.rows)
    }

    pub(crate) async fn row(&self, sql: Sql) -> Result<Option<Row>> {
        Ok(self.rows(sql).await?.into_iter().next())
    }

    /// Returns how many rows have changed.
    pub(crate) async fn execute(&self, sql: Sql) -> Result<u64> {
        Ok(self.run_alone(&self.0.writers, sql).await?.changed)
    }

    pub(crate) async fn begin(&self) -> Result<Transaction> {
        let mut borrowed = self.lend(&self.0.writers).await?;
        borrowed.run(self.begin_statement()).await?;
        Ok(Transaction(borrowed))
    }

    /// Under SQLite, this transaction takes its lock only with its first statement.
    pub(crate) async fn begin_queued(&self) -> Result<Transaction> {
        let mut transaction = Transaction(self.lend(&self.0.writers).await?);
        transaction.queue(self.begin_statement()).await?;
        Ok(transaction)
    }

    fn begin_statement(&self) -> Sql {
        sql!(if self.is_postgres() { "BEGIN" } else { "BEGIN IMMEDIATE" })
    }

    pub(crate) async fn run_alone(&self, pool: &Arc<Pool>, sql: Sql) -> Result<Reply> {
        let mut borrowed = self.lend(pool).await?;
        let reply = borrowed.run(sql).await?;
        borrowed.give_back();
        Ok(reply)
    }

    fn lend(&self, pool: &Arc<Pool>) -> BoxFuture<'static, Result<Borrowed>> {
        let (database, pool) = (self.clone(), Arc::clone(pool));
        Box::pin(async move {
            database.ready().await?;
            let _place = pool.place().await?;
            // The call that had the place may have found the database down.
            database.ready().await?;
            let connection = match pool.take(database.is_postgres()).await.transpose() {
                Some(idle) => idle,
                None => pool.connect(&database.location().options()?).await,
            };
            let connection = Some(connection.map_err(|error| database.went_down(error))?);
            Ok(Borrowed { connection, queued: None, database, pool, _place })
        })
    }
}

impl Transaction {
    pub(crate) async fn rows(&mut self, sql: Sql) -> Result<Vec<Row>> {
        Ok(self.0.run(sql).await?.rows)
    }

    pub(crate) async fn row(&mut self, sql: Sql) -> Result<Option<Row>> {
        Ok(self.rows(sql).await?.into_iter().next())
    }

    pub(crate) async fn execute(&mut self, sql: Sql) -> Result<u64> {
        Ok(self.0.run(sql).await?.changed)
    }

    /// For a statement that returns no rows. SQLite gets it together with the next one, which then
    /// reports its error and its changed rows too. Each call of SQLite wakes two threads.
    pub(crate) async fn queue(&mut self, sql: Sql) -> Result<()> {
        let values = sql.value_count() + self.0.queued.as_ref().map_or(0, Sql::value_count);
        if self.0.database.is_postgres() || values > QUEUED_VALUES_MAX {
            self.0.run(sql).await?;
        } else {
            self.0.queued = Some(self.0.for_sqlite(sql));
        }
        Ok(())
    }

    /// Other transactions that lock this name wait until this one ends. In SQLite all of them do.
    pub(crate) async fn lock(&mut self, name: &str) -> Result<()> {
        if self.0.database.is_postgres() {
            self.0.run(postgres_lock(name)).await?;
        }
        Ok(())
    }

    pub(crate) async fn commit(mut self) -> Result<()> {
        self.0.run(sql!("COMMIT")).await?;
        self.0.give_back();
        Ok(())
    }
}

impl Borrowed {
    fn run(&mut self, sql: Sql) -> BoxFuture<'_, Result<Reply>> {
        Box::pin(async move {
            let ended = || Error::Failed("an earlier error has ended the transaction".to_owned());
            let mut connection = self.connection.take().ok_or_else(ended)?;
            let sql = if self.database.is_postgres() { sql } else { self.for_sqlite(sql) };
            #[cfg(test)]
            STATEMENTS.with_borrow_mut(|all| all.push(sql.text()));
            let reply = match within(WAIT_MAX, run(&mut connection, sql)).await {
                Err(late) => return Err(self.database.went_down(late)),
                Ok(Err(error)) if is_lost(&error) => {
                    return Err(self.database.went_down(error.into()));
                }
                Ok(reply) => reply?,
            };
            self.connection = Some(connection);
            Ok(reply)
        })
    }

    fn for_sqlite(&mut self, sql: Sql) -> Sql {
        let sql = sql.without_statement_journal();
        match self.queued.take() {
            Some(queued) => queued.and(sql!(";")).and(sql),
            None => sql,
        }
    }

    fn give_back(mut self) {
        if let Some(connection) = self.connection.take() {
            self.pool.put(connection);
        }
    }
}

pub(crate) fn postgres_lock(name: &str) -> Sql {
    let hash = blake3::hash(name.as_bytes());
    let number = i64::from_be_bytes(std::array::from_fn(|place| hash.as_bytes()[place]));
    sql!("SELECT 1 FROM pg_advisory_xact_lock(?)", number)
}

/// It has no time limit.
pub(crate) async fn run(connection: &mut AnyConnection, sql: Sql) -> sqlx::Result<Reply> {
    let is_postgres = connection.backend_name() == <sqlx::Postgres as sqlx::Database>::NAME;
    let (text, arguments) = sql.into_parts(is_postgres)?;
    let mut parts = connection.fetch_many(sqlx::query_with(AssertSqlSafe(text), arguments));
    let mut reply = Reply::default();
    while let Some(part) = parts.try_next().await? {
        match part {
            Either::Left(done) => reply.changed += done.rows_affected(),
            Either::Right(row) => reply.rows.push(Row(row)),
        }
    }
    Ok(reply)
}

/// Whether other connections are likely to fail too.
fn is_lost(error: &sqlx::Error) -> bool {
    match error {
        // PostgreSQL's codes for a broken connection, a shutdown, and a server that became a standby.
        sqlx::Error::Database(error) => error
            .code()
            .is_some_and(|code| ["08", "57P", "25006"].iter().any(|it| code.starts_with(it))),
        other => {
            matches!(other, sqlx::Error::Io(_) | sqlx::Error::Tls(_) | sqlx::Error::Protocol(_))
        }
    }
}
