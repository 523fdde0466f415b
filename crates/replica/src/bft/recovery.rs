//! How the engine starts: from its log, from Raft's last block, or from a snapshot.
//!
//! The log may begin before the checkpoint, also with entries of Raft. It ends before the checkpoint
//! if a crash came between the saving of a snapshot and the reset of the log. Any gap means that
//! durable data was lost, and the replica refuses to start.

use tributary_chain::Body;
use tributary_ledger::Ledger;
use tributary_types::BlockHeight;
use tributary_types::codec::decode_exact;

use super::blocks::{Block, Blocks};
use super::engine::Engine;
use super::height::Journal;
use super::log::{ENTRY_KIND, Log, Record, Start};
use super::message::{BodyBytes, Decision};
use crate::config::{ReplicaConfig, StartError};
use crate::engine::{Committed, LogPosition};
use crate::peer::CertifiedHeader;
use crate::store::{LoadedLog, LogEntry};

/// What Raft leaves behind. It must have issued all its writes.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RaftEnd {
    pub first_index: u64,
    pub last_index: u64,
    pub executed: LogPosition,
    pub lost_disk: bool,
}

impl Engine {
    /// Whether this engine continues what storage holds. A state at the switch is still Raft's,
    /// unless this engine has saved it or has recorded its start.
    pub fn owns(ledger: &Ledger, executed: LogPosition, log: &LoadedLog) -> bool {
        let is_after = |since| ledger.header().height > since || executed.term == 0;
        ledger.bft().is_some_and(|state| is_after(state.since)) || start_in(&log.entries).is_some()
    }

    /// The certificate of Raft's last block, while the log has it.
    pub fn start_certificate(log: &LoadedLog) -> Option<CertifiedHeader> {
        start_in(&log.entries).map(|(_, start)| start.certified)
    }

    /// Takes over from Raft, with the certificate of the ledger's last block. Without one,
    /// [`Engine::install`] must follow.
    pub fn after_raft(
        config: &ReplicaConfig,
        ledger: &Ledger,
        end: RaftEnd,
        certified: Option<CertifiedHeader>,
    ) -> Self {
        let log = Log::new(config.chain, end.first_index, end.last_index);
        let mut engine = Self::new(config, ledger, end.executed, log, end.lost_disk);
        let index = end.executed.index;
        match certified {
            Some(certified) => {
                engine.log.append(&Record::Start(Box::new(Start { index, certified })))
            }
            None => engine.blocks = Blocks::after(BlockHeight::new(0), index),
        }
        engine.log.flush();
        engine
    }

    /// Continues from a verified later state, and returns the position for its checkpoint. Decided
    /// blocks after that state come out again.
    pub fn install(&mut self, ledger: &Ledger) -> LogPosition {
        let height = ledger.header().height;
        if height > self.decided() {
            self.blocks = Blocks::after(height, self.log.install());
            (self.open, self.journal) = (None, Journal::default());
        }
        self.raft_blocks.clear();
        self.blocks.released = height;
        self.log.flush();
        self.applied(self.blocks.index_of(height), ledger);
        self.last_applied()
    }

    /// Starts the engine for a ledger that has executed the log up to `executed`.
    ///
    /// # Errors
    /// [`StartError::Log`] if the log does not fit the ledger.
    pub fn restore(
        config: &ReplicaConfig,
        ledger: &Ledger,
        executed: LogPosition,
        log: LoadedLog,
        lost_disk: bool,
    ) -> Result<Self, StartError> {
        let entries = log.entries;
        let (first, last) = (entries.first(), entries.last());
        let (first, last) = (first.map_or(1, |it| it.index), last.map_or(0, |it| it.index));
        if first > executed.index + 1 {
            let needed = executed.index + 1;
            return Err(StartError::Log(format!(
                "begins at {first}, state needs it from {needed}"
            )));
        }
        if let Some((index, entry)) = (first..).zip(&entries).find(|it| it.0 != it.1.index) {
            return Err(StartError::Log(format!("has entry {} in place of {index}", entry.index)));
        }
        let log = Log::new(config.chain, first, last);
        let mut engine = Self::new(config, ledger, executed, log, lost_disk);
        if last < executed.index {
            engine.log.compact(executed.index);
        } else {
            engine.read_log(&entries).map_err(StartError::Log)?;
        }
        Ok(engine)
    }

