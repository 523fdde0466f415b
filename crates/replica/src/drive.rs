//! Carries out what the consensus engine asks for: sends messages, writes the log, executes blocks.
//!
//! One piece of work is finished before the engine is asked for the next, unless execution waits for
//! sealed pages ([`crate::sealed`]). Then the committed entries queue up, and the engine goes on. The
//! BFT engine always comes before execution, so that the next block is ordered meanwhile.
//!
//! Work is done in small steps. The next step begins only when all effects of the earlier ones are
//! taken. So messages and writes do not wait for the execution of a block, and the callers of a
//! block do not wait for its signature.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use tributary_chain::Body;
use tributary_ledger::{BlockResult, PreparedBody};
use tributary_types::codec::decode_exact;
use tributary_types::{BlockHeight, Hash};

use crate::effect::{Effect, ExecutedBlock, Fatality, Reply};
use crate::engine::{Committed, LogPosition, Outgoing, Role, Tail, Work};
use crate::old_freeze::{check_known, choose_decoder};
use crate::pending::{InFlight, Requests};
use crate::recovery::check_replay;
use crate::replica::Replica;
use crate::snapshot::SnapshotQueue;
use crate::store::Checkpoint;

/// The part of the engine's work that is not done yet.
#[derive(Debug, Default)]
pub(crate) struct UnfinishedWork {
    /// The entries to execute.
    committed: VecDeque<Result<Committed, Fatality>>,
    /// Read barriers that hold once the entries are executed, as context and index.
    reads: Vec<(u64, u64)>,
    /// Whether reads may have become ready.
    is_unanswered: bool,
    /// Whether callers wait for the certificate of the last executed block.
    owes_proofs: bool,
}

impl UnfinishedWork {
    pub(crate) fn executes(&self) -> bool {
        !self.committed.is_empty()
    }

    /// The waiting entries up to this one. `None` if it is not among them.
    pub(crate) fn through(&self, position: LogPosition) -> Option<Vec<&Committed>> {
        let all = self.committed.iter().map_while(|entry| entry.as_ref().ok());
        let entries: Vec<_> = all.take_while(|it| it.position.index <= position.index).collect();
        (entries.last()?.position == position).then_some(entries)
    }

    /// Drops the first `count` waiting entries.
    pub(crate) fn skip(&mut self, count: usize) {
        self.committed.drain(..count);
    }
}

impl Replica {
    /// Works until neither the engine nor the leader's duties have anything left to do.
    pub(crate) fn drive(&mut self) {
        while self.advance() {}
    }

    /// Does one step. Returns false if there was nothing to do.
    pub(crate) fn advance(&mut self) -> bool {
        if self.is_stopped() {
            return false;
        }
        if std::mem::take(&mut self.is_header_unrecorded) {
            self.finish_block();
        } else if self.snapshot_queue.take_due() {
            self.send_due_snapshots();
        } else if (self.sealed.has_backlog() || self.engine.is_bft())
            && let Some(work) = self.engine.poll()
        {
            self.start_work(work);
        } else if self.engine.is_bft() && self.take_turn() {
            self.ask_for_signature();
        } else if self.unfinished_work.executes() && !self.sealed.blocks_execution() {
            if let Err(fatality) = self.commit_next() {
                self.stop(fatality);
            }
        } else if std::mem::take(&mut self.unfinished_work.is_unanswered) {
            self.confirm_reads();
        } else if !self.engine.is_bft()
            && let Some(work) = self.engine.poll()
        {
            self.start_work(work);
        } else if self.is_switching() {
            return self.finish_switch();
        } else {
            return self.lead();
        }
        true
    }

    fn start_work(&mut self, work: Work) {
        if let Some(role) = work.role {
            self.change_role(role);
        }
        for message in work.messages {
            self.send(message);
        }
        if let Some(position) = work.install {
            // The new state includes the entries that still waited.
            self.unfinished_work = UnfinishedWork::default();
            self.install(position);
        }
        for (number, write) in work.writes {
            self.emit(Effect::Persist(number, write));
        }
        self.unfinished_work.committed.extend(work.committed);
        self.unfinished_work.reads.extend(work.reads);
        self.unfinished_work.is_unanswered = true;
        if self.engine.is_bft() {
            self.ask_for_signature();
        }
    }

