//! Requests to the backfill for missing blocks, and its reports of fetched ones.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use tokio::sync::{Notify, watch};
use tributary_chain::Header;
use tributary_types::BlockHeight;

/// Shared by one chain's thread, its readers and its backfill. No request blocks its sender. A new
/// request replaces an older one that the backfill has not taken yet.
#[derive(Debug)]
pub struct MissingBlocks {
    request: Mutex<MissingRequest>,
    /// Changes only under the lock of `request`.
    may_lack_blocks: AtomicBool,
    changed: Notify,
    fetched: watch::Sender<BlockHeight>,
}

/// The requests since the backfill last took them.
#[derive(Debug, Default)]
pub struct MissingRequest {
    /// The header of a state that is durable here. Every block up to it is wanted.
    pub state: Option<Header>,
    /// The height that a reader needed last.
    pub demanded: Option<BlockHeight>,
    /// The block for which a reader last found no certificate within a proof's reach.
    pub unproved: Option<BlockHeight>,
}

impl Default for MissingBlocks {
    fn default() -> Self {
        let (fetched, _) = watch::channel(BlockHeight::new(0));
        Self {
            request: Mutex::default(),
            may_lack_blocks: false.into(),
            changed: Notify::new(),
            fetched,
        }
    }
}

impl MissingBlocks {
    /// The replica goes on from a state that it did not execute itself, at least in part. So blocks
    /// up to this header may be missing. The state is durable.
    pub fn state_is_at(&self, header: Header) {
        self.update(|request| {
            request.state = Some(header);
            self.may_lack_blocks.store(true, Ordering::Relaxed);
        });
    }

    /// Reports that no gap is left below the state that the backfill has taken.
    pub fn tell_complete(&self) {
        let request = self.request.lock().unwrap_or_else(PoisonError::into_inner);
        self.may_lack_blocks.store(request.state.is_some(), Ordering::Relaxed);
    }

    pub fn may_lack_blocks(&self) -> bool {
        self.may_lack_blocks.load(Ordering::Relaxed)
    }

    pub fn demand(&self, height: BlockHeight) {
        self.update(|request| request.demanded = Some(height));
    }

    pub fn demand_certificate(&self, height: BlockHeight) {
        self.update(|request| request.unproved = Some(height));
    }

    /// Changes whenever missing blocks were stored or proved. The value is the lowest of them.
    #[must_use]
    pub fn fetched(&self) -> watch::Receiver<BlockHeight> {
        self.fetched.subscribe()
    }

    /// Takes the requests; for the backfill.
    #[must_use]
    pub fn take(&self) -> MissingRequest {
        std::mem::take(&mut *self.request.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Waits for a request; for the backfill. Only one task may wait.
    pub async fn wait(&self) {
        self.changed.notified().await;
    }

    /// Reports that the blocks down to this height were stored, or were here already.
    pub fn tell_fetched(&self, lowest: BlockHeight) {
        self.fetched.send_replace(lowest);
    }

    fn update(&self, what: impl FnOnce(&mut MissingRequest)) {
        what(&mut self.request.lock().unwrap_or_else(PoisonError::into_inner));
        self.changed.notify_one();
    }
}
