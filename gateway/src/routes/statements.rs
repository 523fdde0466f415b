//! The statements of merchants and customers, in the files of `tributary merchants statement`, and
//! their balances at a past time.

use axum::Json;
use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse as _, Response};
use futures_util::stream;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use tributary_client::{AccountId, AssetCode, Balance, StatementError, TimeMs};
use tributary_reports::Labels;
use tributary_reports::statement::{self, StatementFile, WriteError};
use tributary_reports::times::{DayOrTime, Zone};
use utoipa::{IntoParams, ToSchema};

use crate::access::api_keys::Scope;
use crate::access::caller::{Caller, not_its_merchant};
use crate::accounts::{Account, in_path, no_such_account};
use crate::limits::BALANCE_TIME_MAX;
use crate::problem::catalogue::Code;
use crate::problem::{Problem, unanswered};
use crate::server::input::{Parsed, Query, Segment};

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct StatementQuery {
    /// The first day (`2026-03-01`), or a time.
    #[param(value_type = Option<String>, nullable = false)]
    from: Option<Parsed<DayOrTime>>,
    /// The last day, which is included, or a time, which is not.
    #[param(value_type = Option<String>, nullable = false)]
    to: Option<Parsed<DayOrTime>>,
    /// The time zone of these days and of the file's times, such as `Europe/Berlin`. The default is UTC.
    #[param(value_type = Option<String>, nullable = false)]
    time_zone: Option<Parsed<Zone>>,
    #[param(inline, nullable = false)]
    format: Option<Format>,
}

#[derive(Clone, Copy, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum Format {
    Json,
    Csv,
    #[serde(rename = "camt.053")]
    Camt053,
    Parquet,
}

/// Download a merchant's statement
///
/// Opening balance, movements and closing balance, after all that is committed has been settled. If
/// the cluster fails meanwhile, the connection breaks off. Scope `read`, or the merchant's key.
#[utoipa::path(get, path = "/v1/merchants/{merchant}/statement", tag = "accounts", params(
    ("merchant" = String, Path, description = "A name or an id.", example = "m1"), StatementQuery,
), responses(
    (status = 200, description = "The file.", content(
        (Object = "application/json"), (String = "text/csv"), (String = "application/xml"), (String = "application/vnd.apache.parquet"),
    )),
))]
pub async fn get_statement(
    caller: Caller,
    Segment(merchant): Segment<Account>,
    Query(query): Query<StatementQuery>,
) -> Result<Response, Problem> {
    let merchant = caller.readable_merchant(merchant).await.map_err(in_path)?;
    download(&caller, merchant, query).await
}

/// Download a customer's statement
///
/// Opening balance, movements and closing balance. Held money is part of the balance. Scope `read`.
#[utoipa::path(get, path = "/v1/customers/{customer}/statement", tag = "accounts", params(
    ("customer" = String, Path, description = "A name or an id.", example = "c1"), StatementQuery,
), responses(
    (status = 200, description = "The file.", content(
        (Object = "application/json"), (String = "text/csv"), (String = "application/xml"), (String = "application/vnd.apache.parquet"),
    )),
))]
pub async fn get_customer_statement(
    caller: Caller,
    Segment(customer): Segment<Account>,
    Query(query): Query<StatementQuery>,
) -> Result<Response, Problem> {
    caller.require(Scope::Read)?;
    let customer = caller.customer(customer).await.map_err(in_path)?;
    download(&caller, customer, query).await
}

