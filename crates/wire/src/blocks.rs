//! Blocks as an explorer shows them: what they contain in numbers, and their statements.

use serde::{Deserialize, Serialize};
use tributary_chain::Header;
use tributary_chain::message::StatementRow;
use tributary_types::{AccountId, BlockHeight, ChainId, TimeMs};

/// Most blocks of one answer.
pub const PAGE_BLOCKS_MAX: u32 = 256;

/// Where a page of blocks begins. Only the last two go backwards.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum BlocksFrom {
    Height(BlockHeight),
    /// Block time.
    Time(TimeMs),
    Before(BlockHeight),
    Newest,
}

/// Which rows of statements are wanted. A reader gets only those that it may read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum WantedRows {
    None,
    Of(AccountId),
    /// The answer then has one block.
    All,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlockView {
    pub header: Header,
    pub batches: u64,
    /// Of payments and operations, with repetitions and refusals.
    pub outcomes: u64,
    /// From other chains, with the statements.
    pub messages: u64,
    /// A relay can deliver a statement twice. The chain credits it in the first block.
    pub statements: Vec<StatementView>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatementView {
    /// The user chain that made it.
    pub source: ChainId,
    /// Its number. Each chain counts from 1.
    pub epoch: u64,
    pub first_height: BlockHeight,
    /// The block of `source` that made it.
    pub last_height: BlockHeight,
    /// The time of that block.
    pub time: TimeMs,
    /// Of all its rows.
    pub row_count: u64,
    pub rows: Vec<StatementRow>,
}
