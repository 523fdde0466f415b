//! The observer of a member without an auditor's rights. It executes nothing: it writes its
//! institution's events to a warehouse, and checks their sums against proved balances.
//!
//! ```text
//! router ──▶ events ──▶ pending ──▶ warehouse
//!    │                     └──────▶ accounts ──▶ check ──▶ alarms
//!    └─────▶ proofs ───────────────────────────────▲
//! ```
//!
//! The warehouse alone knows where the observer stands: positions, sums and pending payments are read
//! from it at each start. So the sums that are checked are those that a query gets.

mod program;

mod events;
mod follower;
mod pending;

mod accounts;
mod check;
mod checker;
mod proofs;

mod alarms;
mod health;

#[cfg(test)]
mod tests;

pub(crate) use program::run;
