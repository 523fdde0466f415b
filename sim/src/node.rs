//! One node process: its replicas, log, archive, and restarts.
//!
//! A process may end at any moment, even between two effects of one step. Only its disk and clock
//! survive.

pub(crate) mod devices;
pub mod disk;
mod effects;
pub mod hosted;
mod peers;
mod programs;
mod receipts;
pub(crate) mod sealed;
mod serve;
pub(crate) mod snapshots;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use tributary_ledger::Genesis;
use tributary_replica::store::Checkpoint;
use tributary_replica::{LeadPolicy, Now, Replica, ReplicaConfig, Restored};
use tributary_types::ChainId;

use crate::context::Context;
use crate::faults::mistakes;
use crate::node::hosted::HostedReplica;
use crate::node::programs::Program;
use crate::runtime::clock::Clock;
use crate::runtime::event::Event;
use crate::runtime::prng::{Chance, Prng};
use crate::runtime::trace::Place;

/// A replica is told the time again when the last time is this old.
const CLOCK_AGE_US_MAX: u64 = 2_000;
const WRITES_PER_SYNC_MAX: usize = 256;
/// Longest time until a process that ended is started again.
const RESTART_US_MAX: u64 = 3_000_000;
/// An operator first tries to start the process with a mistake.
const STARTS_WRONGLY: Chance = Chance::percent(25);
/// After a received state was saved, the process is killed before its log follows. Applies only to
/// profiles with crashes.
const ENDS_AFTER_STATE: Chance = Chance::percent(20);
/// A peer is told that the process has ended.
const END_IS_TOLD: Chance = Chance::percent(50);
/// Longest delay of that notice, unless it is late. A late notice may come after the restart.
const END_TOLD_US_MAX: u64 = 150_000;
const END_TOLD_LATE: Chance = Chance::percent(20);
/// How long a stopping leader waits for another replica to take over.
const RESIGN_WAIT_US_MAX: u64 = 2_000_000;

pub struct Node {
    pub number: u16,
    /// Counts starts and ends. Events of an earlier life are dropped.
    pub life: u64,
    pub clock: Clock,
    /// The process makes no progress until then.
    pub paused_until_us: u64,
    /// Whether the node stays down. Only a new disk brings it back.
    pub is_dead: bool,
    /// The chains for which the operator has switched this setting on.
    pub accepts_unproved_snapshots: BTreeSet<ChainId>,
    /// Its replicas; empty while the process does not run.
    pub hosted: BTreeMap<ChainId, HostedReplica>,
    pub(crate) lead_policy: LeadPolicy,
    program: Program,
    began_us: u64,
    /// Number of writes in the current sync.
    pub(crate) syncing: usize,
    /// Checkpoints to be saved, oldest first, each with whether it replaces all pages.
    pub(crate) saving: VecDeque<(ChainId, Checkpoint, bool)>,
}

impl Node {
    #[must_use]
    pub fn new(number: u16, context: &Context) -> Self {
        let mut prng = Prng::new(context.scenario.seed).fork_nth("clock", u64::from(number));
        let faults = &context.scenario.profile.clock;
        let mut clock = Clock::new(context.scenario.start, faults, &mut prng);
        if let Some(chain) = context.cluster.added_chain_of(number) {
            let mut lag = Prng::new(context.scenario.seed).fork_nth("lag", chain.get().into());
            clock.set_back(lag.between(0, faults.lag_ms_max));
        }
        if context.healing {
            clock.repair();
        }
        Self {
            number,
            life: 0,
            clock,
            paused_until_us: 0,
            is_dead: false,
            accepts_unproved_snapshots: BTreeSet::new(),
            hosted: BTreeMap::new(),
            lead_policy: context.scenario.profile.lead_policy(),
            program: Program::NEWEST,
            began_us: 0,
            syncing: 0,
            saving: VecDeque::new(),
        }
    }

    #[must_use]
    pub const fn place(&self) -> Place {
        Place::Node(self.number)
    }

    #[must_use]
    pub fn runs(&self) -> bool {
        !self.hosted.is_empty()
    }

