//! Hashes many Merkle leaves together.
//!
//! A leaf is the hash of its bytes, padded with zeros to whole blocks of the hash function. Leaves
//! of equal size are collected and hashed in parallel. The few leaves that are larger than a chunk
//! of the hash function are hashed alone.

use std::vec::Drain;

use tributary_types::hash::CHUNK_BLOCKS;
use tributary_types::{Domain, Hash};

/// The size of a BLAKE3 block.
const BLOCK_BYTES: usize = 64;
/// This many leaves of one size are hashed together.
const GATHERED_MAX: usize = 64;
/// Room for a typical leaf and its padding, so that the buffer does not grow field by field.
const FIRST_LEAF_BYTES: usize = 8 * BLOCK_BYTES;

/// Collects leaves in order and hashes them in groups. The memory can be reused: see
/// [`Leaves::drain`].
pub(crate) struct Leaves {
    domain: Domain,
    /// Number of leaves so far.
    count: usize,
    /// The hashes so far, each at the index of its leaf. The last ones may be missing.
    hashes: Vec<Hash>,
    /// By size: leaves of one block, of two, and so on.
    groups: [Group; CHUNK_BLOCKS],
    /// The group of the previous leaf. The next leaf is encoded directly into it, because
    /// consecutive leaves mostly have the same size.
    current: usize,
}

/// Leaves of one size that are not hashed yet: their concatenated bytes, and their indices.
#[derive(Default)]
struct Group {
    inputs: Vec<u8>,
    places: Vec<usize>,
}

impl Leaves {
    /// `count` is the expected number of leaves.
    pub(crate) fn new(domain: Domain, count: usize) -> Self {
        let hashes = Vec::with_capacity(count);
        let mut groups: [Group; CHUNK_BLOCKS] = Default::default();
        if count > 0 {
            groups[0].inputs.reserve(FIRST_LEAF_BYTES);
        }
        Self { domain, count: 0, hashes, groups, current: 0 }
    }

    /// Adds the leaf of the bytes that `encode` appends.
    #[inline]
    pub(crate) fn push(&mut self, encode: impl FnOnce(&mut Vec<u8>)) {
        let inputs = &mut self.groups[self.current].inputs;
        let start = inputs.len();
        encode(inputs);
        pad(inputs);
        if inputs.len() == start + (self.current + 1) * BLOCK_BYTES {
            self.record_leaf();
        } else {
            let (group, mut inputs) = (self.current, std::mem::take(inputs));
            self.push_other_size(&inputs[start..]);
            inputs.truncate(start);
            self.groups[group].inputs = inputs;
        }
    }

    /// Adds a leaf that has another size than the previous one.
    fn push_other_size(&mut self, leaf: &[u8]) {
        match (leaf.len() / BLOCK_BYTES).checked_sub(1) {
            Some(size) if size < CHUNK_BLOCKS => {
                self.groups[size].inputs.extend_from_slice(leaf);
                self.current = size;
                self.record_leaf();
            }
            _ => {
                let hash = self.domain.hash(leaf);
                put(&mut self.hashes, self.count, hash);
                self.count += 1;
            }
        }
    }

    /// Records a leaf that was appended to the current group.
    fn record_leaf(&mut self) {
        let group = &mut self.groups[self.current];
        if group.places.is_empty() {
            let expected = self.hashes.capacity().min(GATHERED_MAX);
            group.places.reserve(expected);
            group.inputs.reserve(expected * (self.current + 1) * BLOCK_BYTES);
        }
        group.places.push(self.count);
        self.count += 1;
        if group.places.len() == GATHERED_MAX {
            group.flush(self.current + 1, self.domain, &mut self.hashes);
        }
    }

    /// The hashes of all leaves, in the order in which they were added.
    pub(crate) fn finish(mut self) -> Vec<Hash> {
        self.flush();
        self.hashes
    }

    /// As [`Leaves::finish`]. Afterwards there are no leaves, and more can be added.
    pub(crate) fn drain(&mut self) -> Drain<'_, Hash> {
        self.flush();
        self.count = 0;
        self.hashes.drain(..)
    }

    fn flush(&mut self) {
        for (blocks, group) in (1..).zip(&mut self.groups) {
            if !group.places.is_empty() {
                group.flush(blocks, self.domain, &mut self.hashes);
            }
        }
    }
}

/// Writes a hash at its index. This is mostly the end of the list.
#[inline]
fn put(hashes: &mut Vec<Hash>, place: usize, hash: Hash) {
    if place == hashes.len() {
        hashes.push(hash);
        return;
    }
    if place > hashes.len() {
        hashes.resize(place + 1, Hash::ZERO);
    }
    hashes[place] = hash;
}

/// The hash of a single leaf.
pub(crate) fn leaf(domain: Domain, mut bytes: Vec<u8>) -> Hash {
    pad(&mut bytes);
    domain.hash(&bytes)
}

#[inline]
fn pad(bytes: &mut Vec<u8>) {
    let whole = bytes.len().next_multiple_of(BLOCK_BYTES);
    // A copy of a fixed size is faster.
    bytes.extend_from_slice(&[0; BLOCK_BYTES]);
    bytes.truncate(whole);
}

impl Group {
    /// Hashes the leaves of the group, which have `blocks` blocks each.
    fn flush(&mut self, blocks: usize, domain: Domain, hashes: &mut Vec<Hash>) {
        let mut places = self.places.iter();
        domain.hash_blocks(blocks, &self.inputs, |hash| {
            if let Some(place) = places.next() {
                put(hashes, *place, hash);
            }
        });
        self.places.clear();
        self.inputs.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leaves_are_the_same_alone_and_in_groups() {
        let sizes = (0..1_200_usize).map(|number| number * 37 % 1_200);
        let inputs: Vec<Vec<u8>> = sizes.map(|size| vec![size.to_le_bytes()[0]; size]).collect();
        let mut leaves = Leaves::new(Domain::Account, inputs.len());
        for input in &inputs {
            leaves.push(|out| out.extend_from_slice(input));
        }
        let alone: Vec<_> = inputs.into_iter().map(|input| leaf(Domain::Account, input)).collect();
        assert_eq!(leaves.drain().collect::<Vec<_>>(), alone);
        leaves.push(|out| out.push(7));
        assert_eq!(leaves.finish(), [leaf(Domain::Account, vec![7])]);
    }
}
