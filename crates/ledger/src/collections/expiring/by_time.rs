//! The order in which the entries of a table expire: by time, and then by row number.
//!
//! It is a tournament tree over the rows: each node has the earliest entry below it. Most changes of a
//! row read one node and change none. A node may also be stale: it has an even earlier entry, which
//! has left its row. It is refreshed when that entry would be due.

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

#[derive(Debug, Clone, Default)]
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

    /// Recalculates the nodes that name this row.
    pub(super) fn refresh(&mut self, number: u32, rows: &[Option<impl Entry>]) {
        let mut at = number as usize;
        for level in 0..self.levels.len() {
            at /= CHILDREN;
            if self.levels[level][at].1 != number {
                return;
            }
            self.levels[level][at] = self.children(level, at, rows).fold(FREE, Ord::min);
        }
    }

    /// The row of the earliest entry.
    pub(super) fn first(&self, rows: &[Option<impl Entry>]) -> Option<usize> {
        match self.root() {
            FREE => None,
            rank if is_present(rank, rows) => Some(rank.1 as usize),
            _ => self.due(FREE.0, rows).next(),
        }
    }

    /// The row of the earliest entry, if its time is `through` or earlier.
    pub(super) fn next_due(&mut self, through: TimeMs, rows: &[Option<impl Entry>]) -> Option<u32> {
        while self.root() < (through, u32::MAX) {
            let rank = self.root();
            if is_present(rank, rows) {
                return Some(rank.1);
            }
            self.refresh(rank.1, rows);
        }
        None
    }

    /// Whether it differs from a tree that was built from the rows only in stale nodes.
    pub(super) fn is_consistent(&self, rebuilt: &Self, rows: &[Option<impl Entry>]) -> bool {
        let holds = |level: usize, at: usize, node: Rank| {
            let earliest = self.children(level, at, rows).fold(FREE, Ord::min);
            node == earliest || level == 0 && node < earliest && node.1 as usize / CHILDREN == at
        };
        self.levels.iter().map(Vec::len).eq(rebuilt.levels.iter().map(Vec::len))
            && self.levels.iter().enumerate().all(|(level, nodes)| {
                nodes.iter().enumerate().all(|(at, node)| holds(level, at, *node))
            })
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

fn is_present((time, number): Rank, rows: &[Option<impl Entry>]) -> bool {
    rows[number as usize].as_ref().is_some_and(|entry| entry.time() == time)
}
