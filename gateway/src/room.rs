//! Bounds the memory of the requests under way: for the gateway, and for each key, so that one key
//! cannot keep the others out.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::limits::{BYTES_UNDER_WAY_MAX, KEY_SHARE_DIVISOR, LONG_REPLIES_MAX, PAGES_MAX};

#[derive(Debug)]
pub struct Room {
    pub bytes: Arc<Semaphore>,
    pub long_replies: Arc<Semaphore>,
    pub pages: Arc<Semaphore>,
}

/// It is given back when it is dropped.
pub type Place = [OwnedSemaphorePermit; 2];

impl Room {
    pub fn of_gateway() -> Self {
        Self::divided_by(1)
    }

    pub fn of_key() -> Self {
        Self::divided_by(KEY_SHARE_DIVISOR)
    }

    fn divided_by(divisor: usize) -> Self {
        let part = |all| Arc::new(Semaphore::new(all / divisor));
        Self {
            bytes: part(BYTES_UNDER_WAY_MAX),
            long_replies: part(LONG_REPLIES_MAX),
            pages: part(PAGES_MAX),
        }
    }
}

pub fn take(of_key: &Arc<Semaphore>, of_gateway: &Arc<Semaphore>, count: u32) -> Option<Place> {
    let take = |from: &Arc<Semaphore>| Arc::clone(from).try_acquire_many_owned(count).ok();
    Some([take(of_key)?, take(of_gateway)?])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_that_takes_all_it_can_leaves_room_for_another() {
        let (gateway, greedy, other) = (Room::of_gateway(), Room::of_key(), Room::of_key());
        let one = |key: &Room| take(&key.long_replies, &gateway.long_replies, 1);
        let taken: Vec<_> = std::iter::from_fn(|| one(&greedy)).collect();
        assert_eq!(taken.len(), LONG_REPLIES_MAX / 2);
        assert!(one(&other).is_some());
        drop(taken);
        assert!(one(&greedy).is_some());
    }
}
