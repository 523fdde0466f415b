//! Layer 1: which chain has an account, and which chain executes a payment.
//!
//! [`table`] maps each of the 16,384 slots to a chain. [`placement`] chooses the slot of an account
//! when it is opened. [`route()`] returns the chain that executes a payment. Everything here is
//! pure. Other crates store the table, prove it and follow its changes.

pub mod placement;
pub mod plan;
pub mod route;
pub mod table;

pub use placement::{PlacementError, PlacementRule};
pub use route::{RouteError, route, route_account, routing_account};
pub use table::{RouteTable, RouteTableError, SlotRange, SlotSpace};
