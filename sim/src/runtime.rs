//! Virtual time, random numbers, the network and the trace.

pub mod clock;
pub mod event;
pub mod network;
pub mod prng;
pub mod schedule;
pub mod tally;
pub mod trace;
