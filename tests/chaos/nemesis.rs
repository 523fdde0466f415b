//! The nemesis injects a fault every few seconds and ends it after a while. The seed chooses the
//! [`faults`](crate::faults).

use std::collections::BTreeMap;
use std::fmt::Display;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use nix::sys::signal::Signal;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use tributary_testnet::Engine;

use crate::cluster::Cluster;
use crate::cuts::{ActiveCut, Cut, Direction, REFRESH};
use crate::faults::{Fault, Plan};
use crate::history::{Absence, ClockChange, FaultCount, Micros};
use crate::packets::{ALL_PACKETS, clear_loss_rules};
use crate::system::{Network, delay, slow_down, speed_up};
use crate::workload::Log;
use crate::{CONFINED_NODE, disk};

/// Pause between two faults, in milliseconds.
const QUIET_MS: Range<u64> = 300..2_500;
/// Duration of a fault, in milliseconds.
const LASTING_MS: Range<u64> = 1_000..4_000;
/// One in this many cuts is long. A long cut outlasts the idle timeout of connections (10 s), so
/// the processes must connect again.
const CUT_LONG_ONE_IN: u32 = 3;
const CUT_LONG_MS: Range<u64> = 10_500..14_000;
/// Ways to draw the two sides of a split. From the third on, they are random.
const SIDES: u32 = 4;
/// Share of packets that are lost, in thousandths.
const LOST_THOUSANDTHS: Range<u32> = 100..700;
/// Offsets of the far-off clocks, in seconds. With some of them, certificates have expired or are
/// not valid yet.
const WILD_SECONDS: [i64; 7] = [-172_800, -7_200, -600, 0, 600, 36_000, 34_560_000];
/// Largest offset of all other clocks, in milliseconds, forwards or back.
const SKEW_MS_MAX: i64 = 200;

pub struct Nemesis<'a> {
    cluster: &'a Cluster,
    log: &'a Log,
    random: SmallRng,
    plan: Plan,
    until: &'a AtomicBool,
    /// Number of the nodes whose clocks may be far off. It never changes, so the other validators
    /// of each chain are a majority with good clocks.
    wild: u32,
    /// How often each fault struck.
    struck: BTreeMap<Fault, u64>,
}

impl<'a> Nemesis<'a> {
    /// Injects faults until `until` is set. Packets are lost only in a private network.
    pub fn new(
        cluster: &'a Cluster,
        log: &'a Log,
        seed: u64,
        network: Option<Network>,
        until: &'a AtomicBool,
    ) -> Self {
        let is_possible = |fault| match fault {
            Fault::Partition | Fault::Split | Fault::Loss | Fault::Slow => network.is_some(),
            Fault::Delay => network.is_some_and(|network| network.has_delay),
            Fault::FullDisk => cluster.confined.is_some(),
            Fault::Clocks => cluster.has_clocks,
            _ => true,
        };
        let mut random = SmallRng::seed_from_u64(seed);
        let plan = Plan::new(is_possible, &mut random);
        let wild = match cluster.engine {
            Engine::Raft => random.random_range(cluster.node_numbers()),
            // A wrong clock lasts for minutes, and the twin is already the one fault that a chain bears.
            Engine::Bft => crate::twin::NODE_NUMBER,
        };
        Self { cluster, log, random, plan, until, wild, struck: BTreeMap::new() }
    }

    /// How often each possible kind of fault struck. Each is due if the run is long enough for one
    /// round of all kinds.
    pub fn counts(&self, length: Duration) -> Vec<FaultCount> {
        let is_due = length >= self.plan.round();
        let count = |fault: Fault| FaultCount {
            kind: fault.to_string(),
            struck: self.struck.get(&fault).copied().unwrap_or_default(),
            is_due,
        };
        self.plan.possible().map(count).collect()
    }

    /// Kinds of faults that are not possible on this machine.
    pub fn left_out(&self) -> Vec<Fault> {
        let is_possible = |fault| self.plan.possible().any(|possible| possible == fault);
        Fault::all().filter(|fault| !is_possible(*fault)).collect()
    }

    /// Injects faults. On return all faults have ended, but killed processes may still be
    /// restarting.
    pub fn run(&mut self) {
        while !self.is_over() {
            self.last(QUIET_MS);
            if self.is_over() {
                break;
            }
            let fault = self.plan.next(&mut self.random);
            if self.strike(fault) {
                *self.struck.entry(fault).or_default() += 1;
            } else if !self.struck.contains_key(&fault) {
                self.plan.missed(fault);
            }
        }
        for name in self.cluster.processes() {
            self.cluster.signal(&name, Signal::SIGCONT);
        }
        if self.cluster.has_clocks {
            self.set_clocks(&mut |_| 0);
            self.record_clocks(0);
        }
    }

