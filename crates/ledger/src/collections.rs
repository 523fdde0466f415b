//! The containers of which a state is built. Each keeps the hash of its content up to date.
//!
//! A [`table`] has rows that stay for ever and can be proved. An [`expiring`] table has entries that
//! leave again. A [`queue`] keeps an order, and [`hashed`] wraps one small value. The other modules
//! serve these four.

pub(crate) mod append_log;
pub(crate) mod expiring;
pub(crate) mod hashed;
pub(crate) mod queue;
pub(crate) mod table;

pub(crate) mod index;
pub(crate) mod index_key;
pub(crate) mod keyed;
pub(crate) mod leaves;
pub(crate) mod number_set;
pub mod row;
pub(crate) mod sums;
pub(crate) mod unsaved;
