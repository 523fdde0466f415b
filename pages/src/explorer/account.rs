//! A customer's or issuer's account.

use axum::response::{IntoResponse, Redirect};
use maud::{Render, html};
use tributary_client::{AccountClass, HistoryEntry, PaymentCursor, TimeMs};
use tributary_gateway::Account;
use tributary_gateway::api_keys::Scope;

use super::list::payments;
use super::show;
use crate::cell;
use crate::frame::{self, Live};
use crate::merchant::status;
use crate::visit::{Failure, Outcome, Visit};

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
    let table = payments(&visit, page.entries).await?;
    let title = visit.name(id).await.unwrap_or_else(|| "Account".to_owned());
    let content = html! {
        h1 { (title) }
        section.hero aria-label="Balance" {
            p.big { (cell::money(&visit.money(view.balance, view.asset).await)) " " span.label { "balance" } }
        }
        (frame::facts(&[
            ("State", status(view.status).render()),
            ("Kept by", cell::chain(found.chain).render()),
            ("Came in", cell::money(&visit.money(view.credits, view.asset).await).render()),
            ("Went out", cell::money(&visit.money(view.debits, view.asset).await).render()),
        ]))
        (frame::facts(&[("Id", cell::code(id).render())]))
        section {
            h2 { "Payments" }
            (table.or("It has no payment yet."))
            @if let Some(next) = &page.next { p.more { a href=(visit.with("cursor", next)) { "Older" } } }
        }
        (frame::proof(&format!("/app/proofs/accounts/{id}"), "this balance"))
    };
    show(
        &visit,
        &title,
        if cursor.is_some() { Live::Never } else { Live::Always },
        Some(&table),
        &content,
    )
}
