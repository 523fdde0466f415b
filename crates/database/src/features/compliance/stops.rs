//! What the hits of live screening stop, and who owns the freeze of a stopped account.
//!
//! A stop is in force until its hit is dismissed. So a decision is one update of the hit, whichever
//! release makes it, and gateways then bring the ledger into line.

use std::collections::BTreeMap;

use tributary_types::{AccountId, PaymentId};

use super::screening::{ERASE, HITS_PER_STATEMENT, Hit, HitId, HitState, insert_hits};
use crate::names::store::Edit;
use crate::names::{Profile, ProfileKey};
use crate::sql::{Row, Sql, sql};
use crate::{Database, Error, Result};

const STOPS: &str = "FROM screening_stops s JOIN screening_hits h ON h.id = s.hit";

#[derive(Debug, Clone)]
pub struct Stop {
    pub hit: Hit,
    pub account: ProfileKey,
    /// The account's id, if the caller knows it.
    pub id: Option<AccountId>,
    /// A UETR. `None` stops the account.
    pub transfer: Option<String>,
}

/// The ledger does not record who has frozen an account, so this row does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Freeze {
    pub account: ProfileKey,
    pub id: Option<AccountId>,
    pub owner: FrozenBy,
    /// A change of status whose outcome is unknown. It is stored before it is sent.
    pub operation: Option<PaymentId>,
    /// Whether that operation reopens the account.
    pub opens: bool,
    /// As it was read. Each write adds 1.
    pub version: i64,
    /// Whether a stop of the account is in force. It follows from the hits.
    pub is_stopped: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FrozenBy {
    Nobody,
    Screening,
    /// Screening does not lift this freeze.
    Others,
}

#[derive(Debug, Clone, Copy)]
pub enum Freezes {
    /// Those that need a step.
    Unsettled,
    Stopped,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a compliance officer must clear this account first")]
pub struct UnderReview;

impl Database {
    /// Queues the hits with their stops. Returns whether a stop is new.
    ///
    /// `screened` has the profiles as they were read. An erasure since then reaches the new hits too.
    pub async fn add_stops(
        &self,
        stops: &[Stop],
        screened: &[(ProfileKey, Profile)],
    ) -> Result<bool> {
        let mut is_new = false;
        for stops in stops.chunks(HITS_PER_STATEMENT) {
            let keys = Vec::from_iter(stops.iter().map(|it| it.account));
            let mut edit = Edit::begin(self, &keys).await?;
            let (hits, links) = (insert_hits(stops.iter().map(|it| &it.hit)), insert_stops(stops));
            edit.transaction.execute(hits).await?;
            is_new |= edit.transaction.execute(links).await? > 0;
            if let Some(freezes) = insert_freezes(stops) {
                edit.transaction.execute(freezes).await?;
            }
            for (key, old) in screened {
                if edit.profiles.0.get(key).is_some_and(|now| now.erases_name_of(old)) {
                    let erase = sql!(ERASE).and(sql!("WHERE account = ?", key.0));
                    edit.transaction.execute(erase).await?;
                }
            }
            edit.commit().await?;
        }
        Ok(is_new)
    }

    /// The states of the hits that were ever linked to a transfer.
    pub async fn transfer_states(&self, account: ProfileKey, uetr: &str) -> Result<Vec<HitState>> {
        let select = sql!("SELECT DISTINCT h.state").and(sql!(STOPS));
        let select = select.and(sql!("WHERE s.account = ? AND s.transfer = ?", account.0, uetr));
        let rows = self.rows(select).await?;
        let read = |row: &Row| -> Result<HitState> {
            let state = row.get::<String>(0)?.parse::<HitState>();
            state.map_err(|rule| Error::Damaged(rule.to_owned()))
        };
        rows.iter().map(read).collect()
    }

    /// The `transfer` of each of its stops. That of the account comes first.
    pub async fn stops_of_hit(&self, hit: &HitId, limit: u32) -> Result<Vec<Option<String>>> {
        let select = "SELECT NULLIF(transfer, '') FROM screening_stops WHERE hit = ? \
                      ORDER BY transfer LIMIT ?";
        let rows = self.rows(sql!(select, hit.to_string(), limit)).await?;
        rows.iter().map(|it| it.optional(0)).collect()
    }

    /// An erasure would destroy what the officer needs. A hit that is erased already does not count.
    pub async fn check_erasure(&self, account: AccountId) -> Result<Result<(), UnderReview>> {
        if self.is_absent() {
            return Ok(Ok(()));
        }
        let select = sql!("SELECT s.hit").and(sql!(STOPS)).and(sql!(
            "WHERE s.account = ? AND h.is_erased = 0 \
             AND (h.state = 'open' OR h.state = 'confirmed' AND s.transfer = '') LIMIT 1",
            ProfileKey::of(account).0
        ));
        Ok(if self.row(select).await?.is_some() { Err(UnderReview) } else { Ok(()) })
    }

