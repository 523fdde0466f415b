//! Faults from outside, and their end.
//!
//! The simulation stays within what the design promises to survive. At most one clock of a chain is
//! far off at a time. The replicas that lie or have lost data are never more than a quorum can
//! spare, also after an ordered change of validators. A new disk is installed only when no message is on its way any more that was sent with
//! the old one. Everything else may strike at once.

pub(crate) mod byzantine;
pub mod liars;
pub(crate) mod links;
pub mod mistakes;
pub mod profile;
mod timing;
mod tolerance;

use std::collections::BTreeMap;

use tributary_replica::store::Checkpoint;
use tributary_types::ChainId;

use crate::faults::mistakes::has_same_state;
use crate::faults::profile::{Fault, Profile};
use crate::node::Node;
use crate::node::disk::{ActiveDiskFaults, Part};
use crate::runtime::event::Event;
use crate::runtime::trace::Place;
use crate::scenario::Attack;
use crate::world::World;

/// Longest duration of a temporary fault.
const LASTS_US_MAX: u64 = 5_000_000;
/// How long a reported clock value may still be on its way and be used: two temporary faults, and
/// the age limit of a report.
const CLOCK_MEMORY_US: u64 = 2 * LASTS_US_MAX + 5_000_000;
/// Longest extra delay of a slow link.
const SLOW_LINK_US_MAX: u64 = 400_000;
/// Longest extra time of a slow sync.
const SLOW_DISK_US_MAX: u64 = 300_000;

/// Time to replace a disk.
const DISK_REPLACED_US_MIN: u64 = 4_000_000;
const DISK_REPLACED_US_MAX: u64 = 8_000_000;

/// A fault that ends by itself.
#[derive(Debug, Clone)]
pub enum TemporaryFault {
    /// These endpoints do not reach each other.
    Cut(Vec<(Place, Place)>),
    /// This link takes longer, by this many microseconds.
    SlowLink(Place, Place, u64),
    /// The disk of this node has these additional faults.
    Disk(u16, ActiveDiskFaults),
    /// The clock of this node is far off.
    Clock(u16),
    /// Other nodes may still use old reports of this node's clock.
    ClockMemory(u16),
}

impl World {
    /// Schedules the first strike of each fault in the profile.
    pub(crate) fn schedule_faults(&mut self) {
        for index in 0..self.context.scenario.profile.faults.len() {
            self.schedule_next(index);
        }
        self.schedule_plans();
    }

    fn schedule_next(&mut self, index: usize) {
        let Some((_, mean_ms)) = self.context.scenario.profile.faults.get(index).copied() else {
            return;
        };
        let delay_us = self.fault_prng.between(1, mean_ms * 2_000);
        self.context.schedule_strike(delay_us, Event::Fault(index));
    }

    /// Injects a fault of the profile and schedules its next strike.
    pub(crate) fn inject_fault(&mut self, index: usize) {
        let Some((fault, _)) = self.context.scenario.profile.faults.get(index).copied() else {
            return;
        };
        if self.context.healing {
            return;
        }
        self.schedule_next(index);
        let node = self.random_node();
        self.context.note(Place::Node(node), 0, name(fault), [0, 0]);
        if self.context.rosters.keys().any(|chain| self.context.checks.is_voting(*chain)) {
            self.context.trace.count("bft: fault during a vote");
        }
        match fault {
            Fault::Partition => self.partition(true),
            Fault::OneWay => self.partition(false),
            Fault::SlowLink => self.slow_link(),
            Fault::BrokenLink => self.break_link(),
            Fault::Crash => self.with_node(node, Node::crash),
            Fault::PowerCut => {
                for node in 0..self.context.cluster.node_count() {
                    self.with_node(node, |node, context| {
                        if node.runs() {
                            node.crash(context);
                        }
                    });
                }
            }
            Fault::Stop => self.with_node(node, Node::stop),
            Fault::Pause => {
                let until_us = self.context.now_us + self.fault_prng.below(LASTS_US_MAX);
                self.with_node(node, |node, _| node.paused_until_us = until_us);
            }
            Fault::ClockJump => self.jump_clock(node),
            Fault::DiskFull | Fault::SlowDisk => self.impair_disk(node, fault),
            Fault::BitFlip => self.flip_bit(),
            Fault::DiskLost => self.lose_disk(),
            Fault::RelayRestart => {
                let relay = self.fault_prng.index(self.relays.len());
                if let Some(relay) = self.relays.get_mut(relay) {
                    relay.restart(&mut self.context);
                }
            }
            Fault::RouterRestart => {
                let router = self.fault_prng.index(self.routers.len());
                if let Some(router) = self.routers.get_mut(router) {
                    router.restart(&mut self.context);
                }
            }
            Fault::SpaceWanted => self.with_node(node, Node::want_space),
            Fault::Drain => self.with_node(node, Node::switch_drain),
        }
    }

