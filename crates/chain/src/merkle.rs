//! Dense binary Merkle trees.
//!
//! A leaf never changes its index. A level with an odd number of nodes is completed by the empty
//! hash.
//!
//! The root alone does not determine the number of leaves, so every commitment also contains the
//! count ([`TreeCommitment`]). Leaves and inner nodes are hashed in different [`Domain`]s, so a
//! leaf cannot be presented as an inner node, or the other way round.

mod level;
mod range;

use std::sync::LazyLock;

use prefetch_index::prefetch_index;
use serde::{Deserialize, Serialize};
use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_list, encode_list};
use tributary_types::{Domain, Hash, canonical};

use self::level::Level;
pub use self::range::RangePath;

/// Most levels of a path: trees of up to 2^32 leaves.
pub const PATH_LENGTH_MAX: usize = 32;

/// A leaf is prefetched this many leaves before it is changed.
const LEAVES_AHEAD: usize = 16;

static EMPTY: LazyLock<Hash> = LazyLock::new(|| Domain::Empty.hash(&[]));

fn parent(left: &Hash, right: &Hash) -> Hash {
    Domain::Node.hash(Hash::bytes_of(&[*left, *right]))
}

/// Root and number of leaves of a tree.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TreeCommitment {
    /// The empty hash if there are no leaves.
    pub root: Hash,
    /// Number of leaves.
    pub count: u64,
}
canonical!(TreeCommitment { root: Hash, count: u64 });

impl TreeCommitment {
    /// Computes the commitment of a tree with these leaves, without storing the tree.
    #[must_use]
    pub fn of(leaves: Vec<Hash>) -> Self {
        let count = leaves.len() as u64;
        let (mut nodes, mut above) = (leaves, Vec::new());
        while nodes.len() > 1 {
            if nodes.len() % 2 == 1 {
                nodes.push(*EMPTY);
            }
            above.reserve(nodes.len() / 2);
            Domain::Node.hash_blocks(1, Hash::bytes_of(&nodes), |hash| above.push(hash));
            nodes.clear();
            std::mem::swap(&mut nodes, &mut above);
        }
        Self { root: nodes.pop().unwrap_or(*EMPTY), count }
    }
}

/// The siblings from a leaf up to the root.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MerklePath {
    /// Index of the leaf.
    pub index: u64,
    /// Lowest level first.
    pub siblings: Vec<Hash>,
}

impl Encode for MerklePath {
    fn encode(&self, out: &mut Vec<u8>) {
        self.index.encode(out);
        encode_list(&self.siblings, out);
    }
}

impl Decode for MerklePath {
    const BYTES_MIN: usize = 12;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            index: u64::decode(reader)?,
            siblings: decode_list(reader, "merkle siblings", PATH_LENGTH_MAX)?,
        })
    }
}

impl MerklePath {
    /// Whether `leaf` is at this path's index in the committed tree. The path must have exactly the
    /// tree's depth.
    #[must_use]
    pub fn proves(&self, leaf: &Hash, tree: &TreeCommitment) -> bool {
        if self.index >= tree.count || self.siblings.len() != depth(tree.count) {
            return false;
        }
        let mut index = self.index;
        let mut hash = *leaf;
        for sibling in &self.siblings {
            hash = if index & 1 == 0 { parent(&hash, sibling) } else { parent(sibling, &hash) };
            index >>= 1;
        }
        hash == tree.root
    }
}

/// Number of levels above the leaves in a tree of `count` leaves.
fn depth(count: u64) -> usize {
    if count <= 1 { 0 } else { (u64::BITS - (count - 1).leading_zeros()) as usize }
}

/// A tree in memory, stored by level and updated in place.
///
/// [`DenseTree::set`] and [`DenseTree::push`] change only leaves. [`DenseTree::commit`] then
/// updates all inner nodes in one pass.
#[derive(Debug, Clone, Default)]
pub struct DenseTree {
    /// `levels[0]` contains the leaves. Each further level has half as many nodes.
    levels: Vec<Level>,
    /// Indices of the leaves written since the last commit, unsorted and with duplicates.
    touched: Vec<u32>,
}

impl DenseTree {
    /// A committed tree with these leaves.
    #[must_use]
    pub fn from_leaves(leaves: Vec<Hash>) -> Self {
        let mut levels = vec![Level::of(&leaves)];
        while levels[levels.len() - 1].len() > 1 {
            let below = levels[levels.len() - 1].pairs().iter();
            levels.push(Level::of(&Domain::Node.hash_many(below)));
        }
        Self { levels, touched: Vec::new() }
    }

    /// The number of leaves.
    #[must_use]
    pub fn len(&self) -> usize {
        self.levels.first().map_or(0, Level::len)
    }

    /// Whether there are no leaves.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Appends a leaf.
    ///
    /// # Panics
    /// If there are 2^32 leaves already. The tables that use a tree have lower limits.
    pub fn push(&mut self, leaf: Hash) {
        if self.levels.is_empty() {
            self.levels.push(Level::default());
        }
        let index = u32::try_from(self.len()).expect("tables are bounded below 2^32");
        self.levels[0].push(&leaf);
        self.touched.push(index);
    }

    /// Replaces a leaf.
    ///
    /// # Panics
    /// If there is no leaf `index`.
    pub fn set(&mut self, index: u32, leaf: Hash) {
        assert!((index as usize) < self.len(), "the tree has no leaf {index}");
        self.levels[0].nodes_mut()[index as usize] = *leaf.as_bytes();
        self.touched.push(index);
    }

