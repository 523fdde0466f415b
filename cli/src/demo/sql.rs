//! The demo's question to the warehouse.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result};
use tributary_client::Client;
use tributary_objects::{Location, ObjectStore};
use tributary_warehouse::{Warehouse, WarehouseError};

use crate::audit::warehouse::duckdb::{self, DuckDb};
use crate::audit::warehouse::{Selection, Source};
use crate::cluster::layout::Layout;
use crate::output::{self, Format, print_line};

const QUERY: &str = "select merchant, payments, received, refunded, currency from merchant_days \
                     order by received desc limit 5";
/// A local observer writes its rows within seconds.
const ROWS_WAIT: Duration = Duration::from_secs(120);
const POLL: Duration = Duration::from_millis(100);

/// Prints the query, and runs it if DuckDB is installed.
pub async fn show(client: &Client, root: &Path) -> Result<()> {
    print_line!("The observer writes every payment to a warehouse of Parquet files:\n")?;
    print_line!("  tributary warehouse sql \"{QUERY}\"\n")?;
    let program = std::env::var_os(duckdb::VARIABLE).unwrap_or_else(|| duckdb::PROGRAM.into());
    let Ok(duckdb) = DuckDb::find(program.into()) else {
        return print_line!("That needs DuckDB: {}.", duckdb::HOW_TO_INSTALL);
    };
    let location = Location::Directory(Layout::new(root).warehouse());
    let caught_up = tokio::time::timeout(ROWS_WAIT, wait_for_rows(client, &location)).await;
    caught_up.context("the warehouse stays behind the chains")??;
    let source = Source::new(location, Selection::default())?;
    match duckdb.query(&source, QUERY, Format::Table).await {
        Ok(result) => output::copy(result),
        // An old DuckDB must not end the demo.
        Err(error) => print_line!("The query has failed. {error:#}"),
    }
}

/// Waits until the warehouse has all blocks that are certified now.
async fn wait_for_rows(client: &Client, location: &Location) -> Result<()> {
    let (chains, store) = (client.admin().chains().await?, ObjectStore::open(location)?);
    loop {
        let heads = match tokio::task::block_in_place(|| Warehouse::open(&store)) {
            Err(WarehouseError::Empty(_)) => Default::default(),
            opened => opened?.summary().heads,
        };
        let height = |chain| heads.get(chain).map(|head| head.height()).unwrap_or_default();
        if chains.iter().all(|it| height(&it.chain) >= it.certified) {
            return Ok(());
        }
        tokio::time::sleep(POLL).await;
    }
}
