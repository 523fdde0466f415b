//! Rows `level`: whether the disks of nodes stop growing once old blocks go to a store, and the bytes
//! that a payment takes in that store and in a continuous backup.
//!
//! The nodes keep blocks as briefly as they can, which is two id windows. So their disks grow for the
//! first 22 minutes.

use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::path::Path;
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use xtask::command;

use super::sample_under_load;
use crate::cluster::{CANONICAL, Cluster, Shape, disk_bytes};
use crate::load::Workbench;

pub const ROWS: &[&str] = &["level", "level.packs", "level.backup"];

const SAMPLE_INTERVAL: Duration = Duration::from_secs(10);
const PACKS: &str = "\n[packs]\nstore = \"../packs\"\nkey = \"../store.key\"\nkeep_hours = 0\n";
/// The run is judged in this many parts.
const PARTS: usize = 6;

/// The continuous backup. It is ended when it is dropped.
struct Following(Child);

pub fn measure(bench: &mut Workbench) -> Result<()> {
    bench.close();
    let mut prepared = bench.new_cluster(Shape { chains: 1, ..CANONICAL })?;
    let root = prepared.cluster.directory();
    use_packs(&prepared.cluster)?;
    let _backup = Following::start(&prepared.cluster)?;
    let (begin, mut samples) = (Instant::now(), Vec::new());
    let times = (bench.sizes.level_seconds, SAMPLE_INTERVAL);
    let payments = sample_under_load(bench, &mut prepared, times, |prepared| {
        let bytes = prepared.cluster.disk_bytes()?;
        if samples.len() % PARTS == 0 {
            eprintln!("{:.0} s: {} MB", begin.elapsed().as_secs_f64(), bytes / 1_000_000);
        }
        samples.push(bytes as f64);
        Ok(())
    })?;
    ensure!(samples.len() >= PARTS, "the load was too short");
    // Packs, checkpoints and the log make the size go up and down, so the means of the parts count.
    let mean = |part: &[f64]| part.iter().sum::<f64>() / part.len() as f64;
    let means: Vec<f64> =
        samples.chunks_exact(samples.len() / PARTS).take(PARTS).map(mean).collect();
    let shown: Vec<String> = means.iter().map(|bytes| format!("{:.2}", bytes / 1e9)).collect();
    let note = format!("all nodes, in each sixth of the run: {} GB", shown.join(", "));
    let (early, late) = (means[1] - means[0], (means[5] - means[3]) / 2.0);
    bench.figures.set("level", 100.0 * late / early, note);
    for (row, folder) in [("level.packs", "packs"), ("level.backup", "backup")] {
        let bytes = disk_bytes(&root.join(folder))? as f64;
        let note = format!("{payments} payments, with the opening of the accounts");
        bench.figures.set(row, bytes / payments as f64, note);
    }
    Ok(())
}

/// Gives all nodes one store.
fn use_packs(cluster: &Cluster) -> Result<()> {
    let root = cluster.directory();
    run(cluster, &["backup", "new-key"], &root.join("store.key"))?;
    command::run(cluster.tributary().args(["cluster", "down"]))?;
    for entry in fs::read_dir(&root)? {
        let node = entry?.path();
        if node.join("data").is_dir() {
            let mut config = OpenOptions::new().append(true).open(node.join("config.toml"))?;
            config.write_all(PACKS.as_bytes())?;
        }
    }
    command::run(cluster.tributary().args(["cluster", "up"]))
}

fn run(cluster: &Cluster, arguments: &[&str], path: &Path) -> Result<()> {
    command::run(cluster.tributary().args(arguments).arg(path).stdout(Stdio::null()))
}

impl Following {
    fn start(cluster: &Cluster) -> Result<Self> {
        let (root, issue) =
            (cluster.directory(), ["certificates", "issue", "auditor", "backup", "--out"]);
        run(cluster, &issue, &root.join("auditor"))?;
        let mut follow = cluster.tributary();
        follow.current_dir(root).args(["--cluster", "auditor", "backup", "create", "backup"]);
        follow.args(["--key", "store.key", "--follow"]).stdout(Stdio::null());
        Ok(Self(follow.spawn().context("cannot start the backup")?))
    }
}

impl Drop for Following {
    fn drop(&mut self) {
        if let Err(error) = self.0.kill().and_then(|()| self.0.wait()) {
            eprintln!("cannot end the backup: {error}");
        }
    }
}
