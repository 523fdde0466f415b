//! Checks that latency and open files stay level, and that memory and disks grow only as
//! docs/operate/sizing.md says.
//!
//! The first half of the load is the warm-up. Of the second, the first third is compared with the
//! last.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};
use std::{fs, io};

use anyhow::Result;
use tributary_testnet::{cpu_time, idle_time};

use super::shop::Answer;
use super::site::{Site, metric};
use super::sleep_until;

const INTERVAL: Duration = Duration::from_secs(15);
const MIB: u64 = 1 << 20;
/// A key in memory, before it goes to disk.
const KEY_MEMORY: u64 = 244;
/// A single payment with a key, in its block.
const BLOCK_BYTES: u64 = 950 + 30;
/// The same block in a node's log in memory. A block with a statement is no larger.
const LOG_ENTRY_MEMORY: u64 = BLOCK_BYTES + 390;
/// A reference, two metadata keys with their values, and an event, in PostgreSQL.
const DATABASE_BYTES: u64 = 2 * (166 + 324 + 2 * 145 + 220);
/// A continuous backup, while it merges files.
const BACKUP_MEMORY: u64 = 220 * MIB;
/// The median of the minutes' p99 may rise by half.
const LATENCY_RISE_MAX: f64 = 1.5;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Resource {
    OpenFiles,
    Memory,
    Disk,
    /// Of all chains of a node. They explain its memory, and are not judged themselves.
    LogEntries,
    /// Microseconds of CPU per second since the last sample. They explain the latency, and are not
    /// judged themselves.
    Cpu,
}

#[derive(Debug, Clone)]
pub struct Sample {
    at: Duration,
    name: String,
    /// Of the process, or 0 for a shared store.
    pid: u32,
    resource: Resource,
    value: u64,
}

/// Takes samples until the test is over.
pub fn watch(site: &Site, begin: Instant, is_over: &AtomicBool) -> Result<Vec<Sample>> {
    let (mut samples, root) = (Vec::new(), site.directory());
    let mut cpu = CpuRates::default();
    while sleep_until(Instant::now() + INTERVAL, is_over) {
        let at = begin.elapsed();
        let mut add = |name: &str, pid, resource, value: Option<u64>| {
            samples.extend(value.map(|value| Sample {
                at,
                name: name.into(),
                pid,
                resource,
                value,
            }));
        };
        let nodes = site.topology().nodes;
        for (name, pid) in site.pids()? {
            // A fault may just have ended the process.
            let files = fs::read_dir(format!("/proc/{pid}/fd")).ok();
            add(&name, pid, Resource::OpenFiles, files.map(|it| it.count() as u64));
            add(&name, pid, Resource::Memory, resident_bytes(pid));
            add(&name, pid, Resource::Cpu, cpu_time(pid).ok().and_then(|it| cpu.rate(pid, it, at)));
            let node = nodes.iter().find(|node| node.name == name);
            add(&name, pid, Resource::LogEntries, node.and_then(|node| log_entries(node.http)));
            let bytes = disk_bytes(&root.join(&name).join("data"))?;
            add(&name, pid, Resource::Disk, Some(bytes).filter(|bytes| *bytes > 0));
        }
        // The shop's work is constant, so its CPU time shows the speed of the machine.
        let own = std::process::id();
        add("shop", own, Resource::Cpu, cpu.rate(own, cpu_time(own)?, at));
        add("idle", 0, Resource::Cpu, cpu.rate(0, idle_time()?, at));
        for store in ["packs", "backup", "warehouse"] {
            add(store, 0, Resource::Disk, Some(disk_bytes(&root.join(store))?));
        }
        let tables = disk_bytes(&site.postgres.folder().join("data/base"))?;
        add("database", 0, Resource::Disk, Some(tables));
    }
    Ok(samples)
}

/// The last CPU time of each pid, and when it was read.
#[derive(Default)]
struct CpuRates(BTreeMap<u32, (Duration, Duration)>);

impl CpuRates {
    /// `None` for the first time of a process.
    fn rate(&mut self, pid: u32, time: Duration, at: Duration) -> Option<u64> {
        let (earlier, since) = self.0.insert(pid, (time, at))?;
        let micros = time.checked_sub(earlier)?.as_micros() * 1_000;
        micros.checked_div((at - since).as_millis())?.try_into().ok()
    }
}

fn resident_bytes(pid: u32) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    Some(line.split_whitespace().next()?.parse::<u64>().ok()? * 1_024)
}

