//! Limits the items in one batch queue, or in one chain's forwarded batches.
//!
//! A request that does not fit waits in arrival order. If it were refused, newer requests would take
//! all freed capacity while its sender backs off. Nothing of a waiting request has been sent, so it
//! can still be refused as `overloaded`.

use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::{Instant, timeout_at};
use tributary_wire::router::{REQUEST_PAYMENTS_MAX, RouterError};

use crate::batch_queue::OVERLOADED_RETRY_MS;

pub(crate) const OVERLOADED: RouterError =
    RouterError::Overloaded { retry_after_ms: OVERLOADED_RETRY_MS };

/// Most items that wait for capacity. Even the smallest queue then serves four full requests.
pub(crate) const WAITING_ITEMS_MAX: usize = 3 * REQUEST_PAYMENTS_MAX;
/// Further items that may wait, only in requests of up to [`SMALL_ITEMS_MAX`].
const RESERVED_ITEMS: usize = 4_096;
const SMALL_ITEMS_MAX: usize = 64;
/// The longest wait. It outlasts three batches of a second each.
const WAIT_MAX: Duration = Duration::from_secs(4);

/// Capacity that is held until it is dropped, or [`OVERLOADED`].
type Grant = Result<OwnedSemaphorePermit, RouterError>;

pub(crate) struct Capacity {
    free: Arc<Semaphore>,
    items_max: usize,
    waiting: Mutex<Waiting>,
}

#[derive(Default)]
struct Waiting {
    /// One task runs [`Capacity::serve_waiters`] while this is not empty.
    waiters: VecDeque<Waiter>,
    items: usize,
    /// The items of the request that timed out. Nobody may wait until as many are free, so that a
    /// stalled chain does not use up the router's admission limit.
    stalled_items: Option<u32>,
}

struct Waiter {
    items: u32,
    deadline: Instant,
    start: Box<dyn FnOnce(Grant) + Send>,
}

impl Capacity {
    pub fn new(items_max: usize) -> Arc<Self> {
        let free = Arc::new(Semaphore::new(items_max));
        Arc::new(Self { free, items_max, waiting: Mutex::default() })
    }

    /// The items that hold capacity or wait for it.
    pub fn taken(&self) -> usize {
        self.waiting().items + self.items_max.saturating_sub(self.free.available_permits())
    }

    /// [`Self::taken`], and how many items it admits. A stalled queue admits no waiters.
    pub fn usage(&self) -> (usize, usize) {
        let is_stalled = self.waiting().stalled_items.is_some();
        (self.taken(), self.items_max + if is_stalled { 0 } else { WAITING_ITEMS_MAX })
    }

    /// Calls `start` when the items fit or their wait ends, in the order of the calls. It runs under
    /// a lock, so it must not use this capacity.
    ///
    /// # Errors
    /// [`OVERLOADED`] if the items neither fit nor may wait. `start` is not called then.
    pub fn request(
        self: &Arc<Self>,
        count: usize,
        start: impl FnOnce(Grant) + Send + 'static,
    ) -> Result<(), RouterError> {
        let items = u32::try_from(count).ok().filter(|_| count <= self.items_max);
        let (items, mut waiting) = (items.ok_or(OVERLOADED)?, self.waiting());
        waiting.stalled_items.take_if(|it| self.free.available_permits() >= *it as usize);
        let is_first = waiting.waiters.is_empty();
        if is_first && let Ok(permit) = Arc::clone(&self.free).try_acquire_many_owned(items) {
            start(Ok(permit));
            return Ok(());
        }
        let reserved = if count <= SMALL_ITEMS_MAX { RESERVED_ITEMS } else { 0 };
        if waiting.stalled_items.is_some() || waiting.items + count > WAITING_ITEMS_MAX + reserved {
            return Err(OVERLOADED);
        }
        let deadline = Instant::now() + WAIT_MAX;
        waiting.items += count;
        waiting.waiters.push_back(Waiter { items, deadline, start: Box::new(start) });
        if is_first {
            tokio::spawn(Arc::clone(self).serve_waiters());
        }
        Ok(())
    }

    /// Like [`Capacity::request`], for a caller that waits itself.
    pub async fn acquire(self: &Arc<Self>, count: usize) -> Grant {
        let (sender, granted) = oneshot::channel();
        // If the caller has left, this frees the capacity again.
        self.request(count, |grant| drop(sender.send(grant)))?;
        granted.await.unwrap_or(Err(OVERLOADED))
    }

    async fn serve_waiters(self: Arc<Self>) {
        let first = |waiting: &Waiting| waiting.waiters.front().map(|it| (it.items, it.deadline));
        let mut next = first(&self.waiting());
        while let Some((items, deadline)) = next {
            let acquired = Arc::clone(&self.free).acquire_many_owned(items);
            let acquired = timeout_at(deadline, acquired).await;
            let mut waiting = self.waiting();
            if let Ok(Ok(permit)) = acquired
                && let Some(waiter) = waiting.waiters.pop_front()
            {
                waiting.items -= items as usize;
                (waiter.start)(Ok(permit));
            } else {
                // Later waiters fail too, because they may have the same payers.
                (waiting.items, waiting.stalled_items) = (0, Some(items));
                waiting.waiters.drain(..).for_each(|it| (it.start)(Err(OVERLOADED)));
            }
            next = first(&waiting);
        }
    }

    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Capacity {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} of {} items", self.taken(), self.items_max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FULL: usize = REQUEST_PAYMENTS_MAX;

    fn request(capacity: &Arc<Capacity>, count: usize) -> Option<oneshot::Receiver<Grant>> {
        let (sender, granted) = oneshot::channel();
        capacity.request(count, |grant| drop(sender.send(grant))).ok().map(|()| granted)
    }

    #[tokio::test]
    async fn waiting_is_bounded_and_small_requests_have_a_reserve() {
        let capacity = Capacity::new(FULL);
        assert!(request(&capacity, FULL + 1).is_none());
        let fill = |count| std::iter::from_fn(|| request(&capacity, count)).collect::<Vec<_>>();
        let accepted = [FULL, SMALL_ITEMS_MAX + 1, 1].map(fill);
        assert_eq!(accepted.each_ref().map(Vec::len), [4, 0, RESERVED_ITEMS]);
        drop(accepted);
        while capacity.taken() > 0 {
            tokio::task::yield_now().await;
        }
    }

    #[tokio::test]
    async fn after_a_timeout_nobody_waits_until_the_chain_answers() {
        let capacity = Capacity::new(FULL);
        for _ in 0..2 {
            let _held = capacity.acquire(FULL - 1).await.unwrap();
            // The second would fit, but must not overtake the first.
            let waiters = [FULL, 1].map(|count| request(&capacity, count).unwrap());
            capacity.waiting().waiters[0].deadline = Instant::now();
            for waiter in waiters {
                assert_eq!(waiter.await.unwrap().unwrap_err(), OVERLOADED);
            }
            drop(capacity.acquire(1).await.unwrap());
            assert!(request(&capacity, 2).is_none());
            assert_eq!(capacity.usage(), (FULL - 1, FULL), "the limit's alert sees it full");
        }
    }
}
