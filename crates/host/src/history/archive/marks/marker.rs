//! Makes the marks of one chain, block by block from the first.
//!
//! It never passes over a block, because a merchant's totals would be wrong from there on. It also
//! checks that each block continues a merchant's history at the entry that it counted last.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

use thiserror::Error;
use tributary_ledger::outcome::Subject;
use tributary_replica::store::StorageFault;
use tributary_storage::StoredMark;
use tributary_types::payment::Payment;
use tributary_types::{AccountClass, AccountId, BlockHeight, ExchangeStep, Position, Receipt};

use super::{HEAD_HEIGHT, Head, Mark, Marks, Value};
use crate::history::archive::block::Block;
use crate::history::archive::blocks::BlockReader;

/// A merchant gets a mark once it has so many entries since the last one.
pub const ENTRIES_PER_MARK: u64 = 32;
const HOUR_MS: u64 = 3_600_000;
/// One outcome in 2^6 gives marks to its accounts that are no merchants.
const SAMPLE_BITS: u32 = 6;
/// A step ends with the block that reaches one of these.
const STEP_BLOCKS_MAX: u64 = 1_024;
const STEP_OUTCOMES_MAX: usize = 32_768;
/// Heads that stay in memory between steps, about 30 MB. Others are read from the store.
const HEADS_MAX: usize = 114_000;

pub struct Marker {
    marks: Arc<Marks>,
    reader: Arc<BlockReader>,
    heads: HashMap<AccountId, OpenHead>,
    /// The merchants that have moved in this step.
    moved: Vec<AccountId>,
    /// The marks of this step.
    made: Vec<StoredMark>,
}

struct OpenHead {
    head: Head,
    /// The last entry before the block that is being marked.
    before: Position,
    has_moved: bool,
}

/// How far a step has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Progress {
    pub marked: BlockHeight,
    /// Whether the archive lacks the next block.
    pub lacks_block: bool,
}

#[derive(Debug, Error)]
pub enum MarkError {
    #[error("{0}")]
    Storage(#[from] StorageFault),
    #[error("block {height} continues the history of {merchant} at {found}, not at {expected}")]
    Link { merchant: AccountId, height: BlockHeight, found: Position, expected: Position },
}

impl Marker {
    #[must_use]
    pub fn new(marks: Arc<Marks>, reader: Arc<BlockReader>) -> Self {
        Self { marks, reader, heads: HashMap::new(), moved: Vec::new(), made: Vec::new() }
    }

    /// Marks some of the next blocks up to `last`, and stores their marks in one write.
    ///
    /// # Errors
    /// [`MarkError`]. Then nothing is stored, and the step can be repeated.
    pub fn step(&mut self, last: BlockHeight) -> Result<Progress, MarkError> {
        let result = self.try_step(last);
        self.made.clear();
        if result.is_err() {
            self.forget();
        } else if self.heads.len() > HEADS_MAX {
            // The order of a hash map is as good as any other.
            let mut excess = self.heads.len() - HEADS_MAX;
            self.heads.retain(|_, _| excess.checked_sub(1).map(|left| excess = left).is_none());
        }
        result
    }

    /// Forgets what it knows of the store.
    pub(super) fn forget(&mut self) {
        self.heads.clear();
        self.moved.clear();
    }

    fn try_step(&mut self, last: BlockHeight) -> Result<Progress, MarkError> {
        let (marks, chain) = (Arc::clone(&self.marks), self.reader.chain());
        let opened = marks.store.open().and_then(|()| marks.store.marked(chain));
        let first = opened.map_err(|fault| marks.noted(fault))?;
        let last = last.min(BlockHeight::new(first.get() + STEP_BLOCKS_MAX));
        let (mut marked, mut outcomes, mut lacks_block) = (first, 0, false);
        while marked < last && outcomes < STEP_OUTCOMES_MAX {
            let Some(stored) = self.reader.stored(marked.next())? else {
                lacks_block = true;
                break;
            };
            let block = Block::decode_without_attachments(&stored)?;
            self.mark(&block)?;
            (marked, outcomes) = (marked.next(), outcomes + block.outcome_count());
        }
        for merchant in self.moved.drain(..) {
            let open = self.heads.get_mut(&merchant).expect("heads leave only between steps");
            open.has_moved = false;
            let Head { mark: Mark { last, totals }, marked_entries, hour } = open.head;
            let value = Value::Head { last, totals, marked_entries, hour };
            self.made.push(value.at(merchant, HEAD_HEIGHT));
        }
        if marked > first {
            marks.store.write(chain, &self.made, marked).map_err(|fault| marks.noted(fault))?;
        }
        Ok(Progress { marked, lacks_block })
    }

