//! `/v1/schemes`, and the supply of an asset with one issuer.

use axum::Json;
use serde::Serialize;
use tributary_client::{Amount, AssetCode, Backing, Balance};
use tributary_reports::InstitutionNames;
use tributary_reports::times::iso;
use utoipa::ToSchema;

use super::ClearingProofFile;
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::{Nothing, Query, Segment};

#[derive(Serialize, ToSchema)]
struct Scheme {
    #[schema(value_type = String, example = "CHF")]
    currency: AssetCode,
    /// A scheme has either a settlement agent or one issuer.
    #[serde(skip_serializing_if = "Option::is_none")]
    agent: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    issuer: Option<String>,
    /// Otherwise payments are only counted.
    is_enforced: bool,
    /// From this time on, no debt exceeds its cover.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime)]
    covered_since: Option<String>,
    /// The number of the window that closes next. Absent without an agent.
    #[serde(skip_serializing_if = "Option::is_none")]
    open_window: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime)]
    next_closing: Option<String>,
    /// After a restore, until the agent has entered the lost wires and has resumed.
    awaits_wires: bool,
}

#[derive(Serialize, ToSchema)]
pub struct SchemeList {
    data: Vec<Scheme>,
}

/// By the chains' last reports, in minor units.
#[derive(Serialize, ToSchema)]
pub struct Supply {
    #[schema(value_type = String, example = "CHF")]
    currency: AssetCode,
    issuer: String,
    /// `issued` less `redeemed`.
    #[schema(value_type = String, pattern = "^-?[0-9]+$")]
    supply: Balance,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    supply_max: Amount,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    issued: Amount,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    redeemed: Amount,
}

/// List the currencies with a settlement agent or one issuer
///
/// Scope `read`.
#[utoipa::path(get, path = "/v1/schemes", tag = "clearing", responses(
    (status = 200, body = SchemeList, description = "All of them."),
))]
pub async fn list_schemes(caller: Caller, _: Query<Nothing>) -> Result<Json<SchemeList>, Problem> {
    caller.require(Scope::Read)?;
    let (client, mut data) = (caller.client(), Vec::new());
    let names = InstitutionNames::read(&client).await?;
    for scheme in client.clearing().schemes().await? {
        data.push(Scheme {
            currency: scheme.asset.code,
            agent: scheme.backing.agent().map(|it| names.name(it)),
            issuer: scheme.backing.issuer().map(|it| names.name(it)),
            is_enforced: scheme.is_enforced,
            covered_since: scheme.covered_since.map(iso),
            open_window: scheme.backing.agent().and(scheme.windows.checked_add(1)),
            next_closing: scheme.next_closing.map(iso),
            awaits_wires: client.clearing().awaited_wires(&scheme).await?.is_some(),
        });
    }
    Ok(Json(SchemeList { data }))
}

/// Read the supply of a currency with one issuer
///
/// Any key may.
#[utoipa::path(get, path = "/v1/assets/{currency}/supply", tag = "clearing", params(("currency" = String, Path)), responses(
    (status = 200, body = Supply, description = "The supply."),
))]
pub async fn get_supply(
    caller: Caller,
    Segment(currency): Segment<AssetCode>,
    _: Query<Nothing>,
) -> Result<Json<Supply>, Problem> {
    let client = caller.client();
    let scheme = client.clearing().scheme(caller.asset(currency).await?).await?;
    let Some((Backing::Issuer((issuer, supply_max)), issued, redeemed)) =
        scheme.map(|it| (it.backing, it.issued, it.redeemed))
    else {
        return Err(no_issuer(currency));
    };
    let issuer = InstitutionNames::read(&client).await?.name(issuer);
    let supply = Balance::of(issued, redeemed);
    Ok(Json(Supply { currency, issuer, supply, supply_max, issued, redeemed }))
}

/// Prove the supply of a currency with one issuer
///
/// Any key may.
#[utoipa::path(get, path = "/v1/assets/{currency}/supply/proof", tag = "clearing", params(("currency" = String, Path)), responses(
    (status = 200, body = ClearingProofFile, description = "The proof."),
))]
pub async fn get_supply_proof(
    caller: Caller,
    Segment(currency): Segment<AssetCode>,
    _: Query<Nothing>,
) -> Result<Json<ClearingProofFile>, Problem> {
    let proof = caller.client().clearing().prove(caller.asset(currency).await?, None).await?;
    let proof = proof.filter(|it| it.scheme().backing.issuer().is_some());
    Ok(Json(ClearingProofFile { clearing: proof.ok_or_else(|| no_issuer(currency))? }))
}

fn no_issuer(currency: AssetCode) -> Problem {
    Code::NotFound.because(format!("{currency} is not limited to one issuer and a largest supply"))
}
