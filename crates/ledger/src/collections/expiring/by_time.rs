//! The order in which the entries of a table expire: by time, and then by row number.
//!
//! It is a tournament tree over the rows: each node has the earliest entry below it. Most changes of a
//! row read one node and change none.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use prefetch_index::prefetch_index;
use tributary_types::TimeMs;

use super::Entry;

const CHILDREN: usize = 8;

/// The time and the row number of an entry.
type Rank = (TimeMs, u32);
/// The rank of a free row. It is after that of every entry.
const FREE: Rank = (TimeMs::new(u64::MAX), u32::MAX);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct ByTime {
    /// The children of the first level are the rows. The last level has one node.
    levels: Vec<Vec<Rank>>,
}

impl ByTime {
    /// Adds the nodes for a new, free row at the end of the table.
    pub(super) fn push_row(&mut self, number: u32) {
        let (mut at, root) = (number as usize, self.root());
        for level in &mut self.levels {
            at /= CHILDREN;
            if at < level.len() {
                return;
            }
            level.push(FREE);
        }
        self.levels.push(vec![root]);
    }

    pub(super) fn insert(&mut self, rank: Rank) {
        let mut at = rank.1 as usize;
        for level in &mut self.levels {
            at /= CHILDREN;
            if level[at] < rank {
                return;
            }
            level[at] = rank;
        }
    }

    /// Prefetches the lowest node above a row.
    pub(super) fn prefetch(&self, number: u32) {
        if let Some(level) = self.levels.first() {
            prefetch_index(level.as_slice(), number as usize / CHILDREN);
        }
    }

    /// The row must be free already.
    pub(super) fn remove(&mut self, number: u32, rows: &[Option<impl Entry>]) {
        let mut at = number as usize;
        for level in 0..self.levels.len() {
            at /= CHILDREN;
            if self.levels[level][at].1 != number {
                return;
            }
            self.levels[level][at] = self.children(level, at, rows).fold(FREE, Ord::min);
        }
    }

    pub(super) fn first(&self) -> Option<Rank> {
        Some(self.root()).filter(|rank| *rank != FREE)
    }

    /// The row numbers of the entries whose time is `through` or earlier, in order.
    pub(super) fn due(
        &self,
        through: TimeMs,
        rows: &[Option<impl Entry>],
    ) -> impl Iterator<Item = usize> {
        let mut nodes = BinaryHeap::from([Reverse((self.root(), self.levels.len(), 0))]);
        std::iter::from_fn(move || {
            loop {
                let Reverse((_, height, at)) =
                    nodes.pop().filter(|Reverse((rank, ..))| *rank < (through, u32::MAX))?;
                let Some(level) = height.checked_sub(1) else { return Some(at) };
                let children = self.children(level, at, rows).zip(at * CHILDREN..);
                nodes.extend(children.map(|(rank, at)| Reverse((rank, level, at))));
            }
        })
    }

    fn root(&self) -> Rank {
        self.levels.last().map_or(FREE, |level| level[0])
    }

    fn children(
        &self,
        level: usize,
        at: usize,
        rows: &[Option<impl Entry>],
    ) -> impl Iterator<Item = Rank> {
        let rank = move |at: usize| match level.checked_sub(1) {
            Some(below) => self.levels[below].get(at).copied(),
            None => Some((rows.get(at)?.as_ref()?.time(), u32::try_from(at).ok()?)),
        };
        (at * CHILDREN..(at + 1) * CHILDREN).map(move |at| rank(at).unwrap_or(FREE))
    }
}
