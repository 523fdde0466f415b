//! Layer 6: the import of a file of payments.
//!
//! [`source`] makes records of a file, a [`map`] says what their columns mean, and [`rows`] checks
//! them. An [`Import`] then compares the rows with the cluster and the [`journal`], and pays those
//! that are not paid yet. Its [`report`] tells what became of each.

mod compat;
pub mod journal;
pub mod limits;
pub mod map;
pub mod names;
pub mod report;
mod restored;
pub mod rows;
pub mod source;

mod accounts;
mod bookings;
mod earlier;
mod forecast;
mod former;
mod funding;
mod import;
mod items;
mod keys;
mod refunds;
mod submit;
mod unique;

pub use funding::Opening;
pub use import::{Import, Settings};
