//! `GET /v1/payments`: the payments of one customer or merchant, as JSON or CSV.

use std::str::FromStr;

use axum::Json;
use axum::http::{Uri, header};
use axum::response::{IntoResponse as _, Response};
use serde::{Deserialize, Serialize};
use tributary_client::{
    AccountId, HistoryEntry, PaymentCursor, Receipt, TimeMs, csv_cell, reference_of,
};
use tributary_reports::times::parse_time;
use tributary_reports::{PresentPayment, word};
use utoipa::{IntoParams, ToSchema};

use crate::accounts::Account;
use crate::api_keys::Scope;
use crate::caller::Caller;
use crate::catalogue::Code;
use crate::input::{Parsed, Query, Text};
use crate::limits::{PAGE_ENTRIES_DEFAULT, PAGE_ENTRIES_MAX};
use crate::parties::AccountType;
use crate::payment::{Payment, Status};
use crate::problem::Problem;

const COLUMNS: [&str; 12] = [
    "id",
    "time",
    "status",
    "kind",
    "payer",
    "payee",
    "amount",
    "currency",
    "reference",
    "refund_of",
    "capture_of",
    "leg_of",
];

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct Filter {
    /// A name or an id. Give this or `merchant`.
    #[param(value_type = Option<String>, nullable = false)]
    customer: Option<Parsed<Account>>,
    /// A name or an id.
    #[param(value_type = Option<String>, nullable = false, example = "m1")]
    merchant: Option<Parsed<Account>>,
    /// From this block time on.
    #[param(value_type = Option<String>, format = DateTime, nullable = false)]
    from: Option<Parsed<Time>>,
    /// Before this block time.
    #[param(value_type = Option<String>, format = DateTime, nullable = false)]
    before: Option<Parsed<Time>>,
    /// `committed` or `pending`. Only the events have what is refused, held or voided.
    #[param(inline, nullable = false)]
    status: Option<Status>,
    /// As it was sent, or as it is shown.
    #[param(value_type = Option<String>, min_length = 1, max_length = 255, nullable = false)]
    reference: Option<Text>,
    /// The default is 100.
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<usize>,
    /// It comes in `next`.
    #[param(value_type = Option<String>, nullable = false)]
    cursor: Option<Parsed<PaymentCursor>>,
    #[param(inline, nullable = false)]
    format: Option<Format>,
}

#[derive(Clone, Copy, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum Format {
    Json,
    Csv,
}

struct Time(TimeMs);

#[derive(Serialize, ToSchema)]
pub struct PaymentList {
    data: Vec<Payment>,
    /// The address of the next page, which can follow an empty one. Also in the header `Link`.
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
}

