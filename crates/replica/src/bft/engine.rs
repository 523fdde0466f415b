//! The engine's state, its work, and what it tells of itself.
//!
//! Guarantees to the caller:
//! - No signature of this validator leaves, or releases a block, before its journal is durable.
//! - Blocks come out in order. Each is durable on a quorum, with the locks that would decide it again.
//! - A block with requests may come out before its decision is on this replica's disk. So ask
//!   [`Engine::may_checkpoint`] before a checkpoint.

use std::collections::VecDeque;
use std::sync::Arc;

use tributary_chain::evidence::DoubleSignature;
use tributary_ledger::Ledger;
use tributary_types::{BlockHeight, SigningKey, TimeMs};

use super::blocks::Blocks;
use super::catch_up::CatchUp;
use super::committee::Committee;
use super::height::{Journal, OpenHeight};
use super::log::Log;
use super::message::{BftMessage, Status};
use super::peers::Peers;
use super::probes::Probes;
use super::tally::Tally;
use super::timers::Timing;
use crate::config::ReplicaConfig;
use crate::effect::Fatality;
use crate::engine::{Committed, LogPosition, Outgoing, Role, Tail, Work};
use crate::peer::PeerMessage;

/// See the module head.
pub(crate) struct Engine {
    pub(super) own: u16,
    /// `None` if only the host can sign.
    pub(super) key: Option<SigningKey>,
    pub(super) timing: Timing,
    /// That of the executed state.
    pub(super) committee: Arc<Committee>,
    pub(super) executed: BlockHeight,
    pub(super) log: Log,
    pub(super) blocks: Blocks,
    /// Raft's last blocks, if the restored state is from before the switch.
    pub(super) raft_blocks: Vec<Committed>,
    /// The height after the last decided one, unless it waits for execution or for the disk.
    pub(super) open: Option<OpenHeight>,
    /// What the log had of that height at the start, until it opens.
    pub(super) journal: Journal,
    /// Of the last decided heights, because a second signature may come late.
    pub(super) past: VecDeque<Tally>,
    pub(super) evidence: Vec<DoubleSignature>,
    pub(super) peers: Peers,
    pub(super) catch_up: CatchUp,
    pub(super) probes: Probes,
    /// So many further blocks come out only when they are durable, because a checkpoint waits.
    pub(super) blocks_for_checkpoint: u8,
    pub(super) is_status_due: bool,
    /// At the decided heights.
    pub(super) failed_rounds: u64,
    applied: LogPosition,
    outgoing: Vec<Outgoing>,
    role: Role,
    work_waits: bool,
    stands_aside: bool,
    ticks: u64,
}

impl Engine {
    /// An engine that knows of no block after the ledger's.
    pub(super) fn new(
        config: &ReplicaConfig,
        ledger: &Ledger,
        applied: LogPosition,
        log: Log,
        lost_disk: bool,
    ) -> Self {
        let (timing, executed) = (Timing::of(config), ledger.header().height);
        Self {
            own: config.validator,
            key: config.own_key(),
            timing,
            committee: Arc::new(Committee::of(ledger)),
            executed,
            log,
            blocks: Blocks::after(executed, applied.index),
            raft_blocks: Vec::new(),
            open: None,
            journal: Journal::default(),
            past: VecDeque::new(),
            evidence: Vec::new(),
            peers: Peers::new(config.validator, timing.silence),
            catch_up: CatchUp::default(),
            probes: Probes::new(lost_disk),
            blocks_for_checkpoint: 0,
            is_status_due: true,
            failed_rounds: 0,
            applied,
            outgoing: Vec::new(),
            role: Role::default(),
            work_waits: false,
            stands_aside: false,
            ticks: 0,
        }
    }

    pub fn tick(&mut self, wall: TimeMs) {
        self.ticks += 1;
        self.peers.tick(&self.committee);
        self.log.tick();
        if let Some(open) = &mut self.open {
            open.tick(self.work_waits, self.peers.ahead(open.tally.height).next().is_some());
        }
        if self.is_status_due || self.ticks.is_multiple_of(self.timing.status_interval()) {
            self.send_status();
        }
        self.repair();
        self.repeat_probes(wall);
    }

    /// The next piece of work; `None` until there is another input.
    pub fn poll(&mut self) -> Option<Work> {
        let mut work = Work::default();
        work.committed.extend(self.raft_blocks.drain(..).map(Ok));
        loop {
            self.vote();
            self.decide();
            work.committed.extend(std::iter::from_fn(|| self.blocks.release(&self.log)).map(Ok));
            if !self.open_next_height() {
                break;
            }
        }
        if let Some(failed) = self.open.take_if(|open| open.rules.failure().is_some()) {
            let failure = failed.rules.failure().map(|it| Fatality::Engine(it.to_owned()));
            work.committed.extend(failure.map(Err));
            // No height opens again.
            self.blocks.last_step = BlockHeight::new(u64::MAX);
        }
        work.reads.extend(self.take_passed_barrier());
        work.role = self.changed_role();
        work.messages = self.take_released();
        work.writes = self.log.take_writes();
        (!work.is_empty()).then_some(work)
    }

    /// All writes up to `number` are durable.
    pub fn persisted(&mut self, number: u64) {
        self.log.persisted(number);
    }

