//! `merchants show`: how one merchant's balance comes about, and its newest movements.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use clap::Args;
use serde_json::{Value, json};
use tributary_client::{AccountStatus, Balance, Client, MerchantReport, MerchantTotals, Unsettled};

use crate::accounts::names::{Found, Name, find_merchant, labels, profile};
use crate::audit::verify::{Proof, write};
use crate::commands::currency;
use crate::exit::tell;
use crate::output::{Extended, Format, Rows, cells, movement_cell, print, print_line, quoted};
use crate::times::{Period, iso};
use tributary_reports::texts::shown_reference;
use tributary_reports::{Blocked, Line, Term, sum_lines};

/// After this, commission stays among the refunds, and their remark says so.
const TRANSFERRED_WAIT: Duration = Duration::from_secs(3);

const COLUMNS: &[&str] = &[
    "chain",
    "received",
    "refunded",
    "swept",
    "funded",
    "unsettled_received",
    "unsettled_refunded",
    "waiting_refunds",
    "as_of_height",
    "as_of_time_ms",
    "currency",
    "on_its_way",
    "settled_at",
];
const IN_TABLE: &[&str] =
    &["chain", "received", "refunded", "on_its_way", "waiting_refunds", "settled_at"];
const HISTORY_COLUMNS: [&str; Line::COLUMNS.len() + 1 + Line::TRAILING_COLUMNS.len()] = {
    let mut all = ["movement"; _];
    all.split_at_mut(Line::COLUMNS.len()).0.copy_from_slice(Line::COLUMNS);
    all.split_at_mut(Line::COLUMNS.len() + 1).1.copy_from_slice(Line::TRAILING_COLUMNS);
    all
};
const HISTORY_IN_TABLE: &[&str] =
    &["time", "movement", "counterparty", "amount", "reference", "chain", "position", "id"];
const HISTORY_DEFAULT: u32 = 20;
/// A history is held in memory. A statement is not, and has no limit.
const HISTORY_MAX: i64 = 1_000_000;

#[derive(Debug, Args)]
pub struct MerchantArguments {
    /// Its name, INSTITUTION/NAME, or its id.
    name: Name,
    /// Also write a proof of its balance to this file.
    #[arg(long, value_name = "FILE")]
    proof: Option<PathBuf>,
    /// First wait until everything committed by now is settled.
    #[arg(long)]
    settled: bool,
    /// Show its newest movements, 20 by default, instead of its chains.
    #[arg(long, value_name = "COUNT")]
    #[arg(value_parser = clap::value_parser!(u32).range(..=HISTORY_MAX))]
    history: Option<Option<u32>>,
    #[command(flatten)]
    period: Period,
}

pub async fn run(
    client: &Client,
    root: &Path,
    arguments: &MerchantArguments,
    format: Format,
) -> Result<()> {
    let found = find_merchant(client, root, &arguments.name).await?;
    let name = &found.label;
    if arguments.settled {
        client.wait_until_settled().await?;
    }
    let report = client.merchant(found.id).await?;
    let report = report.with_context(|| format!("there is no merchant named {name}"))?;
    if let Some(path) = &arguments.proof {
        let proof = client.prove_balance(found.id).await?;
        let proof = proof.with_context(|| format!("{name} has no proof yet"))?;
        write(path, &Proof::Balance(Box::new(proof)))?;
    }
    let (mut rows, in_flight) = chains(client, &report);
    let merchant = &report.merchant.value;
    let totals = MerchantTotals::of(merchant);
    let read = tokio::time::timeout(TRANSFERRED_WAIT, Box::pin(client.transferred(merchant))).await;
    let transferred = read.ok().and_then(Result::ok).flatten();
    let blocked = Blocked::read(client, found.id).await?;
    let first = json!({
        "merchant": blocked.merchant(merchant),
        "net": totals.net(),
        "height": report.merchant.height,
        "time_ms": report.merchant.time,
        "in_flight": in_flight,
    });
    let profile = profile::read(client, root, found.id).await;
    let mut more = json!({
        "currency": currency(client, merchant.asset),
        "paid_out": totals.paid_out,
        "paid_in": totals.paid_in,
        "on_its_way": report.on_its_way(),
        "time_iso": iso(report.merchant.time),
        "available": blocked.available(report.available()),
        "float": report.float(),
        "transferred": transferred,
    });
    blocked.add_to(&mut more);
    profile::extend_json(&mut more, found.id, &profile);
    if arguments.history.is_some() || arguments.period.is_given() {
        let lines = history(client, root, &found, arguments).await?;
        rows = Rows::new(&HISTORY_COLUMNS).in_table(HISTORY_IN_TABLE);
        for line in &lines {
            let mut cells = line.cells();
            cells.push(movement_cell(line.words, format));
            cells.extend(line.trailing_cells());
            let reference = shown_reference(&line.movement.entry.payment, &line.texts);
            let in_table = (format == Format::Table).then(|| ("reference", reference.into()));
            rows.push_named(HISTORY_COLUMNS.into_iter().zip(cells).chain(in_table));
        }
        more["history"] = lines.iter().map(Line::json).collect();
    }
    if format == Format::Table {
        profile::print_head(&profile)?;
        explain(client, name, &report, blocked, transferred)?;
    }
    print(format, &rows, &Extended { first, more })
}

