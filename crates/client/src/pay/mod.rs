//! Paying: payments, refunds, holds and splits.
//!
//! Begin with `request`, then read `send`, `submit` and `status`.

pub(crate) mod batches;
pub(crate) mod draft;
pub(crate) mod holds;
pub(crate) mod id;
pub(crate) mod keys;
pub(crate) mod lookup;
pub(crate) mod order;
pub(crate) mod reasons;
pub(crate) mod refunds;
pub(crate) mod request;
pub(crate) mod request_status;
pub(crate) mod send;
pub(crate) mod status;
pub(crate) mod submit;
pub(crate) mod voids;
