//! Reads the CPU time of a process, and of the whole machine, from `/proc`.

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result};

/// The unit of times in `/proc`, the same on every Linux.
const TICK_MILLIS: u64 = 10;

/// The user and system time of all threads since the process began.
pub fn cpu_time(pid: u32) -> Result<Duration> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))
        .with_context(|| format!("process {pid} has ended"))?;
    process_time(&stat).with_context(|| format!("no CPU time in {stat}"))
}

/// The time that all cores together have been idle or waited for a disk, since the machine began.
pub fn idle_time() -> Result<Duration> {
    let stat = fs::read_to_string("/proc/stat").context("reading /proc/stat")?;
    two_times(&stat, 4).context("no idle time in /proc/stat")
}

/// The name can contain brackets and spaces, so the fields count from its last `)`.
fn process_time(stat: &str) -> Option<Duration> {
    two_times(stat.rsplit_once(')')?.1, 11)
}

/// The sum of the field at `first` and the next one.
fn two_times(fields: &str, first: usize) -> Option<Duration> {
    let mut ticks = fields.split_whitespace().skip(first).map(str::parse::<u64>);
    Some(Duration::from_millis((ticks.next()?.ok()? + ticks.next()?.ok()?) * TICK_MILLIS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_with_brackets_does_not_shift_the_times() {
        let stat = "42 (chain (1) a) S 1 42 42 0 -1 4194560 9 0 0 0 150 50 7 7 20 0 9";
        assert_eq!(process_time(stat), Some(Duration::from_secs(2)));
        assert_eq!(process_time("42 (chain) S 1 42"), None);
    }

    #[test]
    fn times_are_read_of_this_machine_and_of_no_ended_process() {
        assert!(idle_time().unwrap() > Duration::ZERO);
        assert!(cpu_time(std::process::id()).is_ok());
        assert_eq!(cpu_time(0).unwrap_err().to_string(), "process 0 has ended");
    }
}
