//! The optional features. Each has the same folder in every crate.

pub mod messages;
