//! The program `tributary-verify`, with proofs that these tests sign themselves. Proofs of a real
//! cluster are in `tests/processes/verifier.rs`.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod input;
mod memory;
mod state;
mod world;
