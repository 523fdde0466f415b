//! Counts blocks whose requests achieve nothing: replays, forgeries and known deliveries.
//!
//! An honest client repeats requests too, so such a block proves no lie. But a liar needs no key to
//! fill an idle chain with them. So a long row of them ends a proposer's term, and a short one makes it
//! slow to take what only a few validators forward.
//!
//! Each proposer has its own row. So a liar that hands over neither ends its row nor passes it on.

use std::collections::BTreeMap;

use tributary_chain::Body;
use tributary_ledger::{Validators, is_remembered};
use tributary_types::Hash;

use crate::effect::ExecutedBlock;
use crate::handover::PROBATION_MS;

/// After this many in a row, the proposer is replaced. That costs an honest one a single round.
const IN_A_TERM_MAX: u32 = 256;
/// For this many milliseconds no proposer may then hand over to it. An honest one waits longer.
const BAR_MS: u64 = PROBATION_MS / 2;
/// After this many in a row, forwarded requests are doubted, …
const UNDOUBTED_MAX: u32 = 16;
/// … until this many milliseconds have passed without a further one.
const DOUBT_MS: u64 = 5_000;

#[derive(Debug, Default)]
pub(super) struct FruitlessBlocks {
    proposers: BTreeMap<u16, Row>,
    /// Of whichever proposers.
    in_a_row: u32,
    last_at_ms: u64,
    /// Of the last block.
    channels_root: Option<Hash>,
}

#[derive(Debug, Default)]
struct Row {
    blocks: u32,
    barred_until_ms: u64,
}

impl FruitlessBlocks {
    /// `proposer` is that of the state after the block.
    pub fn note(&mut self, proposer: u16, body: &Body, block: &ExecutedBlock, now_ms: u64) {
        let row = self.proposers.entry(proposer).or_default();
        let root = block.header.channels_root;
        let has_messages = self.channels_root.replace(root) != Some(root);
        let mut receipts = block.outcomes.receipts.iter();
        if has_messages || receipts.any(|it| !it.replay && is_remembered(it.code)) {
            (row.blocks, self.in_a_row) = (0, 0);
        } else if !body.is_time_only() {
            row.blocks = row.blocks.saturating_add(1);
            (self.in_a_row, self.last_at_ms) = (self.in_a_row.saturating_add(1), now_ms);
        }
    }

    /// Call it before the block with that step is noted.
    pub fn change_proposer(&mut self, next: u16, validators: &Validators, now_ms: u64) {
        self.proposers.retain(|number, _| validators.is_member(*number));
        for (number, row) in &mut self.proposers {
            if *number != next && row.blocks >= IN_A_TERM_MAX {
                *row = Row { blocks: 0, barred_until_ms: now_ms + BAR_MS };
            }
        }
    }

    pub fn end_the_term_of(&self, proposer: u16) -> bool {
        self.proposers.get(&proposer).is_some_and(|row| row.blocks >= IN_A_TERM_MAX)
    }

    /// Whether a handover to this member is refused. Otherwise two liars could take turns for ever.
    pub fn bar(&self, member: u16, now_ms: u64) -> bool {
        self.proposers.get(&member).is_some_and(|row| now_ms < row.barred_until_ms)
    }

    pub const fn cast_doubt(&self, now_ms: u64) -> bool {
        self.in_a_row >= UNDOUBTED_MAX && now_ms < self.last_at_ms + DOUBT_MS
    }

    pub const fn end_doubt(&mut self) {
        self.in_a_row = 0;
    }
}
