//! Keeps the order of batches that a router has in flight together.
//!
//! A batch can name earlier batches by their signatures. The leader queues it only behind all of
//! them. Blocks take the queue in order, and a leader's block commits only with its blocks before
//! it. So if the batch executes, each one that it names has executed before it.
//!
//! That holds only while nothing that was queued is dropped. A leader that drops a batch or a block
//! therefore refuses all that waits, and forgets all signatures.

use std::collections::{BTreeSet, VecDeque};

use tributary_chain::Batch;
use tributary_types::Signature;

use crate::effect::RequestId;

/// How many signatures are remembered: seconds at peak load. A router names only unanswered batches.
const SIGNATURES_MAX: usize = 4_096;
/// Most batches of one institution that wait for earlier ones. The host limits their bytes.
const EARLY_BATCHES_MAX: usize = 128;
/// How long a batch waits for earlier ones, whose signatures may still be verified.
const EARLY_WAIT_MS_MAX: u64 = 250;

/// A batch that has arrived before one that it names.
#[derive(Debug)]
pub(crate) struct EarlyBatch {
    pub request: RequestId,
    pub batch: Batch,
    pub after: Vec<Signature>,
    pub arrived_ms: u64,
}

#[derive(Debug, Default)]
pub(crate) struct BatchOrder {
    queued: BTreeSet<[u8; 64]>,
    /// The signatures of `queued`, oldest first, for eviction.
    queued_by_age: VecDeque<[u8; 64]>,
    early: VecDeque<EarlyBatch>,
}

impl BatchOrder {
    pub fn note_queued(&mut self, signature: &Signature) {
        if self.queued.insert(*signature.as_bytes()) {
            self.queued_by_age.push_back(*signature.as_bytes());
        }
        if self.queued.len() > SIGNATURES_MAX
            && let Some(oldest) = self.queued_by_age.pop_front()
        {
            self.queued.remove(&oldest);
        }
    }

    pub fn are_queued(&self, signatures: &[Signature]) -> bool {
        signatures.iter().all(|it| self.queued.contains(it.as_bytes()))
    }

    /// Holds a batch until its predecessors arrive. Returns false if its institution has too many waiting.
    pub fn hold(&mut self, batch: EarlyBatch) -> bool {
        let own = self.early.iter().filter(|it| it.batch.institution == batch.batch.institution);
        let has_room = own.count() < EARLY_BATCHES_MAX;
        self.early.extend(has_room.then_some(batch));
        has_room
    }

    pub fn take_ready(&mut self) -> Option<EarlyBatch> {
        let place = self.early.iter().position(|it| self.are_queued(&it.after))?;
        self.early.remove(place)
    }

    pub fn take_overdue(&mut self, now_ms: u64) -> Option<RequestId> {
        let overdue = self.early.pop_front_if(|it| now_ms >= it.arrived_ms + EARLY_WAIT_MS_MAX);
        overdue.map(|it| it.request)
    }

    /// Forgets everything, and returns the requests that waited.
    pub fn clear(&mut self) -> impl Iterator<Item = RequestId> + use<> {
        std::mem::take(self).early.into_iter().map(|it| it.request)
    }
}
