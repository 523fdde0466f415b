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

pub mod command;
pub mod failures;
pub mod run;
pub mod scenario;
pub mod swarm;
pub mod world;

pub mod context;
pub mod event;

pub mod hosted;
pub mod node;

mod devices;
mod effects;
mod idle_reads;
mod peers;
mod receipts;
mod serve;
mod snapshots;

pub mod archive;
pub mod client;
mod confirmed_reads;
pub mod growth;
pub mod orders;
mod readers;
pub mod relay;
pub mod router;
mod routes;
pub mod validators;
pub mod workload;

mod byzantine;
pub mod faults;
pub mod liars;
mod links;
pub mod mistakes;
pub mod profile;
mod restore;

pub mod auditor;
pub mod check;
pub mod model;

pub mod clock;
pub mod cluster;
pub mod disk;
pub mod network;
pub mod prng;
pub mod schedule;
mod sealed;
pub mod tally;
pub mod trace;
