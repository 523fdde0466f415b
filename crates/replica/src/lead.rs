//! The leader's side: accepts requests, and decides when to propose what. Under BFT,
//! [`crate::duties`] decides that, and any member takes reads. Under Raft:
//!
//! - If no block is in flight, the leader proposes at once what waits. Otherwise it gathers
//!   requests until they fill a whole block. If its followers are far away, it gathers only for a
//!   part of their round trip. Several blocks may be in flight. There are no empty blocks.
//! - A batch can demand to execute after others ([`crate::batch_order`]).
//! - A body with clock reports alone is proposed in these cases:
//!   - the ledger has work that is due by block time (a settlement);
//!   - a read needs a later block time than that of an idle chain;
//!   - a read or a follower waits for a header with a state root, which the header of such a block
//!     has;
//!   - requests wait, and block time is too far behind to reach the present in one step;
//!   - block time is over a week behind, and the rules allow no leap.
//! - A step of a change of the validators gets a block of its own ([`crate::membership`]).
//! - A chain whose validators cannot sign stops before its blocks are too far from the next
//!   certificate to be proved ([`crate::Limits::uncertified_blocks_max`]).
//! - Nothing is proposed while leadership moves ([`crate::handover`]).
//! - Nothing is proposed without recent clock reports of a quorum. Without them block time would
//!   not move, and new ids might be refused permanently. A leader that hears a quorum has the reports
//!   within [`crate::CLOCK_INTERVAL_MS`].

use std::time::Duration;

use tributary_chain::succession::ValidatorStep;
use tributary_chain::{Batch, Body, ClockReport, Delivery};
use tributary_ledger::DeliveryCheck;
use tributary_ledger::rules_version::RULES_WITH_TIME_LEAPS;
use tributary_types::codec::Encode;
use tributary_types::{Signature, TimeMs};

use crate::batch_order::EarlyBatch;
use crate::clock::median;
use crate::effect::{Reply, RequestId};
use crate::engine::ENTRY_BYTES_MAX;
use crate::membership::Duty;
use crate::pending::{Gathered, InFlight, Item, Proposed, Requests};
use crate::reads::Reads;
use crate::replica::Replica;

/// Milliseconds that a caller should wait if a queue is full.
pub const RETRY_AFTER_MS: u64 = 100;
/// Most bytes of one batch or delivery, so that a block with it alone fits a log entry.
pub const ITEM_BYTES_MAX: usize = ENTRY_BYTES_MAX - (64 << 10);
/// The shortest interval between pipelined blocks that are not full. Each block has a fixed CPU cost.
const BLOCK_INTERVAL_MIN: Duration = Duration::from_millis(2);
const BLOCKS_PER_ROUND_TRIP_MAX: u32 = 8;
/// How far an idle chain that cannot leap may fall behind the clocks: 168 blocks by default.
const IDLE_LAG_MS_MAX: u64 = 7 * 86_400_000;

impl Replica {
    /// Queues a batch whose signatures the host has verified. It gets one [`Reply`].
    pub fn handle_submit(&mut self, request: RequestId, batch: Batch) {
        self.handle_submit_after(request, batch, Vec::new());
    }

    /// Like [`Replica::handle_submit`], but the batch executes only after the batches with these
    /// signatures. If they do not arrive soon, the reply is [`Reply::Overloaded`].
    pub fn handle_submit_after(&mut self, request: RequestId, batch: Batch, after: Vec<Signature>) {
        if self.is_stopped() {
            return;
        }
        if !self.accepts_requests() {
            return self.refuse(request);
        }
        let arrived_ms = self.now_ms();
        if self.batch_order.are_queued(&after) {
            self.queue_batch(request, batch);
            while let Some(ready) = self.batch_order.take_ready() {
                self.queue_batch(ready.request, ready.batch);
            }
        } else if !self.batch_order.hold(EarlyBatch { request, batch, after, arrived_ms }) {
            self.reply(request, Reply::Overloaded { retry_after_ms: RETRY_AFTER_MS });
        }
    }

