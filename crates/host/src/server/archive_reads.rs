//! Runs reads of the archive on threads of their own, with a bound on their number.
//!
//! A read that needs a download from the store of old blocks is repeated on further threads. So a store
//! that hangs delays no read of recent blocks.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, timeout, timeout_at};
use tributary_replica::store::StorageFault;
use tributary_service::runtime::spawn_blocking;
use tributary_types::BlockHeight;
use tributary_wire::node::NodeError;

use crate::chain::{ChainHandle, OVERLOADED_RETRY_MS};
use crate::history::archive::block::Block;
use crate::history::archive::history::{self, ReadError};
use crate::history::packs::Downloads;
use crate::node::measure;

/// How long a read waits for a missing block to be fetched.
pub const MISSING_WAIT_MS_MAX: u64 = 2_000;
/// The retry delay suggested to the caller after that.
pub const MISSING_RETRY_MS: u64 = 1_000;
/// Threads for reads from the store, for each [`ArchiveReads`].
pub const STORE_READ_THREADS: usize = 4;
/// Such reads that wait or run. They leave most of `waiters_max` to the others.
const STORE_READS_MAX: usize = 64;
/// Shorter than routers wait for a reply. What was downloaded until then helps the next attempt.
const STORE_WAIT: Duration = Duration::from_secs(3);
/// After this time a page ends early.
const STORE_PAGE_WAIT: Duration = Duration::from_secs(2);

/// Bounds how many reads of the archive wait or run at once.
#[derive(Debug)]
pub struct ArchiveReads {
    disk: Lane,
    store: Lane,
}

#[derive(Debug)]
struct Lane {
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
        let store = Lane::new(STORE_READS_MAX, STORE_READ_THREADS);
        Self { disk: Lane::new(reads_max, threads_max), store }
    }

    /// A cached block needs no other thread.
    pub async fn block(
        &self,
        chain: &ChainHandle,
        height: BlockHeight,
    ) -> Result<Arc<Block>, NodeError> {
        if let Some(block) = chain.reader.cached(height) {
            return Ok(block);
        }
        let reader = chain.reader.clone();
        self.run(chain, move |_| history::block(&reader, height)).await
    }

    /// As [`ArchiveReads::block`], with its receipts tree built.
    pub async fn block_with_tree(
        &self,
        chain: &ChainHandle,
        height: BlockHeight,
    ) -> Result<Arc<Block>, NodeError> {
        if let Some(block) = chain.reader.cached(height).filter(|it| it.has_tree()) {
            return Ok(block);
        }
        let reader = chain.reader.clone();
        self.run(chain, move |_| history::block(&reader, height).inspect(|it| _ = it.tree())).await
    }

    /// Runs one read. A missing block or certificate is fetched from other replicas, and the read is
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
            let height = match error {
                ReadError::Missing { height, .. } => {
                    chain.missing.demand(height);
                    height
                }
                ReadError::Uncertified { height, .. } => {
                    chain.missing.demand_certificate(height);
                    height
                }
                _ => return Err(refused(chain, &error)),
            };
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
        let overloaded = || {
            measure::overloaded(chain.chain);
            NodeError::Overloaded { retry_after_ms: OVERLOADED_RETRY_MS }
        };
        match self.disk.run(Arc::clone(&read), Downloads::Never, overloaded).await? {
            Err(ReadError::Storage(StorageFault::Unavailable(_))) => {}
            result => return Ok(result),
        }
        let slow = || NodeError::Unavailable("the store of old blocks is slow: retry".to_owned());
        let downloads = Downloads::HurryAfter(std::time::Instant::now() + STORE_PAGE_WAIT);
        timeout(STORE_WAIT, self.store.run(read, downloads, slow)).await.map_err(|_| slow())?
    }
}

impl Lane {
    fn new(reads_max: usize, threads_max: usize) -> Self {
        let [permits, threads] =
            [reads_max, threads_max].map(|count| Arc::new(Semaphore::new(count)));
        Self { permits, threads }
    }

    async fn run<T: Send + 'static>(
        &self,
        read: Arc<impl Fn(&Wanted) -> T + Send + Sync + 'static>,
        downloads: Downloads,
        if_full: impl FnOnce() -> NodeError,
    ) -> Result<T, NodeError> {
        let permit = self.permits.clone().try_acquire_owned().map_err(|_| if_full())?;
        let thread = Arc::clone(&self.threads).acquire_owned().await;
        let cancel_on_drop = CancelOnDrop(Wanted::default());
        let wanted = cancel_on_drop.0.clone();
        let result = spawn_blocking(move || {
            let result = downloads.during(|| read(&wanted));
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
        ReadError::NotAnEntry { .. } | ReadError::NotYet(_) => {
            NodeError::Refused(error.to_string())
        }
        // The packs have logged it.
        ReadError::Storage(StorageFault::Unavailable(reason)) => {
            NodeError::Unavailable(reason.clone())
        }
        ReadError::Storage(_)
        | ReadError::Missing { .. }
        | ReadError::Uncertified { .. }
        | ReadError::Abandoned => {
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
