//! Tests of whole chains. Each test is a script of events in a cluster.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod cluster;
mod disk;
mod fixture;
mod machine;

mod certificates;
mod channels;
mod clocks;
mod disk_recovery;
mod external_keys;
mod failover;
mod following;
mod handover;
mod hostile;
mod leading;
mod membership;
mod pipelining;
mod recovery;
mod sealed;
mod snapshots;
mod streams;
