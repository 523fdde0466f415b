//! Tests the client against scripted routers, over real connections on the loopback interface.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod balances;
mod connect;
mod copies;
mod first_use;
mod forms;
mod headroom;
mod keys;
mod paid;
mod reads;
mod receipts;
mod released;
mod renamed;
mod router;
mod submit;
