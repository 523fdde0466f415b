//! Proves consecutive leaves together. The verifier has the leaves, so it needs only the nodes to
//! their left and right: at most two on each level.

use std::ops::Range;

use serde::{Deserialize, Serialize};
use tributary_types::{Domain, Hash};

use super::{DenseTree, EMPTY, TreeCommitment, depth};

/// The nodes beside a range of leaves, up to the root.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangePath {
    /// Number of leaves of the whole tree.
    pub count: u64,
    /// Lowest level first, and left before right.
    pub siblings: Vec<Hash>,
}

impl RangePath {
    /// The tree that has these leaves from index `first` on. `None` if the path does not fit the range.
    #[must_use]
    pub fn tree(&self, mut first: u64, leaves: Vec<Hash>) -> Option<TreeCommitment> {
        if leaves.is_empty() || first.checked_add(leaves.len() as u64)? > self.count {
            return None;
        }
        let (mut nodes, mut above) = (leaves, Vec::new());
        let mut siblings = self.siblings.iter().copied();
        for _ in 0..depth(self.count) {
            if first % 2 == 1 {
                nodes.insert(0, siblings.next()?);
            }
            if nodes.len() % 2 == 1 {
                nodes.push(siblings.next()?);
            }
            above.reserve(nodes.len() / 2);
            Domain::Node.hash_blocks(1, Hash::bytes_of(&nodes), |hash| above.push(hash));
            nodes.clear();
            std::mem::swap(&mut nodes, &mut above);
            first /= 2;
        }
        let root = nodes.pop().filter(|_| siblings.next().is_none())?;
        Some(TreeCommitment { root, count: self.count })
    }
}

impl DenseTree {
    /// The path of these leaves after the last commit. `None` if the range is empty or too long.
    #[must_use]
    pub fn range_path(&self, Range { mut start, mut end }: Range<usize>) -> Option<RangePath> {
        if start >= end || end > self.len() {
            return None;
        }
        let mut siblings = Vec::new();
        for level in &self.levels[..self.levels.len() - 1] {
            if start % 2 == 1 {
                siblings.push(level.get(start - 1)?);
            }
            if end % 2 == 1 {
                siblings.push(level.get(end).unwrap_or(*EMPTY));
            }
            (start, end) = (start / 2, end.div_ceil(2));
        }
        Some(RangePath { count: self.len() as u64, siblings })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_proves_exactly_its_range() {
        for count in 1..=18_usize {
            let all: Vec<_> =
                (0..count).map(|it| Domain::Account.hash(&it.to_le_bytes())).collect();
            let tree = DenseTree::from_leaves(all.clone());
            let holds = |path: &RangePath, first: usize, leaves: &[Hash]| {
                path.tree(first as u64, leaves.to_vec()) == Some(tree.commitment())
            };
            for (start, end) in (1..=count).flat_map(|end| (0..end).map(move |it| (it, end))) {
                let (path, leaves) = (tree.range_path(start..end).unwrap(), &all[start..end]);
                for first in (0..40).chain([usize::MAX]) {
                    assert_eq!(holds(&path, first, leaves), first == start);
                }
                assert!(!holds(&path, start, &[&[Hash::ZERO], &leaves[1..]].concat()));
                assert!(!holds(&path, start, &[]));
                assert!(!holds(&RangePath { count: u64::MAX, ..path.clone() }, start, leaves));
                let siblings = [&path.siblings[..], &[Hash::ZERO]].concat();
                assert!(!holds(&RangePath { siblings, ..path }, start, leaves));
            }
            assert_eq!((tree.range_path(0..0), tree.range_path(0..count + 1)), (None, None));
        }
    }
}
