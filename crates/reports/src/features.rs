//! The optional features. Each has the same folder in every crate.

pub mod charter;
pub mod clearing;
pub(crate) mod compliance;
pub mod iso20022;
pub(crate) mod messages;
