//! A customer's or issuer's account.

use std::sync::atomic::Ordering;

use axum::response::{IntoResponse, Redirect};
use maud::{Markup, Render, html};
use tributary_client::{
    AccountClass, AccountView, AskError, Balance, ChainId, HistoryEntry, PaymentCursor, TimeMs,
};
use tributary_gateway::api_keys::Scope;
use tributary_gateway::{Account, onboarding};
use tributary_reports::{Blocked, PresentPayment};

use crate::features::compliance::policies;
use crate::frame::{self, Live, Page, Part};
use crate::merchant::{debt, status};
use crate::payments::{list, summary};
use crate::table::Table;
use crate::visit::{Failure, Outcome, Visit};
use crate::{cell, customers, download, past_balance};

const PAGE_ROWS: usize = 30;

pub async fn page(visit: Visit) -> Outcome {
    visit.require(Scope::Read)?;
    let id = match visit.segment("account")? {
        Account::Id(id) if id.class() == AccountClass::Hf => {
            return Ok(Redirect::to(&format!("/app/merchants/{id}")).into_response());
        }
        Account::Id(id) => id,
        name => visit.caller.customer(name).await?,
    };
    let found = visit
        .client
        .account(id)
        .await?
        .ok_or_else(|| Failure::not_found("There is no such account."))?;
    let (view, cursor) = (&found.value, visit.parsed::<PaymentCursor>("cursor")?);
    let always = TimeMs::new(0)..TimeMs::new(u64::MAX);
    // A refusal in a history is the return of a transfer, whose own entry can be on another page.
    let is_first = |entry: &HistoryEntry| !entry.receipt.code.is_refused();
    let page =
        visit.client.payment_page(id, cursor.as_ref(), &always, PAGE_ROWS, &is_first).await?;
    let is_customer = id.class() == AccountClass::User;
    let table = match is_customer && !download::is_csv_wanted(&visit) {
        true => purchases(&visit, page.entries).await?,
        false => super::list::payments(&visit, page.entries).await?,
    };
    let title = visit.name(id).await.unwrap_or_else(|| "Account".to_owned());
    let ledger = html! {
        (frame::facts(&[("Kept by", cell::chain(found.chain).render()), ("Id", cell::code(id).render())]))
        (frame::proof(&format!("/app/proofs/accounts/{id}"), "this balance"))
    };
    let content = html! {
        h1 { (title) }
        div { (head(&visit, view).await?) }
        div { (policies::customer::section(&visit, view).await?) }
        section {
            div.heading { h2 { "Payments" } @if is_customer { a href={ "/app/holds?customer=" (id.to_string()) } { "Holds" } } }
            (table.or("It has no payment yet."))
            @if let Some(next) = &page.next { p.more { a href=(visit.with("cursor", next)) { "Older" } } }
        }
        @if is_customer { (past_balance::section(&visit, id).await?) }
        (frame::on_request("Id and proof", &ledger))
    };
    // Each refresh of a past balance would read the history again.
    let live =
        if cursor.is_some() || visit.text("at").is_some() { Live::Never } else { Live::Always };
    let part = if is_customer { Part::Customers } else { Part::Explorer };
    Page { title: &title, part, live, csv: Some(&table) }.show(&visit, &content)
}

/// The balance, and for a customer of this institution also its texts and the buttons.
async fn head(visit: &Visit, view: &AccountView) -> Outcome<Markup> {
    let id = view.account;
    let is_own = id.class() == AccountClass::User && id.institution() == visit.client.institution();
    let texts = match is_own {
        true => onboarding::texts_of(&visit.caller, id).await?,
        false => onboarding::AccountTexts::default(),
    };
    visit.lacks_texts.fetch_or(texts.texts_missing == Some(true), Ordering::Relaxed);
    let blocked =
        if id.is_user() { Blocked::read(&visit.client, id).await? } else { Blocked::default() };
    let mut facts = vec![
        ("State", status(view.status, blocked).render()),
        ("Came in", cell::money(&visit.money(view.credits, view.asset).await).render()),
        ("Went out", cell::money(&visit.money(view.debits, view.asset).await).render()),
    ];
    facts.extend(texts.name_text.as_ref().map(|it| ("Account name", html! { bdi { (it) } })));
    Ok(html! {
        @if let Some(text) = &texts.description { p.lead.prose { (text.as_str()) } }
        section.hero aria-label="Balance" {
            p.big { (cell::money(&visit.money(view.balance, view.asset).await)) " " span.label { "balance" } }
            @if id.is_user() { (available(visit, view, blocked).await?) }
            (debt(visit, blocked, view.asset).await)
        }
        (frame::facts(&facts))
        @if is_own { (customers::buttons(visit, id, view.status, blocked)) }
        (summary::metadata(texts.metadata.as_ref()))
    })
}

/// Empty if the whole balance is available.
async fn available(visit: &Visit, view: &AccountView, blocked: Blocked) -> Outcome<Markup> {
    let holds = match visit.client.holds(view.account, None).await {
        // Older programs have no holds.
        Err(AskError::Refused(_)) => None,
        read => read?.map(|it| it.value),
    };
    let money = |minor: Balance| cell::money(&visit.client.money(minor, view.asset));
    let is_reduced = !blocked.is_nothing() || blocked.debt().is_some_and(|it| !it.is_zero());
    Ok(
        html! { @if let Some(holds) = holds.filter(|it| !it.held.is_zero() || is_reduced) { p #available {
            strong { (money(blocked.available(holds.available))) } " is available."
            @if !holds.held.is_zero() { " " (money(holds.held.into())) " is on hold." }
            @if blocked.orders.is_blocked { " A regulator has blocked the account." }
            @else if !blocked.is_nothing() { " A regulator has blocked " (money(blocked.orders.amount.into())) "." }
        } } },
    )
}

async fn purchases(visit: &Visit, entries: Vec<(ChainId, HistoryEntry)>) -> Outcome<Table> {
    let rows = PresentPayment::list(&visit.client, entries).await?.into_iter();
    let rows = rows.map(|it| (it.entry, list::state(it.outcome))).collect();
    Ok(list::table(visit, rows).await)
}
