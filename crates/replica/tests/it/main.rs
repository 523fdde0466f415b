//! Tests of whole chains. Each test is a script of events in a cluster.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod cluster;
mod disk;
mod fixture;
mod machine;

mod censorship;
mod certificates;
mod channels;
mod clocks;
mod crashes;
mod disk_recovery;
mod external_keys;
mod failover;
mod following;
mod handover;
mod hostile;
mod leading;
mod membership;
mod pipelining;
mod proposers;
mod recovery;
mod schedules;
mod sealed;
mod snapshots;
mod state_sync;
mod streams;
mod switch;
mod witnesses;
