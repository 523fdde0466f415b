//! `GET /v1/payments`: lists, as JSON or CSV.
//!
//! The ledger answers what the history of one account has. The index answers all other requests.

use std::str::FromStr;

use axum::Json;
use axum::http::{Uri, header};
use axum::response::{IntoResponse as _, Response};
use serde::{Deserialize, Serialize};
use tributary_client::{
    AccountId, HistoryEntry, InvalidCursor, PaymentCursor, PaymentKind, Receipt, TimeMs, csv_cell,
};
use tributary_database::index::{Entry, Filter, Status};
use tributary_database::texts::Texts;
use tributary_reports::index::{ListCursor, ListPage, references_of};
use tributary_reports::times::{DayOrTime, Zone};
use tributary_reports::{PresentPayment, texts};
use utoipa::{IntoParams, ToSchema};

use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::accounts::Account;
use crate::limits::{ESCROW_WAIT_MAX, PAGE_ENTRIES_DEFAULT, PAGE_ENTRIES_MAX};
use crate::payments::hold::{escrow_fields, read_escrows};
use crate::payments::index::{self, IndexCoverage};
use crate::payments::payment::Payment;
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::{Parsed, Query, Text};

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
/// They follow the texts, so that those keep their places.
const LAST_COLUMNS: [&str; 4] = ["fee_of", "seized_by", "exchange_of", "withdrawal"];
/// The cursor of a list that has had its part from the index, and goes on with the ledger.
const LEDGER_START: &str = "ledger";

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct PaymentQuery {
    /// A name or an id. Without it and `merchant`: all accounts of your institution.
    #[param(value_type = Option<String>, nullable = false)]
    customer: Option<Parsed<Account>>,
    /// A name or an id.
    #[param(value_type = Option<String>, nullable = false, example = "m1")]
    merchant: Option<Parsed<Account>>,
    /// From this day (`2026-03-01`) or time on.
    #[param(value_type = Option<String>, nullable = false)]
    from: Option<Parsed<DayOrTime>>,
    /// Before this day or time.
    #[param(value_type = Option<String>, nullable = false)]
    before: Option<Parsed<DayOrTime>>,
    /// The time zone of the days in `from` and `before`, such as `Europe/Berlin`. The default is UTC.
    #[param(value_type = Option<String>, nullable = false)]
    time_zone: Option<Parsed<Zone>>,
    /// `committed`, `pending`, `refused`, `held`, `voided` or `all`. By default the first two.
    #[param(value_type = Option<String>, pattern = "^(committed|pending|refused|held|voided|all)$", nullable = false)]
    status: Option<Status>,
    /// As it was sent, or as it is shown.
    #[param(value_type = Option<String>, min_length = 1, max_length = 255, nullable = false)]
    reference: Option<Text>,
    /// The default is 100.
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<usize>,
    /// It comes in `next`.
    #[param(nullable = false)]
    cursor: Option<String>,
    #[param(inline, nullable = false)]
    format: Option<Format>,
    /// `payment`, `refund`, `payout`, `transfer`, `issue` or `redeem`.
    #[param(value_type = Option<String>, pattern = "^(payment|refund|payout|transfer|issue|redeem)$", nullable = false)]
    kind: Option<PaymentKind>,
    /// A key and its value, such as `order:1007`.
    #[param(value_type = Option<String>, pattern = "^[^:]+:", nullable = false)]
    metadata: Option<Parsed<Pair>>,
}

#[derive(Clone, Copy, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum Format {
    Json,
    Csv,
}

/// A key of metadata, and its value.
pub struct Pair(String, String);

#[derive(Serialize, ToSchema)]
pub struct PaymentList {
    data: Vec<Payment>,
    /// The address of the next page, which can follow an empty one. Also in the header `Link`.
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
    /// Absent if the ledger alone has answered. Also in the headers `Index-Since` and `Index-Until`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    index: Option<IndexCoverage>,
}

