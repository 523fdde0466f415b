//! The manifest says which files a warehouse has. Its entries are numbered, and each has the hash of the
//! one before it. No entry and no file ever changes.

pub(crate) mod entry;
pub(crate) mod state;

pub(crate) mod files;
pub(crate) mod publish;
