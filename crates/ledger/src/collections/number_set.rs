//! A set of row or page numbers that is filled and emptied repeatedly: the rows that a block
//! changed, the pages that a checkpoint must write.

use prefetch_index::prefetch_index;

/// A set of numbers with two levels of bits: one for each number, and one for each non-empty word
/// of these. So a few numbers among many are found without reading all words.
#[derive(Debug, Clone, Default)]
pub(crate) struct NumberSet {
    bits: Vec<u64>,
    /// One bit for each word of `bits`.
    words: Vec<u64>,
    len: usize,
}

impl NumberSet {
    #[inline]
    pub(crate) fn mark(&mut self, number: u32) {
        let word = number as usize / 64;
        if word >= self.bits.len() {
            self.grow_to(word);
        }
        // Without a branch: the word may be far away in memory, and the processor would wait for
        // it.
        let bits = &mut self.bits[word];
        self.len += usize::from(*bits >> (number % 64) & 1 == 0);
        *bits |= 1 << (number % 64);
        self.words[word / 64] |= 1 << (word % 64);
    }

    #[cold]
    #[inline(never)]
    fn grow_to(&mut self, word: usize) {
        self.bits.resize(word + 1, 0);
        self.words.resize(word / 64 + 1, 0);
    }

    pub(crate) fn unmark(&mut self, number: u32) {
        if self.contains(number) {
            let word = number as usize / 64;
            self.bits[word] &= !(1 << (number % 64));
            self.words[word / 64] &= !(u64::from(self.bits[word] == 0) << (word % 64));
            self.len -= 1;
        }
    }

    /// Returns the lowest number. The search starts at `from`, so the set must have no lower one.
    pub(crate) fn lowest(&self, from: u32) -> Option<u32> {
        if self.len == 0 {
            return None;
        }
        let at = (from / 64 / 64..).find(|at| self.words[*at as usize] != 0)?;
        let word = at * 64 + self.words[at as usize].trailing_zeros();
        Some(word * 64 + self.bits[word as usize].trailing_zeros())
    }

    pub(crate) fn contains(&self, number: u32) -> bool {
        self.bits.get(number as usize / 64).is_some_and(|bits| bits >> (number % 64) & 1 == 1)
    }

    /// The numbers, ascending.
    pub(crate) fn iter(&self) -> impl Iterator<Item = u32> {
        let words = (0..).step_by(64).zip(&self.words);
        let words = words.flat_map(|(first, words)| ones(*words).map(move |word| first + word));
        words.flat_map(|word| ones(self.bits[word as usize]).map(move |bit| word * 64 + bit))
    }

    /// Prefetches the word that `mark` changes for this number.
    pub(crate) fn prefetch(&self, number: u32) {
        prefetch_index(&self.bits, number as usize / 64);
    }

    pub(crate) const fn len(&self) -> usize {
        self.len
    }

    /// Empties the set. Returns its numbers, ascending.
    pub(crate) fn take_sorted(&mut self) -> Vec<u32> {
        let mut list = Vec::with_capacity(std::mem::take(&mut self.len));
        for (first, words) in (0..).step_by(64).zip(&mut self.words) {
            for word in ones(std::mem::take(words)) {
                let word = first + word;
                let bits = std::mem::take(&mut self.bits[word as usize]);
                list.extend(ones(bits).map(|bit| word * 64 + bit));
            }
        }
        list
    }
}

/// The positions of the set bits, ascending.
fn ones(mut bits: u64) -> impl Iterator<Item = u32> {
    std::iter::from_fn(move || {
        let place = (bits != 0).then_some(bits.trailing_zeros());
        bits &= bits.wrapping_sub(1);
        place
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_and_many_numbers_are_returned_once_and_ascending() {
        let mut number_set = NumberSet::default();
        for count in [0, 1, 3, 40, 1_000, 5, 0, 20_000] {
            let numbers = (0..count).map(|number: u32| number.wrapping_mul(48_271) % 30_011);
            let expected: std::collections::BTreeSet<u32> = numbers.clone().collect();
            for number in numbers.clone().chain(numbers) {
                number_set.mark(number);
            }
            assert!(number_set.iter().eq(expected.iter().copied()), "{count}");
            assert_eq!(number_set.take_sorted(), Vec::from_iter(expected), "{count}");
        }
    }
}
