//! Clearing between institutions: cover, windows and wires.

pub(crate) mod check;
mod compare;
pub(crate) mod model;
pub(crate) mod workload;
