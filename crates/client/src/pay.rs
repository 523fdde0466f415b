//! Paying: payments, refunds, holds, splits and transactions.
//!
//! The modules are in reading order. `send` and `submit` are the way of every payment.

pub(crate) mod request;
pub(crate) mod send;
pub(crate) mod status;
pub(crate) mod submit;

mod cancel;
mod own_checks;
mod request_status;

// What requests are made from.
pub(crate) mod draft;
pub(crate) mod holds;
pub(crate) mod id;
pub(crate) mod keys;
pub(crate) mod order;
pub(crate) mod refunds;
pub(crate) mod reversals;
pub(crate) mod splits;

pub(crate) mod attempts;
pub(crate) mod batches;
mod corrections;
pub(crate) mod lookup;
pub(crate) mod reasons;
mod rest;
mod transactions;
mod voids;
