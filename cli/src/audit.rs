//! The commands that check books, proofs and evidence.

pub(crate) mod books;
pub(crate) mod epochs;
pub(crate) mod evidence;
pub(crate) mod verify;
pub(crate) mod warehouse;