    fn read_log(&mut self, mut entries: &[LogEntry]) -> Result<(), String> {
        let (executed, applied) = (self.executed, self.last_applied().index);
        if let Some((place, start)) = start_in(entries) {
            self.read_raft_blocks(&entries[..place], &start)?;
            entries = &entries[place + 1..];
        } else if let Some(first) = entries.first() {
            let height = first_height(first)?.get().saturating_sub(1);
            self.blocks = Blocks::after(BlockHeight::new(height), first.index.saturating_sub(1));
        }
        for entry in entries {
            self.read_entry(entry)?;
        }
        let is_known =
            (self.blocks.first_kept()..=self.decided().next()).contains(&executed.next());
        if self.raft_blocks.is_empty() && !(is_known && self.blocks.index_of(executed) == applied) {
            return Err(format!("entry {applied} is not the state's block {executed}"));
        }
        self.blocks.released = self.blocks.released.max(executed);
        Ok(())
    }

    fn read_raft_blocks(&mut self, entries: &[LogEntry], start: &Start) -> Result<(), String> {
        let (height, applied) = (start.certified.header.height, self.last_applied().index);
        for entry in entries.iter().filter(|it| it.index > applied && it.index <= start.index) {
            let position = LogPosition { index: entry.index, term: 0 };
            let body = Some(entry.data.clone()).filter(|data| !data.is_empty());
            self.raft_blocks.push(Committed { position, body, root: None, decoded: None });
        }
        let found = self.raft_blocks.iter().filter(|it| it.body.is_some()).count() as u64;
        let needed = height.get().saturating_sub(self.executed.get());
        if found != needed {
            return Err(format!("has {found} blocks up to the change of the engine, not {needed}"));
        }
        self.blocks = Blocks::after(height, start.index);
        Ok(())
    }

    fn read_entry(&mut self, entry: &LogEntry) -> Result<(), String> {
        let (index, next) = (entry.index, self.decided().next());
        match record_of(entry)? {
            None if entry.term == next.get() => {
                self.journal.bodies.insert(Body::root_of_bytes(&entry.data), entry.data.clone());
            }
            Some(Record::Journal((height, inputs))) if height == next => {
                self.journal.inputs.extend(inputs);
            }
            Some(Record::Decision(precommits)) if precommits.height == next => {
                let body = std::mem::take(&mut self.journal).bodies.remove(&precommits.body);
                let body = body.ok_or_else(|| format!("lacks the body of entry {index}"))?;
                let decision = Decision { precommits, body: BodyBytes(body) };
                self.blocks.push(Block { decision, index, waits_for: index, decoded: None });
            }
            _ => return Err(format!("entry {index} is not of height {next}")),
        }
        Ok(())
    }
}

/// `None` for a body.
fn record_of(LogEntry { index, term, kind, data }: &LogEntry) -> Result<Option<Record>, String> {
    if *kind != ENTRY_KIND {
        return Err(format!("entry {index} is of unknown kind {kind}"));
    }
    let record = (*term == 0).then(|| decode_exact(data)).transpose();
    record.map_err(|error| format!("entry {index}: {error}"))
}

/// The height of the first entry after a compaction.
fn first_height(entry: &LogEntry) -> Result<BlockHeight, String> {
    match record_of(entry)? {
        None => Ok(BlockHeight::new(entry.term)),
        Some(Record::Journal((height, _))) => Ok(height),
        Some(_) => Err(format!("lacks the entries before {}", entry.index)),
    }
}

/// The record of the switch from Raft, with its place.
fn start_in(entries: &[LogEntry]) -> Option<(usize, Start)> {
    let place = entries.iter().position(|entry| entry.kind == ENTRY_KIND)?;
    match record_of(&entries[place]) {
        Ok(Some(Record::Start(start))) => Some((place, *start)),
        _ => None,
    }
}
