//! The decided blocks in memory: for execution, and for peers that lack them.

use std::collections::VecDeque;

use tributary_chain::Body;
use tributary_types::BlockHeight;

use super::bodies::has_step;
use super::log::Log;
use super::message::Decision;
use crate::engine::{Committed, LogPosition};

/// Even without a tail, so many stay. This replica may be the only one that has seen them decided.
const KEPT_BLOCKS_MIN: usize = 3;

#[derive(Debug)]
pub(super) struct Block {
    pub decision: Decision,
    /// The index of its decision in the log.
    pub index: u64,
    /// It is released once the log is durable up to here.
    pub waits_for: u64,
    pub decoded: Option<Body>,
}

impl Block {
    const fn height(&self) -> BlockHeight {
        self.decision.precommits.height
    }
}

/// See the module head.
#[derive(Debug)]
pub(super) struct Blocks {
    /// Of consecutive heights after `base`.
    kept: VecDeque<Block>,
    /// Height and index of the block before the first that is kept.
    base: (BlockHeight, u64),
    /// The last that was given out for execution.
    pub released: BlockHeight,
    /// No later one has a step.
    pub last_step: BlockHeight,
}

impl Blocks {
    pub const fn after(height: BlockHeight, index: u64) -> Self {
        Self { kept: VecDeque::new(), base: (height, index), released: height, last_step: height }
    }

    pub fn decided(&self) -> BlockHeight {
        self.kept.back().map_or(self.base.0, Block::height)
    }

    pub const fn first_kept(&self) -> BlockHeight {
        self.base.0.next()
    }

    /// The index of a decided block. For a dropped one, that of the last dropped one.
    pub fn index_of(&self, height: BlockHeight) -> u64 {
        self.since(height).next().map_or(self.base.1, |block| block.index)
    }

    /// The blocks from this height on. None if that one is dropped.
    pub fn since(&self, height: BlockHeight) -> impl Iterator<Item = &Block> {
        self.kept.range(self.place(height)..)
    }

    /// Like [`Blocks::since`], but only those that are released.
    pub fn served(&self, height: BlockHeight) -> impl Iterator<Item = &Decision> {
        self.since(height).take_while(|it| it.height() <= self.released).map(|it| &it.decision)
    }

    fn place(&self, height: BlockHeight) -> usize {
        let place = height.get().checked_sub(self.first_kept().get());
        place.and_then(|it| usize::try_from(it).ok()).unwrap_or(usize::MAX).min(self.kept.len())
    }

    pub fn push(&mut self, block: Block) {
        if has_step(&block.decision.body.0) {
            self.last_step = block.height();
        }
        self.kept.push_back(block);
    }

    /// The next block to execute.
    pub fn release(&mut self, log: &Log) -> Option<Committed> {
        let place = self.place(self.released.next());
        let block = self.kept.get_mut(place).filter(|block| log.is_durable(block.waits_for))?;
        self.released = block.height();
        Some(Committed {
            position: LogPosition { index: block.index, term: 0 },
            body: Some(block.decision.body.0.clone()),
            root: Some(block.decision.precommits.body),
            decoded: block.decoded.take(),
        })
    }

    /// Drops the blocks up to the index `through`. Returns the last index that the log can drop.
    /// A block stays if it and the later ones of them take at most `tail_bytes` of its height.
    pub fn compact(&mut self, through: u64, tail_bytes: impl Fn(BlockHeight) -> usize) -> u64 {
        let covered = self.kept.iter().take_while(|block| block.index <= through);
        let mut bytes: usize = covered.map(|block| block.decision.bytes()).sum();
        while self.kept.len() > KEPT_BLOCKS_MIN
            && let Some(block) = self.kept.pop_front_if(|block| bytes > tail_bytes(block.height()))
        {
            bytes -= block.decision.bytes();
            self.base = (block.height(), block.index);
        }
        self.base.1.min(through)
    }
}
