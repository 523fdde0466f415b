//! The simulated world and its event loop.

use std::collections::BTreeSet;

use tributary_replica::CertifiedHeader;

use crate::check::{ClusterView, Violation, unanswered, under_way, unfinished};
use crate::client::Client;
use crate::confirmed_reads::{ConfirmedReader, READER};
use crate::context::Context;
use crate::node::Node;
use crate::readers::Readers;
use crate::relay::Relay;
use crate::router::Router;
use crate::runtime::event::Event;
use crate::runtime::prng::Prng;
use crate::runtime::trace::Place;
use crate::scenario::Scenario;
use crate::validators::Roster;

/// Virtual time within which the cluster must recover after the faults.
pub const HEAL_US_MAX: u64 = 60_000_000;
/// Virtual time after the faults from which the operator helps a chain that stands.
const OPERATOR_WAITS_US: u64 = 15_000_000;
/// Interval of the check of all queues and logs against their limits.
const INSPECT_US: u64 = 500_000;
/// After the recovery of a run with BFT, its last requests get the first span. The second must be idle.
const IDLE_US: [u64; 2] = [1_000_000, 4_000_000];
/// How long a run goes on after a fork, for its certificates.
const FORK_US: u64 = 2_000_000;
/// Most events that may be scheduled.
const SCHEDULED_MAX: usize = 1 << 18;
/// Most writes that may wait for one disk.
const UNSYNCED_MAX: usize = 4_096;

pub struct World {
    pub(crate) context: Context,
    pub(crate) nodes: Vec<Node>,
    pub(crate) routers: Vec<Router>,
    pub(crate) relays: Vec<Relay>,
    pub(crate) clients: Vec<Client>,
    readers: Readers,
    confirmed_reader: ConfirmedReader,
    pub(crate) fault_prng: Prng,
    /// The random numbers of epochs.
    pub(crate) nonces: Prng,
    /// Nodes whose clock is far off, or was until recently.
    pub(crate) wrong_clocks: BTreeSet<u16>,
    /// Nodes whose stored data has a flipped bit. They come back only with a new disk.
    pub(crate) damaged: BTreeSet<u16>,
    /// When the cluster had recovered.
    healed_at_us: Option<u64>,
}

impl World {
    /// A world in which no process runs yet.
    pub fn new(scenario: Scenario, prints: bool) -> Result<Self, String> {
        let fault_prng = Prng::new(scenario.seed).fork("strikes");
        let readers = Readers::new(scenario.seed);
        let mut context = Context::new(scenario, prints)?;
        let nodes =
            (0..context.cluster.node_count()).map(|number| Node::new(number, &context)).collect();
        let relays =
            (0..context.scenario.relays).map(|number| Relay::new(number, &mut context)).collect();
        let clients =
            (0..context.scenario.clients).map(|number| Client::new(number, &mut context)).collect();
        let routers =
            (0..context.scenario.routers).map(|number| Router::new(number, &mut context)).collect();
        let mut world = Self {
            context,
            nodes,
            routers,
            relays,
            clients,
            readers,
            confirmed_reader: ConfirmedReader::default(),
            fault_prng,
            nonces: Prng::new(0),
            wrong_clocks: BTreeSet::new(),
            damaged: BTreeSet::new(),
            healed_at_us: None,
        };
        world.install_old_programs();
        for node in 0..world.context.cluster.node_count() {
            world.context.after(u64::from(node) * 7_000, Event::Start { node });
        }
        world.context.after(INSPECT_US, Event::Inspect);
        Ok(world)
    }

    #[must_use]
    pub const fn context(&self) -> &Context {
        &self.context
    }

