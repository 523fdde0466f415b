//! The agent confirms wires, and every member reads its own in the log.

use anyhow::{Context as _, Result, bail};
use clap::{Args, Subcommand};
use serde_json::json;
use tributary_client::{
    AmountText, BankTotals, ClearingEvent, TimeMs, WindowError, Wire, WireKey, WirePurpose,
};
use tributary_reports::clearing::{event_words, wire_words};

use super::context::{ClearingContext, amount_in};
use super::decide::show_scheme;
use super::windows::outcome;
use crate::commands::definite;
use crate::exit::tell;
use crate::output::{Format, Rows, cells, print, print_line};
use crate::times::{iso, parse_time};

#[derive(Debug, Subcommand)]
pub enum WireCommand {
    /// As the agent: add collateral that has arrived, or remove it before you wire it back.
    Cover {
        #[command(flatten)]
        wire: WireArguments,
        /// With all its decimals, or in minor units.
        #[arg(long, value_name = "AMOUNT", required_unless_present = "remove")]
        add: Option<AmountText>,
        /// It is refused while the member needs this cover.
        #[arg(long, value_name = "AMOUNT", conflicts_with = "add")]
        remove: Option<AmountText>,
        /// A restore has lost this wire, and its money has moved already.
        #[arg(long)]
        lost: bool,
    },
    /// As the agent: confirm the wire that settles a member's part of a window.
    Settle {
        /// The window's number.
        window: u64,
        #[command(flatten)]
        wire: WireArguments,
        /// No money is wired: take a debt from the member's cover, or add a claim to it.
        #[arg(long)]
        by_cover: bool,
        /// A restore has lost this wire, and its money has moved already.
        #[arg(long)]
        lost: bool,
    },
    /// As the agent: enter a wire for a window that a restore has lost. The next window carries it.
    Carry {
        #[command(flatten)]
        wire: WireArguments,
        /// What the member has paid you.
        #[arg(long, value_name = "AMOUNT", required_unless_present = "paid_out")]
        paid_in: Option<AmountText>,
        /// What you have paid the member.
        #[arg(long, value_name = "AMOUNT", conflicts_with = "paid_in")]
        paid_out: Option<AmountText>,
    },
}

#[derive(Debug, Args)]
pub struct WireArguments {
    /// The member's name or number.
    member: String,
    /// Your name for the wire, such as the bank's reference. Each counts only once, and never expires.
    #[arg(long = "wire-reference", alias = "key", value_name = "TEXT")]
    key: WireKey,
}

#[derive(Debug, Args)]
pub struct Totals {
    /// The start of the statement, before the backup: 2026-03-01T00:00:00Z.
    #[arg(long, value_name = "TIME", value_parser = parse_time, requires_all = ["paid_in", "paid_out", "last_window"])]
    since: Option<TimeMs>,
    /// All that members have wired you since then.
    #[arg(long, value_name = "AMOUNT", requires = "since")]
    paid_in: Option<AmountText>,
    /// All that you have wired members since then, or have ordered.
    #[arg(long, value_name = "AMOUNT", requires = "since")]
    paid_out: Option<AmountText>,
    /// The last window that was closed before the restore, or 0.
    #[arg(long, value_name = "N", requires = "since")]
    last_window: Option<u64>,
}

