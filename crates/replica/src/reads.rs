//! Reads that must see everything acknowledged before them.
//!
//! Only one barrier is in progress at a time. Reads that arrive meanwhile share the next one.
//! raft 0.7.0 silently drops a barrier that begins before the leader's first commit of its term, so
//! the replica starts none until then.
//!
//! A read that needs a later block time waits for that before its barrier. A read for a proof waits
//! for a header with a state root ([`Header::has_state_root`]) after its barrier.
//!
//! [`Header::has_state_root`]: tributary_chain::Header::has_state_root

use std::collections::BTreeSet;

use tributary_types::TimeMs;

use crate::effect::RequestId;

/// See the module head.
#[derive(Debug, Default)]
pub(crate) struct Reads {
    /// Waiting until block time is later than the given time.
    later: Vec<(TimeMs, RequestId)>,
    /// Waiting for the next barrier.
    waiting: Vec<RequestId>,
    /// Waiting for the barrier in progress.
    asked: Vec<RequestId>,
    /// Waiting until the entry at this index is executed.
    confirmed: Vec<(u64, Vec<RequestId>)>,
    /// All reads for a proof, whatever they wait for.
    proving: BTreeSet<RequestId>,
    /// Reads for a proof that wait only for a header with a state root.
    unprovable: Vec<RequestId>,
    /// Number of the last barrier.
    barrier: u64,
}

impl Reads {
    pub fn len(&self) -> usize {
        let confirmed: usize = self.confirmed.iter().map(|(_, requests)| requests.len()).sum();
        let before = self.later.len() + self.waiting.len() + self.asked.len();
        before + confirmed + self.unprovable.len()
    }

    pub fn push(&mut self, request: RequestId) {
        self.waiting.push(request);
    }

    /// Adds a read of a state whose block time is later than `after`. It waits for
    /// [`Reads::release`].
    pub fn push_later(&mut self, after: TimeMs, request: RequestId) {
        self.later.push((after, request));
    }

    /// Adds a read of a state whose header has a state root.
    pub fn push_to_prove(&mut self, request: RequestId) {
        self.proving.insert(request);
        self.waiting.push(request);
    }

    /// Whether a read waits only for a header with a state root.
    pub fn want_provable(&self) -> bool {
        !self.unprovable.is_empty()
    }

    /// Whether a read waits for a later block time.
    pub fn want_later(&self) -> bool {
        !self.later.is_empty()
    }

    /// Releases the reads that wait for a later block time if that is reached, or cannot be reached
    /// yet because the validators' clocks show only `present`.
    pub fn release(&mut self, block_time: TimeMs, present: TimeMs) {
        let released =
            self.later.extract_if(.., |(after, _)| block_time > *after || present <= *after);
        self.waiting.extend(released.map(|(_, request)| request));
    }

    /// Starts a barrier if one is needed now, and returns its number for the engine.
    pub fn next_barrier(&mut self) -> Option<u64> {
        if self.waiting.is_empty() || !self.asked.is_empty() {
            return None;
        }
        self.asked = std::mem::take(&mut self.waiting);
        self.barrier += 1;
        Some(self.barrier)
    }

    /// The engine reports that a barrier holds once `index` is executed.
    pub fn confirm(&mut self, barrier: u64, index: u64) {
        if barrier == self.barrier && !self.asked.is_empty() {
            self.confirmed.push((index, std::mem::take(&mut self.asked)));
        }
    }

    /// Takes the reads that may run now that the entry at `applied` is executed. `is_provable`
    /// tells whether the header after that entry has a state root.
    pub fn take_ready(&mut self, applied: u64, is_provable: bool) -> Vec<RequestId> {
        let mut ready = std::mem::take(&mut self.unprovable);
        let held = self.confirmed.extract_if(.., |(index, _)| *index <= applied);
        ready.extend(held.flat_map(|(_, requests)| requests));
        if !is_provable {
            self.unprovable.extend(ready.extract_if(.., |request| self.proving.contains(request)));
        }
        for request in &ready {
            self.proving.remove(request);
        }
        ready
    }

    /// Removes and returns all reads, because this replica does not lead any longer.
    pub fn clear(&mut self) -> Vec<RequestId> {
        let confirmed = self.confirmed.drain(..).flat_map(|(_, requests)| requests);
        let mut requests: Vec<_> = confirmed.collect();
        requests.append(&mut self.asked);
        requests.append(&mut self.waiting);
        requests.append(&mut self.unprovable);
        self.proving.clear();
        requests.extend(self.later.drain(..).map(|(_, request)| request));
        requests
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_share_the_next_barrier_and_wait_for_execution() {
        let mut reads = Reads::default();
        reads.push(RequestId(1));
        assert_eq!(reads.next_barrier(), Some(1));
        reads.push(RequestId(2));
        reads.push(RequestId(3));
        assert_eq!(reads.next_barrier(), None);
        reads.confirm(1, 10);
        assert!(reads.take_ready(9, true).is_empty());
        assert_eq!(reads.next_barrier(), Some(2));
        assert_eq!(reads.take_ready(10, true), [RequestId(1)]);
        reads.confirm(1, 10);
        assert!(reads.take_ready(10, true).is_empty(), "an old barrier confirms nothing");
        reads.confirm(2, 10);
        assert_eq!(reads.take_ready(10, true), [RequestId(2), RequestId(3)]);
        assert_eq!(reads.len(), 0);
    }

    #[test]
    fn a_read_waits_for_a_later_block_time_only_if_the_clocks_have_reached_it() {
        let (time, mut reads) = (TimeMs::new, Reads::default());
        reads.push_later(time(50), RequestId(1));
        reads.push_later(time(90), RequestId(2));
        reads.release(time(50), time(70));
        assert_eq!(reads.next_barrier(), Some(1), "the second time is in the future");
        reads.confirm(1, 10);
        assert_eq!(reads.take_ready(10, true), [RequestId(2)]);
        assert!(reads.want_later());
        reads.release(time(51), time(70));
        assert!(!reads.want_later());
        assert_eq!(reads.clear(), [RequestId(1)]);
    }

    #[test]
    fn a_read_for_a_proof_waits_for_a_header_with_a_state_root() {
        let mut reads = Reads::default();
        reads.push_to_prove(RequestId(1));
        reads.push(RequestId(2));
        reads.next_barrier();
        reads.confirm(1, 10);
        assert!(reads.take_ready(9, true).is_empty() && !reads.want_provable());
        assert_eq!(reads.take_ready(10, false), [RequestId(2)]);
        assert_eq!((reads.want_provable(), reads.len()), (true, 1));
        assert!(reads.take_ready(11, false).is_empty());
        assert_eq!(reads.take_ready(12, true), [RequestId(1)]);
        assert_eq!((reads.want_provable(), reads.len()), (false, 0));
    }

    #[test]
    fn clearing_returns_every_read() {
        let mut reads = Reads::default();
        reads.push(RequestId(1));
        reads.next_barrier();
        reads.confirm(1, 10);
        reads.push(RequestId(2));
        reads.next_barrier();
        reads.push(RequestId(3));
        reads.push_later(TimeMs::new(1), RequestId(4));
        assert_eq!(reads.len(), 4);
        assert_eq!(reads.clear(), [1, 2, 3, 4].map(RequestId));
        reads.push_to_prove(RequestId(5));
        reads.next_barrier();
        reads.confirm(3, 10);
        assert!(reads.take_ready(10, false).is_empty());
        assert_eq!(reads.clear(), [RequestId(5)]);
        assert_eq!(reads.len(), 0);
    }
}
