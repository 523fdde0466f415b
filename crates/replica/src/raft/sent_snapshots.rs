//! Snapshots on their way to followers. raft waits until it learns what became of each. A snapshot
//! that is not answered in time counts as lost.

use std::collections::BTreeMap;

use raft::{ProgressState, SnapshotStatus};

use super::codec::RaftMessage;
use super::engine::{Engine, raft_id};
use crate::engine::LogPosition;

/// Ticks since each snapshot left this node, by raft id of the follower.
#[derive(Debug, Default)]
pub(super) struct SentSnapshots(BTreeMap<u64, u32>);

impl Engine {
    /// Whether raft waits to learn what became of a snapshot to this follower.
    pub fn awaits_snapshot(&self, to: u16) -> bool {
        let progress = self.raw.raft.prs().get(raft_id(to));
        progress.is_some_and(|progress| progress.state == ProgressState::Snapshot)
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
        self.sent_snapshots.0.remove(&raft_id(to));
        if let Some(progress) = self.raw.raft.mut_prs().get_mut(raft_id(to)) {
            progress.pending_snapshot = position.index;
        }
    }

    /// Whether this node has taken a snapshot that is not durable yet.
    pub fn is_installing(&self) -> bool {
        self.unpersisted.is_installing()
    }

    /// A snapshot has left this node, or its receiver reports progress. That one answers through raft.
    pub fn snapshot_sent(&mut self, to: u16) {
        self.sent_snapshots.0.insert(raft_id(to), 0);
    }

    /// A snapshot could not be sent.
    pub fn snapshot_failed(&mut self, to: u16) {
        self.sent_snapshots.0.remove(&raft_id(to));
        self.raw.report_snapshot(raft_id(to), SnapshotStatus::Failure);
    }

    /// One tick has passed. A follower that has not answered in time gets another snapshot.
    pub(super) fn age_snapshots(&mut self) {
        let prs = self.raw.raft.prs();
        self.sent_snapshots.0.retain(|id, _| {
            prs.get(*id).is_some_and(|progress| progress.state == ProgressState::Snapshot)
        });
        self.sent_snapshots.0.values_mut().for_each(|ticks| *ticks += 1);
        let limit = self.config.snapshot_install_ticks_max;
        let late = |(id, ticks): (&u64, &u32)| (*ticks > limit).then_some(*id);
        let late: Vec<u64> = self.sent_snapshots.0.iter().filter_map(late).collect();
        for id in late {
            self.sent_snapshots.0.remove(&id);
            self.raw.report_snapshot(id, SnapshotStatus::Failure);
        }
    }
}
