//! Committed blocks: the node's archive, packs in cold storage, and backups.

pub(crate) mod archive;
pub mod backup;
pub mod packs;
pub(crate) mod replay;
