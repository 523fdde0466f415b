//! Row `references`: payments by HTTP, each with a long reference, until SQLite has all their texts.

use std::time::{Duration, Instant};

use anyhow::Result;
use tokio::runtime::Runtime;
use tributary_database::Database;
use tributary_database::texts::Spool;

use super::{Gateway, REFERENCES, Work, load};
use crate::cluster::{CANONICAL, wait_until};
use crate::load::{Load, Workbench};

const WORK: Work = (1_000, 1);
const ACCOUNTS: usize = 10_000;
const POLL: Duration = Duration::from_millis(50);

pub fn measure(bench: &mut Workbench) -> Result<()> {
    bench.close();
    let mut prepared = bench.new_cluster(CANONICAL)?;
    let load = Load { accounts: ACCOUNTS, ..load(bench, WORK, WORK.1, "references") };
    bench.open(&mut prepared, &load)?;
    let (gateway, runtime) = (Gateway::start(&prepared)?, Runtime::new()?);
    let spool = Spool::new(Database::of_directory(&prepared.cluster.directory())?);

    let begin = Instant::now();
    let rate = gateway.load(&prepared, &load, WORK, REFERENCES)?.rate;
    wait_until("the texts", POLL, || Ok(runtime.block_on(spool.waiting_since())?.is_none()))?;
    let (seconds, took) = (load.seconds as f64, begin.elapsed().as_secs_f64());
    let note = format!("paid {rate:.0}/s for {seconds} s; all stored after {took:.1} s");
    bench.figures.set("references", rate * seconds / took, note);
    Ok(())
}