    /// Injects a fault. Returns whether it affected any process.
    fn strike(&mut self, fault: Fault) -> bool {
        match fault {
            Fault::Kill => {
                let name = self.any();
                self.kill(&[name])
            }
            Fault::KillNode => {
                let number = self.random.random_range(self.cluster.node_numbers());
                self.kill(&nodes(self.cluster, number))
            }
            Fault::Several => {
                let (killed, paused) = ([self.any(), self.any()], self.any());
                let struck = self.kill(&killed);
                self.pause(&paused) && struck
            }
            Fault::KillAll => self.kill(&self.cluster.processes()),
            Fault::Pause => {
                let name = self.any();
                self.pause(&name)
            }
            Fault::Partition | Fault::Loss => {
                let part = self.random.random_range(LOST_THOUSANDTHS);
                let thousandths = if fault == Fault::Loss { part } else { ALL_PACKETS };
                let (ones, direction) = (vec![self.any()], self.direction());
                self.cut(fault, Cut { ones, others: None, direction, thousandths })
            }
            Fault::Split => {
                let (ones, others) = self.sides();
                let (others, direction) = (Some(others), self.direction());
                self.cut(fault, Cut { ones, others, direction, thousandths: ALL_PACKETS })
            }
            Fault::Slow => self.degrade_network(fault, slow_down),
            Fault::Delay => self.degrade_network(fault, delay),
            Fault::FullDisk => self.fill_disk(),
            Fault::Clocks => self.change_clocks(),
            Fault::Certificate => {
                let name = self.any();
                self.note(fault, &name);
                told(self.cluster.renew(&name))
            }
            Fault::Drain => {
                let names =
                    nodes(self.cluster, self.random.random_range(self.cluster.node_numbers()));
                self.note("drain begins or ends", &names.join(" "));
                told(names.iter().try_for_each(|name| self.cluster.switch_drain(name)))
            }
        }
    }

    fn any(&mut self) -> String {
        let mut names = self.cluster.processes();
        names.swap_remove(self.random.random_range(0..names.len()))
    }

    fn direction(&mut self) -> Direction {
        Direction::ALL[self.random.random_range(0..Direction::ALL.len())]
    }

    /// Divides the processes into two groups. The first has the nodes of one number, or all routers and
    /// relays, or random processes.
    fn sides(&mut self) -> (Vec<String>, Vec<String>) {
        let all = self.cluster.processes();
        let ones: Vec<String> = match self.random.random_range(0..SIDES) {
            0 => nodes(self.cluster, self.random.random_range(self.cluster.node_numbers())),
            1 => {
                let topology = self.cluster.topology();
                all.iter().filter(|name| topology.node(name).is_none()).cloned().collect()
            }
            _ => {
                let (mut all, count) = (all.clone(), self.random.random_range(1..all.len()));
                all.shuffle(&mut self.random);
                all.split_off(count)
            }
        };
        let others = all.into_iter().filter(|name| !ones.contains(name)).collect();
        (ones, others)
    }

    fn kill(&mut self, names: &[String]) -> bool {
        let signal = |name: &&String| self.cluster.signal(name, Signal::SIGKILL);
        let killed: Vec<&str> = names.iter().filter(signal).map(String::as_str).collect();
        let shown = if killed.is_empty() { "no process".to_owned() } else { killed.join(" ") };
        self.note("killed", &shown);
        self.record_absence(names, self.log.now(), true);
        !killed.is_empty()
    }

    fn pause(&mut self, name: &str) -> bool {
        let (from, struck) = (self.log.now(), self.cluster.signal(name, Signal::SIGSTOP));
        if struck {
            self.note(Fault::Pause, name);
            self.last(LASTING_MS);
            self.cluster.signal(name, Signal::SIGCONT);
            self.record_absence(&[name.to_owned()], from, false);
        }
        struck
    }

    fn degrade_network(&mut self, fault: Fault, begin: fn() -> Result<()>) -> bool {
        self.note(fault, "the whole network");
        let (from, struck) = (self.log.now(), told(begin()));
        if struck {
            self.last(LASTING_MS);
            told(speed_up());
            self.record_absence(&self.cluster.processes(), from, false);
        }
        struck
    }

    /// After the first round of faults, some cuts are long enough for connections to time out.
    fn cut(&mut self, fault: Fault, cut: Cut) -> bool {
        let is_long = self.random.random_range(0..CUT_LONG_ONE_IN) == 0;
        let lasting = if is_long && !self.plan.is_first_round() { CUT_LONG_MS } else { LASTING_MS };
        let milliseconds = self.random.random_range(lasting);
        self.note(fault, &format!("{}, for {milliseconds} ms", cut.shown()));
        let deadline = Instant::now() + Duration::from_millis(milliseconds);
        let (from, struck) = (self.log.now(), told(self.keep_cut(&cut, deadline)));
        if struck && cut.thousandths == ALL_PACKETS {
            self.log.history().disruptions.push(from..self.log.now());
        }
        told(clear_loss_rules());
        self.record_absence(&self.parted(&cut), from, milliseconds >= CUT_LONG_MS.start);
        self.note("whole again", &cut.ones.join(" "));
        struck
    }

