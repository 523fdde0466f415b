//! Builds a log that fits the restored ledger from what storage holds.
//!
//! A crash may fall between any two durable steps. So three differences between log and checkpoint
//! are normal:
//! - The log has entries from before the checkpoint, because it was not compacted yet. They are
//!   kept: slow followers may need them.
//! - The log ends before the checkpoint, or holds another entry at its index. A snapshot was
//!   installed and saved, but the log was not reset yet. It is reset now.
//! - The log records fewer commits than the checkpoint has executed, or than a certificate proves.
//!   A commit is written only with the next entries. The commit index is raised.
//!
//! Any other difference means that durable data was lost, and the replica refuses to start.

use std::ops::RangeInclusive;

use raft::eraftpb::{ConfState, Entry};
use tributary_chain::Header;
use tributary_ledger::Ledger;
use tributary_types::{BlockHeight, ChainId};

use super::codec::{from_log_entry, holds_a_body};
use super::engine::{Engine, EngineConfig, replace_tail};
use super::log::MemoryLog;
use super::voters;
use crate::config::{ReplicaConfig, StartError};
use crate::engine::LogPosition;
use crate::store::{HardState, LoadedLog, LogWrite};

/// A log that continues from a restored state.
#[derive(Debug)]
struct RecoveredLog {
    log: MemoryLog,
    hard_state: HardState,
    /// If present, the host must write this before anything else.
    repair: Option<LogWrite>,
}

impl Engine {
    /// Starts the engine for a ledger that has executed the log up to `executed`. `certified` is
    /// the highest certified header in the archive. If a write is returned, the host must make it
    /// before any other.
    ///
    /// # Errors
    /// The log does not fit the ledger, or raft rejects a setting.
    pub fn restore(
        config: &ReplicaConfig,
        ledger: &Ledger,
        executed: LogPosition,
        loaded: LoadedLog,
        certified: Option<&Header>,
        recovering_lost_disk: bool,
    ) -> Result<(Self, Option<LogWrite>), StartError> {
        let voters = voters::configuration(ledger.validators(), config.validator);
        let mut recovered = recover_log(config.chain, voters, executed, loaded)?;
        if let Some(certified) = certified {
            recovered.raise_commit(ledger.header().height, certified);
        }
        let RecoveredLog { log, hard_state, repair } = recovered;
        let config = EngineConfig::of(config, executed.index);
        let engine = Self::new(config, hard_state, log, recovering_lost_disk)
            .map_err(|error| StartError::Setting(error.to_string()))?;
        Ok((engine, repair))
    }

    /// Commits the log up to a header's block, if the log has that body and `is_proved` accepts it.
    pub fn commit_block_if(
        &mut self,
        executed: BlockHeight,
        header: &Header,
        is_proved: impl FnOnce(&[u8]) -> bool,
    ) {
        let Some(entry) = entry_of(self.log(), executed, header) else { return };
        let index = entry.index;
        if self.raw.raft.raft_log.match_term(index, entry.term) && is_proved(&entry.data) {
            self.raw.raft.raft_log.commit_to(index);
        }
    }
}

/// The log after a state at `executed`.
///
/// # Errors
/// [`StartError::Log`] if there is a gap between log and state, or entries are missing.
fn recover_log(
    chain: ChainId,
    voters: ConfState,
    executed: LogPosition,
    loaded: LoadedLog,
) -> Result<RecoveredLog, StartError> {
    let mut hard_state = loaded.hard_state;
    let entries = entries_of(loaded)?;
    check_terms(&entries, hard_state)?;
    let first = entries.first().map_or(executed.index + 1, |entry| entry.index);
    if first > executed.index + 1 {
        let expected = executed.index + 1;
        return Err(log_error(format!("begins at {first}, state needs it from {expected}")));
    }
    let last = entries.last().map_or(executed.index, |entry| entry.index);
    let found = entries.iter().find(|entry| entry.index == executed.index);
    let fits_state = first == executed.index + 1
        || executed.index == 0
        || found.is_some_and(|entry| entry.term == executed.term);
    if !fits_state || hard_state.term < executed.term {
        return Ok(reset_log(chain, voters, executed, hard_state, first..=last));
    }
    if hard_state.commit > last {
        let commit = hard_state.commit;
        return Err(log_error(format!("ends at {last}, but was committed up to {commit}")));
    }
    hard_state.commit = hard_state.commit.max(executed.index);
    let mut log = log_of(voters, executed, &entries);
    log.set_hard_state(hard_state_of(hard_state));
    log.set_applied(executed.index);
    Ok(RecoveredLog { log, hard_state, repair: None })
}

