//! The optional features. Each has the same folder in every crate.

mod charter;
pub(crate) mod clearing;
pub mod compliance;
pub mod exchange;
pub mod messages;
pub(crate) mod records;