    fn confirm_reads(&mut self) {
        for (barrier, index) in self.unfinished_work.reads.drain(..) {
            self.reads.confirm(barrier, index);
        }
        self.answer_reads();
    }

    fn answer_reads(&mut self) {
        let applied = self.engine.last_applied().index;
        // Validators do not sign the header at height 0, which comes from the genesis. So it proves
        // nothing.
        let header = self.ledger.header();
        let is_provable = header.has_state_root() && header.height > BlockHeight::new(0);
        for request in self.reads.take_ready(applied, is_provable) {
            self.reply(request, Reply::ReadReady);
        }
    }

    fn change_role(&mut self, role: Role) {
        self.emit(Effect::LeaderChanged { leader: role.leader, term: role.term });
        self.handover.role_changed(role.leads);
        self.send_clock_notice_soon();
        if self.engine.is_bft() {
            // Reads need no particular proposer, and a later round may still commit this replica's block.
            return if role.leader.is_some() {
                self.refuse_queued()
            } else {
                self.abandon_in_flight()
            };
        }
        // This replica cannot know whether blocks that it proposed in an earlier term will commit.
        let has_lost = self.abandon_blocks(|it| !role.leads || !it.place.is_of_term(role.term));
        if !role.leads || has_lost {
            self.refuse_waiting();
        }
        self.forget_followers();
    }

    pub(crate) fn forget_followers(&mut self) {
        self.snapshot_queue = SnapshotQueue::default();
        self.forget_offers();
    }

    /// Answers `Unknown` for all blocks that this replica has in flight, and refuses waiting requests.
    pub(crate) fn abandon_in_flight(&mut self) {
        self.abandon_blocks(|_| true);
        self.refuse_waiting();
    }

    /// Answers `Unknown` for the blocks in flight that are lost. Returns whether there were any.
    fn abandon_blocks(&mut self, is_lost: impl Fn(&InFlight) -> bool) -> bool {
        let proposed = self.in_flight.len();
        while let Some(place) = self.in_flight.iter().position(&is_lost)
            && let Some(lost) = self.in_flight.remove(place)
        {
            self.pending.finish(&lost.body);
            self.abandon(&lost.requests);
        }
        self.in_flight.len() < proposed
    }

    fn abandon(&mut self, requests: &Requests) {
        for request in requests.ids() {
            self.reply(request, Reply::Unknown);
        }
    }

    pub(crate) fn send(&mut self, outgoing: Outgoing) {
        match outgoing {
            Outgoing::Message { to, message } => self.emit(Effect::Send { to, message }),
            Outgoing::Snapshot { to, announcement } => self.send_snapshot(to, announcement),
        }
    }

    /// Executes the next entry's block, if it has one, and tells the engine. If the block needs
    /// sealed pages, it asks for them instead.
    fn commit_next(&mut self) -> Result<(), Fatality> {
        self.unfinished_work.is_unanswered = true;
        let Some(entry) = self.unfinished_work.committed.pop_front() else { return Ok(()) };
        if self.is_switching() {
            return Ok(());
        }
        let (mut entry, height) = (entry?, self.ledger.header().height.next());
        let index = entry.position.index;
        if self.engine.is_bft() && self.abandon_blocks(|it| it.place.has_lost_to(&entry, height)) {
            // Queued batches may have to follow those of the lost blocks.
            self.refuse_queued();
        }
        let proposed = self.in_flight.pop_front_if(|block| block.place.is(&entry, height));
        match (&entry.body, proposed) {
            (None, _) => {}
            (Some(bytes), Some(own)) => {
                let prepared = self.ledger.prepare(&own.body);
                if !self.supply_sealed(&prepared)? {
                    // The block stays in flight, so that its callers are told if leadership is lost
                    // meanwhile.
                    self.in_flight.push_front(own);
                    self.unfinished_work.committed.push_front(Ok(entry));
                    return Ok(());
                }
                self.execute(bytes, entry.root, &prepared, &own.requests, true)?;
            }
            (Some(bytes), None) => {
                let body = entry.decoded.take().map_or_else(|| decode_exact(bytes), Ok);
                let body = body.and_then(|it| check_known(it, self.config.known_rules));
                let body = body.map_err(|error| Fatality::Undecodable { index, error })?;
                let prepared = self.ledger.prepare(&body);
                if !self.supply_sealed(&prepared)? {
                    entry.decoded = Some(body);
                    self.unfinished_work.committed.push_front(Ok(entry));
                    return Ok(());
                }
                self.execute(bytes, entry.root, &prepared, &Requests::default(), false)?;
            }
        }
        if !self.is_stopped() {
            self.engine.applied(index, &self.ledger);
        }
        Ok(())
    }

