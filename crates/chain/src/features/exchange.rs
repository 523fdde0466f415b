//! Payments between currencies, through the quotes of dealers.

pub(crate) mod path;
pub mod quote;
