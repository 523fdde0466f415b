//! `warehouse`: asks the Parquet files of an observer in SQL, shows how far they reach, and verifies them.

mod cache;
pub mod duckdb;
mod report;
mod selection;
mod snapshot;
mod views;

use std::ops::Range;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Result, bail, ensure};
use clap::{Args, Subcommand};
use tributary_client::{Hash, TimeMs, load_genesis};
use tributary_objects::{Location, ObjectStore};
use tributary_observer::ObserverConfig;
use tributary_service::runtime::spawn_blocking;
use tributary_service::settings::load_from;
use tributary_warehouse::{BlockContent, Day, Scope, Summary, Warehouse, WarehouseError};

use self::duckdb::DuckDb;
pub use self::selection::Selection;
use self::snapshot::ATTEMPTS_MAX;
pub use self::snapshot::Source;
use crate::cluster::layout::Layout;
use crate::directory::Kind;
use crate::exit::{self, WrongUsage};
use crate::output::{self, Format};

#[derive(Debug, Args)]
pub struct WarehouseArguments {
    /// The warehouse: a directory, or s3://BUCKET/PREFIX. By default that of the local cluster.
    #[arg(long, global = true, env = "TRIBUTARY_WAREHOUSE", value_name = "STORE")]
    store: Option<Location>,
    #[command(subcommand)]
    command: WarehouseCommand,
}

#[derive(Debug, Subcommand)]
enum WarehouseCommand {
    /// Run a query in DuckDB, with a view for each table. Without a query, open DuckDB's shell.
    Sql {
        /// One or more statements.
        query: Option<String>,
        #[command(flatten)]
        selection: Selection,
        /// DuckDB's command line.
        #[arg(long, env = duckdb::VARIABLE, value_name = "PROGRAM", default_value = duckdb::PROGRAM)]
        duckdb: PathBuf,
    },
    /// Print the SQL that makes the views over the present files, for another program with DuckDB.
    Views(Selection),
    /// Show how far the warehouse reaches on each chain. It verifies nothing.
    Status,
    /// Check every file and row against the genesis, without any node.
    ///
    /// Exit code 0: it is intact. 1: it is damaged. 3: it could not be checked.
    Verify {
        /// The genesis file, by default that of --cluster.
        #[arg(long, value_name = "FILE")]
        genesis: Option<PathBuf>,
        /// The entry's hash that an earlier run has printed. With it, a lost end is found too.
        #[arg(long, value_name = "HASH")]
        known_entry: Option<Hash>,
    },
}

pub async fn run(
    cluster: Option<PathBuf>,
    WarehouseArguments { store, command }: WarehouseArguments,
    format: Format,
) -> Result<ExitCode> {
    let layout = cluster.or_else(crate::directory::installed).map(|root| Layout::new(&root));
    let location = match (store, &layout) {
        (Some(store), _) => store,
        (None, Some(layout)) => local_store(layout, "--store")?,
        (None, None) => bail!(WrongUsage("which warehouse? Give --store or --cluster".to_owned())),
    };
    match command {
        WarehouseCommand::Sql { query, selection, duckdb } => {
            let (source, duckdb) = (Source::new(location, selection)?, DuckDb::find(duckdb)?);
            match query {
                Some(query) => output::copy(duckdb.query(&source, &query, format).await?)?,
                None => duckdb.shell(&source, format).await?,
            }
        }
        WarehouseCommand::Views(selection) => {
            output::write(&views::script(&Source::new(location, selection)?.snapshot().await?))?;
        }
        WarehouseCommand::Status => {
            let open = move || Warehouse::open(&ObjectStore::open(&location)?);
            report::status(&spawn_blocking(open).await??.summary(), format)?;
        }
        WarehouseCommand::Verify { genesis, known_entry } => {
            let missing = "against which genesis? Give --genesis or --cluster";
            let genesis = genesis.or(layout.map(|it| it.genesis()));
            let genesis = genesis.ok_or_else(|| WrongUsage(missing.to_owned()))?;
            let verify = move || -> Result<_> {
                let (genesis, store) = (load_genesis(&genesis)?, ObjectStore::open(&location)?);
                Ok(tributary_warehouse::verify(&store, &genesis, known_entry)?)
            };
            return match spawn_blocking(verify).await? {
                Ok(report) => report::verified(&report, format),
                Err(error) => {
                    exit::report(&error.context("the warehouse is not checked"));
                    Ok(exit::UNKNOWN.into())
                }
            };
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// `flag` is how the command takes another warehouse.
pub fn local_store(layout: &Layout, flag: &str) -> Result<Location> {
    let (settings, path) = (layout.root().join("observer.toml"), layout.warehouse());
    if !path.is_dir() {
        if settings.is_file()
            && let Some(store) = load_from::<ObserverConfig>(&settings, [], &[])?.warehouse
        {
            return Ok(store);
        }
        let advice = match Kind::of(layout.root()) {
            Kind::Local => "`tributary cluster up --warehouse` starts an observer that writes it",
            _ => "An observer writes a warehouse if its observer.toml sets `warehouse`",
        };
        bail!("there is no {}. {advice}. For another warehouse, give {flag}", path.display());
    }
    Ok(Location::Directory(path))
}

/// Adds the blocks of whole days, from that of the period's start, until its end. If a merge has replaced a
/// file, it begins again with a `new` state.
pub fn fold_blocks<T>(
    location: &Location,
    cluster: Hash,
    period: Range<TimeMs>,
    new: impl Fn(Scope) -> Result<T>,
    add: impl Fn(&mut T, &BlockContent) -> Result<()>,
) -> Result<(T, Summary)> {
    let read = |warehouse: &mut Warehouse| -> Result<T> {
        let mut state = new(warehouse.summary().scope)?;
        let mut history = warehouse.history_from(Some(Day::of(period.start)))?;
        while let Some(block) = history.next_block()?.filter(|it| it.time < period.end) {
            add(&mut state, &block)?;
        }
        Ok(state)
    };
    let store = ObjectStore::open(location)?;
    let (mut warehouse, mut attempts) = (Warehouse::open(&store)?, 1);
    ensure!(warehouse.summary().cluster == cluster, "the warehouse is of another cluster");
    loop {
        let error = match read(&mut warehouse) {
            Err(error) if error.is::<WarehouseError>() => error,
            result => return Ok((result?, warehouse.summary())),
        };
        let entry = warehouse.summary().entry;
        warehouse = Warehouse::open(&store)?;
        if warehouse.summary().entry == entry || attempts == ATTEMPTS_MAX {
            return Err(error);
        }
        attempts += 1;
    }
}
