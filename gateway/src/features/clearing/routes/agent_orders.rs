//! The orders of a settlement agent. Repeating one changes nothing, so none needs an idempotency key.

use axum::Json;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use tributary_client::{Access, AssetCode, AssetId, WindowError};
use tributary_reports::InstitutionNames;
use utoipa::ToSchema;

use super::windows::{ClearingWindow, not_closed};
use super::with_agent;
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::features::clearing::wire::Wire;
use crate::problem::catalogue::Code;
use crate::problem::{Problem, unanswered};
use crate::server::input::{JsonBody, Nothing, Query, Segment};

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewClosing {
    #[schema(value_type = String, example = "CHF")]
    currency: AssetCode,
    /// The scheme's `open_window`. With it, a repetition closes no second window.
    number: u64,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewRelease {
    #[schema(value_type = String, example = "CHF")]
    currency: AssetCode,
}

#[derive(Serialize, ToSchema)]
pub struct ConfirmedWire {
    wire: Wire,
    /// An earlier request has booked it. Do not wire the money a second time.
    replayed: bool,
}

/// Confirm a wire
///
/// Confirm `remove_cover` before you wire the money, and all others afterwards. Scope `settle`, at the
/// agent's gateway.
#[utoipa::path(post, path = "/v1/wires", tag = "clearing", request_body = Wire, responses(
    (status = 201, body = ConfirmedWire, description = "Booked, exactly once."),
))]
pub async fn confirm_wire(
    caller: Caller,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<(StatusCode, Json<ConfirmedWire>), Problem> {
    let wire: Wire = body.object()?;
    let (currency, (asset, names)) = (wire.currency, as_agent(&caller, wire.currency).await?);
    let wire = wire.checked(&names)?;
    let replayed = caller.client().clearing().wire(asset, &wire.key).await?.is_some();
    Box::pin(caller.client().clearing().confirm(asset, wire.clone())).await?;
    Ok((
        StatusCode::CREATED,
        Json(ConfirmedWire { wire: Wire::of(wire, currency, &names), replayed }),
    ))
}

/// Close a window
///
/// It also releases what it can. Scope `settle`, at the agent's gateway.
#[utoipa::path(post, path = "/v1/windows", tag = "clearing", request_body = NewClosing, responses(
    (status = 201, body = ClearingWindow, description = "It is closed."),
))]
pub async fn close_window(
    caller: Caller,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<(StatusCode, Json<ClearingWindow>), Problem> {
    let NewClosing { currency, number } = body.object()?;
    let (asset, names) = as_agent(&caller, currency).await?;
    let closed =
        Box::pin(caller.client().clearing().close(asset, number)).await.map_err(problem)?;
    let mut window = ClearingWindow::of(&closed.report, currency, &names);
    window.late_chains = Some(closed.late);
    Ok((StatusCode::CREATED, Json(window)))
}

/// Release a window's payouts
///
/// It takes each creditor's amount from its headroom. Wire no line that is still `withheld`.
/// Scope `settle`, at the agent's gateway.
#[utoipa::path(post, path = "/v1/windows/{number}/releases", tag = "clearing", params(("number" = u64, Path)), request_body = NewRelease, responses(
    (status = 200, body = ClearingWindow, description = "The window afterwards. Check each line."),
))]
pub async fn release_window(
    caller: Caller,
    Segment(number): Segment<u64>,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<Json<ClearingWindow>, Problem> {
    let NewRelease { currency } = body.object()?;
    let (asset, names) = as_agent(&caller, currency).await?;
    let report =
        Box::pin(caller.client().clearing().release(asset, number)).await.map_err(problem)?;
    Ok(Json(ClearingWindow::of(&report, currency, &names)))
}

async fn as_agent(
    caller: &Caller,
    currency: AssetCode,
) -> Result<(AssetId, InstitutionNames), Problem> {
    let (client, scheme) = (caller.client(), with_agent(caller, Scope::Settle, currency).await?);
    if scheme.backing.agent().map(Access::Institution) != Some(client.access()) {
        return Err(
            Code::Forbidden.because(format!("only the settlement agent of {currency} can do that"))
        );
    }
    Ok((scheme.asset.id, InstitutionNames::read(&client).await?))
}

fn problem(error: WindowError) -> Problem {
    match error {
        WindowError::Order(error) => error.into(),
        WindowError::NotClosed(number) => not_closed(number),
        // A read can fail after the order was carried out.
        _ => unanswered(Code::NoAnswer, &error),
    }
}
