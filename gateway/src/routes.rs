//! All addresses of the API. The handlers of an optional feature are in its folder under `features`.

pub(crate) mod payments;

mod batches;
mod dry_runs;
mod holds;
pub(crate) mod refunds;
pub mod signers;
mod splits;
mod transactions;
mod withdrawals;

mod first_uses;
mod hold_lists;
pub(crate) mod lists;
mod statements;
pub(crate) mod status;

pub(crate) mod events;
pub(crate) mod streams;
mod webhook_start;
mod webhooks;

mod credit;
mod customers;
mod erasures;
mod keys;
mod merchants;
mod registry;

mod description;

use std::sync::Arc;

use axum::body::{Bytes, HttpBody};
use axum::http::{Method, Request};
use axum::response::{IntoResponse, Response};
use axum::{BoxError, Router};
use futures_util::FutureExt as _;
use futures_util::future::Either;
use hyper::service::Service as _;
use hyper_util::service::TowerToHyperService;
use utoipa::OpenApi as _;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::api::Api;
use crate::features::compliance::routes::{alerts, hits, legal_orders, levels, policies};
use crate::features::exchange::routes::{exchanges, quotes};
use crate::features::messages::routes::{messages, payees};
use crate::features::{clearing, iso20022, records};
use crate::openapi::Head;
use crate::problem::catalogue::Code;

/// In the order of the OpenAPI file. Handlers that only `#[inline]` functions name are compiled unoptimized, with the
/// command line. Name one that can run for each customer's payment in a plain function.
#[inline]
pub fn described() -> OpenApiRouter<Arc<Api>> {
    OpenApiRouter::with_openapi(Head::openapi())
        .merge(paying())
        .routes(routes!(status::get_payment_proof))
        .routes(routes!(status::get_payment_policies))
        .routes(routes!(status::get_payment_document))
        .routes(routes!(status::get_payment_document_proof))
        .routes(routes!(first_uses::get_idempotency_key))
        .merge(dry_runs::described())
        .merge(refunds_and_legs())
        .routes(routes!(credit::set_credit_line))
        .routes(routes!(credit::write_off_debt))
        .merge(holds_and_exchanges())
        .merge(withdrawals::described())
        .merge(customers::described())
        .routes(routes!(signers::get_signers, signers::change_signers))
        .routes(routes!(signers::dry_run_signers))
        .merge(levels::described())
        .merge(policies::described())
        .merge(legal_orders::described())
        .merge(merchants::described())
        .merge(keys::described())
        .merge(balances())
        .merge(erasures::described())
        .routes(routes!(records::routes::add_document, records::routes::list_records))
        .routes(routes!(records::routes::get_record))
        .routes(routes!(records::routes::get_record_proof))
        .routes(routes!(records::routes::confirm_document))
        .routes(routes!(records::routes::withdraw_document))
        .merge(event_feed())
        .merge(webhooks::described())
        .merge(clearing::routes::described())
        .merge(hits::described())
        .merge(alerts::described())
        .merge(messages_and_registry())
}

fn paying() -> OpenApiRouter<Arc<Api>> {
    OpenApiRouter::new()
        .routes(routes!(payments::create_payment, lists::list_payments))
        .routes(routes!(status::get_payment))
}

fn refunds_and_legs() -> OpenApiRouter<Arc<Api>> {
    OpenApiRouter::new()
        .routes(routes!(refunds::create_refund))
        .routes(routes!(status::list_refunds))
        .routes(routes!(splits::create_split))
        .routes(routes!(splits::get_split))
        .routes(routes!(splits::refund_split))
        .routes(routes!(transactions::create_transaction))
        .routes(routes!(transactions::get_transaction))
        .routes(routes!(transactions::reversals::create_reversal))
}

fn holds_and_exchanges() -> OpenApiRouter<Arc<Api>> {
    OpenApiRouter::new()
        .routes(routes!(holds::create_hold, hold_lists::list_holds))
        .routes(routes!(holds::get_hold))
        .routes(routes!(holds::capture_hold))
        .routes(routes!(holds::void_hold))
        .routes(routes!(quotes::list_rates))
        .routes(routes!(quotes::create_quote))
        .routes(routes!(exchanges::create_exchange))
        .routes(routes!(exchanges::get_exchange))
}

fn balances() -> OpenApiRouter<Arc<Api>> {
    OpenApiRouter::new()
        .routes(routes!(statements::get_statement))
        .routes(routes!(statements::get_customer_statement))
        .routes(routes!(statements::get_merchant_balance))
        .routes(routes!(statements::get_customer_balance))
}

fn event_feed() -> OpenApiRouter<Arc<Api>> {
    OpenApiRouter::new().routes(routes!(events::list_events))
}

fn messages_and_registry() -> OpenApiRouter<Arc<Api>> {
    OpenApiRouter::new()
        .routes(routes!(messages::send_message))
        .routes(routes!(payees::check_payee))
        .merge(iso20022::routes::described())
        .routes(routes!(registry::list_assets))
        .routes(routes!(registry::list_institutions))
        .routes(routes!(description::list_problems))
        .routes(routes!(description::get_problem))
}

/// Finds the handler of a request.
pub struct Routes {
    pub api: Arc<Api>,
    all: TowerToHyperService<Router>,
}

impl Routes {
    #[inline]
    pub fn new(api: &Arc<Api>, pages: Router) -> Self {
        let all = TowerToHyperService::new(router(Arc::clone(api)).merge(pages));
        Self { api: Arc::clone(api), all }
    }

    /// Payments skip axum's routing and its allocations, because most requests are payments.
    pub fn call(
        &self,
        request: Request<
            impl HttpBody<Data = Bytes, Error: Into<BoxError>> + Unpin + Send + 'static,
        >,
    ) -> impl Future<Output = Response> + Send {
        if is_payment(&request) {
            return Either::Left(payments::create_directly(&self.api, request));
        }
        Either::Right(Box::pin(self.all.call(request)).map(IntoResponse::into_response))
    }
}

/// One payment or a batch, without a query.
pub fn is_payment<B>(request: &Request<B>) -> bool {
    let uri = request.uri();
    request.method() == Method::POST && uri.path() == payments::PATH && uri.query().is_none()
}

#[inline]
fn router(api: Arc<Api>) -> Router {
    Router::from(described())
        .merge(description::pages())
        .fallback(async || Code::NotFound.because("/v1/openapi.json lists all addresses"))
        .method_not_allowed_fallback(async || {
            Code::MethodNotAllowed.because("see the header `Allow`")
        })
        .with_state(api)
}
