//! Rows `observer`: how fast a new observer catches up with its warehouse, the bytes of a payment
//! there, and how far the warehouse is behind under a steady load.

use std::fs;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result};
use tributary_objects::{Location, ObjectStore};
use tributary_testnet::cpu_time;
use tributary_types::ChainId;
use tributary_warehouse::{Head, Warehouse, WarehouseError};
use xtask::command;

use super::sample_under_load;
use crate::cluster::{CANONICAL, Cluster, Shape, disk_bytes, wait_at_most};
use crate::large::all_committed;
use crate::load::Workbench;

pub const ROWS: &[&str] = &["observer", "observer.bytes", "observer.lag"];

const CHAIN: ChainId = ChainId::new(1);
const NAME: &str = "observer";
const CATCH_UP_WAIT: Duration = Duration::from_secs(1_800);
const POLL: Duration = Duration::from_millis(500);
/// Several of the warehouse's commits.
const STEADY_SECONDS: u64 = 70;

pub fn measure(bench: &mut Workbench) -> Result<()> {
    bench.close();
    let mut prepared = bench.new_cluster(Shape { chains: 1, replicas: 1, ..CANONICAL })?;
    let load = bench.load("the history of the observer", &["--max"]);
    // Each account is opened, and gets its money by a payment.
    let paid = all_committed(&bench.run_load(&mut prepared, &load)?)? + load.accounts as u64;
    let (cluster, payments) = (&prepared.cluster, paid as f64);
    let folder = cluster.directory().join("warehouse");
    let (store, goal) = (ObjectStore::open(&Location::from(&*folder))?, height(cluster)?);
    let begin = Instant::now();
    command::run(cluster.tributary().args(["cluster", "up", "--warehouse"]))?;
    wait_at_most(CATCH_UP_WAIT, "the warehouse", POLL, || {
        Ok(head(&store)?.is_some_and(|it| it.height().get() >= goal))
    })?;
    let (took, busy) = (begin.elapsed().as_secs_f64(), cpu_seconds(cluster)?);
    let note =
        format!("{paid} payments in {took:.1} s, with {busy:.1} s of CPU in all its threads");
    bench.figures.set("observer", payments / busy, note);
    bench.figures.set("observer.bytes", disk_bytes(&folder)? as f64 / payments, "all tables");

    use_default_interval(cluster)?;
    let (mut longest_ms, mut begun_ms) = (0, None);
    sample_under_load(bench, &mut prepared, (STEADY_SECONDS, POLL), |_| {
        let now_ms = u64::try_from(SystemTime::UNIX_EPOCH.elapsed()?.as_millis())?;
        let reached_ms = head(&store)?.context("the warehouse is gone")?.time.get();
        longest_ms =
            now_ms.saturating_sub(reached_ms.max(*begun_ms.get_or_insert(now_ms))).max(longest_ms);
        Ok(())
    })?;
    bench.figures.set("observer.lag", longest_ms as f64 / 1e3, "with the default commit interval");
    Ok(())
}

fn head(store: &ObjectStore) -> Result<Option<Head>> {
    match Warehouse::open(store) {
        Err(WarehouseError::Empty(_)) => Ok(None),
        opened => Ok(opened?.summary().heads.remove(&CHAIN)),
    }
}

fn height(cluster: &Cluster) -> Result<u64> {
    let status = cluster.process("shard-1")?.status()?;
    status["node"]["replicas"][CHAIN.to_string()]["height"].as_u64().context("no height")
}

/// Of user and system, since the observer began.
fn cpu_seconds(cluster: &Cluster) -> Result<f64> {
    let pid = cluster.process(NAME)?.pid.context("the observer does not run")?;
    Ok(cpu_time(u32::try_from(pid)?)?.as_secs_f64())
}

/// A local cluster commits more often than a deployed one.
fn use_default_interval(cluster: &Cluster) -> Result<()> {
    let path = cluster.directory().join(NAME).join("config.toml");
    let config = fs::read_to_string(&path)?;
    let kept = config.lines().filter(|line| !line.starts_with("warehouse_commit_ms"));
    fs::write(path, kept.collect::<Vec<_>>().join("\n"))?;
    cluster.restart_seconds(NAME).map(drop)
}
