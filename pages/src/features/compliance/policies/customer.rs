//! A customer's level, tags, totals and restrictions, and the form that changes the first two.

use axum::extract::Request;
use maud::{Markup, Render as _, html};
use tributary_client::compliance::{Profile, ProfileChange, TAGS_MAX};
use tributary_client::{AccountId, AccountName, AccountStatus, AccountView};
use tributary_gateway::api_keys::Scope;

use super::version_links;
use crate::act::{self, Act};
use crate::cell::{self, Tone};
use crate::frame::{self, Part};
use crate::visit::{Failure, Outcome, Visit};

const TITLE: &str = "Change level and tags";

/// Empty without the scope `compliance`.
pub async fn section(visit: &Visit, view: &AccountView) -> Outcome<Markup> {
    let id = view.account;
    let found = match id.is_user() && visit.require(Scope::Compliance).is_ok() {
        true => visit.client.compliance().account(id).await?,
        false => None,
    };
    let Some(found) = found else { return Ok(html! {}) };
    let (profile, restriction) = (&found.profile, found.restriction);
    let money = |sum| cell::money(&visit.client.money(sum, view.asset)).render();
    let mut facts = vec![
        ("Level", html! { (profile.level) }),
        (
            "Tags",
            html! { @if profile.tags.is_empty() { span.quiet { "none" } } @else { (listed(&profile.tags)) } },
        ),
        ("Policies", version_links(found.policies.iter().copied())),
    ];
    facts.extend(profile.evidence.map(|it| ("Evidence", cell::id(it).render())));
    let totals = found.totals.map(|it| {
        frame::facts(&[
            ("Paid today (UTC)", money(it.paid_today)),
            ("Paid this month", money(it.paid_this_month)),
            ("Received today (UTC)", money(it.received_today)),
            ("Received this month", money(it.received_this_month)),
        ])
    });
    let may_change =
        id.institution() == visit.client.institution() && view.status != AccountStatus::Closed;
    Ok(html! { section {
        div.heading { h2 { "Level and limits" } a href={ "/app/orders?account=" (id.to_string()) } { "Orders of regulators" } }
        @if restriction.is_blocked || !restriction.amount.is_zero() { ul.alerts {
            @if restriction.is_blocked { li { (cell::state(Tone::Bad, "Blocked")) "By a regulator’s order, it can neither pay nor be paid." } }
            @if !restriction.amount.is_zero() { li {
                (cell::state(Tone::Bad, "Amount blocked")) "By a regulator’s order, it can pay only what it has above " (money(restriction.amount)) "."
            } }
        } }
        (frame::facts(&facts))
        @if let Some(totals) = totals { (totals) }
        @if may_change { p.actions { a.button href={ (url(id)) "/level" } { (TITLE) } } }
    } })
}

pub async fn change(visit: Visit, request: Request) -> Outcome {
    visit.require(Scope::Compliance)?;
    visit.require(Scope::Read)?;
    let id = visit.caller.customer(visit.segment("account")?).await?;
    let found = visit.client.compliance().account(id).await?;
    let before = found.ok_or_else(|| Failure::not_found("There is no such account."))?.profile;
    let customer = visit.account(id).await;
    let read = visit.text("once").map(|_| wanted(&visit, id, &before));
    let (change, after) = match read {
        Some(Ok(wanted)) => wanted,
        other => {
            let error = other.and_then(Result::err);
            let form =
                act::first_step(&visit, &fields(&visit, &before), error.as_deref(), &url(id));
            let lead =
                html! { p.lead { "Policies read the level and the tags of " (customer) "." } };
            return act::show(&visit, Part::Customers, TITLE, &html! { (lead) (form) });
        }
    };
    let effect = html! {
        p { (customer) " will have level " strong { (after.level) } " and "
            @if after.tags.is_empty() { "no tags" } @else { "the tags " strong { (listed(&after.tags)) } } "." }
        @if let Some(evidence) = change.evidence { p { "The evidence has the fingerprint " (cell::code(evidence)) "." } }
    };
    let act = Act {
        part: Part::Customers,
        title: TITLE.to_owned(),
        effect,
        back: url(id),
        action: format!("set level {} and tags", after.level),
        subject: id.to_string(),
    };
    let apply = || async {
        visit.client.compliance().change_profile(change.clone()).await?;
        Ok(url(id))
    };
    act.run(&visit, request, apply).await
}

/// They keep what the reader has typed.
fn fields(visit: &Visit, before: &Profile) -> Markup {
    let level = visit.text("level").unwrap_or_else(|| before.level.to_string());
    html! {
        label for="level" { "Level, from 0 to 255" }
        input #level name="level" inputmode="numeric" autocomplete="off" required value=(level);
        (act::text_field(visit, "add", "Tags to add, with blanks between them"))
        @if !before.tags.is_empty() {
            (act::text_field(visit, "remove", &format!("Tags to remove, of: {}", listed(&before.tags))))
        }
        (act::text_field(visit, "evidence", "SHA-256 fingerprint of the evidence (optional)"))
    }
}

/// The change, and the profile after it. The error is a sentence for the form.
fn wanted(
    visit: &Visit,
    account: AccountId,
    before: &Profile,
) -> Result<(ProfileChange, Profile), String> {
    let level = visit.text("level").and_then(|it| it.parse().ok());
    let level = Some(level.ok_or("The level is a whole number from 0 to 255.")?);
    let tags = |field| {
        let text = visit.text(field).unwrap_or_default();
        let tags = text.split([' ', ',']).filter(|it| !it.is_empty()).map(str::parse);
        let tags: Result<Vec<_>, _> = tags.collect();
        tags.map_err(|_| "A tag has up to 32 ASCII characters.")
    };
    let evidence = visit.text("evidence").map(|it| it.parse()).transpose();
    let evidence = evidence.map_err(|_| "A fingerprint has 64 hexadecimal digits.")?;
    let change = ProfileChange {
        account,
        level,
        add_tags: tags("add")?,
        remove_tags: tags("remove")?,
        evidence,
    };
    let after = change.apply(before);
    Ok((change, after.ok_or_else(|| format!("An account has at most {TAGS_MAX} tags."))?))
}

fn listed(tags: &[AccountName]) -> String {
    tags.iter().map(AccountName::as_str).collect::<Vec<_>>().join(", ")
}

fn url(id: AccountId) -> String {
    format!("/app/accounts/{id}")
}