    /// Takes the messages that wait for nothing any more.
    pub fn take_released(&mut self) -> Vec<Outgoing> {
        while let Some(message) = self.log.take_released() {
            self.broadcast(&message);
        }
        std::mem::take(&mut self.outgoing)
    }

    /// All blocks up to `index` are executed, and have led to this state.
    pub fn applied(&mut self, index: u64, ledger: &Ledger) {
        (self.applied, self.executed) = (LogPosition { index, term: 0 }, ledger.header().height);
        if !self.committee.is_of(ledger) {
            self.committee = Arc::new(Committee::of(ledger));
        }
    }

    /// Whether the log has the decision of the last executed block. Otherwise a crash after the
    /// checkpoint would leave a replica that can neither prove that block nor vote on it.
    pub fn may_checkpoint(&mut self) -> bool {
        self.log.flush();
        let is_durable = self.log.is_durable(self.applied.index);
        self.blocks_for_checkpoint = if is_durable { 0 } else { u8::MAX };
        is_durable
    }

    /// A checkpoint at `index` is durable. Drops the blocks up to `through` except for a tail, which
    /// is longer if a validator may lack it.
    pub fn checkpointed(&mut self, index: u64, through: u64, tail: Tail) {
        self.log.checkpointed(index);
        let others = self.committee.validators.all().filter(|number| *number != self.own);
        let least = others.map(|it| self.peers.status(it).unwrap_or_default().decided).min();
        let tail_bytes = |height| match Some(height) > least {
            true => tail.lag_bytes,
            false => tail.bytes.min(tail.lag_bytes),
        };
        self.log.compact(self.blocks.compact(through, tail_bytes));
    }

    /// The process of this peer has ended or is stopping.
    pub fn peer_ended(&mut self, peer: u16) {
        if let Some(peer) = self.peers.get_mut(peer) {
            peer.has_ended = true;
        }
    }

    /// Whether the proposer owes a block. Its time runs only while it does.
    pub const fn set_work_waits(&mut self, waits: bool) {
        self.work_waits = waits;
    }

    /// Whether all should skip this validator's rounds. It still votes.
    pub const fn set_stands_aside(&mut self, aside: bool) {
        self.is_status_due |= aside != self.stands_aside;
        self.stands_aside = aside;
    }

    /// Verified double signatures: at most one for each validator and height.
    pub fn take_evidence(&mut self) -> Vec<DoubleSignature> {
        std::mem::take(&mut self.evidence)
    }

    pub const fn role(&self) -> Role {
        self.role
    }

    pub(super) fn hears_quorum(&self) -> bool {
        self.committee.count(|member| self.peers.is_heard(member)) >= self.committee.quorum()
    }

    pub fn round(&self) -> u32 {
        self.open.as_ref().map_or(0, OpenHeight::round)
    }

    pub fn failed_rounds(&self) -> u64 {
        self.failed_rounds + u64::from(self.round())
    }

    pub fn decided(&self) -> BlockHeight {
        self.blocks.decided()
    }

    /// The index of the last decided block.
    pub fn commit(&self) -> u64 {
        self.blocks.index_of(self.decided())
    }

    pub const fn last_applied(&self) -> LogPosition {
        self.applied
    }

    /// Bytes of the decided bodies that are not executed.
    pub fn unapplied_bytes(&self) -> usize {
        self.blocks.since(self.executed.next()).map(|block| block.decision.body.0.len()).sum()
    }

    pub const fn first_index(&self) -> u64 {
        self.log.first_index()
    }

    pub const fn last_index(&self) -> u64 {
        self.log.last_index()
    }

    /// Whether the executed state's committee is that of the height after the last decided one.
    pub(super) fn knows_committee(&self) -> bool {
        self.executed >= self.blocks.last_step
    }

    pub(super) fn can_propose(&self) -> bool {
        !self.stands_aside && self.probes.remembers() && !self.is_catching_up()
    }

    pub(super) fn send(&mut self, to: u16, message: BftMessage) {
        self.outgoing.push(Outgoing::Message { to, message: PeerMessage::Bft(message) });
    }

    pub(super) fn broadcast(&mut self, message: &BftMessage) {
        for to in self.committee.validators.all().filter(|to| *to != self.own) {
            self.outgoing
                .push(Outgoing::Message { to, message: PeerMessage::Bft(message.clone()) });
        }
    }

    fn send_status(&mut self) {
        self.is_status_due = false;
        self.broadcast(&BftMessage::Status(Status {
            decided: self.blocks.released,
            first_kept: self.blocks.first_kept(),
            round: self.round(),
            can_propose: self.can_propose(),
        }));
    }

    fn changed_role(&mut self) -> Option<Role> {
        let (proposer, term) = match self.knows_committee() {
            true => {
                (Some(self.committee.proposer(self.round())), self.committee.term(self.round()))
            }
            false => (self.role.leader, self.role.term),
        };
        let is_unfit = !self.probes.remembers() || self.is_catching_up();
        let leader = proposer.filter(|it| self.hears_quorum() && !(*it == self.own && is_unfit));
        let role = Role { term, leader, leads: leader == Some(self.own) };
        (std::mem::replace(&mut self.role, role) != role).then_some(role)
    }
}
