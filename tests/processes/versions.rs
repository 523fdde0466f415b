//! Programs of different versions in one cluster, as while machines are upgraded one by one.
//!
//! The earlier versions are the releases. Their programs, their stored data and programs for their
//! SDKs are in `../shared/releases`, beside the checkout.
//!
//! | module | what it checks |
//! | --- | --- |
//! | [`rolling`] | payments while every process is upgraded, in both orders |
//! | [`clients`] | old clients with today's routers, and today's clients with old ones |
//! | [`stored`], [`stored_second`], [`stored_third`] | today's programs open the stored clusters |
//! | [`files`] | they open API keys, webhooks, names and journals |
//! | [`rules`] | the rules are upgraded once all replicas are |
//! | [`readers`] | the index, observers and warehouses of release 0.3 under the newest rules |
//! | [`clearing`] | opening positions, and old programs at the limit of a cover |
//! | [`frozen`] | a channel that release 0.2 froze thaws, and its backups restore |
//! | [`large_slot`] | a slot that an old import has filled moves after the upgrade |
//! | [`bft`] | old routers, relays and front-ends with chains under BFT |
//! | [`sdk`] | the programs for the old Rust SDKs compile and work |
//! | [`shop`] | the shops for the old HTTP APIs work |

pub mod gateway;
mod load;
mod mixed;
pub mod release;
mod terms;

mod bft;
mod clearing;
mod clients;
mod files;
mod frozen;
mod large_slot;
mod readers;
mod rolling;
mod rules;
mod sdk;
mod shop;
mod stored;
mod stored_second;
mod stored_third;

pub use release::{FIRST, Programs, SECOND, THIRD};
