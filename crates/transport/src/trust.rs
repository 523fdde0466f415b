//! Whose certificates count, and which of them are revoked.
//!
//! Without a charter, every CA of `tls.ca` certifies anyone. A charter's trust list replaces that file
//! (`list`). The HF chain proves the list, and a CA signs each [`Revocation`]. So a process can take
//! both from any peer: the two ends of every connection tell each other what they know (`exchange`).
//! A list counts only if it descends from the process's [`Anchor`].
//! A process keeps the newest list and all revocations ([`Trust`]), also on disk ([`RevocationFile`]).

mod anchor;
mod announce;
pub(crate) mod exchange;
mod file;
mod list;
mod peer;
mod revocation;
mod state;

pub use anchor::Anchor;
pub use announce::{NotConfirmed, announcer};
pub use file::{RevocationFile, RevocationFileError};
pub(crate) use list::verify_chain;
pub use list::{CertificateError, auditor_of, ca_key, cas_for, read_cas, shared_cas};
pub(crate) use peer::Peer;
pub(crate) use revocation::AuthorityKey;
pub use revocation::{KeyId, Revocation};
pub use state::Trust;