    fn mark(&mut self, block: &Block) -> Result<(), MarkError> {
        let height = block.header.height;
        // It differs from block to block, so an account that always has the same index gets marks.
        let offset = height.get().wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (u64::BITS - SAMPLE_BITS);
        for (index, (subject, receipt)) in (0_u32..).zip(block.outcomes.iter(&block.body)) {
            let Subject::Payment(record) = subject else { continue };
            let [is_debit_entry, is_credit_entry] = merchant_entries(receipt);
            let is_sampled = u64::from(index) % (1 << SAMPLE_BITS) == offset;
            let Ok(payment) = record.parse() else { continue };
            let sides = [
                (payment.debit, receipt.previous_debit, is_debit_entry),
                (payment.credit, receipt.previous_credit, is_credit_entry),
            ];
            for (account, previous, is_entry) in sides {
                if account.class() == AccountClass::Hf {
                    if is_entry {
                        self.count(block, (account, previous), index, (&payment, receipt))?;
                    }
                } else if is_sampled && !previous.is_none() && previous.height() < height {
                    self.made.push(Value::Link(previous).at(account, height));
                }
            }
        }
        Ok(())
    }

    /// Adds an entry to a merchant's head, and makes a mark before it if one is due.
    fn count(
        &mut self,
        block: &Block,
        (merchant, previous): (AccountId, Position),
        index: u32,
        (payment, receipt): (&Payment, &Receipt),
    ) -> Result<(), MarkError> {
        let open = match self.heads.entry(merchant) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let head = self.marks.head(self.reader.chain(), merchant)?;
                new.insert(OpenHead { head, before: Position::NONE, has_moved: false })
            }
        };
        let (height, head) = (block.header.height, &mut open.head);
        // Outcomes are not numbered in the order of execution. But each entry of a block except the
        // last is named by one link, so the XOR of all indexes and links is the index of the last.
        let mut last_index = head.mark.last.index();
        if head.mark.last.height() != height {
            let (Mark { last, totals }, hour) = (head.mark, block.header.time.get() / HOUR_MS);
            if hour != head.hour || totals.entry_count - head.marked_entries >= ENTRIES_PER_MARK {
                self.made.push(Value::Merchant(last, totals).at(merchant, height));
                head.marked_entries = totals.entry_count;
            }
            (head.hour, open.before, last_index) = (hour, last, 0);
            if !std::mem::replace(&mut open.has_moved, true) {
                self.moved.push(merchant);
            }
        }
        if previous.height() == height {
            last_index ^= previous.index();
        } else if previous != open.before {
            let (found, expected) = (previous, open.before);
            return Err(MarkError::Link { merchant, height, found, expected });
        }
        head.mark.last = Position::new(height, last_index ^ index).expect("an index of the block");
        head.mark.totals.add(merchant, payment, receipt);
        Ok(())
    }
}

/// Whether an outcome is in the history of a merchant that pays, and of one that is paid.
fn merchant_entries(receipt: &Receipt) -> [bool; 2] {
    let is_paid = receipt.code.is_committed();
    match receipt.exchange_step() {
        _ if receipt.replay => [false, false],
        Some(ExchangeStep::Accepted) => [true, is_paid],
        Some(ExchangeStep::Credited | ExchangeStep::Arrived) => [false, true],
        Some(ExchangeStep::Confirmed) => [false, false],
        // A leg of an exchange that comes back follows its debit.
        None if receipt.code.is_refused() => [!receipt.previous_debit.is_none(), false],
        None => [is_paid, is_paid],
    }
}
