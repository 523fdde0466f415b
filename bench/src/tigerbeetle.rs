//! A given TigerBeetle with three replicas on this machine, loaded by its own `benchmark`.

use std::fs::{self, File};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, bail};

use super::baseline::set_ratio;
use super::cluster::{self, CANONICAL, wait_at_most};
use super::load::{Load, Signed, Workbench};
use xtask::command;

const TURNS: usize = 3;
/// As many as `loadtest` has requests under way.
const CLIENTS: u32 = 4;
/// Its clients wait for ever if the replicas do not answer.
const LOAD_WAIT: Duration = Duration::from_secs(1_800);
const POLL: Duration = Duration::from_millis(100);

pub fn missing(bench: &Workbench) -> Option<String> {
    bench.tigerbeetle.is_none().then(|| "--tigerbeetle names no program".to_owned())
}

/// Each turn of each system has a new cluster, and neither warms up. TigerBeetle gets as many
/// transfers as this build has committed in the same turn.
pub fn measure(bench: &mut Workbench, row: &'static str) -> Result<()> {
    let program = bench.tigerbeetle.clone().context("--tigerbeetle names no program")?;
    let load = match row {
        "tigerbeetle.keyed" => Load { signed: Signed::Auto, ..bench.load(row, &["--keys"]) },
        _ => bench.load(row, &["--max"]),
    };
    let mut turns = Vec::new();
    bench.close();
    for _ in 0..TURNS {
        let chosen = std::mem::replace(&mut bench.has_shortcuts, row != "tigerbeetle.quic");
        let prepared = bench.new_cluster(CANONICAL);
        bench.has_shortcuts = chosen;
        let own = bench.run_load(&mut prepared?, &load)?;
        let count = format!("{:.0}", own.committed()).parse()?;
        turns.push((own.rate(), rate(&program, bench.scratch(), &load, count)?));
    }
    set_ratio(bench, row, &turns, "/s");
    Ok(())
}

/// Transfers a second on a new cluster, with the accounts of `load`. Its hot accounts stand for the
/// merchants: each transfer has one of them on one side.
fn rate(program: &Path, parent: &Path, load: &Load, transfers: u64) -> Result<f64> {
    let mut run = Run { program, folder: cluster::new_scratch(parent)?, processes: Vec::new() };
    let addresses = format!("--addresses={}", free_addresses()?.join(","));
    for replica in 0..CANONICAL.replicas {
        let mut format = command::program(program);
        format.args(["format", "--cluster=0", &format!("--replica={replica}")]);
        let file = format!("{replica}.tigerbeetle");
        format.arg(format!("--replica-count={}", CANONICAL.replicas));
        command::run(format.arg(run.folder.join(&file)))?;
        run.start(&["start", &addresses, &file])?;
    }
    run.start(&[
        "benchmark",
        &addresses,
        &format!("--clients={CLIENTS}"),
        &format!("--account-count={}", load.accounts + load.merchants),
        &format!("--account-count-hot={}", load.merchants),
        &format!("--transfer-count={transfers}"),
        "--query-count=0",
    ])?;
    let text = run.output_of_last()?;
    per_second(&text).with_context(|| format!("TigerBeetle printed no rate: {text}"))
}

/// Its processes end and its folder is removed when it is dropped.
struct Run<'a> {
    program: &'a Path,
    folder: PathBuf,
    /// Each with the file of its output.
    processes: Vec<(Child, PathBuf)>,
}

impl Run<'_> {
    fn start(&mut self, arguments: &[&str]) -> Result<()> {
        let path = self.folder.join(format!("{}.log", self.processes.len()));
        let log = File::create(&path).with_context(|| path.display().to_string())?;
        let mut call = command::program(self.program);
        call.current_dir(&self.folder).args(arguments).stdin(Stdio::null());
        let child = call.stdout(log.try_clone()?).stderr(log).spawn();
        self.processes.push((child.with_context(|| command::line(&call))?, path));
        Ok(())
    }

    /// Waits for the last process. Fails if another one ends first.
    fn output_of_last(&mut self) -> Result<String> {
        let mut text = String::new();
        wait_at_most(LOAD_WAIT, "TigerBeetle's benchmark", POLL, || {
            for (age, (child, log)) in self.processes.iter_mut().rev().enumerate() {
                let Some(status) = child.try_wait()? else { continue };
                text = fs::read_to_string(log)?;
                if age > 0 || !status.success() {
                    bail!("TigerBeetle ended with {status}: {text}");
                }
                return Ok(true);
            }
            Ok(false)
        })?;
        Ok(text)
    }
}

impl Drop for Run<'_> {
    fn drop(&mut self) {
        for (child, _) in &mut self.processes {
            if let Err(error) = child.kill().and_then(|()| child.wait()) {
                eprintln!("cannot stop process {}: {error}", child.id());
            }
        }
        if let Err(error) = fs::remove_dir_all(&self.folder) {
            eprintln!("cannot remove {}: {error}", self.folder.display());
        }
    }
}

fn free_addresses() -> Result<Vec<String>> {
    let listeners = (0..CANONICAL.replicas).map(|_| TcpListener::bind("127.0.0.1:0"));
    let listeners = listeners.collect::<Result<Vec<_>, _>>()?;
    listeners.iter().map(|it| Ok(it.local_addr()?.to_string())).collect()
}

fn per_second(text: &str) -> Option<f64> {
    let line = text.lines().find_map(|line| line.strip_prefix("load accepted = "))?;
    line.strip_suffix(" tx/s")?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rate_is_read_only_in_its_known_unit() {
        assert_eq!(per_second("3 batches\nload accepted = 106000 tx/s\n"), Some(106_000.0));
        assert_eq!(per_second("load accepted = 106 ktx/s"), None);
    }
}
