//! Closed windows, their transfers and their files.

use maud::{Markup, html};
use tributary_client::{Balance, WindowReport, WindowTransfer};
use tributary_reports::clearing::{transfer_status, wired_transfers};

use super::SchemePage;
use crate::cell::{self, Cell, Tone};
use crate::frame;
use crate::table::Table;
use crate::visit::{Failure, Outcome, Visit};

const PAGE_WINDOWS: u32 = 50;

pub async fn all(visit: Visit) -> Outcome {
    let page = SchemePage::open(&visit).await?;
    let (reports, older) = read(&page, visit.parsed("before")?).await?;
    let mut table =
        Table::new("Windows", &["Window", "~Closed", "~>Paid", ">Your net", "Transfers", "~Files"]);
    for report in &reports {
        let own = report.transfers.iter().find(|it| Some(it.member) == page.own());
        let paid: Balance =
            report.transfers.iter().map(|it| Balance::from(it.line.turnover.paid)).sum();
        table.push([
            window(&page, report),
            cell::time(report.closed),
            page.money(paid),
            cell::or_none(own, |it| page.change(it.line.net())),
            match report.transfers.iter().filter(|it| it.is_open()).count() {
                0 => cell::state(Tone::Good, "settled"),
                open => cell::state(Tone::Waiting, format!("{open} open")),
            },
            Cell::new("", html! { span.actions { (files(&page, report)) } }),
        ]);
    }
    let close = format!("tributary clearing close --currency {}", page.scheme.asset.code);
    let content = html! {
        (table.or(html! { "No window is closed yet. The agent closes one with " (cell::command(&close)) }))
        @if let Some(before) = older { p.more { a href=(visit.with("before", before)) { "Older windows" } } }
    };
    page.show("Windows", Some(&table), &content)
}

pub async fn one(visit: Visit) -> Outcome {
    let (page, number) = (SchemePage::open(&visit).await?, visit.segment("window")?);
    let report = visit.client.clearing().window(page.scheme.asset.id, number).await?;
    let report =
        report.ok_or_else(|| Failure::not_found(format!("Window {number} is not closed.")))?;
    let titles = [
        "Member",
        "~>Payments made",
        "~>Paid",
        "~>Payments received",
        "~>Received",
        "~>Carried",
        ">Net",
        "Transfer",
        "~Wire",
    ];
    let mut table = Table::new("Lines", &titles);
    for it in &report.transfers {
        table.push([
            page.member(it.member),
            cell::number(it.line.turnover.payments_made),
            page.money(it.line.turnover.paid),
            cell::number(it.line.turnover.payments_received),
            page.money(it.line.turnover.received),
            page.change(it.line.carried),
            page.change(it.line.net()),
            state(it),
            cell::or_none(it.settled.as_ref(), |(_, wire)| cell::name(wire.key.as_str())),
        ]);
    }
    let facts = [
        ("Opened", cell::date_time(report.window.opened)),
        ("Closed", cell::date_time(report.closed)),
        ("Agent", cell::name(&page.names.name(report.window.agent))),
    ];
    let proof = format!("/v1/windows/{number}/proof?currency={}", page.scheme.asset.code);
    let content = html! {
        section {
            div.heading { h2 { "Window " (number) } span.actions { (files(&page, &report)) } }
            (frame::facts(&facts.map(|(name, value)| (name, html! { (value) }))))
            (table.or("Your institution has no line in this window."))
            p.quiet.small {
                "A member with a negative net amount pays the agent. The agent pays the others once \
                 their transfer is released."
            }
        }
        (frame::proof(&proof, "these lines"))
    };
    page.show("Windows", None, &content)
}

/// Those of the newest windows.
pub(super) async fn open_transfers(page: &SchemePage<'_>) -> Outcome<Markup> {
    let (reports, older) = read(page, None).await?;
    let mut table = Table::new(
        "Open transfers",
        &["Window", "~Closed", "Member", "~Direction", ">Net", "~Transfer"],
    );
    for report in &reports {
        for it in report.transfers.iter().filter(|it| it.is_open()) {
            table.push([
                window(page, report),
                cell::time(report.closed),
                page.member(it.member).with_note(Some(state(it))),
                cell::text(if it.line.net().is_negative() {
                    "to the agent"
                } else {
                    "from the agent"
                }),
                page.change(it.line.net()),
                state(it),
            ]);
        }
    }
    Ok(html! { section {
        div.heading {
            h2 { "Open transfers" @if let Some(first) = older { " since window " (first) } }
            a href={ (page.url()) "/windows" } { "All windows" }
        }
        (table.or("No transfer is open."))
    } })
}

/// With the number of the last one, if there are older ones.
async fn read(
    page: &SchemePage<'_>,
    before: Option<u64>,
) -> Outcome<(Vec<WindowReport>, Option<u64>)> {
    let reports =
        page.visit.client.clearing().windows(page.scheme.asset.id, before, PAGE_WINDOWS).await?;
    let older = reports.last().map(|it| it.window.number).filter(|it| *it > 1);
    Ok((reports, older))
}

fn window(page: &SchemePage<'_>, report: &WindowReport) -> Cell {
    let number = report.window.number;
    let name = cell::text(format!("Window {number}")).with_csv(number);
    name.linked(&format!("{}/windows/{number}", page.url()))
        .with_note(Some(cell::time(report.closed)))
}

fn state(transfer: &WindowTransfer) -> Cell {
    let tone = match transfer {
        it if it.is_open() => Tone::Waiting,
        it if it.settled.is_some() => Tone::Good,
        _ => Tone::Quiet,
    };
    cell::state(tone, transfer_status(transfer))
}

fn files(page: &SchemePage<'_>, report: &WindowReport) -> Markup {
    let url =
        format!("/v1/windows/{}?currency={}&format=", report.window.number, page.scheme.asset.code);
    let has_transfer = !wired_transfers(report, &page.scheme).is_empty();
    html! {
        a href={ (url) "csv" } { "CSV" }
        @if has_transfer { a href={ (url) "pacs.009" } { "pacs.009" } }
    }
}
