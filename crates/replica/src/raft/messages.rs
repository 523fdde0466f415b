//! The way of raft's messages to and from peers.
//!
//! A message of a peer passes three checks before raft sees it: its addresses must be those of the
//! connection, a node without its old disk must be allowed to act on it
//! ([`super::disk_recovery`]), and raft must survive it ([`super::guard`]).

use raft::eraftpb::{Message, MessageType};
use tributary_ledger::Validators;

use super::codec::RaftMessage;
use super::engine::{Engine, raft_id, validator_of};
use super::guard::{self, Verdict};
use super::handover::Offers;
use super::leader_commit::LeaderCommit;
use super::voters;
use crate::effect::PeerError;
use crate::engine::{LogPosition, Outgoing};
use crate::peer::PeerMessage;

/// raft sends one more append for each answered heartbeat, in case the earlier ones are lost. On a
/// narrow link they are only late, and full appends would pile up. A single entry may be larger.
const EXTRA_APPEND_BYTES_MAX: u64 = 16 << 10;

impl Engine {
    /// Takes a message that the validator `from` sent to this node.
    ///
    /// # Errors
    /// The rule that the message breaks.
    pub fn receive(
        &mut self,
        from: u16,
        message: RaftMessage,
        now_ms: u64,
    ) -> Result<(), PeerError> {
        let RaftMessage(message) = message;
        self.check_addresses(from, &message)?;
        if message.has_snapshot() {
            return Err(PeerError::Raft("a snapshot without its state"));
        }
        if !self.may_process(&message) {
            return Ok(());
        }
        self.offers.note(from, &message, now_ms);
        self.step(message).map_err(PeerError::Raft)
    }

    /// Whether this node may act on the announcement of a snapshot. Ask this before
    /// [`Engine::wanted_snapshot`] and [`Engine::receive_snapshot`].
    ///
    /// # Errors
    /// It is not from the validator `from` to this node.
    pub fn admits_snapshot(
        &self,
        from: u16,
        announcement: &RaftMessage,
    ) -> Result<bool, PeerError> {
        self.check_addresses(from, &announcement.0)?;
        Ok(self.may_process(&announcement.0))
    }

    /// The position of the announced snapshot, if raft will install it.
    ///
    /// # Errors
    /// The rule that the announcement breaks.
    pub fn wanted_snapshot(
        &self,
        announcement: &RaftMessage,
    ) -> Result<Option<LogPosition>, PeerError> {
        let (raft, message) = (&self.raw.raft, &announcement.0);
        guard::admit(raft, &mut message.clone()).map_err(PeerError::Raft)?;
        let is_wanted = guard::check_snapshot(raft, message).map_err(PeerError::Raft)?;
        let metadata = message.get_snapshot().get_metadata();
        Ok(is_wanted.then_some(LogPosition { index: metadata.index, term: metadata.term }))
    }

    /// The position of a snapshot that this node's leader announces, if the log has that entry and it
    /// is not executed.
    pub fn unapplied_position(&self, announcement: &RaftMessage) -> Option<LogPosition> {
        let (raft, message) = (&self.raw.raft, &announcement.0);
        let metadata = message.get_snapshot().get_metadata();
        let (index, term) = (metadata.index, metadata.term);
        let is_of_leader = (message.term, message.from) == (raft.term, raft.leader_id);
        (is_of_leader && index > self.last_applied().index && raft.raft_log.match_term(index, term))
            .then_some(LogPosition { index, term })
    }

    /// Takes the announcement of a snapshot. `validators` are those of its verified state if it is
    /// wanted, and otherwise those of the executed state.
    ///
    /// # Errors
    /// The rule that the announcement breaks.
    pub fn receive_snapshot(
        &mut self,
        announcement: RaftMessage,
        validators: &Validators,
    ) -> Result<(), PeerError> {
        let RaftMessage(mut message) = announcement;
        // The voters in the message are only for replicas of release 0.1.
        let configuration = voters::configuration(validators, self.config.validator);
        message.mut_snapshot().mut_metadata().set_conf_state(configuration);
        self.step(message).map_err(PeerError::Raft)
    }

    fn check_addresses(&self, from: u16, message: &Message) -> Result<(), PeerError> {
        for (expected, found) in [(from, message.from), (self.config.validator, message.to)] {
            if found != raft_id(expected) {
                let found = found.wrapping_sub(1);
                return Err(PeerError::WrongValidator { expected, found });
            }
        }
        Ok(())
    }

    fn step(&mut self, mut message: Message) -> Result<(), &'static str> {
        if guard::admit(&self.raw.raft, &mut message)? == Verdict::Ignore {
            return Ok(());
        }
        // A timeout-now starts an election, on which raft 0.7.0 panics while a snapshot is being
        // installed: see `Engine::tick` in `election`.
        if message.msg_type == MessageType::MsgTimeoutNow && !self.may_stand() {
            return Ok(());
        }
        let (from, reported) = (message.from, LeaderCommit::in_message(&message));
        let append_bytes_max = self.raw.raft.max_msg_size;
        if message.msg_type == MessageType::MsgHeartbeatResponse {
            self.raw.raft.max_msg_size = EXTRA_APPEND_BYTES_MAX;
        }
        let result = self.step_with_snapshot_for_learner(message);
        self.raw.raft.max_msg_size = append_bytes_max;
        self.pin_election_timeout();
        self.note_leader_commit(from, reported);
        match result {
            // The sender has left, or was added after this replica's state.
            Ok(()) | Err(raft::Error::StepPeerNotFound) => Ok(()),
            Err(_) => Err("raft rejects it"),
        }
    }
}

/// Appends raft's messages to those that the replica has to send.
pub(super) fn add_outgoing(outgoing: &mut Vec<Outgoing>, messages: Vec<Message>, offers: &Offers) {
    outgoing.reserve(messages.len());
    for mut message in messages {
        let Some(to) = validator_of(message.to) else { continue };
        outgoing.push(if message.has_snapshot() {
            Outgoing::Snapshot { to, announcement: RaftMessage(message) }
        } else {
            offers.add_own(&mut message);
            Outgoing::Message { to, message: PeerMessage::Raft(RaftMessage(message)) }
        });
    }
}
