//! The raft log in memory, from which raft reads. The host writes the same entries to disk.
//!
//! Entries are appended here as soon as raft returns them. They become durable later, and raft
//! itself tracks which ones are. All entries after the base are in memory, so reads never wait.

use std::collections::VecDeque;
use std::ops::RangeInclusive;

use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::{GetEntriesContext, RaftState, Storage, StorageError};

use super::codec::{holds_a_body, kind_of};
use super::voters::SWITCH_ENTRY;
use crate::effect::Fatality;
use crate::engine::{Committed, LogPosition};

/// Bytes that are counted for each entry in addition to its data.
const ENTRY_OVERHEAD_BYTES: usize = 24;

/// See the module head.
#[derive(Debug, Clone)]
pub(super) struct MemoryLog {
    configuration: ConfState,
    hard_state: HardState,
    /// The position before the first entry. Entries up to here were deleted.
    base: LogPosition,
    /// Consecutive, from `base.index + 1`.
    entries: VecDeque<Entry>,
    /// The last executed entry. A snapshot contains the state after it.
    applied: LogPosition,
    /// Bytes of the entries after `applied`.
    unapplied_bytes: usize,
    /// The indices of those that switch the validators or the engine.
    unapplied_switches: Vec<u64>,
}

impl MemoryLog {
    /// An empty log after `base`.
    pub(super) fn new(configuration: ConfState, base: LogPosition) -> Self {
        Self {
            configuration,
            hard_state: HardState::default(),
            base,
            entries: VecDeque::new(),
            applied: LogPosition::default(),
            unapplied_bytes: 0,
            unapplied_switches: Vec::new(),
        }
    }

    pub(super) fn voters(&self) -> &[u64] {
        &self.configuration.voters
    }

    pub(super) fn set_configuration(&mut self, configuration: ConfState) {
        self.configuration = configuration;
    }

    pub(super) fn first_index(&self) -> u64 {
        self.base.index + 1
    }

    pub(super) fn last_index(&self) -> u64 {
        self.base.index + self.entries.len() as u64
    }

    pub(super) fn applied(&self) -> LogPosition {
        self.applied
    }

    /// Bytes of the entries that are not executed, committed or not.
    pub(super) fn unapplied_bytes(&self) -> usize {
        self.unapplied_bytes
    }

    pub(super) fn has_unapplied_switch(&self) -> bool {
        !self.unapplied_switches.is_empty()
    }

    /// The blocks that are not executed. The empty first entry of a term is no block.
    pub(super) fn unapplied_blocks(&self) -> impl Iterator<Item = &Entry> {
        let unapplied = self.entries.iter().filter(|entry| entry.index > self.applied.index);
        unapplied.filter(|entry| !entry.data.is_empty())
    }

    /// The term at an index, if that is the base or an entry in the log.
    pub(super) fn term_at(&self, index: u64) -> Option<u64> {
        if index == self.base.index {
            return Some(self.base.term);
        }
        self.entry(index).map(|entry| entry.term)
    }

    pub(super) fn set_hard_state(&mut self, hard_state: HardState) {
        self.hard_state = hard_state;
    }

    /// Records that the entries up to `index` are executed.
    pub(super) fn set_applied(&mut self, index: u64) {
        if let Some(term) = self.term_at(index) {
            self.unapplied_bytes -= self.bytes_of(self.applied.index + 1..=index);
            self.unapplied_switches.retain(|it| *it > index);
            self.applied = LogPosition { index, term };
        }
    }

    /// Replaces all entries from the index of the first given one on.
    pub(super) fn append(&mut self, entries: &[Entry]) {
        let Some(first) = entries.first() else { return };
        debug_assert!(first.index > self.base.index && first.index <= self.last_index() + 1);
        self.unapplied_bytes -= self.bytes_of(first.index..=self.last_index());
        let keep = first.index.saturating_sub(self.first_index());
        self.entries.truncate(usize::try_from(keep).unwrap_or(usize::MAX));
        self.entries.extend(entries.iter().cloned());
        self.unapplied_bytes += entries.iter().map(bytes_of).sum::<usize>();
        self.unapplied_switches.retain(|it| *it < first.index);
        let switches = entries.iter().filter(|entry| entry.entry_type == SWITCH_ENTRY);
        self.unapplied_switches.extend(switches.map(|entry| entry.index));
    }

    /// Deletes all entries, because a snapshot replaces the log up to `base`.
    pub(super) fn reset(&mut self, base: LogPosition) {
        self.entries.clear();
        self.base = base;
        self.unapplied_bytes = 0;
        self.unapplied_switches.clear();
    }