impl RecoveredLog {
    /// Raises the commit index up to the block of a certified header: a quorum has executed that
    /// block and all before it. `height` is that of the restored state. The log may hold other
    /// blocks than the certified ones if a snapshot was about to replace them, so the body is
    /// compared.
    fn raise_commit(&mut self, height: BlockHeight, certified: &Header) {
        let last = entry_of(&self.log, height, certified);
        let commit = self.hard_state.commit.max(last.map_or(0, |last| last.index));
        self.hard_state.commit = commit;
        self.log.set_hard_state(hard_state_of(self.hard_state));
    }
}

/// The entry with a header's body, at the place of its height. `executed` is the height of the state.
fn entry_of<'a>(log: &'a MemoryLog, executed: BlockHeight, header: &Header) -> Option<&'a Entry> {
    let before = header.height.get().checked_sub(executed.next().get())?;
    log.unapplied_blocks().nth(usize::try_from(before).ok()?).filter(|it| header.has_body(&it.data))
}

fn log_error(text: String) -> StartError {
    StartError::Log(text)
}

fn entries_of(loaded: LoadedLog) -> Result<Vec<Entry>, StartError> {
    let convert = |stored: crate::store::LogEntry| {
        let (index, kind) = (stored.index, stored.kind);
        from_log_entry(stored)
            .filter(holds_a_body)
            .ok_or_else(|| log_error(format!("entry {index} is of unknown kind {kind}")))
    };
    loaded.entries.into_iter().map(convert).collect()
}

fn check_terms(entries: &[Entry], hard_state: HardState) -> Result<(), StartError> {
    let mut last: Option<(u64, u64)> = None;
    for entry in entries {
        let (index, term) = (entry.index, entry.term);
        if let Some((before, before_term)) = last
            && (index != before + 1 || term < before_term)
        {
            return Err(log_error(format!(
                "entry {index} of term {term} follows entry {before} of term {before_term}"
            )));
        }
        last = Some((index, term));
    }
    let last_term = last.map_or(0, |(_, term)| term);
    if last_term > hard_state.term {
        let term = hard_state.term;
        return Err(log_error(format!("holds term {last_term}, but the saved term is {term}")));
    }
    Ok(())
}

/// Resets the log to a saved snapshot, because a crash came before that was done.
fn reset_log(
    chain: ChainId,
    voters: ConfState,
    executed: LogPosition,
    mut hard_state: HardState,
    old: RangeInclusive<u64>,
) -> RecoveredLog {
    hard_state.commit = executed.index;
    hard_state.term = hard_state.term.max(executed.term);
    let repair = LogWrite {
        chain,
        entries: replace_tail(old, executed).into_iter().collect(),
        hard_state: Some(hard_state),
        compact_to: Some(executed.index),
    };
    let mut log = MemoryLog::new(voters, executed);
    log.set_hard_state(hard_state_of(hard_state));
    log.set_applied(executed.index);
    RecoveredLog { log, hard_state, repair: Some(repair) }
}

/// The log in memory. If it begins above index 1 with an entry that the state has executed, that
/// entry is used only as the base: raft needs its term.
fn log_of(voters: ConfState, executed: LogPosition, entries: &[Entry]) -> MemoryLog {
    let (base, rest) = match entries {
        [first, rest @ ..] if first.index > 1 && first.index <= executed.index => {
            (LogPosition { index: first.index, term: first.term }, rest)
        }
        [first, ..] if first.index == 1 => (LogPosition::default(), entries),
        _ => (executed, entries),
    };
    let mut log = MemoryLog::new(voters, base);
    log.append(rest);
    log
}

