//! The kinds of faults and their order. In the first round each possible kind strikes once, in a
//! random order. After it, kinds are drawn by weight.

use std::fmt;
use std::time::Duration;

use rand::RngExt as _;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom as _;

/// Upper bound of the time that one fault of the first round takes: the longest pause, the longest
/// fault, and some overhead.
const ROUND_PER_KIND: Duration = Duration::from_secs(8);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// SIGKILL of one process.
    Kill,
    /// SIGKILL of all nodes with the same number.
    KillNode,
    /// SIGKILL of two processes of any kind and SIGSTOP of a third.
    Several,
    /// SIGKILL of all processes but the supervisor.
    KillAll,
    /// SIGSTOP of one process, then SIGCONT.
    Pause,
    /// All packets that one process sends or receives are lost, or both. This includes its
    /// packets to and from clients.
    Partition,
    /// All packets between two groups of processes are lost, in one or both directions. Clients
    /// reach all processes.
    Split,
    /// A share of the packets is lost that [`Fault::Partition`] would lose.
    Loss,
    /// The whole network is slow.
    Slow,
    /// Every packet is delayed by a random time.
    Delay,
    /// The disk of one node is full.
    FullDisk,
    /// The clocks of all nodes are changed. Those of one number may be far off. The offsets remain
    /// during later faults.
    Clocks,
    /// One process gets a new certificate and key.
    Certificate,
    /// All nodes with the same number are drained, or resumed if they were drained. That remains
    /// during later faults.
    Drain,
}

impl Fault {
    /// Every kind with its weight and its name in the report.
    const ALL: [(Self, u32, &'static str); 14] = [
        (Self::Kill, 8, "kill"),
        (Self::KillNode, 3, "kill of a node"),
        (Self::Several, 3, "kill of several"),
        (Self::KillAll, 1, "kill of all"),
        (Self::Pause, 6, "pause"),
        (Self::Partition, 5, "partition"),
        (Self::Split, 5, "split"),
        (Self::Loss, 3, "loss"),
        (Self::Slow, 1, "slow network"),
        (Self::Delay, 1, "delay"),
        (Self::FullDisk, 1, "full disk"),
        (Self::Clocks, 4, "clock change"),
        (Self::Certificate, 3, "new certificate"),
        (Self::Drain, 8, "drain"),
    ];

    pub fn all() -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().map(|(fault, ..)| fault)
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let named = Self::ALL.iter().find(|(fault, ..)| fault == self);
        f.pad(named.map_or("", |(.., name)| name))
    }
}

/// Chooses the next fault.
#[derive(Debug)]
pub struct Plan {
    possible: Vec<(Fault, u32)>,
    /// Kinds that have not struck yet. The last one is next.
    first: Vec<Fault>,
}

impl Plan {
    pub fn new(is_possible: impl Fn(Fault) -> bool, random: &mut SmallRng) -> Self {
        let weighted = Fault::ALL.into_iter().map(|(fault, weight, _)| (fault, weight));
        let possible: Vec<_> = weighted.filter(|(fault, _)| is_possible(*fault)).collect();
        let mut first: Vec<_> = possible.iter().map(|(fault, _)| *fault).collect();
        first.shuffle(random);
        Self { possible, first }
    }

    pub fn possible(&self) -> impl Iterator<Item = Fault> + '_ {
        self.possible.iter().map(|(fault, _)| *fault)
    }

    /// Whether some possible kinds have not struck yet.
    pub fn is_first_round(&self) -> bool {
        !self.first.is_empty()
    }

    /// Time within which each possible kind strikes once.
    pub fn round(&self) -> Duration {
        ROUND_PER_KIND * u32::try_from(self.possible.len()).unwrap_or(u32::MAX)
    }

    pub fn next(&mut self, random: &mut SmallRng) -> Fault {
        if let Some(fault) = self.first.pop() {
            return fault;
        }
        let total: u32 = self.possible.iter().map(|(_, weight)| weight).sum();
        let mut drawn = random.random_range(0..total);
        for (fault, weight) in &self.possible {
            match drawn.checked_sub(*weight) {
                Some(rest) => drawn = rest,
                None => return *fault,
            }
        }
        Fault::Kill
    }

    /// Repeats a fault of the first round that affected no process, for example because its
    /// process was restarting. It comes after the others of that round.
    pub fn missed(&mut self, fault: Fault) {
        self.first.insert(0, fault);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use rand::SeedableRng as _;

    use super::*;

    fn drawn(seed: u64, count: usize) -> Vec<Fault> {
        let mut random = SmallRng::seed_from_u64(seed);
        let mut plan = Plan::new(|fault| fault != Fault::Delay, &mut random);
        (0..count).map(|_| plan.next(&mut random)).collect()
    }

    #[test]
    fn every_possible_kind_strikes_once_before_any_strikes_again() {
        let possible: BTreeSet<_> = Fault::all().filter(|fault| *fault != Fault::Delay).collect();
        for seed in 0..100 {
            let first: BTreeSet<_> = drawn(seed, possible.len()).into_iter().collect();
            assert_eq!(first, possible, "seed {seed}");
        }
        assert_ne!(drawn(1, possible.len()), drawn(2, possible.len()));
    }

    #[test]
    fn after_the_first_round_frequent_kinds_strike_more_often() {
        let later = drawn(1, 1_000).split_off(Fault::all().count() - 1);
        let count = |wanted| later.iter().filter(|fault| **fault == wanted).count();
        assert!(count(Fault::Kill) > 3 * count(Fault::KillAll), "{later:?}");
        assert_eq!(count(Fault::Delay), 0);
    }

    #[test]
    fn a_fault_that_affected_no_process_is_repeated_in_the_first_round() {
        let mut random = SmallRng::seed_from_u64(1);
        let mut plan = Plan::new(|_| true, &mut random);
        let missed = plan.next(&mut random);
        plan.missed(missed);
        let first: BTreeSet<_> = Fault::all().map(|_| plan.next(&mut random)).collect();
        assert_eq!(first, Fault::all().collect());
        assert!(!plan.is_first_round());
    }

    #[test]
    fn every_kind_has_a_name_of_its_own() {
        let names: BTreeSet<_> = Fault::all().map(|fault| fault.to_string()).collect();
        assert_eq!(names.len(), Fault::all().count());
    }
}