/// List payments
///
/// Newest first. Payments that come after the first page change no later page. The ledger lists what
/// has moved the money of one customer or merchant. All other lists come from the index, which is a
/// moment behind. Scope `read`, or the merchant's key.
#[utoipa::path(get, path = "/v1/payments", tag = "payments", params(PaymentQuery), responses(
    (status = 200, description = "One page.", content((PaymentList = "application/json"), (String = "text/csv"))),
))]
pub async fn list_payments(
    caller: Caller,
    uri: Uri,
    Query(query): Query<PaymentQuery>,
) -> Result<Response, Problem> {
    let filter = Filter { kind: query.kind, status: query.status, ..Filter::default() };
    let filter =
        with_details(filter, period(query.from, query.before, query.time_zone), query.reference);
    let filter = with_accounts(filter, &caller, query.customer, query.merchant).await?;
    let limit = page_limit(query.limit)?;
    let (mut data, next, index) = match history_with(&filter).filter(|_| query.metadata.is_none()) {
        Some(account) if filter.status == Some(Status::Pending) => {
            Box::pin(pending_of(&caller, account, &filter, query.cursor, limit)).await?
        }
        Some(account) => {
            let (data, next) =
                Box::pin(from_ledger(&caller, account, &filter, query.cursor, limit)).await?;
            (data, next.map(|it| it.to_string()), None)
        }
        None => {
            let page = from_index(&caller, &filter, query.metadata, query.cursor, limit).await?;
            let data = shown(&caller, &page.entries).await?;
            (data, page.next.map(|it| it.to_string()), Some(IndexCoverage::from(page.coverage)))
        }
    };
    caller.fill(data.iter_mut().collect()).await;
    let next = next.map(|cursor| with_cursor(&uri, &cursor));
    let link = next.as_ref().map(|url| [(header::LINK, format!("<{url}>; rel=\"next\""))]);
    let period = index.clone().map(|it| [("index-since", it.since), ("index-until", it.until)]);
    Ok(match query.format {
        Some(Format::Csv) => {
            (link, period, [(header::CONTENT_TYPE, "text/csv; charset=utf-8")], as_csv(&data))
                .into_response()
        }
        _ => (link, period, Json(PaymentList { data, next, index })).into_response(),
    })
}

/// The times of `from` and `before`. A day stands for its start in both.
pub fn period(
    from: Option<Parsed<DayOrTime>>,
    before: Option<Parsed<DayOrTime>>,
    zone: Option<Parsed<Zone>>,
) -> [Option<TimeMs>; 2] {
    let zone = zone.map(|it| it.0).unwrap_or_default();
    [from, before].map(|end| end.map(|it| zone.start(it.0)))
}

pub fn with_details(
    filter: Filter,
    [from, before]: [Option<TimeMs>; 2],
    reference: Option<Text>,
) -> Filter {
    let references = reference.map(|it| references_of(&it.0)).unwrap_or_default();
    Filter { from, before, references, ..filter }
}

/// Checks the caller's right to them. A merchant's key gets its merchant.
pub async fn with_accounts(
    mut filter: Filter,
    caller: &Caller,
    customer: Option<Parsed<Account>>,
    merchant: Option<Parsed<Account>>,
) -> Result<Filter, Problem> {
    if let Some(Parsed(merchant)) = merchant {
        filter.merchant =
            Some(caller.readable_merchant(merchant).await.map_err(|it| it.at("merchant"))?);
    }
    if let Some(Parsed(customer)) = customer {
        caller.require(Scope::Read)?;
        filter.customer = Some(caller.customer(customer).await.map_err(|it| it.at("customer"))?);
    }
    let own = caller.only_merchant()?;
    Ok(Filter { merchant: own.or(filter.merchant), is_for_merchant: own.is_some(), ..filter })
}

/// The account whose history has all that the filter asks for, except for refunds that wait.
const fn history_with(filter: &Filter) -> Option<AccountId> {
    match (filter.customer, filter.merchant, filter.kind, filter.status) {
        // A pending transfer has left its payer. A refund that waits has moved nothing.
        (Some(account), None, None, None | Some(Status::Committed | Status::Pending))
        | (None, Some(account), None, None | Some(Status::Committed)) => Some(account),
        _ => None,
    }
}

/// The refunds and payouts that wait come first, from the index. Transfers come from the ledger,
/// because the index stands still while the chain of their payee is down.
async fn pending_of(
    caller: &Caller,
    customer: AccountId,
    filter: &Filter,
    mut cursor: Option<String>,
    limit: usize,
) -> Result<(Vec<Payment>, Option<String>, Option<IndexCoverage>), Problem> {
    let (mut data, mut coverage) = (Vec::new(), None);
    if let Ok(below) = cursor.as_deref().map(ListCursor::from_str).transpose()
        && let Some(page) = caller.api.index().awaiting_funds(filter, below, limit).await?
    {
        data = shown(caller, &page.entries).await?;
        (cursor, coverage) = (None, Some(page.coverage.into()));
        if page.next.is_some() || data.len() == limit {
            let next = page.next.map_or_else(|| LEDGER_START.to_owned(), |it| it.to_string());
            return Ok((data, Some(next), coverage));
        }
    }
    let cursor = cursor.filter(|it| it != LEDGER_START);
    let (transfers, next) =
        from_ledger(caller, customer, filter, cursor, limit - data.len()).await?;
    data.extend(transfers);
    Ok((data, next.map(|it| it.to_string()), coverage))
}