    /// Executes a block. If this replica proposed it (`is_own`), the signatures of its batches
    /// were verified when they arrived.
    fn execute(
        &mut self,
        bytes: &Bytes,
        root: Option<Hash>,
        prepared: &PreparedBody<'_>,
        requests: &Requests,
        is_own: bool,
    ) -> Result<(), Fatality> {
        let body_root = root.unwrap_or_else(|| Body::root_of_bytes(bytes));
        choose_decoder(&mut self.ledger, &self.config, self.old_freeze.through);
        let (body, verifier) = (prepared.body(), self.config.verifier.as_ref());
        let BlockResult { header, outcomes, deliveries, credited_rows } =
            self.ledger.execute_prepared(prepared, body_root, verifier, !is_own);
        check_replay(&self.cluster, &header, self.certified_before.as_ref())?;
        // The host stores the block for readers before the callers get their replies.
        let block =
            Arc::new(ExecutedBlock { header, body: bytes.clone(), outcomes, credited_rows });
        self.emit(Effect::Executed(block.clone()));
        if self.engine.is_bft() {
            self.note_work_done(body, &block, &deliveries);
        }
        for (request, result) in requests.deliveries.iter().zip(deliveries) {
            if let Some(request) = request {
                self.reply(*request, Reply::Delivered(result));
            }
        }
        self.reply_with_receipts(requests, &block);
        self.is_header_unrecorded = true;
        self.unfinished_work.owes_proofs = self.engine.is_bft() && !body.batches.is_empty();
        self.checkpoints.executed(bytes.len());
        self.examine_parked(body);
        self.follow_validators();
        Ok(())
    }

    /// Sends each caller the receipts of its batch.
    fn reply_with_receipts(&mut self, requests: &Requests, block: &ExecutedBlock) {
        let mut first = 0;
        for (request, count) in &requests.batches {
            if let Some(request) = request {
                self.reply(*request, block.receipts_from(first, *count));
            }
            first += count;
        }
    }

    /// Finishes the block that was executed last: signs its header if that is due, answers reads,
    /// and saves a checkpoint if one is due.
    fn finish_block(&mut self) {
        let header = self.ledger.header().clone();
        if self.is_switching() {
            self.abandon_in_flight();
        }
        self.record_executed(&header);
        if self.unfinished_work.owes_proofs || self.is_switching() {
            self.handle_certificate_wanted();
        }
        if !self.is_stopped() {
            self.snapshot_queue.set_due();
            self.answer_reads();
            self.release_sealed();
            self.ledger.work_ahead(self.config.limits.large_table_rows);
            self.note_state();
            if !self.reserves_checkpoint() {
                self.save_checkpoint_if_due();
            }
        }
    }

    pub(crate) fn save_checkpoint_if_due(&mut self) {
        if self.checkpoints.is_due() && self.engine.may_checkpoint() {
            self.save_checkpoint();
        }
    }

    /// Saves the executed state: the first time all of it, later only what changed.
    pub(crate) fn save_checkpoint(&mut self) {
        let LogPosition { index, term } = self.engine.last_applied();
        let complete = self.checkpoints.begin(index);
        self.note_sealed_of_checkpoint(index);
        let ledger = &mut self.ledger;
        let pages = if complete { ledger.take_all_pages() } else { ledger.take_dirty_pages() };
        let header = self.ledger.header().clone();
        let checkpoint = Checkpoint { index, term, header, pages };
        self.emit(Effect::SaveCheckpoint { checkpoint, complete });
    }

    /// Drops entries before the durable checkpoint at `index`.
    pub(crate) fn cut_log(&mut self, index: u64, tail: Tail) {
        let (through, tail) = (self.droppable_through(index), self.tail_for_state_sync(tail));
        if let Some((number, write)) = self.engine.checkpointed(index, through, tail) {
            self.emit(Effect::Persist(number, write));
        }
    }
}
