//! Runs a router in this process, with front-ends and scripted nodes, over real connections on the
//! loopback interface.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod admission;
mod key_aliases;
mod leaders;
mod lying_nodes;
mod lying_reads;
mod lying_receipts;
mod node;
mod order;
mod reads;
mod routes;
mod setup;
