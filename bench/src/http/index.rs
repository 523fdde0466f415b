//! Rows `index.lag`, `index.burst` and `index.catchup`: a gateway's index on SQLite, beside a load.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Result, anyhow, ensure};
use tokio::runtime::Runtime;
use tributary_database::Database;
use tributary_database::index::Progress;
use tributary_types::{TimeMs, millis};

use super::{ACCOUNTS, Gateway};
use crate::cluster::{CANONICAL, wait_at_most};
use crate::load::{Load, Workbench};
use crate::steps::median;

const POLL: Duration = Duration::from_millis(100);
const CATCH_UP_WAIT: Duration = Duration::from_secs(1_800);
const BURST_DIVISOR: u64 = 20;

pub(super) struct Watch {
    pub database: Database,
    pub runtime: Runtime,
}

pub fn measure(bench: &mut Workbench) -> Result<()> {
    bench.close();
    let mut prepared = bench.new_cluster(CANONICAL)?;
    let (rate, seconds) = (bench.sizes.steady_rate, bench.sizes.index_seconds);
    let accounts = usize::try_from(rate.saturating_mul(seconds))?.clamp(1_000, ACCOUNTS);
    let steady =
        bench.load("index: a steady load", &["--rate", &rate.to_string(), "--batch", "200"]);
    let steady = Load { accounts, seconds, ..steady };
    bench.open(&mut prepared, &steady)?;
    let (gateway, runtime) = (Gateway::start(&prepared)?, Runtime::new()?);
    let watch = Watch { database: Database::of_directory(&prepared.cluster.directory())?, runtime };

    let at_start = watch.caught_up()?;
    let (measured, lags) = watch.lags_during(|| bench.run_load(&mut prepared, &steady))?;
    let longest = lags.iter().copied().fold(f64::NAN, f64::max);
    let note = format!("{:.0}/s for {seconds} s; median {:.2} s", measured.rate(), median(lags));
    bench.figures.set("index.lag", longest, note);

    let burst = bench.load("index: a burst", &["--max"]);
    let burst = Load { accounts, seconds: seconds.div_ceil(BURST_DIVISOR), ..burst };
    let beside = bench.run_load(&mut prepared, &burst)?;
    let (before, begin) = (watch.progress()?.event_count(), Instant::now());
    let (after, took) = (watch.caught_up()?, begin.elapsed().as_secs_f64());
    let (indexed, paid) = (after - at_start, measured.committed() + beside.committed());
    ensure!(indexed as f64 >= paid, "{paid} payments were made, but {indexed} are in the index");
    let note = format!("{} payments in {took:.1} s", after - before);
    bench.figures.set("index.catchup", (after - before) as f64 / took, note);

    drop(gateway);
    let burst = Load { title: "index: a burst without a gateway".to_owned(), ..burst };
    let alone = bench.run_load(&mut prepared, &burst)?.rate();
    let note = format!("{:.0} of {alone:.0}/s", beside.rate());
    bench.figures.set("index.burst", 100.0 * beside.rate() / alone, note);
    Ok(())
}

impl Watch {
    fn progress(&self) -> Result<Progress> {
        Ok(self.runtime.block_on(self.database.index_progress())?)
    }

    /// Returns the number of events.
    pub fn caught_up(&self) -> Result<u64> {
        let goal = now()?;
        wait_at_most(CATCH_UP_WAIT, "the index", POLL, || {
            Ok(self.progress()?.coverage.until >= goal)
        })?;
        Ok(self.progress()?.event_count())
    }

    /// In seconds.
    fn lags_during<T: Send>(
        &self,
        load: impl FnOnce() -> Result<T> + Send,
    ) -> Result<(T, Vec<f64>)> {
        std::thread::scope(|scope| {
            let (load, mut lags) = (scope.spawn(load), Vec::new());
            while !load.is_finished() {
                lags.push(now()?.since_ms(self.progress()?.coverage.until) as f64 / 1e3);
                std::thread::sleep(POLL);
            }
            Ok((load.join().map_err(|_| anyhow!("the load has panicked"))??, lags))
        })
    }
}

fn now() -> Result<TimeMs> {
    Ok(TimeMs::new(millis(SystemTime::now().duration_since(UNIX_EPOCH)?)))
}
