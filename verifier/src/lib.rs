//! Layer 4: checks proofs from the genesis alone, for `tributary-verify` and `tributary proofs verify`.
//!
//! Read the [files], make a [`Verifier`], and let it [check](Verifier::check) each [`Proof`]. With a
//! [`State`] it also remembers which validators were replaced. The crate has no network, no threads and
//! no async runtime, and keeps no file's text in memory.

mod check;
mod document;
mod facts;
pub mod files;
mod json_digest;
mod money;
mod proof;
mod state;
pub mod words;

pub use crate::check::{Refusal, Verified, Verifier};
pub use crate::document::{DocumentMismatch, fingerprint};
pub use crate::money::{Money, with_commas};
pub use crate::proof::{Proof, needs_epochs};
pub use crate::state::{State, StateConflict};