async fn shown(caller: &Caller, entries: &[Entry]) -> Result<Vec<Payment>, Problem> {
    let mut data = Vec::with_capacity(entries.len());
    let escrows = read_escrows(&caller.client().with_deadline(ESCROW_WAIT_MAX), entries).await;
    for (entry, escrow) in entries.iter().zip(escrows) {
        let mut shown = index::shown(entry, caller.currency(entry.payment.asset).await?);
        (shown.escrow, shown.escrow_missing) = escrow_fields(escrow);
        data.push(shown);
    }
    Ok(data)
}

async fn from_ledger(
    caller: &Caller,
    account: AccountId,
    filter: &Filter,
    cursor: Option<String>,
    limit: usize,
) -> Result<(Vec<Payment>, Option<PaymentCursor>), Problem> {
    let period = filter.from.unwrap_or_default()..filter.before.unwrap_or(TimeMs::new(u64::MAX));
    let has_status = |code| filter.status.is_none_or(|status| status == Status::of(code));
    let is_wanted = |entry: &HistoryEntry| {
        let code = entry.receipt.code;
        // A refusal in a history returns the money of a transfer, which has an entry of its own.
        !code.is_refused()
            && (code.is_pending() || has_status(code))
            && (filter.references.is_empty()
                || filter.references.contains(&entry.payment.reference))
    };
    let (client, cursor) = (caller.client(), parse_cursor::<PaymentCursor>(cursor)?);
    let searched = caller.api.index().blocks_with(account, &filter.references).await;
    let (cursor, searched) = (cursor.as_ref(), searched.as_ref());
    let page =
        client.payment_page_skipping(account, cursor, &period, limit, &is_wanted, searched).await?;
    let mut rows = Box::pin(PresentPayment::list(&client, page.entries)).await?;
    rows.retain(|row| has_status(row.outcome));
    let mut data = Vec::new();
    for row in rows {
        let HistoryEntry { payment, receipt, time, .. } = row.entry;
        let receipt = Receipt { code: row.outcome, ..receipt };
        let currency = caller.currency(payment.asset).await?;
        data.push(Payment::recorded(&payment, currency, &receipt, time));
    }
    Ok((data, page.next))
}

pub async fn from_index(
    caller: &Caller,
    filter: &Filter,
    metadata: Option<Parsed<Pair>>,
    cursor: Option<String>,
    limit: usize,
) -> Result<ListPage, Problem> {
    let (metadata, cursor) =
        (metadata.map(|Parsed(Pair(key, value))| (key, value)), parse_cursor(cursor)?);
    if metadata.is_some() && !caller.api.sees_customers(caller.only_merchant()?).await? {
        return Err(Code::Forbidden
            .because("the institution shows this merchant no metadata")
            .at("metadata"));
    }
    Ok(Box::pin(caller.api.index().list(filter, metadata.as_slice(), cursor, limit)).await?)
}

fn parse_cursor<T: FromStr<Err = InvalidCursor>>(
    text: Option<String>,
) -> Result<Option<T>, Problem> {
    text.map(|it| it.parse::<T>())
        .transpose()
        .map_err(|error| Code::InvalidRequest.because(error).at("cursor"))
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
        writer.write_record(COLUMNS.iter().chain(&texts::COLUMNS).chain(&LAST_COLUMNS))?;
        for it in payments {
            let (reference, links) =
                (csv_cell(&it.reference), (it.refund_of, it.capture_of, it.leg_of));
            let what = (it.id, &it.time, it.status, it.kind, it.payer, it.payee);
            let last = (text_cells(it), it.fee_of, it.seized_by, it.exchange_of, &it.withdrawal);
            writer.serialize((what, it.amount, it.currency, reference, links, last))?;
        }
        writer.flush()?;
        drop(writer);
        Ok(bytes)
    };
    write().expect("rows of equal length are written to memory")
}

fn text_cells(payment: &Payment) -> Vec<String> {
    let texts = Texts {
        reference_text: payment.reference_text.clone(),
        description: payment.description.clone(),
        metadata: payment.metadata.clone(),
        is_erased: payment.texts_erased == Some(true),
        is_missing: payment.texts_missing == Some(true),
        ..Texts::default()
    };
    texts::named_cells(&texts).map(|(_, cell)| cell.in_csv()).collect()
}

impl FromStr for Pair {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        let pair = text.split_once(':').filter(|(key, _)| !key.is_empty());
        pair.map(|(key, value)| Self(key.into(), value.into())).ok_or("write it as KEY:VALUE")
    }
}
