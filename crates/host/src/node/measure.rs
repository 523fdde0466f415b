//! The metrics of the process, by name. Handles are made once, so recording takes a few
//! atomic operations.

use std::time::Duration;

use metrics::{Counter, Gauge, Histogram, counter, gauge, histogram};
use tributary_replica::store::Checkpoint;
use tributary_types::{ChainId, InstitutionId};

/// Every metric of a node, with its meaning. `tributary_service` adds those of all processes.
#[rustfmt::skip]
pub const HELP: &[(&str, &str)] = &[
    ("tributary_outcomes_total", "Outcomes of payments and operations, late ones included."),
    ("tributary_blocks_total", "Executed blocks."),
    ("tributary_outcomes_per_block", "Outcomes of one block."),
    ("tributary_block_interval_seconds", "From one executed block to the next."),
    ("tributary_commit_latency_seconds", "From the arrival of a batch to its receipts."),
    ("tributary_certify_latency_seconds", "From execution to certificate."),
    ("tributary_settlement_latency_seconds", "From sending a message to its proved receipt."),
    ("tributary_settlement_rows_total", "Statement rows that the HF chain has credited."),
    ("tributary_channel_age_seconds", "Age of the oldest message whose receipt is not proved."),
    ("tributary_channel_unacknowledged", "Messages whose receipt is not proved."),
    ("tributary_height", "The last block that is executed, or certified."),
    ("tributary_raft_term", "The term. It also grows with each proposer of a BFT chain."),
    ("tributary_raft_is_leader", "1 on the leader or proposer, otherwise 0."),
    ("tributary_raft_commit_index", "The last log entry that is committed."),
    ("tributary_raft_applied_index", "The last log entry that is executed."),
    ("tributary_raft_first_index", "The first entry in the log."),
    ("tributary_raft_last_index", "The last entry in the log."),
    ("tributary_leader_changes_total", "Changes of leader or term."),
    ("tributary_commit_quorum", "How many validators a commit needs."),
    ("tributary_double_signers", "Present validators against which this node has evidence."),
    ("tributary_bft_round", "The round of the block that is being decided. Usually it is 0."),
    ("tributary_bft_failed_rounds_total", "Rounds that decided no block."),
    ("tributary_bft_overdue_requests", "Batches and deliveries that the proposer has left waiting."),
    ("tributary_bft_refused_proposals_total", "Proposals refused for their time, an omission or a step."),
    ("tributary_queue_depth", "Items in a queue."),
    ("tributary_log_sync_seconds", "One write and sync of the log."),
    ("tributary_writes_per_log_sync", "Writes that shared a sync."),
    ("tributary_log_bytes", "Size of the log on disk."),
    ("tributary_log_kept_by_chains", "Chains whose entries keep old log files in place."),
    ("tributary_checkpoint_seconds", "Saving a checkpoint."),
    ("tributary_checkpoint_bytes", "Size of what the last checkpoint wrote."),
    ("tributary_snapshot_fetched_bytes_total", "Bytes of snapshots fetched from other replicas."),
    ("tributary_snapshot_missing_bytes", "Bytes that the fetch of a snapshot still lacks."),
    ("tributary_archive_missing_blocks", "Blocks known to be missing in the archive."),
    ("tributary_archive_fetched_blocks_total", "Blocks fetched from other replicas."),
    ("tributary_archive_unmarked_blocks", "Blocks without marks: reads of their time can be slow."),
    ("tributary_packs_height", "The last block that is packed, backed up, or removed from the disk."),
    ("tributary_packs_removal_waits", "1 for what the oldest block waits for: age, pack, backup or checkpoint."),
    ("tributary_packs_bytes_total", "Bytes of packs that were uploaded or downloaded."),
    ("tributary_packs_adopted_total", "Packs that were taken from the store in place of missing blocks."),
    ("tributary_packs_failures_total", "Failed checks of the store, uploads, removals, reads and adoptions."),
    ("tributary_packs_problem", "1 while the node's status names a problem with its old blocks."),
    ("tributary_sealed_reads_total", "Reads of keys and refunded sums from disk."),
    ("tributary_sealed_wait_seconds", "How long a block waited for its reads from disk."),
    ("tributary_sealed_memory_bytes", "Memory for the index of sealed keys, and for unsaved pages."),
    ("tributary_sealed_missing_pages", "Sealed pages that a replica must load before it executes."),
    ("tributary_sealed_fetched_pages_total", "Missing or damaged sealed pages fetched from peers."),
    ("tributary_scrub_bytes_total", "Bytes that were read in search of damage."),
    ("tributary_scrub_repairs_total", "Blocks, checkpoints and sealed pages that were found damaged, and repaired."),
    ("tributary_owner_signatures_total", "Signatures of owners that were verified or remembered."),
    ("tributary_overloaded_total", "Requests answered overloaded. Chain all: refused unread."),
    ("tributary_quota_admitted_total", "Payments, legs and operations admitted under a quota."),
    ("tributary_quota_refused_total", "Batches answered overloaded because of their institution's quota."),
    ("tributary_refused_total", "Requests and messages that were refused."),
    ("tributary_denied_total", "Reads and requests without the right; revoked certificates."),
    ("tributary_peer_messages_lost_total", "Messages lost to a full queue or a lost connection."),
];

