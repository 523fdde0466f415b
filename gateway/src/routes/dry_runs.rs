//! `POST /v1/dry-runs`: checks a payment's request, and moves nothing.

use axum::Json;
use serde::Serialize;
use tributary_client::{AccountClass, AccountId, Hash, PaymentId, new_payment_id};
use utoipa::ToSchema;

use super::payments::{Headers, NewPayment};
use crate::api_keys::Scope;
use crate::caller::Caller;
use crate::input::{JsonBody, KeyHeader, Nothing, Query};
use crate::problem::Problem;

#[derive(Serialize, ToSchema)]
pub struct DryRun {
    /// The request's, or a new one.
    #[schema(value_type = String, format = "uuid")]
    id: PaymentId,
    #[schema(value_type = String)]
    payer: AccountId,
    #[schema(value_type = String)]
    payee: AccountId,
    /// The 32 bytes that the account's owner signs, in hexadecimal. They cover id and key.
    #[schema(value_type = String)]
    signing_hash: Hash,
    /// Whether a customer has the amount now. Absent for other payers, and without the scope `read`.
    #[serde(skip_serializing_if = "Option::is_none")]
    is_covered: Option<bool>,
}

/// Check a payment without making it
///
/// It checks the form, the key's scope, the names and the currency. It promises nothing: only the
/// payment itself is decided by the ledger.
#[utoipa::path(post, path = "/v1/dry-runs", tag = "payments", params(Headers), request_body = NewPayment, responses(
    (status = 200, body = DryRun, description = "The request would be submitted."),
))]
pub async fn dry_run(
    caller: Caller,
    _: Query<Nothing>,
    key: KeyHeader,
    body: JsonBody,
) -> Result<Json<DryRun>, Problem> {
    let mut request = body.object::<NewPayment>()?.with_key(key)?;
    request.id.get_or_insert_with(new_payment_id);
    let (submission, client) = (request.prepare(&caller).await?, caller.client());
    let payment = submission.payment();
    let mut is_covered = None;
    if payment.debit.class() == AccountClass::User && caller.require(Scope::Read).is_ok() {
        let available = client.holds(payment.debit, None).await?.map(|it| it.value.available);
        is_covered =
            Some(available.is_some_and(|it| !it.minus(payment.amount.into()).is_negative()));
    }
    let (id, payer, payee) = (payment.id, payment.debit, payment.credit);
    Ok(Json(DryRun {
        id,
        payer,
        payee,
        signing_hash: submission.signing_hash(&client),
        is_covered,
    }))
}