    /// `None` if the account never had a stop.
    pub async fn freeze_of(&self, account: ProfileKey) -> Result<Option<Freeze>> {
        let select = sql!("SELECT id, owner, operation, opens, version, CAST(CASE WHEN")
            .and(is_stopped())
            .and(sql!("THEN 1 ELSE 0 END AS BIGINT) FROM screening_freezes f"))
            .and(sql!("WHERE account = ?", account.0));
        let Some(row) = self.row(select).await? else { return Ok(None) };
        let owner = match row.get::<String>(1)?.as_str() {
            "nobody" => FrozenBy::Nobody,
            "screening" => FrozenBy::Screening,
            _ => FrozenBy::Others,
        };
        let (id, operation, opens) = (row.optional(0)?, row.optional(2)?, row.get(3)?);
        let (version, is_stopped) = (row.get(4)?, row.get(5)?);
        Ok(Some(Freeze { account, id, owner, operation, opens, version, is_stopped }))
    }

    /// In the order of their keys.
    pub async fn freezes(
        &self,
        which: Freezes,
        after: Option<ProfileKey>,
        limit: u32,
    ) -> Result<Vec<ProfileKey>> {
        let select = sql!("SELECT account FROM screening_freezes f WHERE")
            .and(after.map_or(sql!(""), |it| sql!("account > ? AND", it.0)))
            .and(sql!(match which {
                Freezes::Unsettled => "(operation IS NOT NULL OR (owner = 'nobody') =",
                Freezes::Stopped => "(operation IS NULL AND owner <> 'nobody' AND",
            }))
            .and(is_stopped())
            .and(sql!(") ORDER BY account LIMIT ?", limit));
        self.rows(select).await?.iter().map(|it| it.get(0).map(ProfileKey)).collect()
    }

    /// Returns `false` if the row was written since it was read.
    pub async fn replace_freeze(&self, new: &Freeze) -> Result<bool> {
        let update = sql!(
            "UPDATE screening_freezes SET id = ?, owner = ?, operation = ?, opens = ?, \
             version = version + 1 WHERE account = ? AND version = ?",
            new.id,
            new.owner.as_str(),
            new.operation,
            new.opens,
            new.account.0,
            new.version
        );
        Ok(self.execute(update).await? > 0)
    }

    /// Records that someone else wants the account frozen too.
    pub async fn note_other_freeze(&self, account: ProfileKey) -> Result<()> {
        // Most accounts have no row, and a read does not wait for SQLite's writer.
        if self.freeze_of(account).await?.is_none() {
            return Ok(());
        }
        let update = "UPDATE screening_freezes SET version = version + 1, \
            owner = CASE owner WHEN 'nobody' THEN owner ELSE 'others' END WHERE account = ?";
        self.execute(sql!(update, account.0)).await.map(drop)
    }
}

impl FrozenBy {
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Nobody => "nobody",
            Self::Screening => "screening",
            Self::Others => "others",
        }
    }
}

/// Of the freeze `f`.
fn is_stopped() -> Sql {
    let in_force = "WHERE s.account = f.account AND s.transfer = '' AND h.state <> 'dismissed')";
    sql!("EXISTS (SELECT 1").and(sql!(STOPS)).and(sql!(in_force))
}

fn insert_stops(stops: &[Stop]) -> Sql {
    let rows = stops.iter().map(|it| {
        let transfer = it.transfer.as_deref().unwrap_or_default();
        sql!("(?, ?, ?)", it.account.0, transfer, it.hit.id.to_string())
    });
    sql!("INSERT INTO screening_stops VALUES").and_list(rows).and(sql!("ON CONFLICT DO NOTHING"))
}

fn insert_freezes(stops: &[Stop]) -> Option<Sql> {
    let of_accounts = stops.iter().filter(|it| it.transfer.is_none());
    let ids: BTreeMap<_, _> = of_accounts.map(|it| (it.account, it.id)).collect();
    let rows = ids.iter().map(|(key, id)| sql!("(?, ?, 'nobody', NULL, 0, 0)", key.0, id));
    let insert = sql!("INSERT INTO screening_freezes AS kept VALUES").and_list(rows);
    let end = "ON CONFLICT (account) DO UPDATE SET id = excluded.id WHERE kept.id IS NULL";
    (!ids.is_empty()).then(|| insert.and(sql!(end)))
}