/// Prometheus sees that a counter grows only if it has seen it before.
pub fn start_counters() {
    scrubbed(0);
    repaired(0);
    for what in ["read", "request", "revoked"] {
        counter!("tributary_denied_total", "what" => what).increment(0);
    }
}

/// Metrics of the log.
pub struct LogMetrics {
    sync: Histogram,
    writes: Histogram,
    depth: Gauge,
    bytes: Gauge,
}

impl LogMetrics {
    #[must_use]
    pub fn new() -> Self {
        Self {
            sync: histogram!("tributary_log_sync_seconds"),
            writes: histogram!("tributary_writes_per_log_sync"),
            depth: gauge!("tributary_queue_depth", "chain" => "all", "queue" => "log"),
            bytes: gauge!("tributary_log_bytes"),
        }
    }

    /// Records one sync of so many writes; `queued` wait for the next.
    pub fn synced(&self, elapsed: Duration, writes: usize, queued: usize) {
        self.sync.record(elapsed);
        self.writes.record(as_f64(writes));
        self.depth.set(as_f64(queued));
    }

    pub fn size(&self, bytes: u64) {
        self.bytes.set(u64_as_f64(bytes));
    }
}

impl Default for LogMetrics {
    fn default() -> Self {
        Self::new()
    }
}

/// Metrics of the archive's thread.
pub struct ArchiveMetrics {
    depth: Gauge,
}

impl ArchiveMetrics {
    #[must_use]
    pub fn new() -> Self {
        Self { depth: gauge!("tributary_queue_depth", "chain" => "all", "queue" => "archive") }
    }

    pub fn depth(&self, queued: usize) {
        self.depth.set(as_f64(queued));
    }
}

impl Default for ArchiveMetrics {
    fn default() -> Self {
        Self::new()
    }
}

/// Records a saved checkpoint.
pub fn checkpointed(checkpoint: &Checkpoint, elapsed: Duration) {
    let label = checkpoint.header.chain.to_string();
    let bytes: usize = checkpoint.pages.iter().map(|page| page.bytes.len()).sum();
    histogram!("tributary_checkpoint_seconds", "chain" => label.clone()).record(elapsed);
    gauge!("tributary_checkpoint_bytes", "chain" => label).set(as_f64(bytes));
}

/// Sets how many blocks of a chain are not marked yet.
pub fn unmarked_blocks(chain: ChainId, blocks: u64) {
    gauge!("tributary_archive_unmarked_blocks", "chain" => chain.to_string())
        .set(u64_as_f64(blocks));
}

/// The gauges of a replica that has left must not keep an alert firing.
pub fn replica_stopped(chain: ChainId) {
    gauge!("tributary_archive_missing_blocks", "chain" => chain.to_string()).set(0.0);
    gauge!("tributary_raft_is_leader", "chain" => chain.to_string()).set(0.0);
}

/// Metrics of one fetch of a snapshot.
pub struct SnapshotMetrics {
    fetched: Counter,
    missing: Gauge,
}

impl SnapshotMetrics {
    #[must_use]
    pub fn new(chain: ChainId) -> Self {
        let label = chain.to_string();
        Self {
            fetched: counter!("tributary_snapshot_fetched_bytes_total", "chain" => label.clone()),
            missing: gauge!("tributary_snapshot_missing_bytes", "chain" => label),
        }
    }

    pub fn fetched(&self, bytes: usize, missing: u64) {
        self.fetched.increment(bytes as u64);
        self.missing.set(u64_as_f64(missing));
    }
}

impl Drop for SnapshotMetrics {
    fn drop(&mut self) {
        self.missing.set(0.0);
    }
}

/// Metrics of one chain's backfill.
pub struct BackfillMetrics {
    missing: Gauge,
    fetched: Counter,
}

