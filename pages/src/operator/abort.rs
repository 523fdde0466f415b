//! Aborts an operation that is under way, after a question. Under a charter, that is a proposal.

use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect};
use maud::html;
use tributary_client::{
    AdminAction, ChainId, ChangeValidators, ItemError, OperationError, ShapeChange, ValidatorOrder,
};
use tributary_gateway::api_keys::Scope;
use tributary_gateway::limits::WAIT_DEFAULT;

use super::screen::operation_name;
use crate::features::charter;
use crate::frame::{Live, Page, Part};
use crate::sign_in::checked_form;
use crate::visit::{Failure, Outcome, Visit, field, sentence};

/// What ends the operation that an address names.
pub struct Order {
    pub action: AdminAction,
    pub effect: &'static str,
    /// The same on the command line.
    pub command: String,
    name: String,
    kind: &'static str,
    number: u64,
    /// The form names the validator, so that it cannot abort a later change.
    validator: Option<u16>,
}

impl Order {
    pub async fn in_address(visit: &Visit) -> Outcome<Self> {
        let (kind, number) = (visit.text("kind"), visit.parsed::<u64>("number")?);
        let sample = visit.site.watch.sample().await;
        let found = sample
            .operations
            .iter()
            .find(|it| Some(it.kind) == kind.as_deref() && Some(it.number) == number);
        let found = found.ok_or_else(ended)?;
        let (name, kind, number) = (operation_name(found), found.kind, found.number);
        let (action, command, effect, validator) = match kind {
            "join" => (
                AdminAction::ChangeShape(ShapeChange::CancelChain(chain(number)?)),
                "chains cancel",
                "The chain is given up for good. It never had money. Stop its nodes afterwards.",
                None,
            ),
            "move" => (
                AdminAction::ChangeShape(ShapeChange::AbortMove(number)),
                "operations abort",
                "Slots that have moved stay, and a group that is being handed over arrives.",
                None,
            ),
            _ => {
                let chain = chain(number)?;
                let now = visit.client.admin().validators(chain).await?.value.validators;
                let changed = now.joining().or(now.change.and_then(|change| change.remove));
                let order = ValidatorOrder::Abort(changed.ok_or_else(ended)?);
                (
                    AdminAction::ChangeValidators(ChangeValidators { chain, order }),
                    "validators abort --chain",
                    "The chain keeps the validators that it has.",
                    changed,
                )
            }
        };
        let command = format!("{command} {number}");
        Ok(Self { action, effect, command, name, kind, number, validator })
    }
}

pub async fn ask(visit: Visit) -> Outcome {
    visit.require_admin_or_govern()?;
    let Order { action, effect, name, kind, number, validator, .. } =
        Order::in_address(&visit).await?;
    if charter::of_chain(&visit, action.chain(visit.client.genesis().hf_chain())).await?.is_some() {
        let draft = format!("/app/charter/propose/abort?kind={kind}&number={number}");
        return Ok(Redirect::to(&draft).into_response());
    }
    visit.require(Scope::Admin)?;
    let content = html! {
        h1 { "Abort: " (name) }
        p.lead { (effect) " Payments go on." }
        form.actions method="post" action="/app/cluster/abort" {
            input type="hidden" name="token" value=(visit.form_token());
            input type="hidden" name="kind" value=(kind);
            input type="hidden" name="number" value=(number);
            @if let Some(validator) = validator { input type="hidden" name="validator" value=(validator); }
            button.primary { "Abort it" }
            a href="/app/cluster" { "Let it go on" }
        }
    };
    Page { title: "Abort", part: Part::Cluster, live: Live::Never, csv: None }
        .show(&visit, &content)
}

pub async fn abort(visit: Visit, request: Request) -> Outcome {
    visit.require(Scope::Admin)?;
    let (_, form) = checked_form(&visit, request).await?;
    let incomplete = || Failure::wrong("The form is incomplete.");
    let number: u64 =
        field(&form, "number").and_then(|it| it.parse().ok()).ok_or_else(incomplete)?;
    let (client, kind) =
        (visit.client.with_deadline(WAIT_DEFAULT), field(&form, "kind").unwrap_or_default());
    visit.caller.log_act("abort an operation", &format!("{kind} {number}")).await?;
    let ordered = match kind.as_str() {
        "join" => client.admin().change_shape(ShapeChange::CancelChain(chain(number)?)).await,
        "move" => client.admin().change_shape(ShapeChange::AbortMove(number)).await,
        "validators" => {
            let validator =
                field(&form, "validator").and_then(|it| it.parse().ok()).ok_or_else(incomplete)?;
            client.admin().change_validators(chain(number)?, ValidatorOrder::Abort(validator)).await
        }
        _ => return Err(incomplete()),
    };
    tracing::info!(
        key = visit.caller.key().id,
        "a page orders to abort {kind} {number}: {ordered:?}"
    );
    match ordered {
        Ok(()) => Ok(Redirect::to("/app/cluster").into_response()),
        Err(OperationError::NoOutcome(ItemError::Unanswered { .. })) => {
            let text = "The chain did not answer, and may have recorded the order. Look at the cluster, and abort again.";
            Err(Failure::Shown(StatusCode::GATEWAY_TIMEOUT, text.to_owned()))
        }
        Err(error) => Err(Failure::Shown(StatusCode::CONFLICT, sentence(&error.to_string()))),
    }
}

fn chain(number: u64) -> Outcome<ChainId> {
    number.try_into().map(ChainId::new).map_err(|_| ended())
}

fn ended() -> Failure {
    Failure::not_found("This operation has ended, or can no longer be aborted.")
}
