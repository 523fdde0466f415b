//! Runs an operator's commands. It kills some of them, and repeats each until it succeeds.

use std::ops::Range;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rand::RngExt as _;
use rand::rngs::SmallRng;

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

impl Commands<'_> {
    /// Returns how often the command was started.
    pub fn repeat(&mut self, line: &str, kills: &Kills, deadline: Instant) -> Result<u64> {
        self.log.note("operator", line);
        let mut started = 0;
        loop {
            let is_killed = self.random.random_ratio(kills.percent, 100);
            let early = Duration::from_millis(self.random.random_range(kills.after_ms.clone()));
            let end = if is_killed { Instant::now() + early } else { deadline };
            started += 1;
            let Some(reason) = self.attempt(line, end)? else { return Ok(started) };
            ensure!(Instant::now() < deadline, "`{line}` does not succeed: {reason}");
            self.log.note("repeated", &format!("{line}: {reason}"));
            std::thread::sleep(POLL);
        }
    }

    /// Runs a command, at most until `end`. Returns why it did not succeed.
    pub fn attempt(&self, line: &str, end: Instant) -> Result<Option<String>> {
        let said = tempfile::NamedTempFile::new()?;
        let mut command = self.cluster.command();
        command.args(line.split(' ')).stdout(Stdio::null()).stderr(said.reopen()?);
        let mut child = command.spawn().context("tributary does not start")?;
        while child.try_wait()?.is_none() && Instant::now() < end {
            std::thread::sleep(POLL.min(end.saturating_duration_since(Instant::now())));
        }
        child.kill()?;
        let status = child.wait()?;
        let said = std::fs::read_to_string(said.path())?;
        let last = said.lines().rfind(|line| line.starts_with("error")).or(said.lines().last());
        Ok((!status.success()).then(|| format!("{status} {}", last.unwrap_or_default())))
    }
}
