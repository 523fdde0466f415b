//! Runs raft through its asynchronous interface.
//!
//! Guarantees to the caller:
//! - A leader's messages come out at once, while its own write is still under way. A follower's or
//!   candidate's messages come out only when all writes before them are durable.
//! - Writes come out in order. A write that follows an installed snapshot waits until the
//!   checkpoint of that snapshot is durable. So a crash between the two never leaves a log that
//!   begins after a gap.
//! - Followers learn of a commit with the next append or heartbeat. A separate message for every
//!   commit, with its answer, would double the number of messages. [`Engine::broadcast_commit`]
//!   sends the commit at once.
//! - The caller carries out all of a [`Work`] and reports its entries as applied. The next call of
//!   [`Engine::poll`] then continues from there.
//!
//! raft 0.7.0 draws election timeouts from a random number generator of the thread. This module
//! replaces each draw by a computed timeout ([`super::election`]) before the next tick reads it. So
//! one seed reproduces the run of a whole cluster.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use bytes::Bytes;
use raft::{Config, RawNode, ReadOnlyOption, Ready, StateRole, Storage};
use slog::{Discard, Logger, o};
use tributary_types::ChainId;

use super::codec::to_log_entry;
use super::compaction::SilentTicks;
use super::disk_recovery::DiskRecovery;
use super::handover::Offers;
use super::leader_commit::{self, LeaderCommit, Progress};
use super::log::{MemoryLog, committed};
use super::messages::add_outgoing;
use super::sent_snapshots::SentSnapshots;
use super::unpersisted::{Step, Unpersisted};
use super::voters::SWITCH_ENTRY;
use crate::config::ReplicaConfig;
use crate::engine::{LogPosition, Outgoing, Role, Work};
use crate::store::{HardState, LogEntry, LogWrite};

/// Bytes of entries in one append message; a single entry may be larger.
const APPEND_BYTES_MAX: u64 = 1 << 20;
/// Append messages to one follower that are not answered yet.
const APPENDS_IN_FLIGHT_MAX: usize = 64;

#[derive(Debug, Clone, Copy)]
pub(super) struct EngineConfig {
    pub(super) chain: ChainId,
    pub(super) validator: u16,
    pub(super) election_ticks: u32,
    pub(super) heartbeat_ticks: u32,
    pub(super) snapshot_install_ticks_max: u32,
    pub(super) log_snapshot_bytes: usize,
    pub(super) work_bytes_max: u64,
    /// Raft index up to which the restored state has executed the log.
    pub(super) applied: u64,
}

impl EngineConfig {
    /// For a replica whose restored state has executed the log up to `applied`.
    pub(super) fn of(config: &ReplicaConfig, applied: u64) -> Self {
        Self {
            chain: config.chain,
            validator: config.validator,
            election_ticks: config.election_ticks,
            heartbeat_ticks: config.heartbeat_ticks,
            snapshot_install_ticks_max: config.limits.snapshot_install_ticks_max,
            log_snapshot_bytes: config.limits.log_snapshot_bytes,
            work_bytes_max: config.limits.work_bytes_max,
            applied,
        }
    }
}

/// See the module head.
pub(crate) struct Engine {
    pub(super) raw: RawNode<MemoryLog>,
    pub(super) config: EngineConfig,
    pub(super) unpersisted: Unpersisted,
    /// The term whose leader's process has ended, as the network reported.
    pub(super) ended_leader_term: Option<u64>,
    /// Whether this node lets the others stand for election first, because it could not execute.
    pub(super) stands_aside: bool,
    pub(super) leader_commit: LeaderCommit,
    pub(super) progress: Progress,
    role: Role,
    released: Vec<Outgoing>,
    saved_hard_state: HardState,
    pub(super) sent_snapshots: SentSnapshots,
    pub(super) silent_ticks: SilentTicks,
    /// Raft ids of the followers that get a streamed snapshot, or catch up after one.
    pub(super) streamed_to: BTreeSet<u64>,
    pub(super) offers: Offers,
    /// Set until this node has recovered what it had promised before its disk was lost.
    pub(super) disk_recovery: Option<DiskRecovery>,
}

