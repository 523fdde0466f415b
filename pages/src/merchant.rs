//! A merchant's pages. They use a merchant's words: "on its way", not "statement" or "proxy".

pub mod balance;
pub mod float;
pub mod payments;
pub mod statement;
pub mod takings;

mod rows;

use futures_util::future::join_all;
use maud::{Markup, html};
use tokio::time::{Instant, timeout_at};
use tributary_client::{
    AccountStatus, AssetId, Balance, MerchantFunds, MerchantTotals, MerchantView, Money, TimeMs,
};
use tributary_gateway::api_keys::Scope;
use tributary_reports::{Blocked, Term, word};

use crate::cell::{self, Tone};
use crate::download;
use crate::frame::{self, Live, Page, Part};
use crate::table::Table;
use crate::visit::{Failure, Outcome, READ_WAIT, Visit, capital};

const TABS: [(&str, &str); 9] = [
    ("", "Balance"),
    ("/payments", "Payments"),
    ("/refunds", "Refunds"),
    ("/holds", "Holds"),
    ("/payouts", "Payouts"),
    ("/withdrawals", "Withdrawals"),
    ("/statement", "Statement"),
    ("/float", "Float"),
    ("/proof", "Proof"),
];
const LIST_ROWS: u32 = 50;
/// One answer of the chain has this many. More are listed in the order of their opening.
const SORTED_MAX: usize = 1_000;
/// The payments of this many merchants are counted at a time.
const COUNT_READS_MAX: usize = 8;

/// A visit to the merchant that the address names.
pub struct Shop<'a> {
    pub visit: &'a Visit,
    pub view: MerchantView,
    pub blocked: Blocked,
    name: String,
}

impl<'a> Shop<'a> {
    pub async fn open(visit: &'a Visit) -> Outcome<Self> {
        let id = visit.caller.readable_merchant(visit.segment("merchant")?).await?;
        let found = visit.client.settled_merchant(id).await?;
        let view = found.ok_or_else(no_such_merchant)?.value;
        visit.caller.currency(view.asset).await?;
        let name = visit.name(id).await.unwrap_or_else(|| view.name.to_string());
        Ok(Self { visit, view, blocked: Blocked::read(&visit.client, id).await?, name })
    }

    pub fn money(&self, minor: impl Into<Balance>) -> Money {
        self.visit.client.money(minor, self.view.asset)
    }

    pub fn funds(&self) -> MerchantFunds {
        let mut funds = MerchantFunds::of(&self.view);
        funds.available = self.blocked.available(funds.available);
        funds
    }

    pub fn url(&self) -> String {
        format!("/app/merchants/{}", self.view.account)
    }

    pub fn show(&self, tab: &str, live: Live, csv: Option<&Table>, content: &Markup) -> Outcome {
        if let Some(table) = csv.filter(|_| download::is_csv_wanted(self.visit)) {
            let parts = [&self.name, &tab.to_lowercase(), &download::today(self.visit)];
            return Ok(download::csv(&parts.map(String::as_str), table));
        }
        let content = html! {
            h1 { (self.name) }
            (frame::tabs(&self.url(), &TABS, tab))
            (content)
        };
        let title = &format!("{tab} · {}", self.name);
        Page { title, part: Part::Merchants, live, csv }.show(self.visit, &content)
    }
}

fn no_such_merchant() -> Failure {
    Failure::not_found("There is no such merchant.")
}

