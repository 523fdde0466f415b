//! Policies, their fees, and legal orders.

pub(crate) mod check;
mod compare;
pub(crate) mod model;
pub(crate) mod workload;
