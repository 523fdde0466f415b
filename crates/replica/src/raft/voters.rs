//! raft's configuration. It is a function of the executed state, so nothing else stores it.
//!
//! The block with a switch is an ordinary body in an entry of raft's type for configuration changes.
//! raft never reads that entry's data. The type makes it refuse to stand for election while such an
//! entry is committed and not executed. A leader proposes one only after it has executed the last,
//! so no two replicas that can lead differ by more than one voter.

use raft::eraftpb::{
    ConfChangeSingle, ConfChangeType, ConfChangeV2, ConfState, Entry, EntryType, Message,
    MessageType,
};
use raft::{INVALID_ID, INVALID_INDEX, StateRole};
use tributary_ledger::Validators;

use super::engine::{Engine, raft_id};
use crate::effect::Fatality;
use crate::engine::LogPosition;

/// The type of the entries that switch the validators.
pub(super) const SWITCH_ENTRY: EntryType = EntryType::EntryConfChangeV2;

/// The configuration at validator `own`. If that is no member, it is a learner even before the state
/// knows of it: raft installs no snapshot whose configuration lacks its node.
pub(super) fn configuration(validators: &Validators, own: u16) -> ConfState {
    let outsider = validators.key_of(own).is_none().then_some(own);
    let learners = validators.joining().into_iter().chain(outsider).map(raft_id);
    ConfState::from((validators.numbers.iter().copied().map(raft_id), learners))
}

impl Engine {
    /// Brings raft's configuration in line with the executed state.
    ///
    /// # Errors
    /// raft refuses the change.
    pub fn set_members(&mut self, validators: &Validators) -> Result<(), Fatality> {
        // A validator that leaves hears nothing afterwards.
        self.broadcast_commit();
        let wanted = configuration(validators, self.config.validator);
        let now = self.raw.raft.prs().conf().to_conf_state();
        let new_voters = wanted.voters.iter().filter(|id| !now.voters.contains(id));
        let new_learners = wanted.learners.iter().filter(|id| !now.learners.contains(id));
        let mut left: Vec<_> = now.voters.iter().chain(&now.learners).collect();
        left.retain(|id| !wanted.voters.contains(id) && !wanted.learners.contains(id));
        left.sort_unstable();
        let changes = new_voters
            .map(|id| (ConfChangeType::AddNode, *id))
            .chain(new_learners.map(|id| (ConfChangeType::AddLearnerNode, *id)))
            .chain(left.into_iter().map(|id| (ConfChangeType::RemoveNode, *id)));
        for (change_type, node_id) in changes {
            let single = ConfChangeSingle { change_type, node_id, ..Default::default() };
            let change = ConfChangeV2 { changes: vec![single].into(), ..Default::default() };
            self.raw
                .apply_conf_change(&change)
                .map_err(|error| Fatality::Members(error.to_string()))?;
        }
        let raft = &mut self.raw.raft;
        if !raft.promotable() && raft.state != StateRole::Follower {
            raft.become_follower(raft.term, INVALID_ID);
        }
        self.raw.mut_store().set_configuration(wanted);
        self.pin_election_timeout();
        Ok(())
    }

    /// Whether this leader has committed in its term, has executed every earlier switch, and does
    /// not hand over.
    pub fn may_switch(&self) -> bool {
        self.may_read() && !self.may_have_open_switch() && !self.is_transferring_leadership()
    }

    /// Whether this leader's log may have a switch that is not executed.
    pub fn may_have_open_switch(&self) -> bool {
        self.raw.raft.has_pending_conf()
    }

    /// Whether the log has a switch that is not executed.
    pub fn has_unapplied_switch(&self) -> bool {
        self.log().has_unapplied_switch()
    }

    /// Whether this leader's whole log is durable at a validator.
    pub fn has_whole_log(&self, validator: u16) -> bool {
        self.confirmed_by(validator) == Some(self.raw.raft.raft_log.last_index())
    }

    /// As [`Engine::propose`], for a block that switches the validators.
    pub fn propose_switch(&mut self, data: Vec<u8>) -> Option<LogPosition> {
        if self.raw.raft.state != StateRole::Leader || !self.may_switch() {
            return None;
        }
        let raft = &mut self.raw.raft;
        let entry = Entry { entry_type: SWITCH_ENTRY, data: data.into(), ..Default::default() };
        if !raft.append_entry(&mut [entry]) {
            return None;
        }
        raft.pending_conf_index = raft.raft_log.last_index();
        raft.bcast_append();
        Some(LogPosition { index: raft.pending_conf_index, term: raft.term })
    }

    /// Steps a message. A joining validator with an empty log gets a snapshot, also if the leader
    /// has the whole log: it then fetches the old blocks with their certificates, which a log lacks.
    pub(super) fn step_with_snapshot_for_learner(
        &mut self,
        mut message: Message,
    ) -> raft::Result<()> {
        let (raft, from) = (&self.raw.raft, message.from);
        let is_empty_learner = message.msg_type == MessageType::MsgAppendResponse
            && message.reject
            && message.reject_hint == 0
            && raft.prs().conf().learners().contains(&from);
        if !is_empty_learner {
            return self.raw.step(message);
        }
        message.request_snapshot = self.log().applied().index;
        let result = self.raw.step(message);
        if let Some(progress) = self.raw.raft.mut_prs().get_mut(from) {
            progress.pending_request_snapshot = INVALID_INDEX;
        }
        result
    }
}
