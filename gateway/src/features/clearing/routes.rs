//! The addresses of clearing. A member reads its own figures; an asset's agent and auditors read all.

mod agent_orders;
pub mod events;
mod positions;
mod schemes;
mod windows;

use std::sync::Arc;

use serde::Serialize;
use tributary_client::{AssetCode, ClearingProof, Scheme};
use utoipa::ToSchema;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::api::Api;
use crate::problem::Problem;
use crate::problem::catalogue::Code;

/// A file for `tributary proofs verify`.
#[derive(Serialize, ToSchema)]
struct ClearingProofFile {
    #[schema(value_type = Object)]
    clearing: ClearingProof,
}

#[inline]
pub fn described() -> OpenApiRouter<Arc<Api>> {
    OpenApiRouter::new()
        .routes(routes!(schemes::list_schemes))
        .routes(routes!(schemes::get_supply))
        .routes(routes!(schemes::get_supply_proof))
        .routes(routes!(positions::list_positions))
        .routes(routes!(positions::get_headroom))
        .routes(routes!(windows::list_windows, agent_orders::close_window))
        .routes(routes!(windows::get_window))
        .routes(routes!(windows::get_window_proof))
        .routes(routes!(agent_orders::release_window))
        .routes(routes!(agent_orders::confirm_wire))
        .routes(routes!(events::list_clearing_events))
}

/// Checks the scope, and that the currency has a settlement agent.
async fn with_agent(caller: &Caller, scope: Scope, currency: AssetCode) -> Result<Scheme, Problem> {
    caller.require(scope)?;
    let scheme = caller.client().clearing().scheme(caller.asset(currency).await?).await?;
    let missing =
        || Code::NotFound.because(format!("{currency} has no settlement agent")).at("currency");
    scheme.filter(|it| it.backing.agent().is_some()).ok_or_else(missing)
}
