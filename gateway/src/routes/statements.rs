//! The statements of merchants and customers, in the files of `tributary merchants statement`.

use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse as _, Response};
use futures_util::stream;
use serde::Deserialize;
use tributary_client::{AccountId, StatementError};
use tributary_reports::Labels;
use tributary_reports::statement::{self, StatementFile, WriteError};
use tributary_reports::times::{DayOrTime, Zone};
use utoipa::{IntoParams, ToSchema};

use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::accounts::{Account, in_path, no_such_account};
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