    pub(crate) fn end_fault(&mut self, temporary_fault: TemporaryFault) {
        match temporary_fault {
            TemporaryFault::Cut(pairs) => {
                pairs.into_iter().for_each(|(from, to)| self.context.network.end_cut(from, to));
            }
            TemporaryFault::SlowLink(from, to, us) => self.context.network.speed_up(from, to, us),
            TemporaryFault::Disk(node, ActiveDiskFaults { full, slower_us }) => {
                // The end of all faults has already reset the disk.
                let active_faults = &mut self.context.disk(node).active_faults;
                active_faults.full = active_faults.full.saturating_sub(full);
                active_faults.slower_us = active_faults.slower_us.saturating_sub(slower_us);
            }
            TemporaryFault::Clock(node) => {
                self.with_node(node, |node, _| node.clock.repair());
                self.context
                    .after(CLOCK_MEMORY_US, Event::FaultEnds(TemporaryFault::ClockMemory(node)));
            }
            TemporaryFault::ClockMemory(node) => {
                self.wrong_clocks.remove(&node);
            }
        }
    }

    /// Ends all faults. Everything is repaired and started again.
    pub(crate) fn heal(&mut self) {
        self.context.healing = true;
        self.context.note(Place::World, 0, "faults end", [0, 0]);
        self.context.network.heal(Profile::none().network);
        self.wrong_clocks.clear();
        for number in 0..self.context.cluster.node_count() {
            self.context.disk(number).active_faults = ActiveDiskFaults::default();
            if self.damaged.contains(&number) {
                self.replace_disk(number);
            }
            self.with_node(number, |node, context| {
                node.clock.repair();
                node.start(context);
            });
        }
    }

    /// A chain stands if a disk is lost, the replicas that are up to date are too few to prove a
    /// snapshot, and the others refuse one without a proof. They may do so only if their set tolerates
    /// a second fault, or if the leader or the validator without its disk has joined after their
    /// state. The operator then does what the guide says.
    pub(crate) fn allow_unproved_snapshots(&mut self) {
        let replicas = || self.nodes.iter().flat_map(|node| node.hosted.values());
        let lost = replicas().filter(|it| {
            it.replica.status().recovering_lost_disk && !self.context.checks.runs_bft(it.chain)
        });
        let lost: Vec<_> = lost.map(|it| (it.chain, it.validator)).collect();
        let lost_in = |chain: ChainId| lost.iter().filter(move |it| it.0 == chain).map(|it| it.1);
        let refusing = replicas().filter(|it| lost_in(it.chain).next().is_some()).filter(|it| {
            let (status, known) = (it.replica.status(), it.replica.ledger().validators());
            let present = &self.context.rosters[&it.chain].now;
            let lost_members = lost_in(it.chain).filter(|number| present.is_member(*number));
            let mut needed = status.leader.into_iter().chain([it.validator]).chain(lost_members);
            let may_refuse = known.numbers.len() >= 5
                || present.numbers.len() >= 5
                || needed.any(|number| !known.is_member(number));
            may_refuse && status.is_catching_up && !status.recovering_lost_disk
        });
        let refusing: Vec<_> = refusing.map(|it| (it.chain, it.validator)).collect();
        for (chain, validator) in refusing {
            self.with_node(self.context.cluster.home(chain, validator), |node, context| {
                if node.accepts_unproved_snapshots.insert(chain) {
                    context.note(node.place(), chain.get(), "unproved snapshots allowed", [0, 0]);
                    node.crash(context);
                }
            });
        }
    }

