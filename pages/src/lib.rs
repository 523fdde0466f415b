//! Layer 8: the web pages of merchants and operators, and the explorer. A gateway serves them.
//!
//! The way of a page:
//!
//! 1. `visit` finds the browser's session, which `sign_in` has opened. It has the rights of
//!    a person or an API key.
//! 2. A function of a part, such as `merchant` or `operator`, reads by the SDK. `payments` adds what the
//!    database knows. A button leads to an `act`, which calls the same function as the HTTP API.
//! 3. It makes a `table` of `cell`s, a `chart` and some text.
//! 4. `frame` puts that into the page, or `download` answers with the table as CSV.
//!
//! The server renders everything. `assets/app.js` only fetches the same address again, and patches
//! what has changed. Templates escape every value, and nothing is exempted from that.

mod features;
mod in_use;
mod payments;
mod sign_in;
mod visit;

mod customers;
mod explorer;
mod holds;
mod merchant;
mod operator;
mod past_balance;
mod people;
mod withdrawals;

mod act;
mod cell;
mod chart;
mod download;
mod frame;
mod names;
mod table;

use std::sync::Arc;

use axum::Router;
use axum::response::Redirect;
use axum::routing::{MethodFilter, get, on, post};
use tributary_gateway::{Api, GatewaySettings};

use crate::explorer::{account, block, chains, payment, proofs, search, settlement};
use crate::features::charter::{proposals, propose, vote};
use crate::features::compliance::policies;
use crate::features::records;
use crate::features::{charter, clearing, compliance};
pub use crate::operator::top::Top;
use crate::visit::{Failure, Site};

/// All addresses. It also starts to watch the cluster, until the gateway stops.
pub fn routes(api: &Arc<Api>, settings: &GatewaySettings) -> Router {
    Router::new()
        .route("/", get(async || Redirect::to("/app")))
        .route("/app", get(sign_in::home))
        .route("/app/sign-in", get(sign_in::form).post(sign_in::sign_in))
        .route("/app/sign-out", post(sign_in::sign_out))
        .route("/app/assets/{name}", get(frame::asset))
        .route("/app/merchants", get(merchant::list))
        .route("/app/merchants/{merchant}", get(merchant::balance::page))
        .route("/app/merchants/{merchant}/payments", get(merchant::payments::all))
        .route("/app/merchants/{merchant}/refunds", get(merchant::payments::refunds))
        .route("/app/merchants/{merchant}/payouts", get(merchant::payments::payouts))
        .route("/app/merchants/{merchant}/withdrawals", get(merchant::payments::withdrawals))
        .route("/app/merchants/{merchant}/statement", get(merchant::statement::page))
        .route("/app/merchants/{merchant}/float", get(merchant::float::page))
        .route("/app/merchants/{merchant}/proof", get(merchant::proof))
        .route("/app/cluster", get(operator::pages::cluster))
        .route("/app/cluster/history", get(operator::pages::history))
        .route("/app/cluster/access", get(operator::access::page))
        .route("/app/cluster/abort", get(operator::abort::ask).post(operator::abort::abort))
        .route("/app/charter", get(charter::members::page))
        .route("/app/charter/log", get(charter::log::page))
        .route("/app/charter/propose", get(propose::forms))
        .route("/app/charter/propose/{change}", get(propose::ask).post(propose::propose))
        .route("/app/charter/proposals", get(proposals::list))
        .route("/app/charter/proposals/{proposal}", get(proposals::one))
        .route("/app/charter/proposals/{proposal}/enact", post(vote::enact))
        .route("/app/charter/proposals/{proposal}/{ballot}", get(vote::ask).post(vote::vote))
        .route("/app/clearing", get(clearing::first))
        .route("/app/clearing/{currency}", get(clearing::position::page))
        .route("/app/clearing/{currency}/windows", get(clearing::windows::all))
        .route("/app/clearing/{currency}/windows/{window}", get(clearing::windows::one))
        .route("/app/clearing/{currency}/wires", get(clearing::wires::page))
        .route("/app/explorer", get(chains::all))
        .route("/app/chains/{chain}", get(chains::one))
        .route("/app/chains/{chain}/blocks/{height}", get(block::page))
        .route("/app/chains/{chain}/statements/{number}", get(settlement::page))
        .route("/app/payments/{id}", get(payment::page))
        .route("/app/accounts/{account}", get(account::page))
        .route("/app/records", get(records::all))
        .route("/app/records/{subject}", get(records::one))
        .route("/app/search", get(search::page))
        .route("/app/proofs/accounts/{account}", get(proofs::of_account))
        .route("/app/proofs/chains/{chain}/blocks/{height}", get(proofs::of_block))
        .route("/app/proofs/chains/{chain}/evidence/{validator}/{kind}", get(proofs::of_offence))
        .route("/app/proofs/genesis", get(proofs::genesis))
        .merge(policies::routes())
        .merge(marketplace())
        .merge(people::routes())
        .merge(compliance::routes())
        .route("/app/{*other}", get(async || Failure::not_found("There is no such page.")))
        .layer(axum::middleware::map_response(frame::guard))
        .with_state(Site::start(api, settings))
}

/// Payments, holds, customers and withdrawals, with their acts.
fn marketplace() -> Router<Arc<Site>> {
    let act = MethodFilter::GET.or(MethodFilter::POST);
    Router::new()
        .route("/app/payments", get(payments::list::page))
        .route("/app/payments/{id}/refund", on(act, payments::refund::part))
        .route("/app/payments/{id}/refund-all", on(act, payments::refund::whole))
        .route("/app/payments/{id}/reverse", on(act, payments::transaction::reverse))
        .route("/app/payments/{id}/capture", on(act, holds::acts::capture))
        .route("/app/payments/{id}/void", on(act, holds::acts::void))
        .route("/app/holds", get(holds::all))
        .route("/app/merchants/{merchant}/holds", get(holds::of_merchant))
        .route("/app/customers", get(customers::list))
        .route("/app/accounts/{account}/freeze", on(act, customers::freeze))
        .route("/app/accounts/{account}/unfreeze", on(act, customers::unfreeze))
        .route("/app/accounts/{account}/erase", on(act, customers::erase))
        .route("/app/accounts/{account}/withdraw", on(act, withdrawals::acts::request))
        .route("/app/withdrawals", get(withdrawals::all))
        .route("/app/withdrawals/{withdrawal}", get(withdrawals::one))
        .route("/app/withdrawals/{withdrawal}/sent", on(act, withdrawals::acts::sent))
        .route("/app/withdrawals/{withdrawal}/return", on(act, withdrawals::acts::returned))
        .route("/app/withdrawals/{withdrawal}/rebook", on(act, withdrawals::acts::rebook))
}
