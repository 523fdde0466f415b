//! Lists, invites and removes people. Nobody gives or takes a right that they lack.

use axum::extract::Request;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Redirect};
use maud::html;
use tributary_gateway::Problem;
use tributary_gateway::api_keys::Scope;
use tributary_gateway::people::{self, Grant, INVITATION_DAYS, NAME_BYTES_MAX, Person, Role};

use super::acts::actor_cell;
use super::{URL, show};
use crate::cell::{self, Cell, Tone};
use crate::operator::access::limits_text;
use crate::sign_in::{checked_form, confirm, confirmation};
use crate::table::Table;
use crate::visit::{Failure, Outcome, Visit, encoded, field, sentence};

pub async fn list(visit: Visit) -> Outcome {
    visit.require(Scope::Admin)?;
    let mut table = Table::new("People", &["Name", "Role", "~State", "~Last signed in", "Access"]);
    for person in people::list(&visit.site.api.database).await.map_err(Problem::from)? {
        let tone = if person.invited_until.is_some() { Tone::Waiting } else { Tone::Good };
        let remove = format!("{URL}/remove?name={}", encoded(&person.name));
        let role = role(&visit, &person.grant).await;
        table.push([
            actor_cell(&person.name).with_note(Some(cell::text(person.state()))),
            role,
            cell::state(tone, person.state()),
            cell::or_none(person.signed_in, cell::date_time),
            match may_remove(&visit, &person) {
                Ok(()) => cell::text("Remove").linked(&remove).with_csv(""),
                Err(_) => cell::none(),
            },
        ]);
    }
    let content = html! {
        (table.or(html! { "Nobody signs in by name yet. " a href={ (URL) "/invite" } { "Invite the first person" } "." }))
        section {
            p.quiet { "To change a role or its limits: " (cell::command("tributary team role NAME --role ROLE")) }
            p.quiet { "After a lost password or phone: " (cell::command("tributary team reset NAME")) }
        }
    };
    show(&visit, "People", Some(&table), &content)
}

pub async fn ask_to_invite(visit: Visit) -> Outcome {
    visit.require(Scope::Admin)?;
    invitation_form(&visit, b"", None)
}

pub async fn invite(visit: Visit, request: Request) -> Outcome {
    visit.require(Scope::Admin)?;
    let (headers, form) = checked_form(&visit, request).await?;
    let name = field(&form, "name").unwrap_or_default();
    let path = match new_invitation(&visit, &name, &form).await {
        Err(Failure::Shown(status, text)) => {
            return Ok((status, invitation_form(&visit, &form, Some(&text))?).into_response());
        }
        other => other?,
    };
    let origin = headers.get(header::ORIGIN).and_then(|it| it.to_str().ok()).unwrap_or_default();
    let content = html! {
        h2.prose { (name) " is invited" }
        p.lead { "Give this link to nobody else. It works once, within " (INVITATION_DAYS) " days, and cannot be shown again." }
        p { (cell::command(&format!("{origin}{path}"))) }
    };
    show(&visit, "Invite", None, &content)
}

pub async fn ask_to_remove(visit: Visit) -> Outcome {
    let person = removable(&visit).await?;
    let content = html! {
        h2.prose { "Remove " (person.name) }
        p.lead { "Their sessions end within seconds. The log keeps their acts." }
        form.stack.sign method="post" {
            input type="hidden" name="token" value=(visit.form_token());
            (confirmation(&visit))
            button.primary { "Remove" }
        }
    };
    show(&visit, "People", None, &content)
}

pub async fn remove(visit: Visit, request: Request) -> Outcome {
    let (_, form) = checked_form(&visit, request).await?;
    let person = removable(&visit).await?;
    confirm(&visit, &form).await?;
    people::remove(&visit.site.api.database, &visit.caller.actor(), &person.name)
        .await
        .map_err(Problem::from)?;
    Ok(Redirect::to(URL).into_response())
}

/// `sent` is the form that was refused, whose values stay.
fn invitation_form(visit: &Visit, sent: &[u8], error: Option<&str>) -> Outcome {
    let roles = Role::ALL.into_iter().filter(|role| covers(visit, &grant(visit, *role)).is_ok());
    let content = html! { form.stack.sign method="post" {
        input type="hidden" name="token" value=(visit.form_token());
        label for="name" { "Name or e-mail address" }
        input #name name="name" value=[field(sent, "name")] required maxlength=(NAME_BYTES_MAX) autocomplete="off" autocapitalize="none";
        label for="role" { "Role" }
        select #role name="role" required { @for role in roles {
            option value=(role) selected[field(sent, "role") == Some(role.to_string())] { (role) ": " (role.meaning()) }
        } }
        label for="merchant" { "Only for this merchant" }
        input #merchant name="merchant" value=[field(sent, "merchant")] placeholder="All merchants" autocomplete="off" autocapitalize="none";
        (confirmation(visit))
        @if let Some(error) = error { p.bad role="alert" { (error) } }
        button.primary { "Create the invitation" }
    } };
    show(visit, "Invite", None, &content)
}

async fn new_invitation(visit: &Visit, name: &str, form: &[u8]) -> Outcome<String> {
    let role = field(form, "role").unwrap_or_default().parse::<Role>();
    let mut grant = grant(visit, role.map_err(|rule| Failure::wrong(sentence(rule)))?);
    if let Some(merchant) = field(form, "merchant") {
        let merchant =
            merchant.parse().map_err(|_| Failure::wrong("There is no such merchant."))?;
        grant.merchant = Some(visit.caller.own_merchant_with_currency(merchant).await?.0);
    }
    covers(visit, &grant)?;
    confirm(visit, form).await?;
    Ok(people::invite(&visit.site.api.database, &visit.caller.actor(), name, &grant)
        .await
        .map_err(Problem::from)?)
}

/// With the reader's own limits.
fn grant(visit: &Visit, role: Role) -> Grant {
    Grant { role, merchant: None, limits: visit.caller.key().limits.clone() }
}

fn covers(visit: &Visit, grant: &Grant) -> Outcome<()> {
    Ok(visit.caller.covers(&grant.rights(), &grant.limits)?)
}

async fn removable(visit: &Visit) -> Outcome<Person> {
    visit.require(Scope::Admin)?;
    let name = visit.text("name").unwrap_or_default();
    let person = people::find(&visit.site.api.database, &name).await.map_err(Problem::from)?;
    may_remove(visit, &person).map(|()| person)
}

fn may_remove(visit: &Visit, person: &Person) -> Outcome<()> {
    if visit.caller.person() == Some(person.name.as_str()) {
        return Err(Failure::Shown(
            StatusCode::FORBIDDEN,
            "You cannot remove yourself.".to_owned(),
        ));
    }
    covers(visit, &person.grant)
}

async fn role(visit: &Visit, grant: &Grant) -> Cell {
    let merchant = match grant.merchant {
        Some(merchant) => format!(" of {}", visit.account(merchant).await.text),
        None => String::new(),
    };
    cell::prose(&format!("{}{merchant}{}", grant.role, limits_text(visit, &grant.limits)))
}
