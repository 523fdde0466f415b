//! `customers level` and `customers tag`, and what `customers show` tells of limits and orders.

use std::path::Path;

use anyhow::{Context as _, Result};
use clap::Subcommand;
use serde_json::{Value, json};
use tributary_client::compliance::{AccountCompliance, Profile, ProfileChange, Restriction};
use tributary_client::{AccountName, AskError, Client};
use tributary_reports::InstitutionNames;
use tributary_reports::charter::words::list;

use crate::accounts::names::{Found, Name, find_customer};
use crate::commands::definite;
use crate::features::compliance::policy::label;
use crate::features::records::documents::DocumentOptions;
use crate::output::{Format, Rows, cells, print};

#[derive(Debug, Subcommand)]
pub enum LevelCommand {
    /// Set a customer's KYC tier. Policies give the numbers their meaning.
    Level {
        /// Its name or id.
        name: Name,
        /// From 0, with which every account begins, to 255.
        level: u8,
        #[command(flatten)]
        evidence: DocumentOptions,
    },
    /// Add or remove tags that policies read. An account has at most 8, and the chain stores their text.
    Tag {
        /// Its name or id.
        name: Name,
        /// The tags to add.
        #[arg(required_unless_present = "remove")]
        tags: Vec<AccountName>,
        /// The tags to remove.
        #[arg(long, value_name = "TAGS", value_delimiter = ',')]
        remove: Vec<AccountName>,
        #[command(flatten)]
        evidence: DocumentOptions,
    },
}

pub async fn run(
    client: &Client,
    root: &Path,
    command: LevelCommand,
    format: Format,
) -> Result<()> {
    let (name, level, add_tags, remove_tags, evidence) = match command {
        LevelCommand::Level { name, level, evidence } => {
            (name, Some(level), Vec::new(), Vec::new(), evidence)
        }
        LevelCommand::Tag { name, tags, remove, evidence } => (name, None, tags, remove, evidence),
    };
    let evidence = evidence.fingerprint()?;
    let Found { id: account, label, .. } = find_customer(client, root, &name).await?;
    let change = ProfileChange { account, level, add_tags, remove_tags, evidence };
    definite(client.compliance().change_profile(change).await)?;
    let after = client.compliance().account(account).await.ok().flatten();
    let Profile { level, tags, evidence } =
        after.context("it is done, but cannot be read")?.profile;
    let mut rows = Rows::new(&["account", "level", "tags", "evidence"]);
    rows.push(cells![
        label.as_str(),
        level.to_string(),
        list(&tags),
        evidence.map(|it| it.to_string())
    ]);
    let document = json!({ "account": account, "name": label, "level": level, "tags": tags, "evidence": evidence });
    print(format, &rows, &document)
}

/// The lines and the field `compliance` of `customers show`. `None` for an account that has nothing of it.
pub async fn describe(client: &Client, customer: &Found) -> Result<Option<(Vec<String>, Value)>> {
    let found = match client.compliance().account(customer.id).await {
        // Older programs have no policies.
        Err(AskError::Refused(_)) => None,
        found => found?,
    };
    let Some(AccountCompliance { profile, totals, restriction, policies }) = found else {
        return Ok(None);
    };
    let (mut lines, money) = (Vec::new(), |amount| client.money(amount, customer.asset));
    if profile != Profile::default() || !policies.is_empty() {
        let tags = (!profile.tags.is_empty()).then(|| format!(", tags {}", list(&profile.tags)));
        let evidence = profile.evidence.map(|it| format!(", evidence {it}"));
        lines.push(format!(
            "level {}{}{}",
            profile.level,
            tags.unwrap_or_default(),
            evidence.unwrap_or_default()
        ));
    }
    // Only an institution's own policy needs its name, and the HF chain for it.
    let names = match policies.iter().any(|it| it.0.owner.is_some()) {
        true => InstitutionNames::read(client).await?,
        false => InstitutionNames(Vec::new()),
    };
    let policies: Vec<_> = policies.iter().map(|it| (label(it.0, &names), it.1)).collect();
    if !policies.is_empty() {
        lines.push(format!(
            "under {}",
            list(policies.iter().map(|it| format!("{}@{}", it.0, it.1)))
        ));
    }
    lines.extend(totals.map(|it| {
        format!(
            "paid {} today and {} this month, received {} today and {} this month",
            money(it.paid_today),
            money(it.paid_this_month),
            money(it.received_today),
            money(it.received_this_month)
        )
    }));
    let Restriction { is_blocked, amount } = restriction;
    lines.extend(is_blocked.then(|| "blocked by an order: see `legal-orders list`".to_owned()));
    lines.extend(
        (!amount.is_zero())
            .then(|| format!("{} blocked by order: see `legal-orders list`", money(amount))),
    );
    let policies: Vec<_> =
        policies.iter().map(|it| json!({ "policy": it.0, "version": it.1 })).collect();
    let document = json!({
        "level": profile.level,
        "tags": profile.tags,
        "evidence": profile.evidence,
        "policies": policies,
        "totals": totals,
        "is_blocked": is_blocked,
        "blocked_amount": amount,
    });
    Ok((!lines.is_empty()).then_some((lines, document)))
}