impl BackfillMetrics {
    #[must_use]
    pub fn new(chain: ChainId) -> Self {
        let label = chain.to_string();
        let missing = gauge!("tributary_archive_missing_blocks", "chain" => label.clone());
        let fetched = counter!("tributary_archive_fetched_blocks_total", "chain" => label);
        missing.set(0.0);
        Self { missing, fetched }
    }

    /// Sets how many blocks are known to be missing.
    pub fn missing(&self, blocks: u64) {
        self.missing.set(u64_as_f64(blocks));
    }

    /// Counts fetched blocks.
    pub fn fetched(&self, blocks: usize) {
        self.fetched.increment(blocks as u64);
    }
}

/// Metrics of one chain's sealed pages.
pub struct SealedMetrics {
    reads: Counter,
    wait: Histogram,
    fetched: Counter,
}

impl SealedMetrics {
    #[must_use]
    pub fn new(chain: ChainId) -> Self {
        let label = [("chain", chain.to_string())];
        Self {
            reads: counter!("tributary_sealed_reads_total", &label),
            wait: histogram!("tributary_sealed_wait_seconds", &label),
            fetched: counter!("tributary_sealed_fetched_pages_total", &label),
        }
    }

    pub fn read(&self, reads: usize) {
        self.reads.increment(reads as u64);
    }

    pub fn block_waited(&self, elapsed: Duration) {
        self.wait.record(elapsed);
    }

    pub fn fetched(&self, pages: usize) {
        self.fetched.increment(pages as u64);
    }
}

/// Counts owner signatures: those verified, and those found in the cache.
#[derive(Clone)]
pub struct SignatureMetrics {
    verified: Counter,
    remembered: Counter,
}

impl std::fmt::Debug for SignatureMetrics {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SignatureMetrics")
    }
}

impl SignatureMetrics {
    /// `at` is `admission` or `execution`.
    #[must_use]
    pub fn new(at: &'static str) -> Self {
        let counter = |how| counter!("tributary_owner_signatures_total", "at" => at, "how" => how);
        Self { verified: counter("verified"), remembered: counter("remembered") }
    }

    /// Counts signatures found in the cache, and those that had to be verified.
    pub fn answered(&self, remembered: usize, verified: usize) {
        self.remembered.increment(remembered as u64);
        self.verified.increment(verified as u64);
    }
}

pub fn scrubbed(bytes: u64) {
    counter!("tributary_scrub_bytes_total").increment(bytes);
}

pub fn repaired(records: u64) {
    counter!("tributary_scrub_repairs_total").increment(records);
}

/// Sets how many chains keep old log files in place.
pub fn log_kept_by(chains: usize) {
    gauge!("tributary_log_kept_by_chains").set(as_f64(chains));
}

/// Counts a request that was answered `overloaded` before it was read.
pub fn overloaded_unread() {
    counter!("tributary_overloaded_total", "chain" => "all").increment(1);
}

/// Counts a request that was answered `overloaded`.
pub fn overloaded(chain: ChainId) {
    counter!("tributary_overloaded_total", "chain" => chain.to_string()).increment(1);
}

/// Counts the payments, legs and operations of a batch that a quota has admitted.
pub fn within_quota(chain: ChainId, institution: InstitutionId, items: usize) {
    let labels = [("chain", chain.to_string()), ("institution", institution.to_string())];
    counter!("tributary_quota_admitted_total", &labels).increment(items as u64);
}

/// Counts a batch that a quota has refused. The node is not overloaded, so it does not count as that.
pub fn over_quota(chain: ChainId, institution: InstitutionId) {
    let labels = [("chain", chain.to_string()), ("institution", institution.to_string())];
    counter!("tributary_quota_refused_total", &labels).increment(1);
}

/// A peer lacked the right.
pub fn denied(what: &'static str) {
    counter!("tributary_denied_total", "what" => what).increment(1);
}

pub fn refused() {
    counter!("tributary_refused_total").increment(1);
}

/// Counts a peer's message that was lost to a full queue.
pub fn peer_message_lost(chain: ChainId, queue: &'static str) {
    let chain = chain.to_string();
    counter!("tributary_peer_messages_lost_total", "chain" => chain, "queue" => queue).increment(1);
}

#[expect(clippy::cast_precision_loss, reason = "counts stay far below 2^53")]
pub(crate) fn u64_as_f64(count: u64) -> f64 {
    count as f64
}

pub(crate) fn as_f64(count: usize) -> f64 {
    u64_as_f64(count as u64)
}