    /// The nodes that a cut parts from another validator of their chain.
    fn parted(&self, cut: &Cut) -> Vec<String> {
        let all = self.cluster.validators(&self.cluster.processes());
        let parted = all.iter().filter(|one| {
            let is_inside = cut.ones.contains(&one.node);
            all.iter().any(|it| it.chain == one.chain && cut.ones.contains(&it.node) != is_inside)
        });
        parted.map(|validator| validator.node.clone()).collect()
    }

    /// Keeps a cut active until the deadline. Fails if no process was affected.
    fn keep_cut(&self, cut: &Cut, deadline: Instant) -> Result<()> {
        let mut active_cut = ActiveCut::new(self.cluster, cut)?;
        let mut struck = active_cut.has_effect();
        while !self.is_over() && Instant::now() < deadline {
            self.wait(REFRESH.min(deadline.saturating_duration_since(Instant::now())));
            active_cut.refresh()?;
            struck |= active_cut.has_effect();
        }
        ensure!(struck, "the cut affected no running process: {}", cut.shown());
        Ok(())
    }

    /// Fills the disk of the node that has a file system of its own, and frees it after a while.
    fn fill_disk(&mut self) -> bool {
        let Some(data) = &self.cluster.confined else { return false };
        self.note(Fault::FullDisk, &data.display().to_string());
        let from = self.log.now();
        let is_full = told(disk::fill(data));
        self.last(LASTING_MS);
        self.record_absence(&[CONFINED_NODE.to_owned()], from, true);
        told(disk::free(data)) && is_full
    }

    fn change_clocks(&mut self) -> bool {
        let wild = WILD_SECONDS[self.random.random_range(0..WILD_SECONDS.len())];
        let (number, mut random) = (self.wild, SmallRng::from_rng(&mut self.random));
        self.note(Fault::Clocks, &format!("nodes {number} by {wild} s"));
        self.record_clocks(wild);
        self.set_clocks(&mut |node| {
            let skew = random.random_range(-SKEW_MS_MAX..=SKEW_MS_MAX);
            if node == number { wild * 1_000 } else { skew }
        })
    }

    /// Sets the clock offset of each node by its number. Returns whether all were set.
    fn set_clocks(&self, offset_ms: &mut dyn FnMut(u32) -> i64) -> bool {
        let mut all_set = true;
        for number in self.cluster.node_numbers() {
            for name in nodes(self.cluster, number) {
                all_set &= told(self.cluster.set_clock(&name, offset_ms(number)));
            }
        }
        all_set
    }

    /// Tells the checker that these processes may have been away until now.
    pub fn record_absence(&self, names: &[String], from: Micros, ends_connections: bool) {
        let (validators, until) = (self.cluster.validators(names), self.log.now());
        let absence = |validator| Absence { validator, from, until, ends_connections };
        self.log.history().absences.extend(validators.into_iter().map(absence));
    }

    fn record_clocks(&self, offset_seconds: i64) {
        let validators = self.cluster.validators(&nodes(self.cluster, self.wild));
        let (at, behind) = (self.log.now(), offset_seconds.min(0).unsigned_abs() * 1_000_000);
        self.log.history().clock_changes.push(ClockChange { at, behind, validators });
    }

    fn note(&self, what: impl Display, target: &str) {
        self.log.note(&what.to_string(), target);
    }

    fn last(&mut self, lasting_ms: Range<u64>) {
        let milliseconds = self.random.random_range(lasting_ms);
        self.wait(Duration::from_millis(milliseconds));
    }

    fn is_over(&self) -> bool {
        self.until.load(Ordering::Relaxed)
    }

    /// Waits, at most until the end of the run.
    fn wait(&self, duration: Duration) {
        let deadline = Instant::now() + duration;
        while !self.is_over() {
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return;
            }
            std::thread::park_timeout(left);
        }
    }
}

/// The names of the nodes with this number.
fn nodes(cluster: &Cluster, number: u32) -> Vec<String> {
    let names = cluster.topology().nodes.into_iter().map(|node| node.name);
    names.filter(|name| name.ends_with(&format!("-{number}"))).collect()
}

/// Prints the error, if there is one. Returns whether there was none.
fn told(result: Result<()>) -> bool {
    if let Err(error) = &result {
        eprintln!("{error:#}");
    }
    result.is_ok()
}
