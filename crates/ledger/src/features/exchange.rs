//! Payments between currencies, through the quotes of dealers.

pub(crate) mod dealers;
mod execute;
pub(crate) mod proof;
mod quotes;
pub(crate) mod remote;
