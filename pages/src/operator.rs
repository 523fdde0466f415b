//! The operator's pages, and the same screen for a terminal.
//!
//! [`watch`] takes a [`sample`] of the cluster every few seconds, and keeps their [`history`]. Pages
//! show the newest one, so they never wait for a chain that is stuck.

pub mod abort;
pub mod access;
pub mod pages;
pub mod top;
pub mod watch;

mod channels;
mod history;
mod meter;
mod sample;
mod screen;

use tributary_client::ChainId;
use tributary_service::Topology;

const TABS: [(&str, &str); 3] = [("", "Now"), ("/history", "History"), ("/access", "Access")];

pub fn node_name(topology: &Topology, chain: ChainId, validator: u16) -> String {
    let node = topology.node_of(chain, validator);
    node.map_or_else(|| format!("validator {validator}"), |node| node.name.clone())
}
