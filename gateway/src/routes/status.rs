//! What became of a payment: by its id or its idempotency key, and as a proof.

use axum::Json;
use serde::{Deserialize, Serialize};
use tributary_client::{
    AccountId, AskError, Client, LocatedOutcome, LookupError, OutcomeCode, OutcomeProof, PaymentId,
    Verdict,
};
use tributary_reports::times::iso;
use utoipa::{IntoParams, ToSchema};

use crate::api_keys::Scope;
use crate::caller::Caller;
use crate::catalogue::Code;
use crate::input::{Nothing, Query, Segment, Text};
use crate::payment::{Payment, Status, url_of};
use crate::problem::Problem;

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct OfPayer {
    /// The payer's id. Another institution can pay your merchant under the same payment id, so give
    /// it when you ask about a payment that you sent.
    #[param(value_type = Option<String>, nullable = false)]
    payer: Option<AccountId>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct KeyQuery {
    #[param(value_type = String, min_length = 1, max_length = 255)]
    key: Text,
    /// An account's id.
    #[param(value_type = String)]
    payer: AccountId,
    /// An account's id.
    #[param(value_type = String)]
    payee: AccountId,
}

/// The first request with a key.
#[derive(Serialize, ToSchema)]
pub struct KeyUse {
    #[schema(value_type = String, format = "uuid")]
    id: PaymentId,
    status: Status,
    code: &'static str,
    /// From then on, the key may make a new payment.
    #[schema(format = DateTime)]
    kept_until: String,
    /// Of the payment, whose content may differ from that of a later request. A void has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    url: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub struct ProofFile {
    #[schema(value_type = Object)]
    outcome: OutcomeProof,
}

/// Read a payment
///
/// Status 200 does not mean paid: read `status`. Scope `read`, or the merchant's key.
#[utoipa::path(get, path = "/v1/payments/{id}", tag = "payments", params(("id" = String, Path, format = "uuid"), OfPayer), responses(
    (status = 200, body = Payment, description = "A chain has decided or accepted it."),
))]
pub async fn get_payment(
    caller: Caller,
    Segment(id): Segment<PaymentId>,
    Query(OfPayer { payer }): Query<OfPayer>,
) -> Result<Json<Payment>, Problem> {
    let (payment, at) = find(&caller, id, payer).await?;
    let currency = caller.currency(payment.asset).await?;
    Ok(Json(Payment::recorded(&payment, currency, &at.receipt, at.time)))
}

async fn find(
    caller: &Caller,
    id: PaymentId,
    payer: Option<AccountId>,
) -> Result<(tributary_client::Payment, LocatedOutcome), Problem> {
    let (merchant, client) = (caller.only_merchant()?, caller.client());
    let is_wanted = |it: &tributary_client::Payment| {
        payer.is_none_or(|payer| payer == it.debit)
            && merchant.is_none_or(|own| own == it.debit || own == it.credit)
    };
    let mut report = client.payment(id).await?;
    if !report.payment.as_ref().is_some_and(is_wanted)
        && let Some(other) = report.others.iter().find(|it| is_wanted(it))
    {
        report = client.payment_status(other).await?;
    }
    // Chains report a hold like an operation: as committed, and without its accounts.
    if let (None, Verdict::Committed(at)) = (report.payment, &mut report.verdict) {
        at.receipt.code = OutcomeCode::Held;
        report.payment = held_payment(&client, id, payer).await?;
    }
    match (report.payment.filter(is_wanted), report.verdict) {
        (Some(it), Verdict::Committed(at) | Verdict::Refused(at) | Verdict::Pending(at)) => {
            Ok((it, at))
        }
        (_, Verdict::NeverExecuted) => Err(Code::NeverExecuted.because("to pay, use a new id")),
        (_, Verdict::NotSeen { until, .. }) => {
            Err(Code::NotSeen.because(format!("it can execute until {}", iso(until))))
        }
        _ => Err(Code::NotFound.because("the id was used for something else")),
    }
}

async fn held_payment(
    client: &Client,
    id: PaymentId,
    payer: Option<AccountId>,
) -> Result<Option<tributary_client::Payment>, AskError> {
    match client.find_hold(id, payer).await {
        Err(LookupError::Ask(error)) => Err(error),
        found => Ok(found.ok().map(|hold| hold.payment)),
    }
}

/// Prove a payment's outcome
///
/// `tributary verify` checks the proof with the genesis file alone. Scope `read`, or the merchant's key.
#[utoipa::path(get, path = "/v1/payments/{id}/proof", tag = "payments", params(("id" = String, Path, format = "uuid")), responses(
    (status = 200, body = ProofFile, description = "The proof."),
))]
pub async fn get_payment_proof(
    caller: Caller,
    Segment(id): Segment<PaymentId>,
    _: Query<Nothing>,
) -> Result<Json<ProofFile>, Problem> {
    let (_, at) = find(&caller, id, None).await?;
    if caller.only_merchant()?.is_some() && at.receipt.code.is_refused() {
        return Err(Code::Forbidden.because("the proof of a refusal can show the payer's balance"));
    }
    let proof = caller.client().prove_payment(id).await?;
    let proof = proof.filter(|proof| proof.header.chain == at.chain);
    let outcome = proof.ok_or_else(|| Code::NotFound.because("several payments have this id"))?;
    Ok(Json(ProofFile { outcome }))
}

/// Find the first request with an idempotency key
///
/// Scope `read`. Without it, repeat the request itself.
#[utoipa::path(get, path = "/v1/idempotency-keys", tag = "payments", params(KeyQuery), responses(
    (status = 200, body = KeyUse, description = "The chain keeps the key."),
))]
pub async fn get_idempotency_key(
    caller: Caller,
    Query(KeyQuery { key, payer, payee }): Query<KeyQuery>,
) -> Result<Json<KeyUse>, Problem> {
    caller.require(Scope::Read)?;
    let kept = caller.client().kept_key(key.to_key(), payer, payee).await?.ok_or_else(|| {
        Code::NotSeen.because("no request with this key has executed in the last 24 hours")
    })?;
    let status = Status::from(kept.code);
    let url = (status != Status::Voided).then(|| url_of(kept.id, payer));
    Ok(Json(KeyUse {
        id: kept.id,
        status,
        code: kept.code.as_str(),
        kept_until: iso(kept.until),
        url,
    }))
}
