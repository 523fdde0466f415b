//! Runs reads of the archive on threads of their own, with a bound on their number.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, timeout_at};
use tributary_types::BlockHeight;
use tributary_wire::node::NodeError;

use crate::archive::history::ReadError;
use crate::chain::{ChainHandle, OVERLOADED_RETRY_MS};
use crate::measure;

/// How long a read waits for a missing block to be fetched.
pub const MISSING_WAIT_MS_MAX: u64 = 2_000;
/// The retry delay suggested to the caller after that.
pub const MISSING_RETRY_MS: u64 = 1_000;

/// Bounds how many reads of the archive wait or run at once.
#[derive(Debug)]
pub struct ArchiveReads {
    permits: Arc<Semaphore>,
    /// One for each read that runs.
    threads: Arc<Semaphore>,
}

/// Tells a read whether its caller still waits.
#[derive(Debug, Clone, Default)]
pub struct Wanted {
    is_cancelled: Arc<AtomicBool>,
}

impl Wanted {
    #[must_use]
    pub fn is_wanted(&self) -> bool {
        !self.is_cancelled.load(Ordering::Relaxed)
    }
}

impl ArchiveReads {
    /// At most `reads_max` reads wait or run; `threads_max` of them run.
    #[must_use]
    pub fn new(reads_max: usize, threads_max: usize) -> Self {
        let [permits, threads] =
            [reads_max, threads_max].map(|count| Arc::new(Semaphore::new(count)));
        Self { permits, threads }
    }

    /// Runs one read. If a block is missing, it is fetched from other replicas and the read is
    /// repeated, for [`MISSING_WAIT_MS_MAX`] at most.
    ///
    /// # Errors
    /// [`NodeError::Overloaded`] if too many reads are under way; [`NodeError::Unavailable`] with a
    /// retry delay while a block is being fetched; else the error of the read.
    pub async fn run<T: Send + 'static>(
        &self,
        chain: &ChainHandle,
        read: impl Fn(&Wanted) -> Result<T, ReadError> + Send + Sync + 'static,
    ) -> Result<T, NodeError> {
        let read = Arc::new(read);
        let deadline = Instant::now() + Duration::from_millis(MISSING_WAIT_MS_MAX);
        let mut fetched = chain.missing.fetched();
        loop {
            // Marked before the read, so that a block that comes during it is not missed.
            fetched.mark_unchanged();
            let error = match self.once(chain, Arc::clone(&read)).await? {
                Ok(found) => return Ok(found),
                Err(error) => error,
            };
            let ReadError::Missing { height, .. } = error else {
                return Err(refused(chain, &error));
            };
            chain.missing.demand(height);
            if !is_fetched(height, &mut fetched, deadline).await {
                let sentence =
                    format!("{error} yet, retry in {MISSING_RETRY_MS} ms: it is being fetched");
                return Err(NodeError::Unavailable(sentence));
            }
        }
    }

    async fn once<T: Send + 'static>(
        &self,
        chain: &ChainHandle,
        read: Arc<impl Fn(&Wanted) -> Result<T, ReadError> + Send + Sync + 'static>,
    ) -> Result<Result<T, ReadError>, NodeError> {
        let permit = self.permits.clone().try_acquire_owned().map_err(|_| {
            measure::overloaded(chain.chain);
            NodeError::Overloaded { retry_after_ms: OVERLOADED_RETRY_MS }
        })?;
        let thread = Arc::clone(&self.threads).acquire_owned().await;
        let cancel_on_drop = CancelOnDrop(Wanted::default());
        let wanted = cancel_on_drop.0.clone();
        let result = tokio::task::spawn_blocking(move || {
            let result = read(&wanted);
            drop((permit, thread));
            result
        });
        result.await.map_err(|error| NodeError::Unavailable(error.to_string()))
    }
}

/// Waits until the block at a height may be here; false if it takes too long.
async fn is_fetched(
    height: BlockHeight,
    fetched: &mut watch::Receiver<BlockHeight>,
    deadline: Instant,
) -> bool {
    while let Ok(Ok(())) = timeout_at(deadline, fetched.changed()).await {
        if *fetched.borrow_and_update() <= height {
            return true;
        }
    }
    false
}

fn refused(chain: &ChainHandle, error: &ReadError) -> NodeError {
    match error {
        ReadError::NotAnEntry { .. } | ReadError::NotYet(_) | ReadError::Uncertified { .. } => {
            NodeError::Refused(error.to_string())
        }
        ReadError::Storage(_) | ReadError::Missing { .. } | ReadError::Abandoned => {
            tracing::warn!(chain = %chain.chain, "archive: {error}");
            NodeError::Unavailable(error.to_string())
        }
    }
}

/// Dropped with the request's future: the caller no longer waits.
struct CancelOnDrop(Wanted);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.is_cancelled.store(true, Ordering::Relaxed);
    }
}
