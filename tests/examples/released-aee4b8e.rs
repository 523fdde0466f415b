//! The program that was written for the SDK of aee4b8e, compiled with today's SDK.
//!
//! Programs of users must go on compiling. If this one fails to, bring back what it uses: an old
//! name stays valid beside the new one, and is marked as deprecated. `tests/processes/versions/`
//! runs it.

#![allow(
    deprecated,
    dead_code,
    missing_docs,
    unused_must_use,
    clippy::all,
    reason = "a user's program"
)]
#![allow(clippy::let_underscore_must_use, clippy::unwrap_used, reason = "a user's program")]

include!(concat!(env!("OUT_DIR"), "/aee4b8e.rs"));
