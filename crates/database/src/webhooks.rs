//! Webhooks, their progress and their logs. The texts are JSON that the gateway defines.
//!
//! Only the deliverer that took a webhook last can write its progress. So a gateway that has lost
//! its lease without noticing cannot move the progress.

use crate::connection::Transaction;
use crate::sql::{Row, Sql, sql};
use crate::{Database, Result};

/// Attempts in the log of one webhook. One more replaces the oldest.
pub const DELIVERIES_MAX: u16 = 1_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebhookRow {
    pub id: String,
    pub definition: String,
    /// That of a replay as soon as it is ordered.
    pub progress: String,
    pub replay_keys: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebhookCopy {
    pub row: WebhookRow,
    pub directory: String,
}

/// One change. While it exists, no other begins. Each method that takes it commits it.
pub struct WebhookChange(Transaction);

impl Database {
    /// All, or the one with this id.
    pub async fn webhooks(&self, id: Option<&str>) -> Result<Vec<WebhookRow>> {
        self.rows(select(id)).await?.iter().map(read).collect()
    }

    pub async fn webhook_ids(&self) -> Result<Vec<String>> {
        self.rows(sql!("SELECT id FROM webhooks")).await?.iter().map(|it| it.get(0)).collect()
    }

    pub async fn change_webhooks(&self) -> Result<WebhookChange> {
        let mut transaction = self.begin().await?;
        transaction.lock("webhooks").await?;
        Ok(WebhookChange(transaction))
    }

    /// `false` if there is none.
    pub async fn delete_webhook(&self, id: &str) -> Result<bool> {
        let WebhookChange(mut transaction) = self.change_webhooks().await?;
        let count = transaction.execute(sql!("DELETE FROM webhooks WHERE id = ?", id)).await?;
        transaction.execute(sql!("DELETE FROM webhook_deliveries WHERE webhook = ?", id)).await?;
        // A blocked lease has no holder that would end it.
        transaction.execute(sql!("DELETE FROM leases WHERE name = ?", id)).await?;
        transaction.commit().await?;
        Ok(count > 0)
    }

    /// Newest first.
    pub async fn webhook_deliveries(&self, id: &str, count: u32) -> Result<Vec<String>> {
        self.rows(newest(id, count)).await?.iter().map(|it| it.get(0)).collect()
    }

    /// Shuts out all earlier deliverers, and returns the progress to go on from.
    pub async fn take_webhook(&self, id: &str, deliverer: &str) -> Result<Option<String>> {
        let mut transaction = self.begin().await?;
        let take = sql!(
            "UPDATE webhooks SET deliverer = ?, progress = COALESCE(replay, progress), replay = NULL
             WHERE id = ? RETURNING progress",
            deliverer,
            id
        );
        let progress = transaction.rows(take).await?.first().map(|it| it.get(0)).transpose()?;
        transaction.commit().await?;
        Ok(progress)
    }

    /// The definition. `None` after a deletion, the order of a replay, or a change of the deliverer.
    pub async fn webhook_to_deliver(&self, id: &str, deliverer: &str) -> Result<Option<String>> {
        let select = sql!(
            "SELECT definition FROM webhooks WHERE id = ? AND deliverer = ? AND replay IS NULL",
            id,
            deliverer
        );
        self.row(select).await?.map(|it| it.get(0)).transpose()
    }

    /// It changes nothing if the webhook has another deliverer, or if the call is a repetition.
    pub async fn save_webhook_progress(
        &self,
        id: &str,
        deliverer: &str,
        progress: &str,
        delivery: Option<&str>,
    ) -> Result<()> {
        let mut transaction = self.begin().await?;
        let save = sql!("UPDATE webhooks SET progress = ?", progress).and(sql!(
            "WHERE id = ? AND deliverer = ?",
            id,
            deliverer
        ));
        if transaction.execute(save).await? > 0
            && let Some(delivery) = delivery
        {
            log(&mut transaction, id, delivery).await?;
        }
        transaction.commit().await
    }

    pub async fn webhook_copies(&self) -> Result<Vec<WebhookCopy>> {
        let all =
            sql!("SELECT id, definition, progress, replay_keys, directory FROM webhook_copies");
        let rows = self.rows(all).await?;
        rows.iter().map(|it| Ok(WebhookCopy { row: read(it)?, directory: it.get(4)? })).collect()
    }

    pub async fn update_webhook_copies(&self, new: &[WebhookCopy], gone: &[String]) -> Result<()> {
        if new.is_empty() && gone.is_empty() {
            return Ok(());
        }
        let WebhookChange(mut transaction) = self.change_webhooks().await?;
        for id in gone {
            transaction.execute(sql!("DELETE FROM webhook_copies WHERE id = ?", id)).await?;
        }
        for WebhookCopy { row, directory } in new {
            transaction.execute(sql!("DELETE FROM webhook_copies WHERE id = ?", row.id)).await?;
            let insert = sql!(
                "INSERT INTO webhook_copies (id, definition, progress, replay_keys, directory)
                 VALUES (?, ?, ?, ?, ?)",
                row.id,
                row.definition,
                row.progress,
                row.replay_keys,
                directory
            );
            transaction.execute(insert).await?;
        }
        transaction.commit().await
    }
}

impl WebhookChange {
    pub async fn webhooks(&mut self, id: Option<&str>) -> Result<Vec<WebhookRow>> {
        self.0.rows(select(id)).await?.iter().map(read).collect()
    }

    /// The deliveries are newest first. A webhook that exists stays as it is.
    pub async fn create(mut self, row: &WebhookRow, deliveries: &[String]) -> Result<()> {
        let insert = sql!(
            "INSERT INTO webhooks (id, definition, progress, replay_keys) VALUES (?, ?, ?, ?)
             ON CONFLICT DO NOTHING",
            row.id,
            row.definition,
            row.progress,
            row.replay_keys
        );
        if self.0.execute(insert).await? > 0 && !deliveries.is_empty() {
            let insert = insert_deliveries(&row.id, DELIVERIES_MAX.into(), deliveries);
            self.0.execute(insert).await?;
        }
        self.0.commit().await
    }

    pub async fn redefine(mut self, row: &WebhookRow) -> Result<()> {
        let update =
            sql!("UPDATE webhooks SET definition = ? WHERE id = ?", row.definition, row.id);
        self.0.execute(update).await?;
        self.0.commit().await
    }

    pub async fn order_replay(mut self, row: &WebhookRow) -> Result<()> {
        let update = sql!(
            "UPDATE webhooks SET replay = ?, replay_keys = ? WHERE id = ?",
            row.progress,
            row.replay_keys,
            row.id
        );
        self.0.execute(update).await?;
        self.0.commit().await
    }
}

async fn log(transaction: &mut Transaction, id: &str, delivery: &str) -> Result<()> {
    let number = match transaction.row(newest(id, 1)).await? {
        Some(last) if last.get::<String>(0)? == delivery => return Ok(()),
        Some(last) => last.get::<i64>(1)? + 1,
        None => 1,
    };
    transaction.execute(insert_deliveries(id, number, &[delivery.to_owned()])).await?;
    let oldest = number - i64::from(DELIVERIES_MAX);
    let trim = sql!("DELETE FROM webhook_deliveries WHERE webhook = ? AND number = ?", id, oldest);
    transaction.execute(trim).await.map(drop)
}

/// They are numbered from `newest` down.
fn insert_deliveries(id: &str, newest: i64, deliveries: &[String]) -> Sql {
    let numbered = (1..=newest).rev().zip(deliveries);
    sql!("INSERT INTO webhook_deliveries (webhook, number, delivery) VALUES")
        .and_list(numbered.map(|(number, delivery)| sql!("(?, ?, ?)", id, number, delivery)))
}

fn newest(id: &str, count: u32) -> Sql {
    sql!("SELECT delivery, number FROM webhook_deliveries WHERE webhook = ?", id)
        .and(sql!("ORDER BY number DESC LIMIT ?", count))
}

fn select(id: Option<&str>) -> Sql {
    let all = sql!("SELECT id, definition, COALESCE(replay, progress), replay_keys FROM webhooks");
    match id {
        Some(id) => all.and(sql!("WHERE id = ?", id)),
        None => all,
    }
}

fn read(row: &Row) -> Result<WebhookRow> {
    let (id, definition) = (row.get(0)?, row.get(1)?);
    Ok(WebhookRow { id, definition, progress: row.get(2)?, replay_keys: row.get(3)? })
}
