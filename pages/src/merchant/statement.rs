//! A merchant's statement: to read and print, and to download.

use std::ops::Range;

use axum::body::Body;
use futures_util::stream;
use maud::{Markup, Render, html};
use tributary_client::{StatementError, TimeMs, wall_clock};
use tributary_gateway::limits::WAIT_DEFAULT;
use tributary_reports::statement::{Format, StatementFile, WriteError};
use tributary_reports::times::Zone;
use tributary_reports::{Labels, PaymentWords, Term};

use super::Shop;
use crate::frame::{self, Live};
use crate::payments::{is_reversal_or_credit, transaction};
use crate::table::Table;
use crate::visit::{Failure, Outcome, Visit, capital, sentence};
use crate::{cell, download, past_balance};

const ROWS_MAX: u64 = 5_000;
const FILES: [FileKind; 3] = [
    FileKind {
        key: "csv",
        name: "CSV",
        format: Format::DecimalCsv,
        media_type: download::CSV,
        ending: "csv",
    },
    FileKind {
        key: "camt.053",
        name: "camt.053",
        format: Format::Camt053,
        media_type: "application/xml",
        ending: "xml",
    },
    FileKind {
        key: "parquet",
        name: "Parquet",
        format: Format::Parquet,
        media_type: "application/vnd.apache.parquet",
        ending: "parquet",
    },
];

struct FileKind {
    /// The value of `format` in the address.
    key: &'static str,
    name: &'static str,
    format: Format,
    media_type: &'static str,
    ending: &'static str,
}

pub async fn page(visit: Visit) -> Outcome {
    let shop = Shop::open(&visit).await?;
    let zone = visit.parsed("time_zone")?.unwrap_or_else(|| visit.zone.clone());
    let today = zone.iso(wall_clock())[..10].to_owned();
    let from = visit.text("from").unwrap_or_else(|| format!("{}01", &today[..8]));
    let to = visit.text("to").unwrap_or(today);
    if let Some(key) = visit.text("format") {
        let kind = FILES.iter().find(|it| it.key == key);
        let kind = kind.ok_or_else(|| Failure::wrong("The format is csv, camt.053 or parquet."))?;
        return file(&shop, &from, &to, zone, kind).await;
    }
    let sheet = match visit.text("from") {
        Some(_) => Some(sheet(&shop, &from, &to, &zone).await?),
        None => None,
    };
    let past = past_balance::section(&visit, shop.view.account).await?;
    let content = html! {
        form.filters action=(visit.uri.path()) {
            label { "First day" input type="date" name="from" value=(from) required; }
            label { "Last day" input type="date" name="to" value=(to) required; }
            label { "Time zone" input name="time_zone" value=(zone.to_string()) maxlength="64" required; }
            button.primary { "Show" }
            @for kind in &FILES {
                button name="format" value=(kind.key) { "Download " (kind.name) }
            }
        }
        p.quiet.screen { "For a PDF, show the statement and print it." }
        @if let Some(sheet) = sheet { (sheet) }
        (past)
    };
    shop.show("Statement", Live::Never, None, &content)
}

fn period(from: &str, to: &str, zone: &Zone) -> Outcome<Range<TimeMs>> {
    let wrong = |rule: String| Failure::wrong(sentence(&rule));
    let period = zone.start(from.parse().map_err(wrong)?)..zone.end(to.parse().map_err(wrong)?);
    if period.is_empty() {
        return Err(Failure::wrong("The last day is before the first."));
    }
    Ok(period)
}

