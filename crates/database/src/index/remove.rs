//! Removes entries: old ones, those that a restore has lost, or all. Each call is one short
//! transaction, and tells whether more is left to do.

use std::collections::BTreeMap;

use tributary_types::{ChainId, Position, TimeMs};

use super::changes::{Changes, deletions};
use super::{Coverage, Entry, Phase, Progress, SPAN_BITS, WriteError, first_term};
use crate::sql::{Sql, sql};
use crate::{Database, Result};

/// Of one table in one call. It is more than a batch of events adds.
const REMOVED_ROWS_MAX: i64 = 16_384;
const REMOVED_TERMS_MAX: i64 = 131_072;
/// Lost entries have terms all over their segment, and each of those takes a statement.
const REWOUND_ENTRIES_MAX: i64 = 1_024;
const DAY_MS: u64 = 86_400_000;

/// An entry goes when it is beyond either limit. A hold stays until its end is, too.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Retention {
    pub days: u32,
    pub events_max: u64,
}

/// What a restore has lost.
#[derive(Debug, Clone)]
pub struct LostEvents {
    /// For each chain, the first lost position.
    pub positions: BTreeMap<ChainId, Position>,
    /// No lost event is earlier.
    pub from: TimeMs,
    /// Where the index goes on.
    pub cursor: String,
    /// The numbers from this on are searched. It is `None` at first.
    pub searched: Option<i64>,
}

impl Retention {
    pub const DEFAULT: Self = Self { days: 400, events_max: 100_000_000 };

    pub fn start(self, now: TimeMs) -> TimeMs {
        now.minus_ms(u64::from(self.days) * DAY_MS)
    }
}

impl Database {
    pub async fn trim_index(
        &self,
        progress: &mut Progress,
        retention: Retention,
        now: TimeMs,
    ) -> Result<bool, WriteError> {
        let mut new = self.within(progress, retention, now).await?;
        let ended = sql!(
            "SELECT number FROM index_holds WHERE is_open = 0 AND ends < ? LIMIT ?",
            new.coverage.since,
            REMOVED_ROWS_MAX
        );
        let ended: Vec<i64> =
            self.rows(ended).await?.iter().map(|it| it.get(0)).collect::<Result<_>>()?;
        let mut statements = deletions(&ended);
        if new.removed < new.first {
            new.removed = new.first.min(new.removed + REMOVED_ROWS_MAX);
            let old = || sql!("WHERE number >= ? AND number < ?", progress.removed, new.removed);
            let holds = sql!("AND number NOT IN (SELECT number FROM index_holds").and(old());
            statements
                .push(sql!("DELETE FROM index_payments").and(old()).and(holds).and(sql!(")")));
            statements
                .push(sql!("DELETE FROM index_spans WHERE span < ?", new.removed >> SPAN_BITS));
        }
        statements.extend(
            self.deletion_below("index_terms", "term", first_term(new.first), REMOVED_TERMS_MAX)
                .await?,
        );
        if statements.is_empty() {
            return Ok(false);
        }
        self.change_index(progress, new, statements).await.map(|()| true)
    }

    /// The progress whose lists begin where the retention says.
    async fn within(
        &self,
        progress: &Progress,
        retention: Retention,
        now: TimeMs,
    ) -> Result<Progress> {
        let by_age =
            self.numbers_of_period(progress, Some(retention.start(now)), None).await?.start;
        let by_count =
            progress.next.saturating_sub_unsigned(retention.events_max) >> SPAN_BITS << SPAN_BITS;
        let mut new =
            Progress { first: by_age.max(by_count).min(progress.next), ..progress.clone() };
        let last =
            sql!("SELECT latest FROM index_spans WHERE span = ?", (new.first - 1) >> SPAN_BITS);
        if new.first > progress.first
            && let Some(row) = self.row(last).await?
        {
            new.coverage.since = new.coverage.since.max(row.get::<TimeMs>(0)?.plus_ms(1));
        }
        Ok(new)
    }

