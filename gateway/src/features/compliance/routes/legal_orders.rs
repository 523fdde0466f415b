//! `/v1/orders`: submits, lists and proves the signed orders of regulators.

use std::sync::Arc;

use axum::Json;
use axum::http::{StatusCode, Uri};
use serde::{Deserialize, Serialize};
use tributary_client::compliance::{
    ExecutedOrder, Measure, OrderName, RegulatorOrder as Order, SignedOrder,
};
use tributary_client::{
    AccountId, AccountName, Amount, DocumentFingerprint, Hash, OutcomeProof, PaymentId, PublicKey,
    TimeMs, wall_clock,
};
use tributary_reports::times::{DAY_MS, iso};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::accounts::Account;
use crate::accounts::parties::AccountType;
use crate::api::Api;
use crate::problem::catalogue::Code;
use crate::problem::{Problem, unanswered};
use crate::routes::lists::{page_limit, with_cursor};
use crate::routes::signers::{SignerSignature, checked};
use crate::server::input::{JsonBody, Nothing, Parsed, Query, Segment};

#[inline]
pub fn described() -> OpenApiRouter<Arc<Api>> {
    OpenApiRouter::new()
        .routes(routes!(submit_order, list_orders))
        .routes(routes!(dry_run_order))
        .routes(routes!(get_order_proof))
}

/// `block`: the account can neither pay nor be paid. `block_amount`: it can pay only what it has above
/// `amount`. `seize`: `amount` goes to the merchant `to`. `lift`: ends the block that `lifts` names.
#[derive(Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum OrderMeasure {
    Block,
    BlockAmount,
    Seize,
    Lift,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct LiftedOrder {
    #[schema(value_type = String)]
    regulator: AccountName,
    #[schema(value_type = String)]
    id: AccountName,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewOrder {
    #[schema(value_type = String, example = "court")]
    regulator: AccountName,
    /// Such as the number of the case. An account has each at most once.
    #[schema(value_type = String, example = "2027-114")]
    id: AccountName,
    /// A name or an id. Give this or `merchant`.
    #[schema(value_type = Option<String>)]
    customer: Option<Parsed<Account>>,
    #[schema(value_type = Option<String>)]
    merchant: Option<Parsed<Account>>,
    measure: OrderMeasure,
    /// In minor units of the account's currency.
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    amount: Option<Amount>,
    /// A merchant of the account's institution.
    #[schema(value_type = Option<String>)]
    to: Option<Parsed<Account>>,
    lifts: Option<LiftedOrder>,
    /// The SHA-256 hash of the legal document.
    #[schema(value_type = String, pattern = "^[0-9a-fA-F]{64}$")]
    document: DocumentFingerprint,
    /// From then on, no chain takes it. In a dry run, the default is a day from now.
    expires_ms: Option<u64>,
    /// Of the regulator's keys, over the dry run's `signing_hash`.
    #[serde(default)]
    #[schema(max_items = 32)]
    signatures: Vec<SignerSignature>,
}

#[derive(Serialize, ToSchema)]
struct OrderDryRun {
    #[schema(value_type = String)]
    account: AccountId,
    /// The 32 bytes that the regulator's keys sign, in hexadecimal. They cover `expires_ms`.
    #[schema(value_type = String)]
    signing_hash: Hash,
    expires_ms: u64,
    #[schema(value_type = Vec<String>)]
    keys: Vec<PublicKey>,
    /// How many of them must sign.
    threshold: u16,
}

#[derive(Serialize, ToSchema)]
struct RegulatorOrder {
    #[schema(value_type = String)]
    regulator: AccountName,
    #[schema(value_type = String)]
    id: AccountName,
    #[schema(value_type = String)]
    account: AccountId,
    account_type: AccountType,
    measure: OrderMeasure,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    amount: Option<Amount>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    to: Option<AccountId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    lifts: Option<LiftedOrder>,
    #[schema(value_type = String)]
    document: DocumentFingerprint,
    /// What has executed it. For another institution's account it is this request's operation, and the
    /// next three fields are absent.
    #[schema(value_type = String, format = "uuid")]
    operation: PaymentId,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime)]
    time: Option<String>,
    /// Only a block that is not lifted is.
    #[serde(skip_serializing_if = "Option::is_none")]
    is_in_force: Option<bool>,
    /// The payment that a seizure has made.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, format = "uuid")]
    payment: Option<PaymentId>,
}

#[derive(Serialize, ToSchema)]
struct OrderList {
    data: Vec<RegulatorOrder>,
    /// The address of the next page, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
}

