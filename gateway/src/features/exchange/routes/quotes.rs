//! `GET /v1/rates` and `POST /v1/quotes`: what dealers offer. Neither moves money.

use std::cmp::Reverse;

use axum::Json;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use tributary_client::market::{DealerId, Offer, QuoteError, QuoteRequest, SignedQuote, Wanted};
use tributary_client::{AccountId, Amount, AskError, AssetCode, PaymentId, PublicKey};
use tributary_reports::times::iso;
use utoipa::{IntoParams, ToSchema};

use super::exchanges::{conversion, refundable, require_payer};
use crate::access::caller::Caller;
use crate::accounts::Account;
use crate::accounts::parties::{AccountType, Kind, Party, Side};
use crate::features::exchange::Conversion;
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::routes::refunds::customer_for;
use crate::server::input::{JsonBody, Nothing, Parsed, Query};

const NEEDS_RULES: &str = "exchange needs version 8 of the rules, to which an operator goes with `tributary rules upgrade`";

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct RateQuery {
    /// Only prices for sending this currency.
    #[param(value_type = Option<String>, nullable = false)]
    from: Option<AssetCode>,
    /// Only prices for receiving this currency.
    #[param(value_type = Option<String>, nullable = false)]
    to: Option<AssetCode>,
}

#[derive(Serialize, ToSchema)]
pub struct RateList {
    /// By their currencies, and of one pair the best first.
    data: Vec<Price>,
    /// The registered dealers that have told no prices.
    silent: Vec<SilentDealer>,
}

/// It binds the dealer to nothing: only a quote does.
#[derive(Serialize, ToSchema)]
pub struct Price {
    #[schema(value_type = String, example = "GBP")]
    from: AssetCode,
    #[schema(value_type = String, example = "EUR")]
    to: AssetCode,
    /// Whole units of `to` for one of `from`, cut off after seven digits.
    #[schema(example = "1.190348")]
    rate: String,
    /// The most that the dealer gives in one exchange, in minor units of `to`.
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    receive_max: Amount,
    dealer: Dealer,
}

#[derive(Serialize, ToSchema)]
pub struct Dealer {
    institution: u32,
    /// It signs the dealer's quotes.
    #[schema(value_type = String)]
    key: PublicKey,
}

#[derive(Serialize, ToSchema)]
pub struct SilentDealer {
    dealer: Dealer,
    reason: String,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(example = json!({"payer": "c1", "payee": "m1", "receive_amount": "1000"}))]
pub struct NewQuote {
    /// A name or an id. A refund has none.
    #[schema(value_type = Option<String>)]
    payer: Option<Parsed<Account>>,
    /// Whose name `payer` is. The default is `customer`.
    payer_type: Option<AccountType>,
    /// A name or an id. A refund needs it only if several customers have used the id `refund_of`.
    #[schema(value_type = Option<String>)]
    payee: Option<Parsed<Account>>,
    /// Whose name `payee` is. The default is `merchant` if a customer pays, and else `customer`.
    payee_type: Option<AccountType>,
    /// What the payer pays, in minor units. Give this or `receive_amount`.
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    send_amount: Option<Amount>,
    /// If given, the payer's account must have it.
    #[schema(value_type = Option<String>)]
    send_currency: Option<AssetCode>,
    /// What the payee gets, in minor units.
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    receive_amount: Option<Amount>,
    /// If given, the payee's account must have it. A customer of another institution needs it.
    #[schema(value_type = Option<String>)]
    receive_currency: Option<AssetCode>,
    /// The id of an exchange or of one of its legs. The quote leads from its payee back to its payer.
    #[schema(value_type = Option<String>, format = "uuid")]
    refund_of: Option<PaymentId>,
}

#[derive(Serialize, ToSchema)]
pub struct Quote {
    /// The signed quotes as one word. Any gateway of the payer's institution can pay it, once.
    quote: String,
    #[serde(flatten)]
    #[schema(inline)]
    conversion: Conversion,
    /// One to three dealers, from the payer to the payee.
    path: Vec<QuoteStep>,
    /// From this block time on it cannot be paid.
    #[schema(format = DateTime)]
    expires: String,
    /// For a refund: the exchange. Send it again with the quote.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, format = "uuid")]
    refund_of: Option<PaymentId>,
    /// For a refund: the sum of the earlier ones, in `send_currency`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    refunded_before: Option<Amount>,
}

/// What one dealer takes and gives.
#[derive(Serialize, ToSchema)]
pub struct QuoteStep {
    /// The dealer's.
    institution: u32,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    send_amount: Amount,
    #[schema(value_type = String)]
    send_currency: AssetCode,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    receive_amount: Amount,
    #[schema(value_type = String)]
    receive_currency: AssetCode,
}

