//! The charter: members govern the cluster by resolutions.

mod compare;
pub(crate) mod model;
pub(crate) mod workload;
