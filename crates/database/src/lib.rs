//! Layer 4: the institution's database. It has what the ledger must not keep, such as personal data,
//! and what it cannot afford, such as indexes. It never decides whether something was paid.
//!
//! All SQL is in this crate, and runs on both SQLite and PostgreSQL. Each public module has the
//! queries of some tables, which a file in `migrations/` creates.

pub mod access;
pub mod alerts;
pub mod index;
pub mod iso20022;
pub mod names;
pub mod screening;
pub mod texts;
pub mod webhooks;
pub mod withdrawals;

mod connection;
mod copy;
mod database;
mod decision;
mod error;
mod folder;
mod leases;
mod location;
mod migrations;
mod payee_misses;
mod pool;
mod sql;

pub use copy::Copied;
pub use database::{Database, Owner};
pub use decision::{Decision, Reason};
pub use error::{Error, Result};
pub use location::Location;