    /// When waiting requests are due for a block although others are in flight. The host should
    /// call [`Replica::handle_tick`] then.
    #[must_use]
    pub fn next_block_in(&self) -> Option<Duration> {
        let waits = !self.pending.is_queue_empty() && !self.engine.is_bft();
        let last = self.in_flight.back().filter(|_| waits)?;
        let interval = BLOCK_INTERVAL_MIN.max(self.round_trip / BLOCKS_PER_ROUND_TRIP_MAX);
        let waited = Duration::from_millis(self.now_ms().saturating_sub(last.proposed_ms));
        (self.round_trip >= 2 * interval).then(|| interval.saturating_sub(waited))
    }

    /// Sets the network's round-trip time to as many other validators as a commit needs.
    pub const fn handle_round_trip(&mut self, round_trip: Duration) {
        self.round_trip = round_trip;
    }

    fn queue_batch(&mut self, request: RequestId, batch: Batch) {
        if let Err(error) = self.ledger.admit_batch(&batch) {
            return self.reply(request, Reply::Refused(error));
        }
        if self.lacks_certificates() {
            return self.reply(request, Reply::Overloaded { retry_after_ms: RETRY_AFTER_MS });
        }
        if self.pending.is_full(batch.counted_bytes()) {
            return self.reply(request, Reply::Overloaded { retry_after_ms: RETRY_AFTER_MS });
        }
        let bytes = batch.to_bytes();
        if bytes.len() > ITEM_BYTES_MAX {
            let (bytes, limit) = (bytes.len(), ITEM_BYTES_MAX);
            return self.reply(request, Reply::TooLarge { bytes, limit });
        }
        self.batch_order.note_queued(&batch.signature);
        self.pending.push(request, Item::Batch(batch), bytes);
    }

    /// Messages of another chain. They get one [`Reply`], without a block if none of them is new.
    pub fn handle_delivery(&mut self, request: RequestId, delivery: Delivery) {
        if self.is_stopped() {
            return;
        }
        if !self.accepts_requests() {
            return self.refuse(request);
        }
        let bytes = delivery.to_bytes();
        if bytes.len() > ITEM_BYTES_MAX {
            let (bytes, limit) = (bytes.len(), ITEM_BYTES_MAX);
            return self.reply(request, Reply::TooLarge { bytes, limit });
        }
        if self.pending.is_full(bytes.len()) || self.lacks_certificates() {
            return self.reply(request, Reply::Overloaded { retry_after_ms: RETRY_AFTER_MS });
        }
        self.examine(request, delivery, bytes);
    }

    /// A read that must see everything acknowledged before it. Read [`Replica::ledger`] when
    /// [`Reply::ReadReady`] comes.
    pub fn handle_read(&mut self, request: RequestId) {
        self.take_read(request, false, Reads::push);
    }

    /// Like [`Replica::handle_read`], but for a state whose header has a state root, which a proof
    /// needs. Read the ledger before you call anything else on this replica.
    pub fn handle_read_to_prove(&mut self, request: RequestId) {
        self.take_read(request, self.awaits_certificate(), Reads::push_to_prove);
    }

    /// Like [`Replica::handle_read`], but for a state whose block time is later than `after`, if
    /// the validators' clocks are later too. Only blocks move a chain's time. Without this, an idle
    /// chain would go on to report an id as still possible although all clocks have passed its
    /// window. One block corrects that.
    pub fn handle_read_after(&mut self, request: RequestId, after: TimeMs) {
        let is_stuck = self.awaits_certificate()
            && self.ledger.header().time <= after
            && self.present().is_some_and(|(present, _)| present > after);
        self.take_read(request, is_stuck, |reads, request| reads.push_later(after, request));
    }

    /// Queues a read. One that `is_stuck` needs a block while none can be made, and is refused so
    /// that it does not fill the queue.
    fn take_read(
        &mut self,
        request: RequestId,
        is_stuck: bool,
        push: impl FnOnce(&mut Reads, RequestId),
    ) {
        if self.is_stopped() {
            return;
        }
        if !self.accepts_reads() {
            return self.refuse(request);
        }
        if self.reads.len() >= self.config.limits.pending_reads_max {
            return self.reply(request, Reply::Overloaded { retry_after_ms: RETRY_AFTER_MS });
        }
        if is_stuck {
            return self.reply(request, Reply::Overloaded { retry_after_ms: RETRY_AFTER_MS });
        }
        push(&mut self.reads, request);
    }

