//! Metrics of one chain.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use metrics::{Counter, Gauge, Histogram, counter, gauge, histogram};
use tributary_ledger::Ledger;
use tributary_replica::{ExecutedBlock, Replica};
use tributary_types::{BlockHeight, ChainId, OutcomeCode};

use super::driver::Queues;
use crate::node::measure::{as_f64, u64_as_f64};

/// Most sent messages per channel whose send times are kept.
const SENT_MOMENTS_MAX: usize = 1_024;
/// Most executed heights whose times are kept until they are certified.
const EXECUTED_MOMENTS_MAX: usize = 1_024;

/// Metric handles, and the times at which latencies begin.
pub struct ChainMetrics {
    label: String,
    blocks: Counter,
    settlement_rows: Counter,
    outcomes: Vec<Counter>,
    block_outcomes: Histogram,
    block_interval: Histogram,
    commit_latency: Histogram,
    certify_latency: Histogram,
    leader_changes: Counter,
    lost: Counter,
    executed_height: Gauge,
    certified_height: Gauge,
    missing_sealed: Gauge,
    sealed_memory: Gauge,
    raft: [Gauge; 6],
    queues: [Gauge; 5],
    channels: BTreeMap<ChainId, ChannelMetrics>,
    last_block: Option<Instant>,
    executed_at: VecDeque<(BlockHeight, Instant)>,
}

/// Metrics of one channel to a peer.
struct ChannelMetrics {
    settlement_latency: Histogram,
    age: Gauge,
    unacknowledged: Gauge,
    /// Last sequence seen.
    last_sent: u64,
    /// Unacknowledged sequences, each with the time when it was first seen.
    sent_at: VecDeque<(u64, Instant)>,
}

impl ChainMetrics {
    #[must_use]
    pub fn new(ledger: &Ledger) -> Self {
        let label = ledger.chain().to_string();
        let chain = || ("chain", label.clone());
        let outcome = |code: &OutcomeCode| {
            counter!("tributary_outcomes_total", &[chain(), ("code", code.to_string())])
        };
        let queue =
            |name: &str| gauge!("tributary_queue_depth", &[chain(), ("queue", name.to_owned())]);
        let height = |kind: &str| gauge!("tributary_height", &[chain(), ("kind", kind.to_owned())]);
        Self {
            blocks: counter!("tributary_blocks_total", &[chain()]),
            settlement_rows: counter!("tributary_settlement_rows_total", &[chain()]),
            outcomes: OutcomeCode::ALL.iter().map(outcome).collect(),
            block_outcomes: histogram!("tributary_outcomes_per_block", &[chain()]),
            block_interval: histogram!("tributary_block_interval_seconds", &[chain()]),
            commit_latency: histogram!("tributary_commit_latency_seconds", &[chain()]),
            certify_latency: histogram!("tributary_certify_latency_seconds", &[chain()]),
            leader_changes: counter!("tributary_leader_changes_total", &[chain()]),
            lost: counter!(
                "tributary_peer_messages_lost_total",
                &[chain(), ("queue", "outgoing".to_owned())]
            ),
            executed_height: height("executed"),
            certified_height: height("certified"),
            missing_sealed: gauge!("tributary_sealed_missing_pages", &[chain()]),
            sealed_memory: gauge!("tributary_sealed_memory_bytes", &[chain()]),
            raft: [
                gauge!("tributary_raft_term", &[chain()]),
                gauge!("tributary_raft_is_leader", &[chain()]),
                gauge!("tributary_raft_commit_index", &[chain()]),
                gauge!("tributary_raft_applied_index", &[chain()]),
                gauge!("tributary_raft_first_index", &[chain()]),
                gauge!("tributary_raft_last_index", &[chain()]),
            ],
            queues: ["requests", "peers", "pending", "in_flight", "reads"].map(queue),
            channels: BTreeMap::new(),
            last_block: None,
            executed_at: VecDeque::new(),
            label,
        }
    }

    /// Records an executed block. `ledger` is at that block or beyond.
    pub fn executed(&mut self, ledger: &Ledger, block: &ExecutedBlock) {
        let now = Instant::now();
        self.blocks.increment(1);
        self.settlement_rows.increment(block.credited_rows);
        self.executed_height.set(u64_as_f64(block.header.height.get()));
        if let Some(last) = self.last_block.replace(now) {
            self.block_interval.record(now - last);
        }
        let mut counts = vec![0; self.outcomes.len()];
        let mut count = |code: OutcomeCode, outcomes: usize| {
            if let Ok(number) = OutcomeCode::ALL.binary_search(&code) {
                counts[number] += outcomes as u64;
            }
        };
        // Nearly all receipts have the same code.
        for run in block.outcomes.receipts.chunk_by(|one, next| one.code == next.code) {
            count(run[0].code, run.len());
        }
        block.outcomes.late.iter().for_each(|(_, receipt)| count(receipt.code, 1));
        self.block_outcomes.record(u64_as_f64(counts.iter().sum()));
        for (counter, count) in self.outcomes.iter().zip(counts).filter(|(_, count)| *count > 0) {
            counter.increment(count);
        }
        self.executed_at.push_back((block.header.height, now));
        if self.executed_at.len() > EXECUTED_MOMENTS_MAX {
            self.executed_at.pop_front();
        }
        self.channels(ledger, now);
    }

