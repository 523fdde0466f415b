//! The consensus engine Raft.

pub(crate) mod codec;
mod compaction;
pub(crate) mod disk_recovery;
mod election;
pub(crate) mod engine;
mod guard;
mod leader_commit;
mod log;
pub(crate) mod recovery;
mod sent_snapshots;
mod unpersisted;
pub(crate) mod voters;
