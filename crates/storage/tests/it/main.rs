//! Tests of the stores through their public interface, in one binary: the rules for both
//! implementations, and the files after a kill, on a full disk, and with missing or damaged bytes.
#![expect(clippy::unwrap_used, reason = "in a test a panic is the report")]

mod conformance;
mod database_files;
mod disk_full;
mod kill;
mod log_files;
mod log_size;
mod memory;
mod model;
mod open;
mod released;
mod removal;
mod sealed;
mod support;
