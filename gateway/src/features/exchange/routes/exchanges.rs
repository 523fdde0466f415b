//! `/v1/exchanges`: pays a quote, refunds an exchange by another, and reads one with all its legs.
//!
//! Scopes, limits and keys hold for the first payer, whichever leg is submitted.

use std::time::Duration;

use axum::Json;
use axum::http::header;
use axum::response::{IntoResponse as _, Response};
use serde::Deserialize;
use tributary_client::market::Offer;
use tributary_client::{
    AccountId, Amount, AskError, DocumentFingerprint, ExchangeProof, Link, LookupError,
    OutcomeCode, PaymentId, RefundableExchange, Request,
};
use tributary_database::texts::{Description, Metadata};
use tributary_reports::outcome::if_known;
use tributary_types::Signature;
use utoipa::{IntoParams, ToSchema};

use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::accounts::Account;
use crate::features::compliance::policies::PaidFees;
use crate::features::exchange::{Conversion, Exchange};
use crate::payments::payment::{Payment, url_of};
use crate::payments::submit::{Identity, Submission};
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::routes::payments::{Headers, reference};
use crate::routes::signers::PaymentSignatures;
use crate::server::input::{JsonBody, KeyHeader, Nothing, Parsed, Query, Segment, Text};

/// How long a problem waits for the exchange that explains it.
const EXPLANATION_WAIT_MAX: Duration = Duration::from_secs(5);

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewExchange {
    /// From `/v1/quotes`. It has the payer, the payee and both amounts.
    #[schema(value_type = String, example = "quote_…")]
    quote: Parsed<Offer>,
    /// Makes it a refund of the exchange that has this id or leg. Its refunds never exceed what that has paid.
    #[schema(value_type = Option<String>, format = "uuid")]
    refund_of: Option<PaymentId>,
    /// Refund only if the earlier refunds sum to this. Then a double click refunds once.
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    refunded_before: Option<Amount>,
    /// Every leg has it. A refund has by default that of its exchange.
    #[schema(value_type = Option<String>, min_length = 1, max_length = 255)]
    reference: Option<Text>,
    #[schema(value_type = Option<String>, min_length = 1, max_length = 1000)]
    description: Option<Description>,
    #[schema(value_type = Option<BTreeMap<String, String>>)]
    metadata: Option<Metadata>,
    /// The SHA-256 hash of a document, such as an invoice. A repetition must have the same one.
    #[schema(value_type = Option<String>, pattern = "^[0-9a-fA-F]{64}$")]
    document: Option<DocumentFingerprint>,
    #[schema(value_type = Option<String>, format = "uuid")]
    pub(crate) id: Option<PaymentId>,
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

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct OfParty {
    /// The name or id of a customer who has paid or received it. Several can have used one id.
    #[param(value_type = Option<String>, nullable = false)]
    customer: Option<Parsed<Account>>,
}

/// Pay a quote, all legs or none
///
/// To repeat it with a new quote, keep the idempotency key: then at most one of them pays,
/// until the key expires after 24 hours. Scope `pay` if a
/// customer pays, and `refund` if a merchant pays. A refund needs `refund`, or the key of a merchant that may refund.
#[utoipa::path(post, path = "/v1/exchanges", tag = "exchange", params(Headers), request_body = NewExchange, responses(
    (status = 201, body = Exchange, description = "Paid, exactly once."),
    (status = 202, body = Exchange, description = "Pending. It can still be refused; `url` tells."),
))]
pub async fn create_exchange(
    caller: Caller,
    _: Query<Nothing>,
    key: KeyHeader,
    body: JsonBody,
) -> Result<Response, Problem> {
    let asked: NewExchange = body.object()?;
    let (sent, received) = (asked.quote.0.sent(), asked.quote.0.received());
    let submission = Box::pin(asked.prepare(&caller, key)).await?;
    let (request, conversion) =
        (submission.request().clone(), conversion(&caller, &sent, &received).await?);
    let mut paid = match Box::pin(submission.send(&caller)).await {
        Ok(paid) => paid,
        Err(problem) => return Err(Box::pin(explained(&caller, problem, &sent)).await),
    };
    // The fees belong to the whole exchange, and to none of its legs.
    let fees = PaidFees { fees: paid.fees.take(), is_missing: paid.fees_missing.take() };
    let legs = legs_of(&caller, request, &paid).await?;
    let location = paid.url.clone().map(|url| [(header::LOCATION, url)]);
    let exchange = Exchange::new(&paid, conversion, legs, fees);
    Ok((paid.http_status(), location, Json(exchange)).into_response())
}

