//! Runs Rust tests without nextest, each in a process of its own.
//!
//! `cargo test` would run one binary after the other and without a time limit. Here the simulator uses
//! the time in which the other tests wait.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use super::suites::{PROCESSES, SIMULATIONS};
use crate::command::{self, Scratch};
use crate::tally::Tally;

const TEST_TIME_MAX: Duration = Duration::from_secs(600);
/// A simulation also waits for idle cores, and a test of processes for its slots.
const QUEUED_TEST_TIME_MAX: Duration = Duration::from_secs(3600);
const POLL: Duration = Duration::from_millis(5);
/// Tests of processes mostly wait. Those that measure time exclude the others themselves.
const CLUSTERS_PER_CORE: usize = 2;
/// More would only wait for the slots of `tests/processes/slots.rs`.
const CLUSTERS_MAX: usize = 6;
/// These measure time, so nothing runs beside them. `.config/nextest.toml` says the same to nextest.
const ALONE: [&str; 2] = ["nodes_that_stop_together", "abandoned_handshakes"];

/// A compiled test binary.
pub struct Binary {
    /// Its name in nextest, such as `tributary-ledger::it`.
    pub id: String,
    pub path: PathBuf,
    pub package_folder: PathBuf,
    /// The tests to run.
    pub tests: Vec<String>,
}

impl Binary {
    /// Asks the binary for all of its tests that are not ignored.
    pub fn list(&self) -> Result<Vec<String>> {
        let list = |more: &[&str]| -> Result<BTreeSet<String>> {
            let text = command::read(self.command().args(["--list", "--format=terse"]).args(more))?;
            Ok(text.lines().filter_map(|it| it.strip_suffix(": test")).map(str::to_owned).collect())
        };
        Ok(list(&[])?.difference(&list(&["--ignored"])?).cloned().collect())
    }

    fn command(&self) -> Command {
        let mut command = if self.id == SIMULATIONS {
            command::niced(&self.path)
        } else {
            command::program(&self.path)
        };
        command.current_dir(&self.package_folder).env("CARGO_MANIFEST_DIR", &self.package_folder);
        command
    }
}

/// Fails if one of [`ALONE`] is not among these tests. Under a new name it would run beside others.
pub fn check_isolated(binaries: &[Binary]) -> Result<()> {
    for part in ALONE {
        let exists = binaries.iter().flat_map(|it| &it.tests).any(|test| test.contains(part));
        ensure!(exists, "{}: no test has `{part}` in its name", file!());
    }
    Ok(())
}

/// Runs and counts the tests. Returns a line with the time of each.
pub fn run(
    binaries: &[Binary],
    variables: &[(&str, OsString)],
    tally: &mut Tally,
) -> Result<String> {
    let mut jobs: Vec<Job> = binaries
        .iter()
        .flat_map(|it| it.tests.iter().map(move |test| (it, test.as_str())))
        .collect();
    let pool =
        Pool { variables, total: jobs.len(), logs: Scratch::new("logs")?, ended: Mutex::default() };
    let mut take = |is_taken: fn(&mut Job) -> bool| Vec::from_iter(jobs.extract_if(.., is_taken));
    let alone = take(|job| ALONE.iter().any(|part| job.1.contains(part)));
    let simulations = take(|job| job.0.id == SIMULATIONS);
    let clusters = take(|job| job.0.id == PROCESSES);
    let cores = command::cores();
    pool.run_all(&alone, 1);
    thread::scope(|scope| {
        scope.spawn(|| pool.run_all(&simulations, cores));
        pool.run_all(&jobs, cores);
        pool.run_all(&clusters, CLUSTERS_MAX.min(CLUSTERS_PER_CORE * cores));
    });
    let (counted, times) = pool.ended.into_inner().unwrap_or_else(PoisonError::into_inner);
    tally.add(counted);
    Ok(times)
}

type Job<'a> = (&'a Binary, &'a str);

