//! Revoked certificates.
//!
//! The cluster's CA signs each revocation by itself ([`Revocation`]). A process keeps all that it
//! has seen ([`Revocations`]), and the two ends of every connection tell each other theirs
//! (`exchange`). The set only grows, so an outdated peer cannot undo a revocation. Nodes keep the
//! set on disk ([`RevocationFile`]).

mod announce;
pub(crate) mod exchange;
mod file;
mod set;
mod signed;

pub use announce::NotConfirmed;
pub use file::{RevocationFile, RevocationFileError};
pub use set::Revocations;
pub(crate) use signed::AuthorityKey;
pub use signed::{KeyId, Revocation};
