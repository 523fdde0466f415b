//! Remembers when the newest batches of a chain were sent and answered. Blocks have no such times.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tributary_types::{Position, TimeMs};
use tributary_wire::node::Submitted;
use tributary_wire::router::SentBatch;

/// The limit for each chain. It takes 2 MiB, and covers about a minute at peak load.
const BATCHES_MAX: usize = 65_536;

/// Recent batches, sorted by the position of their first outcome.
#[derive(Debug, Default)]
pub struct SentBatches(Mutex<VecDeque<(Position, SentBatch)>>);

impl SentBatches {
    pub fn note(&self, batch: &Submitted, sent: TimeMs, took: Duration) {
        let Some(first) = Position::new(batch.height, batch.first_index) else { return };
        let took_us = u32::try_from(took.as_micros()).unwrap_or(u32::MAX);
        let items = u32::try_from(batch.receipts.len()).unwrap_or(u32::MAX);
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if all.len() == BATCHES_MAX {
            all.pop_front();
        }
        // Forwarded batches and those of several queues can overtake each other.
        let place = all.iter().rposition(|it| it.0 <= first).map_or(0, |before| before + 1);
        all.insert(place, (first, SentBatch { sent, took_us, items }));
    }

    /// The batch that has its outcome at this position.
    pub fn find(&self, at: Position) -> Option<SentBatch> {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (first, batch) = all[all.partition_point(|it| it.0 <= at).checked_sub(1)?];
        (first.height() == at.height() && at.index() - first.index() < batch.items).then_some(batch)
    }
}

#[cfg(test)]
mod tests {
    use tributary_types::{BlockHeight, ChainId, OutcomeCode, Receipt};

    use super::*;

    #[test]
    fn a_position_leads_to_its_batch_until_that_is_forgotten() {
        let (all, chain) = (SentBatches::default(), ChainId::new(1));
        let note = |height: u64, first_index, sent| {
            let receipts = vec![Receipt::repeating(OutcomeCode::Committed, Position::NONE); 2];
            let batch =
                Submitted { chain, height: BlockHeight::new(height), first_index, receipts };
            all.note(&batch, TimeMs::new(sent), Duration::from_millis(4));
        };
        let sent = |height, index| {
            let found = all.find(Position::new(BlockHeight::new(height), index).unwrap());
            found.map(|it| it.sent.get())
        };
        note(5, 4, 100);
        note(5, 1, 200);
        let found: Vec<_> = (0..7).map(|index| sent(5, index)).collect();
        assert_eq!(found, [None, Some(200), Some(200), None, Some(100), Some(100), None]);
        assert_eq!(sent(6, 4), None);
        (1..BATCHES_MAX as u64).for_each(|more| note(10 + more, 0, 999));
        assert_eq!((sent(5, 1), sent(5, 4)), (None, Some(100)));
    }
}
