//! The charter of a consortium, its proposals and its log.
//!
//! A form of [`propose`] leads to a [`draft`], whose effect is shown before anything is signed. Every
//! signature is made in [`sign`]. Its form names the resolution by a hash, so it can sign no other
//! one than was shown.

pub mod log;
pub mod members;
pub mod proposals;
pub mod propose;
pub mod vote;

mod draft;
mod sign;

use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Redirect};
use maud::{Markup, html};
use tributary_client::{AdminAction, AskError, ChainId, Charter, Client, Resolution};
use tributary_gateway::api_keys::Scope;
use tributary_gateway::limits::WAIT_DEFAULT;
use tributary_reports::charter::ballots;
use tributary_reports::charter::proposals::Chains;
use tributary_reports::charter::review::{Review, state_nodes};
use tributary_reports::outcome::{OutcomeUnknown, if_known};
use tributary_service::with_causes;

use crate::cell::{self, Tone};
use crate::frame::{self, Live, Page, Part};
use crate::table::Table;
use crate::visit::{Failure, Outcome, READ_WAIT, Visit, capital, sentence};

const TABS: [(&str, &str); 4] =
    [("", "Members"), ("/proposals", "Proposals"), ("/propose", "Propose"), ("/log", "Log")];

/// The charter as this chain knows it.
pub async fn of_chain(visit: &Visit, chain: ChainId) -> Outcome<Option<Charter>> {
    Ok(if_known(visit.client.admin().governance(chain).await)?.and_then(|it| it.value.charter))
}

fn proposal_url(id: &str) -> String {
    format!("/app/charter/proposals/{id}")
}

/// For changes, and for reads in which the router waits for replicas that are down.
fn patient_client(visit: &Visit) -> Client {
    visit.client.with_deadline(WAIT_DEFAULT)
}

async fn read_chains(visit: &Visit) -> Outcome<Chains> {
    visit.require(Scope::Read)?;
    Chains::read_all(&patient_client(visit), READ_WAIT).await.map_err(failure)
}

async fn review(visit: &Visit, chains: &Chains, actions: &[AdminAction]) -> Outcome<Review> {
    let (client, sample) = (patient_client(visit), visit.site.watch.sample().await);
    Review::read(&client, &sample.topology, chains.charter(), actions).await.map_err(failure)
}

/// Refuses the removal of a member on which the cluster depends.
async fn check_dependencies(
    visit: &Visit,
    chains: &Chains,
    actions: &[AdminAction],
) -> Outcome<()> {
    if actions.iter().all(|it| it.departure().is_none()) {
        return Ok(());
    }
    review(visit, chains, actions).await?.check().map_err(failure)?;
    let (client, sample) = (patient_client(visit), visit.site.watch.sample().await);
    state_nodes(&client, &sample.topology, chains.charter(), actions).await.map_err(failure)
}

/// Carries out what has passed, and leads to the proposal if this member can still read it.
async fn enact(visit: &Visit, resolution: &Resolution) -> Outcome {
    let (client, topology) = (patient_client(visit), visit.site.watch.topology());
    let chains = Chains::read_for(&client, &resolution.actions).await.map_err(failure)?;
    if ballots::enact_passed(&client, &topology, &chains, resolution).await.map_err(failure)? {
        let effects = chains.listed(resolution).map_err(failure)?.effects;
        let content = html! { p.lead { (ballots::HAS_LEFT) } };
        return show_effects(visit, "Proposal", Live::Never, &effects, &content);
    }
    Ok(Redirect::to(&proposal_url(&resolution.id())).into_response())
}

fn failure(error: anyhow::Error) -> Failure {
    if let Some(error) = error.downcast_ref::<AskError>() {
        return error.clone().into();
    }
    if error.is::<OutcomeUnknown>() {
        let text = "A chain did not answer, and may have recorded it. Look at the proposals. It is \
                    safe to send the form again.";
        return Failure::Shown(StatusCode::GATEWAY_TIMEOUT, text.to_owned());
    }
    Failure::Shown(StatusCode::CONFLICT, sentence(&with_causes(error.as_ref())))
}

fn show(visit: &Visit, tab: &str, live: Live, csv: Option<&Table>, content: &Markup) -> Outcome {
    let content = html! { h1 { "Charter" } (frame::tabs("/app/charter", &TABS, tab)) (content) };
    Page { title: &format!("{tab} · Charter"), part: Part::Charter, live, csv }
        .show(visit, &content)
}

/// A page about one resolution. It begins with the whole effect.
fn show_effects(
    visit: &Visit,
    title: &str,
    live: Live,
    effects: &[String],
    rest: &Markup,
) -> Outcome {
    let content = html! {
        h1 { (title) }
        div.effects { @for line in effects.iter().flat_map(|it| it.lines()) { p { (line.trim()) } } }
        (rest)
    };
    Page { title, part: Part::Charter, live, csv: None }.show(visit, &content)
}

fn warnings(all: impl IntoIterator<Item = String>) -> Markup {
    html! { ul.alerts { @for text in all {
        li { (cell::state(Tone::Waiting, "Warning")) " " (capital(&text)) }
    } } }
}

fn silent_chains(chains: &Chains) -> impl Iterator<Item = String> {
    let silent = chains.left_out.iter();
    silent
        .map(|(chain, _)| format!("Chain {chain} does not answer, so its proposals are left out."))
}

fn no_charter() -> Markup {
    html! { section.proof {
        h2 { "This cluster has no charter" }
        p {
            "Its operator alone can change the rules, the validators and every institution’s keys. \
             With such a key it can spend the money of that institution’s customers. If its own keys \
             are lost, the cluster can no longer be changed."
        }
        p {
            "One platform needs no charter. Several institutions adopt one so that none of them acts \
             alone. This command says how:"
        }
        p { (cell::command("tributary help charter")) }
    } }
}
