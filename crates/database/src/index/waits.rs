//! Gives a refund or payout that has waited for funds the time of its decision, as statements do.
//!
//! Its stored entry keeps the number and the time of its first event, so that pages do not shift and
//! release 0.3 can share the index. Readers take the time from the entry of the decision. Writers
//! extend the span of the first event to that time, so that a list of the later period searches it.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

use tributary_types::{OutcomeCode, TimeMs};

use super::entry::Identity;
use super::filter::refund_and_payout_hashes;
use super::{Entry, Progress, SEGMENT_BITS, SPAN_BITS, WriteError, one_of};
use crate::sql::{Sql, sql};
use crate::{Database, Result};

/// One step of [`Database::extend_old_spans`] reads at most this many entries of each kind, and
/// searches at most this many segments.
const STEP_ENTRIES_MAX: usize = 512;
const STEP_SEGMENTS_MAX: i64 = 32;

pub(super) struct Wait {
    /// From the number of the first event to that of the decision.
    pub(super) numbers: Range<i64>,
    pub(super) decided: TimeMs,
}

impl Database {
    /// Extends some of the spans that release 0.3 has written. Returns whether more are left.
    pub async fn extend_old_spans(&self, progress: &mut Progress) -> Result<bool, WriteError> {
        if progress.has_extended_spans() {
            return Ok(false);
        }
        let end = progress.extended_from.unwrap_or(progress.next);
        let range = progress.first.max(end - (STEP_SEGMENTS_MAX << SEGMENT_BITS))..end;
        let hashes = refund_and_payout_hashes(None);
        let found = self.with_any_of(&hashes, &range, STEP_ENTRIES_MAX).await?;
        let mut entries = Vec::new();
        if !found.numbers.is_empty() {
            let select = sql!("SELECT number, entry FROM index_payments WHERE number");
            entries = self.numbered_entries(select.and(one_of(&found.numbers))).await?;
        }
        let statements = extend_spans(&self.set_decision_times(&mut entries).await?);
        let new = Progress { extended_from: Some(found.searched), ..progress.clone() };
        self.change_index(progress, new, statements).await?;
        Ok(!progress.has_extended_spans())
    }

    /// No payment that is listed with the time `from` or later has an earlier first event.
    pub async fn earliest_acceptance(&self, progress: &Progress, from: TimeMs) -> Result<TimeMs> {
        if !progress.has_extended_spans() {
            return Ok(TimeMs::default());
        }
        let first = sql!(
            "SELECT earliest FROM index_spans WHERE latest >= ? ORDER BY latest, span LIMIT 1",
            from
        );
        self.row(first).await?.map_or(Ok(from), |row| Ok(from.min(row.get(0)?)))
    }

    /// Entries that have not waited cause no read. The changed entries must not be stored.
    pub(super) async fn set_decision_times(
        &self,
        entries: &mut [(i64, Entry)],
    ) -> Result<Vec<Wait>> {
        let mut waited = Vec::new();
        for (number, entry) in entries {
            if entry.receipt.code == OutcomeCode::AwaitingFunds && !entry.outcome.is_pending() {
                waited.push((*number, entry));
            }
        }
        let ids: Vec<_> = waited.iter().map(|it| it.1.identity()).collect();
        let mut events = HashMap::<Identity, Vec<(i64, Entry)>>::new();
        for event in self.entries_by_key("id_key", &ids, u32::MAX).await?.0 {
            events.entry(event.1.identity()).or_default().push(event);
        }
        let waits = waited.into_iter().filter_map(|(first, entry)| {
            let mut same_id = events.get(&entry.identity())?.iter();
            let (last, decision) =
                same_id.find(|(_, it)| it.is_decision && it.payment == entry.payment)?;
            entry.time = decision.time;
            Some(Wait { numbers: first..*last, decided: decision.time })
        });
        Ok(waits.collect())
    }
}

/// The statements change each span at most once, and the column `latest` still ascends.
pub(super) fn extend_spans(waits: &[Wait]) -> Vec<Sql> {
    let (mut starts, mut end) = (BTreeMap::<i64, TimeMs>::new(), 0);
    for Wait { numbers, decided } in waits {
        let (first, last) = (numbers.start >> SPAN_BITS, numbers.end >> SPAN_BITS);
        if first < last {
            let time = starts.entry(first).or_default();
            (*time, end) = (TimeMs::max(*time, *decided), end.max(last));
        }
    }
    let (ends, mut latest) = (starts.keys().skip(1).chain([&end]), TimeMs::default());
    let statements = starts.iter().zip(ends).map(|((start, time), end)| {
        latest = latest.max(*time);
        // The addition keeps the database from searching by `latest`, which nearly all rows match.
        sql!(
            "UPDATE index_spans SET latest = ? WHERE span >= ? AND span < ? AND latest + 0 < ?",
            latest,
            start,
            end,
            latest
        )
    });
    statements.collect()
}
