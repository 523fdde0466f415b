//! The metrics of packs. [`crate::node::measure::HELP`] explains them.

use metrics::{counter, gauge};
use tributary_types::{BlockHeight, ChainId};

use super::removal::Obstacle;
use crate::node::measure::u64_as_f64;

/// Prometheus sees that a counter grows only if it has seen it before.
pub fn start_counters() {
    for what in ["check", "upload", "removal", "read", "adoption"] {
        counter!("tributary_packs_failures_total", "what" => what).increment(0);
    }
}

pub fn failed(what: &'static str) {
    counter!("tributary_packs_failures_total", "what" => what).increment(1);
}

pub fn problem(exists: bool) {
    gauge!("tributary_packs_problem").set(u8::from(exists));
}

pub fn transferred(how: &'static str, bytes: usize) {
    counter!("tributary_packs_bytes_total", "how" => how).increment(bytes as u64);
}

pub fn adopted(chain: ChainId) {
    counter!("tributary_packs_adopted_total", "chain" => chain.to_string()).increment(1);
}

pub fn height(chain: ChainId, stage: &'static str, height: BlockHeight) {
    gauge!("tributary_packs_height", "chain" => chain.to_string(), "stage" => stage)
        .set(u64_as_f64(height.get()));
}

pub fn removal_waits(chain: ChainId, obstacle: Option<Obstacle>) {
    use Obstacle::{Age, Backup, Checkpoint, Pack};
    for (one, name) in
        [(Age, "age"), (Pack, "pack"), (Checkpoint, "checkpoint"), (Backup, "backup")]
    {
        gauge!("tributary_packs_removal_waits", "chain" => chain.to_string(), "for" => name)
            .set(u8::from(obstacle == Some(one)));
    }
}
