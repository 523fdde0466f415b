//! Payments between currencies, through the quotes of dealers.

pub(crate) mod amounts;
pub(crate) mod dealer;
pub(crate) mod exchange_back;
pub(crate) mod payment_exchange;
pub(crate) mod quote;
pub(crate) mod rates;
