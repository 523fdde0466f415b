//! Decides when a group of single payments is sent.
//!
//! Under load the groups of all chains go in rounds, so that blocks are larger and nodes sync them
//! together. A round begins when the previous one is answered, and as many payments have arrived since:
//! callers with a pool of connections pay again at once. [`Ticket::wait_max`] bounds every wait.

use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::limits::{JOIN_ABOVE, JOIN_TIME_EACH, JOIN_TIME_MAX};

/// A group waits at most so many of the cluster's quickest answers for its round.
const WAIT_LATENCIES: u32 = 3;
/// A slower cluster is probably distant. Its router pipelines batches, which rounds would prevent.
pub const ROUND_LATENCY_MAX: Duration = Duration::from_millis(8);
/// A round of many chains is slow even nearby. Its time limits count once for every so many chains.
pub const CHAINS_PER_LIMIT: u32 = 3;
/// Bounds the wait for the last payment of a database commit, whose caller may have left.
const BURST_TIME_MAX: Duration = Duration::from_millis(3);

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Arrival {
    Alone,
    /// The commit of their texts has gathered several payments, so they wait for no round.
    InBurst,
}

pub struct Groups<K, T> {
    open: Vec<Group<K, T>>,
    /// Groups of the present round that are neither answered nor overdue.
    in_round: usize,
    /// Payments that wait or were sent.
    in_flight: usize,
    /// How many more payments the next round waits for.
    expected: usize,
    expected_until: Option<Instant>,
    /// About the shortest of the recent latencies.
    latency: Option<Duration>,
    /// The number of user chains, or 0 unless the cluster is known to be nearby.
    pub nearby_chains: u32,
}

struct Group<K, T> {
    key: K,
    members: Vec<T>,
    /// Of its first member.
    arrival: Arrival,
    /// The end of a burst releases it, also if it waits for a round.
    has_burst: bool,
    /// `None` once it is in a round.
    release: Option<oneshot::Sender<()>>,
}

/// Tells the task of a new group when to [take](Groups::take) it.
pub struct Ticket {
    pub released: oneshot::Receiver<()>,
    /// Bounds the wait for a round, and how long the group then holds up the next one.
    pub wait_max: Duration,
}

impl<K, T> Default for Groups<K, T> {
    fn default() -> Self {
        let (open, in_round, in_flight, expected, expected_until, latency) = Default::default();
        Self { open, in_round, in_flight, expected, expected_until, latency, nearby_chains: 0 }
    }
}

impl<K: PartialEq, T> Groups<K, T> {
    /// Returns a ticket if the member opens a group.
    pub fn add(&mut self, key: K, member: T, arrival: Arrival, now: Instant) -> Option<Ticket> {
        self.in_flight += 1;
        let is_expected = self.expected_until > Some(now);
        self.expected = if is_expected { self.expected.saturating_sub(1) } else { 0 };
        let (mut ticket, has_burst) = (None, arrival == Arrival::InBurst);
        if let Some(group) = self.open.iter_mut().find(|it| it.key == key) {
            group.members.push(member);
            group.has_burst |= has_burst;
        } else {
            let (release, released) = oneshot::channel();
            let (members, release) = (vec![member], Some(release));
            self.open.push(Group { key, members, arrival, has_burst, release });
            let wait_max = if has_burst { BURST_TIME_MAX } else { self.wait_max() };
            ticket = Some(Ticket { released, wait_max });
        }
        self.release_if_due();
        ticket
    }

    /// Closes a group. [`Self::leave_round`] must follow, and then `answered` or `abandoned`.
    pub fn take(&mut self, key: &K) -> Vec<T> {
        let place = self.open.iter().position(|it| it.key == *key);
        let group = self.open.remove(place.expect("only a ticket's holder takes its group"));
        if group.release.is_some() {
            self.in_round += 1;
            self.release(Arrival::Alone);
        }
        group.members
    }

    /// A group is answered or overdue.
    pub const fn leave_round(&mut self) {
        self.in_round -= 1;
    }

    pub fn answered(&mut self, members: usize, sent: Instant, now: Instant) {
        let took = now - sent;
        self.latency = Some(self.latency.map_or(took, |known| took.min(known + known / 8)));
        self.in_flight -= members;
        self.expected += members;
        self.expected_until = Some(now + self.wait_max());
        self.release_if_due();
    }

    /// All callers of a group have left, so it tells nothing about the latency or the next round.
    pub fn abandoned(&mut self, members: usize) {
        self.in_flight -= members;
        self.release_if_due();
    }

    fn release_if_due(&mut self) {
        if self.callers() <= JOIN_ABOVE || (self.in_round, self.expected) == (0, 0) {
            self.release(Arrival::Alone);
        }
    }

