//! Simulates a whole cluster in virtual time: one seed, one thread, and every fault of machines,
//! networks, disks and operators, and of participants that lie.
//!
//! Above the simulated machines runs the production code: replicas, and the decisions of routers,
//! relays and the SDK. The same seed and commit give the same events on any machine.
//!
//! ```text
//!  client ──▶ router ──▶ node: replica, log, archive ◀──▶ node …   one chain
//!                          ▲ │                                    ▲
//!                          │ └────────────▶ relay ────────────────┘ another
//!  world: schedule, network, clocks, disks, faults        checkers look at all
//! ```
//!
//! Read [`world`] first. [`node`] and [`hosted`] show how the production code is driven,
//! [`profile`] and [`faults`] what goes wrong, and [`check`] what must hold. Methods that return
//! `Result<_, String>` give the reason in plain words.

pub mod archive;
pub mod auditor;
pub mod check;
pub mod client;
pub mod cluster;
pub mod command;
mod confirmed_reads;
pub mod context;
pub mod failures;
pub mod faults;
mod features;
pub mod growth;
mod idle_reads;
pub mod model;
pub mod node;
pub mod orders;
pub mod purposes;
mod readers;
pub mod relay;
mod restore;
pub mod router;
pub mod run;
mod runtime;
pub mod scenario;
pub mod swarm;
pub mod validators;
pub mod workload;
pub mod world;

pub use faults::{liars, mistakes, profile};
pub use node::{disk, hosted};
pub use runtime::{clock, event, network, prng, schedule, tally, trace};