    /// Starts the process from its disk, unless it runs already.
    pub fn start(&mut self, context: &mut Context) {
        let installed_at_us = context.disk(self.number).installed_at_us;
        let is_installed = context.exists(self.number) && installed_at_us <= context.now_us;
        if self.runs() || self.is_dead || !is_installed {
            return;
        }
        self.life += 1;
        self.began_us = context.now_us;
        self.syncing = 0;
        self.saving.clear();
        context.note(self.place(), 0, "starts", [self.life, 0]);
        context.disk(self.number).open();
        for (chain, validator) in context.cluster.hosted(self.number).to_vec() {
            let mut config = context.cluster.replica_config(&context.scenario, chain, validator);
            config.known_rules = self.program.known_rules;
            config.accept_unproved_snapshots = self.accepts_unproved_snapshots.contains(&chain);
            let restored = context.disk(self.number).restored(chain);
            if let Ok(restored) = &restored {
                self.start_wrongly(config.clone(), restored, context);
                if restored.recovering_lost_disk && context.disk(self.number).last_index(chain) == 0
                {
                    context.checks.starts_empty(chain, validator);
                }
            }
            self.choose_key(&mut config, context);
            let replica = restored.map_err(|corrupt| corrupt.to_string()).and_then(|restored| {
                let replica = Replica::new(config, self.genesis(context), restored);
                replica.map_err(|error| error.to_string())
            });
            match replica {
                Ok(mut replica) => {
                    replica.handle_lead_policy(self.lead_policy);
                    replica.handle_key_state(true);
                    context.checks.started(self.number, chain);
                    self.hosted
                        .insert(chain, HostedReplica::new(self.number, chain, validator, replica));
                }
                Err(error) => {
                    self.hosted.clear();
                    self.is_dead = context.checks.refused_to_start(self.number, chain, &error);
                    context.note(self.place(), chain.get(), "refuses to start", [self.life, 0]);
                    return;
                }
            }
        }
        for chain in self.chains() {
            self.tell_time(chain, context);
            self.carry_out_and_wait(chain, context);
        }
    }

