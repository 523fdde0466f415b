//! `policies try`: what a file would have done to the payments in the warehouse.

mod replay;

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};

use anyhow::Result;
use clap::Args;
use serde_json::json;
use tributary_client::compliance::{
    Consequence, PolicyId, PolicyVersion, Release, ReleasedPolicy, Rule, Scope,
};
use tributary_client::{Balance, Client, Hash, TimeMs};
use tributary_objects::Location;
use tributary_reports::currency;
use tributary_service::runtime::spawn_blocking;
use tributary_warehouse::{Scope as WarehouseScope, Summary};

use self::replay::Replay;
use super::file::{self, consequence_word};
use super::release::ScopeOptions;
use crate::accounts::names::HurriedLabels;
use crate::audit::warehouse::{fold_blocks, local_store};
use crate::cluster::layout::Layout;
use crate::exit::tell;
use crate::output::{Format, Rows, cells, print, print_line};
use crate::times::{Period, iso};

const COLUMNS: &[&str] =
    &["rule", "then", "account", "payments", "amount", "fees", "currency", "first", "first_id"];
const IN_TABLE: &[&str] = &["rule", "then", "account", "payments", "amount", "fees", "first"];
const APPROXIMATE: &str = "This is an estimate. It tests only this file, and only payments that were \
    accepted. What it refuses does not count towards the totals, but balances stay as they really \
    were, with held money in them. It takes every approval as given, and every fee as payable. \
    It tests no issuer, no capture and no leg from a hold. Its fees count towards the totals \
    only with --own.";
const WITHOUT_PROFILES: &str =
    "A member's warehouse has no levels and tags, so every account has level 0 and no tags here.";

#[derive(Debug, Args)]
pub struct TryArguments {
    /// The rules, as TOML.
    file: PathBuf,
    /// Try it as your institution's own policy, whose fees count towards limits.
    #[arg(long)]
    own: bool,
    #[command(flatten)]
    period: Period,
    #[command(flatten)]
    scope: ScopeOptions,
    /// The warehouse: a directory, or s3://BUCKET/PREFIX. By default that of the local cluster.
    #[arg(long, env = "TRIBUTARY_WAREHOUSE", value_name = "STORE")]
    store: Option<Location>,
    /// Most accounts that are listed for each rule. Those with the most payments come first.
    #[arg(long, default_value_t = 100)]
    limit: usize,
}

pub async fn run(
    client: &Client,
    root: &Path,
    arguments: TryArguments,
    format: Format,
) -> Result<()> {
    let (period, cluster) = (arguments.period.range()?, *client.cluster());
    let rules = file::compile(client, &arguments.file, format).await?;
    let scope = arguments.scope.over(client, Scope::default()).await?;
    let location =
        arguments.store.map_or_else(|| local_store(&Layout::new(root), "--store"), Ok)?;
    let owner = arguments.own.then(|| client.institution());
    let policy = PolicyId { owner, name: "trial".parse()? };
    let tried = rules.clone();
    let read = move || read(&location, cluster, policy, &tried, scope, &period);
    let (replay, summary) = spawn_blocking(read).await??;
    report(client, root, &rules, (&replay, &summary), arguments.limit, format).await
}

async fn report(
    client: &Client,
    root: &Path,
    rules: &[Rule],
    (replay, summary): (&Replay, &Summary),
    limit: usize,
    format: Format,
) -> Result<()> {
    let mut by_rule = BTreeMap::<_, Vec<_>>::new();
    for (&(rule, account), finding) in &replay.findings {
        by_rule.entry(usize::from(rule)).or_default().push((account, finding));
    }
    let (mut rows, mut labels) =
        (Rows::new(COLUMNS).in_table(IN_TABLE), HurriedLabels::new(client, root));
    let (mut documents, mut sentences) = (Vec::new(), Vec::new());
    for (place, Rule { name, then, when, .. }) in rules.iter().enumerate() {
        let mut all = by_rule.remove(&place).unwrap_or_default();
        all.sort_by_key(|(_, it)| (std::cmp::Reverse(it.payments), it.first));
        let (count, word) = (all.len(), consequence_word(then));
        let payments: u64 = all.iter().map(|(_, it)| it.payments).sum();
        let asset = when.asset.filter(|_| matches!(then, Consequence::Fee(_)));
        let fees =
            asset.map(|it| client.money(all.iter().map(|it| it.1.fees).sum::<Balance>(), it));
        let sum = fees.as_ref().map(|it| format!(", {it} in all")).unwrap_or_default();
        sentences.push(format!("{name} ({word}): payments {payments}, accounts {count}{sum}"));
        all.truncate(limit);
        labels.prefetch(&all.iter().map(|it| it.0).collect::<Vec<_>>()).await;
        let mut accounts = Vec::new();
        for (account, it) in all {
            let (label, code, (time, id)) =
                (labels.of(account).await, currency(client, it.asset), it.first);
            let (amount, fee) = (
                client.money(it.amount, it.asset),
                asset.map(|asset| client.money(it.fees, asset)),
            );
            accounts.push(json!({
                "account": account, "name": label, "payments": it.payments, "amount": it.amount,
                "fees": it.fees, "currency": code, "first": iso(time), "first_id": id,
            }));
            let (count, id) = (it.payments.to_string(), id.to_string());
            rows.push(cells![name.as_str(), word, label, count, amount, fee, code, iso(time), id]);
        }
        documents.push(json!({
            "name": name, "then": word, "payments": payments, "account_count": count,
            "fees": fees.map(|it| it.minor()), "accounts": accounts,
        }));
    }
    let mut notes = vec![APPROXIMATE];
    notes.extend((summary.scope != WarehouseScope::Cluster).then_some(WITHOUT_PROFILES));
    let until = summary.heads.values().map(|it| it.time).max().map(iso).unwrap_or_default();
    let tested = replay.tested;
    print(
        format,
        &rows,
        &json!({ "tested": tested, "until": until, "rules": documents, "notes": notes }),
    )?;
    if format == Format::Table {
        print_line!("\n{}", sentences.join("\n"))?;
    }
    tell(&format!(
        "Payments tested: {tested}. The warehouse reaches to {until}.\n{}",
        notes.join("\n")
    ));
    Ok(())
}

/// From the first block on, because totals and balances need what came before the period.
fn read(
    location: &Location,
    cluster: Hash,
    policy: PolicyId,
    rules: &[Rule],
    scope: Scope,
    period: &Range<TimeMs>,
) -> Result<(Replay, Summary)> {
    let release = Release { policy, scope, version: Some(1), canary: None };
    let table = PolicyVersion { policy, version: 1, rules: rules.to_vec() };
    let released = ReleasedPolicy::new(release, vec![table]);
    let new = |scope| Ok(Replay::new(released.clone(), scope, period.clone()));
    fold_blocks(location, cluster, TimeMs::default()..period.end, new, |replay, block| {
        replay.add(block);
        Ok(())
    })
}
