//! Handles the messages between validators: checks their sender, and exchanges votes, certificates
//! and clock notices.
//!
//! A vote is sent to every validator that may still need it. A clock notice tells which votes its
//! sender needs no longer. Peers answer it with their later votes and their last certificate, so
//! lost votes are sent again.

use tributary_chain::Header;

use crate::effect::{Effect, Now, PeerError};
use crate::peer::{
    CertifiedHeader, ClockNotice, DiskRecoveryReply, DiskRecoveryRequest, HeaderVote, KnownMembers,
    PeerMessage, ShutdownNotice,
};
use crate::replica::Replica;
use crate::signing::{IDLE_MS, SIGNED_SPAN_MS};
use crate::votes::{Counted, Tallied};

/// Milliseconds between the clock notices that a replica sends.
pub const CLOCK_INTERVAL_MS: u64 = 250;

impl Replica {
    /// Takes a message of another validator. `from` is the sender's number, which the host has
    /// authenticated.
    ///
    /// # Errors
    /// [`PeerError`] if the message is refused. It may still be reported as evidence.
    pub fn handle_peer(&mut self, from: u16, message: PeerMessage) -> Result<(), PeerError> {
        if self.is_stopped() {
            return Ok(());
        }
        if from == self.config.validator {
            return Err(PeerError::UnknownValidator(from));
        }
        self.note_witness(from, &message);
        if !self.hears(from, &message) || !self.is_witnessed(from, &message)? {
            return Ok(());
        }
        match message {
            PeerMessage::Raft(message) if self.refuses_entries() && message.entries_bytes() > 0 => {
            }
            PeerMessage::Raft(message) => self.engine.receive(from, message, self.now_ms())?,
            PeerMessage::Vote(vote) => self.receive_vote(from, &vote)?,
            PeerMessage::Clock(notice) | PeerMessage::BftClock((notice, _)) => {
                self.receive_notice(from, notice);
            }
            PeerMessage::Snapshot(message) => self.receive_snapshot(from, *message)?,
            PeerMessage::SnapshotOffer(offer) => self.receive_offer(from, *offer)?,
            PeerMessage::SnapshotProgress(progress) => self.receive_progress(from, progress),
            PeerMessage::SnapshotRequest(request) => self.receive_snapshot_request(from, request),
            PeerMessage::ShutdownNotice(ShutdownNotice) => {
                self.gone.insert(from);
                if self.engine.is_bft() {
                    self.engine.peer_ended(from);
                }
            }
            PeerMessage::Certified(message) => self.receive_certificate(message)?,
            PeerMessage::DiskRecovery(request) => self.answer_disk_recovery(from, request),
            PeerMessage::DiskRecoveryReply(reply) => self.receive_recovery(from, reply, None)?,
            PeerMessage::DiskRecoveryMembers((reply, members)) => {
                self.receive_recovery(from, reply, Some(members))?;
            }
            PeerMessage::Change(notice) => self.receive_change_notice(from, notice)?,
            PeerMessage::Bft(message) => self.receive_bft(from, message)?,
            PeerMessage::Forward(forwarded) => self.receive_forwarded(from, *forwarded)?,
            PeerMessage::Standing(standing) => self.receive_standing(from, standing),
            PeerMessage::StateSync(message) => self.receive_state_sync(from, message)?,
        }
        Ok(())
    }

    /// A validator that has left is not heard. One that was added after this replica's state may
    /// lead by now, or may have lost its disk too, so it is heard as far as these take.
    fn hears(&mut self, from: u16, message: &PeerMessage) -> bool {
        self.state_sync.hear(from, self.now_ms());
        let validators = self.ledger.validators();
        if from < validators.next_number {
            return !validators.has_left(from);
        }
        self.engine.ask_too(from);
        matches!(
            message,
            PeerMessage::Raft(_)
                | PeerMessage::Bft(_)
                | PeerMessage::StateSync(_)
                | PeerMessage::Snapshot(_)
                | PeerMessage::SnapshotOffer(_)
                | PeerMessage::DiskRecovery(_)
                | PeerMessage::DiskRecoveryReply(_)
                | PeerMessage::DiskRecoveryMembers(_)
        )
    }

    /// A reader needs a proof of the executed state. Signs the last header. The other validators
    /// sign it too when they receive that vote.
    pub fn handle_certificate_wanted(&mut self) {
        if !self.is_stopped() {
            let counted = self.votes.sign_last();
            self.act_on(counted);
        }
    }

    /// Signs the last header if no block has followed it for [`IDLE_MS`].
    pub(crate) fn sign_if_idle(&mut self, now: Now) {
        // The certificate of the next statement is likely to cover the header.
        let span_end_ms = self.certified_at_ms.saturating_add(SIGNED_SPAN_MS + IDLE_MS);
        if self.votes.schedule.is_in_message_span() && now.monotonic_ms < span_end_ms {
            return;
        }
        if now.monotonic_ms >= self.executed_at_ms.saturating_add(IDLE_MS) {
            self.handle_certificate_wanted();
        }
    }

