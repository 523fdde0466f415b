//! Carries out the effects of the replica, in the order in which it emits them.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tributary_chain::channel::OutboxSlice;
use tributary_chain::{Certificate, Header};
use tributary_replica::store::LogWrite;
use tributary_replica::{Effect, ExecutedBlock, PeerMessage, Reply, RequestId};
use tributary_service::data_dir;
use tributary_wire::node::{NodeError, Submitted};
use tributary_wire::peer::PeerFrame;

use super::driver::{ChainDriver, End, PendingRequest};
use super::input::{MessageRange, ReplySender};
use crate::history::archive::ArchiveJob;
use crate::history::archive::checkpoints::CheckpointJob;
use crate::storage::log::{LogJob, SLOW_SYNC};

/// Largest log write, in bytes of entries, that a chain makes itself instead of handing it to
/// the log's thread. Also the largest input that runs inline. Anything larger takes longer than
/// the way to another thread and back.
pub(super) const INLINE_BYTES_MAX: usize = 16 << 10;

/// How long effects are carried out before the thread looks at its inputs again. This is much
/// shorter than an election timeout, and than the execution of a full block.
const EFFECTS_MS_MAX: u64 = 5;

/// Whether the replica has more to do now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Progress {
    /// No: it goes on with the next input or tick.
    Idle,
    /// Yes: it goes on as soon as the thread has looked at its inputs.
    Busy,
}

impl ChainDriver {
    /// Carries out effects until the replica has no more or should wait, for [`EFFECTS_MS_MAX`] at
    /// most. A replica that is behind is not interrupted.
    pub(super) fn carry_out_effects(&mut self) -> Result<Progress, End> {
        let until = Instant::now() + Duration::from_millis(EFFECTS_MS_MAX);
        if let Some(effect) = self.left_effect.take() {
            self.carry_out(effect)?;
        }
        while let Some(effect) = self.replica.poll_effect() {
            let is_write = matches!(effect, Effect::Persist(..));
            self.carry_out(effect)?;
            if is_write && self.should_confirm_first() {
                return Ok(Progress::Idle);
            }
            if Instant::now() >= until && !self.replica.is_behind() {
                return Ok(Progress::Busy);
            }
        }
        Ok(Progress::Idle)
    }

    /// Whether a follower should wait for the write that it has just started before it executes.
    ///
    /// An append also tells that the block before it is committed. If the follower executed that
    /// block at once, it could confirm the new one only afterwards, and the leader's callers would
    /// wait for both. Any other input ends the wait too, so a follower with a backlog loses no time.
    pub(super) fn should_confirm_first(&self) -> bool {
        self.writes_under_way > 0
            && !self.replica.is_leader()
            && self.replica.is_about_to_execute()
            && !self.replica.is_behind()
    }

    pub(super) fn carry_out(&mut self, effect: Effect) -> Result<(), End> {
        match effect {
            Effect::Persist(number, write) => self.persist(number, write),
            Effect::Send { to, message } => {
                if !self.send_to_peer(to, &message) {
                    self.metrics.peer_queue_full();
                    self.replica.handle_peer_unreachable(to);
                }
                Ok(())
            }
            Effect::SendSnapshot { to, message } => {
                self.send_whole_snapshot(to, message);
                Ok(())
            }
            Effect::KeepCheckpoint { .. } => {
                self.outputs.snapshots.keeps_next = true;
                Ok(())
            }
            Effect::FetchSnapshot(task) => {
                self.fetch_snapshot(*task);
                Ok(())
            }
            Effect::Reply { request, reply } => {
                self.reply(request, reply);
                Ok(())
            }
            Effect::Executed(block) => self.executed(block),
            Effect::Certified { header, certificate } => self.certified(header, certificate),
            Effect::SaveCheckpoint { checkpoint, complete } => {
                if complete {
                    // This may be a received state, whose header may be certified next.
                    self.captures.capture(self.replica.ledger());
                    self.note_validators();
                    self.free_replaced_state();
                    self.saving = Some((checkpoint.index, checkpoint.header.clone()));
                }
                let done = self.outputs.completed.clone();
                let keeper = self.outputs.snapshots.take_keeper();
                let job = CheckpointJob { checkpoint, complete, keeper, done };
                self.archive(ArchiveJob::Checkpoint(job))
            }
            Effect::Sealed(job) => {
                self.outputs.sealed.begin(job);
                Ok(())
            }
            Effect::Sign(message) => {
                self.sign(message);
                Ok(())
            }
            Effect::LeaderChanged { leader, term } => {
                self.note_leader(leader, term);
                Ok(())
            }
            Effect::DiskRecovered => {
                tracing::info!(chain = %self.chain, "recovery from the lost disk is complete");
                if let Err(error) = data_dir::returned(&self.outputs.data_dir, self.chain) {
                    tracing::warn!(chain = %self.chain, %error, "the next start recovers again");
                }
                Ok(())
            }
            Effect::Evidence(pair) => {
                let members = &self.replica.ledger().validators().numbers;
                self.outputs.evidence.keep(*pair, members, Instant::now());
                // The node's status must name the signer as soon as a router can get the evidence.
                self.publish_engine();
                Ok(())
            }
            Effect::Fatal(fatality) => Err(End::Fatal(fatality)),
        }
    }

    /// Writes to the log at once if no input waits for this chain; else hands the write to
    /// the log's thread.
    fn persist(&mut self, number: u64, write: LogWrite) -> Result<(), End> {
        let left = if self.queues.are_empty() && self.may_bypass_log_thread(&write) {
            let left = self.outputs.log.try_write(vec![write], SLOW_SYNC).map_err(End::Storage)?;
            left.and_then(|mut it| it.pop())
        } else {
            Some(write)
        };
        let Some(write) = left else {
            self.replica.handle_persisted(number);
            return Ok(());
        };
        self.queue_write(number, write)
    }

