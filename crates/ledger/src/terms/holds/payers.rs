//! The held money of each payer, derived from the holds and the reserved fees.
//!
//! A bitmap marks the rows of accounts with held money. Each of its words has a list of sums, one for
//! each set bit, so counting bits finds a sum without a search.

use tributary_types::Amount;

#[derive(Debug, Clone, Default)]
pub(crate) struct Payers {
    /// Payments of payers without held money read only this.
    bits: Vec<u64>,
    /// Only sums above zero.
    sums: Vec<Vec<u128>>,
}

impl Payers {
    #[inline]
    pub(super) fn has_holds(&self, payer: u32) -> bool {
        self.bits.get(payer as usize / 64).is_some_and(|word| word >> (payer % 64) & 1 == 1)
    }

    pub(super) fn held(&self, payer: u32) -> u128 {
        if self.has_holds(payer) { self.sums[payer as usize / 64][self.place(payer)] } else { 0 }
    }

    pub(super) fn set_held(&mut self, payer: u32, held: u128) {
        let (word, bit) = (payer as usize / 64, 1 << (payer % 64));
        if self.bits.len() <= word {
            self.bits.resize(word + 1, 0);
            self.sums.resize_with(word + 1, Vec::new);
        }
        let place = self.place(payer);
        match (self.has_holds(payer), held) {
            (false, 0) => {}
            (false, _) => {
                self.sums[word].insert(place, held);
                self.bits[word] |= bit;
            }
            (true, 0) => {
                self.sums[word].remove(place);
                self.bits[word] &= !bit;
            }
            (true, _) => self.sums[word][place] = held,
        }
    }

    pub(super) fn add(&mut self, payer: u32, amount: Amount) {
        self.set_held(payer, self.held(payer) + amount.get());
    }

    /// The sums above zero, by ascending payer.
    pub(super) fn sums(&self) -> impl Iterator<Item = (u32, u128)> {
        let payers = (0..).take(self.bits.len() * 64).filter(|payer| self.has_holds(*payer));
        payers.map(|payer| (payer, self.held(payer)))
    }

    fn place(&self, payer: u32) -> usize {
        (self.bits[payer as usize / 64] & ((1 << (payer % 64)) - 1)).count_ones() as usize
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn the_sums_are_those_of_a_map() {
        let (mut payers, mut map) = (Payers::default(), BTreeMap::new());
        for step in 0..2_000_u32 {
            let (payer, held) = (step * 37 % 200, u128::from(step % 7 % 3 * step));
            payers.set_held(payer, held);
            map.insert(payer, held);
            map.retain(|_, it| *it > 0);
            assert_eq!(payers.held(payer), held);
            assert!(payers.sums().eq(map.clone()));
        }
        assert_eq!(payers.held(u32::MAX), 0);
    }
}
