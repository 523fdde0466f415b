//! Policies, legal orders, sanctions screening and AML alerts.

pub mod alerts;
pub mod screening;
