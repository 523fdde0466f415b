//! `/v1/withdrawals`: money that leaves for a bank.

mod shown;

use std::sync::Arc;

use axum::Json;
use axum::http::{StatusCode, Uri};
use serde::{Deserialize, Serialize};
use tributary_client::{Amount, AssetCode, PaymentId, new_payment_id};
use tributary_database::texts::{Description, Metadata};
use tributary_reports::times::{DayOrTime, Zone};
use tributary_reports::withdrawals::WithdrawalRequest;
use tributary_types::Signature;
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use self::shown::{Withdrawal, show, show_one};
use super::dry_runs::{self, DryRun};
use super::lists::{page_limit, period, with_cursor};
use super::payments::{Headers, reference};
use super::signers::PaymentSignatures;
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::accounts::Account;
use crate::api::Api;
use crate::payments::money::{Annotation, WithdrawalFilter, WithdrawalId, WithdrawalState};
use crate::payments::submit::{Identity, Submission};
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::{
    JsonBody, KeyHeader, Nothing, OptionalBody, Parsed, Query, Segment, Text,
};

const ONE_ACCOUNT: &str = "give either `customer` or `merchant`";

#[inline]
pub fn described() -> OpenApiRouter<Arc<Api>> {
    OpenApiRouter::new()
        .routes(routes!(create_withdrawal, list_withdrawals))
        .routes(routes!(dry_run_withdrawal))
        .routes(routes!(get_withdrawal))
        .routes(routes!(mark_withdrawal_sent))
        .routes(routes!(return_withdrawal))
        .routes(routes!(rebook_withdrawal))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(example = json!({"merchant": "m1", "amount": "100", "currency": "GBP"}))]
struct NewWithdrawal {
    /// A name or an id. Give this or `customer`.
    #[schema(value_type = Option<String>)]
    merchant: Option<Parsed<Account>>,
    #[schema(value_type = Option<String>)]
    customer: Option<Parsed<Account>>,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    amount: Amount,
    #[schema(value_type = String)]
    currency: AssetCode,
    #[schema(value_type = Option<String>, min_length = 1, max_length = 255)]
    reference: Option<Text>,
    #[schema(value_type = Option<String>, min_length = 1, max_length = 1000)]
    description: Option<Description>,
    /// Such as the bank account.
    #[schema(value_type = Option<BTreeMap<String, String>>)]
    metadata: Option<Metadata>,
    /// With `owner_signature`: the dry run's `id`. It does not replace the idempotency key.
    #[schema(value_type = Option<String>, format = "uuid")]
    id: Option<PaymentId>,
    /// For an account with an owner: Ed25519 over the dry run's `signing_hash`, in hexadecimal.
    #[schema(value_type = Option<String>)]
    owner_signature: Option<Signature>,
    joint_signature: Option<PaymentSignatures>,
    /// The most that the payer agrees to pay in fees of policies. An account with keys pays none without
    /// it. A repetition must have the same one.
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    fee_max: Option<Amount>,
    approval: Option<PaymentSignatures>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct BankTransfer {
    /// Your id of the transfer. It cannot be changed or erased.
    #[schema(min_length = 1, max_length = 140)]
    bank_reference: Option<String>,
    /// The bank has the order already, as after a restore of the database. A frozen or blocked
    /// account then gets the mark too, and the reply has `replayed: true`.
    already_sent: Option<bool>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Filter {
    /// A name or an id.
    #[param(value_type = Option<String>, nullable = false)]
    merchant: Option<Parsed<Account>>,
    /// A name or an id.
    #[param(value_type = Option<String>, nullable = false)]
    customer: Option<Parsed<Account>>,
    /// `requested`, `sent` or `returned`. `requested` alone leaves out lost, recovered and owed ones.
    #[param(value_type = Option<String>, pattern = "^(requested|sent|returned)$", nullable = false)]
    state: Option<WithdrawalState>,
    /// If `true`, only those of which a restore of the cluster has lost a payment.
    #[param(nullable = false)]
    lost: Option<bool>,
    /// If `true`, only those whose return has begun and is not booked.
    #[param(nullable = false)]
    owed: Option<bool>,
    /// Requested on or after this day or time.
    #[param(value_type = Option<String>, nullable = false)]
    from: Option<Parsed<DayOrTime>>,
    /// Requested before this day or time.
    #[param(value_type = Option<String>, nullable = false)]
    before: Option<Parsed<DayOrTime>>,
    /// Of the days, such as `Europe/London`. The default is UTC.
    #[param(value_type = Option<String>, nullable = false)]
    time_zone: Option<Parsed<Zone>>,
    /// The default is 100.
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<usize>,
    /// It comes in `next`.
    #[param(value_type = Option<String>, nullable = false)]
    cursor: Option<Parsed<WithdrawalId>>,
}

#[derive(Serialize, ToSchema)]
struct WithdrawalList {
    data: Vec<Withdrawal>,
    /// The address of the next page, which can follow an empty one.
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
}

/// Request a withdrawal
///
/// The money leaves the account at once. It needs an idempotency key, which holds for the account
/// for at least 400 days. Scope `withdraw`.
#[utoipa::path(post, path = "/v1/withdrawals", tag = "withdrawals", params(Headers), request_body = NewWithdrawal, responses(
    (status = 201, body = Withdrawal, description = "Booked, exactly once. A repetition has the present state."),
))]
async fn create_withdrawal(
    caller: Caller,
    _: Query<Nothing>,
    key: KeyHeader,
    body: JsonBody,
) -> Result<(StatusCode, Json<Withdrawal>), Problem> {
    let new: NewWithdrawal = body.object()?;
    let (wanted, redeem) = new.prepare(&caller, key).await?;
    let with_texts = |it: Submission| {
        it.with_texts(new.reference.as_ref(), new.description.as_ref(), new.metadata.as_ref())
    };
    let booked = caller.request_withdrawal(&wanted, redeem, with_texts).await?;
    Ok((StatusCode::CREATED, show_one(&caller, booked).await?))
}