    /// Does what is due for a leader. Returns whether it replied, or gave the engine something to do.
    pub(crate) fn lead(&mut self) -> bool {
        if !self.accepts_requests() && !self.engine.is_bft() {
            return false;
        }
        if let Some(request) = self.batch_order.take_overdue(self.now_ms()) {
            self.reply(request, Reply::Overloaded { retry_after_ms: 0 });
            return true;
        }
        let mut gave = false;
        if self.reads.want_later() {
            let present = self.present().map_or(TimeMs::default(), |(present, _)| present);
            self.reads.release(self.ledger.header().time, present);
        }
        if self.engine.may_read()
            && let Some(barrier) = self.reads.next_barrier()
        {
            self.engine.read_index(barrier);
            gave = true;
        }
        if self.engine.is_bft() {
            return self.ask_for_block() || gave;
        }
        self.continue_handover().unwrap_or_else(|| self.propose_next()) || gave
    }

    /// Refuses everything that was not proposed, because this replica does not lead any longer.
    pub(crate) fn refuse_waiting(&mut self) {
        self.refuse_queued();
        self.reads.clear().into_iter().for_each(|request| self.refuse(request));
    }

    /// Refuses the batches and deliveries that were not proposed. Reads keep waiting.
    pub(crate) fn refuse_queued(&mut self) {
        let mut requests = self.pending.clear();
        requests.extend(self.batch_order.clear());
        for request in requests {
            self.refuse(request);
        }
    }

    /// Checks parked deliveries again after a block was executed.
    pub(crate) fn examine_parked(&mut self, executed: &Body) {
        self.pending.finish(executed);
        for (request, delivery) in self.pending.take_parked() {
            let bytes = delivery.to_bytes();
            self.examine(request, delivery, bytes);
        }
    }

    pub(crate) fn accepts_requests(&self) -> bool {
        self.is_leader() && !self.resigning && !self.is_switching()
    }

    /// Under BFT, a replica that is far behind leaves reads to the others.
    fn accepts_reads(&self) -> bool {
        let follows = || self.engine.role().leader.is_some() && !self.engine.is_catching_up();
        self.accepts_requests() || self.watches() && follows()
    }

    pub(crate) fn lacks_certificates(&self) -> bool {
        self.votes.uncertified() >= self.config.limits.uncertified_blocks_max
    }

    /// Whether too many blocks lack a certificate to propose another. A few more are allowed for a
    /// follower's snapshot, because the next certificate may need that follower.
    pub(crate) fn awaits_certificate(&self) -> bool {
        let limit = self.config.limits.uncertified_blocks_max;
        let is_needed = self.snapshot_queue.needs_block_after(self.ledger.header());
        let for_snapshot = if is_needed { limit / 16 } else { 0 };
        self.votes.uncertified() >= limit.saturating_add(limit / 4 + for_snapshot)
    }

    fn refuse(&mut self, request: RequestId) {
        let hint = self.leader_hint();
        self.reply(request, Reply::NotLeader { hint });
    }

    fn examine(&mut self, request: RequestId, delivery: Delivery, bytes: Vec<u8>) {
        if self.pending.is_busy(delivery.source()) {
            self.pending.park(request, delivery, bytes.len());
            return;
        }
        match self.ledger.admit_delivery_with(&delivery, self.config.verifier.as_ref()) {
            Ok(DeliveryCheck::Useful) => {
                let item = Item::Delivery(Box::new(delivery));
                self.pending.push(request, item, bytes);
            }
            Ok(DeliveryCheck::Known(cursor)) => self.reply(request, Reply::Delivered(Ok(cursor))),
            Err(error) => self.reply(request, Reply::Delivered(Err(error))),
        }
    }

