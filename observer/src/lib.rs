//! Layer 7: the observer. It follows the certified blocks of all chains, executes them again, and
//! answers reads, so that reports need not load the validators.
//!
//! `tributary_host::observer` does that work. This crate has its settings ([`config`]), its metrics
//! ([`metric`]) and its program ([`program`]), [feeds](feed) the warehouse, and raises [`alerts`].
//! `member` is the observer of an institution without an auditor's rights, which executes nothing.

pub mod config;
mod features;
pub mod feed;
mod member;
pub mod metric;
pub mod program;

pub use config::ObserverConfig;
pub use features::compliance::alerts;
