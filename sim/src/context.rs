//! The state that all parts of the simulation share: time, network, disks, trace and checkers.

use std::collections::BTreeMap;

use tributary_chain::ValidatorSet;
use tributary_ledger::Validators;
use tributary_types::{ChainId, TimeMs};

use crate::archive::Archive;
use crate::check::Checks;
use crate::cluster::Cluster;
use crate::faults::byzantine::Plan;
use crate::faults::liars::Memory;
use crate::faults::links::BrokenLink;
use crate::growth::Growth;
use crate::node::disk::Disk;
use crate::node::snapshots::KeptSnapshots;
use crate::orders::Orders;
use crate::runtime::event::Event;
use crate::runtime::network::Network;
use crate::runtime::prng::Prng;
use crate::runtime::schedule::Schedule;
use crate::runtime::trace::{Note, Place, Trace};
use crate::scenario::Scenario;
use crate::validators::Roster;

pub struct Context {
    pub scenario: Scenario,
    /// Keys, genesis, and the placement of replicas.
    pub cluster: Cluster,
    pub now_us: u64,
    pub schedule: Schedule<Event>,
    pub network: Network,
    pub(crate) broken_link: Option<BrokenLink>,
    /// When a replica last asked for a sealed page that the simulator withholds.
    pub(crate) unserved_at_us: Option<u64>,
    pub trace: Trace,
    /// By node number. Disks survive the processes.
    pub disks: Vec<Disk>,
    pub(crate) kept_snapshots: KeptSnapshots,
    pub orders: Orders,
    /// Empty in a run without upgrades.
    pub archive: Archive,
    pub growth: Growth,
    pub rosters: BTreeMap<ChainId, Roster>,
    pub checks: Checks,
    /// The faults are over, and the cluster recovers.
    pub healing: bool,
    /// Random choices of processes, disks and callers.
    pub process_prng: Prng,
    /// Random choices of participants that lie.
    pub liar_prng: Prng,
    pub lies: Memory,
    pub(crate) plans: BTreeMap<ChainId, Plan>,
    /// Faults and plans that wait for a proposal, each with the time from which it is due.
    pub(crate) waiting_strikes: Vec<(u64, Event)>,
    /// The last number of a call.
    calls: u64,
}

impl Context {
    pub fn new(scenario: Scenario, prints: bool) -> Result<Self, String> {
        let root = Prng::new(scenario.seed);
        let cluster = Cluster::new(&scenario)?;
        let checks = Checks::new(&scenario, &cluster)?;
        let disk = |node| match cluster.added_chain_of(node) {
            Some(_) => Disk::absent(),
            None => Disk::default(),
        };
        let roster = |set: &ValidatorSet| Roster::new(Validators::first(set.clone()));
        Ok(Self {
            now_us: 0,
            schedule: Schedule::default(),
            network: Network::new(scenario.profile.network, root.fork("network")),
            broken_link: None,
            unserved_at_us: None,
            trace: Trace::new(prints),
            disks: (0..cluster.node_count()).map(disk).collect(),
            kept_snapshots: KeptSnapshots::new(),
            orders: Orders::default(),
            archive: Archive::default(),
            growth: Growth::default(),
            rosters: cluster.first_sets().map(|(chain, set)| (chain, roster(set))).collect(),
            checks,
            healing: false,
            process_prng: root.fork("processes"),
            liar_prng: root.fork("liars"),
            lies: Memory::default(),
            plans: BTreeMap::new(),
            waiting_strikes: Vec::new(),
            calls: 0,
            scenario,
            cluster,
        })
    }

    #[must_use]
    pub fn true_time(&self) -> TimeMs {
        self.scenario.start.plus_ms(self.now_us / 1_000)
    }

    /// Whether a chain may have older rules. A chain of the genesis counts before its first block.
    #[must_use]
    pub fn has_rules_below(&self, version: u64) -> bool {
        let mut chains = self.cluster.chains.iter().copied().chain(self.archive.chain_ids());
        chains.any(|chain| self.archive.version(chain) < version)
    }

    /// Schedules an event after a delay.
    pub fn after(&mut self, delay_us: u64, event: Event) {
        self.schedule.push(self.now_us + delay_us, event);
    }

    /// Sends an event over the network. It arrives once, twice or never.
    pub fn send(&mut self, from: Place, mut to: Place, mut event: Event) {
        if let Event::Call { node, chain, .. } = &mut event {
            *node = self.called_node(*chain, *node, from);
            to = Place::Node(*node);
        }
        if let Some(broken) = &mut self.broken_link {
            broken.progress.sent(&event, self.now_us);
            let Some(admitted) = broken.admit(from, to, event) else { return };
            event = admitted;
        }
        let [first, again] = self.network.carry(from, to);
        if let Some(delay_us) = again {
            self.after(delay_us, event.clone());
        }
        if let Some(delay_us) = first {
            self.after(delay_us, event);
        }
    }

    /// The end of a pause of the operator. A calm run stretches it, but not beyond the faults.
    #[must_use]
    pub fn after_operator_pause(&self, usual_us: u64) -> u64 {
        let stretched_us = self.now_us + usual_us * self.scenario.calm;
        stretched_us.min(self.scenario.faulty_ms * 1_000).max(self.now_us + usual_us)
    }

    /// A new number for a call.
    pub const fn next_call(&mut self) -> u64 {
        self.calls += 1;
        self.calls
    }

    /// Records something in the trace. `what` is part of the digest.
    pub fn note(&mut self, place: Place, chain: u16, what: &'static str, numbers: [u64; 2]) {
        self.trace.note(Note { at_us: self.now_us, what, place: (place, chain), numbers });
    }

    /// Whether the node exists. Those of an added chain exist from its birth, and a node ends with
    /// its last replica.
    #[must_use]
    pub fn exists(&self, node: u16) -> bool {
        self.disks.get(usize::from(node)).is_some_and(|disk| !disk.is_absent())
            && !self.cluster.hosted(node).is_empty()
    }

    /// Panics if the node does not exist, which would be a bug of the simulator.
    pub fn disk(&mut self, node: u16) -> &mut Disk {
        self.disks.get_mut(usize::from(node)).expect("every node has a disk")
    }
}
