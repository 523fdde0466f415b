//! Copies a whole database: in its place, into a backup, or from SQLite into PostgreSQL.

mod merge;
mod tables;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _};
use std::path::{Path, PathBuf};

use sqlx::{AnyConnection, Connection as _, Executor as _};
use tributary_files::PRIVATE_MODE;

use crate::connection::postgres_lock;
use crate::database::Database;
use crate::error::{Error, Result, at};
use crate::location::sqlite_options;
use crate::sql::sql;
use crate::{folder, migrations, pool};
pub use tables::Copied;
use tables::step;

const SQLITE_MAGIC: [u8; 16] = *b"SQLite format 3\0";

impl Database {
    pub async fn size_bytes(&self) -> Result<i64> {
        let size = sql!(if self.is_postgres() {
            "SELECT pg_database_size(current_database())"
        } else {
            "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size"
        });
        self.row(size).await?.map_or(Ok(0), |it| it.get(0))
    }

    /// Writes all tables anew, without the stale copies of rows that unused space can have.
    pub async fn compact(&self) -> Result<()> {
        self.ready().await?;
        let vacuum =
            if self.is_postgres() { "VACUUM FULL" } else { "PRAGMA temp_store = FILE; VACUUM" };
        self.connect_patiently().await?.execute(vacuum).await.map_err(|it| {
            match Error::from(it) {
                Error::Failed(reason)
                    if reason == "disk I/O error" || reason.ends_with("disk is full") =>
                {
                    Error::Failed(format!("{reason}. It also needs room in a writable TMPDIR"))
                }
                error => error,
            }
        })?;
        self.scrub().await
    }

    /// Writes the state of one moment into a new SQLite file, while others go on writing. The index
    /// is left out, because SQLite's log grows for as long as the copy takes.
    pub async fn back_up(&self, file: &Path) -> Result<()> {
        self.ready().await?;
        let file = std::path::absolute(file).map_err(at(file))?;
        let draft = with_suffix(&file, ".draft");
        tributary_files::create(&draft, "", PRIVATE_MODE).map_err(at(&draft))?;
        if let Err(error) = self.write_backup(&draft).await {
            fs::remove_file(&draft).map_err(at(&draft))?;
            return Err(error);
        }
        File::open(&draft).and_then(|it| it.sync_all()).map_err(at(&draft))?;
        tributary_files::rename(&draft, &file).map_err(at(&file))
    }

    /// Fails where [`Database::install`] would refuse, and changes nothing.
    pub fn check_install(&self, backup: &Path) -> Result<()> {
        if !self.is_absent() || with_suffix(&self.location().sqlite_file(), "-wal").exists() {
            let reason = format!("{} exists, and is never overwritten", self.location());
            return Err(Error::Unusable(reason));
        }
        let mut start = [0_u8; SQLITE_MAGIC.len()];
        File::open(backup).and_then(|mut it| it.read_exact(&mut start)).map_err(at(backup))?;
        if start == SQLITE_MAGIC { Ok(()) } else { Err(at(backup)("it is not an SQLite file")) }
    }

    /// Puts a copy of a backup in the place of a lost SQLite file.
    pub fn install(&self, backup: &Path) -> Result<()> {
        self.check_install(backup)?;
        self.create_folder()?;
        let file = self.location().sqlite_file();
        let draft = with_suffix(&file, ".draft");
        folder::create_file(&draft, self.folder())?;
        let mut source = File::open(backup).map_err(at(backup))?;
        let mut copy = File::create(&draft).map_err(at(&draft))?;
        io::copy(&mut source, &mut copy).and_then(|_| copy.sync_all()).map_err(at(&draft))?;
        tributary_files::rename(&draft, &file).map_err(at(&file))
    }

    async fn write_backup(&self, file: &Path) -> Result<()> {
        let mut source = self.connect_patiently().await?;
        let settings = "PRAGMA journal_mode = MEMORY; PRAGMA synchronous = OFF";
        let mut target = pool::connect(&sqlite_options(file)?, settings).await?;
        migrations::run(&mut target, false).await?;
        let begin =
            if self.is_postgres() { "BEGIN ISOLATION LEVEL REPEATABLE READ" } else { "BEGIN" };
        step(&mut source, sql!(begin)).await?;
        tables::check_version(&mut source).await?;
        target.execute("BEGIN").await?;
        for table in tables::list(&mut target).await? {
            table.copy(&mut source, &mut target).await?;
        }
        target.execute("COMMIT").await?;
        Ok(target.close().await?)
    }

    /// Keeps all other processes from this SQLite, for as long as the handle lives. It must be the
    /// handle's first call. Returns `false` if another process uses the file.
    pub fn lock_for_move(&self) -> Result<bool> {
        let lock = folder::lock(self.location(), folder::USE_LOCK, File::try_lock)?;
        Ok(lock.is_some_and(|it| self.0.use_lock.set(it).is_ok()))
    }

    /// Adds the rows of this SQLite to PostgreSQL, all or none.
    pub async fn merge_into(&self, postgres: &Self) -> Result<Vec<Copied>> {
        if self.is_postgres() || !postgres.is_postgres() {
            return Err(Error::Unusable("rows move only from SQLite to PostgreSQL".to_owned()));
        }
        postgres.ready().await?;
        if self.is_absent() {
            return Ok(Vec::new());
        }
        self.ready().await?;
        let mut source = self.connect_patiently().await?;
        let mut target = postgres.connect_patiently().await?;
        tables::check_version(&mut source).await?;
        step(&mut target, sql!("BEGIN")).await?;
        step(&mut target, postgres_lock("move")).await?;
        // It is never committed, so a failed move leaves the source as it was.
        step(&mut source, sql!("BEGIN")).await?;
        exchange_erasures(&mut source, &mut target).await?;
        let mut copied = Vec::new();
        for table in tables::list(&mut source).await? {
            if !merge::LEFT_OUT.contains(&table.name.as_str()) {
                copied.push(table.copy(&mut source, &mut target).await?);
            }
        }

        for &statement in merge::AFTERWARDS {
            step(&mut target, sql!(statement)).await?;
        }
        step(&mut target, sql!("COMMIT")).await?;
        source.close().await?;
        Ok(copied)
    }

    /// Deletes SQLite's files after a move, because later erasures would not reach them.
    pub fn delete_sqlite(self) -> Result<()> {
        for suffix in ["", "-wal", "-shm"] {
            let path = with_suffix(&self.location().sqlite_file(), suffix);
            match fs::remove_file(&path) {
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                removed => removed.map_err(at(&path))?,
            }
        }
        tributary_files::sync_directory(self.folder()).map_err(at(self.folder()))
    }
}

/// The erasure of a customer also reaches the payments that only the other database knows.
async fn exchange_erasures(source: &mut AnyConnection, target: &mut AnyConnection) -> Result<()> {
    let (of_source, of_target) = (erasures(source).await?, erasures(target).await?);
    for (connection, missed) in
        [(source, &of_target - &of_source), (target, &of_source - &of_target)]
    {
        for (account, _) in missed {
            for statement in merge::missed_erasure(&account) {
                step(connection, statement).await?;
            }
        }
    }
    Ok(())
}

async fn erasures(connection: &mut AnyConnection) -> Result<BTreeSet<(Vec<u8>, i64)>> {
    let rows = step(connection, sql!("SELECT account, erased_at FROM text_erasures")).await?.rows;
    rows.iter().map(|it| Ok((it.get(0)?, it.get(1)?))).collect()
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}