    pub fn release(&mut self, arrival: Arrival) {
        let groups = self.open.iter_mut().filter(|it| match arrival {
            Arrival::Alone => it.arrival == arrival,
            Arrival::InBurst => it.has_burst,
        });
        for release in groups.filter_map(|it| it.release.take()) {
            self.in_round += 1;
            // Its wait may just have timed out.
            _ = release.send(());
        }
        if self.callers() > JOIN_ABOVE {
            self.expected = 0;
        }
    }

    const fn callers(&self) -> usize {
        self.in_flight + self.expected
    }

    fn wait_max(&self) -> Duration {
        let callers = u32::try_from(self.callers()).unwrap_or(u32::MAX);
        let scale = self.nearby_chains.div_ceil(CHAINS_PER_LIMIT).max(1);
        let latency =
            self.latency.filter(|it| *it <= ROUND_LATENCY_MAX * scale).unwrap_or_default();
        let for_callers = (JOIN_TIME_EACH * callers).min(JOIN_TIME_MAX);
        (latency * WAIT_LATENCIES + for_callers).min(JOIN_TIME_MAX * scale)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    const LATENCY: Duration = Duration::from_millis(1);

    /// Each caller pays again when it is answered, on three chains in turn. No wait times out.
    fn payments_in_300_groups(callers: usize) -> usize {
        let (mut groups, start) = (Groups::default(), Instant::now());
        let (mut waiting, mut sent, mut paid) = (Vec::new(), VecDeque::new(), 0);
        let mut answered = callers;
        for _ in 0..300 {
            for _ in 0..answered {
                paid += 1;
                let ticket = groups.add(paid % 3, (), Arrival::Alone, start);
                waiting.extend(ticket.map(|it| (paid % 3, it.released)));
                for (chain, _) in waiting.extract_if(.., |it| it.1.try_recv().is_ok()) {
                    sent.push_back(groups.take(&chain).len());
                }
            }
            answered = sent.pop_front().expect("callers wait only for a group in flight");
            groups.leave_round();
            groups.answered(answered, start, start + LATENCY);
        }
        paid
    }

    #[test]
    fn many_callers_share_one_request_for_each_chain_and_few_do_not_wait() {
        assert_eq!(payments_in_300_groups(1), 300);
        assert_eq!(payments_in_300_groups(JOIN_ABOVE), 299 + JOIN_ABOVE);
        for callers in [8, 64] {
            assert!(payments_in_300_groups(callers) >= 98 * callers, "{callers}");
        }
    }

    #[test]
    fn a_burst_goes_at_its_end_and_an_abandoned_group_leaves_no_trace() {
        let (mut groups, now) = (Groups::default(), Instant::now());
        let mut ticket = groups.add(0, (), Arrival::InBurst, now).unwrap();
        assert!(groups.add(0, (), Arrival::InBurst, now).is_none());
        assert!(ticket.released.try_recv().is_err());
        groups.release(Arrival::InBurst);
        assert_eq!((ticket.released.try_recv(), groups.take(&0).len()), (Ok(()), 2));
        groups.leave_round();
        groups.abandoned(2);
        assert_eq!((groups.callers(), groups.in_round, groups.latency), (0, 0, None));
    }

    #[test]
    fn a_burst_takes_along_those_that_wait_for_a_round() {
        let (mut groups, now) = (Groups::default(), Instant::now());
        (0..=JOIN_ABOVE).for_each(|_| drop(groups.add(0, (), Arrival::Alone, now)));
        let mut ticket = groups.add(1, (), Arrival::Alone, now).unwrap();
        assert!(groups.add(1, (), Arrival::InBurst, now).is_none());
        assert!(ticket.released.try_recv().is_err());
        groups.release(Arrival::InBurst);
        assert_eq!((ticket.released.try_recv(), groups.take(&1).len()), (Ok(()), 2));
    }

    #[test]
    fn nobody_waits_long_for_callers_that_left_or_for_a_distant_cluster() {
        let next = |took, pause, nearby_chains| {
            let (mut groups, start) =
                (Groups { nearby_chains, ..Groups::default() }, Instant::now());
            (0..10).for_each(|_| drop(groups.add(0, (), Arrival::Alone, start)));
            let members = groups.take(&0).len();
            groups.leave_round();
            groups.answered(members, start, start + took);
            let mut ticket = groups.add(0, (), Arrival::Alone, start + took + pause).unwrap();
            ticket.released.try_recv().is_err().then_some(ticket.wait_max)
        };
        assert_eq!(next(LATENCY, Duration::ZERO, 16), Some(3 * LATENCY + 10 * JOIN_TIME_EACH));
        assert_eq!(next(LATENCY, 4 * LATENCY, 0), None);
        assert_eq!(next(30 * LATENCY, Duration::ZERO, 0), Some(10 * JOIN_TIME_EACH));
        assert_eq!(
            next(30 * LATENCY, Duration::ZERO, 16),
            Some(90 * LATENCY + 10 * JOIN_TIME_EACH)
        );
    }
}
