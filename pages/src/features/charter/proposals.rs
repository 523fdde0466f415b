//! The proposals that have not expired, and the page of each.

use maud::{Markup, Render as _, html};
use tributary_client::{InstitutionId, Resolution};
use tributary_reports::charter::ballots::has_nodes;
use tributary_reports::charter::proposals::{Chains, Listed, Status};
use tributary_reports::charter::{room, words};
use tributary_reports::times::parse_time;
use tributary_reports::word;

use super::{
    failure, no_charter, proposal_url, read_chains, review, show, show_effects, silent_chains,
    warnings,
};
use crate::cell::{self, Cell, Tone};
use crate::frame::{self, Live};
use crate::table::Table;
use crate::visit::{Failure, Outcome, Visit};

pub async fn list(visit: Visit) -> Outcome {
    let chains = read_chains(&visit).await?;
    let mut all = Vec::new();
    for resolution in chains.resolutions().into_iter().rev() {
        all.push((resolution, chains.described(&visit.client, resolution).await.map_err(failure)?));
    }
    if all.is_empty() && chains.charter().is_none() {
        return show(&visit, "Proposals", Live::Slowly, None, &no_charter());
    }
    all.sort_by_key(|(_, it)| it.status > Status::Passed);
    let titles = ["Effect", "Status", "~Approved by", "~>Needs", "~Expires", "~Proposal"];
    let mut table = Table::new("Proposals", &titles);
    for (resolution, it) in &all {
        let effects = it.effects.join("\n");
        let summary = cell::prose(&words::first_line(&effects));
        table.push([
            Cell::new(effects, summary.render()).linked(&proposal_url(&it.id)),
            status(it.status),
            names(&it.approvals),
            cell::or_none(it.threshold, cell::text),
            cell::date_time(resolution.expires),
            cell::id(&it.id),
        ]);
    }
    let room = room::warnings(&visit.client, &chains).await;
    let content = html! {
        (warnings(silent_chains(&chains).chain(room)))
        (table.or(html! { "Nothing is proposed. " a href="/app/charter/propose" { "Propose a change" } }))
    };
    show(&visit, "Proposals", Live::Slowly, Some(&table), &content)
}

pub async fn one(visit: Visit) -> Outcome {
    let chains = read_chains(&visit).await?;
    let resolution = in_address(&visit, &chains)?;
    let mut listed = chains.described(&visit.client, resolution).await.map_err(failure)?;
    let (url, is_open) = (proposal_url(&listed.id), listed.status <= Status::Passed);
    if is_open {
        listed.effects.extend(review(&visit, &chains, &resolution.actions).await?.lines());
    }
    let (may_approve, may_object) = choices(&chains, resolution, visit.client.institution());
    let has_passed =
        resolution.actions.iter().any(|it| chains.status(resolution, it) == Status::Passed);
    let content = html! {
        (warnings(silent_chains(&chains)))
        (facts(&listed, resolution))
        p.lead { (next_step(&listed)) }
        div.actions {
            @if has_passed && visit.require_admin_or_govern().is_ok() {
                form method="post" action={ (url) "/enact" } {
                    input type="hidden" name="token" value=(visit.form_token());
                    button.primary { "Carry it out" }
                }
            } @else if has_passed {
                (cell::command(&format!("tributary proposals enact {}", listed.id)))
            }
            @if is_open && may_approve { a.button href={ (url) "/approve" } { "Approve" } }
            @if is_open && may_object { a.button href={ (url) "/object" } { "Object" } }
            a href="/app/charter/proposals" { "All proposals" }
        }
    };
    show_effects(&visit, "Proposal", Live::Slowly, &listed.effects, &content)
}

/// The proposal that a search names: name, kind, address.
pub async fn find(visit: &Visit, text: &str) -> Option<(String, &'static str, String)> {
    let id_digits = Resolution::id_of(visit.client.cluster()).len();
    if text.len() != id_digits {
        return None;
    }
    let id = read_chains(visit).await.ok()?.find(text).ok()?.id();
    Some((id.clone(), "a proposal", proposal_url(&id)))
}

pub(super) fn in_address<'a>(visit: &Visit, chains: &'a Chains) -> Outcome<&'a Resolution> {
    chains.find(&visit.segment::<String>("proposal")?).map_err(|_| match chains.left_out.first() {
        Some((_, error)) => error.clone().into(),
        None => Failure::not_found(
            "There is no such proposal, or it has expired. The charter’s log keeps all that was carried out.",
        ),
    })
}

pub(super) fn facts(listed: &Listed<'_>, resolution: &Resolution) -> Markup {
    let needs = cell::or_none(listed.threshold, |it| cell::text(cell::count(it.into(), "member")));
    let all = [
        ("Status", status(listed.status)),
        ("Proposed by", cell::text(&listed.proposer)),
        ("Approved by", names(&listed.approvals)),
        ("Objections", names(&listed.objections)),
        ("Needs", needs),
        ("Expires", cell::date_time(resolution.expires)),
        ("Id", cell::code(&listed.id)),
    ];
    frame::facts(&all.map(|(name, value)| (name, value.render())))
}

/// Whether some chain would count this member's approval, and its objection.
fn choices(chains: &Chains, resolution: &Resolution, member: InstitutionId) -> (bool, bool) {
    let (mut may_approve, mut may_object) = (false, false);
    for action in &resolution.actions {
        let needed = chains.view_for(action).ok().and_then(|it| it.value.needed_for(action));
        let is_voter = needed.is_some_and(|it| it.voters.iter().any(|it| it.institution == member));
        let record = chains.record(resolution, action);
        let mut votes = record.into_iter().flat_map(|it| &it.0.votes);
        let may_vote = is_voter && !votes.any(|it| it.member == member && !it.approves);
        may_approve |= may_vote && record.is_none_or(|it| !it.1.approvals.contains(&member));
        may_object |= may_vote && record.is_some();
    }
    (may_approve, may_object)
}

fn next_step(listed: &Listed<'_>) -> Markup {
    let from = listed.allowed_from.as_deref().and_then(|it| parse_time(it).ok());
    html! { @match listed.status {
        Status::Open => { "It needs further approvals." }
        Status::Waiting => {
            "Enough members have approved. Any of them can carry it out after its delay, which ends at "
            (cell::or_none(from, cell::date_time)) "."
        }
        Status::Passed => { "It has passed, and any member can carry it out." }
        Status::Rejected => { "It can no longer pass." }
        Status::Done if listed.actions.iter().any(has_nodes) => {
            "It is ordered. The pages start and stop no nodes: follow the change on "
            a href="/app/cluster" { "the cluster’s page" } "."
        }
        Status::Done => { "It is carried out." }
    } }
}

fn status(status: Status) -> Cell {
    let tone = match status {
        Status::Open | Status::Waiting | Status::Passed => Tone::Waiting,
        Status::Rejected => Tone::Bad,
        Status::Done => Tone::Good,
    };
    cell::state(tone, word(status))
}

fn names(members: &[String]) -> Cell {
    if members.is_empty() { cell::none() } else { cell::prose(&words::list(members)) }
}