    /// The status of every replica, one line each.
    #[must_use]
    pub fn describe(&self) -> Vec<String> {
        let rosters = self.context.rosters.iter().filter(|(_, it)| it.now.revision > 0);
        let members = |(chain, Roster { now, .. }): (_, &Roster)| {
            format!(
                "chain {chain} has {:?}, decided {}, {:?}",
                now.numbers, now.is_decided, now.change
            )
        };
        let mut lines: Vec<_> = rosters.map(members).collect();
        let count = self.context.scenario.byzantine;
        lines.extend(
            self.context.plans.iter().map(|(chain, it)| {
                format!("chain {chain} has {count} Byzantine validators: {it:?}")
            }),
        );
        for node in self.nodes.iter().filter(|node| self.context.exists(node.number)) {
            if !node.runs() {
                lines.push(format!("{} does not run, dead {}", node.place(), node.is_dead));
            }
            for (chain, hosted) in &node.hosted {
                let (status, leads) = (hosted.replica.status(), hosted.replica.is_leader());
                let bft =
                    hosted.replica.bft_status().map(|it| format!(" {it:?}")).unwrap_or_default();
                lines.push(format!("{} chain {chain} leads {leads} {status:?}{bft}", node.place()));
            }
        }
        lines
    }

    /// Virtual time from the end of the faults until the cluster had recovered.
    #[must_use]
    pub fn healing_us(&self) -> Option<u64> {
        let faulty_us = self.context.scenario.faulty_ms * 1_000;
        self.healed_at_us.map(|at| at - faulty_us)
    }

    /// Runs with faults, then without, until the cluster has recovered. Returns the first
    /// violation.
    pub fn run(&mut self) -> Result<(), Violation> {
        let faulty_us = self.context.scenario.faulty_ms * 1_000;
        self.run_to_first_fault()?;
        if let Some(at_ms) = self.context.scenario.backup_at_ms {
            self.run_through_restore(at_ms * 1_000)?;
        }
        self.run_until(faulty_us)?;
        self.heal();
        self.run_until(faulty_us + HEAL_US_MAX)?;
        if self.healed_at_us.is_none() {
            let left = self.unfinished().unwrap_or_else(|| "recovered too late".to_owned());
            self.context.checks.violate("liveness", left);
        }
        let honest =
            self.nodes.iter().filter(|it| !self.context.cluster.is_byzantine_node(it.number));
        let hosted = honest.flat_map(|node| node.hosted.values());
        self.context.checks.finish(hosted.map(|hosted| hosted.replica.ledger()));
        self.verdict()?;
        self.context.check_purposes()?;
        if self.context.scenario.has_bft() { self.run_idle() } else { Ok(()) }
    }

    fn run_idle(&mut self) -> Result<(), Violation> {
        self.context.plans.clear();
        self.end_twins(|_, _| true);
        self.run_to_recovered_disks()?;
        for span_us in IDLE_US {
            let end_us = self.context.now_us + span_us;
            while self.step(end_us) {
                self.verdict()?;
            }
            self.context.checks.becomes_idle();
        }
        Ok(())
    }

    /// A former liar may still recover from a lost disk, for which it needs blocks.
    fn run_to_recovered_disks(&mut self) -> Result<(), Violation> {
        let end_us = self.context.now_us + HEAL_US_MAX;
        while let Some(node) = self.recovering_node() {
            if !self.step(end_us) {
                let text = format!("node {node} lost its disk and is not back");
                self.context.checks.violate("liveness", text);
            }
            self.verdict()?;
        }
        Ok(())
    }

    fn recovering_node(&self) -> Option<u16> {
        let mut disks = (0..).zip(&self.context.disks);
        disks.find(|(node, disk)| disk.is_recovering() && self.context.exists(*node)).map(|it| it.0)
    }

    /// Goes on after a violation. Returns two headers of one height that replicas hold as certified.
    pub fn run_to_conflicting_certificates(&mut self) -> Option<[CertifiedHeader; 2]> {
        let end_us = self.context.now_us + FORK_US;
        while self.context.checks.conflicting_certificates().is_none() && self.step(end_us) {}
        self.context.checks.conflicting_certificates().cloned()
    }

    pub(crate) fn run_to_first_fault(&mut self) -> Result<(), Violation> {
        self.run_until(self.context.scenario.quiet_ms * 1_000)?;
        self.schedule_faults();
        Ok(())
    }

    pub(crate) fn run_until(&mut self, end_us: u64) -> Result<(), Violation> {
        while self.healed_at_us.is_none() && self.step(end_us) {
            self.verdict()?;
        }
        if self.healed_at_us.is_none() {
            self.context.now_us = self.context.now_us.max(end_us);
        }
        Ok(())
    }

