//! The only place where pages use a governing key.
//!
//! A signature needs the gateway's setting, the scope `govern`, a form of this session, and its API key
//! or password typed again, so that a stolen session cannot vote. The governing key is opened for
//! each signature. A gateway therefore starts, and takes payments, without it.

use std::path::Path;

use axum::body::Bytes;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect};
use maud::{Markup, html};
use tributary_client::{AdminAction, GovernanceView, Resolution, TimeMs};
use tributary_gateway::api_keys::Scope;
use tributary_reports::charter::ballots;
use tributary_reports::charter::proposals::Chains;
use tributary_service::keys::Signer;
use tributary_service::runtime::spawn_blocking;
use tributary_service::with_causes;

use super::{check_dependencies, enact, failure, patient_client, proposal_url};
use crate::cell;
use crate::sign_in::{checked_form, confirm, confirmation};
use crate::visit::{Failure, Outcome, Visit, field, sentence};

/// A request that has shown its right to vote.
pub struct Voter<'a> {
    visit: &'a Visit,
    form: Bytes,
}

/// The form that signs, or else the reason why this reader cannot, with the command that does.
pub fn form(visit: &Visit, resolution: &Resolution, approves: bool, command: &str) -> Markup {
    if let Err(reason) = key_for(visit, resolution, approves) {
        return html! { section.proof {
            h2 { "Sign it on the command line" }
            p { (reason) " Run this where your governing key is:" }
            p { (cell::command(command)) }
        } };
    }
    html! { form.stack.sign method="post" {
        input type="hidden" name="token" value=(visit.form_token());
        input type="hidden" name="shown" value=(resolution.signing_hash(visit.client.cluster(), approves));
        input type="hidden" name="drafted" value=(resolution.drafted.get());
        input type="hidden" name="expires" value=(resolution.expires.get());
        input type="hidden" name="nonce" value=(resolution.nonce);
        (confirmation(visit))
        button.primary { @if approves { "Sign the approval" } @else { "Sign the objection" } }
    } }
}

impl<'a> Voter<'a> {
    pub async fn of(visit: &'a Visit, request: Request) -> Outcome<Self> {
        visit.require(Scope::Govern)?;
        let (_, form) = checked_form(visit, request).await?;
        confirm(visit, &form)
            .await
            .map_err(|it| unsigned(StatusCode::FORBIDDEN, &sentence(&it.0.detail)))?;
        Ok(Self { visit, form })
    }

    /// These actions with the period and nonce of the form. A form that is sent twice makes one proposal.
    pub fn redraft(&self, view: &GovernanceView, actions: Vec<AdminAction>) -> Outcome<Resolution> {
        let number = |name| {
            let number = field(&self.form, name).and_then(|it| it.parse::<u64>().ok());
            number.ok_or_else(|| Failure::wrong("The form is incomplete."))
        };
        let valid = TimeMs::new(number("drafted")?)..TimeMs::new(number("expires")?);
        Ok(view.draft(actions, valid, number("nonce")?))
    }

    /// Sends the ballots, carries out what an approval has passed, and leads to the proposal.
    pub async fn sign(self, chains: &Chains, resolution: &Resolution, approves: bool) -> Outcome {
        let (visit, client, id) = (self.visit, patient_client(self.visit), resolution.id());
        let path = key_for(visit, resolution, approves)
            .map_err(|it| unsigned(StatusCode::FORBIDDEN, it))?;
        let hash = resolution.signing_hash(client.cluster(), approves);
        if field(&self.form, "shown") != Some(hash.to_string()) {
            let text =
                "The proposal is no longer the one that you were shown. Open its page again.";
            return Err(unsigned(StatusCode::CONFLICT, text));
        }
        if approves {
            check_dependencies(visit, chains, &resolution.actions).await?;
        }
        let key = open(path).await.map_err(|error| {
            tracing::error!("the governing key cannot be opened: {}", with_causes(error.as_ref()));
            let text = "The gateway cannot open its governing key. Its log says why.";
            unsigned(StatusCode::INTERNAL_SERVER_ERROR, text)
        })?;
        let holder = chains.charter().and_then(|charter| charter.holder_of(&key.public()));
        if holder.is_some_and(|it| it.institution != client.institution()) {
            return Err(unsigned(
                StatusCode::CONFLICT,
                "This gateway has another member’s governing key.",
            ));
        }
        let action = if approves { "approve a proposal" } else { "object to a proposal" };
        visit.caller.log_act(action, &id).await?;
        tracing::info!(
            key = visit.caller.key().id,
            proposal = id,
            approves,
            "a page signs a ballot"
        );
        ballots::cast(&client, chains, resolution, approves, &key).await.map_err(failure)?;
        if approves {
            return enact(visit, resolution).await;
        }
        Ok(Redirect::to(&proposal_url(&id)).into_response())
    }
}

/// The error says why this reader cannot sign this ballot here.
fn key_for<'a>(
    visit: &'a Visit,
    resolution: &Resolution,
    approves: bool,
) -> Result<&'a Path, &'static str> {
    if approves && resolution.actions.iter().any(|it| it.adoption().is_some()) {
        return Err(
            "Only the command line approves an adoption, because it compares it with the keys that you have stated.",
        );
    }
    let path = visit.site.governing_key.as_deref();
    let path =
        path.ok_or("This gateway signs nothing, because its setting governing_key is not set.")?;
    visit.require(Scope::Govern).map_err(|_| match visit.caller.person() {
        Some(_) => "Only a person with the role governor signs here.",
        None => "Only an API key with the scope govern signs here.",
    })?;
    Ok(path)
}

async fn open(path: &Path) -> anyhow::Result<Signer> {
    let path = path.to_owned();
    Ok(spawn_blocking(move || Signer::open(&path)).await??)
}

fn unsigned(status: StatusCode, reason: &str) -> Failure {
    Failure::Shown(status, format!("Nothing was signed. {reason}"))
}
