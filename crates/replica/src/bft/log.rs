//! The engine's log: records that are only appended, and the messages that wait for them.
//!
//! ```text
//! [Raft's entries] Start │ body Journal Journal Decision │ body Journal …
//! ```
//!
//! A body's entry has the bare bytes, so nothing is copied, and its height in place of a term. The
//! other entries have term 0. Indices differ between replicas. A record is written only once
//! something waits for it, or with the next tick.

use std::collections::VecDeque;

use bytes::Bytes;
use tributary_chain::consensus::{RoundProposal, RoundVote, Signed};
use tributary_types::codec::{Decode, DecodeError, Encode, Reader};
use tributary_types::{BlockHeight, ChainId, Hash, canonical, canonical_enum};

use super::message::{BftMessage, QuorumVotes};
use crate::peer::CertifiedHeader;
use crate::store::{LogEntry, LogWrite};

/// Raft writes no entry of this kind, and programs without this engine refuse it.
pub(super) const ENTRY_KIND: u8 = 1;
/// A write's number is this plus its last index. Raft's are lower, and may still be confirmed after
/// the switch.
const FIRST_WRITE_NUMBER: u64 = 1 << 62;

#[derive(Debug)]
pub(super) enum Record {
    Start(Box<Start>),
    Journal((BlockHeight, Vec<Input>)),
    /// The precommits. Their body is in an earlier entry.
    Decision(QuorumVotes),
}
canonical_enum!(Record, "log record", {
    1 => Start(Box<Start>),
    2 => Journal((BlockHeight, Vec<Input>)),
    3 => Decision(QuorumVotes),
});

/// The last block that Raft has ordered. Raft's later entries do not count.
#[derive(Debug)]
pub(super) struct Start {
    pub index: u64,
    pub certified: CertifiedHeader,
}
canonical!(Start { index: u64, certified: CertifiedHeader });

/// A verified input of Tendermint's rules.
#[derive(Debug, Clone)]
pub(super) enum Input {
    /// This validator has a new body to propose.
    Body(Hash),
    Proposal(Signed<RoundProposal>),
    OwnProposal(Signed<RoundProposal>),
    Vote(Signed<RoundVote>),
    OwnVote(Signed<RoundVote>),
    Polka(QuorumVotes),
    Timeout(Timeout),
}
canonical_enum!(Input, "journal input", {
    1 => Body(Hash),
    2 => Proposal(Signed<RoundProposal>),
    3 => OwnProposal(Signed<RoundProposal>),
    4 => Vote(Signed<RoundVote>),
    5 => OwnVote(Signed<RoundVote>),
    6 => Polka(QuorumVotes),
    7 => Timeout(Timeout),
});

/// The end of a wait in the present round.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Timeout {
    Propose,
    Prevote,
    Precommit,
}

impl Timeout {
    pub const ALL: [Self; 3] = [Self::Propose, Self::Prevote, Self::Precommit];
}

impl Encode for Timeout {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(*self as u8);
    }
}

impl Decode for Timeout {
    const BYTES_MIN: usize = 1;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let tag = u8::decode(reader)?;
        let unknown = DecodeError::Invalid { what: "timeout", value: u64::from(tag) };
        Self::ALL.get(usize::from(tag)).copied().ok_or(unknown)
    }
}

/// See the module head.
#[derive(Debug, Default)]
pub(super) struct Log {
    chain: ChainId,
    compacted: u64,
    last: u64,
    durable: u64,
    /// The last entry with a signature of this validator.
    signed: u64,
    unwritten: Vec<LogEntry>,
    is_write_due: bool,
    is_compaction_due: bool,
    /// The index of an installed state whose checkpoint is not durable. Nothing is written meanwhile.
    installing: Option<u64>,
    /// Messages for all, each with the index that must be durable first.
    held: VecDeque<(u64, BftMessage)>,
    /// For how many ticks they have waited for the present sync, and had waited for the one before.
    held_ticks: (u64, u64),
}

