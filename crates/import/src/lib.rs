//! Layer 6: the import of a file of payments.
//!
//! [`rows`] reads and checks the file, [`plan`] lists its accounts, [`setup`] opens them, [`items`]
//! makes a payment of each row, and [`submit`] sends these under the ids of the [`journal`].

pub mod items;
pub mod journal;
pub mod plan;
mod quoting;
pub mod rows;
pub mod setup;
pub mod submit;