/// `None` while the node is down or starts.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "indexes are whole")]
fn log_entries(http: SocketAddr) -> Option<u64> {
    let sum = |name| metric(http, name, "").ok()?.into_iter().reduce(|sum, index| sum + index);
    let first = sum("tributary_raft_first_index")?;
    Some((sum("tributary_raft_last_index")? - first) as u64)
}

/// Files come and go meanwhile, so a missing one counts as empty.
fn disk_bytes(path: &Path) -> io::Result<u64> {
    let measure = || -> io::Result<u64> {
        let metadata = fs::symlink_metadata(path)?;
        if !metadata.is_dir() {
            return Ok(metadata.blocks() * 512);
        }
        fs::read_dir(path)?.map(|entry| disk_bytes(&entry?.path())).sum()
    };
    measure()
        .or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(0) } else { Err(error) })
}

pub fn save(samples: &[Sample], path: &Path) -> Result<()> {
    let mut text = "seconds,name,pid,resource,value\n".to_owned();
    for Sample { at, name, pid, resource, value } in samples {
        writeln!(text, "{},{name},{pid},{resource:?},{value}", at.as_secs())?;
    }
    Ok(fs::write(path, text)?)
}

/// How much a peak may rise during so many requests, while the log gains so many entries.
fn rise_max(name: &str, resource: Resource, requests: u64, entries: u64) -> Option<u64> {
    let has_chains = ["shard", "hf", "observer"].iter().any(|role| name.starts_with(role));
    Some(match resource {
        // Connections come and go, and a store opens and merges its files.
        Resource::OpenFiles => 24,
        // A node's database fills 64 MiB of buffers.
        Resource::Memory if has_chains => {
            64 * MIB + requests * KEY_MEMORY + entries * LOG_ENTRY_MEMORY
        }
        Resource::Memory => 16 * MIB,
        Resource::Disk if name == "database" => requests * DATABASE_BYTES,
        Resource::Disk => requests * BLOCK_BYTES,
        Resource::LogEntries | Resource::Cpu => return None,
    })
}

/// Prints what was compared, and returns the violations.
pub fn check(samples: &[Sample], answers: &[Answer], length: Duration) -> Vec<String> {
    let [early, late] = [length / 2..length * 2 / 3, length * 5 / 6..length];
    let requests = answers.iter().filter(|it| (early.end..late.end).contains(&it.due)).count();
    let mut series: BTreeMap<_, Vec<&Sample>> = BTreeMap::new();
    for sample in samples {
        series.entry((sample.resource, &sample.name)).or_default().push(sample);
    }
    let peaks = |series: &Vec<&Sample>| {
        let peak = |period: &Range<Duration>| {
            series.iter().filter(|it| period.contains(&it.at)).map(|it| it.value).max()
        };
        peak(&early).zip(peak(&late))
    };
    let mut violations = Vec::new();
    for (&(resource, name), samples) in &series {
        let Some((before, after)) = peaks(samples) else { continue };
        let pids = samples.iter().filter(|it| it.at >= early.start).map(|it| it.pid);
        let was_restarted = pids.clone().min() != pids.max();
        let log = series.get(&(Resource::LogEntries, name)).and_then(peaks).unwrap_or_default();
        // The memory into which a node reads its log is not reused for new entries.
        let entries = if was_restarted { log.1 } else { log.1.saturating_sub(log.0) };
        let Some(rise) = rise_max(name, resource, requests as u64, entries) else { continue };
        // A backup reaches its peak only now and then, with the largest merge.
        let is_backup = resource == Resource::Memory && name == "backup";
        let allowed = if is_backup { BACKUP_MEMORY } else { before } + rise;
        let unit = if resource == Resource::OpenFiles { 1 } else { MIB };
        let [from, to, limit] = [before, after, allowed].map(|value| value / unit);
        let line = format!("{resource:?} of {name}: from {from} to {to}, at most {limit}");
        println!("  {line}");
        violations.extend((after > allowed).then_some(line));
    }
    for ((_, name), samples) in series.iter().filter(|it| it.0.0 == Resource::Cpu) {
        let [before, after] = [&early, &late].map(|period| usual_cpu(samples, period));
        println!("  Cpu of {name}: from {before:.0?} to {after:.0?} a second");
    }
    let [before, after] = [early, late].map(|period| usual_p99(answers, &period));
    let line = format!("p99: from {before:.1?} to {after:.1?}");
    println!("  {line}");
    violations.extend((after > before.mul_f64(LATENCY_RISE_MAX)).then_some(line));
    violations
}