pub(super) async fn confirm(context: &ClearingContext, command: WireCommand) -> Result<()> {
    let (clearing, asset) = (context.client.clearing(), context.scheme().await?.asset);
    let amount =
        |text: Option<AmountText>| anyhow::Ok(amount_in(&text.context("give an amount")?, &asset)?);
    let (WireArguments { member, key }, purpose, is_lost) = match command {
        WireCommand::Cover { wire, add, remove: None, lost } => {
            (wire, WirePurpose::AddCover(amount(add)?), lost)
        }
        WireCommand::Cover { wire, remove, lost, .. } => {
            (wire, WirePurpose::RemoveCover(amount(remove)?), lost)
        }
        WireCommand::Settle { window, wire, by_cover: false, lost } => {
            (wire, WirePurpose::Settle(window), lost)
        }
        WireCommand::Settle { window, wire, lost, .. } => {
            (wire, WirePurpose::SettleByCover(window), lost)
        }
        WireCommand::Carry { wire, paid_in, paid_out: None } => {
            (wire, WirePurpose::PaidIn(amount(paid_in)?), true)
        }
        WireCommand::Carry { wire, paid_out, .. } => {
            (wire, WirePurpose::PaidOut(amount(paid_out)?), true)
        }
    };
    let earlier = clearing.wire(asset.id, &key).await?;
    let wire = Wire { key, member: context.member(&member)?, purpose, is_lost };
    definite(clearing.confirm(asset.id, wire.clone()).await)?;
    let (member, key, words) =
        (context.names.name(wire.member), wire.key.as_str(), wire_words(&wire, &asset));
    if context.format == Format::Table {
        let again = earlier
            .map(|it| format!(" It was confirmed at {}, so nothing has changed.", iso(it.time)));
        return print_line!("{member}: {words}, under {key:?}.{}", again.unwrap_or_default());
    }
    let document = json!({ "currency": asset.code, "member": member, "key": key, "purpose": purpose, "repeated": earlier.is_some() });
    let mut rows = Rows::new(&["currency", "member", "key", "what", "repeated"]);
    rows.push(cells![asset.code.as_str(), member, key, words, earlier.is_some().to_string()]);
    print(context.format, &rows, &document)
}

pub(super) async fn resume(context: &ClearingContext, totals: Totals) -> Result<()> {
    let (clearing, scheme) = (context.client.clearing(), context.scheme().await?);
    let Some(epoch) = clearing.awaited_wires(&scheme).await? else {
        tell("No restore waits for wires, so nothing has changed.");
        return show_scheme(context, &scheme.asset).await;
    };
    let was_paused = clearing.is_paused(&scheme).await?;
    if let (Some(since), Some(paid_in), Some(paid_out), Some(last_window)) =
        (totals.since, totals.paid_in, totals.paid_out, totals.last_window)
    {
        let (paid_in, paid_out) =
            (amount_in(&paid_in, &scheme.asset)?, amount_in(&paid_out, &scheme.asset)?);
        let bank = BankTotals { since, paid_in, paid_out, last_window };
        match clearing.reconcile(&scheme, bank).await {
            Err(error @ WindowError::TotalsTooLate(latest)) => {
                bail!("{error}: give those since a time before {}", iso(latest))
            }
            result => outcome(result)?,
        }
    } else {
        definite(clearing.resume(scheme.asset.id, epoch).await)?;
        tell("The wires were not compared with the bank's totals.");
    }
    tell("Windows can close and cover can leave again.");
    if was_paused {
        tell(
            "Members can pay each other, except those with negative headroom in `clearing positions`.",
        );
    }
    show_scheme(context, &scheme.asset).await
}

pub(super) async fn log(context: &ClearingContext, limit: u32) -> Result<()> {
    let (asset, mut before, mut left) = (context.scheme().await?.asset, u32::MAX, limit);
    let (mut rows, mut documents) = (Rows::new(&["time", "member", "what", "key"]), Vec::new());
    while before > 0 && left > 0 {
        let page = context.client.clearing().journal_before(Some(asset.id), before, left).await?;
        (before, left) = (page.next, left.saturating_sub(u32::try_from(page.entries.len())?));
        for (_, entry) in page.entries {
            let (time, member) = (iso(entry.time), entry.member.map(|it| context.names.name(it)));
            let key = if let ClearingEvent::WireConfirmed(wire) = &entry.event {
                Some(wire.key.as_str())
            } else {
                None
            };
            documents.push(json!({ "time": time, "currency": asset.code, "member": member, "event": entry.event }));
            rows.push(cells![time, member, event_words(&entry.event, &asset), key]);
        }
    }
    print(context.format, &rows, &documents)
}
