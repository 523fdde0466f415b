//! Decides when a checkpoint is due, and how much of the log to keep before it. Only one checkpoint
//! is saved at a time. The first one contains the whole state.
//!
//! Saving a checkpoint keeps a core busy for a large part of a second. The replicas of a chain
//! execute the same bytes, so without a correction they would all save at the same time, together
//! with those of other chains under equal load. So each replica begins with another offset in the
//! interval ([`first_offset`]).

use tributary_types::ChainId;

use crate::config::{Limits, ReplicaConfig};
use crate::engine::Tail;

/// Number of chains with different offsets. Chains whose numbers are equal modulo this have the
/// same offset.
const CHAINS_IN_TURN: usize = 4;
/// Offsets in blocks are multiples of this. Fewer small blocks pass before a checkpoint is saved.
const OFFSET_BLOCKS: u64 = 128;

/// A checkpoint is near if it is due after at most this many further bytes of bodies, …
const NEAR_BYTES: usize = 1 << 20;
/// … or after at most this many further blocks.
const NEAR_BLOCKS: u64 = 16;

/// See the module head.
#[derive(Debug)]
pub(crate) struct Checkpoints {
    limits: Limits,
    blocks: u64,
    /// The first checkpoint comes so many blocks earlier.
    block_offset: u64,
    bytes: usize,
    /// Index of the checkpoint that is being saved.
    saving: Option<u64>,
    /// Whether storage has a complete state, so that the next checkpoint needs only the changed
    /// pages.
    has_base: bool,
    /// The stored state cannot be read, and no save has begun since.
    is_damaged: bool,
    /// Index of the last durable checkpoint; 0 for none.
    durable: u64,
    /// The log's files take too much space: no tail of the log is kept before the next checkpoint.
    space_wanted: bool,
    /// The checkpoint that is being saved is that one.
    saves_space: bool,
    /// A checkpoint is due after every block, because the replica is about to stop.
    every_block_wanted: bool,
}

impl Checkpoints {
    /// For one of so many `validators`, which save their checkpoints at different times.
    pub(crate) fn in_turn(config: &ReplicaConfig, validators: usize, saved: Option<u64>) -> Self {
        let offset = |interval| first_offset(interval, config.chain, config.validator, validators);
        let steps = usize::try_from(config.limits.checkpoint_after_blocks / OFFSET_BLOCKS);
        Self {
            block_offset: steps.map_or(0, offset) as u64 * OFFSET_BLOCKS,
            ..Self::new(config.limits, offset(config.limits.checkpoint_after_bytes), saved)
        }
    }

    /// The first checkpoint comes as early as if `bytes` had been executed already. `restored` is
    /// the index of the restored checkpoint, if there was one.
    pub fn new(limits: Limits, bytes: usize, restored: Option<u64>) -> Self {
        Self {
            limits,
            blocks: 0,
            block_offset: 0,
            bytes,
            saving: None,
            has_base: restored.is_some(),
            is_damaged: false,
            durable: restored.unwrap_or(0),
            space_wanted: false,
            saves_space: false,
            every_block_wanted: false,
        }
    }

    /// A block was executed.
    pub fn executed(&mut self, body_bytes: usize) {
        self.blocks += 1;
        self.bytes += body_bytes;
    }

    /// Whether to save a checkpoint now.
    pub fn is_due(&self) -> bool {
        let grown = self.bytes >= self.limits.checkpoint_after_bytes
            || self.blocks_left() == 0
            || ((self.space_wanted || self.every_block_wanted) && self.blocks > 0);
        self.saving.is_none() && (grown || self.is_damaged)
    }

    /// Whether a checkpoint may be due after the next few blocks.
    pub fn is_near(&self) -> bool {
        self.bytes.saturating_add(NEAR_BYTES) >= self.limits.checkpoint_after_bytes
            || self.blocks_left() <= NEAR_BLOCKS
            || self.space_wanted
            || self.every_block_wanted
    }

    fn blocks_left(&self) -> u64 {
        (self.limits.checkpoint_after_blocks - self.block_offset).saturating_sub(self.blocks)
    }

    /// Records that a checkpoint at `index` is being saved. Returns whether it must contain the
    /// whole state.
    pub fn begin(&mut self, index: u64) -> bool {
        self.blocks = 0;
        self.block_offset = 0;
        self.bytes = 0;
        self.is_damaged = false;
        self.saving = Some(index);
        self.saves_space |= std::mem::take(&mut self.space_wanted);
        !std::mem::replace(&mut self.has_base, true)
    }

    /// A checkpoint of the whole state is due.
    pub fn forget_base(&mut self) {
        self.has_base = false;
        self.is_damaged = true;
    }

    pub fn is_saving(&self) -> bool {
        self.saving.is_some()
    }

    /// Whether the last checkpoint that was begun at `index` is durable.
    pub fn is_durable(&self, index: u64) -> bool {
        self.saving.is_none_or(|saving| saving > index)
    }

    /// From now on, a checkpoint is due after every block.
    pub fn want_every_block(&mut self) {
        self.every_block_wanted = true;
    }

    /// Whether a durable checkpoint covers all executed blocks.
    pub fn is_complete(&self) -> bool {
        self.saving.is_none() && self.blocks == 0 && !self.is_damaged
    }

    /// The log's files take too much space.
    pub fn want_space(&mut self) {
        self.space_wanted = true;
    }

