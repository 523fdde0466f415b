//! The optional features. Each has the same folder in every crate.

pub(crate) mod compliance;
pub mod iso20022;
mod messages;