    /// Cuts some endpoints off from all others, or only their messages to the others.
    fn partition(&mut self, both_ways: bool) {
        let places = self.places();
        let share = self.fault_prng.between(1, 3);
        let is_inside: Vec<bool> =
            places.iter().map(|_| self.fault_prng.below(6) < share).collect();
        let mut pairs = Vec::new();
        for (from, inside) in places.iter().zip(&is_inside) {
            for (to, other) in places.iter().zip(&is_inside) {
                if *inside && !other {
                    pairs.push((*from, *to));
                    if both_ways {
                        pairs.push((*to, *from));
                    }
                }
            }
        }
        pairs.iter().for_each(|(from, to)| self.context.network.cut(*from, *to));
        self.schedule_end(TemporaryFault::Cut(pairs));
    }

    pub(crate) fn places(&self) -> Vec<Place> {
        let scenario = &self.context.scenario;
        let cluster = &self.context.cluster;
        let nodes = (0..cluster.node_count()).filter(|node| !cluster.hosted(*node).is_empty());
        let nodes = nodes.map(Place::Node);
        let relays = (0..scenario.relays).map(Place::Relay);
        let routers = (0..scenario.routers).map(Place::Router);
        nodes.chain(relays).chain(routers).chain((0..scenario.clients).map(Place::Client)).collect()
    }

    /// Slows down one direction of a link.
    fn slow_link(&mut self) {
        let places = self.places();
        let links: Vec<_> = places
            .iter()
            .flat_map(|from| places.iter().map(move |to| (*from, *to)))
            .filter(|(from, to)| is_link(*from, *to))
            .collect();
        let longer_us = self.fault_prng.between(1, SLOW_LINK_US_MAX);
        let Some((from, to)) = self.fault_prng.pick(&links).copied() else { return };
        self.context.network.slow_down(from, to, longer_us);
        self.schedule_end(TemporaryFault::SlowLink(from, to, longer_us));
    }

    fn impair_disk(&mut self, node: u16, fault: Fault) {
        let slower_us = self.fault_prng.between(1, SLOW_DISK_US_MAX);
        let more = match fault {
            Fault::DiskFull => ActiveDiskFaults { full: 1, slower_us: 0 },
            _ => ActiveDiskFaults { full: 0, slower_us },
        };
        let active_faults = &mut self.context.disk(node).active_faults;
        active_faults.full += more.full;
        active_faults.slower_us += more.slower_us;
        self.schedule_end(TemporaryFault::Disk(node, more));
    }

    /// Makes a clock far off for a while, unless one of its chains already has such a clock.
    fn jump_clock(&mut self, node: u16) {
        let cluster = &self.context.cluster;
        let wrong_clocks_in = |chain| {
            let hosts_chain =
                |other: &&u16| cluster.hosted(**other).iter().any(|(hosted, _)| *hosted == chain);
            self.wrong_clocks.iter().filter(hosts_chain).count()
        };
        let bears =
            |chain| self.context.scenario.replicas_of(chain) > 2 && wrong_clocks_in(chain) == 0;
        let may = cluster.hosted(node).iter().all(|(chain, _)| bears(*chain))
            && !self.context.scenario.attacks.contains(&Attack::Clock);
        if cluster.spare() > 0 && may && self.wrong_clocks.insert(node) {
            let most_ms = self.context.scenario.profile.clock.jump_ms_max;
            let mut prng = self.fault_prng.fork_nth("clock", self.context.now_us);
            self.with_node(node, |node, _| node.clock.jump(most_ms, &mut prng));
            self.schedule_end(TemporaryFault::Clock(node));
        }
    }

    /// Ends a node and flips a bit in its checkpoint, log or archive, if its chains can do without
    /// the node. It must refuse to start from this data, unless the bit is in an outdated row.
    fn flip_bit(&mut self) {
        let may = |node: &u16| !self.damaged.contains(node) && self.can_spare(*node);
        let candidates: Vec<u16> = (0..self.context.cluster.node_count()).filter(may).collect();
        let Some(node) = self.fault_prng.pick(&candidates).copied() else { return };
        self.with_node(node, Node::end);
        let before = self.checkpoints(node);
        if let Some((chain, part)) = self.context.disk(node).flip_bit(&mut self.fault_prng) {
            let genesis = self.nodes[usize::from(node)].genesis(&self.context);
            let is_outdated = part == Part::Page
                && (before.get(&chain).zip(self.checkpoints(node).get(&chain)))
                    .is_some_and(|(before, after)| has_same_state(genesis, before, after));
            let what = if is_outdated { "a bit flips in an outdated row" } else { part_name(part) };
            self.context.note(Place::Node(node), chain.get(), what, [0, 0]);
            if !is_outdated {
                self.damaged.insert(node);
                self.context.checks.damage(node, chain);
            }
        }
        let delay_us = self.fault_prng.below(LASTS_US_MAX);
        self.context.after(delay_us, Event::Start { node });
    }

