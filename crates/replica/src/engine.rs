//! The consensus engine as the rest of the replica sees it, and what passes between the two.
//!
//! ```text
//!  tick, receive, propose, read_index ──▶ Engine ──▶ poll ──▶ Work
//!  persisted, applied, checkpointed ────────┘
//! ```
//!
//! The engine orders bytes and executes nothing. The replica gets the bodies in their order, and
//! passes the engine's messages on without looking into them. Only this file names Raft's
//! folder. What the BFT engine needs besides is in [`crate::duties`].

use std::collections::BTreeSet;

use bytes::Bytes;
use tributary_chain::{Body, Header};
use tributary_ledger::{Ledger, Validators};
use tributary_types::{Hash, TimeMs};

use crate::bft;
use crate::config::{ReplicaConfig, StartError};
use crate::effect::{Effect, Fatality, Now, PeerError};
use crate::peer::PeerMessage;
use crate::raft::Engine as Raft;
pub use crate::raft::{CONTEXT_BYTES_MAX, ENTRIES_MAX, ENTRY_BYTES_MAX, RaftMessage, VOTERS_MAX};
use crate::recovery::check_bodies;
use crate::store::{LoadedLog, LogWrite};

pub(crate) enum Engine {
    Raft(Box<Raft>),
    Bft(Box<bft::Engine>),
}

/// Declares methods that call those of the running engine, where they are documented. After `else`
/// stands the result under BFT of a method that only Raft has.
macro_rules! forward {
    ($this:ty: $(fn $name:ident($($arg:ident: $type:ty),*) $(-> $result:ty)? $(, else $bft:expr)?;)+) => {
        $(pub fn $name(self: $this, $($arg: $type),*) $(-> $result)? {
            match self {
                Self::Raft(engine) => engine.$name($($arg),*),
                Self::Bft(_engine) => forward!(@first $($bft,)? _engine.$name($($arg),*)),
            }
        })+
    };
    (@first $first:expr $(, $second:expr)?) => { $first };
}

impl Engine {
    /// Starts the engine that wrote the log, for a ledger that has executed it up to `executed`. If a
    /// write is returned, the host must make it before any other.
    pub fn restore(
        config: &ReplicaConfig,
        ledger: &Ledger,
        executed: LogPosition,
        log: LoadedLog,
        certified: Option<&Header>,
        lost_disk: bool,
    ) -> Result<(Self, Option<LogWrite>), StartError> {
        if bft::Engine::owns(ledger, executed, &log) {
            let engine = bft::Engine::restore(config, ledger, executed, log, lost_disk)?;
            return Ok((Self::Bft(Box::new(engine)), None));
        }
        if ledger.has_missing_sealed() {
            check_bodies(&log, executed.index)?;
        }
        let (engine, repair) = Raft::restore(config, ledger, executed, log, certified, lost_disk)?;
        Ok((Self::Raft(Box::new(engine)), repair))
    }

    pub const fn is_bft(&self) -> bool {
        matches!(self, Self::Bft(_))
    }

    pub fn bft(&self) -> Option<&bft::Engine> {
        if let Self::Bft(engine) = self { Some(engine) } else { None }
    }

    pub fn bft_mut(&mut self) -> Option<&mut bft::Engine> {
        if let Self::Bft(engine) = self { Some(engine) } else { None }
    }

    pub fn raft_mut(&mut self) -> Option<&mut Raft> {
        if let Self::Raft(engine) = self { Some(engine) } else { None }
    }

    pub fn tick(&mut self, wall: TimeMs) {
        match self {
            Self::Raft(engine) => engine.tick(),
            Self::Bft(engine) => engine.tick(wall),
        }
    }

    /// All entries up to `index` are executed, and have led to this state.
    pub fn applied(&mut self, index: u64, ledger: &Ledger) {
        match self {
            Self::Raft(engine) => engine.applied(index),
            Self::Bft(engine) => engine.applied(index, ledger),
        }
    }

    /// Whether the log on disk has all that is executed. A checkpoint must not be ahead of it.
    pub fn may_checkpoint(&mut self) -> bool {
        self.bft_mut().is_none_or(bft::Engine::may_checkpoint)
    }

