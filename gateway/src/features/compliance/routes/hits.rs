//! `/v1/screening-hits`: the queue of names that resemble an entry of a sanctions list.

use std::sync::Arc;

use axum::Json;
use axum::http::{StatusCode, Uri};
use serde::{Deserialize, Serialize};
use tributary_database::Reason;
use tributary_database::screening::{HitId, HitState};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::access::caller::Caller;
use crate::api::Api;
use crate::features::compliance::hits::ScreeningHit;
use crate::problem::Problem;
use crate::routes::lists::{page_limit, with_cursor};
use crate::server::input::{JsonBody, Nothing, Parsed, Query, Segment};

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct HitQuery {
    /// Only those that are `open`, `confirmed` or `dismissed`.
    #[param(value_type = Option<String>, pattern = "^(open|confirmed|dismissed)$", nullable = false)]
    state: Option<Parsed<HitState>>,
    /// The default is 100.
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<usize>,
    /// It comes in `next`.
    #[param(value_type = Option<String>, pattern = "^hit_[0-9a-f]{24}$", nullable = false)]
    cursor: Option<Parsed<HitId>>,
}

#[derive(Serialize, ToSchema)]
struct ScreeningHitList {
    data: Vec<ScreeningHit>,
    /// The address of the next page, which can be empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewHitDecision {
    /// `confirmed` or `dismissed` for an open hit. `open` takes a decision back.
    #[schema(value_type = String, pattern = "^(open|confirmed|dismissed)$", example = "dismissed")]
    state: Parsed<HitState>,
    #[schema(value_type = String, min_length = 1, max_length = 500, example = "born in another year")]
    reason: Parsed<Reason>,
}

#[inline]
pub fn described() -> OpenApiRouter<Arc<Api>> {
    OpenApiRouter::new()
        .routes(routes!(list_screening_hits))
        .routes(routes!(get_screening_hit))
        .routes(routes!(decide_screening_hit))
}

/// List the hits of screening
///
/// Newest first. `tributary screen` and live screening queue them. Scope `compliance`.
#[utoipa::path(get, path = "/v1/screening-hits", tag = "compliance", params(HitQuery), responses(
    (status = 200, body = ScreeningHitList, description = "One page."),
))]
async fn list_screening_hits(
    caller: Caller,
    uri: Uri,
    Query(query): Query<HitQuery>,
) -> Result<Json<ScreeningHitList>, Problem> {
    let (limit, after) = (page_limit(query.limit)?, query.cursor.map(|it| it.0));
    let hits = caller.hits(query.state.map(|it| it.0), after.as_ref(), limit).await?;
    let next = hits.get(limit - 1).map(|last| with_cursor(&uri, &last.id.to_string()));
    Ok(Json(ScreeningHitList { data: hits.into_iter().map(Into::into).collect(), next }))
}

/// Read a hit of screening
///
/// Scope `compliance`.
#[utoipa::path(get, path = "/v1/screening-hits/{id}", tag = "compliance", params(("id" = String, Path, pattern = "^hit_[0-9a-f]{24}$")), responses(
    (status = 200, body = ScreeningHit, description = "The hit."),
))]
async fn get_screening_hit(
    caller: Caller,
    Segment(id): Segment<HitId>,
    _: Query<Nothing>,
) -> Result<Json<ScreeningHit>, Problem> {
    let hit = caller.hit(&id).await?;
    let effects = caller.hit_effects(&hit).await?;
    Ok(Json(ScreeningHit::with_effects(hit, effects)))
}

/// Confirm, dismiss or reopen a hit
///
/// A hit of live screening stops its account or transfer unless it is dismissed. Other hits stop
/// nothing. It is safe to repeat. Scope `compliance`.
#[utoipa::path(post, path = "/v1/screening-hits/{id}/decisions", tag = "compliance", params(("id" = String, Path, pattern = "^hit_[0-9a-f]{24}$")), request_body = NewHitDecision, responses(
    (status = 201, body = ScreeningHit, description = "The hit has this state."),
))]
async fn decide_screening_hit(
    caller: Caller,
    Segment(id): Segment<HitId>,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<(StatusCode, Json<ScreeningHit>), Problem> {
    let NewHitDecision { state: Parsed(state), reason } = body.object()?;
    caller.hit(&id).await?;
    caller.log_act(state.action(), &id.to_string()).await?;
    Ok((StatusCode::CREATED, Json(caller.decide_hit(&id, state, &reason.0).await?.into())))
}