/// Read an exchange with its legs
///
/// It takes the id of any leg. A refused one reads at `/v1/payments`. Scope `read`, or the key of the merchant
/// that has paid or received it.
#[utoipa::path(get, path = "/v1/exchanges/{id}", tag = "exchange", params(("id" = String, Path, format = "uuid"), OfParty), responses(
    (status = 200, body = Exchange, description = "It is paid or pending: read `status`."),
))]
pub async fn get_exchange(
    caller: Caller,
    Segment(id): Segment<PaymentId>,
    Query(query): Query<OfParty>,
) -> Result<Json<Exchange>, Problem> {
    let merchant = caller.only_merchant()?;
    let customer = crate::routes::refunds::customer_for(&caller, merchant, query.customer).await?;
    let is_visible = |it: &tributary_client::Payment| {
        merchant.is_none_or(|own| own == it.debit || own == it.credit)
    };
    match Box::pin(caller.client().exchange(id, customer.or(merchant))).await {
        Ok(proof) if is_visible(&proof.sent()) => Ok(Json(Box::pin(read(&caller, &proof)).await?)),
        Err(LookupError::Ask(error)) => Err(error.into()),
        Err(error @ LookupError::Ambiguous(..)) => {
            Err(Code::NotFound.because(error).at("customer"))
        }
        _ if merchant.is_some() => Err(Code::NotFound.because("the merchant has no such exchange")),
        _ => Err(Box::pin(why_absent(&caller, id, customer)).await),
    }
}

impl NewExchange {
    pub(crate) async fn prepare(
        self,
        caller: &Caller,
        KeyHeader(key): KeyHeader,
    ) -> Result<Submission, Problem> {
        let (Parsed(offer), identity) = (&self.quote, Identity::new(self.id, key)?);
        let mut request = match (self.refund_of, self.refunded_before) {
            (Some(id), before) => {
                let found = refundable(caller, id, Some(offer.sent().credit)).await?;
                found.refund(offer.quotes().to_vec(), before).map_err(|_| {
                    let rule = "it does not lead from the payee of `refund_of` back to its payer";
                    Code::InvalidRequest.because(rule).at("quote")
                })?
            }
            (None, None) => {
                require_payer(caller, offer.sent().debit.is_merchant())?;
                offer.request()
            }
            (None, Some(_)) => {
                let rule = "the field is missing: only a refund has `refunded_before`";
                return Err(Code::InvalidRequest.because(rule).at("refund_of"));
            }
        };
        // The reply needs the currencies, and no read may fail once the money has moved.
        for leg in request.terms().all_legs(request.payment()) {
            if caller.client().find_asset_by_id(leg.asset).await?.is_none() {
                let rule = "one of its currencies is not registered in this cluster";
                return Err(Problem::new(OutcomeCode::QuoteInvalid, rule).at("quote"));
            }
        }
        if self.reference.is_some() {
            request = request.with_reference(reference(self.reference.as_ref()));
        }
        let currency = caller.currency(request.payment().asset).await?;
        Submission::new(request, currency, identity)
            .with_document(self.document)
            .with_texts(self.reference.as_ref(), self.description.as_ref(), self.metadata.as_ref())
            .with_fee_max(self.fee_max)
            .approved(self.approval.as_ref())?
            .signed_jointly(self.joint_signature.as_ref())?
            .signed(self.owner_signature)
    }
}

/// The scope of an exchange that is no refund.
pub fn require_payer(caller: &Caller, is_merchant: bool) -> Result<(), Problem> {
    caller.require(if is_merchant { Scope::Refund } else { Scope::Pay })
}

/// The exchange of `refund_of`, if the caller may refund it. A merchant's key learns nothing about those of others.
pub async fn refundable(
    caller: &Caller,
    id: PaymentId,
    customer: Option<AccountId>,
) -> Result<RefundableExchange, Problem> {
    let (merchant, client) = (caller.refunding_merchant()?, caller.client());
    let problem = match Box::pin(client.refundable_exchange(id, customer.or(merchant))).await {
        Ok(found) if merchant.is_none_or(|own| own == found.exchange.sent().credit) => {
            if found.exchange.sent().credit.is_user() {
                caller.require(Scope::Pay)?;
            }
            return Ok(found);
        }
        Err(LookupError::Ask(error)) => return Err(error.into()),
        Err(LookupError::Unknown(_)) if merchant.is_none() => {
            Code::UnknownPayment.because("only an exchange that a customer has paid is refunded")
        }
        Err(error) if merchant.is_none() => Code::UnknownPayment.because(error),
        _ => Code::UnknownPayment.because("the merchant has received no such exchange"),
    };
    Err(problem.at("refund_of"))
}

/// Explains a plain refund that has found no payment. `None` unless the id is of an exchange of this `merchant`.
pub async fn refund_needs_quote(
    caller: &Caller,
    id: PaymentId,
    merchant: Option<AccountId>,
) -> Option<Problem> {
    let advice = "send it as `refund_of` to /v1/quotes, and then with that quote to /v1/exchanges";
    explaining(caller, id, merchant).await?;
    Some(Code::UnknownPayment.because(LookupError::IsExchange(id)).and(advice))
}

pub async fn conversion(
    caller: &Caller,
    first: &tributary_client::Payment,
    last: &tributary_client::Payment,
) -> Result<Conversion, Problem> {
    let client = caller.client();
    let (from, to) =
        (client.find_asset_by_id(first.asset).await?, client.find_asset_by_id(last.asset).await?);
    let (from, to) = from.zip(to).ok_or(AskError::OtherAnswer { asked: "the assets" })?;
    Ok(Conversion::new((first, from), (last, to)))
}