    /// The checkpoint at `index` is durable. Drops the entries up to `through`, except for a tail.
    pub fn checkpointed(
        &mut self,
        index: u64,
        through: u64,
        tail: Tail,
    ) -> Option<(u64, LogWrite)> {
        match self {
            Self::Raft(engine) => engine.checkpointed(index, through, tail),
            Self::Bft(engine) => {
                engine.checkpointed(index, through, tail);
                None
            }
        }
    }

    forward! { &Self:
        fn role() -> Role;
        fn commit() -> u64;
        fn leader_commit() -> Option<u64>;
        fn is_catching_up() -> bool;
        fn last_applied() -> LogPosition;
        fn unapplied_bytes() -> usize;
        fn first_index() -> u64;
        fn last_index() -> u64;
        fn is_recovering_lost_disk() -> bool;

        fn may_read() -> bool, else true;
        fn confirmed_by(validator: u16) -> Option<u64>, else None;
        fn has_whole_log(validator: u16) -> bool, else false;
        fn may_switch() -> bool, else false;
        fn may_have_open_switch() -> bool, else false;
        fn has_unapplied_switch() -> bool, else false;
        fn offer_of(follower: u16) -> Option<(Offer, u64)>, else None;
        fn is_transferring_leadership() -> bool, else false;
        fn keeps_log_for_snapshot() -> bool, else false;
        fn awaits_snapshot(to: u16) -> bool, else false;
        fn is_installing() -> bool, else false;
        fn admits_snapshot(from: u16, it: &RaftMessage) -> Result<bool, PeerError>, else Ok(false);
        fn wanted_snapshot(it: &RaftMessage) -> Result<Option<LogPosition>, PeerError>, else Ok(None);
        fn unapplied_position(it: &RaftMessage) -> Option<LogPosition>, else None;
    }

    forward! { &mut Self:
        fn poll() -> Option<Work>;
        fn persisted(number: u64);
        fn take_released() -> Vec<Outgoing>;
        fn read_index(context: u64);
        fn peer_ended(peer: u16);

        fn receive(from: u16, it: RaftMessage, now_ms: u64) -> Result<(), PeerError>, else Ok(());
        fn propose(body: Vec<u8>) -> Option<LogPosition>, else None;
        fn propose_switch(body: Vec<u8>) -> Option<LogPosition>, else None;
        fn broadcast_commit(), else ();
        fn unreachable(peer: u16), else ();
        fn set_members(validators: &Validators) -> Result<(), Fatality>, else Ok(());
        fn stand_aside(stands_aside: bool), else ();
        fn set_offer(offer: Offer), else ();
        fn transfer_leadership(gone: &BTreeSet<u16>), else ();
        fn transfer_leadership_to(follower: u16), else ();
        fn ask_too(validator: u16), else ();
        fn continue_disk_recovery(now: Now, validators: &Validators) -> Vec<Effect>, else Vec::new();
        fn keep_log_for(follower: u16), else ();
        fn grant_snapshot(to: u16, applied: u64) -> Option<RaftMessage>, else None;
        fn announce_snapshot(to: u16, it: &mut RaftMessage, position: LogPosition), else ();
        fn receive_snapshot(it: RaftMessage, of: &Validators) -> Result<(), PeerError>, else Ok(());
        fn snapshot_sent(to: u16), else ();
        fn snapshot_failed(to: u16), else ();
    }
}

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
    pub committed: Vec<Result<Committed, Fatality>>,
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

/// An entry of the log that is durable on a quorum. Under Raft it is durable here too.
#[derive(Debug)]
pub(crate) struct Committed {
    pub position: LogPosition,
    /// Canonical bytes of a body. `None` if the entry makes no block, as the first of each term.
    pub body: Option<Bytes>,
    /// The hash of those bytes, if the engine knows it. The BFT engine always does.
    pub root: Option<Hash>,
    /// The body, if the engine has decoded it.
    pub decoded: Option<Body>,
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

impl Offer {
    /// The number in a message. It never changes.
    pub const fn number(self) -> u8 {
        match self {
            Self::Unknown => 0,
            Self::Declines => 1,
            Self::Accepts => 2,
            Self::Asks => 3,
        }
    }

    pub fn of_number(number: u64) -> Self {
        let known = [Self::Unknown, Self::Accepts, Self::Asks];
        known.into_iter().find(|it| u64::from(it.number()) == number).unwrap_or(Self::Declines)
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