    /// Drops entries up to and including `index`.
    pub(super) fn compact(&mut self, index: u64) {
        while self.base.index < index
            && let Some(entry) = self.entries.pop_front()
        {
            self.base = LogPosition { index: entry.index, term: entry.term };
        }
    }

    /// The index up to which to delete entries, so that at most `tail_bytes` of those up to `index`
    /// stay. `None` if there is nothing to delete.
    pub(super) fn compaction_before(&self, index: u64, tail_bytes: usize) -> Option<u64> {
        let mut kept = 0;
        let mut position = index.min(self.last_index());
        while position > self.base.index {
            kept += self.entry(position).map_or(0, bytes_of);
            if kept > tail_bytes {
                return Some(position);
            }
            position -= 1;
        }
        None
    }

    /// Bytes of the entries in this range, as far as the log has them.
    fn bytes_of(&self, indices: RangeInclusive<u64>) -> usize {
        let indices = self.first_index().max(*indices.start())..=*indices.end();
        indices.filter_map(|index| self.entry(index)).map(bytes_of).sum()
    }

    fn entry(&self, index: u64) -> Option<&Entry> {
        let offset = index.checked_sub(self.first_index())?;
        self.entries.get(usize::try_from(offset).ok()?)
    }
}

/// The bytes that are counted for an entry.
fn bytes_of(entry: &Entry) -> usize {
    entry.data.len() + ENTRY_OVERHEAD_BYTES
}