    /// Handles the next event. Returns false if there is none up to that time.
    fn step(&mut self, end_us: u64) -> bool {
        let next = self.context.schedule.next_at_us().filter(|at_us| *at_us <= end_us);
        let Some((at_us, event)) = next.and_then(|_| self.context.schedule.pop()) else {
            return false;
        };
        self.context.now_us = at_us;
        let (kind, number) = event.mark();
        self.context.trace.event(at_us, kind, number);
        self.handle(event);
        true
    }

    /// Makes the machines that the operator has put into the topology.
    pub(crate) fn add_new_nodes(&mut self) {
        for number in (0..self.context.cluster.node_count()).skip(self.nodes.len()) {
            self.nodes.push(Node::new(number, &self.context));
        }
    }

    fn verdict(&self) -> Result<(), Violation> {
        self.context.checks.violation().map_or(Ok(()), |violation| Err(violation.clone()))
    }

    fn handle(&mut self, event: Event) {
        // A paused process handles the event when it resumes.
        let Some((node, life)) = event.process() else { return self.handle_outside(event) };
        let Some(node) = self.nodes.get_mut(usize::from(node)) else { return };
        if !node.runs() || life.is_some_and(|life| life != node.life) {
            return;
        }
        let context = &mut self.context;
        if node.paused_until_us > context.now_us {
            return context.schedule.push(node.paused_until_us, event);
        }
        match event {
            Event::Wake { chain, .. } => node.wake(chain, context),
            Event::Peer { chain, from, bytes, garbled, .. } => {
                node.peer(chain, from, &bytes, garbled, context);
            }
            Event::PeerEnded { chain, peer, .. } => {
                node.input(chain, context, |hosted, _| hosted.replica.handle_peer_ended(peer));
            }
            Event::SnapshotSent { chain, to, succeeded, .. } => {
                node.snapshot_sent(chain, to, succeeded, context);
            }
            Event::Signed { chain, message, .. } => node.signed(chain, message, context),
            Event::SnapshotPart { chain, .. } => node.snapshot_part(chain, context),
            Event::Synced { count, .. } => node.synced(count, context),
            Event::Sealed { chain, job, .. } => node.do_sealed_job(chain, job, context),
            Event::Saved { .. } => node.saved(context),
            Event::Call { from, call, chain, ask, .. } => {
                let number = node.number;
                self.call_node(number, chain, (from, call), ask);
            }
            Event::SaveBeforeStop { .. } => node.save_before_stop(context),
            _ => {}
        }
    }

    /// Handles events that do not belong to a running node process.
    fn handle_outside(&mut self, event: Event) {
        let context = &mut self.context;
        if let Some(broken) = &mut context.broken_link {
            broken.progress.arrived(&event);
        }
        match event {
            Event::Start { node } => self.with_node(node, Node::start),
            Event::End { node, life } => self.with_node(node, |node, context| {
                if node.life == life {
                    node.crash(context);
                }
            }),
            Event::SwitchOff { chain, validator } => self.switch_off(chain, validator),
            Event::Fault(index) => self.inject_fault(index),
            Event::FaultEnds(temporary_fault) => self.end_fault(temporary_fault),
            Event::Inspect if self.healed_at_us.is_none() => self.inspect(),
            Event::Plan { chain } => self.change_plan(chain),
            Event::DrainEnds { chain } => self.drain_honest(chain, false),
            Event::Answer { to: READER, call, answer } => {
                self.confirmed_reader.answer(call, answer, context)
            }
            Event::LinkTick => self.tick_links(),
            Event::Answer { to: Place::Relay(relay), call, answer } => {
                if let Some(relay) = self.relays.get_mut(usize::from(relay)) {
                    relay.answer(call, &answer, context);
                }
            }
            Event::Answer { to: Place::Router(router), call, answer } => {
                if let Some(router) = self.routers.get_mut(usize::from(router)) {
                    router.answer(call, answer, context);
                }
            }
            Event::Submit { router, client, orders } => {
                if let Some(router) = self.routers.get_mut(usize::from(router)) {
                    router.submit(client, &orders, context);
                }
            }
            Event::RouterDue { router, life, task, attempt } => {
                if let Some(router) = self.routers.get_mut(usize::from(router)) {
                    router.due(life, task, attempt, context);
                }
            }
            Event::RelayDue { relay, life, channel, step } => {
                if let Some(relay) = self.relays.get_mut(usize::from(relay)) {
                    relay.due(life, channel, step, context);
                }
            }
            Event::Outcomes { client, outcomes } => {
                if let Some(client) = self.clients.get_mut(usize::from(client)) {
                    client.outcomes(&outcomes, context);
                }
            }
            Event::ClientDue { client } => {
                if let Some(client) = self.clients.get_mut(usize::from(client)) {
                    client.due(context);
                }
            }
            _ => {}
        }
    }