impl Engine {
    /// A node on a restored log.
    ///
    /// # Errors
    /// raft rejects the configuration.
    pub(super) fn new(
        config: EngineConfig,
        hard_state: HardState,
        log: MemoryLog,
        recovering_lost_disk: bool,
    ) -> Result<Self, raft::Error> {
        let alone = log.voters() == [raft_id(config.validator)];
        let election_ticks = config.election_ticks as usize;
        let raft_config = Config {
            id: raft_id(config.validator),
            election_tick: election_ticks,
            min_election_tick: election_ticks,
            max_election_tick: 2 * election_ticks,
            heartbeat_tick: config.heartbeat_ticks as usize,
            applied: config.applied,
            max_size_per_msg: APPEND_BYTES_MAX,
            max_inflight_msgs: APPENDS_IN_FLIGHT_MAX,
            max_committed_size_per_ready: config.work_bytes_max,
            check_quorum: true,
            pre_vote: true,
            // Not `LeaseBased`: in raft 0.7.0, a delayed transfer of leadership elects a new leader
            // while the old one still has its lease (tikv/raft-rs#234).
            read_only_option: ReadOnlyOption::Safe,
            skip_bcast_commit: true,
            ..Config::default()
        };
        let raw = RawNode::new(&raft_config, log, &Logger::root(Discard, o!()))?;
        let mut engine = Self {
            raw,
            config,
            unpersisted: Unpersisted::default(),
            ended_leader_term: None,
            stands_aside: false,
            leader_commit: LeaderCommit::default(),
            progress: Progress::default(),
            role: Role::default(),
            released: Vec::new(),
            saved_hard_state: hard_state,
            sent_snapshots: SentSnapshots::default(),
            silent_ticks: SilentTicks::default(),
            streamed_to: BTreeSet::new(),
            offers: Offers::default(),
            disk_recovery: recovering_lost_disk.then(DiskRecovery::default),
        };
        if alone {
            engine.raw.campaign()?;
        }
        engine.pin_election_timeout();
        Ok(engine)
    }

    /// Appends an entry and returns its position. `None` if this node does not lead, or is handing
    /// over leadership.
    pub fn propose(&mut self, data: Vec<u8>) -> Option<LogPosition> {
        if self.raw.raft.state != StateRole::Leader {
            return None;
        }
        let index = self.raw.raft.raft_log.last_index() + 1;
        self.raw.propose(Vec::new(), data).ok()?;
        Some(LogPosition { index, term: self.raw.raft.term })
    }

    /// Starts a read barrier. Call it only if [`Engine::may_read`]: otherwise raft drops the read.
    pub fn read_index(&mut self, context: u64) {
        self.raw.read_index(context.to_le_bytes().to_vec());
    }

    /// Whether this node leads and has committed an entry of its term. Before that, raft 0.7.0
    /// drops reads silently.
    pub fn may_read(&self) -> bool {
        self.role.leads && self.raw.raft.commit_to_current_term()
    }

    /// All writes up to `number` are durable.
    pub fn persisted(&mut self, number: u64) {
        self.unpersisted.persisted(number);
    }

    /// Takes the messages that waited only for writes to become durable. All others come with the
    /// next [`Work`].
    pub fn take_released(&mut self) -> Vec<Outgoing> {
        if !self.unpersisted.is_installing() {
            self.release_durable();
        }
        std::mem::take(&mut self.released)
    }

    /// All entries up to `index` are executed.
    pub fn applied(&mut self, index: u64) {
        self.raw.advance_apply_to(index);
        self.raw.mut_store().set_applied(index);
    }

    /// Messages to this peer are being lost.
    pub fn unreachable(&mut self, peer: u16) {
        self.raw.report_unreachable(raft_id(peer));
    }

    pub fn role(&self) -> Role {
        self.role
    }

    pub fn commit(&self) -> u64 {
        self.raw.raft.raft_log.committed
    }

    /// The last entry that was reported with [`Engine::applied`].
    pub fn last_applied(&self) -> LogPosition {
        self.log().applied()
    }

    /// Bytes of the entries that are not executed, committed or not.
    pub fn unapplied_bytes(&self) -> usize {
        self.log().unapplied_bytes()
    }

    pub fn first_index(&self) -> u64 {
        self.log().first_index()
    }

    pub fn last_index(&self) -> u64 {
        self.log().last_index()
    }

    /// The index up to which a validator has confirmed the log, as far as this leader knows.
    pub fn confirmed_by(&self, validator: u16) -> Option<u64> {
        self.raw.raft.prs().get(raft_id(validator)).map(|progress| progress.matched)
    }

    pub(super) fn log(&self) -> &MemoryLog {
        self.raw.store()
    }

