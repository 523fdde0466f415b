//! Programs of different versions in one cluster, as while machines are upgraded one by one.
//!
//! The earlier versions are the releases. Their programs, their stored data and programs for their
//! SDKs are in `../shared/releases`, beside the checkout.
//!
//! | module | what it checks |
//! | --- | --- |
//! | [`rolling`] | payments while every process is upgraded, in both orders |
//! | [`clients`] | old clients with today's routers, and today's clients with old ones |
//! | [`stored`] | today's programs open the stored data |
//! | [`rules`] | the rules are upgraded once all replicas are |
//! | [`sdk`] | the program for the old SDK compiles and works |

mod load;
mod mixed;
mod release;

mod clients;
mod rolling;
mod rules;
mod sdk;
mod stored;

pub use release::{FIRST, Programs, SECOND};
