//! What exists only for programs and data of earlier releases.

pub(crate) mod old_metrics;