    /// The next piece of work; `None` until there is another input.
    pub fn poll(&mut self) -> Option<Work> {
        loop {
            self.release_durable();
            let mut work = Work { role: self.changed_role(), ..Work::default() };
            work.messages = std::mem::take(&mut self.released);
            let has_ready = self.raw.has_ready();
            if has_ready {
                self.take_ready(&mut work);
            }
            work.writes = self.unpersisted.issue();
            if !work.is_empty() {
                return Some(work);
            }
            if !has_ready {
                return None;
            }
        }
    }

    fn changed_role(&mut self) -> Option<Role> {
        let raft = &self.raw.raft;
        let leader = validator_of(raft.leader_id);
        let leads = raft.state == StateRole::Leader;
        let role = Role { term: raft.term, leader, leads };
        (role != self.role).then(|| {
            self.role = role;
            self.offers.forget_followers();
            self.sent_snapshots.requested.clear();
            role
        })
    }

    fn take_ready(&mut self, work: &mut Work) {
        let mut ready = self.raw.ready();
        let mut messages = ready.take_messages();
        leader_commit::add_commit(&mut messages, self.commit());
        add_outgoing(&mut work.messages, messages, &self.offers);
        let write = self.stage_write(&mut ready, work);
        work.committed = ready.take_committed_entries().into_iter().map(committed).collect();
        work.reads = ready.take_read_states().into_iter().filter_map(read_state).collect();
        self.unpersisted.push(Step {
            number: ready.number(),
            write,
            installs: work.install.map(|position| position.index),
            messages: ready.take_persisted_messages(),
        });
        self.raw.advance_append_async(ready);
    }

    /// Puts a step's snapshot, entries and hard state into the log in memory, and returns the same
    /// for the disk. A step that only advances the commit index writes nothing: the next write
    /// carries it. The exception is the commit of a change of the validators.
    fn stage_write(&mut self, ready: &mut Ready, work: &mut Work) -> Option<LogWrite> {
        let mut write = LogWrite { chain: self.config.chain, ..LogWrite::default() };
        // After a restart without this commit, an election would need a quorum of the former validators.
        let switches = ready.committed_entries().iter().any(|it| it.entry_type == SWITCH_ENTRY);
        let must_write = ready.must_sync() || switches;
        let store = self.raw.mut_store();
        let metadata = ready.snapshot().get_metadata();
        if metadata.index > 0 {
            let base = LogPosition { index: metadata.index, term: metadata.term };
            write.entries.extend(replace_tail(store.first_index()..=store.last_index(), base));
            write.compact_to = Some(base.index);
            store.reset(base);
            work.install = Some(base);
        }
        let entries = ready.take_entries();
        write.entries.extend(entries.iter().map(to_log_entry));
        store.append(&entries);
        if let Some(hard_state) = ready.hs() {
            store.set_hard_state(hard_state.clone());
        }
        if !must_write {
            return None;
        }
        if let Ok(state) = store.initial_state() {
            let hard_state = hard_state_of(&state.hard_state);
            if hard_state != self.saved_hard_state {
                self.saved_hard_state = hard_state;
                write.hard_state = Some(hard_state);
            }
        }
        Some(write)
    }

    fn release_durable(&mut self) {
        while let Some(step) = self.unpersisted.take_durable() {
            self.raw.on_persist_ready(step.number);
            if let Some(index) = step.installed {
                self.applied(index);
            }
            add_outgoing(&mut self.released, step.messages, &self.offers);
        }
    }
}

/// The raft id of a validator. Ids begin at 1 because raft reserves 0.
pub(super) fn raft_id(validator: u16) -> u64 {
    u64::from(validator) + 1
}

/// The validator with this raft id. `None` for 0, which stands for no node.
pub(super) fn validator_of(id: u64) -> Option<u16> {
    u16::try_from(id.checked_sub(1)?).ok()
}

/// If the log reaches the snapshot's entry, returns an entry to write in its place. Writing it
/// deletes all entries after it, which may contradict the snapshot. The same write then drops it
/// too.
pub(super) fn replace_tail(log: RangeInclusive<u64>, base: LogPosition) -> Option<LogEntry> {
    let LogPosition { index, term } = base;
    log.contains(&index).then(|| LogEntry { index, term, kind: 0, data: Bytes::new() })
}

fn hard_state_of(state: &raft::eraftpb::HardState) -> HardState {
    HardState { term: state.term, vote: state.vote, commit: state.commit }
}

fn read_state(state: raft::ReadState) -> Option<(u64, u64)> {
    let context: [u8; 8] = state.request_ctx.try_into().ok()?;
    Some((u64::from_le_bytes(context), state.index))
}
