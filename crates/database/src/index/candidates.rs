//! Finds the numbers of the entries that may match a filter. The numbers of a term lie together, so
//! hundreds of them cost less than a few scattered entries.

use std::ops::Range;

use futures_util::future::try_join_all;

use super::{Filter, SEGMENT_BITS, first_term, one_of};
use crate::sql::{Sql, sql};
use crate::{Database, Result};

/// It is cheaper to read this many entries than to search the segments for a further term.
const FEW_CANDIDATES: usize = 64;

pub(super) struct Candidates {
    /// Ascending.
    pub(super) numbers: Vec<i64>,
    /// No match from this number on is missing.
    pub(super) searched: i64,
}

impl Database {
    /// Reads the newest `count` numbers of each term. `range` must not be empty.
    pub(super) async fn candidates(
        &self,
        filter: &Filter,
        range: &Range<i64>,
        count: usize,
    ) -> Result<Candidates> {
        let mut conditions = filter.conditions().into_iter();
        let first = conditions.next().unwrap_or_else(|| vec![None]);
        let mut found = self.with_any_of(&first, range, count).await?;
        for hashes in conditions {
            if found.numbers.len() <= FEW_CANDIDATES {
                break;
            }
            found = found.intersection(self.with_any_of(&hashes, range, count).await?);
        }
        Ok(found)
    }

    pub(super) async fn with_any_of(
        &self,
        hashes: &[Option<i64>],
        range: &Range<i64>,
        count: usize,
    ) -> Result<Candidates> {
        let mut reads = Vec::new();
        for hash in hashes {
            reads.push(self.rows(newest_numbers(*hash, range, count)));
        }
        let (mut numbers, mut searched) = (Vec::new(), range.start);
        for rows in try_join_all(reads).await? {
            if let Some(last) = rows.last().filter(|_| rows.len() == count) {
                searched = searched.max(last.get(0)?);
            }
            for row in rows {
                numbers.push(row.get::<i64>(0)?);
            }
        }
        numbers.retain(|number| *number >= searched);
        numbers.sort_unstable();
        numbers.dedup();
        Ok(Candidates { numbers, searched })
    }
}

impl Candidates {
    /// The rarer term reaches further back. The other one excludes numbers as far as it reaches.
    fn intersection(self, other: Self) -> Self {
        let (mut rare, frequent) =
            if self.searched <= other.searched { (self, other) } else { (other, self) };
        rare.numbers
            .retain(|it| *it < frequent.searched || frequent.numbers.binary_search(it).is_ok());
        rare
    }
}

fn newest_numbers(hash: Option<i64>, range: &Range<i64>, count: usize) -> Sql {
    let within = sql!("WHERE number >= ? AND number < ?", range.start, range.end);
    let count = i64::try_from(count).unwrap_or(i64::MAX);
    let Some(hash) = hash else {
        let all = sql!("SELECT number FROM index_payments").and(within);
        return all.and(sql!("ORDER BY number DESC LIMIT ?", count));
    };
    let segments = range.start >> SEGMENT_BITS..=(range.end - 1) >> SEGMENT_BITS;
    let terms: Vec<_> = segments.map(|it| first_term(it << SEGMENT_BITS) | hash).collect();
    sql!("SELECT number FROM index_terms")
        .and(within)
        .and(sql!("AND term").and(one_of(&terms)))
        .and(sql!("ORDER BY term DESC, number DESC LIMIT ?", count))
}
