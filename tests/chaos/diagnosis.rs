//! `tributary status` under faults: it never misses an outage, it names a fault that lasts, and the
//! command that it gives cures that fault.

use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use nix::sys::signal::Signal::{self, SIGCONT, SIGKILL, SIGSTOP};
use serde_json::Value;
use tributary_service::data_dir;

use crate::cluster::{Cluster, run};
use crate::cuts::{ActiveCut, Cut, Direction};
use crate::faults::Fault;
use crate::history::{Answer, History, Look, Micros};
use crate::nemesis::Nemesis;
use crate::packets::{ALL_PACKETS, clear_loss_rules};
use crate::workload::Log;
use crate::{CONFINED_NODE, HEALED_WITHIN, clocks, disk};

const WATCH_PAUSE: Duration = Duration::from_secs(2);
const POLL_PAUSE: Duration = Duration::from_millis(500);
const NAMED_WITHIN: Duration = Duration::from_secs(30);
/// By then, a payer has sent its next request.
const PAYER_WAITS_AFTER: Micros = 1_000_000;
const CLOCK_AHEAD_MS: i64 = 10_000;
/// It is neither the twin nor confined.
const VICTIM: &str = "shard-1";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Lasting {
    FrozenQuorum,
    FrozenRouters,
    NoSupervisor,
    Drain,
    FullDisk,
    Partition,
    WrongClock,
    Damage,
}

/// Each fault, and the first words of the subjects that name it. No command of ours cures those
/// that have a [`Fault`], and not every machine permits them.
const LASTING: [(Lasting, &[&str], Option<Fault>); 8] = [
    (Lasting::FrozenQuorum, &["state"], None),
    (Lasting::FrozenRouters, &["state"], None),
    (Lasting::NoSupervisor, &["state"], None),
    (Lasting::Drain, &["state"], None),
    (Lasting::FullDisk, &["state", "disk"], Some(Fault::FullDisk)),
    (Lasting::Partition, &["state", "peers", "link"], Some(Fault::Partition)),
    (Lasting::WrongClock, &["clock"], Some(Fault::Clocks)),
    // Last, because it leaves a warning that would satisfy `check`.
    (Lasting::Damage, &["own"], None),
];

/// A text for each look that missed an outage. Warnings about drains, clocks or disks do not count:
/// most of the time there is one.
pub fn check(history: &History) -> Vec<String> {
    let missed = history.looks_in_outages().filter(|look| {
        !look.has_error
            && !look.subjects.iter().any(|it| it.starts_with("own ") || it == "front-end")
    });
    missed.map(|look| format!("a payer waited, and no finding says so: {look:?}")).collect()
}

pub struct Diagnosis<'a> {
    pub cluster: &'a Cluster,
    pub log: &'a Log,
}

