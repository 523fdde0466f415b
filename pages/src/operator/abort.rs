//! Aborts an operation that is under way, after a question. It is the only change that pages make.

use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect};
use maud::html;
use tributary_client::{ChainId, ItemError, OperationError, ShapeChange, ValidatorOrder};
use tributary_gateway::api_keys::Scope;
use tributary_gateway::limits::WAIT_DEFAULT;

use super::screen::operation_name;
use crate::frame::{Live, Page, Part};
use crate::sign_in::checked_form;
use crate::visit::{Failure, Outcome, Visit, field, sentence};

pub async fn ask(visit: Visit) -> Outcome {
    visit.require(Scope::Admin)?;
    let (kind, number) = (visit.text("kind"), visit.parsed::<u64>("number")?);
    let sample = visit.site.watch.sample().await;
    let found = sample
        .operations
        .iter()
        .find(|it| Some(it.kind) == kind.as_deref() && Some(it.number) == number);
    let found = found.ok_or_else(ended)?;
    // The form names the validator, so that it cannot abort a later change.
    let (effect, validator) = match found.kind {
        "join" => {
            ("The chain is given up for good. It never had money. Stop its nodes afterwards.", None)
        }
        "move" => {
            ("Slots that have moved stay, and a group that is being handed over arrives.", None)
        }
        _ => {
            let now = visit.client.admin().validators(chain(found.number)?).await?.value.validators;
            let changed = now.joining().or(now.change.and_then(|change| change.remove));
            ("The chain keeps the validators that it has.", Some(changed.ok_or_else(ended)?))
        }
    };
    let content = html! {
        h1 { "Abort: " (operation_name(found)) }
        p.lead { (effect) " Payments go on." }
        form.actions method="post" action="/app/cluster/abort" {
            input type="hidden" name="token" value=(visit.form_token());
            input type="hidden" name="kind" value=(found.kind);
            input type="hidden" name="number" value=(found.number);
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
