//! Queues, logs and outboxes stay within their limits.
//!
//! A log is cut when a checkpoint is durable. That may take long, because six chains may wait for
//! one disk. The entries that arrive in the meantime are allowed on top of the normal limit.

use std::collections::BTreeMap;

use tributary_chain::channel::OUTBOX_MESSAGES_MAX;
use tributary_replica::{Limits, Replica};
use tributary_types::ChainId;

use crate::scenario::Scenario;

/// Entries that a log may hold beside those of blocks and of its tail.
const LOG_ENTRIES_SPARE: u64 = 100;
/// Under BFT a round takes up to five entries, and a height may take a second round.
const BFT_ENTRIES_PER_BLOCK: u64 = 10;
/// A proposer keeps its bodies of unexecuted blocks, and of all its rounds at the open height.
const BFT_OWN_BODIES_MAX: usize = 8;

#[derive(Debug)]
pub struct Bounds {
    limits: Limits,
    /// By node and chain.
    saving: BTreeMap<(u16, ChainId), Saving>,
}

/// Entries that were added to a log while a checkpoint was being saved.
#[derive(Debug, Default)]
struct Saving {
    /// The end of the log when the current save began.
    began_at: Option<u64>,
    /// Entries added during earlier saves that no durable checkpoint covers yet.
    earlier: u64,
}

impl Saving {
    fn meanwhile(&self, log_last: u64) -> u64 {
        self.began_at.map_or(0, |began_at| log_last.saturating_sub(began_at))
    }
}

impl Bounds {
    pub const fn new(scenario: &Scenario) -> Self {
        Self { limits: scenario.limits, saving: BTreeMap::new() }
    }

    /// A replica whose log ends at `log_last` begins to save a checkpoint.
    pub fn save_begins(&mut self, node: u16, chain: ChainId, log_last: u64) {
        let saving = self.saving.entry((node, chain)).or_default();
        // An unfinished save was interrupted by a crash.
        saving.earlier += saving.meanwhile(log_last);
        saving.began_at = Some(log_last);
    }

    pub fn save_ends(&mut self, node: u16, chain: ChainId, log_last: u64) {
        let saving = self.saving.entry((node, chain)).or_default();
        *saving = Saving { began_at: None, earlier: saving.meanwhile(log_last) };
    }

    /// Checks the limits of a replica.
    pub fn replica(&self, node: u16, replica: &Replica) -> Result<(), String> {
        let (limits, status, ledger) = (&self.limits, replica.status(), replica.ledger());
        let (per_block, in_flight_max) = match replica.bft_status() {
            Some(_) => (BFT_ENTRIES_PER_BLOCK, BFT_OWN_BODIES_MAX),
            None => (1, limits.in_flight_blocks_max),
        };
        let length = (status.log_last + 1).saturating_sub(status.log_first);
        // The tail is limited in bytes, and its entries may be small.
        let for_streams = if ledger.allows_patches() { limits.log_snapshot_bytes } else { 0 };
        let tail = limits.log_lag_bytes.max(for_streams) as u64 / 40;
        let measured = [
            ("requests wait", status.pending_requests, limits.pending_requests_max),
            ("bytes wait", status.pending_bytes, limits.pending_bytes_max),
            ("blocks are in flight", status.in_flight_blocks, in_flight_max),
            ("reads wait", status.pending_reads, limits.pending_reads_max),
        ];
        for (what, found, limit) in measured {
            if found > limit {
                return Err(format!("{found} {what}, at most {limit} are allowed"));
            }
        }
        let saving = self.saving.get(&(node, ledger.chain()));
        let meanwhile = saving.map_or(0, |it| it.earlier + it.meanwhile(status.log_last));
        let most =
            2 * per_block * limits.checkpoint_after_blocks + tail + LOG_ENTRIES_SPARE + meanwhile;
        if length > most {
            return Err(format!("{length} entries in the log, at most {most} are allowed"));
        }
        for channel in ledger.channel_status() {
            let unacknowledged = channel.sent - channel.acknowledged;
            if unacknowledged > OUTBOX_MESSAGES_MAX as u64 {
                return Err(format!("{unacknowledged} messages to chain {} wait", channel.peer));
            }
        }
        Ok(())
    }
}
