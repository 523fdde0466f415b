//! How much of the log stays after a checkpoint.
//!
//! Two parts stay. The first is a tail of fixed size, so that a follower that was away for a moment
//! needs no snapshot. The second is what a connected follower still lacks, or will lack after the
//! snapshot that it is being sent. Without that part it would need another snapshot, again and
//! again while the load lasts. A streamed snapshot may take minutes, so it has a higher limit.
//!
//! Only a leader knows what its followers lack. Other replicas keep as much as the limit allows,
//! because each may lead next. A follower that needed a snapshot from a new leader could make the
//! chain wait for a certificate.

use std::collections::BTreeMap;

use raft::{Progress, ProgressState, StateRole};

use super::engine::{Engine, raft_id};
use crate::engine::Tail;
use crate::store::LogWrite;

/// Ticks since each follower was last heard, by raft id. raft's own record is not enough: it is
/// cleared with each election timeout.
#[derive(Debug, Default)]
pub(super) struct SilentTicks(BTreeMap<u64, u32>);

impl Engine {
    /// One tick has passed: a leader records which followers are connected.
    pub(super) fn count_silent_ticks(&mut self) {
        if self.raw.raft.state != StateRole::Leader {
            self.silent_ticks.0.clear();
            self.streamed_to.clear();
            return;
        }
        for (id, progress) in self.raw.raft.prs().iter() {
            let ticks = self.silent_ticks.0.entry(*id).or_default();
            *ticks = if progress.recent_active { 0 } else { ticks.saturating_add(1) };
            if *ticks > self.config.election_ticks && progress.state != ProgressState::Snapshot {
                self.streamed_to.remove(id);
            }
        }
    }

    /// This follower gets a streamed snapshot. The log stays until it has caught up or falls silent.
    pub fn keep_log_for(&mut self, follower: u16) {
        self.streamed_to.insert(raft_id(follower));
    }

    pub fn keeps_log_for_snapshot(&self) -> bool {
        !self.streamed_to.is_empty()
    }

    /// The last entry that may be dropped in spite of streamed snapshots, after a checkpoint that
    /// covers the log up to `through`.
    fn unneeded_by_streams(&mut self, through: u64) -> u64 {
        let prs = self.raw.raft.prs();
        let is_behind = |it: &Progress| it.state == ProgressState::Snapshot || it.matched < through;
        self.streamed_to.retain(|id| prs.get(*id).is_some_and(is_behind));
        let followers = self.streamed_to.iter().filter_map(|id| prs.get(*id));
        let least = followers.map(|it| it.matched.max(it.pending_snapshot)).min();
        least.map_or(through, |least| {
            let beyond_limit =
                self.log().compaction_before(through, self.config.log_snapshot_bytes);
            least.max(beyond_limit.unwrap_or(0))
        })
    }

    /// A checkpoint at `index` is durable. Drops the entries up to `through` except for a tail, and
    /// returns the write that does the same on disk.
    pub fn checkpointed(
        &mut self,
        index: u64,
        through: u64,
        tail: Tail,
    ) -> Option<(u64, LogWrite)> {
        self.unpersisted.checkpointed(index);
        let unneeded = self.unneeded_by_streams(through);
        let log = self.raw.store();
        let needless = log.compaction_before(through.min(self.least_matched()), tail.bytes);
        let compact_to = needless.max(log.compaction_before(through, tail.lag_bytes))?;
        let compact_to = Some(compact_to.min(unneeded)).filter(|to| *to >= log.first_index())?;
        self.raw.mut_store().compact(compact_to);
        let chain = self.config.chain;
        let write = LogWrite { chain, compact_to: Some(compact_to), ..LogWrite::default() };
        Some((self.unpersisted.last_number(), write))
    }

    /// The index up to which every connected follower has the log. A follower that is being sent a
    /// snapshot counts with the snapshot's index. 0 if this node does not lead, and so does not
    /// know.
    fn least_matched(&self) -> u64 {
        let raft = &self.raw.raft;
        if raft.state != StateRole::Leader {
            return 0;
        }
        let others = raft.prs().iter().filter(|(id, _)| **id != raft.id);
        let matched = others.filter_map(|(id, progress)| match progress.state {
            ProgressState::Snapshot => Some(progress.pending_snapshot),
            _ => self.is_connected(*id).then_some(progress.matched),
        });
        matched.min().unwrap_or(u64::MAX)
    }

    /// Whether a follower was heard lately, or this leader is too new to tell.
    fn is_connected(&self, id: u64) -> bool {
        self.silent_ticks.0.get(&id).is_none_or(|ticks| *ticks <= self.config.election_ticks)
    }
}