async fn download(
    caller: &Caller,
    account: AccountId,
    query: StatementQuery,
) -> Result<Response, Problem> {
    let zone = query.time_zone.map(|it| it.0).unwrap_or_default();
    let (from, to) = (query.from.map(|it| zone.start(it.0)), query.to.map(|it| zone.end(it.0)));
    if from.zip(to).is_some_and(|(from, to)| from >= to) {
        return Err(Code::InvalidRequest.because("the period is empty").at("to"));
    }
    let (format, media_type, ending) = match query.format.unwrap_or(Format::Json) {
        Format::Json => (statement::Format::Json, "application/json", "json"),
        Format::Csv => (statement::Format::Csv, "text/csv; charset=utf-8", "csv"),
        Format::Camt053 => (statement::Format::Camt053, "application/xml", "xml"),
        Format::Parquet => {
            (statement::Format::Parquet, "application/vnd.apache.parquet", "parquet")
        }
    };
    let place = caller.long_reply()?;
    let (mut labels, texts) =
        (Labels::without_customers(caller.client()), caller.text_source().await);
    // One permission covers metadata and customers' names.
    if texts.with_metadata {
        labels = labels.with_names(caller.api.name_book.clone());
    }
    let file = StatementFile::open_in_zone(labels, account, (from, to), zone, format, Some(texts));
    let file = file.await.map_err(problem)?.with_ids_for_customers();
    let parts = stream::try_unfold((file, place), async |(mut file, place)| {
        let part = file.next_part().await;
        let part = part.inspect_err(|error| tracing::warn!("a statement breaks off: {error}"))?;
        Ok::<_, WriteError>(part.map(|part| (part, (file, place))))
    });
    let headers = [
        (header::CONTENT_TYPE, media_type.to_owned()),
        (header::CONTENT_DISPOSITION, format!("attachment; filename=\"statement.{ending}\"")),
    ];
    Ok((headers, Body::from_stream(parts)).into_response())
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct BalanceQuery {
    /// A past day, which is included, or a past time, which is not.
    #[param(value_type = String, example = "2020-03-31")]
    at: Parsed<DayOrTime>,
    /// The time zone of that day and of the reply's time, such as `Europe/Berlin`. The default is UTC.
    #[param(value_type = Option<String>, nullable = false)]
    time_zone: Option<Parsed<Zone>>,
}

#[derive(Serialize, ToSchema)]
pub struct PastBalance {
    #[schema(value_type = String)]
    account: AccountId,
    #[schema(value_type = String)]
    currency: AssetCode,
    /// Everything before this time counts.
    at: String,
    /// In minor units, with held and blocked money and the float. The debt is not subtracted.
    #[schema(value_type = String)]
    balance: Balance,
    /// What the account owed at that time. With more than 32 write-offs, it is `null` up to the
    /// oldest of the last 32.
    #[schema(value_type = Option<String>, required = true)]
    debt: Option<Balance>,
}

/// Read a merchant's past balance
///
/// The closing balance of a statement that ends at `at`. Scope `read`, or the merchant's key.
#[utoipa::path(get, path = "/v1/merchants/{merchant}/balance", tag = "accounts", params(
    ("merchant" = String, Path, description = "A name or an id.", example = "m1"), BalanceQuery,
), responses(
    (status = 200, body = PastBalance, description = "Balance and debt at that time."),
))]
pub async fn get_merchant_balance(
    caller: Caller,
    Segment(merchant): Segment<Account>,
    Query(query): Query<BalanceQuery>,
) -> Result<Json<PastBalance>, Problem> {
    let merchant = caller.readable_merchant(merchant).await.map_err(in_path)?;
    past_balance(&caller, merchant, query).await
}

/// Read a customer's past balance
///
/// The closing balance of a statement that ends at `at`. Scope `read`.
#[utoipa::path(get, path = "/v1/customers/{customer}/balance", tag = "accounts", params(
    ("customer" = String, Path, description = "A name or an id.", example = "c1"), BalanceQuery,
), responses(
    (status = 200, body = PastBalance, description = "Balance and debt at that time."),
))]
pub async fn get_customer_balance(
    caller: Caller,
    Segment(customer): Segment<Account>,
    Query(query): Query<BalanceQuery>,
) -> Result<Json<PastBalance>, Problem> {
    caller.require(Scope::Read)?;
    let customer = caller.customer(customer).await.map_err(in_path)?;
    past_balance(&caller, customer, query).await
}

async fn past_balance(
    caller: &Caller,
    account: AccountId,
    query: BalanceQuery,
) -> Result<Json<PastBalance>, Problem> {
    let zone = query.time_zone.map(|it| it.0).unwrap_or_default();
    let at = zone.past_end(query.at.0).map_err(|it| Code::InvalidRequest.because(it).at("at"))?;
    let tributary_client::PastBalance { asset, balance, debt, .. } =
        caller.balance_at(account, at).await?;
    let currency = caller.currency(asset).await?;
    Ok(Json(PastBalance { account, currency, at: zone.iso(at), balance, debt }))
}

impl Caller {
    /// Balance and debt after all blocks before `at`. A merchant's key reads only its own.
    pub async fn balance_at(
        &self,
        account: AccountId,
        at: TimeMs,
    ) -> Result<tributary_client::PastBalance, Problem> {
        if self.only_merchant()?.is_some_and(|own| own != account) {
            return Err(not_its_merchant());
        }
        let (_place, client) = (self.long_reply()?, self.client());
        let read = timeout(BALANCE_TIME_MAX, Box::pin(client.balance_at(account, at))).await;
        let read = read.map_err(|_| {
            Code::NoAnswer.because(format!(
                "the account's history was not read within {} s: retry, or use `tributary \
                 customers balance` or `tributary merchants balance`, which have no such limit",
                BALANCE_TIME_MAX.as_secs()
            ))
        })?;
        read.map_err(|error| problem(error.into()))?.ok_or_else(no_such_account)
    }
}

fn problem(error: WriteError) -> Problem {
    match error {
        WriteError::Read(StatementError::Ask(error)) => error.into(),
        WriteError::Read(StatementError::UnknownMerchant(_)) | WriteError::UnknownCustomer(_) => {
            no_such_account()
        }
        WriteError::Read(StatementError::Unsettled(_)) => unanswered(Code::NoAnswer, &error),
        WriteError::Unfit(_) => Code::InvalidRequest.because(error).at("format"),
        _ => {
            tracing::error!("no statement: {error}");
            Code::Unavailable.because("the statement cannot be made")
        }
    }
}