    pub fn certified(&mut self, height: BlockHeight) {
        self.certified_height.set(u64_as_f64(height.get()));
        while let Some((executed, at)) = self.executed_at.front().copied()
            && executed <= height
        {
            self.certify_latency.record(at.elapsed());
            self.executed_at.pop_front();
        }
    }

    /// Records how long a batch took from its arrival to its receipts.
    pub fn committed(&self, latency: Duration) {
        self.commit_latency.record(latency);
    }

    /// Counts a change of leader or term.
    pub fn leader_changed(&self) {
        self.leader_changes.increment(1);
    }

    /// Counts a message to a peer that was lost: its queue was full or its connection gone.
    pub fn peer_queue_full(&self) {
        self.lost.increment(1);
    }

    /// Updates the gauges.
    pub fn measure(&mut self, replica: &Replica, queues: &Queues) {
        let status = replica.status();
        self.sealed_memory.set(as_f64(replica.ledger().sealed_memory_bytes()));
        self.missing_sealed.set(u64_as_f64(status.missing_sealed_pages));
        let is_leader = u64::from(replica.is_leader());
        let raft = [
            status.term,
            is_leader,
            status.commit,
            status.applied,
            status.log_first,
            status.log_last,
        ];
        for (gauge, value) in self.raft.iter().zip(raft) {
            gauge.set(u64_as_f64(value));
        }
        let depths = [
            queues.requests.len(),
            queues.peers.len(),
            status.pending_requests,
            status.in_flight_blocks,
            status.pending_reads,
        ];
        for (gauge, depth) in self.queues.iter().zip(depths) {
            gauge.set(as_f64(depth));
        }
        for channel in self.channels.values() {
            if let Some((_, at)) = channel.sent_at.front() {
                channel.age.set(at.elapsed().as_secs_f64());
            }
        }
    }

    fn channels(&mut self, ledger: &Ledger, now: Instant) {
        for status in ledger.channel_status() {
            if ledger.is_inactive(status.peer) {
                continue;
            }
            let label = &self.label;
            let channel = self.channels.entry(status.peer).or_insert_with(|| {
                let labels = [("chain", label.clone()), ("peer", status.peer.to_string())];
                ChannelMetrics::new(&labels, status.acknowledged)
            });
            channel.moved(status.sent, status.acknowledged, now);
        }
    }
}

/// The alert takes the lowest age of all replicas, so that of a stopped one must not count.
impl Drop for ChannelMetrics {
    fn drop(&mut self) {
        self.age.set(f64::NAN);
        self.unacknowledged.set(0.0);
    }
}

impl ChannelMetrics {
    fn new(labels: &[(&'static str, String); 2], acknowledged: u64) -> Self {
        let age = gauge!("tributary_channel_age_seconds", labels);
        // A stopped replica of this chain may have left NaN.
        age.set(0.0);
        Self {
            settlement_latency: histogram!("tributary_settlement_latency_seconds", labels),
            age,
            unacknowledged: gauge!("tributary_channel_unacknowledged", labels),
            last_sent: acknowledged,
            sent_at: VecDeque::new(),
        }
    }

    fn moved(&mut self, sent: u64, acknowledged: u64, now: Instant) {
        if sent <= self.last_sent && self.sent_at.is_empty() {
            return;
        }
        if sent > self.last_sent {
            self.last_sent = sent;
            self.sent_at.push_back((sent, now));
            if self.sent_at.len() > SENT_MOMENTS_MAX {
                // The oldest one gives the channel's age, so it stays.
                self.sent_at.remove(1);
            }
        }
        while let Some((sequence, at)) = self.sent_at.front().copied()
            && sequence <= acknowledged
        {
            self.settlement_latency.record(now.duration_since(at));
            self.sent_at.pop_front();
        }
        if self.sent_at.is_empty() {
            self.age.set(0.0);
        }
        self.unacknowledged.set(u64_as_f64(sent.saturating_sub(acknowledged)));
    }
}
