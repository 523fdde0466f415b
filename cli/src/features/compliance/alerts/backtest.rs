//! `aml-alerts backtest`: the alerts that settings would have raised for the payments in the warehouse.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use serde_json::json;
use toml::{Table, Value};
use tributary_client::Access;
use tributary_objects::Location;
use tributary_observer::alerts::backtest::Backtest;
use tributary_observer::alerts::settings::AlertSettings;
use tributary_service::runtime::spawn_blocking;
use tributary_warehouse::{Scope, Summary};

use crate::accounts::names::HurriedLabels;
use crate::audit::warehouse::{fold_blocks, local_store};
use crate::cluster::layout::Layout;
use crate::connect::connect;
use crate::exit::{WrongUsage, tell};
use crate::output::{Format, Rows, cells, print, print_line};
use crate::times::{Period, iso};

const COLUMNS: &[&str] = &["time", "pattern", "name", "payments", "account"];
const OF_MEMBER: &str = "A member's warehouse lacks transfers between other institutions, so cycles \
    through them are missed. FX payments count only if it has both ends.";

#[derive(Debug, Args)]
pub struct BacktestArguments {
    /// TOML with a section `[alerts]`, such as an observer's settings. Without it, the defaults apply.
    file: Option<PathBuf>,
    /// Change a setting of that section, such as payers=8. Can be repeated.
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
    #[command(flatten)]
    period: Period,
    /// The warehouse: a directory, or s3://BUCKET/PREFIX. By default that of the local cluster.
    #[arg(long, env = "TRIBUTARY_WAREHOUSE", value_name = "STORE")]
    warehouse: Option<Location>,
    /// How many alerts to list, oldest first. The totals count all.
    #[arg(long, default_value_t = 100)]
    count: u16,
}

pub async fn run(root: &Path, arguments: BacktestArguments, format: Format) -> Result<()> {
    let wrong = |error: anyhow::Error| WrongUsage(format!("{error:#}"));
    let settings = read_settings(arguments.file.as_deref(), &arguments.set).map_err(wrong)?;
    let (period, client) = (arguments.period.range()?, connect(root).await?);
    let (access, cluster) = (client.access(), *client.cluster());
    ensure!(
        matches!(access, Access::Institution(_) | Access::Auditor),
        "a backtest needs the certificate of a front-end or an auditor"
    );
    let (assets, tried) = (client.assets().await?, settings.clone());
    let (from, count) = (period.start, usize::from(arguments.count));
    let new = move || Backtest::new(&tried, &assets, access, from, count);
    let needed = new().map_err(wrong)?.since()..period.end;
    let location =
        arguments.warehouse.map_or_else(|| local_store(&Layout::new(root), "--warehouse"), Ok)?;
    let begin = move |scope: Scope| -> Result<Backtest> {
        if let (Scope::Member(member), Access::Institution(own)) = (scope, access) {
            ensure!(member == own, "the warehouse is of another member: {scope}");
        }
        new()
    };
    let read = move || {
        fold_blocks(&location, cluster, needed, begin, |it, block| {
            it.add(block.time, block.completed())
        })
    };
    let (backtest, summary) = spawn_blocking(read).await??;
    report(HurriedLabels::new(&client, root), &settings, &backtest, &summary, format).await
}

fn read_settings(file: Option<&Path>, changes: &[String]) -> Result<AlertSettings> {
    let mut section = Table::new();
    if let Some(file) = file {
        let name = || file.display().to_string();
        let text = std::fs::read_to_string(file).with_context(name)?;
        section = match text.parse::<Table>().with_context(name)?.remove("alerts") {
            Some(Value::Table(found)) => found,
            _ => bail!("{} has no section `[alerts]`", name()),
        };
    }
    for change in changes {
        let parsed = change.strip_prefix("alerts.").unwrap_or(change).parse::<Table>();
        section.extend(parsed.with_context(|| {
            format!("--set {change}: write it like payers=8 or 'limits=[\"GBP=1000.00\"]'")
        })?);
    }
    section.entry("store").or_insert_with(|| Value::from("."));
    Value::Table(section).try_into::<AlertSettings>().context("`[alerts]`")
}

async fn report(
    mut labels: HurriedLabels,
    settings: &AlertSettings,
    backtest: &Backtest,
    summary: &Summary,
    format: Format,
) -> Result<()> {
    let (found, mut notes) = (&backtest.findings, backtest.notes());
    let (mut rows, mut alerts) = (Rows::new(COLUMNS).in_table(&COLUMNS[..4]), Vec::new());
    let accounts = Vec::from_iter(found.alerts.iter().map(|it| it.account));
    labels.prefetch(&accounts).await;
    for it in &found.alerts {
        let (name, time, count) = (labels.of(it.account).await, iso(it.time), it.payment_count);
        let ids = Vec::from_iter(it.payments.iter().map(|payment| payment.id));
        alerts.push(json!({
            "time": time, "pattern": it.pattern, "name": name, "account": it.account,
            "payment_count": count, "payment_ids": ids,
        }));
        rows.push(cells![
            time,
            it.pattern.as_str(),
            name,
            count.to_string(),
            it.account.to_string()
        ]);
    }
    let (mut patterns, mut lines) = (BTreeMap::new(), Vec::new());
    for (pattern, (count, accounts)) in &found.patterns {
        patterns.insert(pattern.as_str(), json!({ "alerts": count, "accounts": accounts.len() }));
        lines.push(format!("{}: alerts {count}, accounts {}", pattern.as_str(), accounts.len()));
    }
    if found.patterns.values().map(|it| it.0).sum::<usize>() > alerts.len() {
        notes.push("There are more alerts than listed: raise --count.".to_owned());
    }
    notes.extend((summary.scope != Scope::Cluster).then(|| OF_MEMBER.to_owned()));
    let until = summary.heads.values().map(|it| it.time).max().map(iso).unwrap_or_default();
    let (tested, flagged, customers) = (found.tested, found.flagged(), found.customers.len());
    let document = json!({
        "settings": settings, "tested": tested, "customers": customers, "flagged": flagged,
        "patterns": patterns, "alerts": alerts, "window_payments": found.window_payments,
        "until": until, "notes": notes,
    });
    print(format, &rows, &document)?;
    if format == Format::Table {
        let share = 100.0 * flagged as f64 / customers.max(1) as f64;
        lines.push(format!("Flagged {flagged} of {customers} active customers ({share:.2}%)"));
        print_line!("\n{}", lines.join("\n"))?;
    }
    notes.insert(0, format!("Payments tested: {tested}. The warehouse reaches to {until}."));
    tell(&notes.join("\n"));
    Ok(())
}
