//! The alerts: their queue, the page of each with its payments, and the two ways to close one.

use axum::extract::Request;
use maud::{Markup, Render as _, html};
use tributary_alerts::{Alert, Pattern};
use tributary_client::{AccountId, Money};
use tributary_database::alerts::AlertRange;
use tributary_gateway::api_keys::Scope;
use tributary_gateway::compliance::alerts::{AlertCursor, AlertState, StoredAlert, action};

use super::{decision_facts, with_reason};
use crate::act::Act;
use crate::cell::{self, Cell, Tone};
use crate::frame::{self, Live, Page, Part};
use crate::payments::list::PAGE_ROWS;
use crate::table::Table;
use crate::visit::{Outcome, Visit};

const TABS: [(&str, &str); 2] = [("", "Open"), ("?state=closed", "Closed")];

pub async fn list(visit: Visit) -> Outcome {
    let chosen = visit.parsed("state")?.unwrap_or(AlertState::Open);
    let range = AlertRange::Before(visit.parsed::<AlertCursor>("before")?.map(|it| it.0));
    let alerts = visit.caller.alerts(Some(chosen), range, PAGE_ROWS).await?;
    visit.learn_names(&Vec::from_iter(alerts.iter().map(|it| it.alert.account))).await;
    let mut table =
        Table::new("Alerts", &["Time", "Pattern", "Account", "~>Payments", "~State", "!Id"]);
    for stored in &alerts {
        let alert = &stored.alert;
        table.push([
            cell::time(alert.time),
            cell::text(alert.pattern.title()).linked(&url(alert)),
            party(&visit, alert.account).await,
            cell::number(alert.payment_count as u64),
            state(stored),
            cell::text(&alert.id),
        ]);
    }
    let content = html! {
        h1 { "Alerts" }
        p.lead { "The payments of these accounts fit a pattern of money laundering. An alert blocks nothing." }
        (frame::tabs("/app/alerts", &TABS, TABS[chosen as usize].1))
        (table.or("There is none. Alerts come from an observer whose settings have a section [alerts]."))
        @if let Some(last) = alerts.get(PAGE_ROWS - 1) { p.more { a href=(visit.with("before", last.cursor)) { "Older alerts" } } }
    };
    Page { title: "Alerts", part: Part::Alerts, live: Live::Slowly, csv: Some(&table) }
        .show(&visit, &content)
}

pub async fn one(visit: Visit) -> Outcome {
    let stored = visit.caller.alert(&visit.segment::<String>("alert")?).await?;
    let alert = &stored.alert;
    visit
        .learn_names(&Vec::from_iter(alert.payments.iter().flat_map(|it| [it.payer, it.payee])))
        .await;
    let mut table = Table::new("Payments", &["Time", "From", "To", ">Amount", "~Id"]);
    for it in &alert.payments {
        let can_open = visit.require(Scope::Read).is_ok();
        table.push([
            cell::time(it.time),
            party(&visit, it.payer).await,
            party(&visit, it.payee).await,
            cell::money(&Money::new(it.amount, &alert.asset)),
            if can_open { cell::payment_id(it.id, it.payer) } else { cell::id(it.id) },
        ]);
    }
    let mut facts =
        vec![("State", state(&stored).render()), ("Time", cell::date_time(alert.time).render())];
    facts.extend(decision_facts(stored.closed.as_ref()));
    let left_out = alert.payment_count.saturating_sub(alert.payments.len());
    let content = html! {
        h1 { (alert.pattern.title()) }
        p.lead { (party(&visit, alert.account).await) " " (story(alert)) }
        (frame::facts(&facts))
        p.actions {
            @if stored.closed.is_none() { a.button href={ (url(alert)) "/close" } { "Close" } }
            @if !stored.has_blocked && visit.caller.may_block().is_ok() { a.button href={ (url(alert)) "/block" } { "Block the account" } }
        }
        h2 { "Payments" }
        (table)
        @if left_out > 0 { p { "Not shown: " (cell::count(left_out as u64, "payment")) ", older or between other institutions." } }
    };
    Page { title: alert.pattern.title(), part: Part::Alerts, live: Live::Never, csv: Some(&table) }
        .show(&visit, &content)
}

pub async fn close(visit: Visit, request: Request) -> Outcome {
    decide(&visit, request, false, "Close the alert", "stays as it is.").await
}

pub async fn block(visit: Visit, request: Request) -> Outcome {
    visit.caller.may_block()?;
    let effect = "can neither pay nor be paid until a manager unfreezes it. The balance stays, and the alert is closed.";
    decide(&visit, request, true, "Block the account", effect).await
}

async fn decide(
    visit: &Visit,
    request: Request,
    blocks: bool,
    title: &str,
    effect: &str,
) -> Outcome {
    let alert = visit.caller.alert(&visit.segment::<String>("alert")?).await?.alert;
    let act = Act {
        part: Part::Alerts,
        title: title.to_owned(),
        effect: html! { p { "The account of " (party(visit, alert.account).await) " " (effect) } },
        back: url(&alert),
        action: action(blocks).to_owned(),
        subject: alert.id.clone(),
    };
    let id = &alert.id;
    let close =
        |reason| async move { visit.caller.close_alert(id, blocks, &reason).await.map(drop) };
    with_reason(visit, request, act, close).await
}

/// It follows the account's name.
fn story(alert: &Alert) -> Markup {
    let count = alert.payment_count;
    html! { @match alert.pattern {
        Pattern::ManyPayers => { "was paid by " (count) " different accounts." }
        Pattern::BelowLimit => {
            "has paid or deposited " (cell::count(count as u64, "amount")) " just below a limit"
            @if let Some(limit) = alert.limit { ", the last one below " (cell::money(&Money::new(limit, &alert.asset))) } "."
        }
        Pattern::PassThrough => { "has received money, and soon paid about the same sum to others." }
        Pattern::Cycle => { "is one of " (count) " accounts that have paid each other in a circle." }
    } }
}

/// Names need the scope `read`.
async fn party(visit: &Visit, account: AccountId) -> Cell {
    if visit.require(Scope::Read).is_ok() {
        visit.account(account).await
    } else {
        cell::id(account)
    }
}

fn state(stored: &StoredAlert) -> Cell {
    match stored.closed {
        None => cell::state(Tone::Waiting, "open"),
        Some(_) if stored.has_blocked => cell::state(Tone::Bad, "closed and blocked"),
        Some(_) => cell::state(Tone::Quiet, "closed"),
    }
}

fn url(alert: &Alert) -> String {
    format!("/app/alerts/{}", crate::visit::encoded(&alert.id))
}