/// List the prices of dealers
///
/// They were told a few seconds ago at most. Any key may.
#[utoipa::path(get, path = "/v1/rates", tag = "exchange", params(RateQuery), responses(
    (status = 200, body = RateList, description = "Both lists are empty if no dealer is registered."),
))]
pub async fn list_rates(
    caller: Caller,
    Query(RateQuery { from, to }): Query<RateQuery>,
) -> Result<Json<RateList>, Problem> {
    for (code, field) in [(from, "from"), (to, "to")] {
        if let Some(code) = code {
            caller.asset(code).await.map_err(|it| it.at(field))?;
        }
    }
    let (client, read) = (caller.client(), Box::pin(caller.api.market.book()));
    let book = timeout(caller.wait, read).await.map_err(|_| too_late())?.map_err(unread_dealers)?;
    let is_wanted = |wanted: Option<AssetCode>, code| wanted.is_none_or(|it| it == code);
    let mut prices: Vec<_> =
        book.prices().filter(|(_, it)| is_wanted(from, it.from) && is_wanted(to, it.to)).collect();
    prices.sort_by_key(|(_, it)| (it.from, it.to, Reverse(it.rate)));
    let scales = |from, to| Some((client.asset(from)?.scale, client.asset(to)?.scale));
    // One read tells all new currencies. A price in one that is still unknown is left out.
    if prices.iter().any(|(_, it)| scales(it.from, it.to).is_none()) {
        client.assets().await?;
    }
    let data = prices.into_iter().filter_map(|(dealer, it)| {
        let rate = it.rate.decimal(scales(it.from, it.to)?);
        Some(Price { from: it.from, to: it.to, rate, receive_max: it.most, dealer: dealer.into() })
    });
    let silent = book.silent.iter().cloned();
    let silent = silent.map(|(dealer, reason)| SilentDealer { dealer: dealer.into(), reason });
    Ok(Json(RateList { data: data.collect(), silent: silent.collect() }))
}