impl Log {
    /// A log that has the entries from `first` to `last`.
    pub fn new(chain: ChainId, first: u64, last: u64) -> Self {
        Self { chain, compacted: first.saturating_sub(1), last, durable: last, ..Self::default() }
    }

    pub const fn first_index(&self) -> u64 {
        self.compacted + 1
    }

    pub const fn last_index(&self) -> u64 {
        self.last
    }

    pub const fn signed_index(&self) -> u64 {
        self.signed
    }

    pub const fn is_durable(&self, index: u64) -> bool {
        index <= self.durable
    }

    pub const fn is_unwritten(&self, index: u64) -> bool {
        index > self.last - self.unwritten.len() as u64
    }

    pub const fn is_installing(&self) -> bool {
        self.installing.is_some()
    }

    pub fn append_body(&mut self, height: BlockHeight, bytes: Bytes) {
        self.push(height.get(), bytes);
    }

    pub fn append(&mut self, record: &Record) {
        self.push(0, record.to_bytes().into());
    }

    fn push(&mut self, term: u64, data: Bytes) {
        self.last += 1;
        self.unwritten.push(LogEntry { index: self.last, term, kind: ENTRY_KIND, data });
    }

    /// Writes all records with the next work.
    pub const fn flush(&mut self) {
        self.is_write_due = !self.unwritten.is_empty();
    }

    /// Keeps a message with this validator's signature until all records are durable.
    pub fn hold(&mut self, message: BftMessage) {
        self.signed = self.last;
        self.held.push_back((self.last, message));
        self.flush();
    }

    pub fn take_released(&mut self) -> Option<BftMessage> {
        self.held.pop_front_if(|(index, _)| *index <= self.durable).map(|(_, message)| message)
    }

    pub fn tick(&mut self) {
        self.held_ticks.0 += u64::from(!self.held.is_empty());
        self.flush();
    }

    /// The whole ticks that the last sync before an own message took.
    pub const fn sync_ticks(&self) -> u64 {
        self.held_ticks.1.saturating_sub(1)
    }

    pub fn persisted(&mut self, number: u64) {
        self.durable = self.durable.max(number.saturating_sub(FIRST_WRITE_NUMBER));
        if self.held.front().is_some_and(|(index, _)| self.is_durable(*index)) {
            self.held_ticks = (0, self.held_ticks.0);
        }
    }

    /// Drops the entries up to `index`, which may lie after the last one.
    pub fn compact(&mut self, index: u64) {
        if index > self.compacted {
            self.unwritten.retain(|entry| entry.index > index);
            (self.compacted, self.last) = (index, self.last.max(index));
            self.is_compaction_due = true;
        }
    }

    /// Returns the index for a state that replaces the whole log.
    pub fn install(&mut self) -> u64 {
        self.held.clear();
        self.compact(self.last + 1);
        *self.installing.insert(self.last)
    }

    pub fn checkpointed(&mut self, index: u64) {
        self.installing.take_if(|installed| *installed <= index);
    }

    pub fn take_writes(&mut self) -> Vec<(u64, LogWrite)> {
        let (mut writes, chain) = (Vec::new(), self.chain);
        if self.is_installing() {
            return writes;
        }
        if std::mem::take(&mut self.is_compaction_due) {
            let written = self.last - self.unwritten.len() as u64;
            let write = LogWrite { chain, compact_to: Some(self.compacted), ..LogWrite::default() };
            writes.push((FIRST_WRITE_NUMBER + written, write));
        }
        if std::mem::take(&mut self.is_write_due) && !self.unwritten.is_empty() {
            let entries = std::mem::take(&mut self.unwritten);
            let write = LogWrite { chain, entries, ..LogWrite::default() };
            writes.push((FIRST_WRITE_NUMBER + self.last, write));
        }
        writes
    }
}
