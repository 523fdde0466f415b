//! The forms for new proposals, and the page that shows a draft before it is signed.

use std::time::Duration;

use axum::extract::Request;
use axum::response::{IntoResponse, Redirect};
use maud::{Markup, Render as _, html};
use tributary_client::ActionClass;
use tributary_gateway::api_keys::Scope;
use tributary_reports::charter::ballots::{self, ALONE, OWN_RESOLUTION_LASTS};
use tributary_reports::charter::proposals::Chains;
use tributary_reports::charter::{room, words};
use tributary_reports::currencies::DECIMALS_MAX;
use tributary_reports::times::DAY_MS;

use super::draft::{Draft, LIMITS};
use super::sign::{self, Voter};
use super::{failure, no_charter, proposal_url, read_chains, review, show, show_effects, warnings};
use crate::cell;
use crate::frame::{self, Live};
use crate::visit::{Failure, Outcome, Visit};

/// How long the members have for a proposal, on top of its delay.
const VALID_FOR: Duration = Duration::from_millis(7 * DAY_MS);

pub async fn forms(visit: Visit) -> Outcome {
    let chains = read_chains(&visit).await?;
    let Some(charter) = chains.charter() else {
        return show(&visit, "Propose", Live::Never, None, &no_charter());
    };
    let asset = html! {
        label { "Code" input name="code" placeholder="CHF" required; }
        label { "Decimals, if not those of ISO 4217" input type="number" name="decimals" min="0" max=(DECIMALS_MAX); }
    };
    let limit = html! {
        label { "Limit" select name="limit" { @for it in &LIMITS { option value=(it.option) { (it.title) } } } }
        label { "Number, or period such as 30d" input name="value" required; }
    };
    let chain = html! {
        label { "Chain" select name="chain" { @for chain in chains.views.keys() { option { (chain) } } } }
    };
    let validators = html! {
        (chain)
        label.grow { "Public key of the validator that joins" input name="joins"; }
        label { "Number of the one that leaves" input type="number" name="leaves" min="0"; }
    };
    let amendment = html! {
        label { "Class" select name="class" { @for class in ActionClass::ALL { option { (class.name()) } } } }
        label { "Approvals" input type="number" name="approvals" min="1" max=(charter.members.len()) required; }
        label { "New delay, such as 2d or 0" input name="delay" placeholder="unchanged"; }
    };
    let content = html! {
        (form("asset", "Add an asset", &asset))
        (form("limit", "Change a limit on every chain", &limit))
        (form("validators", "Add, replace or remove a validator", &validators))
        (form("engine", "Switch a chain to the Byzantine-tolerant engine", &chain))
        (form("amendment", "Change who must agree", &amendment))
        (form("upgrade", "Switch every chain to the newest rules", &html! {}))
        section.proof {
            h2 { "Other changes" }
            p { "Propose changes of chains, slots, members and keys on the command line. They then appear here." }
            p { (cell::command("tributary propose -- COMMAND")) }
        }
    };
    show(&visit, "Propose", Live::Never, None, &content)
}

pub async fn ask(visit: Visit) -> Outcome {
    let (Draft { actions, command, warnings: doubts }, chains) = read(&visit).await?;
    let view = chains.view_for(&actions[0]).map_err(failure)?;
    let needed = ballots::needed_for(&view.value, &actions[0]).map_err(failure)?.requirement;
    let (valid_for, meaning) = match needed {
        ALONE => (
            OWN_RESOLUTION_LASTS,
            "It needs no other member, so your signature carries it out at once.",
        ),
        _ => (VALID_FOR, "Your signature proposes it, and is its first approval."),
    };
    let mut effects = words::read_effects(&visit.client, &actions, chains.charter()).await?;
    effects.extend(review(&visit, &chains, &actions).await?.lines());
    let resolution = ballots::resolution_for(&chains, actions, valid_for).map_err(failure)?;
    if chains.find(&resolution.id()).is_ok() {
        return Ok(Redirect::to(&proposal_url(&resolution.id())).into_response());
    }
    let room = room::warnings(&visit.client, &chains).await;
    let content = html! {
        (warnings(doubts.into_iter().chain(room)))
        (frame::facts(&[
            ("Needs", words::requirement(needed).render()),
            ("Expires", cell::date_time(resolution.expires).render()),
        ]))
        p.lead { (meaning) }
        (sign::form(&visit, &resolution, true, &format!("tributary propose -- {command}")))
    };
    show_effects(&visit, "Propose this?", Live::Never, &effects, &content)
}

/// The form brings no action. The draft is made and checked again, and must be the one that was shown.
pub async fn propose(visit: Visit, request: Request) -> Outcome {
    let voter = Voter::of(&visit, request).await?;
    let (Draft { actions, .. }, chains) = read(&visit).await?;
    let view = chains.view_for(&actions[0]).map_err(failure)?;
    let resolution = voter.redraft(&view.value, actions)?;
    voter.sign(&chains, &resolution, true).await
}

/// The draft has at least one action.
async fn read(visit: &Visit) -> Outcome<(Draft, Chains)> {
    visit.require(Scope::Read)?;
    let draft = Draft::in_address(visit).await?;
    if draft.actions.is_empty() {
        return Err(Failure::wrong("There is nothing to propose: the cluster has this already."));
    }
    let chains = Chains::read_for(&visit.client, &draft.actions).await.map_err(failure)?;
    chains.charter().ok_or_else(super::draft::needs_charter)?;
    Ok((draft, chains))
}

fn form(change: &str, title: &str, fields: &Markup) -> Markup {
    html! { section {
        h2 { (title) }
        form.filters aria-label=(title) action={ "/app/charter/propose/" (change) } {
            (fields)
            button { "Show the effect" }
        }
    } }
}
