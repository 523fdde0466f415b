//! Approves a proposal, objects to it, or carries it out.

use axum::extract::Request;
use axum::http::StatusCode;
use maud::html;
use tributary_reports::charter::ballots;

use super::proposals::{facts, in_address};
use super::sign::{self, Voter};
use super::{
    check_dependencies, failure, read_chains, review, show_effects, silent_chains, warnings,
};
use crate::frame::Live;
use crate::sign_in::checked_form;
use crate::visit::{Failure, Outcome, Visit};

pub async fn ask(visit: Visit) -> Outcome {
    let (approves, chains) = (approves(&visit)?, read_chains(&visit).await?);
    let resolution = in_address(&visit, &chains)?;
    let mut listed = chains.described(&visit.client, resolution).await.map_err(failure)?;
    if approves {
        let review = review(&visit, &chains, &resolution.actions).await?;
        review.check().map_err(failure)?;
        listed.effects.extend(review.lines());
    }
    let (title, verb, meaning) = match approves {
        true => (
            "Approve this proposal?",
            "approve",
            "The deciding approval carries it out at once, unless its class has a delay.",
        ),
        false => (
            "Object to this proposal?",
            "proposals object",
            "An objection is final. It also takes back your approval, if you gave one.",
        ),
    };
    let content = html! {
        (warnings(silent_chains(&chains)))
        (facts(&listed, resolution))
        p.lead { (meaning) }
        (sign::form(&visit, resolution, approves, &format!("tributary {verb} {}", listed.id)))
    };
    show_effects(&visit, title, Live::Never, &listed.effects, &content)
}

pub async fn vote(visit: Visit, request: Request) -> Outcome {
    let voter = Voter::of(&visit, request).await?;
    let (approves, chains) = (approves(&visit)?, read_chains(&visit).await?);
    let resolution = in_address(&visit, &chains)?;
    if !approves && ballots::open_actions(&chains, resolution, approves).is_empty() {
        return Err(Failure::Shown(
            StatusCode::CONFLICT,
            "Too late: it is carried out.".to_owned(),
        ));
    }
    voter.sign(&chains, resolution, approves).await
}

/// The members have decided already, so this signs nothing.
pub async fn enact(visit: Visit, request: Request) -> Outcome {
    visit.require_admin_or_govern()?;
    checked_form(&visit, request).await?;
    let chains = read_chains(&visit).await?;
    let resolution = in_address(&visit, &chains)?;
    check_dependencies(&visit, &chains, &resolution.actions).await?;
    visit.caller.log_act("carry out a proposal", &resolution.id()).await?;
    tracing::info!(key = visit.caller.key().id, proposal = resolution.id(), "a page enacts");
    super::enact(&visit, resolution).await
}

fn approves(visit: &Visit) -> Outcome<bool> {
    match visit.segment::<String>("ballot")?.as_str() {
        "approve" => Ok(true),
        "object" => Ok(false),
        _ => Err(Failure::not_found("There is no such page.")),
    }
}
