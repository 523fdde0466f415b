//! Tests of the ledger's public interface. The chains are in memory, but headers are signed and
//! deliveries are certified.

#![expect(clippy::unwrap_used, reason = "a panic is how a test fails")]

mod harness;
mod puppet;

mod books;
mod defects;
mod documented;
mod frozen;
mod golden;
mod ids;
mod model;
mod operations;
mod outcomes;
mod owners;
mod proofs;
mod recalls;
mod records;
mod refunds;
mod relay_faults;
mod restore;
mod roots;
mod settlement;
mod shape;
mod stored;
mod terms;
mod transfers;