    /// Only the last call changes the cursor. So another writer begins again after a crash.
    pub async fn rewind_index(
        &self,
        progress: &mut Progress,
        lost: &mut LostEvents,
    ) -> Result<bool, WriteError> {
        let start = self.numbers_of_period(progress, Some(lost.from), None).await?.start;
        if progress.coverage.since > lost.from && progress.first > progress.origin {
            // The retention may have removed lost events of holds that it has kept.
            return self.reset_index(progress, lost.from).await.map(|()| false);
        }
        let newest = sql!(
            "SELECT number, entry FROM index_payments WHERE number >= ? AND number < ? \
             ORDER BY number DESC LIMIT ?",
            start,
            lost.searched.unwrap_or(progress.next),
            REWOUND_ENTRIES_MAX
        );
        let mut entries = self.numbered_entries(newest).await?;
        let searched = entries.last().map(|it| it.0);
        entries.retain(|(_, it)| {
            lost.positions.get(&it.chain).is_some_and(|first| it.position >= *first)
        });
        let statements = self.taken_back(entries).await?.statements();
        let mut new = Progress { phase: Phase::Rewinding, ..progress.clone() };
        if searched.is_none() {
            (new.phase, new.cursor) = (Phase::Following, lost.cursor.clone());
            new.coverage.until = new.coverage.until.min(lost.from).max(new.coverage.since);
        }
        if new != *progress || !statements.is_empty() {
            self.change_index(progress, new, statements).await?;
        }
        lost.searched = searched;
        Ok(searched.is_some())
    }

    async fn taken_back(&self, lost: Vec<(i64, Entry)>) -> Result<Changes> {
        let mut named: Vec<_> = lost.iter().filter_map(|(_, it)| it.changed_hold()).collect();
        named.extend(lost.iter().filter(|(_, it)| it.is_decision).map(|(_, it)| it.identity()));
        let mut changes = Changes::default();
        changes.load(self.entries_by_id(&named).await?);
        changes.load(lost.clone());
        for (number, event) in lost {
            if let Some(hold) = event.changed_hold().and_then(|it| changes.hold(it)) {
                hold.take_back(&event);
            }
            if event.is_decision
                && let Some((_, pending)) = changes.pending(&event)
            {
                pending.outcome = pending.receipt.code;
            }
            changes.remove(number);
        }
        Ok(changes)
    }

    /// Orders a rebuild from this time on. [`Self::clear_index`] then empties the tables.
    pub async fn reset_index(
        &self,
        progress: &mut Progress,
        since: TimeMs,
    ) -> Result<(), WriteError> {
        let (next, coverage) = (progress.next, Coverage { since, until: since });
        let empty =
            Progress { first: next, next, origin: next, removed: next, ..Progress::default() };
        self.change_index(
            progress,
            Progress { phase: Phase::Clearing, coverage, ..empty },
            Vec::new(),
        )
        .await
    }

    pub async fn clear_index(&self, progress: &mut Progress) -> Result<bool, WriteError> {
        if progress.phase != Phase::Clearing {
            return Ok(false);
        }
        for (table, key, count) in [
            ("index_holds", "number", REMOVED_ROWS_MAX),
            ("index_terms", "term", REMOVED_TERMS_MAX),
            ("index_payments", "number", REMOVED_ROWS_MAX),
            ("index_spans", "span", REMOVED_ROWS_MAX),
        ] {
            if let Some(deletion) = self.deletion_below(table, key, i64::MAX, count).await? {
                let same = progress.clone();
                return self.change_index(progress, same, vec![deletion]).await.map(|()| true);
            }
        }
        let empty = Progress { phase: Phase::Empty, ..progress.clone() };
        self.change_index(progress, empty, Vec::new()).await.map(|()| false)
    }

    /// The statement that deletes about `count` rows with the lowest keys below `end`.
    async fn deletion_below(
        &self,
        table: &'static str,
        key: &'static str,
        end: i64,
        count: i64,
    ) -> Result<Option<Sql>> {
        let rows = || sql!("FROM").and(sql!(table)).and(sql!("WHERE")).and(sql!(key));
        let lowest = sql!("SELECT").and(sql!(key)).and(sql!("AS low")).and(rows());
        let lowest = lowest.and(sql!("< ? ORDER BY low LIMIT ?", end, count));
        let last = sql!("SELECT max(low) FROM (").and(lowest).and(sql!(") AS lowest"));
        let last = self.row(last).await?.map(|row| row.optional::<i64>(0)).transpose()?.flatten();
        Ok(last.map(|last| sql!("DELETE").and(rows()).and(sql!("<= ?", last))))
    }
}