    /// Records a header that was executed here, and signs it if that is due.
    pub(crate) fn record_executed(&mut self, header: &Header) {
        self.executed_at_ms = self.now_ms();
        let counted = self.votes.executed(header, header.hash(&self.cluster));
        self.act_on(counted);
    }

    /// Answers a replica that has lost its disk.
    fn answer_disk_recovery(&mut self, from: u16, request: DiskRecoveryRequest) {
        let validators = self.ledger.validators();
        // Only a member's lost disk uses up a fault that the set tolerates.
        if validators.is_member(from) {
            self.lost_disks.insert(from, self.now_ms());
        }
        // Under BFT the sender learns of the switch from the engine's messages.
        let Some(engine) = self.engine.raft_mut() else { return };
        let message = engine.answer_disk_recovery(from, request, validators);
        self.emit(Effect::Send { to: from, message });
    }

    fn receive_recovery(
        &mut self,
        from: u16,
        reply: DiskRecoveryReply,
        members: Option<KnownMembers>,
    ) -> Result<(), PeerError> {
        let Some(engine) = self.engine.raft_mut() else { return Ok(()) };
        engine.receive_disk_recovery_reply(from, reply, members, self.ledger.validators())
    }

    fn receive_vote(&mut self, from: u16, vote: &HeaderVote) -> Result<(), PeerError> {
        if vote.vote.validator != from {
            let found = u64::from(vote.vote.validator);
            return Err(PeerError::WrongValidator { expected: from, found });
        }
        let height = vote.height;
        let counted =
            self.votes.received(vote).map_err(|error| PeerError::Vote { height, error })?;
        self.act_on(counted);
        Ok(())
    }

    fn receive_certificate(&mut self, message: CertifiedHeader) -> Result<(), PeerError> {
        // A lost header is certified too, and would look like this replica's divergence.
        if self.ledger.epochs().check(&message.header).is_err() {
            return Ok(());
        }
        self.commit_certified_switch(&message);
        for evidence in self.votes.double_signatures(&self.ledger, &message) {
            self.emit(Effect::Evidence(Box::new(evidence)));
        }
        let height = message.header.height;
        let tallied = self
            .votes
            .certified_elsewhere(&self.cluster, message)
            .map_err(|error| PeerError::Certificate { height, error })?;
        self.act_on(Counted { vote: None, tallied });
        Ok(())
    }

    fn receive_notice(&mut self, from: u16, notice: ClockNotice) {
        self.gone.remove(&from);
        if let Some(now) = self.now {
            self.clocks.hear(from, notice.wall, now);
        }
        for vote in self.votes.votes_for(from, notice.certified_through) {
            self.emit(Effect::Send { to: from, message: PeerMessage::Vote(vote) });
        }
        if let Some(certified) = self.votes.certificate_above(notice.certified_through) {
            self.emit(Effect::Send { to: from, message: PeerMessage::Certified(certified) });
        }
    }

    pub(crate) fn act_on(&mut self, Counted { vote, tallied }: Counted) {
        if let Some(vote) = vote {
            // The others can sign the header only once they know that its block is committed.
            self.engine.broadcast_commit();
            for to in self.others() {
                if self.votes.is_wanted_by(to, vote.height) {
                    self.emit(Effect::Send { to, message: PeerMessage::Vote(vote) });
                }
            }
        }
        match tallied {
            Tallied::Open => {}
            Tallied::Certified(header, certificate) => {
                self.snapshot_queue.note_certified(&header, &certificate);
                self.emit(Effect::Certified { header, certificate });
                self.certified_at_ms = self.now_ms();
                self.snapshot_queue.set_due();
            }
            Tallied::Diverged(fatality) => self.stop(fatality),
        }
        self.ask_for_signature();
    }

    /// Makes the next tick send a clock notice, because a new leader needs it.
    pub(crate) fn send_clock_notice_soon(&mut self) {
        self.clock_notice_sent_at_ms = None;
    }

    pub(crate) fn send_clock_notice(&mut self, now: Now) {
        let due = |last: u64| now.monotonic_ms >= last.saturating_add(CLOCK_INTERVAL_MS);
        // A clock notice would revoke this replica's shutdown notice.
        if !self.resigning && self.clock_notice_sent_at_ms.is_none_or(due) {
            self.clock_notice_sent_at_ms = Some(now.monotonic_ms);
            let certified_through = self.votes.last_certified();
            let notice = ClockNotice { wall: now.wall, certified_through };
            for to in self.others() {
                self.emit(Effect::Send { to, message: self.clock_message(notice) });
            }
            self.send_change_notice();
            self.send_standing();
        }
    }

    /// All validators except this one, the joining one included.
    pub(crate) fn others(&self) -> impl Iterator<Item = u16> + use<> {
        let own = self.config.validator;
        self.ledger.validators().all().filter(|to| *to != own).collect::<Vec<_>>().into_iter()
    }
}
