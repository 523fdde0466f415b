//! The commands that make and show payments.

pub(crate) mod import;
pub(crate) mod pay;
pub(crate) mod payment;
pub(crate) mod payment_cells;
pub(crate) mod sample;
pub(crate) mod signatures;
pub(crate) mod texts;
