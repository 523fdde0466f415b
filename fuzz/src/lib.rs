//! Layer 10: fuzz targets for every decoder that faces the network or a file.
//!
//! A [`Target`] takes any bytes and checks a property of them. No input may make a decoder panic.
//! If a format is canonical, encoding a decoded value must return the same bytes. There are two
//! ways to run targets:
//!
//! | | inputs | when |
//! | --- | --- | --- |
//! | `tests/smoke.rs` | samples, the committed corpus, and seeded [mutations](mutation) of both | every test run, stable, about a second per target |
//! | `cargo xtask fuzz` | libFuzzer's, guided by the coverage of this repository's code | hours, by command |
//!
//! `corpus/TARGET/` holds inputs that once broke a property, named after the defect. The files
//! `found-*` are small inputs of a long run that reach code which the generated [`samples`] do not.
//!
//! Formats of dependencies are not fuzzed here. RocksDB and raft-engine check their own files
//! (`crates/storage/tests` flips their bytes). QUIC, TLS and HTTP belong to quinn, rustls and
//! hyper. Sequences of messages are tested by the simulator.

// The sources that are included here have tests, which run in their own crates.
#![cfg(not(test))]

pub mod mutation;
pub mod samples;
pub mod target;

mod archive;
mod bft_messages;
mod canonical;
mod configuration;
mod credentials;
mod evidence;
mod execution;
mod folder;
mod frames;
mod http_headers;
mod import;
mod import_forms;
mod import_journal;
mod iso20022;
mod log_rule;
mod market;
mod opening_sums;
mod policy_file;
mod proof_file;
mod proofs;
mod raft_messages;
mod sanctions;
mod state;
mod storage;
mod stores;
mod texts;
mod wire;

pub use target::{TARGETS, Target};
