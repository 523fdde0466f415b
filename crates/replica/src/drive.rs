//! Carries out what the engine asks for: sends messages, writes the log, executes blocks.
//!
//! One piece of work is finished before the engine is asked for the next, unless execution waits for
//! sealed pages ([`crate::sealed`]). Then the committed entries queue up, and the engine goes on.
//!
//! Work is done in small steps. The next step begins only when all effects of the earlier ones are
//! taken. So messages and writes do not wait for the execution of a block, and the callers of a
//! block do not wait for its signature.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use tributary_chain::Body;
use tributary_ledger::{BlockResult, Ledger};
use tributary_types::BlockHeight;
use tributary_types::codec::decode_exact;

use crate::effect::{Effect, ExecutedBlock, Fatality, Reply};
use crate::engine::{Committed, LogPosition, Outgoing, Role, Tail, Work};
use crate::pending::Requests;
use crate::recovery::check_replay;
use crate::replica::Replica;
use crate::snapshot::SnapshotQueue;
use crate::store::Checkpoint;

/// The part of the engine's work that is not done yet.
#[derive(Debug, Default)]
pub(crate) struct UnfinishedWork {
    /// The next entry with its body, if that had to wait for sealed pages.
    waiting: Option<(Committed, Option<Body>)>,
    /// Further entries to execute.
    committed: VecDeque<Result<Committed, Fatality>>,
    /// Read barriers that hold once the entries are executed, as context and index.
    reads: Vec<(u64, u64)>,
    /// Whether reads may have become ready.
    is_unanswered: bool,
}

impl UnfinishedWork {
    pub(crate) fn executes(&self) -> bool {
        self.waiting.is_some() || !self.committed.is_empty()
    }

    /// The waiting entries up to this one. `None` if it is not among them.
    pub(crate) fn through(&self, position: LogPosition) -> Option<Vec<&Committed>> {
        let later = self.committed.iter().map_while(|entry| entry.as_ref().ok());
        let all = self.waiting.iter().map(|(entry, _)| entry).chain(later);
        let entries: Vec<_> = all.take_while(|it| it.position.index <= position.index).collect();
        (entries.last()?.position == position).then_some(entries)
    }

    /// Drops the first `count` waiting entries, at least one.
    pub(crate) fn skip(&mut self, count: usize) {
        self.committed.drain(..count - usize::from(self.waiting.take().is_some()));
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
        } else if self.sealed.has_backlog()
            && let Some(work) = self.engine.poll()
        {
            self.start_work(work);
        } else if self.unfinished_work.executes() && !self.sealed.blocks_execution() {
            if let Err(fatality) = self.commit_next() {
                self.stop(fatality);
            }
        } else if std::mem::take(&mut self.unfinished_work.is_unanswered) {
            self.confirm_reads();
        } else if let Some(work) = self.engine.poll() {
            self.start_work(work);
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
        let proposed = self.in_flight.len();
        // This replica cannot know whether blocks that it proposed in an earlier term will commit.
        while let Some(lost) =
            self.in_flight.pop_front_if(|block| !role.leads || block.position.term != role.term)
        {
            self.pending.finish(&lost.body);
            self.abandon(&lost.requests);
        }
        if !role.leads || self.in_flight.len() < proposed {
            self.refuse_waiting();
        }
        self.handover.role_changed(role.leads);
        self.snapshot_queue = SnapshotQueue::default();
        self.forget_offers();
        self.send_clock_notice_soon();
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
        let work = &mut self.unfinished_work;
        work.is_unanswered = true;
        let (entry, decoded) = match work.waiting.take() {
            Some(waiting) => waiting,
            None => match work.committed.pop_front() {
                Some(entry) => (entry?, None),
                None => return Ok(()),
            },
        };
        let index = entry.position.index;
        let proposed = self.in_flight.pop_front_if(|block| block.position == entry.position);
        match (&entry.body, proposed) {
            (None, _) => {}
            (Some(bytes), Some(own)) => {
                if !self.supply_sealed(&own.body)? {
                    // Its callers are told if the leadership is lost meanwhile.
                    self.in_flight.push_front(own);
                    self.unfinished_work.waiting = Some((entry, None));
                    return Ok(());
                }
                self.execute(bytes, &own.body, &own.requests, true)?;
            }
            (Some(bytes), None) => {
                let body = decoded.map_or_else(|| decode_exact(bytes), Ok);
                let body = body.map_err(|error| Fatality::Undecodable { index, error })?;
                if !self.supply_sealed(&body)? {
                    self.unfinished_work.waiting = Some((entry, Some(body)));
                    return Ok(());
                }
                self.execute(bytes, &body, &Requests::default(), false)?;
            }
        }
        if !self.is_stopped() {
            self.engine.applied(index);
        }
        Ok(())
    }

    /// Executes a block. If this replica proposed it (`is_own`), the host has already verified the
    /// signatures of its batches.
    fn execute(
        &mut self,
        bytes: &Bytes,
        body: &Body,
        requests: &Requests,
        is_own: bool,
    ) -> Result<(), Fatality> {
        let body_root = Body::root_of_bytes(bytes);
        let verifier = self.config.verifier.as_ref();
        let execute = if is_own { Ledger::execute_own } else { Ledger::execute_with };
        let BlockResult { header, outcomes, deliveries } =
            execute(&mut self.ledger, body, body_root, verifier);
        check_replay(&self.cluster, &header, self.certified_before.as_ref())?;
        // The host stores the block for readers before the callers get their replies.
        let block = Arc::new(ExecutedBlock { header, body: bytes.clone(), outcomes });
        self.emit(Effect::Executed(block.clone()));
        for (request, result) in requests.deliveries.iter().zip(deliveries) {
            self.reply(*request, Reply::Delivered(result));
        }
        self.reply_with_receipts(requests, &block);
        self.is_header_unrecorded = true;
        self.checkpoints.executed(bytes.len());
        self.examine_parked(body);
        self.follow_validators();
        Ok(())
    }

    /// Sends each caller the receipts of its batch.
    fn reply_with_receipts(&mut self, requests: &Requests, block: &ExecutedBlock) {
        let (height, all) = (block.header.height, &block.outcomes.receipts);
        let mut first = 0;
        for (request, count) in &requests.batches {
            let receipts = all.get(first..first + count).unwrap_or_default().to_vec();
            let first_index = u32::try_from(first).unwrap_or(u32::MAX);
            self.reply(*request, Reply::Receipts { height, first_index, receipts });
            first += count;
        }
    }

    /// Finishes the block that was executed last: signs its header if that is due, answers reads,
    /// and saves a checkpoint if one is due.
    fn finish_block(&mut self) {
        let header = self.ledger.header().clone();
        self.record_executed(&header);
        if !self.is_stopped() {
            self.snapshot_queue.set_due();
            self.answer_reads();
            self.release_sealed();
            self.ledger.work_ahead(self.config.limits.large_table_rows);
            if !self.reserves_checkpoint() {
                self.save_checkpoint_if_due();
            }
        }
    }

    pub(crate) fn save_checkpoint_if_due(&mut self) {
        if self.checkpoints.is_due() {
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
        let through = self.droppable_through(index);
        if let Some((number, write)) = self.engine.checkpointed(index, through, tail) {
            self.emit(Effect::Persist(number, write));
        }
    }
}
