//! `webhooks`: the webhooks in the institution's database, without their secrets.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use clap::Subcommand;
use serde_json::{Value, to_value};
use tributary_gateway::webhooks::Webhook;

use crate::cluster::layout::Layout;
use crate::output::{Format, Rows, print_all_or_one};

const COLUMNS: &[&str] = &["id", "url", "status", "failures", "created"];

#[derive(Debug, Subcommand)]
pub enum WebhooksCommand {
    /// List the webhooks: active, failing or disabled.
    List,
    /// Show one webhook. JSON also has its filters and its cursor.
    Show {
        /// Its id.
        id: String,
    },
}

pub async fn run(root: &Path, command: WebhooksCommand, format: Format) -> Result<()> {
    ensure!(Layout::new(root).client().exists(), "{} holds no cluster", root.display());
    let (database, mut all) = (crate::database::open(root)?, Vec::new());
    if !database.is_absent() {
        all = database.webhooks(None).await?;
        // With SQLite, gateways keep webhooks in files, and copy them into the database.
        all.extend(database.webhook_copies().await?.into_iter().map(|it| it.row));
    }
    all.sort_by(|a, b| a.id.cmp(&b.id));
    all.dedup_by(|a, b| a.id == b.id);
    let (mut rows, mut documents) = (Rows::new(COLUMNS), Vec::new());
    for row in &all {
        let shown =
            Webhook::from_row(row).with_context(|| format!("cannot read webhook {}", row.id))?;
        let shown = to_value(shown)?;
        let text = |it: &Value| it.as_str().map_or_else(|| it.to_string(), str::to_owned);
        rows.push(COLUMNS.iter().map(|it| text(&shown[it])).collect());
        documents.push(shown);
    }
    let wanted = if let WebhooksCommand::Show { id } = command { Some(id) } else { None };
    print_all_or_one(format, rows, &documents, &["id"], wanted)
}