#[derive(Serialize, ToSchema)]
struct OrderProofFile {
    #[schema(value_type = Object)]
    outcome: OutcomeProof,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Filter {
    /// A name or an id.
    #[param(value_type = Option<String>, nullable = false)]
    customer: Option<Parsed<Account>>,
    /// A name or an id.
    #[param(value_type = Option<String>, nullable = false)]
    merchant: Option<Parsed<Account>>,
    /// The default is 100.
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<usize>,
    /// It comes in `next`.
    #[param(value_type = Option<String>, nullable = false)]
    cursor: Option<PaymentId>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct OfAccount {
    /// The order's `account`.
    #[param(value_type = String)]
    account: Parsed<AccountId>,
}

/// Submit a regulator's signed order
///
/// The same order again has no effect. Scope `compliance`.
#[utoipa::path(post, path = "/v1/orders", tag = "orders", request_body = NewOrder, responses(
    (status = 201, body = RegulatorOrder, description = "It holds on every chain."),
))]
async fn submit_order(
    caller: Caller,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<(StatusCode, Json<RegulatorOrder>), Problem> {
    caller.require(Scope::Compliance)?;
    let (new, client) = (body.object::<NewOrder>()?, caller.client());
    let missing = || Code::InvalidRequest.because("the field is missing").at("expires_ms");
    let order = new.order(&caller, TimeMs::new(new.expires_ms.ok_or_else(missing)?)).await?;
    let signed = SignedOrder { order, signatures: checked(&new.signatures, "signatures")? };
    let act = format!("submit order {} of {}", order.name.id, order.name.regulator);
    caller.log_act(&act, &order.account.to_string()).await?;
    let operation = client.compliance().enforce(signed).await?;
    let mut shown = RegulatorOrder::of(&order, operation);
    if client.access().covers(order.account) {
        // It is executed. No failure of the read may suggest otherwise.
        let read = client.compliance().orders_about(order.account).await;
        let all = read.map_err(|error| unanswered(Code::NoAnswer, &error))?;
        shown = all.iter().find(|it| it.order == order).map_or(shown, RegulatorOrder::from);
    }
    Ok((StatusCode::CREATED, Json(shown)))
}

/// Get the hash of an order for its signers
///
/// It checks the request and the regulator, and no signature. Scope `compliance`.
#[utoipa::path(post, path = "/v1/dry-runs/orders", tag = "orders", request_body = NewOrder, responses(
    (status = 200, body = OrderDryRun, description = "The request would be submitted."),
))]
async fn dry_run_order(
    caller: Caller,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<Json<OrderDryRun>, Problem> {
    caller.require(Scope::Compliance)?;
    let (new, client) = (body.object::<NewOrder>()?, caller.client());
    let expires = new.expires_ms.map_or_else(|| wall_clock().plus_ms(DAY_MS), TimeMs::new);
    let order = new.order(&caller, expires).await?;
    let mut regulators = client.compliance().in_force().await?.regulators.into_iter();
    let found = regulators.find(|it| it.name == new.regulator && it.supervises(order.account));
    let Some(regulator) = found else {
        let rule = format!("{} is no regulator of the account's institution", new.regulator);
        return Err(Code::InvalidRequest.because(rule).at("regulator"));
    };
    Ok(Json(OrderDryRun {
        account: order.account,
        signing_hash: order.signing_hash(client.cluster()),
        expires_ms: expires.get(),
        keys: regulator.signers.keys,
        threshold: regulator.signers.threshold,
    }))
}

/// List the orders about your accounts
///
/// Newest first. Scope `compliance`.
#[utoipa::path(get, path = "/v1/orders", tag = "orders", params(Filter), responses(
    (status = 200, body = OrderList, description = "One page."),
))]
async fn list_orders(
    caller: Caller,
    uri: Uri,
    Query(filter): Query<Filter>,
) -> Result<Json<OrderList>, Problem> {
    caller.require(Scope::Compliance)?;
    let (client, limit) = (caller.client(), page_limit(filter.limit)?);
    let mut all = match (&filter.customer, &filter.merchant) {
        (None, None) => client.compliance().orders().await?,
        (customer, merchant) => {
            let account = account_of(&caller, customer.as_ref(), merchant.as_ref()).await?;
            client.compliance().orders_about(account).await?
        }
    };
    if let Some(cursor) = filter.cursor {
        let unknown = || Code::InvalidRequest.because("begin the list again").at("cursor");
        all.truncate(all.iter().position(|it| it.operation == cursor).ok_or_else(unknown)?);
    }
    let page = all.split_off(all.len().saturating_sub(limit));
    let oldest = page.first().filter(|_| !all.is_empty());
    Ok(Json(OrderList {
        data: page.iter().rev().map(RegulatorOrder::from).collect(),
        next: oldest.map(|it| with_cursor(&uri, &it.operation.to_string())),
    }))
}

