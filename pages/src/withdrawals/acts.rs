//! Requests a withdrawal, and records what the bank did with it.

use axum::extract::Request;
use maud::{Markup, html};
use tributary_client::{AccountClass, AccountId, Money, wall_clock};
use tributary_gateway::api_keys::Scope;
use tributary_reports::Blocked;
use tributary_reports::withdrawals::{Withdrawal, WithdrawalState};

use super::url;
use crate::act::{self, Act};
use crate::cell;
use crate::frame::Part;
use crate::visit::{Failure, Outcome, Visit};

const GOES_BACK: &str = "goes back into the balance of";

pub fn request_button(visit: &Visit, account: AccountId) -> Markup {
    html! { @if require_right(visit).is_ok() {
        a.button href={ "/app/accounts/" (account.to_string()) "/withdraw" } { "Withdraw" }
    } }
}

pub fn buttons(visit: &Visit, withdrawal: &Withdrawal) -> Markup {
    let Withdrawal { state, is_lost, is_owed, returnable_until, .. } = *withdrawal;
    let can_return = state != WithdrawalState::Returned && wall_clock() < returnable_until;
    // A job may send it while the person reads the question.
    let is_unsent = state == WithdrawalState::Requested && !withdrawal.is_recovered;
    let steps = [
        (is_lost, "rebook", "Book it again"),
        (!is_lost && !is_owed && state == WithdrawalState::Requested, "sent", "Mark as sent"),
        (
            !is_lost && can_return,
            if is_unsent { "return?unsent=true" } else { "return" },
            if is_owed { "Book the return" } else { "Mark as returned" },
        ),
    ];
    html! { p.actions { @for (is_possible, step, name) in steps {
        @if is_possible && require_right(visit).is_ok() { a.button href={ (url(withdrawal)) "/" (step) } { (name) } }
    } } }
}

pub async fn request(visit: Visit, request: Request) -> Outcome {
    require_right(&visit)?;
    let (visit, client) = (&visit, &visit.client);
    let account = visit.caller.customer_or_merchant(visit.segment("account")?).await?;
    let missing = || Failure::not_found("There is no such account.");
    let (asset, available) = if account.class() == AccountClass::Hf {
        let view = client.settled_merchant(account).await?.ok_or_else(missing)?.value;
        (view.asset, view.available.into())
    } else {
        let asset = client.account(account).await?.ok_or_else(missing)?.value.asset;
        let holds = client.holds(account, None).await?.ok_or_else(missing)?.value;
        (asset, holds.available)
    };
    let available = Blocked::read(client, account).await?.available(available);
    let available = visit.money(available, asset).await;
    let amount = match act::amount(visit, "amount", asset) {
        Ok(Some(amount)) => amount,
        other => return form(visit, account, &available, other.err().as_deref()).await,
    };
    let (key, reference) = (act::key(visit)?, visit.text("reference"));
    let money = client.money(amount, asset);
    let effect = html! {
        p { (cell::money(&money)) " leaves the balance of " (visit.party(account).await) " now." }
        @if let Some(text) = &reference { p { "Its reference is “" bdi { (text) } "”." } }
        p { "Mark the withdrawal as sent before you order the transfer at your bank." }
    };
    let act = Act {
        part: Part::Payments,
        title: format!("Withdraw {money}"),
        effect,
        back: format!("/app/accounts/{account}"),
        action: format!("withdraw {money}"),
        subject: account.to_string(),
    };
    let withdraw = || async {
        Ok(url(&visit.caller.withdraw(account, amount, asset, reference.as_deref(), &key).await?))
    };
    act.run(visit, request, withdraw).await
}

async fn form(
    visit: &Visit,
    account: AccountId,
    available: &Money,
    error: Option<&str>,
) -> Outcome {
    let fields = html! {
        (act::amount_field(visit, available))
        (act::text_field(visit, "reference", "Reference (optional)"))
    };
    let content = html! {
        p.lead { (visit.party(account).await) " has " strong { (cell::money(available)) } " available." }
        (act::first_step(visit, &fields, error, &format!("/app/accounts/{account}")))
    };
    act::show(visit, Part::Payments, "Withdraw to a bank", &content)
}

pub async fn sent(visit: Visit, request: Request) -> Outcome {
    let (it, mut act) = step(&visit, "Mark as sent", |_| "goes to the bank of").await?;
    act.effect = html! { (act.effect) p { "Order the transfer at your bank only after this mark has worked." } };
    if visit.text("once").is_none() {
        let field = act::text_field(&visit, "reference", "Reference at the bank (optional)");
        let form = act::first_step(&visit, &field, None, &act.back);
        let content = html! { div.lead { (act.effect) } (form) };
        return act::show(&visit, act.part, &act.title, &content);
    }
    let reference = visit.text("reference");
    act.effect = html! { (act.effect) @if let Some(text) = &reference { p { "Its reference there is “" bdi { (text) } "”." } } };
    let mark = || async {
        let marked = visit.caller.mark_withdrawal_sent(it.id, reference.as_deref()).await?;
        Ok(url(&marked) + if marked.replayed { "?repeated=true" } else { "" })
    };
    act.run(&visit, request, mark).await
}

pub async fn returned(visit: Visit, request: Request) -> Outcome {
    let (it, mut act) = step(&visit, "Mark as returned", |_| GOES_BACK).await?;
    act.effect = html! { (act.effect) p { "Do this only if the bank has given it back, or never got it. It cannot be undone." } };
    let must_be_unsent = visit.text("unsent").is_some();
    let book = || async { Ok(url(&visit.caller.return_withdrawal(it.id, must_be_unsent).await?)) };
    act.run(&visit, request, book).await
}

pub async fn rebook(visit: Visit, request: Request) -> Outcome {
    let effect = |it: &Withdrawal| match it.payment {
        _ if !it.is_lost => "is booked already for",
        Some(_) => GOES_BACK,
        None => "leaves the balance of",
    };
    let (it, act) = step(&visit, "Book it again", effect).await?;
    let book = || async { Ok(url(&visit.caller.rebook_withdrawal(it.id).await?)) };
    act.run(&visit, request, book).await
}

/// `effect` stands between the amount and the account.
async fn step(
    visit: &Visit,
    title: &str,
    effect: fn(&Withdrawal) -> &'static str,
) -> Outcome<(Withdrawal, Act)> {
    require_right(visit)?;
    let it = visit.caller.withdrawal(visit.segment("withdrawal")?).await?;
    let money = visit.money(it.amount, it.asset).await;
    let act = Act {
        part: Part::Payments,
        title: title.to_owned(),
        effect: html! { p { (cell::money(&money)) " " (effect(&it)) " " (visit.party(it.account).await) "." } },
        back: url(&it),
        action: format!("withdrawal of {money}: {}", title.to_lowercase()),
        subject: it.id.to_string(),
    };
    Ok((it, act))
}

fn require_right(visit: &Visit) -> Outcome<()> {
    visit.require(Scope::Withdraw).and_then(|()| visit.require(Scope::Read))
}
