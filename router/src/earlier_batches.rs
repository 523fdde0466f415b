//! The batches of a queue that were sent before another one, and have no result yet.
//!
//! Each attempt of the later batch names them, and the leader executes it only after them. So
//! several batches can be under way, and each first executes in its turn, also after a retry or an election.

use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};
use tributary_types::Signature;

#[derive(Debug, Clone, Default)]
pub(crate) struct EarlierBatches(Vec<(Signature, watch::Receiver<()>)>);

/// Dropped when its batch has a result.
pub(crate) type OpenBatch = watch::Sender<()>;

impl EarlierBatches {
    pub fn add(&mut self, signature: Signature) -> OpenBatch {
        self.0.retain(|(_, batch)| is_open(batch));
        let (open, batch) = watch::channel(());
        self.0.push((signature, batch));
        open
    }

    pub fn signatures(&self) -> Vec<Signature> {
        self.0.iter().filter(|(_, batch)| is_open(batch)).map(|(signature, _)| *signature).collect()
    }

    pub fn is_empty(&self) -> bool {
        !self.0.iter().any(|(_, batch)| is_open(batch))
    }

    /// Waits until the oldest has its result, but not beyond `deadline`.
    pub async fn wait_for_oldest(&self, deadline: Instant) {
        if let Some((_, batch)) = self.0.iter().find(|(_, batch)| is_open(batch)) {
            // Nothing is ever sent, so the wait ends when the sender is dropped.
            drop(timeout_at(deadline, batch.clone().changed()).await);
        }
    }
}

fn is_open(batch: &watch::Receiver<()>) -> bool {
    batch.has_changed().is_ok()
}
