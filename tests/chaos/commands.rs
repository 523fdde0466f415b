//! Runs an operator's commands. It kills some of them, and repeats each until it has its outcome.

use std::ops::Range;
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use tempfile::NamedTempFile;

use crate::cluster::Cluster;
use crate::workload::Log;

pub const POLL: Duration = Duration::from_millis(50);

/// Which commands are killed.
pub struct Kills {
    pub percent: u32,
    pub after_ms: Range<u64>,
}

impl Kills {
    pub const SOME: Self = Self { percent: 25, after_ms: 0..600 };
    /// For a command that is over within a moment.
    pub const MOST: Self = Self { percent: 75, after_ms: 0..100 };
}

pub struct Commands<'a> {
    pub cluster: &'a Cluster,
    pub log: &'a Log,
    pub random: SmallRng,
}

/// A command that has had the expected outcome.
pub struct Repeated {
    /// How often it was started.
    pub started: u64,
    /// The standard output of its last run.
    pub printed: String,
}

/// One run of a command.
struct Ended {
    status: ExitStatus,
    printed: String,
    /// Its status and its last error.
    reason: String,
}

impl Commands<'_> {
    /// For another thread, with random numbers of its own.
    pub fn fork(&mut self) -> Self {
        Self { cluster: self.cluster, log: self.log, random: SmallRng::from_rng(&mut self.random) }
    }

    pub fn repeat(&mut self, line: &str, kills: &Kills, deadline: Instant) -> Result<Repeated> {
        self.repeat_until(line, kills, deadline, |it| Ok(it.status.success()))
    }

    /// Repeats a payment until it is refused with this code. Fails if it is paid.
    pub fn refused(&mut self, line: &str, code: &str, deadline: Instant) -> Result<()> {
        let line = format!("--output json {line} --require-final");
        let is_refused = |it: &Ended| -> Result<bool> {
            ensure!(!it.status.success(), "`{line}` must get {code}, but is paid: {}", it.printed);
            Ok(it.status.code() == Some(1) && it.printed.contains(code))
        };
        self.repeat_until(&line, &Kills::SOME, deadline, is_refused).map(drop)
    }

    fn repeat_until(
        &mut self,
        line: &str,
        kills: &Kills,
        deadline: Instant,
        is_done: impl Fn(&Ended) -> Result<bool>,
    ) -> Result<Repeated> {
        self.log.note("operator", line);
        let mut started = 0;
        loop {
            let is_killed = self.random.random_ratio(kills.percent, 100);
            let early = Duration::from_millis(self.random.random_range(kills.after_ms.clone()));
            let end = if is_killed { Instant::now() + early } else { deadline };
            started += 1;
            let ended = self.run(line, end)?;
            if is_done(&ended)? {
                return Ok(Repeated { started, printed: ended.printed });
            }
            let reason = ended.reason;
            ensure!(Instant::now() < deadline, "`{line}` does not end as expected: {reason}");
            self.log.note("repeated", &format!("{line}: {reason}"));
            std::thread::sleep(POLL);
        }
    }

    /// Runs a command, at most until `end`. Returns what it has printed, or why it did not succeed.
    pub fn attempt(&self, line: &str, end: Instant) -> Result<Result<String, String>> {
        let Ended { status, printed, reason } = self.run(line, end)?;
        Ok(if status.success() { Ok(printed) } else { Err(reason) })
    }

    fn run(&self, line: &str, end: Instant) -> Result<Ended> {
        let (printed, said) = (NamedTempFile::new()?, NamedTempFile::new()?);
        let mut command = self.cluster.command();
        command.args(line.split(' ')).stdout(printed.reopen()?).stderr(said.reopen()?);
        let mut child = command.spawn().context("tributary does not start")?;
        while child.try_wait()?.is_none() && Instant::now() < end {
            std::thread::sleep(POLL.min(end.saturating_duration_since(Instant::now())));
        }
        child.kill()?;
        let status = child.wait()?;
        let printed = String::from_utf8_lossy(&std::fs::read(printed.path())?).into_owned();
        let said = std::fs::read_to_string(said.path())?;
        let last = said.lines().rfind(|line| line.starts_with("error")).or(said.lines().last());
        Ok(Ended { status, printed, reason: format!("{status} {}", last.unwrap_or_default()) })
    }
}

/// Repeats `attempt` until it succeeds. Fails with its last error.
pub fn wait_until(what: &str, limit: Duration, attempt: impl Fn() -> Result<()>) -> Result<()> {
    let deadline = Instant::now() + limit;
    while let Err(error) = attempt() {
        ensure!(Instant::now() < deadline, "not in time: {what}: {error:#}");
        std::thread::sleep(POLL * 10);
    }
    Ok(())
}
