//! One replica of one chain: its inputs, its effects, and what connects them.
//!
//! ```text
//!             handle_submit  handle_delivery  handle_read
//!                    │ admitted by the ledger   │
//!                    ▼                          ▼
//!                 Pending                     Reads
//!           gather   │                          │ barrier
//!                    ▼                          ▼
//!  handle_peer ──▶ Engine ◀──────────────── handle_tick
//!       ▲            │  │  └─ writes ──▶ Persist ──▶ handle_persisted
//!       │            │  └─ messages ──▶ Send, SendSnapshot
//!       │            ▼ committed
//!       │         Ledger::execute ──▶ Executed, Reply, SaveCheckpoint ──▶ handle_checkpointed
//!       │            ▼ header
//!       └──────── Votes ──▶ Send(vote), Certified, Fatal
//! ```
//!
//! Call order: carry out the effects in the order in which [`Replica::poll_effect`] returns them.
//! Any `handle_*` may be called between two effects. While the replica executes many blocks, go on
//! calling `handle_*`, so that peers get answers; stop that only while it
//! [`is behind`](Replica::is_behind). Call [`Replica::handle_tick`] before all other inputs: it
//! sets the time.
//!
//! Guarantees:
//! - A receipt is sent only once its block is durable on a quorum and executed here.
//! - Every request gets exactly one reply, unless the replica stops.
//! - Under Raft, a leader that loses its leadership acknowledges nothing more: requests that it had
//!   in flight get `Unknown`. Under BFT they get that if another body is decided at their height.
//! - Equal inputs give equal effects: nothing depends on a clock, random numbers or hash order.
//! - After [`Effect::Fatal`] the replica does nothing more.
//!
//! The host verifies the signature of a submitted batch before it calls the replica, on many cores.
//! [`ReplicaConfig::verifier`] verifies the rest during execution: signatures of owners, and of
//! batches in other leaders' blocks.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use tributary_ledger::{Genesis, Ledger};
use tributary_types::{BlockHeight, Hash, TimeMs};

use crate::batch_order::BatchOrder;
use crate::checkpoints::Checkpoints;
use crate::clock::Clocks;
use crate::config::{ReplicaConfig, Restored, StartError};
use crate::drive::UnfinishedWork;
use crate::duties::Duties;
use crate::effect::{Effect, Fatality, Now, Reply, RequestId};
use crate::engine::{Engine, LogPosition, Tail};
use crate::external_key::ExternalKey;
use crate::handover::Handover;
use crate::membership::Membership;
use crate::old_freeze::OldFreeze;
use crate::pending::{InFlight, Pending};
use crate::reads::Reads;
use crate::recovery::{check_replay, last_certified, recover_ledger};
use crate::sealed::SealedWork;
use crate::snapshot::{SnapshotQueue, VerifiedSnapshot};
use crate::state_sync::StateSync;
use crate::stream::Streams;
use crate::votes::Votes;
use crate::witnesses::Witnesses;

/// Most raft ticks in one call. Further ticks that are due follow in later calls. So a process that
/// slept or was busy reads its messages before it concludes from missing heartbeats that the leader
/// is dead.
const TICKS_PER_CALL_MAX: u64 = 2;

/// One validator's copy of a chain. It does no I/O: the host feeds it inputs and polls its effects.
pub struct Replica {
    pub(crate) config: ReplicaConfig,
    pub(crate) genesis: Arc<Genesis>,
    pub(crate) cluster: Hash,
    pub(crate) ledger: Ledger,
    pub(crate) engine: Engine,
    pub(crate) duties: Duties,
    /// The first peer that sent a message of the BFT engine while Raft ran here, and when.
    pub(crate) first_bft_peer: Option<(u16, u64)>,
    pub(crate) clocks: Clocks,
    pub(crate) votes: Votes,
    pub(crate) external_key: ExternalKey,
    pub(crate) membership: Membership,
    pub(crate) handover: Handover,
    pub(crate) pending: Pending,
    pub(crate) in_flight: VecDeque<InFlight>,
    pub(crate) batch_order: BatchOrder,
    pub(crate) round_trip: Duration,
    pub(crate) reads: Reads,
    pub(crate) checkpoints: Checkpoints,
    /// A verified state. The engine may install it when it receives its announcement.
    pub(crate) verified_snapshot: Option<VerifiedSnapshot>,
    /// States that this leader has to send to followers.
    pub(crate) snapshot_queue: SnapshotQueue,
    pub(crate) streams: Streams,
    pub(crate) state_sync: StateSync,
    pub(crate) witnesses: Witnesses,
    /// Validators that reported a lost disk, with the monotonic time of their last report.
    pub(crate) lost_disks: BTreeMap<u16, u64>,
    /// The certified header at start; replay must reproduce it.
    pub(crate) certified_before: Option<(BlockHeight, Hash)>,
    pub(crate) old_freeze: OldFreeze,
    pub(crate) now: Option<Now>,
    ticked_at_ms: u64,
    /// When the last clock notice was sent; `None` to send one with the next tick.
    pub(crate) clock_notice_sent_at_ms: Option<u64>,
    /// The block time after all blocks in flight, as this leader expects it.
    pub(crate) expected_time: TimeMs,
    /// Set by [`Replica::handle_resign`]: the replica accepts no new requests.
    pub(crate) resigning: bool,
    /// Validators that are stopping or unreachable, and have sent no clock notice since.
    pub(crate) gone: BTreeSet<u16>,
    /// The part of the engine's work that is not done yet.
    pub(crate) unfinished_work: UnfinishedWork,
    pub(crate) sealed: SealedWork,
    /// Stays set until [`Effect::DiskRecovered`], even if the engine has recovered earlier.
    pub(crate) recovering_lost_disk: bool,
    /// Whether the last block is executed but its header is not yet passed to `votes`.
    pub(crate) is_header_unrecorded: bool,
    /// When the last header was passed to `votes`.
    pub(crate) executed_at_ms: u64,
    /// When the last header was certified; before that, when this replica started.
    pub(crate) certified_at_ms: u64,
    pub(crate) effects: VecDeque<Effect>,
    stopped: Option<Fatality>,
}

