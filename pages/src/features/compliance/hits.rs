//! The hits of screening: their queue, the page of each, and the decisions.

use axum::extract::Request;
use maud::{Markup, Render as _, html};
use tributary_database::screening::{Hit, HitState};
use tributary_gateway::api_keys::Scope;
use tributary_gateway::compliance::screening::effects::HitEffects;

use super::{decision_facts, with_reason};
use crate::act::Act;
use crate::cell::{self, Cell, Tone};
use crate::frame::{self, Live, Page, Part};
use crate::payments::list::PAGE_ROWS;
use crate::table::Table;
use crate::visit::{Outcome, Visit, encoded};

const TABS: [(&str, &str); 3] =
    [("", "Open"), ("?state=confirmed", "Confirmed"), ("?state=dismissed", "Dismissed")];

pub async fn list(visit: Visit) -> Outcome {
    let (chosen, after) =
        (visit.parsed("state")?.unwrap_or(HitState::Open), visit.parsed("after")?);
    let hits = visit.caller.hits(Some(chosen), after.as_ref(), PAGE_ROWS).await?;
    let columns =
        ["Name", "~Customer", "Resembles", "~Programs", ">Score", "~Found", "!State", "!Id"];
    let mut table = Table::new("Hits", &columns);
    for hit in &hits {
        table.push([
            name(hit).linked(&url(hit)),
            cell::or_none(hit.customer.as_deref(), cell::name),
            cell::name(&hit.listed.name),
            cell::prose(&hit.listed.programs),
            cell::number(hit.score.into()),
            cell::time(hit.found),
            state(hit),
            cell::text(&hit.id),
        ]);
    }
    let screening = &visit.caller.api.screening;
    let warnings = screening.warnings();
    let mut lists = Table::new("Lists", &["List", ">Entries", "Date"]);
    for it in screening.lists() {
        let date = cell::or_none(it.date, cell::date_time);
        lists.push([cell::text(it.name), cell::number(it.entry_count as u64), date]);
    }
    let empty = html! {
        "No hit is " (chosen.as_str()) ". "
        @if chosen == HitState::Open { (cell::command("tributary screen --customers --list sanctions/")) }
    };
    let content = html! {
        h1 { "Screening" }
        p.lead { "These names resemble an entry of a sanctions list. Only the hits of live screening stop an account or a transfer." }
        @if !warnings.is_empty() { div.lead { @for it in &warnings { p.prose.bad { (it) } } } }
        (frame::tabs("/app/screening", &TABS, TABS[chosen as usize].1))
        (table.or(empty))
        @if let Some(last) = hits.get(PAGE_ROWS - 1) { p.more { a href=(visit.with("after", &last.id)) { "Older hits" } } }
        @if !lists.is_empty() { section { h2 { "Lists of live screening" } (lists.or("")) } }
    };
    Page { title: "Screening", part: Part::Screening, live: Live::Slowly, csv: Some(&table) }
        .show(&visit, &content)
}

pub async fn one(visit: Visit) -> Outcome {
    let hit = visit.caller.hit(&visit.segment("hit")?).await?;
    let effects = visit.caller.hit_effects(&hit).await?;
    let mut facts = vec![
        ("State", state(&hit).render()),
        ("Customer", customer(&visit, &hit).render()),
        ("Score", html! { (hit.score) " of 100" }),
        ("Found", cell::date_time(hit.found).render()),
    ];
    facts.extend(decision_facts(hit.decision.as_ref()));
    let listed = &hit.listed;
    let entry = [
        ("Name", html! { bdi { (listed.main_name) } }),
        ("Kind", html! { (listed.kind) }),
        ("Programs", html! { (listed.programs) }),
        ("Number", html! { (listed.entry) }),
    ];
    let steps: &[_] = match hit.state {
        HitState::Open => &[("confirmed", "Confirm"), ("dismissed", "Dismiss")],
        _ => &[("open", "Reopen")],
    };
    let content = html! {
        h1 { (name(&hit)) " resembles " bdi { (listed.name) } }
        (frame::facts(&facts))
        p.actions { @for (step, title) in steps { a.button href={ (url(&hit)) "/" (step) } { (title) } } }
        @if effects.is_some() { section { h2 { "Effects" } (stopped(effects.as_ref())) } }
        section { h2 { "The list’s entry" } (frame::facts(&entry)) p.prose { (listed.remarks) } }
    };
    Page { title: "Hit of screening", part: Part::Screening, live: Live::Never, csv: None }
        .show(&visit, &content)
}

pub async fn decide(visit: Visit, request: Request) -> Outcome {
    let (hit, state) =
        (visit.caller.hit(&visit.segment("hit")?).await?, visit.segment::<HitState>("state")?);
    let effects = visit.caller.hit_effects(&hit).await?;
    let (title, verb, effect) = match state {
        HitState::Confirmed if effects.is_some() => {
            ("Confirm the hit", "is", "Transfers that wait for it are rejected.")
        }
        HitState::Confirmed => ("Confirm the hit", "is", "This does not block the account."),
        HitState::Dismissed => (
            "Dismiss the hit",
            "is not",
            "The hit comes back only if the name or the entry changes.",
        ),
        HitState::Open => ("Reopen the hit", "may be", "The hit goes back into the queue."),
    };
    let act = Act {
        part: Part::Screening,
        title: title.to_owned(),
        effect: html! { p { (name(&hit)) " " (verb) " " bdi { (hit.listed.main_name) } ". " (effect) } (stopped(effects.as_ref())) },
        back: url(&hit),
        action: state.action().to_owned(),
        subject: hit.id.to_string(),
    };
    let (caller, id) = (&visit.caller, &hit.id);
    let decide = |reason| async move { caller.decide_hit(id, state, &reason).await.map(drop) };
    with_reason(&visit, request, act, decide).await
}

fn stopped(effects: Option<&HitEffects>) -> Markup {
    let Some(effects) = effects else { return html! {} };
    let mut table = Table::new("Open escrows", &["Escrow", "Payee", ">Remaining", "Until"]);
    for it in &effects.escrows {
        table.push([
            cell::id(it.id),
            cell::id(it.payee),
            cell::money(&it.money),
            cell::date_time(it.end),
        ]);
    }
    html! {
        p.prose { (effects.sentences().join(" ")) }
        @if !table.is_empty() { (table.or("")) }
    }
}

fn customer(visit: &Visit, hit: &Hit) -> Cell {
    let Some(name) = &hit.customer else { return cell::none() };
    let Some(profile) = hit.profile.filter(|_| visit.require(Scope::Read).is_ok()) else {
        return cell::name(name);
    };
    let part = if profile.is_merchant() { "merchants" } else { "accounts" };
    cell::name(name).linked(&format!("/app/{part}/{}", encoded(name)))
}

fn name(hit: &Hit) -> Cell {
    cell::name(hit.name.as_deref().unwrap_or("(erased)"))
}

fn state(hit: &Hit) -> Cell {
    let tone = match hit.state {
        HitState::Open => Tone::Waiting,
        HitState::Confirmed => Tone::Bad,
        HitState::Dismissed => Tone::Quiet,
    };
    cell::state(tone, hit.state.as_str())
}

fn url(hit: &Hit) -> String {
    format!("/app/screening/{}", hit.id)
}
