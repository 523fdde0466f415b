//! The consensus engine as the rest of the replica sees it, and what passes between the two.
//!
//! ```text
//!  tick, receive, propose, read_index ──▶ Engine ──▶ poll ──▶ Work
//!  persisted, applied, checkpointed ────────┘
//! ```
//!
//! The engine orders bytes and executes nothing. The replica gets the bodies in their order, and
//! passes the engine's messages on without looking into them. The only engine is Raft, and only
//! this file names its folder.

use bytes::Bytes;

use crate::peer::PeerMessage;
pub use crate::raft::{CONTEXT_BYTES_MAX, ENTRIES_MAX, ENTRY_BYTES_MAX, RaftMessage, VOTERS_MAX};
pub(crate) use crate::raft::{CommittedEntries, Engine};
use crate::store::LogWrite;

/// An index of the log with its term.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct LogPosition {
    pub index: u64,
    pub term: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Role {
    pub term: u64,
    pub leader: Option<u16>,
    pub leads: bool,
}

/// What one step of the engine asks for. Carry it out in the order of the fields.
#[derive(Debug, Default)]
pub(crate) struct Work {
    /// Set if the role changed.
    pub role: Option<Role>,
    pub messages: Vec<Outgoing>,
    /// Replace the state by the one that came with the last snapshot message.
    pub install: Option<LogPosition>,
    /// For the log, with the number to report in [`Engine::persisted`].
    pub writes: Vec<(u64, LogWrite)>,
    /// Execute these, then report them with [`Engine::applied`].
    pub committed: CommittedEntries,
    /// Read barriers, as context and index: the reads may run once the index is executed.
    pub reads: Vec<(u64, u64)>,
}

impl Work {
    pub fn is_empty(&self) -> bool {
        self.role.is_none()
            && self.messages.is_empty()
            && self.install.is_none()
            && self.writes.is_empty()
            && self.committed.is_empty()
            && self.reads.is_empty()
    }
}

/// Something to send to the validator `to`.
#[derive(Debug)]
pub(crate) enum Outgoing {
    Message {
        to: u16,
        message: PeerMessage,
    },
    /// The validator needs a whole state. The announcement goes with the state, after
    /// [`Engine::announce_snapshot`] has completed it.
    Snapshot {
        to: u16,
        announcement: RaftMessage,
    },
}

/// An entry of the log that is durable on a quorum and on this replica.
#[derive(Debug)]
pub(crate) struct Committed {
    pub position: LogPosition,
    /// Canonical bytes of a body. `None` if the entry makes no block, as the first of each term.
    pub body: Option<Bytes>,
}

/// Whether a follower would lead. The engine carries that to the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Offer {
    /// Its program knows no offers.
    Unknown,
    #[default]
    Declines,
    Accepts,
    Asks,
}

/// How many bytes of entries to keep.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Tail {
    /// Kept even if all followers have them.
    pub bytes: usize,
    /// Upper limit of what is kept for a connected follower that lacks it.
    pub lag_bytes: usize,
}