/// The sum of the refunds. `None` where the ledger keeps none, or would not tell it to this institution.
pub async fn amount_refunded(
    caller: &Caller,
    proof: &ExchangeProof,
) -> Result<Option<Amount>, AskError> {
    let (client, paid) = (caller.client(), proof.received());
    let is_readable = client.access().covers(paid.credit)
        || paid.credit.is_merchant() && client.access().covers(paid.debit);
    if !(is_readable && paid.debit.is_user() && proof.first.receipt.code.is_committed()) {
        return Ok(None);
    }
    Ok(if_known(client.refunded_if_kept(&paid, proof.block.header.time).await)?.flatten())
}

/// All legs, in the state of the submitted one. A repetition has the id of the first request.
async fn legs_of(
    caller: &Caller,
    request: Request,
    paid: &Payment,
) -> Result<Vec<Payment>, Problem> {
    let (link, mut shown) = (Some(Link::ExchangeOf(paid.id)), Vec::new());
    for leg in request.with_id(paid.id).exchange_legs() {
        let currency = caller.currency(leg.asset).await?;
        let Payment { id, kind, movement, payer, payer_type, payee, payee_type, amount, .. } =
            Payment::new(&leg, currency, OutcomeCode::Committed, link);
        let url = paid.url.as_ref().map(|_| url_of(id, payer));
        let common = Payment { currency, url, ..paid.clone() };
        shown.push(Payment {
            id,
            kind,
            movement,
            payer,
            payer_type,
            payee,
            payee_type,
            amount,
            ..common
        });
    }
    Ok(shown)
}

async fn read(caller: &Caller, proof: &ExchangeProof) -> Result<Exchange, Problem> {
    let (header, mut legs) = (&proof.block.header, Vec::new());
    for leg in proof.legs() {
        let currency = caller.currency(leg.payment.asset).await?;
        legs.push(Payment::recorded(&leg.payment, currency, &leg.receipt, header.time));
    }
    // A key that can only pay learns what the reply to its payment would have told.
    let may_read = caller.only_merchant().is_ok();
    if may_read {
        caller.fill(legs.iter_mut().collect()).await;
    }
    let (first, last) = (&proof.first.payment, &proof.last.payment);
    let submitted = legs[if first.id == proof.id() { 0 } else { legs.len() - 1 }].clone();
    let fees = caller.fees_of(first, Some(header.chain)).await;
    let exchange = Exchange::new(&submitted, conversion(caller, first, last).await?, legs, fees);
    let amount_refunded = if may_read { amount_refunded(caller, proof).await? } else { None };
    Ok(Exchange { amount_refunded, ..exchange })
}

/// Adds the next step. `sent` has the payer and the payee.
async fn explained(
    caller: &Caller,
    mut problem: Problem,
    sent: &tributary_client::Payment,
) -> Problem {
    use OutcomeCode::{DealerUnavailable, FloatTooLow, QuoteExpired, QuoteInvalid, QuoteUsed};
    if let Some(first) = problem.0.first_id
        && let Some(proof) = explaining(caller, first, Some(sent.debit)).await
        // A key that cannot read learns only of an exchange that it could have made by this request.
        && (proof.sent().debit, proof.sent().credit) == (sent.debit, sent.credit)
        && let Ok(exchange) = read(caller, &proof).await
    {
        problem.0.first_exchange = Some(Box::new(exchange));
        return problem.and("`first_exchange` has paid or is pending, so do not pay again");
    }
    if [QuoteExpired, QuoteInvalid, DealerUnavailable, FloatTooLow]
        .into_iter()
        .any(|it| problem.is(it))
    {
        problem
            .and("repeat it with a new quote and the same idempotency key, within its 24 hours")
            .at("quote")
    } else if problem.is(OutcomeCode::RegistryConflict) {
        problem.and("use a new quote and a new idempotency key")
    } else if problem.is(QuoteUsed) || problem.is(Code::AmountOverLimit) {
        problem.at("quote")
    } else {
        problem
    }
}

/// The problem stands without it, so no read fails for it.
async fn explaining(
    caller: &Caller,
    id: PaymentId,
    party: Option<AccountId>,
) -> Option<ExchangeProof> {
    let client = caller.api.client.with_deadline(caller.wait.min(EXPLANATION_WAIT_MAX));
    Box::pin(client.exchange(id, party)).await.ok()
}

/// "Not found" must not be taken for "not paid" while the exchange can still execute.
async fn why_absent(caller: &Caller, id: PaymentId, customer: Option<AccountId>) -> Problem {
    let (payment, at) = match crate::routes::status::find(caller, id, None).await {
        Ok(found) => found,
        Err(problem) => return problem,
    };
    let mut problem = match at.receipt.code {
        code if code.is_refused() => Code::NotFound.because(format!("it is refused ({code})")),
        _ if at.receipt.exchange_step().is_none() => Code::NotFound.because("it is no exchange"),
        _ if customer.is_some() => {
            Code::NotFound.because("it is of another customer").at("customer")
        }
        _ => Code::NotSeen.because("it is just being executed: ask again"),
    };
    problem.0.url = Some(url_of(id, payment.debit));
    problem
}
