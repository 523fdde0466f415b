//! Real processes on loopback: a user's and an operator's view of the system.
//!
//! Every test creates a cluster in a temporary directory with the `tributary`
//! program, uses only that program and the SDK, and stops what it started by process
//! id. The data are the retail payments beside the checkout, of which a slice
//! is imported; with `TRIBUTARY_TEST_FULL=1` all of them. Without that data the
//! bundled sample is used, and the test counts as skipped.

mod background;
mod cluster;
mod data;
mod features;
mod growth;
mod held;
mod holder;
mod kept;
mod slots;

mod backup;
mod bad_input;
mod bft;
mod certificates;
mod chaos;
mod commands;
mod deploy;
mod devices;
mod feed;
mod http;
mod import;
mod institutions;
mod kills;
mod links;
mod loadtest;
mod member;
mod objects;
mod observer;
mod operations;
mod pacing;
mod packs;
mod past;
mod proofs;
mod readme;
mod revocation;
mod rights;
mod shops;
mod shortcuts;
mod statements;
mod terms;
mod tutorial;
mod upgrade;
mod verifier;
mod versions;
mod warehouse;