/// Check a withdrawal without making it
#[utoipa::path(post, path = "/v1/dry-runs/withdrawals", tag = "withdrawals", params(Headers), request_body = NewWithdrawal, responses(
    (status = 200, body = DryRun, description = "Its `redeem` would be submitted."),
))]
async fn dry_run_withdrawal(
    caller: Caller,
    _: Query<Nothing>,
    key: KeyHeader,
    body: JsonBody,
) -> Result<Json<DryRun>, Problem> {
    let mut request = body.object::<NewWithdrawal>()?;
    request.id.get_or_insert_with(new_payment_id);
    let (wanted, redeem) = request.prepare(&caller, key).await?;
    let booked = || Code::WrongState.because(format!("it is booked already, as {}", wanted.id));
    dry_runs::check(&caller, &redeem.ok_or_else(booked)?).await
}

/// List withdrawals
///
/// Newest first. Each is checked at the ledger. Scope `read`, or the merchant's key.
#[utoipa::path(get, path = "/v1/withdrawals", tag = "withdrawals", params(Filter), responses(
    (status = 200, body = WithdrawalList, description = "One page."),
))]
async fn list_withdrawals(
    caller: Caller,
    uri: Uri,
    Query(filter): Query<Filter>,
) -> Result<Json<WithdrawalList>, Problem> {
    let account = match (filter.customer, filter.merchant) {
        (None, None) => None,
        (None, Some(it)) => {
            Some(caller.readable_merchant(it.0).await.map_err(|it| it.at("merchant"))?)
        }
        (Some(it), None) => {
            caller.require(Scope::Read)?;
            Some(caller.customer(it.0).await.map_err(|it| it.at("customer"))?)
        }
        (Some(_), Some(_)) => return Err(Code::InvalidRequest.because(ONE_ACCOUNT)),
    };
    let [from, before] = period(filter.from, filter.before, filter.time_zone);
    let wanted = WithdrawalFilter {
        from,
        before,
        account,
        state: filter.state,
        only_lost: filter.lost == Some(true),
        only_owed: filter.owed == Some(true),
        after: filter.cursor.map(|it| it.0),
        limit: page_limit(filter.limit)?,
    };
    let page = caller.withdrawals(wanted).await?;
    let next = page.next.map(|id| with_cursor(&uri, &id.to_string()));
    Ok(Json(WithdrawalList { data: show(&caller, page.withdrawals).await?, next }))
}

/// Read a withdrawal
///
/// Scope `read`, or the merchant's key.
#[utoipa::path(get, path = "/v1/withdrawals/{id}", tag = "withdrawals", params(("id" = String, Path)), responses(
    (status = 200, body = Withdrawal, description = "The withdrawal, checked at the ledger."),
))]
async fn get_withdrawal(
    caller: Caller,
    Segment(id): Segment<WithdrawalId>,
    _: Query<Nothing>,
) -> Result<Json<Withdrawal>, Problem> {
    show_one(&caller, caller.withdrawal(id).await?).await
}