fn hard_state_of(saved: HardState) -> raft::eraftpb::HardState {
    let HardState { term, vote, commit } = saved;
    raft::eraftpb::HardState { term, vote, commit, ..Default::default() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::LogEntry;

    const CHAIN: ChainId = ChainId::new(1);

    fn loaded(first: u64, terms: &[u64], term: u64, commit: u64) -> LoadedLog {
        let entry = |(index, term): (u64, &u64)| LogEntry {
            index,
            term: *term,
            kind: 0,
            data: vec![1].into(),
        };
        let entries = (first..).zip(terms).map(entry).collect();
        LoadedLog { hard_state: HardState { term, vote: 0, commit }, entries }
    }

    fn recover(index: u64, term: u64, loaded: LoadedLog) -> Result<RecoveredLog, StartError> {
        recover_log(CHAIN, ConfState::from((1..=3, [])), LogPosition { index, term }, loaded)
    }

    #[test]
    fn a_new_replica_begins_at_index_one() {
        let recovered = recover(0, 0, LoadedLog::default()).unwrap();
        assert_eq!((recovered.log.first_index(), recovered.log.last_index()), (1, 0));
        assert_eq!(recovered.repair, None);
    }

    #[test]
    fn entries_around_the_checkpoint_are_kept() {
        let recovered = recover(3, 1, loaded(1, &[1, 1, 1, 2], 2, 4)).unwrap();
        assert_eq!((recovered.log.first_index(), recovered.log.last_index()), (1, 4));
        let recovered = recover(5, 1, loaded(4, &[1, 1, 2], 2, 6)).unwrap();
        assert_eq!((recovered.log.first_index(), recovered.log.term_at(4)), (5, Some(1)));
        let recovered = recover(3, 1, loaded(4, &[2], 2, 4)).unwrap();
        assert_eq!((recovered.log.first_index(), recovered.log.term_at(3)), (4, Some(1)));
    }

    #[test]
    fn a_commit_that_lags_behind_the_checkpoint_is_raised() {
        let recovered = recover(3, 1, loaded(1, &[1, 1, 1], 1, 1)).unwrap();
        assert_eq!(recovered.hard_state.commit, 3);
    }

    #[test]
    fn a_log_that_ends_before_the_checkpoint_is_reset() {
        let recovered = recover(9, 3, loaded(1, &[1, 1], 2, 2)).unwrap();
        assert_eq!((recovered.log.first_index(), recovered.log.last_index()), (10, 9));
        assert_eq!(recovered.hard_state, HardState { term: 3, vote: 0, commit: 9 });
        let repair = recovered.repair.unwrap();
        assert_eq!((repair.entries.len(), repair.compact_to), (0, Some(9)));
    }

    #[test]
    fn without_any_log_the_term_comes_from_the_snapshot() {
        let recovered = recover(9, 3, LoadedLog::default()).unwrap();
        assert_eq!(recovered.hard_state, HardState { term: 3, vote: 0, commit: 9 });
        assert_eq!(recovered.repair.unwrap().hard_state, Some(recovered.hard_state));
    }

    #[test]
    fn a_log_that_contradicts_the_checkpoint_loses_its_tail() {
        let recovered = recover(2, 3, loaded(1, &[1, 1, 1], 1, 1)).unwrap();
        assert_eq!((recovered.log.first_index(), recovered.log.last_index()), (3, 2));
        let repair = recovered.repair.unwrap();
        let replaced: Vec<_> = repair.entries.iter().map(|e| (e.index, e.term)).collect();
        assert_eq!((replaced, repair.compact_to), (vec![(2, 3)], Some(2)));
    }

    #[test]
    fn a_log_that_lost_durable_entries_refuses_to_start() {
        let refused = |index, term, loaded, expected: &str| {
            let error = recover(index, term, loaded).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        };
        refused(3, 1, loaded(5, &[1], 1, 5), "begins at 5, state needs it from 4");
        refused(0, 0, loaded(1, &[1, 1], 1, 3), "ends at 2, but was committed up to 3");
        refused(0, 0, loaded(1, &[2], 1, 0), "holds term 2, but the saved term is 1");
        refused(0, 0, loaded(1, &[2, 1], 2, 0), "entry 2 of term 1 follows entry 1 of term 2");
        refused(3, 1, loaded(4, &[], 1, 5), "ends at 3, but was committed up to 5");
    }

    #[test]
    fn an_entry_of_a_kind_that_is_not_written_refuses_to_start() {
        let mut wrong = loaded(1, &[1], 1, 0);
        wrong.entries[0].kind = 1;
        assert!(recover(0, 0, wrong).is_err());
    }
}
