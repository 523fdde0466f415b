//! Whole nodes in one process, on loopback, with their real storage.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod backfill;
mod cluster;
mod commits;
mod disk_full;
mod old_data;
mod owners;
mod packs;
mod payments;
mod reads;
mod receipts;
mod refusals;
mod restarts;
mod sealed;
mod snapshots;
mod starts;
mod witnesses;