/// Mark a withdrawal as sent
///
/// Do so before the bank gets the order. After `replayed: true`, first ask the bank whether it has one.
/// A frozen or blocked account gets no new mark without `already_sent`.
/// It is safe to repeat, and needs no key. Scope `withdraw`.
#[utoipa::path(post, path = "/v1/withdrawals/{id}/sent", tag = "withdrawals", params(("id" = String, Path)), request_body = Option<BankTransfer>, responses(
    (status = 200, body = Withdrawal, description = "The ledger has its `redeem`, and no return."),
))]
async fn mark_withdrawal_sent(
    caller: Caller,
    Segment(id): Segment<WithdrawalId>,
    _: Query<Nothing>,
    OptionalBody(body): OptionalBody,
) -> Result<Json<Withdrawal>, Problem> {
    let BankTransfer { bank_reference, already_sent } = body.object()?;
    let marked = match already_sent {
        Some(true) => caller.mark_withdrawal_already_sent(id, bank_reference.as_deref()).await?,
        _ => caller.mark_withdrawal_sent(id, bank_reference.as_deref()).await?,
    };
    show_one(&caller, marked).await
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct ReturnQuery {
    /// With `true`, it cancels: the request fails if the withdrawal may have been sent.
    #[param(nullable = false)]
    unsent: Option<bool>,
}

/// Return a withdrawal to its account
///
/// It is safe to repeat, and needs no key. After a refusal, a repetition tries again. Scope `withdraw`.
#[utoipa::path(post, path = "/v1/withdrawals/{id}/return", tag = "withdrawals", params(("id" = String, Path), ReturnQuery), request_body = Option<Annotation>, responses(
    (status = 200, body = Withdrawal, description = "Returned, exactly once."),
))]
async fn return_withdrawal(
    caller: Caller,
    Segment(id): Segment<WithdrawalId>,
    Query(query): Query<ReturnQuery>,
    OptionalBody(body): OptionalBody,
) -> Result<Json<Withdrawal>, Problem> {
    show_one(
        &caller,
        caller.return_withdrawal_with(id, query.unsent == Some(true), &body.object()?).await?,
    )
    .await
}

/// Book again what a restore has lost of a withdrawal
///
/// It is safe to repeat, and needs no key. After a refusal, a repetition tries again. Scope `withdraw`.
#[utoipa::path(post, path = "/v1/withdrawals/{id}/rebook", tag = "withdrawals", params(("id" = String, Path)), responses(
    (status = 200, body = Withdrawal, description = "The ledger lacks nothing of it."),
))]
async fn rebook_withdrawal(
    caller: Caller,
    Segment(id): Segment<WithdrawalId>,
    _: Query<Nothing>,
    OptionalBody(body): OptionalBody,
) -> Result<Json<Withdrawal>, Problem> {
    body.object::<Nothing>()?;
    show_one(&caller, caller.rebook_withdrawal(id).await?).await
}

impl NewWithdrawal {
    async fn prepare(
        &self,
        caller: &Caller,
        KeyHeader(key): KeyHeader,
    ) -> Result<(WithdrawalRequest, Option<Submission>), Problem> {
        caller.require(Scope::Withdraw)?;
        let rule = "send the header `Idempotency-Key`: a withdrawal's id follows from it";
        let key = key.ok_or_else(|| Code::IdempotencyMissing.because(rule))?;
        let account = match (&self.customer, &self.merchant) {
            (None, Some(it)) => caller.merchant(it.0).await.map_err(|it| it.at("merchant"))?,
            (Some(it), None) => caller.customer(it.0).await.map_err(|it| it.at("customer"))?,
            _ => return Err(Code::InvalidRequest.because(ONE_ACCOUNT)),
        };
        let wanted = WithdrawalRequest {
            id: WithdrawalId::new(account, &key.unquoted()),
            amount: self.amount,
            asset: caller.asset(self.currency).await?,
            reference: reference(self.reference.as_ref()),
        };
        let redeem = caller.plan_withdrawal(&wanted, Identity::derived(self.id)).await?;
        let Some(redeem) = redeem else { return Ok((wanted, None)) };
        let redeem = redeem
            .with_fee_max(self.fee_max)
            .approved(self.approval.as_ref())?
            .signed_jointly(self.joint_signature.as_ref())?
            .signed(self.owner_signature)?;
        Ok((wanted, Some(redeem)))
    }
}