    /// A checkpoint is durable. Returns how much of the log to keep before it.
    pub fn saved(&mut self, index: u64) -> Tail {
        self.saving = self.saving.filter(|saving| *saving > index);
        self.durable = self.durable.max(index);
        let is_last = self.is_complete();
        let Limits { log_tail_bytes: bytes, log_lag_bytes: lag_bytes, .. } = self.limits;
        let saves_space = std::mem::take(&mut self.saves_space) || self.space_wanted;
        let tail = if saves_space { Tail::default() } else { Tail { bytes, lag_bytes } };
        self.space_wanted &= !is_last;
        tail
    }

    /// Index of the last durable checkpoint; 0 for none.
    pub fn durable(&self) -> u64 {
        self.durable
    }
}

/// How long before the end of the first `interval` this replica saves its first checkpoint.
fn first_offset(interval: usize, chain: ChainId, validator: u16, validators: usize) -> usize {
    let turns = CHAINS_IN_TURN * validators.max(1);
    let turn = usize::from(chain.get()) % CHAINS_IN_TURN * validators
        + usize::from(validator) % validators.max(1);
    interval / turns * turn
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_of_a_few_chains_have_different_offsets() {
        let mut turns = Vec::new();
        for chain in 1..=4 {
            turns.extend(
                (0..3).map(|validator| first_offset(1_200, ChainId::new(chain), validator, 3)),
            );
        }
        turns.sort_unstable();
        assert_eq!(turns, (0..12).map(|turn| 100 * turn).collect::<Vec<_>>());
        let mut checkpoints =
            Checkpoints::new(limits(), limits().checkpoint_after_bytes - 150, None);
        assert!(!executed(&mut checkpoints, 1));
        assert!(executed(&mut checkpoints, 1));
    }

    #[test]
    fn with_small_blocks_replicas_take_turns_too() {
        let heights = [0, 1, 2].map(|validator| {
            let key = tributary_types::SigningKey::from_seed([1; 32]);
            let config = ReplicaConfig::new(ChainId::new(1), validator, key);
            let mut checkpoints = Checkpoints::in_turn(&config, 3, None);
            let mut heights = Vec::new();
            for height in 1..=16_384 {
                if executed(&mut checkpoints, 1) {
                    checkpoints.begin(height);
                    checkpoints.saved(height);
                    heights.push(height);
                }
            }
            heights
        });
        assert_eq!(heights, [[6_272, 14_464], [5_632, 13_824], [4_992, 13_184]]);
    }

    fn limits() -> Limits {
        let (checkpoint_after_blocks, log_tail_bytes) = (10, 500);
        Limits { checkpoint_after_blocks, log_tail_bytes, ..Limits::default() }
    }

    fn executed(checkpoints: &mut Checkpoints, blocks: u64) -> bool {
        (0..blocks).for_each(|_| checkpoints.executed(100));
        checkpoints.is_due()
    }

    #[test]
    fn only_one_checkpoint_is_saved_at_a_time_and_the_first_is_complete() {
        let mut checkpoints = Checkpoints::new(limits(), 0, None);
        assert!(!executed(&mut checkpoints, 9));
        assert!(executed(&mut checkpoints, 1));
        assert!(checkpoints.begin(10));
        assert!(!executed(&mut checkpoints, 10), "another one is being saved");
        assert_eq!(checkpoints.saved(10).bytes, 500);
        assert!(checkpoints.is_due());
        assert!(!checkpoints.begin(20));
        checkpoints.saved(20);
        checkpoints.forget_base();
        assert!(checkpoints.is_due() && !checkpoints.is_complete() && checkpoints.begin(20));
        assert!(!Checkpoints::new(limits(), 0, Some(7)).begin(17));
    }

    #[test]
    fn a_checkpoint_is_near_a_few_blocks_before_it_is_due() {
        let limits = Limits { checkpoint_after_blocks: NEAR_BLOCKS + 2, ..limits() };
        let mut checkpoints = Checkpoints::new(limits, 0, Some(1));
        assert!(!executed(&mut checkpoints, 1) && !checkpoints.is_near());
        assert!(!executed(&mut checkpoints, 1) && checkpoints.is_near());
        checkpoints.begin(2);
        assert!(!checkpoints.is_near());
        checkpoints.want_space();
        assert!(checkpoints.is_near());
    }

    #[test]
    fn before_a_stop_every_block_gets_into_a_checkpoint() {
        let mut checkpoints = Checkpoints::new(limits(), 0, None);
        checkpoints.want_every_block();
        assert!(!checkpoints.is_due() && checkpoints.is_complete(), "there is nothing to save");
        assert!(executed(&mut checkpoints, 1));
        checkpoints.begin(1);
        assert!(!executed(&mut checkpoints, 1) && !checkpoints.is_complete());
        assert_eq!(checkpoints.saved(1).bytes, 500, "followers that are behind need the tail");
        assert!(checkpoints.is_due() && !checkpoints.is_complete());
        checkpoints.begin(2);
        checkpoints.saved(2);
        assert!(checkpoints.is_complete());
    }

    #[test]
    fn a_lack_of_space_makes_a_checkpoint_due_and_leaves_no_tail() {
        let mut checkpoints = Checkpoints::new(limits(), 0, None);
        checkpoints.want_space();
        assert!(!checkpoints.is_due(), "there is nothing to save");
        assert!(executed(&mut checkpoints, 1));
        checkpoints.begin(1);
        assert_eq!(checkpoints.saved(1), Tail::default());
        assert!(!executed(&mut checkpoints, 1), "the space was freed");
        checkpoints.want_space();
        checkpoints.begin(2);
        executed(&mut checkpoints, 1);
        assert_eq!(checkpoints.saved(2), Tail::default());
        assert!(!checkpoints.is_due(), "also under load, one checkpoint is enough");
    }
}
