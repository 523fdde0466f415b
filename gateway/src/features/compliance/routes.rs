//! The routes of policies, KYC levels, legal orders, screening and alerts.

pub(crate) mod alerts;
pub(crate) mod hits;
pub(crate) mod legal_orders;
pub(crate) mod levels;
pub(crate) mod policies;
