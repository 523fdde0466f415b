//! The optional features. Each has the same folder in every crate.

pub(crate) mod charter;
pub(crate) mod clearing;
pub(crate) mod compliance;
pub(crate) mod exchange;
