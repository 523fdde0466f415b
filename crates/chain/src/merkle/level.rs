//! The nodes of one level of a tree, in pairs of siblings.
//!
//! A pair fills one cache line, and its bytes are the input of the parent's hash. The level aligns
//! them itself, within plain bytes. The allocator grows those by remapping their pages, but it would
//! copy a vector of an aligned type: that takes a large part of a second for millions of leaves.

use prefetch_index::prefetch_index;
use tributary_types::{Domain, Hash};

use super::EMPTY;

const NODE_BYTES: usize = 32;
const PAIR_BYTES: usize = 2 * NODE_BYTES;
/// Number of nodes that are hashed together. Meanwhile the next ones are prefetched.
const CHUNK_NODES: usize = 64;

#[derive(Debug, Clone, Default)]
pub(super) struct Level {
    /// Whole pairs from `start` on. If there is no right sibling, the empty hash takes its place.
    bytes: Vec<u8>,
    start: usize,
    len: usize,
}

impl Level {
    pub(super) fn of(nodes: &[Hash]) -> Self {
        let mut level = Self { len: nodes.len(), ..Self::default() };
        level.reserve(nodes.len().div_ceil(2));
        level.bytes.extend_from_slice(Hash::bytes_of(nodes));
        if nodes.len() % 2 == 1 {
            level.bytes.extend_from_slice(EMPTY.as_bytes());
        }
        level
    }

    /// The number of nodes.
    pub(super) const fn len(&self) -> usize {
        self.len
    }

    pub(super) fn pairs(&self) -> &[[u8; PAIR_BYTES]] {
        self.bytes[self.start..].as_chunks().0
    }

    pub(super) fn get(&self, index: usize) -> Option<Hash> {
        let nodes = self.bytes[self.start..].as_chunks().0;
        (index < self.len).then(|| Hash::from_bytes(nodes[index]))
    }

    pub(super) fn nodes_mut(&mut self) -> &mut [[u8; NODE_BYTES]] {
        &mut self.bytes[self.start..].as_chunks_mut().0[..self.len]
    }

    pub(super) fn push(&mut self, node: &Hash) {
        let index = self.len;
        if index.is_multiple_of(2) {
            if self.bytes.capacity() - self.bytes.len() < PAIR_BYTES {
                self.reserve(1);
            }
            self.bytes.extend_from_slice([*EMPTY.as_bytes(); 2].as_flattened());
        }
        self.len += 1;
        self.nodes_mut()[index] = *node.as_bytes();
    }

    /// Sets these nodes to the hashes of the pairs below them. `indices` must be ascending.
    pub(super) fn rehash(&mut self, indices: &[u32], below: &Self) {
        let (nodes, below) = (self.nodes_mut(), below.pairs());
        let mut chunks = indices.chunks(CHUNK_NODES).peekable();
        while let Some(chunk) = chunks.next() {
            for index in chunks.peek().copied().unwrap_or_default() {
                prefetch_index(&*nodes, *index as usize);
            }
            let pairs = chunk.iter().map(|index| &below[*index as usize]);
            let mut indices = chunk.iter();
            Domain::Node.hash_each(pairs, |hash| {
                if let Some(index) = indices.next() {
                    nodes[*index as usize] = *hash.as_bytes();
                }
            });
        }
    }

    /// Makes room for more pairs, and aligns all of them again. Remapped pages keep their alignment,
    /// so only a small level is moved.
    fn reserve(&mut self, pairs: usize) {
        let used = self.start..self.bytes.len();
        self.bytes.reserve((pairs + 1) * PAIR_BYTES);
        let start = self.bytes.as_ptr().addr().wrapping_neg() % PAIR_BYTES;
        if start != self.start {
            let end = start + used.len();
            self.bytes.resize(end.max(used.end), 0);
            self.bytes.copy_within(used, start);
            self.bytes.truncate(end);
            self.start = start;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_growing_level_keeps_its_nodes_and_their_alignment() {
        let node = |index: usize| Domain::Account.hash(&index.to_le_bytes());
        let mut level = Level::of(&[node(0)]);
        for index in 1..5_000 {
            level.push(&node(index));
            assert_eq!(level.pairs().as_ptr().addr() % PAIR_BYTES, 0, "{index}");
        }
        assert!((0..5_000).all(|index| level.get(index) == Some(node(index))));
        assert_eq!((level.get(5_000), level.pairs().len()), (None, 2_500));
    }
}
