//! The consensus engine Raft. Only this folder knows the crate `raft`.
//!
//! The rest of the replica uses it through [`crate::engine`]. Whatever has a type of that crate is
//! at most `pub(super)` here, and `cargo xtask tidy` checks that. In reading order:
//!
//! | file | what it does |
//! | --- | --- |
//! | `engine` | proposals and reads go in, work comes out |
//! | `messages`, `guard`, `codec` | messages of peers: their way in and out, checks, and encoding |
//! | `log`, `unpersisted`, `compaction` | the log in memory, its way to disk, and how much stays |
//! | `election`, `handover` | who leads after a failure, and after an orderly change |
//! | `leader_commit`, `sent_snapshots` | followers that are behind |
//! | `voters` | changes of the validators |
//! | `recovery`, `disk_recovery` | the start after a crash, and after the loss of a disk |

mod codec;
mod compaction;
mod disk_recovery;
mod election;
mod engine;
mod guard;
mod handover;
mod leader_commit;
mod log;
mod messages;
mod recovery;
mod sent_snapshots;
mod unpersisted;
mod voters;

pub use codec::{CONTEXT_BYTES_MAX, ENTRIES_MAX, ENTRY_BYTES_MAX, RaftMessage, VOTERS_MAX};
pub(crate) use engine::Engine;