    pub(crate) fn with_node(&mut self, number: u16, act: impl FnOnce(&mut Node, &mut Context)) {
        self.add_new_nodes();
        if let Some(node) = self.nodes.get_mut(usize::from(number)) {
            act(node, &mut self.context);
        }
    }

    /// Checks all limits, one request of a reader, and whether the cluster has recovered.
    fn inspect(&mut self) {
        for node in &self.nodes {
            for hosted in node.hosted.values() {
                self.context.checks.inspect(node.number, &hosted.replica);
            }
            let unsynced = self.context.disk(node.number).unsynced();
            self.context.checks.inspect_queues("unsynced writes", unsynced, UNSYNCED_MAX);
        }
        self.upgrade_due_programs();
        self.offer_epochs();
        self.context.check_backup_if_due();
        let now = self.context.true_time();
        self.context.checks.inspect_waiting_work(self.context.now_us, now);
        self.context.release_overdue_strikes();
        let turn = self.context.now_us / INSPECT_US;
        let reads =
            self.context.healing || turn.is_multiple_of(self.context.scenario.reads_rarer());
        if reads {
            self.confirmed_reader.tick(&mut self.context);
            self.readers.act(&self.nodes, &mut self.context);
        }
        let scheduled = self.context.schedule.len();
        self.context.checks.inspect_queues("scheduled events", scheduled, SCHEDULED_MAX);
        if self.context.healing && self.unfinished().is_none() {
            self.healed_at_us = Some(self.context.now_us);
        }
        if self.context.now_us > self.context.scenario.faulty_ms * 1_000 + OPERATOR_WAITS_US {
            self.allow_unproved_snapshots();
        }
        // Empty blocks are a second apart, so overlapping rounds of reads might never all be answered at once.
        let is_idle = |view| under_way(&view).or_else(|| unanswered(&view)).is_none();
        if reads && (!self.context.healing || is_idle(self.cluster_view())) {
            for node in &mut self.nodes {
                node.read_idle_chains(&mut self.context);
            }
        }
        self.context.after(INSPECT_US, Event::Inspect);
    }

    fn unfinished(&self) -> Option<String> {
        let unread = self.confirmed_reader.awaited(&self.context).pop();
        unfinished(&self.cluster_view())
            .or_else(|| Some(format!("chain {} confirms no read", unread?)))
    }

    fn cluster_view(&self) -> ClusterView<'_> {
        let Self { nodes, clients, context, .. } = self;
        ClusterView { nodes, clients, context }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::profile::Profile;
    use crate::node::hosted::{Caller, Purpose};
    use crate::scenario::{Engine, Overrides};

    #[test]
    fn after_the_faults_an_open_read_prevents_both_recovery_and_further_reads() {
        let given = Overrides {
            engine: Engine::Bft,
            chains: Some(2),
            replicas: Some(4),
            growth: Some(false),
            profile: Some(Profile::none()),
            faulty_ms: Some(4_000),
            ..Overrides::default()
        };
        let mut world = World::new(Scenario::draw(1, &given), false).unwrap();
        world.run().unwrap();
        let open = |world: &World| -> usize {
            world.nodes.iter().flat_map(|it| it.hosted.values()).map(|it| it.waiting.len()).sum()
        };
        let (place, call) = (world.nodes[0].place(), world.context.next_call());
        let hosted = world.nodes[0].hosted.values_mut().next().unwrap();
        hosted.open(Caller { place, call, purpose: Purpose::Proof });
        let before = open(&world);
        world.healed_at_us = None;
        world.inspect();
        assert_eq!((open(&world), world.healed_at_us), (before, None));
        assert!(world.unfinished().unwrap().contains("has not answered"));
    }
}
