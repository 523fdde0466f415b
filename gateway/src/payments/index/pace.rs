//! How long the index rests between two steps. During a burst it leaves the processor to payments.

use std::time::Duration;

use tributary_client::{AskError, BlocksFrom, Client, WantedRows, wall_clock};
use tributary_reports::index::Step;

use crate::limits::WAIT_DEFAULT;

/// An index that is up to date takes a step this often.
const STEP_INTERVAL: Duration = Duration::from_millis(250);
/// Payments a second.
const BURST_RATE_MIN: u64 = 30_000;
/// A step with fewer events says too little about the rate.
const BURST_EVENTS_MIN: u64 = 4_000;
/// It is short enough to keep the lease.
const BURST_PAUSE: Duration = Duration::from_secs(3);
/// The present rate of a chain is that of its last blocks.
const RATE_BLOCKS: u32 = 32;

/// A burst needs both rates. That of the step can be long past, and the cluster's includes the payments
/// of other institutions.
pub async fn pause_after(
    client: &Client,
    step: Step,
    took: Duration,
) -> Result<Duration, AskError> {
    let count = step.event_count as u64;
    if count >= BURST_EVENTS_MIN
        && rate(count, step.gained_ms) >= BURST_RATE_MIN
        && present_rate(&client.with_deadline(WAIT_DEFAULT)).await? >= BURST_RATE_MIN
    {
        return Ok(BURST_PAUSE);
    }
    Ok(if step.is_current { STEP_INTERVAL.saturating_sub(took) } else { Duration::ZERO })
}

/// It leaves out the HF chain, because the index goes on while that is down.
async fn present_rate(client: &Client) -> Result<u64, AskError> {
    let mut sum = 0;
    let mut chains = client.chain_ids();
    chains.retain(|it| *it != client.genesis().hf_chain());
    for chain in chains {
        let read = client.admin().blocks(chain, BlocksFrom::Newest, WantedRows::None, RATE_BLOCKS);
        let blocks = Box::pin(read).await?;
        if let Some((oldest, later)) = blocks.value.split_last() {
            let period_ms = wall_clock().max(blocks.time).since_ms(oldest.header.time);
            sum += rate(later.iter().map(|block| block.outcomes).sum(), period_ms);
        }
    }
    Ok(sum)
}

fn rate(count: u64, period_ms: u64) -> u64 {
    count.saturating_mul(1_000) / period_ms.max(1)
}
