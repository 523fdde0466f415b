//! The queue of names that resemble an entry of a sanctions list, and the decisions on them.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use tributary_types::{AccountId, TimeMs};

use crate::names::ProfileKey;
use crate::sql::{Json, Row, Sql, sql};
use crate::{Database, Decision, Error, Result};

pub(super) const HITS_PER_STATEMENT: usize = 500;
const ID_PREFIX: &str = "hit_";
const ID_DIGITS: usize = 24;
const SELECT: &str = "SELECT id, account, customer, name, listed, score, found, state, decided, \
                      decided_by, reason FROM screening_hits";
/// A reason may quote the customer's data.
pub(crate) const ERASE: &str =
    "UPDATE screening_hits SET customer = NULL, name = NULL, reason = NULL, is_erased = 1";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hit {
    pub id: HitId,
    /// `None` for a name from outside the database.
    pub profile: Option<ProfileKey>,
    /// The account's name, or the id in a file. An erasure removes it and `name`.
    pub customer: Option<String>,
    pub name: Option<String>,
    pub listed: Listed,
    pub score: u32,
    pub found: TimeMs,
    pub state: HitState,
    /// The latest one.
    pub decision: Option<Decision>,
}

/// The list's entry as it was when the hit was found. It is stored as JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listed {
    pub entry: u32,
    /// The name or alias that has matched.
    pub name: String,
    pub main_name: String,
    pub kind: String,
    pub programs: String,
    pub remarks: String,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct HitId(String);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HitState {
    Open,
    Confirmed,
    Dismissed,
}

impl Database {
    /// Queues those that are new. Returns the stored form of all, in no order.
    pub async fn add_hits(&self, hits: &[Hit]) -> Result<Vec<Hit>> {
        let mut stored = Vec::new();
        for hits in hits.chunks(HITS_PER_STATEMENT) {
            self.execute(insert_hits(hits.iter())).await?;
            let ids = hits.iter().map(|it| sql!("?", it.id.0));
            let select = sql!(SELECT).and(sql!("WHERE id IN (")).and_list(ids).and(sql!(")"));
            stored.extend(self.read_hits(select).await?);
        }
        Ok(stored)
    }

    pub async fn hit(&self, id: &HitId) -> Result<Option<Hit>> {
        Ok(self.read_hits(sql!(SELECT).and(sql!("WHERE id = ?", id.0))).await?.pop())
    }

    /// Newest first, beginning after the hit `after`.
    pub async fn hits(
        &self,
        state: Option<HitState>,
        after: Option<&HitId>,
        limit: usize,
    ) -> Result<Vec<Hit>> {
        let mut select = sql!(SELECT).and(sql!("WHERE 1 = 1"));
        if let Some(state) = state {
            select = select.and(sql!("AND state = ?", state.as_str()));
        }
        if let Some(after) = after {
            select = select.and(sql!(
                "AND (found, id) < (SELECT found, id FROM screening_hits WHERE id = ?)",
                after.0
            ));
        }
        let limit = i64::try_from(limit).unwrap_or(i64::MAX);
        self.read_hits(select.and(sql!("ORDER BY found DESC, id DESC LIMIT ?", limit))).await
    }

    pub async fn open_hit_count(&self) -> Result<i64> {
        let count = sql!("SELECT count(*) FROM screening_hits WHERE state = 'open'");
        self.row(count).await?.map_or(Ok(0), |it| it.get(0))
    }

    /// Decides an open hit, or opens a decided one again. So a decision never replaces another one
    /// unseen. Returns the hit as it is afterwards, which may be in a third state.
    pub async fn decide_hit(
        &self,
        id: &HitId,
        state: HitState,
        decision: &Decision,
    ) -> Result<Option<Hit>> {
        let update = sql!(
            "UPDATE screening_hits SET state = ?, decided = ?, decided_by = ?, reason = ? WHERE id = ?",
            state.as_str(),
            decision.time,
            decision.by,
            decision.reason.as_str(),
            id.0,
        );
        let condition =
            if state == HitState::Open { "AND state <> 'open'" } else { "AND state = 'open'" };
        self.execute(update.and(sql!(condition))).await?;
        self.hit(id).await
    }

    /// Removes the customer's data, and keeps the state. `false` if there is no such hit.
    pub async fn erase_hit(&self, id: &HitId) -> Result<bool> {
        let count = self.execute(sql!(ERASE).and(sql!("WHERE id = ?", id.0))).await?;
        self.scrub().await.map(|()| count > 0)
    }

    async fn read_hits(&self, select: Sql) -> Result<Vec<Hit>> {
        self.rows(select).await?.iter().map(read).collect()
    }
}

impl HitId {
    /// It stays the same until the customer's name or the entry changes.
    #[must_use]
    pub fn of(
        profile: Option<ProfileKey>,
        customer: Option<&str>,
        name: &str,
        entry: &[u8; 32],
    ) -> Self {
        let subject = serde_json::json!([profile.map(ProfileKey::as_id), customer, name]);
        let hash = blake3::keyed_hash(entry, subject.to_string().as_bytes());
        Self(format!("{ID_PREFIX}{}", &hash.to_hex()[..ID_DIGITS]))
    }
}

impl fmt::Display for HitId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for HitId {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let is_hash =
            |it: &str| it.len() == ID_DIGITS && it.bytes().all(|it| it.is_ascii_hexdigit());
        let is_id = text.strip_prefix(ID_PREFIX).is_some_and(is_hash);
        is_id
            .then(|| Self(text.to_owned()))
            .ok_or("the id of a hit is hit_ and 24 hexadecimal digits")
    }
}

impl HitState {
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Confirmed => "confirmed",
            Self::Dismissed => "dismissed",
        }
    }

    /// For the log of acts.
    #[must_use]
    pub const fn action(self) -> &'static str {
        match self {
            Self::Open => "reopen a hit",
            Self::Confirmed => "confirm a hit",
            Self::Dismissed => "dismiss a hit",
        }
    }
}

impl FromStr for HitState {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let found = [Self::Open, Self::Confirmed, Self::Dismissed]
            .into_iter()
            .find(|it| it.as_str() == text);
        found.ok_or("the states are open, confirmed and dismissed")
    }
}

pub(super) fn insert_hits<'a>(hits: impl Iterator<Item = &'a Hit>) -> Sql {
    let insert = sql!("INSERT INTO screening_hits VALUES").and_list(hits.map(values));
    insert.and(sql!("ON CONFLICT DO NOTHING"))
}

fn values(hit: &Hit) -> Sql {
    sql!(
        "(?, ?, ?, ?, 0, ?, ?, ?, 'open', 0, NULL, NULL)",
        hit.id.0,
        hit.profile.map(ProfileKey::as_id),
        hit.customer,
        hit.name,
        Json(&hit.listed),
        hit.score,
        hit.found,
    )
}

fn read(row: &Row) -> Result<Hit> {
    Ok(Hit {
        id: HitId(row.get(0)?),
        profile: row.optional::<AccountId>(1)?.map(ProfileKey::of),
        customer: row.optional(2)?,
        name: row.optional(3)?,
        listed: row.get::<Json<_>>(4)?.0,
        score: row.get(5)?,
        found: row.get(6)?,
        state: row
            .get::<String>(7)?
            .parse()
            .map_err(|rule: &str| Error::Damaged(rule.to_owned()))?,
        decision: Decision::read(row, 8)?,
    })
}
