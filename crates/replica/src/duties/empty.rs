//! The pace of blocks that have no requests, and that the ledger does not need.
//!
//! A validator cannot prove that a reader waits for such a block, so a liar gets one by asking. But a
//! single block serves all readers that wait. So a long row of them can be slow.

use tributary_types::BlockHeight;

/// Least milliseconds after the last empty block, …
const INTERVAL_MS: u64 = 100;
/// … and for the third and every further one in a row.
const IDLE_INTERVAL_MS: u64 = 1_000;

/// The last block without requests.
#[derive(Debug, Clone, Copy)]
pub(super) struct EmptyBlock {
    pub height: BlockHeight,
    pub executed_ms: u64,
    pub follows_another: bool,
}

impl EmptyBlock {
    /// When the proposer makes the next one, at `height`.
    pub fn next_due_ms(self, height: BlockHeight) -> u64 {
        self.executed_ms + self.interval_ms(height)
    }

    /// When the others accept it. The proposer may have executed this one before them.
    pub fn next_accepted_ms(self, height: BlockHeight) -> u64 {
        self.executed_ms + self.interval_ms(height) / 2
    }

    fn interval_ms(self, height: BlockHeight) -> u64 {
        let is_idle = self.follows_another && self.height.next() == height;
        if is_idle { IDLE_INTERVAL_MS } else { INTERVAL_MS }
    }
}
