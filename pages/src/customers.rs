//! The list of customers, and what can be done with one. `explorer::account` is the page of each.

use std::sync::atomic::Ordering;

use axum::extract::Request;
use maud::{Markup, html};
use tributary_client::{AccountId, AccountStatus};
use tributary_gateway::api_keys::Scope;
use tributary_gateway::onboarding;
use tributary_reports::Blocked;

use crate::act::Act;
use crate::frame::{Live, Page, Part};
use crate::merchant::status;
use crate::payments::list::PAGE_ROWS;
use crate::table::Table;
use crate::visit::{Outcome, Visit};
use crate::{cell, download, withdrawals};

pub async fn list(visit: Visit) -> Outcome {
    visit.require(Scope::Read)?;
    let (search, cursor) = (visit.text("q"), visit.text("cursor"));
    let read =
        onboarding::list_customers(&visit.caller, search.as_deref(), cursor.as_deref(), PAGE_ROWS);
    let page = match read.await {
        Err(it) if it.0.kind.status >= 500 && !download::is_csv_wanted(&visit) => None,
        read => Some(read?),
    };
    let lacks_texts = page.as_ref().is_some_and(|it| it.texts_missing == Some(true));
    visit.lacks_texts.fetch_or(lacks_texts, Ordering::Relaxed);
    let columns = ["Customer", "~Account name", "~State", ">Balance", "!Account"];
    let mut table = Table::new("Customers", &columns);
    for it in page.as_ref().map_or(&[][..], |it| &it.data) {
        let name = it.texts.name_text.clone().or_else(|| it.name.map(|name| name.to_string()));
        let shown = it.texts.display_name.as_deref().or(name.as_deref());
        let other_name = cell::or_none(name.as_deref().filter(|it| Some(*it) != shown), cell::name);
        let shown = shown.map_or_else(|| cell::id(it.id), cell::name);
        let unusual = (it.status != AccountStatus::Open || !it.blocked.is_nothing())
            .then(|| status(it.status, it.blocked));
        table.push([
            shown.linked(&url(it.id)).with_note(unusual),
            other_name.with_csv(cell::or_none(name.as_deref(), cell::text).csv),
            status(it.status, it.blocked),
            cell::money(&visit.money(it.balance, it.asset).await),
            cell::text(it.id),
        ]);
    }
    let empty = html! {
        @if page.is_none() { "This list cannot be shown just now. The search at the top still finds a whole account name or id." }
        @else if page.as_ref().is_some_and(|it| it.next.is_some()) { "None so far. More customers are not searched yet." }
        @else if search.is_some() || cursor.is_some() { "Nothing fits." }
        @else { "There is none yet. " (cell::command("tributary customers open ann")) }
    };
    let content = html! {
        h1 { "Customers" }
        form.filters action=(visit.uri.path()) {
            label.grow { "Name" input type="search" name="q" maxlength="255" value=[&search]; }
            button { "Filter" }
        }
        (table.or(empty))
        @if let Some(next) = page.as_ref().and_then(|it| it.next.as_ref()) {
            p.more { a href=(visit.with("cursor", next)) { "More customers" } }
        }
    };
    let live = if page.is_none() || lacks_texts { Live::Slowly } else { Live::Never };
    Page { title: "Customers", part: Part::Customers, live, csv: Some(&table) }
        .show(&visit, &content)
}

pub fn buttons(visit: &Visit, id: AccountId, status: AccountStatus, blocked: Blocked) -> Markup {
    html! { p.actions {
        @if blocked.status(status) == AccountStatus::Open { (withdrawals::acts::request_button(visit, id)) }
        @if visit.require(Scope::Accounts).is_ok() {
            @if status == AccountStatus::Open { a.button href={ (url(id)) "/freeze" } { "Freeze" } }
            @if status == AccountStatus::Frozen { a.button href={ (url(id)) "/unfreeze" } { "Unfreeze" } }
        }
        @if visit.require(Scope::Admin).is_ok() { a.button href={ (url(id)) "/erase" } { "Erase personal data" } }
    } }
}

pub async fn freeze(visit: Visit, request: Request) -> Outcome {
    let effect = "can neither pay nor be paid until you unfreeze the account. The balance stays.";
    set_status(&visit, request, AccountStatus::Frozen, "Freeze the account", effect).await
}

pub async fn unfreeze(visit: Visit, request: Request) -> Outcome {
    set_status(
        &visit,
        request,
        AccountStatus::Open,
        "Unfreeze the account",
        "can pay and be paid again, unless a regulator has blocked the account.",
    )
    .await
}

async fn set_status(
    visit: &Visit,
    request: Request,
    status: AccountStatus,
    title: &str,
    effect: &str,
) -> Outcome {
    visit.require(Scope::Accounts)?;
    let (id, act) = question(visit, title, effect).await?;
    let set =
        || async { onboarding::set_status(&visit.caller, id, status).await.map(|()| url(id)) };
    act.run(visit, request, set).await
}

pub async fn erase(visit: Visit, request: Request) -> Outcome {
    visit.require(Scope::Admin)?;
    let effect = "will appear only as an id. Names, description, metadata and the texts of all \
                  payments are erased for good. The ledger keeps the account, all amounts, and \
                  order numbers of up to 16 characters.";
    let (id, act) = question(&visit, "Erase personal data", effect).await?;
    let erase = || async { onboarding::erase(&visit.caller, id).await.map(|()| url(id)) };
    act.run(&visit, request, erase).await
}

/// `effect` follows the customer's name.
async fn question(visit: &Visit, title: &str, effect: &str) -> Outcome<(AccountId, Act)> {
    visit.require(Scope::Read)?;
    let id = visit.caller.customer(visit.segment("account")?).await?;
    let act = Act {
        part: Part::Customers,
        title: title.to_owned(),
        effect: html! { p { (visit.account(id).await) " " (effect) } },
        back: url(id),
        action: title.to_lowercase(),
        subject: id.to_string(),
    };
    Ok((id, act))
}

fn url(id: AccountId) -> String {
    format!("/app/accounts/{id}")
}