/// List the payments of a customer or merchant
///
/// Newest first. Payments that come after the first page change no later page. Holds, voids and
/// payments that are refused at once moved nothing, and are only in the events. Scope `read`, or the merchant's key.
#[utoipa::path(get, path = "/v1/payments", tag = "payments", params(Filter), responses(
    (status = 200, description = "One page.", content((PaymentList = "application/json"), (String = "text/csv"))),
))]
pub async fn list_payments(
    caller: Caller,
    uri: Uri,
    Query(filter): Query<Filter>,
) -> Result<Response, Problem> {
    let account = match (filter.customer, filter.merchant) {
        (None, Some(it)) => caller.readable_merchant(it.0).await.map_err(|it| it.at("merchant"))?,
        (Some(it), None) => {
            caller.require(Scope::Read)?;
            caller.customer(it.0).await.map_err(|it| it.at("customer"))?
        }
        _ => return Err(Code::InvalidRequest.because("give either `customer` or `merchant`")),
    };
    let limit = page_limit(filter.limit)?;
    check_status(filter.status, account)?;
    let time =
        |given: Option<Parsed<Time>>, otherwise| given.map_or(TimeMs::new(otherwise), |it| it.0.0);
    let period = time(filter.from, 0)..time(filter.before, u64::MAX);
    let reference = filter.reference.map(|Text(text)| (reference_of(&text), text));
    let is_wanted = |entry: &HistoryEntry| {
        let own = entry.payment.reference;
        let code = entry.receipt.code;
        // A refusal in a history returns the money of a transfer, which has an entry of its own.
        !code.is_refused()
            && (code.is_pending() || filter.status.is_none_or(|status| status == code.into()))
            && reference
                .as_ref()
                .is_none_or(|(sent, shown)| own == *sent || own.to_string() == *shown)
    };
    let (client, cursor) = (caller.client(), filter.cursor.as_ref().map(|it| &it.0));
    let page = client.payment_page(account, cursor, &period, limit, &is_wanted).await?;
    let mut data = Vec::new();
    for row in Box::pin(PresentPayment::list(&client, page.entries)).await? {
        let HistoryEntry { payment, receipt, time, .. } = row.entry;
        let receipt = Receipt { code: row.outcome, ..receipt };
        let currency = caller.currency(payment.asset).await?;
        data.push(Payment::recorded(&payment, currency, &receipt, time));
    }
    data.retain(|it| filter.status.is_none_or(|status| status == it.status));
    let next = page.next.map(|cursor| with_cursor(&uri, &cursor.to_string()));
    let link = next.as_ref().map(|url| [(header::LINK, format!("<{url}>; rel=\"next\""))]);
    Ok(match filter.format {
        Some(Format::Csv) => {
            (link, [(header::CONTENT_TYPE, "text/csv; charset=utf-8")], as_csv(&data))
                .into_response()
        }
        _ => (link, Json(PaymentList { data, next })).into_response(),
    })
}

/// An empty list would say that there are no such payments.
fn check_status(status: Option<Status>, account: AccountId) -> Result<(), Problem> {
    let whose = AccountType::of(account);
    let status = match status {
        None | Some(Status::Committed) => return Ok(()),
        // A transfer has left its payer. A refund that waits has moved nothing.
        Some(Status::Pending) if whose == AccountType::Customer => return Ok(()),
        Some(status) => word(status),
    };
    let whose = whose.as_str();
    let rule = format!(
        "a list has only what moved money: read the events of type `payment.{status}` at \
         /v1/events?{whose}={account}"
    );
    Err(Code::InvalidRequest.because(rule).at("status"))
}

pub fn page_limit(given: Option<usize>) -> Result<usize, Problem> {
    match given.unwrap_or(PAGE_ENTRIES_DEFAULT) {
        limit @ 1..=PAGE_ENTRIES_MAX => Ok(limit),
        _ => Err(Code::InvalidRequest
            .because(format!("a page has 1 to {PAGE_ENTRIES_MAX} entries"))
            .at("limit")),
    }
}

/// The same request for another page.
pub fn with_cursor(uri: &Uri, cursor: &str) -> String {
    let pairs = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
    let mut query = form_urlencoded::Serializer::new(String::new());
    query.extend_pairs(pairs.filter(|(name, _)| name != "cursor")).append_pair("cursor", cursor);
    format!("{}?{}", uri.path(), query.finish())
}

fn as_csv(payments: &[Payment]) -> Vec<u8> {
    let write = || -> csv::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        let mut writer = csv::WriterBuilder::new().has_headers(false).from_writer(&mut bytes);
        writer.write_record(COLUMNS)?;
        for it in payments {
            let (reference, links) =
                (csv_cell(&it.reference), (it.refund_of, it.capture_of, it.leg_of));
            let what = (it.id, &it.time, it.status, it.kind, it.payer, it.payee);
            writer.serialize((what, it.amount, it.currency, reference, links))?;
        }
        writer.flush()?;
        drop(writer);
        Ok(bytes)
    };
    write().expect("rows of equal length are written to memory")
}

impl FromStr for Time {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        parse_time(text).map(Self).map_err(|rule| format!("{rule}; in a query, + is %2B"))
    }
}
