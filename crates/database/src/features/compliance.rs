//! Policies, legal orders, sanctions screening and AML alerts.

pub mod alerts;
pub mod editions;
pub mod screening;
pub mod stops;