/// The median of the samples.
fn usual_cpu(samples: &[&Sample], period: &Range<Duration>) -> Duration {
    let samples = samples.iter().filter(|it| period.contains(&it.at));
    percentile(samples.map(|it| Duration::from_micros(it.value)).collect(), 50)
}

/// The median of the minutes, so that those with a fault do not decide.
fn usual_p99(answers: &[Answer], period: &Range<Duration>) -> Duration {
    let mut minutes: BTreeMap<u64, Vec<Duration>> = BTreeMap::new();
    for answer in answers.iter().filter(|answer| period.contains(&answer.due)) {
        minutes.entry(answer.due.as_secs() / 60).or_default().push(answer.answered - answer.due);
    }
    percentile(minutes.into_values().map(|waits| percentile(waits, 99)).collect(), 50)
}

fn percentile(mut values: Vec<Duration>, percent: usize) -> Duration {
    values.sort_unstable();
    values.get(values.len() * percent / 100).copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The violations of an hour in which a relay's files and the latency are these, by minute.
    fn violations(files: fn(u64) -> u64, wait_ms: fn(u64) -> u64) -> Vec<String> {
        let sample = |minute| {
            let (at, resource) = (Duration::from_mins(minute), Resource::OpenFiles);
            Sample { at, name: "relay-1".to_owned(), pid: 7, resource, value: files(minute) }
        };
        let answer = |minute| Answer::sample(minute * 60_000, minute * 60_000 + wait_ms(minute));
        let (samples, answers): (Vec<_>, Vec<_>) =
            (0..60).map(|it| (sample(it), answer(it))).unzip();
        check(&samples, &answers, Duration::from_hours(1))
    }

    #[test]
    fn a_leak_and_a_rising_latency_are_found_but_not_a_warm_up_or_one_slow_minute() {
        let one_slow_minute = |minute| if minute == 55 { 5_000 } else { 10 };
        assert_eq!(violations(|minute| minute.min(30) * 2, one_slow_minute), [""; 0]);
        assert_eq!(
            violations(|minute| minute * 2, |minute| minute),
            ["OpenFiles of relay-1: from 78 to 118, at most 102", "p99: from 35.0ms to 55.0ms"]
        );
    }

    #[test]
    fn a_rate_of_cpu_needs_two_times_of_one_process() {
        let mut cpu = CpuRates::default();
        let mut rate = |pid, millis, second| {
            cpu.rate(pid, Duration::from_millis(millis), Duration::from_secs(second))
        };
        assert_eq!(
            [rate(7, 9_000, 15), rate(7, 12_000, 30), rate(8, 100, 45)],
            [None, Some(200_000), None]
        );
    }

    #[test]
    fn a_backup_may_reach_its_size_at_any_time() {
        let violations = |peak: u64| {
            let sample = |minute| {
                let (at, resource) = (Duration::from_mins(minute), Resource::Memory);
                let value = if minute == 55 { peak } else { 60 } * MIB;
                Sample { at, name: "backup".to_owned(), pid: 7, resource, value }
            };
            check(&Vec::from_iter((0..60).map(sample)), &[], Duration::from_hours(1))
        };
        assert_eq!(violations(220), [""; 0]);
        assert_eq!(violations(240), ["Memory of backup: from 60 to 240, at most 236"]);
    }

    #[test]
    fn a_node_may_grow_with_its_log_and_by_one_more_log_after_a_restart() {
        let violations = |entries_per_minute: u64, restart_minute| {
            let samples = (0..60).flat_map(|minute| {
                let (at, pid) = (Duration::from_mins(minute), u32::from(minute >= restart_minute));
                let sample =
                    |resource, value| Sample { at, name: "hf-1".to_owned(), pid, resource, value };
                [
                    sample(Resource::Memory, minute * 5 * MIB),
                    sample(Resource::LogEntries, minute * entries_per_minute),
                ]
            });
            check(&samples.collect::<Vec<_>>(), &[], Duration::from_hours(1))
        };
        assert_eq!(violations(2_000, 10), [""; 0]);
        assert_eq!(violations(1_000, 10), ["Memory of hf-1: from 195 to 295, at most 285"]);
        assert_eq!(violations(1_000, 45), [""; 0]);
        assert_eq!(violations(0, 45), ["Memory of hf-1: from 195 to 295, at most 259"]);
    }
}
