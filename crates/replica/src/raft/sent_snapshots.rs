//! Snapshots on their way to followers. raft waits until it learns what became of each. A snapshot
//! that is not answered in time counts as lost.
//!
//! raft knows nothing of a snapshot that a follower has requested, and goes on sending entries. Such a
//! snapshot ends only by that time limit, so a follower cannot keep its leader busy with requests.

use std::collections::BTreeMap;

use raft::eraftpb::{Message, MessageType};
use raft::{ProgressState, SnapshotStatus, StateRole, Storage as _};

use super::codec::RaftMessage;
use super::engine::{Engine, raft_id};
use crate::engine::LogPosition;

/// Both maps are by the raft id of the follower.
#[derive(Debug, Default)]
pub(super) struct SentSnapshots {
    /// Ticks since the snapshot left this node.
    sent: BTreeMap<u64, u32>,
    /// Ticks since a requested snapshot last made progress. `None` before it is offered.
    pub(super) requested: BTreeMap<u64, Option<u32>>,
}

impl Engine {
    /// Whether a snapshot to this follower is due or on its way.
    pub fn awaits_snapshot(&self, to: u16) -> bool {
        let is_requested = self.sent_snapshots.requested.contains_key(&raft_id(to));
        let progress = self.raw.raft.prs().get(raft_id(to));
        progress.is_some_and(|progress| is_requested || progress.state == ProgressState::Snapshot)
    }

    /// A follower requests a state after the entry `applied`. Returns its announcement if this node
    /// leads and has such a state, and no other snapshot is on its way.
    pub fn grant_snapshot(&mut self, to: u16, applied: u64) -> Option<RaftMessage> {
        let raft = &self.raw.raft;
        if raft.state != StateRole::Leader || self.awaits_snapshot(to) {
            return None;
        }
        raft.prs().get(raft_id(to))?;
        let (msg_type, to) = (MessageType::MsgSnapshot, raft_id(to));
        let mut message =
            Message { msg_type, from: raft.id, to, term: raft.term, ..Message::default() };
        message.set_snapshot(self.log().snapshot(applied.checked_add(1)?, to).ok()?);
        self.sent_snapshots.requested.insert(to, None);
        Some(RaftMessage(message))
    }

    /// The state at `position` is being sent now. It may be later than the one that raft asked for,
    /// so the announcement and raft's record are corrected. The host will report whether the
    /// snapshot was sent.
    pub fn announce_snapshot(
        &mut self,
        to: u16,
        announcement: &mut RaftMessage,
        position: LogPosition,
    ) {
        let metadata = announcement.0.mut_snapshot().mut_metadata();
        (metadata.index, metadata.term) = (position.index, position.term);
        self.sent_snapshots.sent.remove(&raft_id(to));
        if let Some(progress) = self.raw.raft.mut_prs().get_mut(raft_id(to))
            && progress.state == ProgressState::Snapshot
        {
            progress.pending_snapshot = position.index;
        }
    }

    /// Whether this node has taken a snapshot that is not durable yet.
    pub fn is_installing(&self) -> bool {
        self.unpersisted.is_installing()
    }

    /// A snapshot has left this node, or its receiver reports progress. That one answers through raft.
    pub fn snapshot_sent(&mut self, to: u16) {
        self.sent_snapshots.sent.insert(raft_id(to), 0);
        self.sent_snapshots.requested.entry(raft_id(to)).and_modify(|ticks| *ticks = Some(0));
    }

    /// A snapshot could not be sent.
    pub fn snapshot_failed(&mut self, to: u16) {
        self.sent_snapshots.sent.remove(&raft_id(to));
        self.raw.report_snapshot(raft_id(to), SnapshotStatus::Failure);
    }

    /// One tick has passed. A follower that has not answered in time gets another snapshot.
    pub(super) fn age_snapshots(&mut self) {
        let prs = self.raw.raft.prs();
        self.sent_snapshots.sent.retain(|id, _| {
            prs.get(*id).is_some_and(|progress| progress.state == ProgressState::Snapshot)
        });
        self.sent_snapshots.sent.values_mut().for_each(|ticks| *ticks += 1);
        let limit = self.config.snapshot_install_ticks_max;
        self.sent_snapshots.requested.values_mut().flatten().for_each(|ticks| *ticks += 1);
        self.sent_snapshots.requested.retain(|_, ticks| *ticks <= Some(limit));
        let late = |(id, ticks): (&u64, &u32)| (*ticks > limit).then_some(*id);
        let late: Vec<u64> = self.sent_snapshots.sent.iter().filter_map(late).collect();
        for id in late {
            self.sent_snapshots.sent.remove(&id);
            self.raw.report_snapshot(id, SnapshotStatus::Failure);
        }
    }
}
