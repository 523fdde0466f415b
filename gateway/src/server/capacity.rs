//! Bounds the memory of requests in flight, for the gateway and for each API key, so that one key
//! cannot starve the others.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::limits::{BYTES_UNDER_WAY_MAX, KEY_SHARE_DIVISOR, LONG_REPLIES_MAX, PAGES_MAX};

/// The capacity of the gateway or of one API key. Clones share it.
#[derive(Debug, Clone)]
pub struct Capacity {
    pub size: Counts,
    /// The memory of requests in flight.
    pub bytes: Arc<Semaphore>,
    /// Open event streams and account statements.
    pub long_replies: Arc<Semaphore>,
    /// Dashboard pages being rendered.
    pub pages: Arc<Semaphore>,
}

/// A number for each part of a [`Capacity`].
#[derive(Debug, Clone, Copy, Default)]
pub struct Counts {
    pub bytes: usize,
    pub long_replies: usize,
    pub pages: usize,
}

/// A reservation of capacity: one permit against the API key's limit, and one against the gateway's.
/// Hold it while the request is in flight. Dropping it releases both.
pub type Place = [OwnedSemaphorePermit; 2];

impl Capacity {
    pub const KEY_SIZE: Counts = Counts::limits_divided_by(KEY_SHARE_DIVISOR);

    pub fn of_gateway() -> Self {
        Self::new(Counts::limits_divided_by(1))
    }

    pub fn of_key() -> Self {
        Self::new(Self::KEY_SIZE)
    }

    fn new(size: Counts) -> Self {
        let [bytes, long_replies, pages] =
            [size.bytes, size.long_replies, size.pages].map(|it| Arc::new(Semaphore::new(it)));
        Self { size, bytes, long_replies, pages }
    }

    pub fn used(&self) -> Counts {
        Counts {
            bytes: self.size.bytes - self.bytes.available_permits(),
            long_replies: self.size.long_replies - self.long_replies.available_permits(),
            pages: self.size.pages - self.pages.available_permits(),
        }
    }
}

impl Counts {
    const fn limits_divided_by(divisor: usize) -> Self {
        Self {
            bytes: BYTES_UNDER_WAY_MAX / divisor,
            long_replies: LONG_REPLIES_MAX / divisor,
            pages: PAGES_MAX / divisor,
        }
    }

    pub fn max_of_each(self, other: Self) -> Self {
        Self {
            bytes: self.bytes.max(other.bytes),
            long_replies: self.long_replies.max(other.long_replies),
            pages: self.pages.max(other.pages),
        }
    }
}

/// Reserves `count` units of both limits without waiting. Returns `None` if either has too few left.
pub fn take(of_key: &Arc<Semaphore>, of_gateway: &Arc<Semaphore>, count: u32) -> Option<Place> {
    let take = |from: &Arc<Semaphore>| Arc::clone(from).try_acquire_many_owned(count).ok();
    Some([take(of_key)?, take(of_gateway)?])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_that_takes_all_it_can_leaves_room_for_another() {
        let (gateway, greedy, other) =
            (Capacity::of_gateway(), Capacity::of_key(), Capacity::of_key());
        let one = |key: &Capacity| take(&key.long_replies, &gateway.long_replies, 1);
        let taken: Vec<_> = std::iter::from_fn(|| one(&greedy)).collect();
        assert_eq!(taken.len(), LONG_REPLIES_MAX / 2);
        assert!(one(&other).is_some());
        drop(taken);
        assert!(one(&greedy).is_some());
    }
}
