//! Layer 5: the IO shell that drives replicas of several chains in one process.
//!
//! A [`Host`] reads its [`config`], opens its data and starts the threads: one per chain
//! replica, one for the log, one for the archive. [`wiring`] lists them all. The replicas
//! are pure (`tributary_replica`). This crate adds what they lack: clocks, disks, network,
//! and replies to clients.
//!
//! Guarantees:
//! - A result is durable on a quorum before a client learns it.
//! - Queues are bounded. A request that finds one full is answered `overloaded`.
//! - A thread that dies ends the process.
//! - Reads never go back in time.
//! - A peer that misbehaves harms no other peer.
//!
//! A request enters at `server`, runs in `chain`, and becomes durable in `storage`. `history` keeps
//! committed blocks, `node` starts and stops the process, and [`observer`] follows chains without voting.

mod chain;
mod compat;
pub mod error;
mod history;
mod node;
pub mod observer;
mod server;
pub mod signatures;
mod storage;

/// What the fuzz targets use. It may change at any time.
#[doc(hidden)]
pub mod fuzzing {
    pub use crate::history::archive::block::Block;
    pub use crate::history::archive::frame;
    pub use crate::history::archive::id_times::{IdTimes, KnownTimes};
    pub use crate::history::archive::verify::{ChainRules, stored};
    pub use crate::history::packs::fuzzing as packs;
}

/// The readers of an archive, for measurements in simulated time. It may change at any time.
#[doc(hidden)]
pub mod reading {
    pub use crate::history::archive::blocks::BlockReader;
    pub use crate::history::archive::marks::Marks;
    pub use crate::history::archive::marks::marker::Marker;
    pub use crate::history::archive::marks::seek::History;
}

pub use error::{HostError, StartError};
pub use history::{backup, packs};
pub use node::checked::Checked;
pub use node::config::NodeConfig;
pub use node::host::Host;
pub use node::{checked, cluster, config, host, node_keys, program, survey, wiring};