    /// Those that a start of the node would find.
    fn checkpoints(&self, node: u16) -> BTreeMap<ChainId, Checkpoint> {
        let disk = &self.context.disks[usize::from(node)];
        let of =
            |(chain, _): &(ChainId, u16)| Some((*chain, disk.restored(*chain).ok()?.checkpoint?));
        self.context.cluster.hosted(node).iter().filter_map(of).collect()
    }

    /// Replaces the disk of a node whose chains can do without its data.
    fn lose_disk(&mut self) {
        let may = |node: &u16| self.can_spare(*node);
        let candidates: Vec<u16> = (0..self.context.cluster.node_count()).filter(may).collect();
        if let Some(node) = self.fault_prng.pick(&candidates).copied() {
            self.replace_disk(node);
        }
    }

    fn replace_disk(&mut self, number: u16) {
        let delay_us = self.fault_prng.between(DISK_REPLACED_US_MIN, DISK_REPLACED_US_MAX);
        let installed_at_us = self.context.now_us + delay_us;
        self.damaged.remove(&number);
        self.context.checks.replaced(number);
        self.with_node(number, |node, context| {
            node.end(context);
            node.is_dead = false;
            let chains: Vec<_> =
                context.cluster.hosted(number).iter().map(|(chain, _)| *chain).collect();
            context.disk(number).replace(chains, installed_at_us);
            context.note(Place::Node(number), 0, "a new disk", [0, 0]);
            context.after(delay_us, Event::Start { node: number });
        });
    }

    fn schedule_end(&mut self, temporary_fault: TemporaryFault) {
        let lasts_us = self.fault_prng.between(1_000, LASTS_US_MAX);
        self.context.after(lasts_us, Event::FaultEnds(temporary_fault));
    }

    fn random_node(&mut self) -> u16 {
        let nodes = 0..self.context.cluster.node_count();
        let nodes: Vec<_> = nodes.filter(|node| self.context.exists(*node)).collect();
        self.fault_prng.pick(&nodes).copied().unwrap_or(0)
    }
}

/// Whether any message is ever sent from one to the other.
const fn is_link(from: Place, to: Place) -> bool {
    match (from, to) {
        (Place::Node(from), Place::Node(to)) => from != to,
        (Place::Node(_), Place::Relay(_) | Place::Router(_))
        | (Place::Relay(_), Place::Node(_))
        | (Place::Router(_), Place::Node(_) | Place::Client(_))
        | (Place::Client(_), Place::Router(_)) => true,
        _ => false,
    }
}

const fn part_name(part: Part) -> &'static str {
    match part {
        Part::Page => "a bit flips in a page",
        Part::Checkpoint => "a bit flips in a checkpoint",
        Part::Entry => "a bit flips in a log entry",
        Part::Record => "a bit flips in a log record",
        Part::Certified => "a bit flips in a certified header",
    }
}

const fn name(fault: Fault) -> &'static str {
    match fault {
        Fault::Partition => "fault: partition",
        Fault::OneWay => "fault: one-way cut",
        Fault::SlowLink => "fault: slow link",
        Fault::BrokenLink => "fault: broken link",
        Fault::Crash => "fault: crash",
        Fault::PowerCut => "fault: power cut",
        Fault::Stop => "fault: orderly stop",
        Fault::Pause => "fault: pause",
        Fault::ClockJump => "fault: clock jumps",
        Fault::DiskFull => "fault: disk full",
        Fault::SlowDisk => "fault: slow disk",
        Fault::BitFlip => "fault: bit flips",
        Fault::DiskLost => "fault: disk lost",
        Fault::RelayRestart => "fault: relay restarts",
        Fault::RouterRestart => "fault: router restarts",
        Fault::SpaceWanted => "fault: log wants space",
        Fault::Drain => "fault: drain begins or ends",
    }
}
