//! A merchant's statement: to read and print, and the API's files to download.

use maud::{Markup, Render, html};
use tributary_client::{StatementError, wall_clock};
use tributary_gateway::limits::WAIT_DEFAULT;
use tributary_reports::times::{iso, parse_end, parse_start};

use super::{Shop, payments};
use crate::cell;
use crate::frame::{self, Live};
use crate::table::Table;
use crate::visit::{Failure, Outcome, Visit, sentence};

const ROWS_MAX: u64 = 5_000;

pub async fn page(visit: Visit) -> Outcome {
    let shop = Shop::open(&visit).await?;
    let today = iso(wall_clock())[..10].to_owned();
    let from = visit.text("from").unwrap_or_else(|| format!("{}01", &today[..8]));
    let to = visit.text("to").unwrap_or(today);
    let sheet = match visit.text("from") {
        Some(_) => Some(sheet(&shop, &from, &to).await?),
        None => None,
    };
    let file = format!("/v1/merchants/{}/statement", shop.view.account);
    let content = html! {
        form.filters action=(visit.uri.path()) {
            label { "First day" input type="date" name="from" value=(from) required; }
            label { "Last day" input type="date" name="to" value=(to) required; }
            button.primary { "Show" }
            @for (format, name) in [("csv", "CSV"), ("camt.053", "camt.053"), ("parquet", "Parquet")] {
                button formaction=(file) name="format" value=(format) { "Download " (name) }
            }
        }
        p.quiet.screen { "A statement’s days are those of UTC. For a PDF, show the statement and print it." }
        @if let Some(sheet) = sheet { (sheet) }
    };
    shop.show("Statement", Live::Never, None, &content)
}

async fn sheet(shop: &Shop<'_>, from: &str, to: &str) -> Outcome<Markup> {
    let wrong = |rule: String| Failure::wrong(sentence(&rule));
    let period = parse_start(from).map_err(wrong)?..parse_end(to).map_err(wrong)?;
    if period.is_empty() {
        return Err(Failure::wrong("The last day is before the first."));
    }
    let (id, _place) = (shop.view.account, shop.visit.caller.long_reply()?);
    let client = shop.visit.client.with_deadline(WAIT_DEFAULT);
    let mut statement = client.statement(id, period).await.map_err(failure)?;
    let columns = ["Time in UTC", "~Reference", "~Kind", "~From or to", ">Amount", ">Balance"];
    let mut table = Table::new("Movements", &columns);
    while statement.count <= ROWS_MAX
        && let Some((it, balance)) = statement.next().await.map_err(failure)?
    {
        table.push([
            cell::text(iso(it.entry.time)[..19].replace('T', " ")),
            cell::payment(&it.entry.payment),
            cell::text(payments::kind(id, &it.entry)),
            shop.visit.account(it.counterparty).await,
            cell::change(&shop.money(it.change)),
            cell::money(&shop.money(balance)),
        ]);
    }
    let (money, totals) = (|sum| cell::money(&shop.money(sum)).render(), statement.totals);
    let empty = match statement.count {
        0 => "Nothing moved in this period.".to_owned(),
        count => {
            format!("{} are too many for a page. Download them.", cell::count(count, "movement"))
        }
    };
    Ok(html! { section.sheet {
        div.heading { h2 { "Statement from " (from) " to " (to) } button.link.screen.scripted #print type="button" { "Print" } }
        p.quiet { "Account " code { (id.to_string()) } }
        (frame::facts(&[
            ("Opening balance", money(statement.opening)),
            ("Received", money(totals.received)),
            ("Back to customers", money(totals.refunded)),
            ("Paid out", money(totals.paid_out)),
            ("Paid in", money(totals.paid_in)),
            ("Closing balance", money(statement.closing)),
        ]))
        (table.or(empty))
    } })
}

fn failure(error: StatementError) -> Failure {
    match error {
        StatementError::Ask(error) => error.into(),
        error => {
            tracing::warn!("no statement: {error}");
            tributary_gateway::Code::Unavailable.because(error).into()
        }
    }
}