    pub(super) fn queue_write(&mut self, number: u64, write: LogWrite) -> Result<(), End> {
        self.writes_under_way += 1;
        let done = self.outputs.completed.clone();
        self.outputs.log_jobs.send(LogJob { number, write, done }).map_err(|_| End::Gone)
    }

    /// Writes of a chain stay in order: it makes none itself while the log's thread still has one.
    pub(super) fn may_bypass_log_thread(&self, write: &LogWrite) -> bool {
        let bytes: usize = write.entries.iter().map(|entry| entry.data.len()).sum();
        self.writes_under_way == 0 && bytes <= INLINE_BYTES_MAX
    }

    fn executed(&mut self, block: Arc<ExecutedBlock>) -> Result<(), End> {
        self.captures.capture(self.replica.ledger());
        self.note_validators();
        self.metrics.executed(self.replica.ledger(), &block);
        self.outputs.published.pacer.follow(self.replica.ledger());
        self.outputs.published.quotas.count_block(self.replica.ledger(), &block);
        let reader = self.outputs.reader.clone();
        reader.block_is_executed(block.clone());
        self.answer_aligned_reads();
        self.archive(ArchiveJob::Block { reader, block })
    }

    fn certified(&mut self, header: Header, certificate: Certificate) -> Result<(), End> {
        self.metrics.certified(header.height);
        let reader = self.outputs.reader.clone();
        reader.header_is_certified(header.clone(), certificate.clone());
        self.publish_certified(&header, &certificate);
        self.archive(ArchiveJob::Certificate { reader, header, certificate })
    }

    /// Publishes a certified header for relays' requests. The certificate of a lower header
    /// may come after that of a higher one. Then the view stays as it is, but requests that
    /// wait for a certificate are woken all the same.
    fn publish_certified(&mut self, header: &Header, certificate: &Certificate) {
        let view = self.captures.certify(header, certificate).map(Arc::new);
        if let Some(view) = &view {
            self.outputs.published.recent_views.add(view, self.replica.ledger().epochs().present());
        }
        self.outputs.certified.send_modify(|current| {
            let known = current.as_ref().map(|current| current.header.height);
            if view.is_some() && known.is_none_or(|known| known < header.height) {
                *current = view;
            }
        });
    }

    fn archive(&self, job: ArchiveJob) -> Result<(), End> {
        self.outputs.archive.send(job).map_err(|_| End::Gone)
    }

    /// Returns false if the message is lost.
    fn send_to_peer(&self, to: u16, message: &PeerMessage) -> bool {
        let (network, chain, from) = (&self.outputs.network, self.chain, self.validator);
        match message.split_at_block() {
            Some((head, block)) => {
                network.send_block(to, PeerFrame::encode(chain, from, &head), block)
            }
            None => network.send(to, PeerFrame::encode(chain, from, message), message.is_urgent()),
        }
    }

    fn reply(&mut self, request: RequestId, reply: Reply) {
        match self.waiting.remove(&request) {
            Some(PendingRequest::Submit { received, reply: to }) => {
                if matches!(reply, Reply::Receipts { .. }) {
                    self.metrics.committed(received.elapsed());
                }
                self.answer(to, self.submitted(reply));
            }
            Some(PendingRequest::Deliver { reply: to }) => {
                let result = match reply {
                    Reply::Delivered(result) => Ok(result.map_err(|error| error.to_string())),
                    other => Err(self.not_done(other)),
                };
                self.answer(to, result);
            }
            Some(PendingRequest::StateRead(read)) => match reply {
                Reply::ReadReady => self.align_read(read),
                other => self.answer(read.reply, Err(self.not_done(other))),
            },
            None => tracing::error!(chain = %self.chain, ?request, "reply to an unknown request"),
        }
    }

    fn submitted(&self, reply: Reply) -> Result<Submitted, NodeError> {
        match reply {
            Reply::Receipts { height, first_index, receipts } => {
                Ok(Submitted { chain: self.chain, height, first_index, receipts })
            }
            other => Err(self.not_done(other)),
        }
    }

    /// The error of a request that was not carried out, whatever its kind.
    fn not_done(&self, reply: Reply) -> NodeError {
        match reply {
            Reply::NotLeader { hint } => NodeError::NotLeader { chain: self.chain, leader: hint },
            Reply::Unknown => NodeError::OutcomeUnknown,
            Reply::Overloaded { retry_after_ms } => NodeError::Overloaded { retry_after_ms },
            Reply::Refused(error) => NodeError::Refused(error.to_string()),
            Reply::TooLarge { bytes, limit } => {
                NodeError::Refused(format!("{bytes} bytes, at most {limit} are allowed"))
            }
            Reply::Receipts { .. } | Reply::Delivered(_) | Reply::ReadReady => {
                tracing::error!(chain = %self.chain, "a reply of the wrong kind");
                NodeError::OutcomeUnknown
            }
        }
    }

    pub(super) fn messages(&self, range: MessageRange) -> Option<OutboxSlice> {
        self.replica.ledger().messages_through(range.peer, range.after, range.through)
    }

    pub(super) fn answer<T>(&self, to: ReplySender<T>, result: Result<T, NodeError>) {
        if to.send(result).is_err() {
            tracing::debug!(chain = %self.chain, "a caller left before its reply");
        }
    }
}
