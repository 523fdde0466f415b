//! The currencies and institutions of the cluster.

use axum::Json;
use serde::Serialize;
use tributary_client::AssetCode;
use utoipa::ToSchema;

use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::problem::Problem;
use crate::server::input::{Nothing, Query};

#[derive(Serialize, ToSchema)]
pub struct Asset {
    #[schema(value_type = String)]
    currency: AssetCode,
    /// With 2, the amount "250" is 2.50.
    decimals: u8,
}

#[derive(Serialize, ToSchema)]
pub struct AssetList {
    data: Vec<Asset>,
}

#[derive(Serialize, ToSchema)]
pub struct Institution {
    id: u32,
    name: String,
}

#[derive(Serialize, ToSchema)]
pub struct InstitutionList {
    data: Vec<Institution>,
}

/// List the currencies
///
/// Any key may.
#[utoipa::path(get, path = "/v1/assets", tag = "registry", responses(
    (status = 200, body = AssetList, description = "All of them."),
))]
pub async fn list_assets(caller: Caller, _: Query<Nothing>) -> Result<Json<AssetList>, Problem> {
    let assets = caller.client().assets().await?.into_iter();
    let data = assets.map(|it| Asset { currency: it.code, decimals: it.scale }).collect();
    Ok(Json(AssetList { data }))
}

/// List the institutions
///
/// Scope `read`.
#[utoipa::path(get, path = "/v1/institutions", tag = "registry", responses(
    (status = 200, body = InstitutionList, description = "All of them."),
))]
pub async fn list_institutions(
    caller: Caller,
    _: Query<Nothing>,
) -> Result<Json<InstitutionList>, Problem> {
    caller.require(Scope::Read)?;
    let all = caller.client().institutions().await?.into_iter();
    let data = all.map(|it| Institution { id: it.id.get(), name: it.name.to_string() }).collect();
    Ok(Json(InstitutionList { data }))
}