impl Storage for MemoryLog {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(RaftState::new(self.hard_state.clone(), self.configuration.clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        if low < self.first_index() {
            return Err(StorageError::Compacted.into());
        }
        let limit = max_size.into().unwrap_or(u64::MAX);
        let mut found = Vec::new();
        let mut bytes = 0;
        for index in low..high {
            let entry = self.entry(index).ok_or(StorageError::Unavailable)?;
            bytes += bytes_of(entry) as u64;
            if bytes > limit && !found.is_empty() {
                break;
            }
            found.push(entry.clone());
        }
        Ok(found)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        if index < self.base.index {
            return Err(StorageError::Compacted.into());
        }
        self.term_at(index).ok_or(StorageError::Unavailable.into())
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(Self::first_index(self))
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(Self::last_index(self))
    }

    /// Returns only index and term. The replica adds the state when it sends the snapshot, and
    /// replaces both by those of that state.
    fn snapshot(&self, request_index: u64, _to: u64) -> raft::Result<Snapshot> {
        if self.applied.index == 0 || self.applied.index < request_index {
            return Err(StorageError::SnapshotTemporarilyUnavailable.into());
        }
        let mut snapshot = Snapshot::default();
        let metadata = snapshot.mut_metadata();
        metadata.index = self.applied.index;
        metadata.term = self.applied.term;
        metadata.set_conf_state(ConfState::from((self.voters().to_vec(), [])));
        Ok(snapshot)
    }
}

/// A committed entry as the replica gets it.
pub(super) fn committed(entry: Entry) -> Result<Committed, Fatality> {
    let (index, term) = (entry.index, entry.term);
    if !holds_a_body(&entry) {
        return Err(Fatality::UnknownEntry { index, kind: kind_of(entry.entry_type) });
    }
    let body = Some(entry.data).filter(|data| !data.is_empty());
    Ok(Committed { position: LogPosition { index, term }, body, root: None, decoded: None })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(index: u64, term: u64, bytes: usize) -> Entry {
        Entry { index, term, data: vec![0; bytes].into(), ..Entry::default() }
    }

    fn log_of(terms: &[u64]) -> MemoryLog {
        let mut log = MemoryLog::new((1..=3, []).into(), LogPosition::default());
        let entries: Vec<_> =
            (1..).zip(terms).map(|(index, term)| entry(index, *term, 100)).collect();
        log.append(&entries);
        log
    }

    fn terms(log: &MemoryLog) -> Vec<u64> {
        (log.first_index()..=log.last_index()).filter_map(|index| log.term_at(index)).collect()
    }

    #[test]
    fn appending_replaces_conflicting_entries() {
        let mut log = log_of(&[1, 1, 2, 2]);
        log.append(&[entry(3, 3, 0)]);
        assert_eq!(terms(&log), [1, 1, 3]);
        log.append(&[entry(4, 3, 0)]);
        assert_eq!(terms(&log), [1, 1, 3, 3]);
    }

    #[test]
    fn compaction_keeps_the_term_before_the_first_entry() {
        let mut log = log_of(&[1, 1, 2, 2]);
        log.compact(2);
        assert_eq!((log.first_index(), log.last_index(), log.term_at(2)), (3, 4, Some(1)));
        assert_eq!(log.term(1), Err(StorageError::Compacted.into()));
        assert_eq!(log.term(5), Err(StorageError::Unavailable.into()));
    }

    #[test]
    fn compaction_leaves_a_tail_of_the_given_size() {
        let log = log_of(&[1; 10]);
        let entry_bytes = 100 + ENTRY_OVERHEAD_BYTES;
        assert_eq!(log.compaction_before(8, 3 * entry_bytes), Some(5));
        assert_eq!(log.compaction_before(8, 100 * entry_bytes), None);
        assert_eq!(log.compaction_before(8, 0), Some(8));
    }

    #[test]
    fn bytes_that_are_not_executed_are_counted() {
        let (mut log, one) = (log_of(&[1, 1, 2, 2]), 100 + ENTRY_OVERHEAD_BYTES);
        let mut after = |change: &dyn Fn(&mut MemoryLog)| {
            change(&mut log);
            log.unapplied_bytes()
        };
        assert_eq!(after(&|log| log.set_applied(1)), 3 * one);
        assert_eq!(after(&|log| log.append(&[entry(3, 3, 0)])), one + ENTRY_OVERHEAD_BYTES);
        assert_eq!(after(&|log| log.set_applied(2)), ENTRY_OVERHEAD_BYTES);
        assert_eq!(after(&|log| log.compact(2)), ENTRY_OVERHEAD_BYTES);
        assert_eq!(after(&|log| log.reset(LogPosition { index: 9, term: 4 })), 0);
        assert_eq!(after(&|log| log.append(&[entry(10, 4, 100)])), one);
        assert_eq!(after(&|log| log.set_applied(10)), 0);
    }

    #[test]
    fn a_switch_counts_until_it_is_executed_or_replaced() {
        let mut log = log_of(&[1]);
        let switch = |index, term| Entry { entry_type: SWITCH_ENTRY, ..entry(index, term, 1) };
        let mut after = |change: &dyn Fn(&mut MemoryLog)| {
            change(&mut log);
            log.has_unapplied_switch()
        };
        assert!(after(&|log| log.append(&[switch(2, 1), switch(3, 1)])));
        assert!(after(&|log| log.append(&[entry(3, 2, 1)])));
        assert!(after(&|log| log.set_applied(1)));
        assert!(!after(&|log| log.set_applied(2)));
        assert!(after(&|log| log.append(&[switch(4, 2)])));
        assert!(!after(&|log| log.reset(LogPosition { index: 3, term: 4 })));
    }

    #[test]
    fn reads_stop_at_the_size_but_return_at_least_one_entry() {
        let log = log_of(&[1; 4]);
        let read = |low, high, limit: u64| {
            log.entries(low, high, limit, GetEntriesContext::empty(false)).map(|found| found.len())
        };
        assert_eq!(read(1, 5, u64::MAX), Ok(4));
        assert_eq!(read(1, 5, 0), Ok(1));
        assert_eq!(read(1, 5, 250), Ok(2));
        assert_eq!(read(1, 6, u64::MAX), Err(StorageError::Unavailable.into()));
    }

    #[test]
    fn committed_entries_are_bodies_or_empty_and_another_kind_is_fatal() {
        let other =
            Entry { entry_type: raft::eraftpb::EntryType::EntryConfChange, ..entry(3, 2, 5) };
        let committed = [entry(1, 2, 0), entry(2, 2, 5), other].into_iter().map(committed);
        let shown = |it: Committed| (it.position.index, it.body.map(|body| body.len()));
        let unknown = Fatality::UnknownEntry { index: 3, kind: 1 };
        let found: Vec<_> = committed.map(|entry| entry.map(shown)).collect();
        assert_eq!(found, [Ok((1, None)), Ok((2, Some(5))), Err(unknown)]);
    }

    #[test]
    fn a_snapshot_is_of_the_last_executed_entry() {
        let mut log = log_of(&[1, 2]);
        let unavailable = raft::Error::from(StorageError::SnapshotTemporarilyUnavailable);
        assert_eq!(log.snapshot(0, 2).unwrap_err(), unavailable);
        log.set_applied(2);
        let snapshot = log.snapshot(0, 2).unwrap();
        assert_eq!((snapshot.get_metadata().index, snapshot.get_metadata().term), (2, 2));
        assert_eq!(log.snapshot(3, 2).unwrap_err(), unavailable);
    }
}
