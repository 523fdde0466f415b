//! `GET /v1/holds`: holds with their states, from the index.

use axum::Json;
use axum::http::Uri;
use serde::{Deserialize, Serialize};
use tributary_database::index::{Filter, HoldState, Status};
use tributary_reports::times::{DayOrTime, Zone};
use utoipa::{IntoParams, ToSchema};

use super::lists::{
    Pair, from_index, page_limit, period, with_accounts, with_cursor, with_details,
};
use crate::access::caller::Caller;
use crate::accounts::Account;
use crate::payments::hold::Hold;
use crate::payments::index::IndexCoverage;
use crate::problem::Problem;
use crate::server::input::{Parsed, Query, Text};

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct HoldQuery {
    /// A name or an id.
    #[param(value_type = Option<String>, nullable = false)]
    customer: Option<Parsed<Account>>,
    /// A name or an id.
    #[param(value_type = Option<String>, nullable = false, example = "m1")]
    merchant: Option<Parsed<Account>>,
    /// `open`, `captured`, `voided` or `expired`.
    #[param(value_type = Option<String>, pattern = "^(open|captured|voided|expired)$", nullable = false)]
    state: Option<HoldState>,
    /// Made from this day (`2026-03-01`) or time on.
    #[param(value_type = Option<String>, nullable = false)]
    from: Option<Parsed<DayOrTime>>,
    /// Made before this day or time.
    #[param(value_type = Option<String>, nullable = false)]
    before: Option<Parsed<DayOrTime>>,
    /// The time zone of the days in `from` and `before`, such as `Europe/Berlin`. The default is UTC.
    #[param(value_type = Option<String>, nullable = false)]
    time_zone: Option<Parsed<Zone>>,
    /// As it was sent, or as it is shown.
    #[param(value_type = Option<String>, min_length = 1, max_length = 255, nullable = false)]
    reference: Option<Text>,
    /// A key and its value, such as `order:1007`.
    #[param(value_type = Option<String>, pattern = "^[^:]+:", nullable = false)]
    metadata: Option<Parsed<Pair>>,
    /// The default is 100.
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<usize>,
    /// It comes in `next`.
    #[param(nullable = false)]
    cursor: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub struct HoldList {
    data: Vec<Hold>,
    /// The address of the next page, which can follow an empty one.
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
    index: IndexCoverage,
}

/// List holds
///
/// Newest first, open and ended ones. Scope `read`, or the merchant's key.
#[utoipa::path(get, path = "/v1/holds", tag = "holds", params(HoldQuery), responses(
    (status = 200, body = HoldList, description = "One page."),
))]
pub async fn list_holds(
    caller: Caller,
    uri: Uri,
    Query(query): Query<HoldQuery>,
) -> Result<Json<HoldList>, Problem> {
    let filter =
        Filter { status: Some(Status::Held), hold_state: query.state, ..Filter::default() };
    let filter =
        with_details(filter, period(query.from, query.before, query.time_zone), query.reference);
    let filter = with_accounts(filter, &caller, query.customer, query.merchant).await?;
    let page = from_index(&caller, &filter, query.metadata, query.cursor, page_limit(query.limit)?)
        .await?;
    let (data, index) = (Hold::of_entries(&caller, &page.entries).await?, page.coverage.into());
    Ok(Json(HoldList { data, next: page.next.map(|it| with_cursor(&uri, &it.to_string())), index }))
}
