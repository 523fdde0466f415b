//! Counts blocks whose requests achieve nothing: replays, forgeries and known deliveries.
//!
//! An honest client repeats requests too, so such a block proves no lie. But a liar needs no key to
//! fill an idle chain with them. So a long row of them ends a proposer's term, and a short one makes it
//! slow to take what only a few validators forward.

use tributary_chain::Body;
use tributary_ledger::is_remembered;
use tributary_types::Hash;

use crate::effect::ExecutedBlock;

/// After this many in a row, the proposer is replaced. That costs an honest one a single round.
const IN_A_TERM_MAX: u32 = 256;
/// After this many in a row, forwarded requests are doubted, …
const UNDOUBTED_MAX: u32 = 16;
/// … until this many milliseconds have passed without a further one.
const DOUBT_MS: u64 = 5_000;

#[derive(Debug, Default)]
pub(super) struct FruitlessBlocks {
    in_a_row: u32,
    last_at_ms: u64,
    /// Of the last block.
    channels_root: Option<Hash>,
}

impl FruitlessBlocks {
    pub fn note(&mut self, body: &Body, block: &ExecutedBlock, now_ms: u64) {
        let root = block.header.channels_root;
        let has_messages = self.channels_root.replace(root) != Some(root);
        let mut receipts = block.outcomes.receipts.iter();
        if has_messages || receipts.any(|it| !it.replay && is_remembered(it.code)) {
            self.in_a_row = 0;
        } else if !body.is_time_only() {
            (self.in_a_row, self.last_at_ms) = (self.in_a_row.saturating_add(1), now_ms);
        }
    }

    pub const fn end_the_term(&self) -> bool {
        self.in_a_row >= IN_A_TERM_MAX
    }

    pub const fn cast_doubt(&self, now_ms: u64) -> bool {
        self.in_a_row >= UNDOUBTED_MAX && now_ms < self.last_at_ms + DOUBT_MS
    }

    pub const fn begin_term(&mut self) {
        self.in_a_row = 0;
    }
}