    /// Replaces the leaf at each of the `indices` by the one of `leaves` at the same position.
    ///
    /// # Panics
    /// If one of the indices has no leaf.
    pub fn set_each(&mut self, indices: &[u32], leaves: &[Hash]) {
        let nodes = self.levels.first_mut().map(Level::nodes_mut).unwrap_or_default();
        for ((place, index), leaf) in indices.iter().enumerate().zip(leaves) {
            if let Some(next) = indices.get(place + LEAVES_AHEAD) {
                prefetch_index(&*nodes, *next as usize);
            }
            nodes[*index as usize] = *leaf.as_bytes();
        }
        self.touched.extend_from_slice(&indices[..indices.len().min(leaves.len())]);
    }

    /// Recomputes each node above the changed leaves once.
    pub fn commit(&mut self) -> TreeCommitment {
        let mut touched = std::mem::take(&mut self.touched);
        touched.sort_unstable();
        touched.dedup();
        let mut level = 0;
        while !self.levels.is_empty() && self.levels[level].len() > 1 {
            if self.levels.len() == level + 1 {
                self.levels.push(Level::default());
            }
            let (lower, upper) = self.levels.split_at_mut(level + 1);
            let (below, above) = (&lower[level], &mut upper[0]);
            while above.len() < below.pairs().len() {
                above.push(&EMPTY);
            }
            for index in &mut touched {
                *index >>= 1;
            }
            touched.dedup();
            above.rehash(&touched, below);
            level += 1;
        }
        touched.clear();
        self.touched = touched;
        self.commitment()
    }

    /// The root and count after the last commit.
    #[must_use]
    pub fn commitment(&self) -> TreeCommitment {
        debug_assert!(self.touched.is_empty(), "commit before reading the root");
        let root = self.levels.last().and_then(|level| level.get(0));
        TreeCommitment { root: root.unwrap_or(*EMPTY), count: self.len() as u64 }
    }

    /// The path of leaf `index` after the last commit, or `None` if there is no such leaf.
    #[must_use]
    pub fn path(&self, index: u32) -> Option<MerklePath> {
        if index as usize >= self.len() {
            return None;
        }
        let mut position = index as usize;
        let mut siblings = Vec::with_capacity(self.levels.len());
        for level in self.levels.iter().take(self.levels.len() - 1) {
            siblings.push(level.get(position ^ 1).unwrap_or(*EMPTY));
            position >>= 1;
        }
        Some(MerklePath { index: u64::from(index), siblings })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn leaf(number: u32) -> Hash {
        Domain::Account.hash(&number.to_le_bytes())
    }

    #[test]
    fn incremental_and_whole_trees_agree_at_every_size() {
        let mut tree = DenseTree::default();
        for count in 1..=70_u32 {
            tree.push(leaf(count - 1));
            tree.set(count / 2, leaf(1_000 + count));
            let commitment = tree.commit();
            let leaves: Vec<_> =
                (0..tree.len()).filter_map(|index| tree.levels[0].get(index)).collect();
            let mut whole = DenseTree::from_leaves(leaves.clone());
            assert_eq!(commitment, whole.commitment(), "{count} leaves");
            assert_eq!(commitment, TreeCommitment::of(leaves.clone()), "{count} leaves");
            let changed: Vec<u32> = (0..count).step_by(3).collect();
            let leaf_of = |index: &u32| leaf(2_000 + index);
            whole.set_each(&changed, &changed.iter().map(leaf_of).collect::<Vec<_>>());
            let mut expected = leaves.clone();
            changed.iter().for_each(|index| expected[*index as usize] = leaf_of(index));
            assert_eq!(whole.commit(), TreeCommitment::of(expected), "{count} leaves");
            for index in 0..count {
                let path = tree.path(index).unwrap();
                assert!(path.proves(&leaves[index as usize], &commitment));
            }
        }
    }

    #[test]
    fn a_path_proves_only_its_own_leaf_and_index() {
        let tree = DenseTree::from_leaves((0..11).map(leaf).collect());
        let commitment = tree.commitment();
        let path = tree.path(10).unwrap();
        assert!(path.proves(&leaf(10), &commitment));
        assert!(!path.proves(&leaf(9), &commitment));
        for wrong_index in 0..16 {
            let moved = MerklePath { index: wrong_index, ..path.clone() };
            assert_eq!(moved.proves(&leaf(10), &commitment), wrong_index == 10);
        }
        let mut short = path.clone();
        short.siblings.pop();
        assert!(!short.proves(&leaf(10), &commitment));
        let miscounted = TreeCommitment { count: 17, ..commitment };
        assert!(!path.proves(&leaf(10), &miscounted));
    }

    #[test]
    fn trees_of_different_sizes_have_different_commitments() {
        let three = DenseTree::from_leaves((0..3).map(leaf).collect()).commitment();
        let mut padded: Vec<_> = (0..3).map(leaf).collect();
        padded.push(*EMPTY);
        assert_ne!(three, DenseTree::from_leaves(padded).commitment());
        assert_eq!(TreeCommitment::of(Vec::new()), TreeCommitment { root: *EMPTY, count: 0 });
        assert_eq!(DenseTree::default().commit(), TreeCommitment { root: *EMPTY, count: 0 });
    }
}