pub async fn list(visit: Visit) -> Outcome {
    visit.require(Scope::Read)?;
    let skipped: u32 = visit.parsed("after")?.unwrap_or(0);
    let page = async |from| {
        visit
            .client
            .merchants()
            .skip(from)
            .next()
            .await
            .map(|it| it.map(|it| it.value).unwrap_or_default())
    };
    let mut views = page(0).await?;
    if views.len() < SORTED_MAX {
        views
            .sort_by(|a, b| alphanumeric_sort::compare_str(a.name.to_string(), b.name.to_string()));
        views.drain(..views.len().min(skipped as usize));
    } else if skipped > 0 {
        views = page(skipped).await?;
    }
    let columns = ["Merchant", "~State", "~>Payments", "~>Received", ">Balance", "!Account"];
    let mut table = Table::new("Merchants", &columns);
    let ids: Vec<_> = views.iter().take(LIST_ROWS as usize).map(|it| it.account).collect();
    visit.learn_names(&ids).await;
    let (mut counts, deadline) = (Vec::new(), Instant::now() + READ_WAIT);
    for some in views[..ids.len()].chunks(COUNT_READS_MAX) {
        let reads = Vec::from_iter(some.iter().map(|it| payment_count(&visit, it, deadline)));
        counts.extend(join_all(reads).await);
    }
    let all_blocked = Blocked::read_all(&visit.client, &ids).await?;
    for ((view, count), blocked) in views.iter().zip(counts).zip(all_blocked) {
        table.push([
            visit.account(view.account).await,
            status(view.status, blocked),
            cell::or_none(count, cell::number),
            cell::money(&visit.money(view.received, view.asset).await),
            cell::money(&visit.money(view.balance, view.asset).await),
            cell::text(view.account),
        ]);
    }
    let content = html! {
        h1 { "Merchants" }
        (table.or(html! { "There is none yet. " (cell::command("tributary merchants open bakery")) }))
        @if views.len() > LIST_ROWS as usize {
            p.more { a href=(visit.with("after", skipped.saturating_add(LIST_ROWS))) { "More merchants" } }
        }
    };
    let page =
        Page { title: "Merchants", part: Part::Merchants, live: Live::Slowly, csv: Some(&table) };
    page.show(&visit, &content)
}

/// The ledger's counter includes refunds and payouts, so a chain that has any is asked for its totals.
/// `None` if it cannot tell them in time.
async fn payment_count(visit: &Visit, view: &MerchantView, deadline: Instant) -> Option<u64> {
    let (mut count, ever) = (0, [TimeMs::new(u64::MAX)]);
    for proxy in &view.chains {
        count += if proxy.counters.refunded.is_zero() {
            proxy.counters.payments
        } else {
            let read = visit.client.history_totals(proxy.chain, view.account, &ever);
            let Ok(Ok(Some(totals))) = timeout_at(deadline, read).await else { return None };
            totals.value.first()?.payment_count
        };
    }
    Some(count)
}

pub async fn proof(visit: Visit) -> Outcome {
    let shop = Shop::open(&visit).await?;
    let totals = MerchantTotals::of(&shop.view);
    let read = timeout_at(Instant::now() + READ_WAIT, visit.client.transferred(&shop.view)).await;
    let transferred = read.ok().and_then(Result::ok).flatten();
    let mut table =
        Table::new("Sums since the account was opened", &["Since the beginning", ">Amount"]);
    for term in Term::of_merchant(&totals, transferred) {
        table.push([cell::text(capital(term.name())), cell::change(&shop.money(term.change()))]);
    }
    table.push([cell::text("Balance"), cell::money(&shop.money(shop.view.balance))]);
    let content = html! { div.pair {
        section.sum {
            h2 { "How the balance adds up" } (table)
            @if transferred.is_none() { p { "Refunds and payouts may include commission and other transfers just now." } }
        }
        (frame::proof(&format!("/app/proofs/accounts/{}", shop.view.account), "this balance"))
    } };
    shop.show("Proof", Live::Events(shop.view.account), Some(&table), &content)
}

/// Empty for an account without a credit line.
pub async fn debt(visit: &Visit, blocked: Blocked, asset: AssetId) -> Markup {
    let Some(line) = blocked.credit else {
        return html! { @if blocked.is_debt_unknown { p #debt { "Any debt is unknown until the router is upgraded." } } };
    };
    let lender = visit.account(line.lender).await;
    let [owed, limit] =
        [line.debt, line.limit].map(|it| cell::money(&visit.client.money(it, asset)));
    html! { p #debt { "Owes " (owed) " to " (lender) ", of a limit of " (limit) "." } }
}

pub fn status(status: AccountStatus, blocked: Blocked) -> cell::Cell {
    let status = blocked.status(status);
    if !blocked.is_nothing() {
        let what = if blocked.orders.is_blocked { "blocked" } else { "amount blocked" };
        let shown = cell::state(Tone::Bad, format!("{}, {what}", word(status)));
        return shown.with_csv(cell::text(word(status)).csv);
    }
    let tone = if status == AccountStatus::Open { Tone::Quiet } else { Tone::Bad };
    cell::state(tone, word(status))
}
