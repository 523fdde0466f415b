//! One page of a list, newest first. Its work has a limit, so a page can be short or empty.
//!
//! In a large index, most of the time goes into reading scattered entries from the disk. So a page
//! first finds numbers, and then reads only as many of their entries as it still lacks.

use std::ops::Range;

use tributary_types::TimeMs;

use super::filter::refund_and_payout_hashes;
use super::{Entry, Filter, Progress, SEGMENT_BITS, SPAN_BITS, one_of};
use crate::sql::{Sql, sql};
use crate::{Database, Result};

/// A page reads no further once this many entries have not matched.
const PAGE_MISSES_MAX: usize = 1_000;
/// About 32 consecutive entries share a leaf of the table, and so one read from the disk.
const LEAF_BITS: u32 = 5;
const PAGE_LEAVES_MAX: usize = 256;
const STATEMENT_ENTRIES_MAX: usize = 512;
/// The segments that each read of a page searches: in all 110 million events. A frequent term fills
/// the page from the first few.
const READ_SEGMENTS: [i64; 5] = [4, 32, 128, 128, 128];
/// Each read after the first takes at least this many numbers.
const FURTHER_NUMBERS_MIN: usize = 500;

#[derive(Debug, Clone, Default)]
pub struct Found {
    pub entries: Vec<Entry>,
    /// The next page has the numbers below this.
    pub next: Option<i64>,
}

/// A page that is being filled, and its work so far.
struct Page {
    entries: Vec<Entry>,
    limit: usize,
    misses: usize,
    leaves: usize,
}

impl Page {
    const fn may_read(&self) -> bool {
        self.misses < PAGE_MISSES_MAX && self.leaves < PAGE_LEAVES_MAX
    }

    /// Takes the numbers to read next from the end. One match beyond the limit tells that a further
    /// page follows. The more entries have not matched, the more it takes.
    fn take_numbers(&mut self, numbers: &mut Vec<i64>) -> Vec<i64> {
        let lacking = (self.limit - self.entries.len()).saturating_add(1);
        let wanted = lacking.max(self.misses).min(STATEMENT_ENTRIES_MAX);
        let mut start = numbers.len();
        let leaves = numbers[start.saturating_sub(wanted)..]
            .chunk_by(|one, next| one >> LEAF_BITS == next >> LEAF_BITS);
        for leaf in leaves.rev().take(PAGE_LEAVES_MAX - self.leaves) {
            start -= leaf.len();
            self.leaves += 1;
        }
        numbers.split_off(start)
    }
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
        // Until the spans of release 0.3 are extended, any earlier refund may belong to the period.
        let period_start = left.start;
        if !progress.has_extended_spans() && filter.may_match_after_wait() {
            left.start = progress.first;
        }
        let mut page = Page { entries: Vec::new(), limit, misses: 0, leaves: 0 };
        let mut count = limit.saturating_add(1);
        for segments in READ_SEGMENTS {
            if left.is_empty() || !page.may_read() {
                break;
            }
            let start = (((left.end - 1) >> SEGMENT_BITS) + 1 - segments) << SEGMENT_BITS;
            let found = if left.end > period_start {
                self.candidates(filter, &(period_start.max(start)..left.end), count).await?
            } else {
                let hashes = refund_and_payout_hashes(filter.merchant);
                self.with_any_of(&hashes, &(left.start.max(start)..left.end), count).await?
            };
            if let Some(number) = self.fill_page(&mut page, filter, found.numbers).await? {
                return Ok(Found { entries: page.entries, next: Some(number + 1) });
            }
            (left.end, count) = (found.searched, count.max(FURTHER_NUMBERS_MIN));
        }
        Ok(Found { entries: page.entries, next: (!left.is_empty()).then_some(left.end) })
    }

    /// Adds the matches among ascending numbers. Returns the highest that is left for the next page.
    async fn fill_page(
        &self,
        page: &mut Page,
        filter: &Filter,
        mut numbers: Vec<i64>,
    ) -> Result<Option<i64>> {
        while !numbers.is_empty() && page.may_read() {
            let select = sql!("SELECT number, entry FROM index_payments WHERE number")
                .and(one_of(&page.take_numbers(&mut numbers)))
                .and(sql!("ORDER BY number DESC"));
            let mut entries = self.numbered_entries(select).await?;
            self.set_decision_times(&mut entries).await?;
            for (number, entry) in entries {
                if !filter.matches(&entry) {
                    page.misses += 1;
                } else if page.entries.len() == page.limit {
                    return Ok(Some(number));
                } else {
                    page.entries.push(entry);
                }
            }
        }
        Ok(numbers.pop())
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
}

fn last_span_before(time: TimeMs) -> Sql {
    sql!(
        "SELECT span FROM index_spans WHERE latest < ? ORDER BY latest DESC, span DESC LIMIT 1",
        time
    )
}