impl Diagnosis<'_> {
    /// Looks until the clients stop.
    pub fn watch(&self) -> Result<()> {
        while !self.log.is_over() {
            self.look()?;
            sleep(WATCH_PAUSE);
        }
        Ok(())
    }

    /// Runs `status`, records that, and also returns the findings.
    fn look(&self) -> Result<(Look, Vec<Value>)> {
        let from = self.log.now();
        let output = self.cluster.command().args(["--output", "json", "status"]).output()?;
        let status: Value = serde_json::from_slice(&output.stdout)
            .with_context(|| format!("status: {}", String::from_utf8_lossy(&output.stderr)))?;
        let findings = status["findings"].as_array().context("status lists no findings")?;
        let look = Look {
            during: from..self.log.now(),
            has_error: !output.status.success(),
            subjects: findings.iter().map(|it| subject(it).to_owned()).collect(),
        };
        self.log.history().looks.push(look.clone());
        Ok((look, findings.clone()))
    }

    fn look_until<T>(
        &self,
        limit: Duration,
        wanted: impl Fn(&Look, &[Value]) -> Option<T>,
    ) -> Result<T> {
        let deadline = Instant::now() + limit;
        loop {
            let (look, findings) = self.look()?;
            if let Some(found) = wanted(&look, &findings) {
                return Ok(found);
            }
            ensure!(
                Instant::now() < deadline,
                "after {limit:?}, status finds {}",
                Value::from(findings)
            );
            sleep(POLL_PAUSE);
        }
    }

    /// Injects and cures at most `count` lasting faults, one after the other.
    pub fn cure_lasting(&self, nemesis: &Nemesis<'_>, count: usize) -> Result<()> {
        let (left_out, mut cured) = (nemesis.left_out(), 0);
        let possible =
            LASTING.into_iter().filter(|row| row.2.is_none_or(|it| !left_out.contains(&it)));
        for (fault, kinds, external) in possible.take(count) {
            for node in self.cluster.topology().nodes {
                if data_dir::is_drained(&self.cluster.directory().join(&node.name).join("data"))? {
                    self.cluster.switch_drain(&node.name)?;
                }
            }
            self.cluster.start()?;
            let (from, victims) = (self.log.now(), self.strike(fault)?);
            self.log.note(&format!("lasting {fault:?}"), &victims.join(" "));
            let named = self.follow_status(fault, &victims, kinds, external.is_none());
            if named.is_err() {
                for name in &victims {
                    self.cluster.signal(name, SIGCONT);
                }
            }
            self.end(fault)?;
            named
                .and_then(|it| self.wait_until_cured(&it))
                .with_context(|| format!("{fault:?}"))?;
            nemesis.record_absence(&victims, from, true);
            cured += 1;
        }
        println!("cured: {cured}");
        Ok(())
    }

    /// Returns the processes that `status` must name.
    fn strike(&self, fault: Lasting) -> Result<Vec<String>> {
        let (cluster, mut victims) = (self.cluster, self.cluster.processes());
        victims.retain(|name| match fault {
            Lasting::FrozenQuorum => name == VICTIM || name == CONFINED_NODE,
            Lasting::FrozenRouters => name.contains("router"),
            Lasting::NoSupervisor => name.contains("relay"),
            Lasting::FullDisk => name == CONFINED_NODE,
            _ => name == VICTIM,
        });
        ensure!(!victims.is_empty(), "the cluster has no process for {fault:?}");
        let send = |signal: Signal| -> Result<()> {
            ensure!(
                victims.iter().all(|it| cluster.signal(it, signal)),
                "one of {victims:?} is gone"
            );
            Ok(())
        };
        match fault {
            Lasting::FrozenQuorum | Lasting::FrozenRouters => send(SIGSTOP)?,
            Lasting::NoSupervisor => {
                ensure!(cluster.signal("supervisor", SIGKILL), "no supervisor runs");
                send(SIGKILL)?;
            }
            Lasting::Drain => cluster.switch_drain(VICTIM)?,
            Lasting::FullDisk => cluster.confined.as_deref().map_or(Ok(()), disk::fill)?,
            Lasting::Partition => {
                let (ones, direction) = (victims.clone(), Direction::Both);
                ActiveCut::new(
                    cluster,
                    &Cut { ones, others: None, direction, thousandths: ALL_PACKETS },
                )?;
            }
            Lasting::WrongClock => cluster.set_clock(VICTIM, CLOCK_AHEAD_MS)?,
            Lasting::Damage => {
                let file = cluster.directory().join(VICTIM).join("data/database/rocksdb/CURRENT");
                std::fs::write(file, "damaged")?;
                send(SIGKILL)?;
            }
        }
        Ok(victims)
    }

    /// Ends a fault of the surroundings.
    fn end(&self, fault: Lasting) -> Result<()> {
        match fault {
            Lasting::FullDisk => self.cluster.confined.as_deref().map_or(Ok(()), disk::free),
            Lasting::Partition => clear_loss_rules(),
            Lasting::WrongClock => self.cluster.set_clock(VICTIM, 0),
            _ => Ok(()),
        }
    }

    /// Waits for a finding about each victim, types its command if `has_cure`, and returns them.
    fn follow_status(
        &self,
        fault: Lasting,
        victims: &[String],
        kinds: &[&str],
        has_cure: bool,
    ) -> Result<Vec<Value>> {
        let (from, is_held) = (self.log.now(), fault == Lasting::FrozenQuorum);
        let names = |finding: &Value, victim: &str| {
            let mut words = subject(finding).split(' ');
            words.next().is_some_and(|it| kinds.contains(&it))
                && words.any(|it| it == victim)
                && (!has_cure || cure(finding).is_some())
        };
        let named = self.look_until(NAMED_WITHIN, |look, findings| {
            // One outage lasts long enough for `check` to judge a look.
            let is_ripe = look.during.start >= from + PAYER_WAITS_AFTER + Look::BEFORE
                && look.subjects.iter().any(|it| it.starts_with("commits "));
            let each =
                victims.iter().map(|victim| findings.iter().find(|it| names(it, victim)).cloned());
            each.collect::<Option<Vec<_>>>().filter(|_| is_ripe || !is_held)
        });
        let named = named.context("status does not name the fault and its cure")?;
        if is_held {
            sleep(Duration::from_micros(Look::AFTER));
        }
        self.log.history().disruptions.push(from..self.log.now());
        let program = self.cluster.program();
        let path = clocks::search_path(program.parent().context("the program has no folder")?);
        for line in named.iter().filter(|_| has_cure).filter_map(cure) {
            self.log.note("typed", line);
            // The environment is the one in which `status` ran.
            let mut shell = Command::new("sh");
            shell.env("PATH", &path).env("TRIBUTARY_CLUSTER", self.cluster.directory());
            run(shell.args(["-c", line]))?;
        }
        Ok(named)
    }

    fn wait_until_cured(&self, named: &[Value]) -> Result<()> {
        let from = self.log.now();
        let cured = self.look_until(HEALED_WITHIN, |look, _| {
            let stays = look.subjects.iter().any(|it| named.iter().any(|old| it == subject(old)));
            let history = self.log.history();
            let mut newer = history.submissions.iter().rev().filter(|it| it.invoked > from);
            let pays = newer.any(|it| matches!(it.answer, Answer::Committed(_)));
            (pays && !stays && !look.has_error).then_some(())
        });
        cured.context("after the cure, a finding stays or no payment is committed")
    }
}

fn subject(finding: &Value) -> &str {
    finding["subject"].as_str().unwrap_or_default()
}

/// Its command, unless that only shows something.
fn cure(finding: &Value) -> Option<&str> {
    finding["command"]
        .as_str()
        .filter(|it| !it.ends_with(" status") && finding["cure"] != "read_log")
}
