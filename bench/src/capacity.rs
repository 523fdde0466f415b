//! Row `add`, and the CPU limits with which it and `scaling` measure the capacity of added shards.
//!
//! On a machine whose cores are all busy, adding a shard adds no capacity. So each shard gets
//! its own processes and a CPU quota, as if it had its own small machines.

pub mod scaling;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Instant;

use anyhow::{Context, Result};

use super::cluster::{CANONICAL, Cluster, Shape};
use super::load::{Load, LoadResult, Workbench};
use xtask::command;

const QUOTA: Quota = Quota { run_us: 4_000, period_us: 20_000 };
/// The user chain of the genesis, and the added ones. Chain 2 is the HF chain.
const CHAINS: [u16; 8] = [1, 3, 4, 5, 6, 7, 8, 9];
/// The accounts of row `add` are this many times fewer than usual, so that they move sooner.
const ACCOUNTS_DIVISOR: usize = 10;
/// The load beside the change is ended before this.
const BACKGROUND_SECONDS: u64 = 3_600;
const CGROUPS_V1: &str = "/sys/fs/cgroup/cpu";
const CGROUPS_V2: &str = "/sys/fs/cgroup";

/// The three replicas of a chain together may run this long in each period.
#[derive(Clone, Copy)]
struct Quota {
    run_us: u32,
    period_us: u32,
}

/// A control group with a limit of CPU. It is removed when dropped, so its processes must end first.
struct Limit(PathBuf);

/// The reason why CPU cannot be limited here.
pub fn without_limits(_: &Workbench) -> Option<String> {
    Limit::new(0, QUOTA).err().map(|error| format!("it needs root and control groups: {error:#}"))
}

pub fn add_chain(bench: &mut Workbench) -> Result<()> {
    bench.close();
    // Declared before the cluster, so dropped after it.
    let limits = QUOTA.limits(&CHAINS[..4])?;
    let mut prepared = bench.new_cluster(Shape { chains: 1, ..CANONICAL })?;
    CHAINS[1..3].iter().try_for_each(|chain| add(&prepared.cluster, *chain, &["--take-share"]))?;
    let load = |title| {
        let load = bench.load(title, &["--max", "--batch", "512", "--in-flight", "24"]);
        Load { accounts: load.accounts / ACCOUNTS_DIVISOR, ..load }
    };
    let (three, four) = (load("add: three limited chains"), load("add: four limited chains"));
    bench.open(&mut prepared, &three)?;
    for (limit, chain) in limits.iter().zip(&CHAINS[..3]) {
        limit.apply(&prepared.cluster, *chain)?;
    }
    // The first load of a cluster is slower.
    bench.run_load(&mut prepared, &three)?;
    let before = bench.run_load(&mut prepared, &three)?;

    let (cluster, begin) = (&prepared.cluster, Instant::now());
    let background = Load { seconds: BACKGROUND_SECONDS, ..three };
    let mut paying = bench.loadtest(&prepared, &background, &cluster.directory().join("unused"));
    let mut paying = paying.spawn().context("starting loadtest")?;
    let added = add(cluster, CHAINS[3], &[])
        .and_then(|()| limits[3].apply(cluster, CHAINS[3]))
        .and_then(|()| add(cluster, CHAINS[3], &["--take-share"]));
    let ended = paying.try_wait()?;
    paying.kill().and_then(|()| paying.wait())?;
    added?;
    anyhow::ensure!(ended.is_none(), "the load ended while the chain was added");
    let seconds = begin.elapsed().as_secs_f64();

    let after = bench.run_load(&mut prepared, &four)?;
    let note = format!(
        "{} cores a chain; three: {}; four: {}; added under load in {seconds:.0} s",
        QUOTA.cores(),
        describe(&before, &CHAINS[..3]),
        describe(&after, &CHAINS[..4])
    );
    bench.figures.set("add", after.rate() / before.rate(), note);
    Ok(())
}

fn add(cluster: &Cluster, chain: u16, options: &[&str]) -> Result<()> {
    let mut call = cluster.tributary();
    call.args(["chain", "add", "--id", &chain.to_string()]).args(options);
    command::run(call.stdout(Stdio::null()))
}

/// The rate, and the cores that each chain used.
fn describe(measured: &LoadResult, chains: &[u16]) -> String {
    let cores = chains.iter().map(|chain| {
        let used = |name| measured.number(&format!("/processes/{name}/cpu_seconds"));
        format!("{:.2}", nodes(*chain).map(used).sum::<f64>() / measured.number("/seconds"))
    });
    let cores = cores.collect::<Vec<_>>().join(" ");
    format!("{:.0}/s, cores {cores}{}", measured.final_rate(), measured.others())
}

/// The names of a chain's processes.
fn nodes(chain: u16) -> impl Iterator<Item = String> {
    let prefix = if chain == CHAINS[0] { "shard".to_owned() } else { format!("shard-{chain}") };
    (1..=CANONICAL.replicas).map(move |number| format!("{prefix}-{number}"))
}

impl Quota {
    fn cores(self) -> f64 {
        f64::from(self.run_us) / f64::from(self.period_us)
    }

    fn limits(self, chains: &[u16]) -> Result<Vec<Limit>> {
        chains.iter().map(|chain| Limit::new(*chain, self)).collect()
    }
}

impl Limit {
    fn new(chain: u16, Quota { run_us, period_us }: Quota) -> Result<Self> {
        let is_v1 = Path::new(CGROUPS_V1).join("cpu.cfs_quota_us").exists();
        let parent = Path::new(if is_v1 { CGROUPS_V1 } else { CGROUPS_V2 });
        let path = parent.join(format!("tributary-bench-{}-{chain}", std::process::id()));
        fs::create_dir(&path).with_context(|| path.display().to_string())?;
        let limit = Self(path);
        if is_v1 {
            limit.write("cpu.cfs_period_us", &period_us.to_string())?;
            limit.write("cpu.cfs_quota_us", &run_us.to_string())?;
        } else {
            limit.write("cpu.max", &format!("{run_us} {period_us}"))?;
        }
        Ok(limit)
    }

    fn apply(&self, cluster: &Cluster, chain: u16) -> Result<()> {
        let processes = cluster.processes()?;
        nodes(chain).try_for_each(|name| {
            let pid = processes.iter().find(|it| it.name == name).and_then(|it| it.pid);
            self.write("cgroup.procs", &pid.context(format!("{name} does not run"))?.to_string())
        })
    }

    fn write(&self, file: &str, text: &str) -> Result<()> {
        let path = self.0.join(file);
        let opened = fs::OpenOptions::new().write(true).open(&path);
        let written =
            opened.and_then(|mut file| std::io::Write::write_all(&mut file, text.as_bytes()));
        written.with_context(|| path.display().to_string())
    }
}

impl Drop for Limit {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir(&self.0) {
            eprintln!("cannot remove {}: {error}", self.0.display());
        }
    }
}
