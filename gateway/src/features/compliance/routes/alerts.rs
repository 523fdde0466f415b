//! `/v1/alerts`: the observer's alerts about the institution's accounts.

use std::sync::Arc;

use axum::Json;
use axum::http::{StatusCode, Uri};
use serde::{Deserialize, Serialize};
use tributary_database::Reason;
use tributary_database::alerts::AlertRange;
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::access::caller::Caller;
use crate::api::Api;
use crate::features::compliance::alerts::{AlertCursor, AlertState, ShownAlert, action};
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::routes::events::next_page;
use crate::routes::lists::{page_limit, with_cursor};
use crate::server::input::{JsonBody, Nothing, Parsed, Query, Segment};

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct AlertQuery {
    /// Only those that are `open` or `closed`.
    #[param(value_type = Option<String>, pattern = "^(open|closed)$", nullable = false)]
    state: Option<Parsed<AlertState>>,
    /// An alert's `cursor`, or `alerts_0`. The list then has the later alerts, oldest first.
    #[param(value_type = Option<String>, pattern = "^alerts_[0-9]{1,18}$", nullable = false)]
    after: Option<Parsed<AlertCursor>>,
    /// The default is 100.
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<usize>,
    /// It comes in `next`.
    #[param(value_type = Option<String>, pattern = "^alerts_[0-9]{1,18}$", nullable = false)]
    cursor: Option<Parsed<AlertCursor>>,
}

#[derive(Serialize, ToSchema)]
struct AlertList {
    data: Vec<ShownAlert>,
    /// The address of the next page, which can be empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewAlertDecision {
    #[schema(value_type = String, min_length = 1, max_length = 500, example = "a club collects its fees")]
    reason: Parsed<Reason>,
    /// Also freeze the account.
    #[serde(default)]
    block: bool,
}

#[inline]
pub fn described() -> OpenApiRouter<Arc<Api>> {
    OpenApiRouter::new()
        .routes(routes!(list_alerts))
        .routes(routes!(get_alert))
        .routes(routes!(close_alert))
}

/// List the alerts
///
/// Newest first, unless `after` is given. Scope `alerts`.
#[utoipa::path(get, path = "/v1/alerts", tag = "compliance", params(AlertQuery), responses(
    (status = 200, body = AlertList, description = "One page."),
))]
async fn list_alerts(
    caller: Caller,
    uri: Uri,
    Query(query): Query<AlertQuery>,
) -> Result<Json<AlertList>, Problem> {
    let (range, address): (_, fn(&Uri, &str) -> String) = match (query.after, query.cursor) {
        (None, end) => (AlertRange::Before(end.map(|it| it.0.0)), with_cursor),
        (Some(Parsed(start)), None) => (AlertRange::After(start.0), next_page),
        _ => return Err(Code::InvalidRequest.because("give `after` or `cursor`, not both")),
    };
    let limit = page_limit(query.limit)?;
    let alerts = caller.alerts(query.state.map(|it| it.0), range, limit).await?;
    let next = alerts.get(limit - 1).map(|last| address(&uri, &last.cursor.to_string()));
    Ok(Json(AlertList { data: alerts.into_iter().map(Into::into).collect(), next }))
}

/// Read an alert
///
/// Scope `alerts`.
#[utoipa::path(get, path = "/v1/alerts/{id}", tag = "compliance", params(("id" = String, Path)), responses(
    (status = 200, body = ShownAlert, description = "The alert."),
))]
async fn get_alert(
    caller: Caller,
    Segment(id): Segment<String>,
    _: Query<Nothing>,
) -> Result<Json<ShownAlert>, Problem> {
    Ok(Json(caller.alert(&id).await?.into()))
}

/// Close an alert
///
/// It is safe to repeat. The first decision stays, unless only a later one blocks. Scope `alerts`, and
/// for `block` also `compliance` or `accounts`.
#[utoipa::path(post, path = "/v1/alerts/{id}/decisions", tag = "compliance", params(("id" = String, Path)), request_body = NewAlertDecision, responses(
    (status = 201, body = ShownAlert, description = "It is closed."),
))]
async fn close_alert(
    caller: Caller,
    Segment(id): Segment<String>,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<(StatusCode, Json<ShownAlert>), Problem> {
    let NewAlertDecision { reason, block } = body.object()?;
    caller.alert(&id).await?;
    if block {
        caller.may_block()?;
    }
    caller.log_act(action(block), &id).await?;
    Ok((StatusCode::CREATED, Json(caller.close_alert(&id, block, &reason.0).await?.into())))
}
