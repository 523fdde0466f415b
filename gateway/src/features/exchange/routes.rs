//! The routes of rates, quotes and exchanges.

pub(crate) mod exchanges;
pub(crate) mod quotes;
