//! What a host asks a replica between inputs: its role, its progress, and what its next step costs.

use tributary_chain::{EngineKind, ValidatorSet};
use tributary_types::TimeMs;

use crate::effect::ReplicaStatus;
use crate::replica::Replica;

/// The time of a block in progress is usually at most this far ahead of this replica's clock.
const SOON_MS: u64 = 20;

impl Replica {
    /// Whether so much of the log waits to be executed that the host should pass no more inputs:
    /// they would only wait in memory. A replica that waits for sealed pages needs its inputs,
    /// also while it executes what has queued up meanwhile.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.engine.unapplied_bytes() > self.config.limits.unexecuted_bytes_max
            && !(self.sealed.blocks_execution() || self.sealed.has_backlog() || self.is_switching())
    }

    /// Whether little work is due: at most `bytes` of the log wait to be executed, no checkpoint is
    /// near or requested by a peer, and no state root over many changes is due.
    #[must_use]
    pub fn is_at_rest(&self, bytes: usize) -> bool {
        let soon = self.now.map_or(TimeMs::default(), |now| now.wall.plus_ms(SOON_MS));
        self.engine.unapplied_bytes() <= bytes
            && !self.checkpoints.is_near()
            && !self.is_state_requested()
            && !self.reads.want_provable()
            && !self.ledger.has_much_to_hash(soon)
    }

    /// Whether the next step executes a block, or signs one.
    #[must_use]
    pub fn is_about_to_execute(&self) -> bool {
        let executes = self.unfinished_work.executes() && !self.sealed.blocks_execution();
        self.effects.is_empty() && (self.is_header_unrecorded || executes)
    }

    /// Whether the next step looks for a state to send. That may copy the whole state.
    #[must_use]
    pub fn is_about_to_send_state(&self) -> bool {
        self.effects.is_empty() && self.snapshot_queue.is_due()
    }

    /// Whether this replica leads, as far as it knows.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.engine.role().leads
    }

    /// The leader's validator number, if known.
    #[must_use]
    pub fn leader_hint(&self) -> Option<u16> {
        self.engine
            .role()
            .leader
            .filter(|leader| !self.resigning || *leader != self.config.validator)
    }

    #[must_use]
    pub fn status(&self) -> ReplicaStatus {
        let role = self.engine.role();
        ReplicaStatus {
            term: role.term,
            leader: role.leader,
            commit: self.engine.commit(),
            leader_commit: self.engine.leader_commit(),
            is_catching_up: self.engine.is_catching_up(),
            applied: self.engine.last_applied().index,
            height: self.ledger.header().height,
            last_certified: self.votes.last_certified(),
            log_first: self.engine.first_index(),
            log_last: self.engine.last_index(),
            pending_requests: self.pending.len(),
            pending_bytes: self.pending.bytes(),
            in_flight_blocks: self.in_flight.len(),
            pending_reads: self.reads.len(),
            recovering_lost_disk: self.recovering_lost_disk,
            missing_sealed_pages: self.sealed.missing(),
            lacks_sealed_pages: self.sealed.lacks_pages(),
        }
    }

    /// How many validators a commit needs.
    #[must_use]
    pub fn commit_quorum(&self) -> usize {
        self.commit_quorum_of(self.ledger.validator_set())
    }

    pub(crate) fn commit_quorum_of(&self, set: &ValidatorSet) -> usize {
        let engine = if self.engine.is_bft() { EngineKind::Bft } else { EngineKind::Raft };
        engine.ordering_quorum(set.keys().len())
    }
}
