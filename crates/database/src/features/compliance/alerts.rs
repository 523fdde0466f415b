//! The institution's alerts, and how they were closed. Their content is JSON that the observer defines.

use std::collections::BTreeSet;

use tributary_types::TimeMs;

use crate::sql::{Row, Sql, sql};
use crate::{Database, Decision, Result};

const ALERTS_PER_STATEMENT: usize = 200;
const SELECT: &str = "SELECT number, content, has_blocked, decided, decided_by, reason FROM alerts";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewAlert {
    pub id: String,
    pub raised: TimeMs,
    pub content: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AlertRow {
    /// Alerts become visible in the order of their numbers, which begin at 1.
    pub number: i64,
    pub content: String,
    pub closed: Option<Decision>,
    pub has_blocked: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AlertRange {
    /// Newest first, below this number.
    Before(Option<i64>),
    /// Oldest first, above this number.
    After(i64),
}

impl Database {
    /// The number of the last file that [`Database::add_alerts`] has got of this series, or 0.
    pub async fn fetched_alert_files(&self, series: TimeMs) -> Result<u32> {
        let select = sql!("SELECT number FROM alert_series WHERE series = ?", series);
        self.row(select).await?.map_or(Ok(0), |it| it.get(0))
    }

    /// Stores those alerts of a file that are new, and returns their count.
    pub async fn add_alerts(&self, series: TimeMs, file: u32, alerts: &[NewAlert]) -> Result<u64> {
        let (mut transaction, mut count) = (self.begin().await?, 0);
        transaction.lock("alerts").await?;
        let last = transaction.row(sql!("SELECT COALESCE(max(number), 0) FROM alerts")).await?;
        let mut numbers = last.map_or(Ok(0), |it| it.get::<i64>(0))? + 1..;
        for alerts in alerts.chunks(ALERTS_PER_STATEMENT) {
            let ids = alerts.iter().map(|it| sql!("?", it.id));
            let select = sql!("SELECT id FROM alerts WHERE id IN (").and_list(ids).and(sql!(")"));
            let known = transaction.rows(select).await?;
            let mut known =
                known.iter().map(|it| it.get(0)).collect::<Result<BTreeSet<String>>>()?;
            let new = alerts.iter().filter(|it| known.insert(it.id.clone())).zip(&mut numbers);
            let rows: Vec<_> = new
                .map(|(it, number)| {
                    sql!("(?, ?, ?, ?, 0, 0)", it.id, number, it.raised, it.content)
                })
                .collect();
            if !rows.is_empty() {
                let insert = sql!(
                    "INSERT INTO alerts (id, number, raised, content, is_closed, has_blocked) VALUES"
                );
                count += transaction.execute(insert.and_list(rows)).await?;
            }
        }
        let save = sql!(
            "INSERT INTO alert_series VALUES (?, ?) ON CONFLICT (series) \
             DO UPDATE SET number = excluded.number WHERE alert_series.number < excluded.number",
            series,
            file,
        );
        transaction.execute(save).await?;
        transaction.commit().await.map(|()| count)
    }

    pub async fn alert(&self, id: &str) -> Result<Option<AlertRow>> {
        // No id has it, and PostgreSQL would refuse the query.
        if id.contains('\0') {
            return Ok(None);
        }
        Ok(self.read_alerts(sql!(SELECT).and(sql!("WHERE id = ?", id))).await?.pop())
    }

    pub async fn alerts(
        &self,
        is_closed: Option<bool>,
        range: AlertRange,
        limit: usize,
    ) -> Result<Vec<AlertRow>> {
        let state = is_closed.map_or(sql!("WHERE"), |it| sql!("WHERE is_closed = ? AND", it));
        let range = match range {
            AlertRange::Before(end) => {
                sql!("number < ? ORDER BY number DESC", end.unwrap_or(i64::MAX))
            }
            AlertRange::After(start) => sql!("number > ? ORDER BY number", start),
        };
        let limit = sql!("LIMIT ?", i64::try_from(limit).unwrap_or(i64::MAX));
        self.read_alerts(sql!(SELECT).and(state).and(range).and(limit)).await
    }

    /// The number after which all alerts from this time on come. Without a time, that of the last alert.
    pub async fn alert_number_before(&self, time: Option<TimeMs>) -> Result<i64> {
        let last = sql!("(SELECT max(number) FROM alerts), 0)");
        let first = time.map_or(sql!(""), |it| {
            sql!("(SELECT min(number) - 1 FROM alerts WHERE raised >= ?),", it)
        });
        self.row(sql!("SELECT COALESCE(").and(first).and(last)).await?.map_or(Ok(0), |it| it.get(0))
    }

    pub async fn open_alert_count(&self) -> Result<i64> {
        let count = sql!("SELECT count(*) FROM alerts WHERE is_closed = 0");
        self.row(count).await?.map_or(Ok(0), |it| it.get(0))
    }

    /// The first decision stays, unless only the later one has blocked the account.
    pub async fn close_alert(
        &self,
        id: &str,
        has_blocked: bool,
        decision: &Decision,
    ) -> Result<()> {
        let update = sql!(
            "UPDATE alerts SET is_closed = 1, has_blocked = ?, decided = ?, decided_by = ?, reason = ? \
             WHERE id = ? AND (is_closed = 0 OR has_blocked < ?)",
            has_blocked,
            decision.time,
            decision.by,
            decision.reason.as_str(),
            id,
            has_blocked,
        );
        self.execute(update).await.map(drop)
    }

    async fn read_alerts(&self, select: Sql) -> Result<Vec<AlertRow>> {
        self.rows(select).await?.iter().map(read).collect()
    }
}

fn read(row: &Row) -> Result<AlertRow> {
    Ok(AlertRow {
        number: row.get(0)?,
        content: row.get(1)?,
        has_blocked: row.get(2)?,
        closed: Decision::read(row, 3)?,
    })
}
