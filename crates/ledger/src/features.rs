//! The optional features. Each has the same folder in every crate.

pub mod charter;
pub mod clearing;
pub mod compliance;
pub(crate) mod exchange;
pub(crate) mod records;
