//! Closes, releases and shows windows.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use tributary_client::{AssetEntry, Schedule, WindowError, WindowReport};
use tributary_reports::clearing::{
    AWAITS_WIRES, NEEDS_ROUTER, SettlementBanks, WINDOW_COLUMNS, pacs009_with_banks,
    transfer_status, window_rows,
};

use super::context::ClearingContext;
use super::decide::show_scheme;
use crate::audit::verify::{self, Proof};
use crate::commands::definite;
use crate::exit::{OutcomeUnknown, tell};
use crate::output::{self, Format, Rows, print};
use crate::times::iso;

const IN_TABLE: &[&str] = &[
    "window",
    "member",
    "paid",
    "received",
    "carried",
    "net",
    "payments_made",
    "payments_received",
    "transfer",
];

pub(super) async fn close(context: &ClearingContext, number: Option<u64>) -> Result<()> {
    let scheme = context.scheme().await?;
    let number = number.unwrap_or(scheme.windows + 1);
    let again = || format!("window {number} (to repeat this, run `clearing close {number}`)");
    let closed = outcome(context.client.clearing().close(scheme.asset.id, number).await)
        .with_context(again)?;
    tell(&format!("Window {number} of {} is closed.", scheme.asset.code));
    for chain in closed.late {
        tell(&format!(
            "warning: chain {chain} has not reported, so its last payments go into the next window."
        ));
    }
    show(context, number, None).await.with_context(again)
}

pub(super) async fn release(context: &ClearingContext, number: u64) -> Result<()> {
    outcome(context.client.clearing().release(context.scheme().await?.asset.id, number).await)?;
    show(context, number, None).await
}

pub(super) async fn schedule(
    context: &ClearingContext,
    every: Option<Duration>,
    offset: Option<Duration>,
) -> Result<()> {
    let (asset, ms) = (context.scheme().await?.asset, |it: Duration| {
        u64::try_from(it.as_millis()).unwrap_or(u64::MAX)
    });
    let schedule =
        every.map(|every| Schedule { period_ms: ms(every), offset_ms: offset.map_or(0, ms) });
    definite(context.client.clearing().schedule(asset.id, schedule).await)?;
    show_scheme(context, &asset).await
}

pub(super) async fn show(
    context: &ClearingContext,
    number: u64,
    proof_file: Option<&Path>,
) -> Result<()> {
    ensure!(context.format != Format::Pacs009 || context.client.observer().is_none(), NEEDS_ROUTER);
    let scheme = context.scheme().await?;
    let asset = scheme.asset.clone();
    if context.client.clearing().awaited_wires(&scheme).await?.is_some() {
        ensure!(context.format != Format::Pacs009, AWAITS_WIRES);
        tell(&format!("warning: {AWAITS_WIRES}."));
    }
    let missing = || format!("{} has no closed window {number} that you may read", asset.code);
    let proof =
        context.client.clearing().prove(asset.id, Some(number)).await?.with_context(missing)?;
    proof.verify(context.client.genesis()).context("the proof of the window does not hold")?;
    let report = proof.window().with_context(missing)?;
    if let Some(path) = proof_file {
        verify::write(path, &Proof::Clearing(Box::new(proof)))?;
    }
    for withheld in report.transfers.iter().filter(|it| it.awaits_release()) {
        let name = context.names.name(withheld.member);
        tell(&format!(
            "The payout to {name} must not be wired before `clearing release {number}` has taken it from its headroom."
        ));
    }
    if context.format != Format::Pacs009 {
        return print(
            context.format,
            &rows(context, &asset, std::slice::from_ref(&report)),
            &document(context, &asset, &report),
        );
    }
    let file = context.settlement_file.display();
    let banks =
        SettlementBanks::read(&context.settlement_file).with_context(|| file.to_string())?;
    let xml = pacs009_with_banks(
        context.client.cluster(),
        &report,
        &scheme,
        &context.names,
        banks.as_ref(),
    )?;
    let own = report.transfers.iter().find(|it| Some(it.member) == scheme.backing.agent());
    if let Some(own) = own.filter(|it| it.is_open()) {
        let name = context.names.name(own.member);
        tell(&format!(
            "The agent's own line needs no wire. Book it, and confirm it with `clearing settle {number} {name}`."
        ));
    }
    if xml.is_none() {
        tell("No transfer is to be made, so nothing is written.");
    } else if banks.is_none() {
        tell(&format!(
            "warning: the parties have no BICs and accounts, because there is no {file}."
        ));
    }
    output::write(&xml.unwrap_or_default())
}

pub(super) async fn list(context: &ClearingContext, limit: u32) -> Result<()> {
    let (asset, mut reports) = (context.scheme().await?.asset, Vec::<WindowReport>::new());
    while let left @ 1.. = limit.saturating_sub(u32::try_from(reports.len())?) {
        let before = reports.last().map(|it| it.window.number);
        let page = context.client.clearing().windows(asset.id, before, left).await?;
        if page.is_empty() {
            break;
        }
        reports.extend(page);
    }
    let documents: Vec<_> = reports.iter().map(|it| document(context, &asset, it)).collect();
    print(context.format, &rows(context, &asset, &reports), &documents)
}

pub(super) fn outcome<T>(result: Result<T, WindowError>) -> Result<T> {
    match result {
        Err(WindowError::Order(error)) => definite(Err(error)),
        Err(WindowError::Read(error)) => Err(error)
            .context(OutcomeUnknown("the outcome is unknown; repeat the command".to_owned())),
        result => Ok(result?),
    }
}

fn rows(context: &ClearingContext, asset: &AssetEntry, reports: &[WindowReport]) -> Rows {
    let mut rows = Rows::new(WINDOW_COLUMNS)
        .in_table(IN_TABLE)
        .titled(&[("payments_made", "out"), ("payments_received", "in")]);
    reports
        .iter()
        .flat_map(|it| window_rows(it, asset, &context.names))
        .for_each(|row| rows.push(row));
    rows
}

fn document(context: &ClearingContext, asset: &AssetEntry, report: &WindowReport) -> Value {
    let members = report.transfers.iter().map(|it| {
        let (line, turnover) = (it.line, it.line.turnover);
        json!({
            "member": context.names.name(it.member), "paid": turnover.paid, "received": turnover.received,
            "carried": line.carried, "net": line.net(), "payments_made": turnover.payments_made,
            "payments_received": turnover.payments_received, "transfer": transfer_status(it),
            "wire": it.settled.as_ref().map(|(_, wire)| &wire.key),
        })
    });
    let heights = report
        .window
        .heights
        .iter()
        .map(|(chain, height)| json!({ "chain": chain, "height": height }));
    json!({
        "window": report.window.number, "currency": asset.code, "agent": context.names.name(report.window.agent),
        "opened": iso(report.window.opened), "closed": iso(report.closed),
        "heights": heights.collect::<Value>(), "members": members.collect::<Value>(),
    })
}
