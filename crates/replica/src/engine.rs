//! What passes between the replica and its consensus engine.

use raft::eraftpb::{Entry, Message};

#[cfg(doc)]
use crate::raft::engine::Engine;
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

/// What one step of raft asks for. Carry it out in the order of the fields.
#[derive(Debug, Default)]
pub(crate) struct Work {
    /// Set if the role changed.
    pub role: Option<Role>,
    pub messages: Vec<Message>,
    /// Replace the state by the one that came with the last snapshot message.
    pub install: Option<LogPosition>,
    /// For the log, with the number to report in [`Engine::persisted`].
    pub writes: Vec<(u64, LogWrite)>,
    /// Execute these, then report them with [`Engine::applied`].
    pub committed: Vec<Entry>,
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

/// How many bytes of entries to keep.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Tail {
    /// Kept even if all followers have them.
    pub bytes: usize,
    /// Upper limit of what is kept for a connected follower that lacks it.
    pub lag_bytes: usize,
}