impl Replica {
    /// Restores the replica and executes the log as far as it is known to be committed. The effects
    /// of that are polled like all others.
    ///
    /// # Errors
    /// [`StartError`]; nothing on disk has changed.
    pub fn new(
        config: ReplicaConfig,
        genesis: &Genesis,
        restored: Restored,
    ) -> Result<Self, StartError> {
        config.check()?;
        let saved =
            restored.checkpoint.as_ref().map(|it| LogPosition { index: it.index, term: it.term });
        let (executed, saved) = (saved.unwrap_or_default(), saved.map(|position| position.index));
        let ledger =
            recover_ledger(genesis, config.chain, restored.checkpoint, config.index_key())?;
        let validators = ledger.validators();
        config.check_identity(validators, restored.recovering_lost_disk)?;
        let last = last_certified(restored.certified, &restored.log);
        let certified = last.as_ref().map(|(header, _)| header);
        let (log, lost_disk) = (restored.log, restored.recovering_lost_disk);
        let old_freeze = OldFreeze::find(&config, &ledger, &log, executed.index, certified);
        let (engine, repair) =
            Engine::restore(&config, &ledger, executed, log, certified, lost_disk)?;
        let cluster = *ledger.cluster();
        let certified_before = certified.map(|header| (header.height, header.hash(&cluster)));
        let (key, height) = (config.own_key(), ledger.header().height);
        let votes = Votes::new(validators.clone(), config.validator, key, height, last);
        let checkpoints = Checkpoints::in_turn(&config, validators.numbers.len(), saved);
        let mut replica = Self {
            membership: Membership::at(validators.revision),
            genesis: Arc::new(genesis.clone()),
            cluster,
            ledger,
            engine,
            duties: Duties::default(),
            first_bft_peer: None,
            clocks: Clocks::default(),
            votes,
            external_key: ExternalKey::default(),
            handover: Handover::default(),
            pending: Pending::new(config.limits),
            in_flight: VecDeque::new(),
            batch_order: BatchOrder::default(),
            round_trip: Duration::ZERO,
            reads: Reads::default(),
            checkpoints,
            verified_snapshot: None,
            snapshot_queue: SnapshotQueue::default(),
            streams: Streams::default(),
            state_sync: StateSync::default(),
            witnesses: Witnesses::default(),
            lost_disks: BTreeMap::new(),
            certified_before,
            old_freeze,
            now: None,
            ticked_at_ms: 0,
            clock_notice_sent_at_ms: None,
            expected_time: TimeMs::default(),
            resigning: false,
            gone: BTreeSet::new(),
            unfinished_work: UnfinishedWork::default(),
            sealed: SealedWork::default(),
            recovering_lost_disk: lost_disk,
            is_header_unrecorded: false,
            executed_at_ms: 0,
            certified_at_ms: 0,
            effects: VecDeque::new(),
            stopped: None,
            config,
        };
        replica.effects.extend(repair.map(|write| Effect::Persist(0, write)));
        replica.replay().map(|()| replica)
    }

    /// Checks and signs the restored state, then executes the committed entries.
    fn replay(&mut self) -> Result<(), StartError> {
        let header = self.ledger.header().clone();
        check_replay(&self.cluster, &header, self.certified_before.as_ref())?;
        if header.height > BlockHeight::new(0) {
            self.record_executed(&header);
        }
        self.begin_sealed(None);
        self.drive();
        self.stopped.take().map_or(Ok(()), |fatality| Err(fatality.into()))
    }

    /// The next effect to carry out. Inputs are only recorded. This call executes blocks, each once
    /// all effects before it were polled.
    pub fn poll_effect(&mut self) -> Option<Effect> {
        self.poll_effect_while(|_| true)
    }

    /// Like [`Replica::poll_effect`], but calls `may_go_on` before each step and returns `None` if
    /// that returns false.
    pub fn poll_effect_while(&mut self, may_go_on: impl Fn(&Self) -> bool) -> Option<Effect> {
        while self.effects.is_empty() && may_go_on(self) && self.advance() {}
        self.effects.pop_front()
    }

