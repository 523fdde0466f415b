//! One page of a list, newest first. Its work has a limit, so a page can be short or empty.

use std::collections::BTreeMap;
use std::ops::Range;

use tributary_types::TimeMs;

use super::{Entry, Filter, Progress, SEGMENT_BITS, SPAN_BITS, first_term, one_of};
use crate::sql::{Sql, sql};
use crate::{Database, Result};

/// A page reads no further once it has looked at this many entries.
const PAGE_ENTRIES_READ_MAX: usize = 2_000;
/// The segments that each read of a page searches: in all 110 million events. A frequent term fills
/// the page from the first few.
const READ_SEGMENTS: [i64; 5] = [4, 32, 128, 128, 128];
/// Each read after the first takes at least this many entries.
const FURTHER_ENTRIES_MIN: usize = 500;

#[derive(Debug, Clone, Default)]
pub struct Found {
    pub entries: Vec<Entry>,
    /// The next page has the numbers below this.
    pub next: Option<i64>,
}

impl Database {
    pub async fn list_index(
        &self,
        progress: &Progress,
        filter: &Filter,
        below: Option<i64>,
        limit: usize,
    ) -> Result<Found> {
        let mut left = self.numbers_of_period(progress, filter.from, filter.before).await?;
        left.end = left.end.min(below.unwrap_or(i64::MAX));
        let (mut entries, mut read, mut count) = (Vec::new(), 0, limit.saturating_add(1));
        for segments in READ_SEGMENTS {
            if left.is_empty() || read >= PAGE_ENTRIES_READ_MAX {
                break;
            }
            let start = (((left.end - 1) >> SEGMENT_BITS) + 1 - segments) << SEGMENT_BITS;
            let (candidates, searched) =
                self.candidates(filter, left.start.max(start)..left.end, count).await?;
            read += candidates.len();
            for (number, entry) in candidates.into_iter().rev().filter(|it| filter.matches(&it.1)) {
                if entries.len() == limit {
                    return Ok(Found { entries, next: Some(number + 1) });
                }
                entries.push(entry);
            }
            (left.end, count) = (searched, count.max(FURTHER_ENTRIES_MIN));
        }
        Ok(Found { entries, next: (!left.is_empty()).then_some(left.end) })
    }

    /// No entry of the period has another number.
    pub(super) async fn numbers_of_period(
        &self,
        progress: &Progress,
        from: Option<TimeMs>,
        before: Option<TimeMs>,
    ) -> Result<Range<i64>> {
        let mut numbers = progress.first..progress.next;
        if let Some(from) = from {
            numbers.start = numbers.start.max(self.end_of_span(last_span_before(from)).await?);
        }
        if let Some(before) = before {
            let last = sql!(
                "SELECT span FROM index_spans WHERE earliest < ? \
                 ORDER BY earliest DESC, span DESC LIMIT 1",
                before
            );
            numbers.end = numbers.end.min(self.end_of_span(last).await?);
        }
        Ok(numbers)
    }

    /// Zero if there is no such span.
    async fn end_of_span(&self, select: Sql) -> Result<i64> {
        self.row(select).await?.map_or(Ok(0), |row| Ok((row.get::<i64>(0)? + 1) << SPAN_BITS))
    }

    /// The newest entries that have the filter's term, and the lowest number that was searched.
    async fn candidates(
        &self,
        filter: &Filter,
        numbers: Range<i64>,
        count: usize,
    ) -> Result<(BTreeMap<i64, Entry>, i64)> {
        let (mut found, mut searched) = (BTreeMap::new(), numbers.start);
        for hash in filter.hashes() {
            let rows = self.rows(newest(hash, &numbers, count)).await?;
            if let Some(last) = rows.last().filter(|_| rows.len() == count) {
                searched = searched.max(last.get(0)?);
            }
            for row in rows {
                // The retention removes an entry before its terms.
                if let Some(entry) = row.optional::<Entry>(1)? {
                    found.insert(row.get::<i64>(0)?, entry);
                }
            }
        }
        Ok((found.split_off(&searched), searched))
    }
}

fn last_span_before(time: TimeMs) -> Sql {
    sql!(
        "SELECT span FROM index_spans WHERE latest < ? ORDER BY latest DESC, span DESC LIMIT 1",
        time
    )
}

/// Selects number and entry. With a hash, `numbers` must not be empty.
pub(super) fn newest(hash: Option<i64>, numbers: &Range<i64>, count: usize) -> Sql {
    let within = sql!("WHERE number >= ? AND number < ?", numbers.start, numbers.end);
    let count = i64::try_from(count).unwrap_or(i64::MAX);
    let Some(hash) = hash else {
        let all = sql!("SELECT number, entry FROM index_payments").and(within);
        return all.and(sql!("ORDER BY number DESC LIMIT ?", count));
    };
    let segments = numbers.start >> SEGMENT_BITS..=(numbers.end - 1) >> SEGMENT_BITS;
    let terms: Vec<_> = segments.map(|it| first_term(it << SEGMENT_BITS) | hash).collect();
    sql!("SELECT number, (SELECT entry FROM index_payments p WHERE p.number = t.number)")
        .and(sql!("FROM index_terms t"))
        .and(within)
        .and(sql!("AND term").and(one_of(&terms)))
        .and(sql!("ORDER BY term DESC, number DESC LIMIT ?", count))
}