async fn history(
    client: &Client,
    root: &Path,
    merchant: &Found,
    arguments: &MerchantArguments,
) -> Result<Vec<Line>> {
    let count = arguments.history.flatten().unwrap_or(HISTORY_DEFAULT) as usize;
    let movements = client.movements(merchant.id, arguments.period.range()?, count + 1).await?;
    if movements.len() > count {
        let name = quoted(&merchant.label);
        tell(&format!(
            "Only the newest {count} movements are shown; `merchants statement {name}` has all."
        ));
    }
    let (mut labels, mut lines) = (labels(client, root), Vec::new());
    let parties: Vec<_> = movements.iter().map(|it| it.counterparty).collect();
    labels.prefetch(&parties).await;
    let payments: Vec<_> = movements.iter().take(count).map(|it| it.entry.payment).collect();
    for (movement, texts) in
        movements.into_iter().zip(crate::payments::texts::of_all(root, &payments).await)
    {
        let mut line = Line::of(&mut labels, movement).await?;
        line.texts = texts;
        lines.push(line);
    }
    Ok(lines)
}

fn explain(
    client: &Client,
    name: &str,
    report: &MerchantReport,
    blocked: Blocked,
    transferred: Option<Balance>,
) -> Result<()> {
    let (at, merchant) = (&report.merchant, &report.merchant.value);
    let money = |minor: Balance| client.money(minor, merchant.asset);
    print_line!(
        "{name} ({}), {}",
        merchant.account,
        blocked.describe(merchant.status, client, merchant.asset)
    )?;
    print_line!("as of block {} of chain {}, {}\n", at.height, at.chain, iso(at.time))?;
    let mut lines = Vec::from(
        Term::of_merchant(&MerchantTotals::of(merchant), transferred).map(|it| it.line(money)),
    );
    lines.push(("= balance", money(merchant.balance), ""));
    let when = match merchant.status {
        _ if blocked.orders.is_blocked => "until the regulator lifts its block",
        AccountStatus::Frozen => "can be withdrawn once the merchant is reopened",
        _ => "can be withdrawn now",
    };
    lines.push(("  available", money(blocked.available(report.available())), when));
    let target = money(merchant.float.target.into());
    let remark = format!("on the user chains for refunds; the target is {target} on each");
    if !report.float().is_zero() || !merchant.float.target.is_zero() {
        lines.push(("  float", money(report.float()), &remark));
    }
    lines.push(("  on its way", money(report.on_its_way()), "final, and not in the balance yet"));
    print_line!("{}", sum_lines(&lines))
}

/// For each user chain: what is settled, and what is not settled yet.
fn chains(client: &Client, report: &MerchantReport) -> (Rows, Vec<Value>) {
    let merchant = &report.merchant.value;
    let money = |minor: Balance| client.money(minor, merchant.asset);
    let (mut rows, mut documents) = (Rows::new(COLUMNS).in_table(IN_TABLE), Vec::new());
    for proxy in &report.proxies {
        let known = merchant.chains.iter().find(|known| known.chain == proxy.chain);
        let settled = known.map(|known| known.counters).unwrap_or_default();
        let unsettled @ Unsettled { received, refunded, .. } = report.unsettled(proxy);
        rows.push(cells![
            proxy.chain.to_string(),
            money(settled.received.into()),
            money(settled.refunded.into()),
            money(settled.swept.into()),
            money(settled.funded.into()),
            money(received),
            money(refunded),
            proxy.value.waiting.to_string(),
            known.map_or(0, |known| known.as_of_height.get()).to_string(),
            known.map_or(0, |known| known.as_of_time.get()).to_string(),
            currency(client, merchant.asset),
            money(unsettled.on_its_way()),
            known.filter(|known| known.epoch > 0).map(|known| iso(known.as_of_time)),
        ]);
        documents.push(json!({
            "chain": proxy.chain,
            "unsettled_received": received,
            "unsettled_refunded": refunded,
            "waiting_refunds": proxy.value.waiting,
            "waiting_amount": proxy.value.waiting_amount,
            "proxy_balance": proxy.value.balance,
        }));
    }
    (rows, documents)
}
