//! The leader's commit index, as the leader has reported it since this replica started.
//!
//! raft tells a follower of commits only as far as the follower's own log reaches. So a follower
//! that was away would take itself for complete until entries arrive. While it waits for a
//! snapshot, it gets heartbeats only, for as long as that takes. So this leader writes its own
//! commit index into each heartbeat, in the field `index`, which raft leaves at 0 there.
//!
//! Leaders of release 0.1 leave the field at 0. Their appends carry their commit index, and
//! they send an append after the first heartbeat to a follower that lacks entries. So a second
//! heartbeat without an append means that the follower lacks nothing, or needs a snapshot.

use raft::StateRole;
use raft::eraftpb::{Message, MessageType};

use super::engine::Engine;

/// Heartbeats without index and append after which the follower's own commit index counts as the
/// leader's.
const HEARTBEATS_MIN: u32 = 2;

/// See the module head.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct LeaderCommit {
    /// The term of the leader that sent it.
    term: u64,
    index: u64,
    heartbeats: u32,
    is_known: bool,
}

impl LeaderCommit {
    /// The commit index that a message reports, if its type is one that leaders send.
    pub(super) fn in_message(message: &Message) -> Option<Self> {
        let Message { term, commit, index, .. } = *message;
        let heard = |index, heartbeats, is_known| Some(Self { term, index, heartbeats, is_known });
        match message.msg_type {
            MessageType::MsgAppend => heard(commit, 0, true),
            MessageType::MsgHeartbeat if index > 0 => heard(index, 1, true),
            MessageType::MsgHeartbeat => heard(commit, 1, false),
            MessageType::MsgSnapshot => heard(message.get_snapshot().get_metadata().index, 0, true),
            _ => None,
        }
    }

    /// Takes a leader's report. The index that an earlier leader reported is dropped: it may have
    /// been wrong.
    pub(super) fn update(&mut self, reported: Self) {
        let index = if reported.term == self.term { self.index } else { 0 };
        self.term = reported.term;
        self.index = index.max(reported.index);
        self.heartbeats = self.heartbeats.saturating_add(reported.heartbeats);
        self.is_known |= reported.is_known || self.heartbeats >= HEARTBEATS_MIN;
    }

    /// `None` until it is known.
    pub(super) fn index(&self) -> Option<u64> {
        self.is_known.then_some(self.index)
    }
}

/// Notices that the log no longer grows towards what the leader has committed.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Progress {
    /// What the leader had committed when the log last reached the goal before.
    goal: u64,
    /// Ticks since then.
    ticks: u32,
}

impl Progress {
    /// One tick later, the log is committed up to `commit` here and up to `leader_commit` there.
    fn tick(&mut self, commit: u64, leader_commit: u64) {
        if commit >= self.goal {
            *self = Self { goal: leader_commit, ticks: 0 };
        } else {
            self.ticks = self.ticks.saturating_add(1);
        }
    }
}

/// Writes the leader's commit index into its heartbeats.
pub(super) fn add_commit(messages: &mut [Message], commit: u64) {
    for message in messages {
        if message.msg_type == MessageType::MsgHeartbeat {
            message.index = commit;
        }
    }
}

impl Engine {
    /// Whether this follower has lacked the same committed entries for an election timeout. It is
    /// far behind, or the leader no longer has them and it waits for a snapshot.
    pub fn is_catching_up(&self) -> bool {
        !self.role().leads && self.progress.ticks > self.config.election_ticks
    }

    /// Call once for each tick.
    pub(super) fn watch_progress(&mut self) {
        let commit = self.commit();
        self.progress.tick(commit, self.leader_commit().unwrap_or(commit));
    }

    /// Sends this leader's commit index to its followers at once, to each as far as its log is
    /// known to reach.
    pub fn broadcast_commit(&mut self) {
        self.raw.ping();
    }

    /// The commit index that the leader last reported; `None` before that.
    pub fn leader_commit(&self) -> Option<u64> {
        let own = self.commit();
        let reported = self.leader_commit.index().map(|index| index.max(own));
        if self.role().leads { Some(own) } else { reported }
    }

    /// Takes the commit index of a message, if raft now regards its sender as the leader.
    pub(super) fn note_leader_commit(&mut self, from: u64, reported: Option<LeaderCommit>) {
        let raft = &self.raw.raft;
        let follows = raft.state == StateRole::Follower && raft.leader_id == from;
        if let Some(reported) = reported.filter(|reported| follows && raft.term == reported.term) {
            self.leader_commit.update(reported);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(msg_type: MessageType, term: u64, commit: u64) -> Message {
        Message { msg_type, term, commit, ..Message::default() }
    }

    fn heard(messages: &[Message]) -> Option<u64> {
        let mut commit = LeaderCommit::default();
        for reported in messages.iter().filter_map(LeaderCommit::in_message) {
            commit.update(reported);
        }
        commit.index()
    }

    #[test]
    fn the_commit_is_known_after_two_heartbeats_or_one_append() {
        let heartbeat = message(MessageType::MsgHeartbeat, 3, 5);
        let append = message(MessageType::MsgAppend, 3, 90);
        assert_eq!(heard(&[]), None);
        assert_eq!(heard(std::slice::from_ref(&heartbeat)), None);
        assert_eq!(heard(&[heartbeat.clone(), heartbeat.clone()]), Some(5));
        assert_eq!(heard(&[heartbeat.clone(), append.clone()]), Some(90));
        assert_eq!(heard(&[append, heartbeat]), Some(90));
        assert_eq!(heard(&[message(MessageType::MsgHeartbeatResponse, 3, 7)]), None);
    }

    #[test]
    fn a_heartbeat_that_carries_the_commit_makes_it_known() {
        let mut heartbeats = [message(MessageType::MsgHeartbeat, 3, 5)];
        add_commit(&mut heartbeats, 90);
        assert_eq!(heartbeats[0].commit, 5, "raft commits no more than the follower has");
        assert_eq!(heard(&heartbeats), Some(90));
    }

    #[test]
    fn a_log_that_reaches_no_goal_makes_no_progress() {
        let mut progress = Progress::default();
        // Always three entries behind, but each goal is reached.
        (1..100).for_each(|commit| progress.tick(commit, commit + 3));
        assert!(progress.ticks < 3);
        (0..20).for_each(|more| progress.tick(100, 110 + more));
        assert!(progress.ticks > 15);
        progress.tick(140, 140);
        assert_eq!(progress.ticks, 0);
    }

    #[test]
    fn a_later_leader_replaces_what_an_earlier_one_claimed() {
        let wrong = message(MessageType::MsgAppend, 3, 1_000_000);
        let right = message(MessageType::MsgHeartbeat, 4, 10);
        assert_eq!(heard(&[wrong, right]), Some(10));
    }
}
