//! Why the database has not answered.

use std::fmt::Display;
use std::path::Path;
use std::time::Duration;

pub type Result<T, E = Error> = std::result::Result<T, E>;

/// After any of these, a write may or may not have happened.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    #[error("the database has failed: {0}")]
    Failed(String),
    #[error("the database has not answered within {0:?}")]
    Late(Duration),
    #[error("the database has a damaged row: {0}")]
    Damaged(String),
    /// Only an operator can mend this.
    #[error("the database cannot be used: {0}")]
    Unusable(String),
}

impl From<sqlx::Error> for Error {
    fn from(error: sqlx::Error) -> Self {
        if let Some(damage) = file_damage(&error) {
            return damage;
        }
        let of_server = error.as_database_error().map(|it| it.message().to_owned());
        Self::Failed(of_server.unwrap_or_else(|| error.to_string()))
    }
}

/// Names the cure if SQLite finds its file damaged.
pub(crate) fn file_damage(error: &sqlx::Error) -> Option<Error> {
    const SQLITE_CORRUPT: u32 = 11;
    const SQLITE_NOTADB: u32 = 26;
    let error = error.as_database_error()?;
    error.try_downcast_ref::<sqlx::sqlite::SqliteError>()?;
    let primary_code = error.code()?.parse::<u32>().ok()? & 0xff;
    matches!(primary_code, SQLITE_CORRUPT | SQLITE_NOTADB).then(|| {
        Error::Failed(format!(
            "its file is damaged ({}). Keep a copy of its folder, and follow \
             docs/operate/disaster-recovery.md#restore-the-database",
            error.message()
        ))
    })
}

/// For an error of a file.
pub(crate) fn at<E: Display>(path: &Path) -> impl FnOnce(E) -> Error {
    move |error| Error::Unusable(format!("{}: {error}", path.display()))
}

pub(crate) async fn within<T>(limit: Duration, work: impl Future<Output = T>) -> Result<T> {
    tokio::time::timeout(limit, work).await.map_err(|_| Error::Late(limit))
}
