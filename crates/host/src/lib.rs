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

pub mod backup;
pub mod checked;
pub mod cluster;
pub mod config;
pub mod error;
pub mod host;
pub mod node_keys;
pub mod observer;
pub mod packs;
pub mod program;
pub mod signatures;
pub mod survey;
pub mod wiring;

mod archive;
mod chain;
mod drain;
mod epoch;
mod generation;
mod hosted;
mod identity;
mod log;
mod measure;
mod network;
mod priority;
mod readiness;
mod replay;
mod replicas;
mod sealed;
mod server;
mod snapshots;
mod status;
mod stop;
mod storage;
mod topology_follower;
mod trust;
mod unsaved;

/// What the fuzz targets use. It may change at any time.
#[doc(hidden)]
pub mod fuzzing {
    pub use crate::archive::block::Block;
    pub use crate::archive::frame;
    pub use crate::archive::id_times::{IdTimes, KnownTimes};
    pub use crate::archive::verify::{ChainRules, stored};
    pub use crate::packs::fuzzing as packs;
}

/// The readers of an archive, for measurements in simulated time. It may change at any time.
#[doc(hidden)]
pub mod reading {
    pub use crate::archive::blocks::BlockReader;
    pub use crate::archive::marks::Marks;
    pub use crate::archive::marks::marker::Marker;
    pub use crate::archive::marks::seek::History;
}

pub use checked::Checked;
pub use config::NodeConfig;
pub use error::{HostError, StartError};
pub use host::Host;