/// Prove an order with its signatures
///
/// `tributary proofs verify` checks the proof with the genesis file alone. Scope `compliance`.
#[utoipa::path(get, path = "/v1/orders/{operation}/proof", tag = "orders", params(("operation" = String, Path, format = "uuid"), OfAccount), responses(
    (status = 200, body = OrderProofFile, description = "The proof."),
))]
async fn get_order_proof(
    caller: Caller,
    Segment(operation): Segment<PaymentId>,
    Query(OfAccount { account }): Query<OfAccount>,
) -> Result<Json<OrderProofFile>, Problem> {
    caller.require(Scope::Compliance)?;
    let (client, missing) =
        (caller.client(), || Code::NotFound.because("the account has no such order"));
    let all = client.compliance().orders_about(account.0).await?;
    let order = all.iter().find(|it| it.operation == operation).ok_or_else(missing)?;
    let outcome = client.compliance().prove_order(order).await?.ok_or_else(missing)?;
    Ok(Json(OrderProofFile { outcome }))
}

async fn account_of(
    caller: &Caller,
    customer: Option<&Parsed<Account>>,
    merchant: Option<&Parsed<Account>>,
) -> Result<AccountId, Problem> {
    match (customer, merchant) {
        (Some(it), None) => caller.customer(it.0).await.map_err(|it| it.at("customer")),
        (None, Some(it)) => caller.merchant(it.0).await.map_err(|it| it.at("merchant")),
        _ => Err(Code::InvalidRequest.because("give either `customer` or `merchant`")),
    }
}

impl NewOrder {
    async fn order(&self, caller: &Caller, expires: TimeMs) -> Result<Order, Problem> {
        let measure = match (self.measure, self.amount, &self.to, &self.lifts) {
            (_, Some(amount), ..) if amount.is_zero() => {
                return Err(Code::InvalidRequest.because("it must be above zero").at("amount"));
            }
            (OrderMeasure::Block, None, None, None) => Measure::Block,
            (OrderMeasure::BlockAmount, Some(amount), None, None) => Measure::BlockAmount(amount),
            (OrderMeasure::Seize, Some(amount), Some(to), None) => {
                let to = caller.merchant(to.0).await.map_err(|it| it.at("to"))?;
                Measure::Seize { amount, to }
            }
            (OrderMeasure::Lift, None, None, Some(LiftedOrder { regulator, id })) => {
                Measure::Lift(OrderName { regulator: *regulator, id: *id })
            }
            _ => {
                let rule = "`block_amount` takes `amount`, `seize` also `to`, `lift` only `lifts`, and \
                            `block` none of them";
                return Err(Code::InvalidRequest.because(rule).at("measure"));
            }
        };
        let account = account_of(caller, self.customer.as_ref(), self.merchant.as_ref()).await?;
        let name = OrderName { regulator: self.regulator, id: self.id };
        Ok(Order { name, account, measure, document: self.document, expires })
    }
}

impl RegulatorOrder {
    fn of(order: &Order, operation: PaymentId) -> Self {
        let (measure, amount, to, lifts) = match order.measure {
            Measure::Block => (OrderMeasure::Block, None, None, None),
            Measure::BlockAmount(amount) => (OrderMeasure::BlockAmount, Some(amount), None, None),
            Measure::Seize { amount, to } => (OrderMeasure::Seize, Some(amount), Some(to), None),
            Measure::Lift(OrderName { regulator, id }) => {
                (OrderMeasure::Lift, None, None, Some(LiftedOrder { regulator, id }))
            }
        };
        Self {
            regulator: order.name.regulator,
            id: order.name.id,
            account: order.account,
            account_type: AccountType::of(order.account),
            measure,
            amount,
            to,
            lifts,
            document: order.document,
            operation,
            time: None,
            is_in_force: None,
            payment: None,
        }
    }
}

impl From<&ExecutedOrder> for RegulatorOrder {
    fn from(it: &ExecutedOrder) -> Self {
        let (time, is_in_force) = (Some(iso(it.time)), Some(it.is_in_force()));
        Self { time, is_in_force, payment: it.payment(), ..Self::of(&it.order, it.operation) }
    }
}
