//! Tests of the whole crate, with real ledgers. They are inside it, because a forger needs its formats.

mod cluster;
mod site;
mod workload;

mod crashes;
mod exchanges;
mod history;
mod tampering;
