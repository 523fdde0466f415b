//! A node as a process: its configuration, start, threads, health and end.

pub mod checked;
pub mod cluster;
pub mod config;
pub(crate) mod drain;
pub(crate) mod epoch;
pub(crate) mod generation;
pub mod host;
pub(crate) mod hosted;
mod identity;
pub(crate) mod measure;
pub(crate) mod network;
pub mod node_keys;
pub(crate) mod priority;
pub mod program;
mod readiness;
pub(crate) mod rebuild;
mod replicas;
pub(crate) mod status;
pub(crate) mod stop;
pub mod survey;
pub(crate) mod topology_follower;
pub(crate) mod trust;
pub mod wiring;
