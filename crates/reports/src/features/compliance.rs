//! Policies, legal orders, sanctions screening and AML alerts.

pub(crate) mod blocked;
pub mod policy;
