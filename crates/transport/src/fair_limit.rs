//! A limit that peers share fairly: on connections, on requests, or on their bytes.
//!
//! A peer may hold at most as much as is still free. So a single peer gets half, and another one
//! always finds capacity. (Choudhury and Hahne, "Dynamic queue length thresholds for shared-memory
//! packet switches", 1998, with a factor of 1.) If nothing is taken, the first request is always
//! admitted, up to the whole limit.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::identity::Identity;

#[derive(Debug)]
pub struct FairLimit {
    taken: Mutex<Taken>,
}

#[derive(Debug, Default)]
struct Taken {
    size: usize,
    all: usize,
    by_peer: HashMap<Arc<Identity>, usize>,
}

impl FairLimit {
    /// `size` is the number of connections, requests or bytes.
    #[must_use]
    pub fn new(size: usize) -> Arc<Self> {
        Arc::new(Self { taken: Mutex::new(Taken { size, ..Taken::default() }) })
    }

    #[must_use]
    pub fn size(&self) -> usize {
        self.taken().size
    }

    /// What the peer with the largest share holds, and the most that it could hold just now.
    #[must_use]
    pub fn fullest(&self) -> (usize, usize) {
        let taken = self.taken();
        let held = taken.by_peer.values().copied().max().unwrap_or(0);
        // Whatever it takes is also no longer free.
        let more = taken.size.saturating_sub(taken.all).saturating_sub(held) / 2;
        (held, (held + more).max(1))
    }

    /// What peers hold stays theirs, also above the new size.
    pub fn resize(&self, size: usize) {
        self.taken().size = size;
    }

    /// Takes `amount` until the returned value is dropped. `None` if not enough is free for this
    /// peer.
    #[must_use]
    pub fn acquire(self: &Arc<Self>, peer: &Arc<Identity>, amount: usize) -> Option<FairPermit> {
        let mut taken = self.taken();
        let by_peer = taken.by_peer.get(peer).map_or(amount, |held| held.saturating_add(amount));
        let all = taken.all.saturating_add(amount);
        let is_first = taken.all == 0 && amount <= taken.size;
        if !is_first && by_peer > taken.size.saturating_sub(all) {
            return None;
        }
        taken.all = all;
        taken.by_peer.insert(Arc::clone(peer), by_peer);
        Some(FairPermit { limit: Arc::clone(self), peer: Arc::clone(peer), amount })
    }

    fn release(&self, peer: &Arc<Identity>, amount: usize) {
        let mut taken = self.taken();
        taken.all -= amount;
        let left = taken.by_peer.remove(peer).unwrap_or(0) - amount;
        if left > 0 {
            taken.by_peer.insert(Arc::clone(peer), left);
        }
    }

    fn taken(&self) -> MutexGuard<'_, Taken> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The amount that a peer holds. Dropping it frees the amount.
#[derive(Debug)]
pub struct FairPermit {
    limit: Arc<FairLimit>,
    peer: Arc<Identity>,
    amount: usize,
}

impl Drop for FairPermit {
    fn drop(&mut self) {
        self.limit.release(&self.peer, self.amount);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::Role;

    fn peer(name: &str) -> Arc<Identity> {
        Arc::new(Identity { role: Role::Relay, name: name.to_owned() })
    }

    /// Takes 16 at a time until none is left for this peer.
    fn fill(limit: &Arc<FairLimit>, peer: &Arc<Identity>) -> Vec<FairPermit> {
        std::iter::from_fn(|| limit.acquire(peer, 16)).collect()
    }

    #[test]
    fn the_first_request_may_take_everything() {
        let limit = FairLimit::new(16);
        assert!(limit.acquire(&peer("a"), 17).is_none());
        assert_eq!(fill(&limit, &peer("a")).len(), 1);
    }

    #[test]
    fn a_single_peer_gets_half_and_the_next_a_quarter() {
        let limit = FairLimit::new(1_024);
        let some = limit.acquire(&peer("a"), 100);
        assert_eq!(limit.fullest(), (100, 512));
        drop(some);
        let first = fill(&limit, &peer("a"));
        assert_eq!(limit.fullest(), (512, 512));
        assert_eq!(first.len(), 32);
        assert!(limit.acquire(&peer("a"), 1).is_none());
        let second = fill(&limit, &peer("b"));
        assert_eq!(second.len(), 16);
        drop(first);
        assert_eq!(fill(&limit, &peer("b")).len(), 16);
        drop(second);
        let taken = limit.taken();
        assert_eq!((taken.all, taken.by_peer.len()), (0, 0));
    }
}