    /// Sets the time. Call it at least every [`ReplicaConfig::tick_ms`], and before any other input
    /// if the last reading is older than a few milliseconds.
    pub fn handle_tick(&mut self, now: Now) {
        if self.is_stopped() {
            return;
        }
        if self.now.is_none() {
            self.ticked_at_ms = now.monotonic_ms;
            self.certified_at_ms = now.monotonic_ms;
        }
        self.now = Some(now);
        self.clocks.hear(self.config.validator, now.wall, now);
        let due = now.monotonic_ms.saturating_sub(self.ticked_at_ms) / self.config.tick_ms;
        let ticks = due.min(TICKS_PER_CALL_MAX);
        if ticks > 0 {
            self.watch_proposer();
        }
        (0..ticks).for_each(|_| self.engine.tick(now.wall));
        // Of the ticks that are left over, those beyond one election timeout are dropped.
        let skipped = (due - ticks).saturating_sub(u64::from(self.config.election_ticks));
        self.ticked_at_ms += (ticks + skipped) * self.config.tick_ms;
        if ticks > 0 {
            self.watch_sealed(ticks * self.config.tick_ms);
            self.plan_handover();
            self.continue_streams();
        }
        self.effects.extend(self.engine.continue_disk_recovery(now, self.ledger.validators()));
        self.report_recovered_disk();
        self.sign_if_idle(now);
        self.check_proof_timeout();
        self.send_clock_notice(now);
        self.ask_for_signature();
    }

    /// A lost disk is recovered once the engine has its log again, and the ledger its sealed pages.
    fn report_recovered_disk(&mut self) {
        let is_whole = !self.engine.is_recovering_lost_disk() && self.sealed.missing() == 0;
        if is_whole && std::mem::take(&mut self.recovering_lost_disk) {
            self.emit(Effect::DiskRecovered);
        }
    }

    /// The write with this number and all before it are durable. The messages that waited for them
    /// are sent at once, even while blocks are being executed.
    pub fn handle_persisted(&mut self, number: u64) {
        if !self.is_stopped() {
            self.engine.persisted(number);
            self.engine.take_released().into_iter().for_each(|message| self.send(message));
            // A checkpoint may have waited for this write.
            if self.engine.is_bft() && !self.is_header_unrecorded && !self.reserves_checkpoint() {
                self.save_checkpoint_if_due();
            }
        }
    }

    /// The checkpoint at raft index `index` is durable.
    pub fn handle_checkpointed(&mut self, index: u64) {
        if !self.is_stopped() {
            let tail = self.checkpoints.saved(index);
            self.continue_offers();
            self.cut_log(index, tail);
            self.sealed_are_saved(index);
        }
    }

    /// The log's files take too much space, and this chain's entries prevent their deletion. Saves
    /// a checkpoint now and drops the whole log before it, unless a streamed snapshot needs that.
    pub fn handle_space_wanted(&mut self) {
        if self.is_stopped() || self.engine.keeps_log_for_snapshot() {
            return;
        }
        self.checkpoints.want_space();
        self.cut_log(self.checkpoints.durable(), Tail::default());
        self.save_checkpoint_if_due();
    }

    /// A snapshot has left this node completely.
    pub fn handle_snapshot_sent(&mut self, to: u16) {
        if !self.is_stopped() {
            self.engine.snapshot_sent(to);
        }
    }

    /// A snapshot could not be sent; the replica sends another one.
    pub fn handle_snapshot_failed(&mut self, to: u16) {
        if !self.is_stopped() {
            self.engine.snapshot_failed(to);
        }
    }

    /// Messages to this validator are being lost.
    pub fn handle_peer_unreachable(&mut self, peer: u16) {
        if !self.is_stopped() {
            self.gone.extend(self.others().find(|other| *other == peer));
            self.engine.unreachable(peer);
        }
    }

    /// The process of this validator has ended, as its operating system reports; it may have
    /// started again. If it led, its followers do not wait for it any longer.
    pub fn handle_peer_ended(&mut self, peer: u16) {
        if !self.is_stopped() && self.others().any(|other| other == peer) {
            self.gone.insert(peer);
            self.engine.peer_ended(peer);
        }
    }

    /// The executed state.
    #[must_use]
    pub fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    pub(crate) fn emit(&mut self, effect: Effect) {
        self.effects.push_back(effect);
    }

    pub(crate) fn reply(&mut self, request: RequestId, reply: Reply) {
        self.emit(Effect::Reply { request, reply });
    }

    pub(crate) fn now_ms(&self) -> u64 {
        self.now.map_or(0, |now| now.monotonic_ms)
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.stopped.is_some()
    }

    /// Stops the replica permanently. Only the first cause is reported.
    pub(crate) fn stop(&mut self, fatality: Fatality) {
        if self.stopped.is_none() {
            self.stopped = Some(fatality.clone());
            self.emit(Effect::Fatal(fatality));
        }
    }
}
