//! Proposals under a charter, as the command line and the pages both read, word and sign them.

pub mod ballots;
mod clearing_words;
mod compliance_words;
mod dependencies;
pub mod log;
pub mod proposals;
pub mod review;
pub mod room;
pub mod words;
