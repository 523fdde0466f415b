//! The editions that gateways screen with, and the profiles that each has yet to screen.
//!
//! An edition is a set of lists with a threshold. It has one pass over all profiles, and a queue of
//! those that have changed since it appeared. So a gateway with old lists takes no work from one
//! with new lists.

use tributary_types::{AccountClass, TimeMs};

use crate::names::{Filter, Profile, ProfileKey};
use crate::sql::{Row, sql};
use crate::{Database, Result};

/// An edition is in use for this long after a gateway has announced it.
pub const IN_USE_MS: i64 = 30_000;
/// Of the queue, and again of the pass.
const BATCH_PROFILES: u16 = 1_000;
const DELETED_AT_ONCE: u32 = 50_000;
const BACKLOG_COUNTED_MAX: u32 = 100_000;

#[derive(Debug)]
pub struct Edition {
    pub digest: String,
    /// The newest date that one of its lists prints, or 0.
    pub published: TimeMs,
    /// Since a gateway last announced it.
    pub idle_ms: i64,
}

/// The next profiles to screen. They come again until the batch is finished.
#[derive(Debug, Default)]
pub struct Batch {
    pub profiles: Vec<(ProfileKey, Profile)>,
    stamps: Vec<(ProfileKey, i64)>,
    pass: Option<PassStep>,
}

#[derive(Debug, Clone, Copy)]
struct PassStep {
    from: Option<ProfileKey>,
    /// `None` at the end of the pass.
    to: Option<ProfileKey>,
}

impl Batch {
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.stamps.is_empty() && self.pass.is_none()
    }
}

impl Database {
    pub async fn is_screening_on(&self) -> Result<bool> {
        Ok(self.row(sql!("SELECT id FROM screening_switch")).await?.is_some())
    }

    /// Returns `false`, and leaves it on, while an edition is in use.
    pub async fn switch_screening_off(&self) -> Result<bool> {
        if self.editions().await?.iter().any(|it| it.idle_ms < IN_USE_MS) {
            return Ok(false);
        }
        self.execute(sql!("DELETE FROM screening_switch")).await.map(|_| true)
    }

    /// Says that a gateway uses this edition now, which switches screening on.
    pub async fn announce_edition(&self, digest: &str, published: TimeMs) -> Result<()> {
        self.execute(sql!("INSERT INTO screening_switch VALUES (0) ON CONFLICT DO NOTHING"))
            .await?;
        let renew = sql!("UPDATE screening_editions SET seen =").and(self.clock()).and(sql!(
            ", published = CASE WHEN published < ? THEN ? ELSE published END WHERE digest = ?",
            published,
            published,
            digest
        ));
        if self.execute(renew).await? > 0 {
            return Ok(());
        }
        // With this lock, each name is either seen by the pass or queued.
        let mut transaction = self.begin().await?;
        transaction.lock("names").await?;
        let insert = sql!("INSERT INTO screening_editions VALUES (?, ?,", digest, published)
            .and(self.clock())
            .and(sql!(", NULL, 0) ON CONFLICT DO NOTHING"));
        transaction.execute(insert).await?;
        transaction.commit().await
    }

    pub async fn editions(&self) -> Result<Vec<Edition>> {
        let select = sql!("SELECT digest, published,").and(self.clock());
        let rows = self.rows(select.and(sql!("- seen FROM screening_editions"))).await?;
        let read = |it: &Row| -> Result<Edition> {
            Ok(Edition { digest: it.get(0)?, published: it.get(1)?, idle_ms: it.get(2)? })
        };
        rows.iter().map(read).collect()
    }

