//! `database`: shows the institution's database, backs it up, or moves it to PostgreSQL.

use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use clap::Subcommand;
use serde_json::json;
use tributary_database::{Database, Location};
use tributary_gateway::api_keys::KeyStore;
use tributary_gateway::webhooks;

use crate::accounts::names::customers;
use crate::cluster::layout::Layout;
use crate::database::{open, open_checked};
use crate::exit::tell;
use crate::output::{self, Format, Rows, print_line};

#[derive(Debug, Subcommand)]
pub enum DatabaseCommand {
    /// Show where the database is, and its size. The exit code is 1 if it takes no write.
    Status,
    /// Write the database into a new SQLite file, while gateways go on.
    Backup {
        /// It will have personal data and secrets, and only its owner can read it.
        file: PathBuf,
    },
    /// Write all tables anew, which frees space and removes the last traces of erased texts.
    ///
    /// Gateways treat the database as down meanwhile. It needs free space of twice its size.
    Compact,
    /// Move SQLite and the files of keys, webhooks and names to PostgreSQL.
    ///
    /// Stop this directory's gateways first. Run it on each machine of the institution. It can be
    /// repeated. At its end, SQLite's file is deleted.
    Move {
        /// Such as postgres://user:password@host/name. With "-" it is read from stdin, so that other
        /// users do not see the password.
        #[arg(long, value_name = "URL")]
        to: String,
    },
}

pub async fn run(root: &Path, command: DatabaseCommand, format: Format) -> Result<()> {
    ensure!(Layout::new(root).client().exists(), crate::directory::without_client(root));
    match command {
        DatabaseCommand::Status => status(root, format).await,
        DatabaseCommand::Backup { file } => back_up(root, &file).await,
        DatabaseCommand::Compact => compact(root).await,
        DatabaseCommand::Move { to } => Box::pin(move_to(root, &read_url(to)?, format)).await,
    }
}

async fn status(root: &Path, format: Format) -> Result<()> {
    let database = open(root)?;
    let location = database.location().to_string();
    let (state, bytes) = if database.is_absent() {
        ("unused", 0)
    } else {
        database.check().await.context(location.clone())?;
        ("up", database.size_bytes().await?)
    };
    let sqlite = Database::at(Location::new(root, None)?);
    if database.is_postgres() && !sqlite.is_absent() {
        tell(&format!(
            "warning: {} is not in use. `database move` takes it over.",
            sqlite.location()
        ));
    }
    let kind = if database.is_postgres() { "postgresql" } else { "sqlite" };
    let document = json!({"kind": kind, "location": location, "state": state, "bytes": bytes});
    let mut rows = Rows::new(&["location", "state", "bytes"]);
    rows.push(vec![location, state.to_owned(), bytes.to_string()]);
    output::print(format, &rows, &document)
}

async fn back_up(root: &Path, file: &Path) -> Result<()> {
    let (database, shown) = (open(root)?, file.display());
    ensure!(file.symlink_metadata().is_err(), "{shown} exists already");
    ensure!(
        std::path::absolute(file)?.parent().is_some_and(Path::is_dir),
        "the folder of {shown} does not exist"
    );
    ensure!(!database.is_absent(), "there is no {} yet", database.location());
    database.back_up(file).await.with_context(|| format!("{shown} is not written"))?;
    print_line!("The backup is in {shown}.")
}

async fn compact(root: &Path) -> Result<()> {
    let database = open(root)?;
    ensure!(!database.is_absent(), "there is no {} yet", database.location());
    database.compact().await?;
    print_line!("The database now has {} bytes.", database.size_bytes().await?)
}

fn read_url(given: String) -> Result<String> {
    if given != "-" {
        return Ok(given);
    }
    let line = io::stdin().lines().next().context("stdin has no URL")?;
    Ok(line.context("cannot read the URL")?.trim().to_owned())
}

/// SQLite stays in use until PostgreSQL has its rows, and stays on disk until all is done.
async fn move_to(root: &Path, url: &str, format: Format) -> Result<()> {
    let (layout, now) = (Layout::new(root), Location::of_directory(root)?);
    let from = open_checked(root, Location::new(root, None)?)?;
    let to = open_checked(root, Location::new(root, Some(url))?)?;
    let target = to.location().to_string();
    ensure!(
        !now.is_postgres() || now.to_string() == target,
        "the database is {now} already. To change the server, copy it with pg_dump, and edit \
         database.toml"
    );
    to.check().await.context(target.clone())?;
    ensure!(
        from.lock_for_move()?,
        "a gateway or a command uses {}: stop it first. Nothing was moved",
        from.location()
    );
    if !from.is_absent() {
        KeyStore::new(&from, &layout.api_keys()).before_move().await?;
        customers::take_over(root, &from).await?;
    }
    let copied = from.merge_into(&to).await?;
    to.location().save()?;
    let unfinished = "PostgreSQL is in use, but the move is not complete: repeat the command";
    KeyStore::new(&to, &layout.api_keys()).take_over().await.context(unfinished)?;
    customers::take_over(root, &to).await.context(unfinished)?;
    let hooks = webhooks::move_to(&from, &to, &layout.webhooks()).await.context(unfinished)?;
    from.delete_sqlite().context(unfinished)?;

    let mut rows = Rows::new(&["table", "rows", "taken"]);
    for it in copied.iter().filter(|it| it.rows > 0) {
        rows.push(vec![it.table.clone(), it.rows.to_string(), it.taken.to_string()]);
    }
    rows.push(vec![
        "webhooks".to_owned(),
        (hooks.moved + hooks.busy).to_string(),
        hooks.moved.to_string(),
    ]);
    let document =
        json!({"tables": copied, "webhooks": hooks.moved, "waiting_webhooks": hooks.busy});
    output::print(format, &rows, &document)?;
    for it in copied.iter().filter(|it| it.taken < it.rows) {
        let count = it.rows - it.taken;
        tell(&format!(
            "warning: for {count} rows of `{}`, PostgreSQL keeps those that it had.",
            it.table
        ));
    }
    if hooks.busy > 0 {
        tell("Another gateway still delivers some webhooks. They follow when it has moved too.");
    }
    tell(&format!("The database is now {target}. Start the gateways: they build the index."));
    Ok(())
}
