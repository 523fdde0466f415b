//! The optional features. Each has the same folder in every crate.

mod charter;
mod charter_room;
mod exchange;
mod exchange_readers;
mod messages;
pub(crate) mod policies;
mod quotas;
