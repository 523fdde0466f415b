//! Screens names against sanctions lists.
//!
//! With `[screening]`, a hit gets a *stop* in the database, for an account or for a transfer. Requests
//! screen their own names (`accounts`, `transfers`), and `upkeep` screens all others. `freezes` then
//! keeps the ledger in line with the stops.

mod accounts;
pub mod effects;
pub mod freezes;
pub mod lists;
mod matching;
pub mod state;
pub mod subjects;
pub(crate) mod transfers;
pub(crate) mod upkeep;
