//! The optional features. Each has the same folder in every crate.

pub mod clearing;
pub mod compliance;
pub(crate) mod exchange;
pub(crate) mod iso20022;
pub mod messages;
pub mod records;
