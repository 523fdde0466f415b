//! Row `references`: payments by HTTP, each with a long reference, until SQLite has all their texts.

use std::time::{Duration, Instant};

use anyhow::Result;
use tokio::runtime::Runtime;
use tributary_database::Database;
use tributary_database::texts::Spool;

use super::index::Watch;
use super::{Gateway, IDS, REFERENCES, Work, load};
use crate::cluster::{CANONICAL, wait_until};
use crate::load::{Load, Workbench};

/// With one connection, the time of a request would bound the rate.
const WORK: Work = (1_000, 2);
const SECONDS: u64 = 20;
const ACCOUNTS: usize = 10_000;
const POLL: Duration = Duration::from_millis(50);

pub fn measure(bench: &mut Workbench) -> Result<()> {
    bench.close();
    let mut prepared = bench.new_cluster(CANONICAL)?;
    let load = Load { accounts: ACCOUNTS, ..load(bench, WORK, WORK.1, "references") };
    bench.open(&mut prepared, &load)?;
    let (gateway, runtime) = (Gateway::start(&prepared)?, Runtime::new()?);
    let watch = Watch { database: Database::of_directory(&prepared.cluster.directory())?, runtime };
    let spool = Spool::new(watch.database.clone());
    // The first load allocates memory, and the gateway looks up each name.
    gateway.load(&prepared, &load, WORK, IDS)?;
    watch.caught_up()?;

    let (load, begin) = (Load { seconds: SECONDS, ..load }, Instant::now());
    let rate = gateway.load(&prepared, &load, WORK, REFERENCES)?.rate;
    wait_until("the texts", POLL, || Ok(watch.runtime.block_on(spool.waiting_since())?.is_none()))?;
    let (seconds, took) = (SECONDS as f64, begin.elapsed().as_secs_f64());
    watch.caught_up()?;
    let note = format!(
        "paid {rate:.0}/s for {seconds} s; all stored after {took:.1} s, and indexed after {:.1} s",
        begin.elapsed().as_secs_f64()
    );
    bench.figures.set("references", rate * seconds / took, note);
    Ok(())
}