    /// A node of an added chain has a birth file too.
    pub(crate) fn genesis<'a>(&self, context: &'a Context) -> &'a Genesis {
        let is_added = context.cluster.added_chain_of(self.number).is_some();
        context.growth.birth.as_ref().filter(|_| is_added).unwrap_or(&context.cluster.genesis)
    }

    /// Sometimes an operator first starts the process with a mistake, which must be refused.
    fn start_wrongly(&self, mut config: ReplicaConfig, restored: &Restored, context: &mut Context) {
        let turn = u64::from(self.number) << 32 | self.life << 16 | u64::from(config.chain.get());
        let mut prng = Prng::new(context.scenario.seed).fork_nth("mistake", turn);
        if !prng.happens(STARTS_WRONGLY) {
            return;
        }
        let (chain, mut restored) = (config.chain, restored.clone());
        let identity = (config.validator, config.key.public());
        let genesis = self.genesis(context);
        let Some(mistake) = mistakes::at_start(&mut config, genesis, &mut restored, &mut prng)
        else {
            return;
        };
        // A stored state may not know a later validator yet, and forgets one that has left.
        let is_known = identity.0 < context.cluster.replicas()
            && context.rosters[&chain].now.is_member(identity.0);
        if !is_known && identity != (config.validator, config.key.public()) {
            return;
        }
        match Replica::new(config, genesis, restored) {
            Ok(_) => {
                let text = format!("node {} starts chain {chain} with {mistake}", self.number);
                context.checks.violate("restart", text);
            }
            Err(_) => context.note(self.place(), chain.get(), "started wrongly", [self.life, 0]),
        }
    }

    /// The process ends without warning and is started again later.
    pub fn crash(&mut self, context: &mut Context) {
        let delay_us = context.process_prng.between(1_000, RESTART_US_MAX);
        self.end(context);
        context.after(delay_us, Event::Start { node: self.number });
    }

    pub fn end(&mut self, context: &mut Context) {
        if !self.runs() {
            return;
        }
        context.note(self.place(), 0, "ends", [self.life, self.saving.len() as u64]);
        self.life += 1;
        self.hosted.clear();
        context.kept_snapshots.retain(|(node, _), _| *node != self.number);
        self.paused_until_us = 0;
        // The checkpoint may already have been replaced when the process ended.
        if let Some((chain, checkpoint, complete)) = self.saving.pop_front()
            && context.process_prng.below(2) == 0
        {
            context.disk(self.number).save(chain, &checkpoint, complete);
        }
        self.saving.clear();
        self.tell_peers(context);
        let Context { disks, process_prng, .. } = context;
        if let Some(disk) = disks.get_mut(usize::from(self.number)) {
            disk.crash(process_prng);
        }
    }

    /// The operating system tells some peers that the process has ended.
    fn tell_peers(&self, context: &mut Context) {
        for (chain, peer) in context.cluster.hosted(self.number).to_vec() {
            let placed = context.cluster.placed(chain).to_vec();
            for other in placed.into_iter().filter(|other| *other != peer) {
                if context.process_prng.happens(END_IS_TOLD) {
                    let is_late = context.process_prng.happens(END_TOLD_LATE);
                    let longest = if is_late { RESTART_US_MAX } else { END_TOLD_US_MAX };
                    let delay_us = context.process_prng.between(1_000, longest);
                    let node = context.cluster.home(chain, other);
                    context.after(delay_us, Event::PeerEnded { node, chain, peer });
                }
            }
        }
    }

    /// The process is asked to stop. Its leaders hand over, then it ends.
    pub fn stop(&mut self, context: &mut Context) {
        context.note(self.place(), 0, "stops", [self.life, 0]);
        for chain in self.chains() {
            self.input(chain, context, |hosted, _| hosted.replica.handle_resign());
        }
        let wait_us = context.process_prng.between(RESIGN_WAIT_US_MAX / 10, RESIGN_WAIT_US_MAX);
        let (node, life) = (self.number, self.life);
        context.after(wait_us / 2, Event::SaveBeforeStop { node, life });
        context.after(wait_us, Event::End { node, life });
    }

    /// Saves what was executed, after leaders have had time to hand over. The process ends at once
    /// if there is nothing to save, or no quorum to wait for.
    pub fn save_before_stop(&mut self, context: &mut Context) {
        for chain in self.chains() {
            self.input(chain, context, |hosted, _| hosted.replica.handle_checkpoint_wanted());
        }
        let is_done = |hosted: &HostedReplica| {
            hosted.replica.is_checkpointed() || !hosted.replica.can_reach_quorum()
        };
        if self.runs() && self.hosted.values().all(is_done) {
            self.crash(context);
        }
    }

    pub fn wake(&mut self, chain: ChainId, context: &mut Context) {
        let is_due =
            self.hosted.get(&chain).is_some_and(|hosted| hosted.wake_at_us <= context.now_us);
        if is_due {
            self.input(chain, context, |_, _| {});
        }
    }

    /// It lasts over restarts, and beyond the end of the faults.
    pub fn switch_drain(&mut self, context: &mut Context) {
        self.lead_policy.is_drained ^= true;
        let policy = self.lead_policy;
        for chain in self.chains() {
            self.input(chain, context, |hosted, _| hosted.replica.handle_lead_policy(policy));
        }
    }

    /// The files of the log take too much space.
    pub fn want_space(&mut self, context: &mut Context) {
        for chain in self.chains() {
            self.input(chain, context, |hosted, _| hosted.replica.handle_space_wanted());
        }
    }

    /// The current sync ends, or fails and ends the process.
    pub fn synced(&mut self, count: usize, context: &mut Context) {
        let done = self.sync(count, context);
        self.syncing = 0;
        self.sync_next(context);
        for (chain, number) in done {
            self.input(chain, context, |hosted, _| hosted.replica.handle_persisted(number));
        }
    }

    /// Makes the oldest writes durable and returns the chain and number of each. A failure ends the
    /// process.
    pub(crate) fn sync(&mut self, count: usize, context: &mut Context) -> Vec<(ChainId, u64)> {
        let fails = !context.healing
            && context.process_prng.happens(context.scenario.profile.disk.sync_fails);
        if fails || context.disk(self.number).active_faults.full > 0 {
            context.note(self.place(), 0, "log write fails", [count as u64, 0]);
            self.crash(context);
            return Vec::new();
        }
        context.disk(self.number).sync(count)
    }

    /// The archive has saved its oldest checkpoint, or fails and ends the process.
    pub fn saved(&mut self, context: &mut Context) {
        let fails = !context.healing
            && context.process_prng.happens(context.scenario.profile.disk.checkpoint_fails);
        if fails || context.disk(self.number).active_faults.full > 0 {
            context.note(self.place(), 0, "checkpoint fails", [0, 0]);
            self.crash(context);
            return;
        }
        let Some((chain, checkpoint, complete)) = self.saving.pop_front() else { return };
        context.note(
            self.place(),
            chain.get(),
            "checkpoint",
            [checkpoint.index, checkpoint.header.height.get()],
        );
        context.disk(self.number).save(chain, &checkpoint, complete);
        self.keep_if_wanted(chain, checkpoint.index, context);
        if let Some(hosted) = self.hosted.get(&chain) {
            context.checks.saved(self.number, chain, hosted.replica.status().log_last);
        }
        let may_end = context.scenario.profile.crash_between_effects != Chance::NEVER;
        if complete && may_end && !context.healing && context.process_prng.happens(ENDS_AFTER_STATE)
        {
            context.note(self.place(), chain.get(), "killed after a state was saved", [0, 0]);
            self.crash(context);
            return;
        }
        self.save_next(context);
        self.input(chain, context, |hosted, _| {
            hosted.replica.handle_checkpointed(checkpoint.index)
        });
    }

    /// Starts the next sync if writes wait and no sync is running.
    pub(crate) fn sync_next(&mut self, context: &mut Context) {
        let disk = context.disk(self.number);
        let (waiting, slower_us) = (disk.unsynced(), disk.active_faults.slower_us);
        if self.syncing > 0 || waiting == 0 {
            return;
        }
        self.syncing = waiting.min(WRITES_PER_SYNC_MAX);
        let disk_faults = context.scenario.profile.disk;
        let longest =
            if context.healing { disk_faults.sync_us_min * 4 } else { disk_faults.sync_us_max };
        let delay_us = slower_us + context.process_prng.between(disk_faults.sync_us_min, longest);
        let (node, life, count) = (self.number, self.life, self.syncing);
        context.after(delay_us, Event::Synced { node, life, count });
    }

    /// Starts to save the oldest pending checkpoint.
    pub(crate) fn save_next(&mut self, context: &mut Context) {
        if self.saving.is_empty() {
            return;
        }
        let longest = context.scenario.profile.disk.checkpoint_us_max;
        let delay_us = context.process_prng.between(longest / 10, longest);
        context.after(delay_us, Event::Saved { node: self.number, life: self.life });
    }

    /// The hosted chains, ascending.
    pub(crate) fn chains(&self) -> Vec<ChainId> {
        self.hosted.keys().copied().collect()
    }

    /// Tells the replica the time, gives it one input, and carries out its effects.
    pub(crate) fn input(
        &mut self,
        chain: ChainId,
        context: &mut Context,
        act: impl FnOnce(&mut HostedReplica, &mut Context),
    ) {
        self.tell_time(chain, context);
        let Some(hosted) = self.hosted.get_mut(&chain) else { return };
        act(hosted, context);
        self.carry_out_and_wait(chain, context);
    }

    fn tell_time(&mut self, chain: ChainId, context: &mut Context) {
        let now = self.clock.now(context.now_us, self.began_us);
        let Some(hosted) = self.hosted.get_mut(&chain) else { return };
        let is_fresh =
            hosted.told_at_us.is_some_and(|told| context.now_us < told + CLOCK_AGE_US_MAX);
        if !is_fresh {
            hosted.told_at_us = Some(context.now_us);
            // In every other second a leader has several small blocks in flight.
            let is_distant = (context.now_us / 1_000_000).is_multiple_of(2);
            hosted.replica.handle_round_trip(Duration::from_millis(if is_distant { 8 } else { 0 }));
            let placed = context.cluster.placed(chain).iter().copied();
            hosted.replica.handle_topology(placed, context.scenario.has_bft());
            hosted.replica.handle_tick(Now { wall: context.told_time(hosted, now.wall), ..now });
            hosted.answer_aligned_reads(context);
            // A lean run takes the effects of the tick and of the input together.
            if !context.scenario.is_sparse() {
                self.carry_out_effects(chain, context);
            }
        }
    }

    /// Carries out effects, then schedules the next wake-up.
    fn carry_out_and_wait(&mut self, chain: ChainId, context: &mut Context) {
        let resume_us = self.carry_out_effects(chain, context);
        let wall = self.clock.now(context.now_us, self.began_us).wall;
        let tick_us = context.scenario.tick_ms * 1_000;
        let (node, life) = (self.number, self.life);
        let Some(hosted) = self.hosted.get_mut(&chain) else { return };
        let due = hosted.replica.is_leader().then(|| hosted.replica.ledger().next_due()).flatten();
        let until_due = due.map(|due| (due.since_ms(wall) * 1_000).max(CLOCK_AGE_US_MAX));
        let idle_us = until_due.map_or(tick_us, |until_due| until_due.min(tick_us));
        let wait_us = resume_us.unwrap_or(idle_us);
        let wake_at_us = context.now_us + wait_us;
        if hosted.wake_at_us <= context.now_us || wake_at_us < hosted.wake_at_us {
            hosted.wake_at_us = wake_at_us;
            context.after(wait_us, Event::Wake { node, life, chain });
        }
    }
}