    /// A long queue takes several calls. If the edition returns meanwhile, its pass starts again.
    pub async fn retire_edition(&self, digest: &str) -> Result<()> {
        let mut transaction = self.begin().await?;
        transaction.lock("names").await?;
        let delete = sql!(
            "DELETE FROM screening_queue WHERE edition = ? AND account IN \
             (SELECT account FROM screening_queue WHERE edition = ? LIMIT ?)",
            digest,
            digest,
            DELETED_AT_ONCE
        );
        let end = if transaction.execute(delete).await? < u64::from(DELETED_AT_ONCE) {
            "DELETE FROM screening_editions WHERE digest = ?"
        } else {
            "UPDATE screening_editions SET passed = NULL, is_done = 0 WHERE digest = ?"
        };
        transaction.execute(sql!(end, digest)).await?;
        transaction.execute(sql!("DELETE FROM leases WHERE name = ?", lease_of(digest))).await?;
        transaction.commit().await
    }

    /// The queued profiles, up to a limit, and 1 for an unfinished pass.
    pub async fn screening_backlog(&self, digest: &str) -> Result<u32> {
        let count = sql!(
            "SELECT 1 - is_done + (SELECT count(*) FROM \
             (SELECT 1 FROM screening_queue WHERE edition = ? LIMIT ?) AS queued) \
             FROM screening_editions WHERE digest = ?",
            digest,
            BACKLOG_COUNTED_MAX,
            digest
        );
        self.row(count).await?.map_or(Ok(1), |it| it.get(0))
    }

    pub async fn screening_batch(&self, digest: &str) -> Result<Batch> {
        let mut batch = Batch::default();
        // The stamps are read first, so a profile that changes later stays in the queue.
        let queued = "SELECT account, stamp FROM screening_queue WHERE edition = ? LIMIT ?";
        for row in self.rows(sql!(queued, digest, u32::from(BATCH_PROFILES))).await? {
            batch.stamps.push((ProfileKey(row.get(0)?), row.get(1)?));
        }
        let ids = Vec::from_iter(batch.stamps.iter().map(|it| it.0.as_id()));
        let mut profiles = self.profiles(&ids).await?.0;
        let pass = "SELECT passed FROM screening_editions WHERE digest = ? AND is_done = 0";
        if let Some(row) = self.row(sql!(pass, digest)).await? {
            let mut step = PassStep { from: row.optional(0)?.map(ProfileKey), to: None };
            // This is the order of their keys.
            for class in [AccountClass::User, AccountClass::Hf] {
                let (all, limit) = (Filter::default(), usize::from(BATCH_PROFILES));
                let found = self.search_profiles(class, &all, step.from, limit).await?.found;
                step.to = found.last().map(|it| it.0);
                profiles.extend(found);
                if step.to.is_some() {
                    break;
                }
            }
            batch.pass = Some(step);
        }
        batch.profiles = Vec::from_iter(profiles);
        Ok(batch)
    }

    /// Call it once the batch's stops are stored. Returns whether this has ended the pass.
    pub async fn finish_screening_batch(&self, digest: &str, batch: &Batch) -> Result<bool> {
        if !batch.stamps.is_empty() {
            let stamps = batch.stamps.iter().map(|it| sql!("(?, ?)", it.0.as_id(), it.1)).collect();
            let delete = sql!("DELETE FROM screening_queue WHERE edition = ?", digest)
                .and(sql!("AND (account, stamp) IN (SELECT * FROM (VALUES"))
                .and_padded_list(stamps)
                .and(sql!(") AS screened)"));
            let mut transaction = self.begin().await?;
            // The triggers lock these rows in another order.
            transaction.lock("names").await?;
            transaction.execute(delete).await?;
            transaction.commit().await?;
        }
        let Some(PassStep { from, to }) = batch.pass else { return Ok(false) };
        let advance = sql!(
            "UPDATE screening_editions SET passed = ?, is_done = ? \
             WHERE digest = ? AND is_done = 0 AND passed IS NOT DISTINCT FROM ?",
            to.map(ProfileKey::as_id),
            to.is_none(),
            digest,
            from.map(ProfileKey::as_id)
        );
        Ok(self.execute(advance).await? > 0 && to.is_none())
    }
}

/// The name of the lease on an edition's work.
#[must_use]
pub fn lease_of(digest: &str) -> String {
    format!("screening {digest}")
}
