//! Payments between currencies, through the quotes of dealers.

pub(crate) mod check;
pub(crate) mod model;
mod workload;