struct Pool<'a> {
    variables: &'a [(&'a str, OsString)],
    total: usize,
    logs: Scratch,
    /// The count of the tests that have ended, and their times.
    ended: Mutex<(Tally, String)>,
}

impl Pool<'_> {
    fn run_all(&self, jobs: &[Job], workers: usize) {
        let next = AtomicUsize::new(0);
        thread::scope(|scope| {
            for _ in 0..workers {
                scope.spawn(|| {
                    while let Some(job) = jobs.get(next.fetch_add(1, Ordering::Relaxed)) {
                        self.run_and_count(*job);
                    }
                });
            }
        });
    }

    fn run_and_count(&self, (binary, test): Job) {
        let start = Instant::now();
        let outcome = self.run_one((binary, test));
        let line = format!("{:>7.2} s  {} {test}", start.elapsed().as_secs_f64(), binary.id);
        let (tally, times) = &mut *self.ended.lock().unwrap_or_else(PoisonError::into_inner);
        times.extend([&line, "\n"]);
        let progress = format!("{:>4}/{}", tally.passed + tally.failed + 1, self.total);
        if let Err(error) = outcome {
            println!("FAIL {progress} {line}\n{error:#}");
            tally.failed += 1;
            tally.failures.push(test.to_owned());
        } else {
            println!("ok   {progress} {line}");
            tally.passed += 1;
        }
    }

    fn run_one(&self, (binary, test): Job) -> Result<()> {
        // A pipe would stay open as long as any process that the test has left behind.
        let path = self.logs.path().join(format!("{:?}", thread::current().id()));
        let log = File::create(&path)?;
        let mut command = binary.command();
        command.args(["--exact", test, "--nocapture"]).envs(self.variables.iter().cloned());
        // `tributary_testing::needs` records a skip under this name, from any thread of the test.
        command.env("NEXTEST_TEST_NAME", test).stdout(log.try_clone()?).stderr(log);
        let is_queued = [SIMULATIONS, PROCESSES].contains(&binary.id.as_str());
        let limit = if is_queued { QUEUED_TEST_TIME_MAX } else { TEST_TIME_MAX };
        let outcome = run_within(&mut command, limit);
        let output = String::from_utf8_lossy(&fs::read(&path)?).into_owned();
        fs::remove_file(path)?;
        outcome.with_context(|| output.clone())?;
        ensure!(output.contains("test result: ok. 1 passed"), "{output}the test did not finish");
        Ok(())
    }
}

fn run_within(command: &mut Command, limit: Duration) -> Result<()> {
    let mut child = command.spawn()?;
    let ended = command::poll(POLL, limit, || Ok(child.try_wait()?));
    if ended.is_err() {
        child.kill()?;
        child.wait()?;
    }
    let status = ended.context("the test was killed")?;
    ensure!(status.success(), "the test ended with {status}");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_that_hangs_is_killed() {
        let error = run_within(Command::new("sleep").arg("60"), POLL).unwrap_err();
        assert!(error.to_string().contains("killed"), "{error}");
    }

    #[test]
    fn a_test_passes_only_if_it_has_run() {
        let binary = Binary {
            id: "xtask".to_owned(),
            path: std::env::current_exe().unwrap(),
            package_folder: command::root().join("xtask"),
            tests: ["test::runner::tests::a_test_that_hangs_is_killed", "absent"]
                .map(Into::into)
                .into(),
        };
        assert!(binary.list().unwrap().contains(&binary.tests[0]));
        let mut tally = Tally::default();
        run(&[binary], &[], &mut tally).unwrap();
        assert_eq!((tally.passed, tally.failures), (1, vec!["absent".to_owned()]));
    }

    #[test]
    fn nextest_isolates_the_same_tests() {
        let config = fs::read_to_string(command::root().join(".config/nextest.toml")).unwrap();
        assert!(ALONE.iter().all(|test| config.contains(test)));
        assert!(config.contains(&format!("processes = {{ max-threads = {CLUSTERS_MAX} }}")));
    }
}
