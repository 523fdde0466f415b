//! Erases the texts of one payment, or of all payments of a customer or merchant.

use std::sync::Arc;

use axum::http::StatusCode;
use tributary_client::{AccountClass, PaymentId};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::accounts::onboarding::own_account;
use crate::accounts::{Account, in_path};
use crate::api::Api;
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::{Nothing, Query, Segment};

#[inline]
pub fn described() -> OpenApiRouter<Arc<Api>> {
    OpenApiRouter::new()
        .routes(routes!(erase_payment_texts))
        .routes(routes!(erase_customer_payment_texts))
        .routes(routes!(erase_merchant_payment_texts))
}

/// Erase a payment's texts
///
/// Its description, its metadata and the text of a long reference are gone for good, also from the
/// other legs of a split. Scope `admin`.
#[utoipa::path(delete, path = "/v1/payments/{id}/texts", tag = "payments", params(("id" = String, Path, format = "uuid")), responses(
    (status = 204, description = "They are erased. The payment stays."),
))]
async fn erase_payment_texts(
    caller: Caller,
    Segment(id): Segment<PaymentId>,
    _: Query<Nothing>,
) -> Result<StatusCode, Problem> {
    caller.require(Scope::Admin)?;
    caller.log_act("erase the texts of a payment", &id.to_string()).await?;
    match crate::payments::texts::erase_payment(&caller, id).await? {
        true => Ok(StatusCode::NO_CONTENT),
        false => Err(Code::NotFound.because("no payment and no text has this id")),
    }
}

/// Erase the texts of all payments of a customer
///
/// It includes requests that never executed. The customer keeps its name. Scope `admin`.
#[utoipa::path(delete, path = "/v1/customers/{customer}/payment-texts", tag = "accounts", params(
    ("customer" = String, Path, description = "A name or an id.", example = "c1"),
), responses(
    (status = 204, description = "They are erased. The payments stay."),
))]
async fn erase_customer_payment_texts(
    caller: Caller,
    Segment(customer): Segment<Account>,
    _: Query<Nothing>,
) -> Result<StatusCode, Problem> {
    caller.require(Scope::Admin)?;
    let customer = caller.customer(customer).await.map_err(in_path)?;
    caller.api.database.check_erasure(customer).await??;
    caller.log_act("erase the texts of a customer's payments", &customer.to_string()).await?;
    caller.api.erase_texts_of_customer(customer).await.map(|()| StatusCode::NO_CONTENT)
}

/// Erase the texts of all payments of a merchant
///
/// It covers its payments, holds and withdrawals, also refused ones. The time grows with its history, and
/// with the number of texts in the database. Scope `admin`.
#[utoipa::path(delete, path = "/v1/merchants/{merchant}/payment-texts", tag = "accounts", params(
    ("merchant" = String, Path, description = "A name or an id.", example = "m1"),
), responses(
    (status = 204, description = "They are erased. The payments stay."),
))]
async fn erase_merchant_payment_texts(
    caller: Caller,
    Segment(merchant): Segment<Account>,
    _: Query<Nothing>,
) -> Result<StatusCode, Problem> {
    caller.require(Scope::Admin)?;
    let merchant = own_account(&caller, AccountClass::Hf, merchant).await?;
    caller.api.database.check_erasure(merchant).await??;
    caller.log_act("erase the texts of a merchant's payments", &merchant.to_string()).await?;
    crate::payments::texts::erase_merchant(&caller, merchant).await.map(|()| StatusCode::NO_CONTENT)
}
