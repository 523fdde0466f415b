//! The last blocks with batches. A watched copy of a batch often arrives just after its block, and
//! must not be executed again.

use std::collections::VecDeque;
use std::sync::Arc;

use tributary_chain::{Batch, Body};
use tributary_types::codec::decode_exact;
use tributary_types::{BlockHeight, Signature};

use crate::effect::{ExecutedBlock, Reply};

/// At 10,000 payments a second, this limit comes first.
const AGE_MS_MAX: u64 = 5_000;
/// Bytes of bodies.
const BYTES_MAX: usize = 32 << 20;
const BLOCKS_MAX: usize = 8_192;

#[derive(Debug, Default)]
pub(super) struct RecentBlocks {
    blocks: VecDeque<Recent>,
    bytes: usize,
    /// Blocks up to this height may be missing.
    forgotten: BlockHeight,
}

#[derive(Debug)]
struct Recent {
    block: Arc<ExecutedBlock>,
    signatures: Vec<Signature>,
    executed_ms: u64,
}

impl RecentBlocks {
    pub fn push(&mut self, body: &Body, block: &Arc<ExecutedBlock>, now_ms: u64) {
        if !body.batches.is_empty() {
            let signatures = body.batches.iter().map(|batch| batch.signature).collect();
            self.bytes += block.body.len();
            self.blocks.push_back(Recent { block: block.clone(), signatures, executed_ms: now_ms });
            self.expire(now_ms);
        }
    }

    pub fn expire(&mut self, now_ms: u64) {
        loop {
            let is_full = self.bytes > BYTES_MAX || self.blocks.len() > BLOCKS_MAX;
            let is_over = |it: &mut Recent| is_full || now_ms > it.executed_ms + AGE_MS_MAX;
            let Some(Recent { block, .. }) = self.blocks.pop_front_if(is_over) else { return };
            self.bytes -= block.body.len();
            self.forgotten = block.header.height;
        }
    }

    pub fn last_executed_ms(&self) -> Option<u64> {
        self.blocks.back().map(|it| it.executed_ms)
    }

    pub fn has_forgotten_above(&self, height: BlockHeight) -> bool {
        self.forgotten > height
    }

    /// The receipts from the first block higher than `above` that has exactly this batch.
    pub fn receipts_of(&self, batch: &Batch, above: BlockHeight) -> Option<Reply> {
        let first = self.blocks.partition_point(|it| it.block.header.height <= above);
        let blocks = self.blocks.range(first..);
        blocks.filter(|it| it.signatures.contains(&batch.signature)).find_map(|it| {
            let body: Body = decode_exact(&it.block.body).ok()?;
            let place = body.batches.iter().position(|found| found == batch)?;
            Some(receipts_at(&body, place, &it.block))
        })
    }
}

/// The reply for the batch at this place of the body.
pub(super) fn receipts_at(body: &Body, place: usize, block: &ExecutedBlock) -> Reply {
    let first = body.batches[..place].iter().map(Batch::outcome_count).sum();
    block.receipts_from(first, body.batches[place].outcome_count())
}
