//! Layer 4: the institution's database. It has what the ledger must not keep, such as personal data,
//! and what it cannot afford, such as indexes. It never decides whether something was paid.
//!
//! All SQL is in this crate, and runs on both SQLite and PostgreSQL. Each public module has the
//! queries of some tables, which a file in `migrations/` creates.

pub mod access;
mod features;
pub mod index;
pub mod names;
pub mod texts;
pub mod webhooks;
pub mod withdrawals;

mod compat;
mod connection;
mod copy;
mod database;
mod decision;
mod error;
mod folder;
mod leases;
mod location;
mod migrations;
mod pool;
mod sql;
mod write_ahead_log;

pub use copy::Copied;
pub use database::{Database, Owner};
pub use decision::{Decision, Reason};
pub use error::{Error, Result};
pub use features::compliance::alerts;
pub use features::compliance::{editions, screening, stops};
pub use features::iso20022;
pub use location::Location;