    /// Proposes at most one block to Raft, and returns whether it did. In order of priority, that is
    /// a validator change, a block without requests that a proof or a lagging block time needs, the
    /// queued requests, or a block that advances time for due work or a read.
    fn propose_next(&mut self) -> bool {
        if self.in_flight.len() >= self.config.limits.in_flight_blocks_max {
            return false;
        }
        let idle = self.in_flight.is_empty();
        if idle {
            self.expected_time = self.ledger.header().time;
        }
        match self.validator_duty() {
            Some(Duty::Propose(step)) => {
                let Some((_, clocks)) = self.present() else { return false };
                return self.propose(Gathered::without_requests(clocks, Some(step)));
            }
            Some(Duty::HoldBlocksBack) => return false,
            None if self.awaits_certificate() => return false,
            None if self.snapshot_queue.holds_blocks_back(!idle, self.now_ms()) => return false,
            None => {}
        }
        let has_requests = !self.pending.is_queue_empty();
        // Proofs and snapshots need a state root, which a block with only clock reports always has.
        let needs_state_root = (self.reads.want_provable()
            || self.snapshot_queue.needs_block_after(self.ledger.header()))
            && !self.in_flight.iter().any(|block| block.body.is_time_only());
        let may_lag = self.now.is_some_and(|now| self.lags_far(self.expected_time, now.wall));
        if !idle && !has_requests && !needs_state_root && !may_lag {
            return false;
        }
        let Some((present, clocks)) = self.present() else { return false };
        let step_ms_max = self.ledger.parameters().time_step_ms_max;
        // A block advances time by a bounded step. Catch up first, or new ids would seem to be from the future.
        if needs_state_root
            || self.lags_far(self.expected_time, present)
            || has_requests && present > self.expected_time.plus_ms(step_ms_max)
        {
            return self.propose(Gathered::without_requests(clocks, None));
        }
        let is_interval_over = self.next_block_in() == Some(Duration::ZERO);
        if has_requests && (idle || is_interval_over || self.pending.fills_a_block()) {
            let gathered = self.pending.gather(clocks);
            return self.propose(gathered);
        }
        let due = self.ledger.next_due().is_some_and(|due| due <= present);
        if idle && (due || self.reads.want_later()) && present > self.expected_time {
            return self.propose(Gathered::without_requests(clocks, None));
        }
        false
    }

    /// Whether block time must catch up although no request waits, so that the next one waits little.
    pub(crate) fn lags_far(&self, time: TimeMs, present: TimeMs) -> bool {
        self.ledger.rules_version() < RULES_WITH_TIME_LEAPS
            && present
                > time.plus_ms(IDLE_LAG_MS_MAX.max(self.ledger.parameters().time_step_ms_max))
            && !self.awaits_epoch()
    }

    /// The median of the validators' clocks, and their reports. `None` without reports of a quorum.
    pub(crate) fn present(&self) -> Option<(TimeMs, Vec<ClockReport>)> {
        let mut clocks = self.clocks.reports(self.now?);
        clocks.retain(|report| self.ledger.validators().is_member(report.validator));
        let are_enough = clocks.len() >= self.commit_quorum();
        are_enough.then(|| (median(&clocks), clocks))
    }

    pub(crate) fn propose(&mut self, gathered: Gathered) -> bool {
        let Gathered { body, bytes, requests } = gathered;
        let position = match body.step {
            Some(ValidatorStep::Switch(_) | ValidatorStep::StartBft(_)) => {
                self.engine.propose_switch(bytes)
            }
            _ => self.engine.propose(bytes),
        };
        let Some(position) = position else {
            self.refuse_unproposed(&body, &requests);
            return false;
        };
        self.expected_time = self.ledger.time_of(self.expected_time, &body);
        let (place, proposed_ms) = (Proposed::InLog(position), self.now_ms());
        self.in_flight.push_back(InFlight { place, proposed_ms, body, requests });
        true
    }

    /// Refuses the requests of a body that the consensus engine did not accept.
    pub(crate) fn refuse_unproposed(&mut self, body: &Body, requests: &Requests) {
        self.pending.finish(body);
        for request in requests.ids() {
            self.refuse(request);
        }
        if !requests.batches.is_empty() {
            // Later batches may depend on these.
            self.refuse_waiting();
        }
    }
}