/// Get a firm quote along the best path
///
/// It reserves nothing. It needs the scope that its exchange needs.
#[utoipa::path(post, path = "/v1/quotes", tag = "exchange", request_body = NewQuote, responses(
    (status = 200, body = Quote, description = "Pay it at `/v1/exchanges` before it `expires`."),
    (status = 424, body = crate::problem::Document, content_type = "application/problem+json", description = "No dealer gives a quote."),
))]
pub async fn create_quote(
    caller: Caller,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<Json<Quote>, Problem> {
    let asked: NewQuote = body.object()?;
    let wanted = asked.wanted()?;
    let (request, refund) = match asked.refund_of {
        Some(id) => Box::pin(asked.back(&caller, id, wanted)).await.map(|it| (it.0, Some(it.1)))?,
        None => (Box::pin(asked.between_parties(&caller, wanted)).await?, None),
    };
    let offer = Box::pin(offer(&caller, &request)).await;
    let result = offer.as_ref().map_or_else(|it| it.0.kind.code, |_| "given");
    metrics::counter!("tributary_gateway_quotes_total", "result" => result).increment(1);
    let (offer, mut path) = (offer?, Vec::new());
    for SignedQuote { quote, .. } in offer.quotes() {
        path.push(QuoteStep {
            institution: quote.takes.account.institution().get(),
            send_amount: quote.takes.amount,
            send_currency: caller.currency(quote.takes.asset).await?,
            receive_amount: quote.gives.amount,
            receive_currency: caller.currency(quote.gives.asset).await?,
        });
    }
    let (refund_of, refunded_before) = refund.unzip();
    Ok(Json(Quote {
        quote: offer.to_string(),
        conversion: conversion(&caller, &offer.sent(), &offer.received()).await?,
        path,
        expires: iso(offer.expires()),
        refund_of,
        refunded_before,
    }))
}

impl NewQuote {
    fn wanted(&self) -> Result<Wanted, Problem> {
        let (wanted, amount, field) = match (self.send_amount, self.receive_amount) {
            (Some(amount), None) => (Wanted::Send(amount), amount, "send_amount"),
            (None, Some(amount)) => (Wanted::Receive(amount), amount, "receive_amount"),
            _ => return Err(invalid("give one of it and `receive_amount`", "send_amount")),
        };
        if amount.is_zero() { Err(invalid("it must be above zero", field)) } else { Ok(wanted) }
    }

    async fn between_parties(
        &self,
        caller: &Caller,
        wanted: Wanted,
    ) -> Result<QuoteRequest, Problem> {
        let [payer, payee] = [&self.payer, &self.payee].map(|it| it.as_ref().map(|it| it.0));
        let payer = Party { side: Side::Payer, account: payer, sent_type: self.payer_type };
        require_payer(caller, payer.is_merchant())?;
        let is_shop = matches!(payee, Some(Account::Name(_))) && !payer.is_merchant();
        let sent_type = self.payee_type.or(is_shop.then_some(AccountType::Merchant));
        let payee = Party { side: Side::Payee, account: payee, sent_type };
        let [payer, payee] =
            [payer.find(caller, Kind::Transfer).await?, payee.find(caller, Kind::Transfer).await?]
                .map(|it| it.expect("a transfer has no issuer"));
        let from = currency_of(caller, payer, Side::Payer).await?;
        let to = currency_of(caller, payee, Side::Payee).await?;
        let from = agreed(caller, from, self.send_currency, "send_currency").await?;
        let to = agreed(caller, to, self.receive_currency, "receive_currency").await?;
        Ok(QuoteRequest { payer, payee, from, to, wanted })
    }

    /// Also returns the id of the exchange, and the sum of its refunds.
    async fn back(
        &self,
        caller: &Caller,
        id: PaymentId,
        wanted: Wanted,
    ) -> Result<(QuoteRequest, (PaymentId, Amount)), Problem> {
        let merchant = caller.refunding_merchant()?;
        if self.payer.is_some() || self.payer_type.is_some() {
            return Err(invalid("leave it out: the payee of `refund_of` pays", "payer"));
        }
        AccountType::Customer.check(self.payee_type, "payee_type")?;
        let customer = customer_for(caller, merchant, self.payee.clone()).await;
        let found = refundable(caller, id, customer.map_err(|it| it.at("payee"))?).await?;
        let (sent, received) = (found.exchange.sent(), found.exchange.received());
        let (from, to) =
            (caller.currency(received.asset).await?, caller.currency(sent.asset).await?);
        let from = agreed(caller, Some(from), self.send_currency, "send_currency").await?;
        let to = agreed(caller, Some(to), self.receive_currency, "receive_currency").await?;
        let request = QuoteRequest { payer: sent.credit, payee: sent.debit, from, to, wanted };
        Ok((request, (found.exchange.id(), found.refunded)))
    }
}

impl From<DealerId> for Dealer {
    fn from(DealerId { institution, key }: DealerId) -> Self {
        Self { institution: institution.get(), key }
    }
}

/// `None` for a customer of another institution.
async fn currency_of(
    caller: &Caller,
    account: AccountId,
    side: Side,
) -> Result<Option<AssetCode>, Problem> {
    let client = caller.client();
    let asset = match account.is_user() {
        true if !client.access().covers(account) => return Ok(None),
        true => client.account(account).await?.map(|it| it.value.asset),
        false => client.payable_merchant(account).await?.map(|it| it.asset),
    };
    let unknown = || Code::UnknownAccount.because("there is no such account").at(side.field());
    caller.currency(asset.ok_or_else(unknown)?).await.map(Some)
}

/// The currency of an account, from the ledger or from the request.
async fn agreed(
    caller: &Caller,
    known: Option<AssetCode>,
    given: Option<AssetCode>,
    field: &str,
) -> Result<AssetCode, Problem> {
    match (known, given) {
        (Some(known), Some(given)) if known != given => {
            Err(invalid(&format!("the account is in {known}"), field))
        }
        (Some(known), _) => Ok(known),
        (None, Some(given)) => caller.asset(given).await.map(|_| given).map_err(|it| it.at(field)),
        (None, None) => {
            Err(invalid("the field is missing: a customer of another institution needs it", field))
        }
    }
}

async fn offer(caller: &Caller, request: &QuoteRequest) -> Result<Offer, Problem> {
    let market = &caller.api.market;
    let asked = async {
        match market.quote(request).await {
            Ok(offer) => Ok(offer),
            Err(QuoteError::Ask(error)) => Err(unread_dealers(error)),
            Err(error @ QuoteError::NoPath { .. }) => {
                let (book, problem) = (market.book().await, Code::NoQuote.because(error));
                Err(match book.is_ok_and(|it| it.dealers.is_empty() && it.silent.is_empty()) {
                    true => problem
                        .and("no dealer is registered yet: see `tributary dealers --help`")
                        .and(NEEDS_RULES),
                    false => problem.and("/v1/rates has each dealer's pairs and largest amounts"),
                })
            }
            Err(error) => Err(Code::InvalidRequest.because(error)),
        }
    };
    timeout(caller.wait, asked).await.map_err(|_| too_late())?
}

fn unread_dealers(error: AskError) -> Problem {
    let is_too_old = matches!(error, AskError::Refused(_));
    if is_too_old { Problem::from(error).and(NEEDS_RULES) } else { error.into() }
}

fn too_late() -> Problem {
    Code::NoAnswer.because("the dealers were not heard in time: ask again")
}

fn invalid(rule: &str, field: &str) -> Problem {
    Code::InvalidRequest.because(rule).at(field)
}
