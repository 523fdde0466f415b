//! The simulated network: delay, loss, duplicates, partitions in one or both directions, slow
//! links. Messages may overtake each other.

use std::collections::BTreeMap;

use crate::faults::profile::NetworkFaults;
use crate::runtime::prng::Prng;
use crate::runtime::trace::Place;

#[derive(Debug)]
pub struct Network {
    faults: NetworkFaults,
    prng: Prng,
    /// How many cuts block messages from the first endpoint to the second.
    cut: BTreeMap<(Place, Place), u32>,
    /// The additional delay of messages from the first endpoint to the second.
    slow_us: BTreeMap<(Place, Place), u64>,
}

/// The delay of each copy of a message that arrives.
pub type Delays = [Option<u64>; 2];

impl Network {
    /// A network in which all endpoints reach each other.
    #[must_use]
    pub const fn new(faults: NetworkFaults, prng: Prng) -> Self {
        Self { faults, prng, cut: BTreeMap::new(), slow_us: BTreeMap::new() }
    }

    /// Sends a message and returns the delays of the copies that arrive.
    pub fn carry(&mut self, from: Place, to: Place) -> Delays {
        if self.is_cut(from, to) || self.prng.happens(self.faults.loss) {
            return [None, None];
        }
        let first = self.delay_us(from, to);
        let again = self.prng.happens(self.faults.duplicate);
        [Some(first), again.then(|| self.delay_us(from, to))]
    }

    #[must_use]
    pub fn is_cut(&self, from: Place, to: Place) -> bool {
        from != to && self.cut.contains_key(&(from, to))
    }

    /// Whether the network changes a bit of the next message.
    pub fn garbles(&mut self) -> bool {
        self.prng.happens(self.faults.garble)
    }

    /// Flips one bit.
    pub fn garble(&mut self, bytes: &mut [u8]) {
        let place = self.prng.index(bytes.len());
        if let Some(byte) = bytes.get_mut(place) {
            *byte ^= 1 << self.prng.below(8);
        }
    }

    /// Blocks messages from `from` to `to`. Cuts add up: each one needs its own [`Self::end_cut`].
    pub fn cut(&mut self, from: Place, to: Place) {
        *self.cut.entry((from, to)).or_insert(0) += 1;
    }

    /// Ends one cut. Messages pass again after the last one.
    pub fn end_cut(&mut self, from: Place, to: Place) {
        let Some(cuts) = self.cut.get_mut(&(from, to)) else { return };
        *cuts -= 1;
        if *cuts == 0 {
            self.cut.remove(&(from, to));
        }
    }

    /// Adds a delay to messages from `from` to `to`.
    pub fn slow_down(&mut self, from: Place, to: Place, longer_us: u64) {
        *self.slow_us.entry((from, to)).or_insert(0) += longer_us;
    }

    /// Takes back a delay that [`Self::slow_down`] added.
    pub fn speed_up(&mut self, from: Place, to: Place, shorter_us: u64) {
        if let Some(slow_us) = self.slow_us.get_mut(&(from, to)) {
            *slow_us = slow_us.saturating_sub(shorter_us);
        }
    }

    /// Ends all cuts and delays, and uses the given fault rates from now on.
    pub fn heal(&mut self, faults: NetworkFaults) {
        self.faults = faults;
        self.cut.clear();
        self.slow_us.clear();
    }

    fn delay_us(&mut self, from: Place, to: Place) -> u64 {
        let faults = self.faults;
        let most = if self.prng.happens(faults.straggler) {
            faults.straggler_us_max
        } else {
            faults.delay_us_max
        };
        let extra = self.slow_us.get(&(from, to)).copied().unwrap_or(0);
        self.prng.between(faults.delay_us_min, most) + extra
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::profile::Profile;

    #[test]
    fn the_end_of_one_cut_leaves_another_of_the_same_pair() {
        let (here, there) = (Place::Node(0), Place::Client(1));
        let mut network = Network::new(Profile::none().network, Prng::new(1));
        network.cut(here, there);
        network.cut(here, there);
        network.end_cut(here, there);
        assert_eq!(network.carry(here, there), [None, None]);
        assert!(network.carry(there, here)[0].is_some(), "the way back works");
        network.end_cut(here, there);
        network.end_cut(here, there);
        assert!(!network.is_cut(here, there));
    }
}