/// As in the API's files, customers appear as ids. If the cluster fails, the download breaks off.
async fn file(shop: &Shop<'_>, from: &str, to: &str, zone: Zone, kind: &FileKind) -> Outcome {
    let (period, place) = (period(from, to, &zone)?, shop.visit.caller.long_reply()?);
    let labels = Labels::without_customers(shop.visit.client.with_deadline(WAIT_DEFAULT));
    let period = (Some(period.start), Some(period.end));
    let (id, texts) = (shop.view.account, Some(shop.visit.caller.text_source().await));
    let opened = StatementFile::open_in_zone(labels, id, period, zone, kind.format, texts).await;
    let file = opened.map_err(|error| match error {
        WriteError::Read(error) => failure(error),
        WriteError::Unfit(_) | WriteError::UnknownCustomer(_) => {
            Failure::wrong(format!("{error}."))
        }
        WriteError::Encode(_) | WriteError::Restored => unavailable(error),
    })?;
    let parts = stream::try_unfold((file, place), async |(mut file, place)| {
        let part = file.next_part().await;
        let part = part.inspect_err(|error| tracing::warn!("a statement breaks off: {error}"))?;
        Ok::<_, WriteError>(part.map(|part| (part, (file, place))))
    });
    let name = [&shop.name, "statement", from, "to", to];
    Ok(download::file(kind.media_type, &name, kind.ending, Body::from_stream(parts)))
}

async fn sheet(shop: &Shop<'_>, from: &str, to: &str, zone: &Zone) -> Outcome<Markup> {
    let period = period(from, to, zone)?;
    let (id, _place) = (shop.view.account, shop.visit.caller.long_reply()?);
    let client = shop.visit.client.with_deadline(WAIT_DEFAULT);
    let mut statement = client.statement(id, period).await.map_err(failure)?;
    let columns = ["Time", "~Order", "~Kind", "~From or to", ">Amount", "~>Balance"];
    let mut table = Table::new("Movements", &columns);
    let mut rows = Vec::new();
    while statement.count <= ROWS_MAX
        && let Some(row) = statement.next().await.map_err(failure)?
    {
        rows.push(row);
    }
    let payments: Vec<_> = rows.iter().map(|it| it.0.entry.payment).collect();
    let entries: Vec<_> = rows.iter().map(|it| (it.0.chain, it.0.entry.clone())).collect();
    let (texts, roles) =
        tokio::join!(shop.visit.texts(&payments), transaction::roles(shop.visit, &entries));
    for (((it, balance), texts), role) in rows.into_iter().zip(texts).zip(roles) {
        let words = PaymentWords::for_account(id, &it.entry.payment, &it.entry.receipt);
        let word =
            if is_reversal_or_credit(&it.entry.receipt) { words.shown } else { words.movement };
        let kind = transaction::kind_with_label(word, role);
        let order = cell::payment(&it.entry.payment, &texts);
        table.push([
            cell::text(zone.iso(it.entry.time)[..19].replace('T', " "))
                .with_notes([Some(kind.clone()), Some(cell::prose(&order.text))]),
            order,
            kind,
            shop.visit.party(it.counterparty).await,
            cell::change(&shop.money(it.change)),
            cell::money(&shop.money(balance)),
        ]);
    }
    let money = |sum| cell::money(&shop.money(sum)).render();
    let mut sums = vec![("Opening balance".to_owned(), money(statement.opening))];
    sums.extend(
        Term::of_movements(&statement.sums).map(|it| (capital(it.name()), money(it.amount))),
    );
    sums.push(("Closing balance".to_owned(), money(statement.closing)));
    let empty = match statement.count {
        0 => "Nothing moved in this period.".to_owned(),
        count => {
            format!("{} are too many for a page. Download them.", cell::count(count, "movement"))
        }
    };
    Ok(html! { section.sheet {
        div.heading { h2 { "Statement from " (from) " to " (to) } button.link.screen.scripted #print type="button" { "Print" } }
        p.quiet { "Account " code { (id.to_string()) } ". Days and times are those of " (zone.to_string()) "." }
        (frame::facts(&sums))
        (table.or(empty))
    } })
}

fn failure(error: StatementError) -> Failure {
    match error {
        StatementError::Ask(error) => error.into(),
        error => unavailable(error),
    }
}

fn unavailable(error: impl std::fmt::Display) -> Failure {
    tracing::warn!("no statement: {error}");
    tributary_gateway::Code::Unavailable.because(error).into()
}
