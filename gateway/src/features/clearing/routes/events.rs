//! `GET /v1/clearing-events`: windows, wires and warnings, oldest first, as pages or as a stream.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::{HeaderMap, Uri};
use axum::response::{IntoResponse as _, Response};
use serde::{Deserialize, Serialize};
use tributary_client::TimeMs;
use utoipa::{IntoParams, ToSchema};

use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::api::Api;
use crate::events::stream_start::before_new_payments;
use crate::features::clearing::cursor::JournalCursor;
use crate::features::clearing::events::{ClearingEvent, page};
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::routes::events::{Start, last_event_id, next_page};
use crate::routes::lists::page_limit;
use crate::routes::streams;
use crate::server::input::{Parsed, Query};

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct JournalQuery {
    /// The `cursor` of an event or a page.
    #[param(value_type = Option<String>, nullable = false)]
    after: Option<Parsed<JournalCursor>>,
    /// In place of `after`: a day, a time, or `now`. By default pages begin with the first event,
    /// and a stream begins now.
    #[param(value_type = Option<String>, nullable = false)]
    from: Option<Parsed<Start>>,
    /// The default is 100. A page can have fewer.
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<usize>,
}

#[derive(Serialize, ToSchema)]
struct ClearingEventList {
    /// It can be empty although more follow.
    data: Vec<ClearingEvent>,
    /// `false`: there are no more for now. Ask for `next` later.
    has_more: bool,
    /// After this page. Only a restore ends it.
    cursor: String,
    /// The address of the next page.
    next: String,
}

/// Read the events of clearing
///
/// With `Accept: text/event-stream` the reply is an endless stream. Scope `read`.
#[utoipa::path(get, path = "/v1/clearing-events", tag = "clearing", params(JournalQuery,
    ("Last-Event-ID" = Option<String>, Header, nullable = false, description = "It replaces `after` and `from`."),
), responses(
    (status = 200, description = "One page, or the stream.", content((ClearingEventList = "application/json"), (String = "text/event-stream"))),
))]
pub async fn list_clearing_events(
    State(api): State<Arc<Api>>,
    caller: Result<Caller, Problem>,
    uri: Uri,
    headers: HeaderMap,
    query: Result<Query<JournalQuery>, Problem>,
) -> Result<Response, Problem> {
    let caller = caller.and_then(|it| it.require(Scope::Read).map(|()| it));
    let checked = query.and_then(|Query(JournalQuery { after, from, limit })| {
        let start = last_event_id(&headers)?.or(start(after.map(|it| it.0), from.as_ref())?);
        Ok((page_limit(limit)?, start, from))
    });
    let (limit, start, from) = match checked {
        Ok(checked) => checked,
        Err(problem) => return Err(caller.err().unwrap_or(problem)),
    };
    if streams::is_asked_for(&headers) {
        let resumption = start.unwrap_or(JournalCursor::From(before_new_payments(&api.client)));
        let opened = async { streams::open_clearing(caller?, start).await }.await;
        return opened.or_else(|problem| streams::end_at_once(&headers, problem, &resumption));
    }
    let caller = caller?;
    let after = match start {
        Some(start) => start,
        None if from.is_some() => JournalCursor::now(&caller.client()).await?,
        None => JournalCursor::From(TimeMs::new(0)),
    };
    let page = page(&caller.client(), after, limit).await?.unless_restored()?;
    let cursor = page.next.to_string();
    let next = next_page(&uri, &cursor);
    Ok(Json(ClearingEventList { data: page.events, has_more: page.has_more, cursor, next })
        .into_response())
}

/// `None` is now.
pub fn start(
    after: Option<JournalCursor>,
    from: Option<&Parsed<Start>>,
) -> Result<Option<JournalCursor>, Problem> {
    if after.is_some() && from.is_some() {
        return Err(Code::InvalidRequest.because("give `after` or `from`, not both"));
    }
    Ok(after.or(from.and_then(|it| it.0.0).map(JournalCursor::From)))
}
