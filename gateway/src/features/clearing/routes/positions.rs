//! `/v1/positions` and `/v1/headroom`: what a member owes, and what it can still pay.

use axum::Json;
use serde::{Deserialize, Serialize};
use tributary_client::{Access, Amount, AssetCode, Balance, wall_clock};
use tributary_reports::InstitutionNames;
use tributary_reports::times::iso;
use utoipa::{IntoParams, ToSchema};

use super::with_agent;
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::features::clearing::{headroom_of, lowest_by_quarter};
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::Query;

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct PositionQuery {
    /// Any currency. By default all that have a settlement agent or one issuer.
    #[param(value_type = Option<String>, nullable = false)]
    currency: Option<AssetCode>,
}

/// In minor units.
#[derive(Serialize, ToSchema)]
struct Position {
    #[schema(value_type = String, example = "CHF")]
    currency: AssetCode,
    member: String,
    /// What the others owe it and have not settled. A debt is negative.
    #[schema(value_type = String, pattern = "^-?[0-9]+$")]
    position: Balance,
    /// Zero without a settlement agent.
    #[schema(value_type = String, pattern = "^-?[0-9]+$")]
    cover: Balance,
    /// For its open holds, waiting refunds and unanswered transfers to others.
    #[schema(value_type = String, pattern = "^-?[0-9]+$")]
    reserved: Balance,
    /// To other institutions, since the chains count.
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    paid: Amount,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    received: Amount,
    #[schema(value_type = String, pattern = "^-?[0-9]+$")]
    issued: Balance,
    #[schema(value_type = String, pattern = "^-?[0-9]+$")]
    redeemed: Balance,
    /// `false`: payments from before the count are missing, until the opening positions are entered.
    is_complete: bool,
}

#[derive(Serialize, ToSchema)]
pub struct PositionList {
    data: Vec<Position>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct HeadroomQuery {
    #[param(value_type = String, example = "CHF")]
    currency: AssetCode,
    /// A name or a number. By default your institution.
    #[param(nullable = false)]
    member: Option<String>,
}

/// By the chains' last reports, in minor units.
#[derive(Serialize, ToSchema)]
pub struct Headroom {
    #[schema(value_type = String, example = "CHF")]
    currency: AssetCode,
    member: String,
    /// What it can still pay to other institutions.
    #[schema(value_type = String, pattern = "^-?[0-9]+$")]
    headroom: Balance,
    #[schema(value_type = String, pattern = "^-?[0-9]+$")]
    cover: Balance,
    #[schema(value_type = String, pattern = "^-?[0-9]+$")]
    position: Balance,
    #[schema(value_type = String, pattern = "^-?[0-9]+$")]
    reserved: Balance,
    /// Less than a third of the cover is left.
    is_low: bool,
    /// Each quarter of an hour of the last 24 hours, oldest first, from the member's first one on.
    day: Vec<HeadroomQuarter>,
}

#[derive(Serialize, ToSchema)]
struct HeadroomQuarter {
    #[schema(format = DateTime)]
    start: String,
    #[schema(value_type = String, pattern = "^-?[0-9]+$")]
    lowest: Balance,
}

/// List positions
///
/// It asks every chain. A member gets its own; the agent and auditors get all. Scope `read`.
#[utoipa::path(get, path = "/v1/positions", tag = "clearing", params(PositionQuery), responses(
    (status = 200, body = PositionList, description = "All that you may read."),
))]
pub async fn list_positions(
    caller: Caller,
    Query(query): Query<PositionQuery>,
) -> Result<Json<PositionList>, Problem> {
    caller.require(Scope::Read)?;
    let (client, mut data) = (caller.client(), Vec::new());
    let currencies = match query.currency {
        Some(currency) => vec![currency],
        None => client.clearing().schemes().await?.iter().map(|it| it.asset.code).collect(),
    };
    let names = InstitutionNames::read(&client).await?;
    for currency in currencies {
        let all = Box::pin(client.clearing().positions(caller.asset(currency).await?)).await?;
        data.extend(all.institutions.iter().map(|it| Position {
            currency,
            member: names.name(it.institution),
            position: it.position(),
            cover: it.cover,
            reserved: it.reserved,
            paid: it.turnover.paid,
            received: it.turnover.received,
            issued: it.issued,
            redeemed: it.redeemed,
            is_complete: all.incomplete.is_empty(),
        }));
    }
    Ok(Json(PositionList { data }))
}

/// Read a member's headroom over the day
///
/// It asks only the HF chain. Scope `read`.
#[utoipa::path(get, path = "/v1/headroom", tag = "clearing", params(HeadroomQuery), responses(
    (status = 200, body = Headroom, description = "The headroom."),
))]
pub async fn get_headroom(
    caller: Caller,
    Query(HeadroomQuery { currency, member }): Query<HeadroomQuery>,
) -> Result<Json<Headroom>, Problem> {
    let (client, asset) =
        (caller.client(), with_agent(&caller, Scope::Read, currency).await?.asset.id);
    let names = InstitutionNames::read(&client).await?;
    let member = match (member, client.access()) {
        (Some(text), _) => names.find(&text),
        (None, Access::Institution(own)) => Ok(own),
        (None, _) => Err("this gateway is no institution's, so name a member".to_owned()),
    };
    let member = member.map_err(|rule| Code::InvalidRequest.because(rule).at("member"))?;
    let found = headroom_of(&client, asset, member).await?;
    let day = lowest_by_quarter(&found.samples, wall_clock());
    Ok(Json(Headroom {
        currency,
        member: names.name(member),
        headroom: found.level.headroom,
        cover: found.level.cover,
        position: found.position,
        reserved: found.reserved,
        is_low: found.level.is_low(),
        day: day
            .filter_map(|(start, it)| Some(HeadroomQuarter { start: iso(start), lowest: it? }))
            .collect(),
    }))
}
