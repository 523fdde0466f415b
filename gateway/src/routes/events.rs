//! `GET /v1/events`: what became of payments, oldest first, as pages or as a stream.

use std::str::FromStr;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::{HeaderMap, Uri};
use axum::response::{IntoResponse as _, Response};
use serde::{Deserialize, Serialize};
use tributary_client::{ChainId, EventFilter, InvalidCursor, TimeMs};
use tributary_reports::times::parse_start;
use utoipa::{IntoParams, ToSchema};

use super::lists::page_limit;
use super::streams;
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::accounts::Account;
use crate::api::Api;
use crate::events::event::{self, Event, Selection};
use crate::events::event_types::EventTypes;
use crate::events::feed_cursor::FeedCursor;
use crate::events::stream_start::StreamStart;
use crate::payments::index::IndexCoverage;
use crate::payments::texts::READ_WAIT;
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::{Parsed, Query};

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct EventQuery {
    /// A name or an id. Without it and `merchant`: all events of your institution.
    #[param(value_type = Option<String>, nullable = false)]
    customer: Option<Parsed<Account>>,
    /// A name or an id.
    #[param(value_type = Option<String>, nullable = false, example = "m1")]
    merchant: Option<Parsed<Account>>,
    /// Only the events of this chain.
    #[param(value_type = Option<u32>, nullable = false)]
    pub chain: Option<ChainId>,
    /// The `cursor` of an event or a page.
    #[param(value_type = Option<String>, nullable = false)]
    after: Option<Parsed<FeedCursor>>,
    /// In place of `after`: a day, a time, or `now`. By default pages begin with the first event,
    /// and a stream begins now.
    #[param(value_type = Option<String>, nullable = false)]
    from: Option<Parsed<Start>>,
    /// Of a page. The default is 100.
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<usize>,
    /// With commas between them, such as `payment.committed,hold.expired,withdrawal.*`. The default is `payment.*`.
    #[param(value_type = Option<String>, nullable = false)]
    types: Option<Parsed<EventTypes>>,
}

/// `None` is now.
pub struct Start(pub Option<TimeMs>);

#[derive(Serialize, ToSchema)]
pub struct EventList {
    /// It can be empty although more follow.
    data: Vec<Event>,
    /// `false`: there are no more for now. Ask for `next` later.
    has_more: bool,
    /// After this page. It never expires, unless a restore loses the events before it.
    cursor: String,
    /// The address of the next page.
    next: String,
    /// With the type `hold.expired`, whose events come from the index.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    index: Option<IndexCoverage>,
}

/// Read events
///
/// Each payment has one final event, and can have `payment.pending` before it. With
/// `Accept: text/event-stream` the reply is an endless stream. Scope `read`, or the merchant's key.
#[utoipa::path(get, path = "/v1/events", tag = "events", params(EventQuery,
    ("Last-Event-ID" = Option<String>, Header, nullable = false, description = "It replaces `after` and `from`."),
), responses(
    (status = 200, description = "One page, or the stream.", content((EventList = "application/json"), (String = "text/event-stream"))),
))]
pub async fn list_events(
    State(api): State<Arc<Api>>,
    caller: Result<Caller, Problem>,
    uri: Uri,
    headers: HeaderMap,
    query: Result<Query<EventQuery>, Problem>,
) -> Result<Response, Problem> {
    let checked = query
        .and_then(|Query(query)| Ok((page_limit(query.limit)?, query.start(&headers)?, query)));
    let (limit, start, query) = match checked {
        Ok(checked) => checked,
        Err(problem) => return Err(caller.err().unwrap_or(problem)),
    };
    if streams::is_asked_for(&headers) {
        let seen = || StreamStart::last_seen(&api.client, &api.chains, query.chain);
        let resumption = start.clone().unwrap_or_else(seen);
        let opened = async { streams::open(caller?, query, start).await }.await;
        return opened.or_else(|problem| streams::end_at_once(&headers, problem, &resumption));
    }
    let caller = caller?;
    let (selection, client) = (query.selection(&caller).await?, caller.client());
    let after = match start {
        None if query.from.is_none() => FeedCursor::default(),
        start => StreamStart::resolve(start, &client, query.chain, selection.types).await?,
    };
    let page = Box::pin(event::page(&api, &client, selection, &after, limit, READ_WAIT)).await?;
    let index = page.index.transpose()?.map(IndexCoverage::from);
    let cursor = page.next.to_string();
    let next = next_page(&uri, &cursor);
    Ok(Json(EventList { data: page.events, has_more: page.has_more, cursor, next, index })
        .into_response())
}

/// The same request, after this cursor.
pub fn next_page(uri: &Uri, cursor: &str) -> String {
    let pairs = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
    form_urlencoded::Serializer::for_suffix(format!("{}?", uri.path()), uri.path().len() + 1)
        .extend_pairs(pairs.filter(|(name, _)| name != "after" && name != "from"))
        .append_pair("after", cursor)
        .finish()
}

pub fn last_event_id<T: FromStr<Err = InvalidCursor>>(
    headers: &HeaderMap,
) -> Result<Option<T>, Problem> {
    let last = headers.get("last-event-id").filter(|it| !it.is_empty());
    let start = last.map(|it| it.to_str().unwrap_or_default().parse()).transpose();
    start.map_err(|error| Code::InvalidRequest.because(error).at("Last-Event-ID"))
}

/// Checks that the caller may read these events, and that what it names exists.
pub async fn filter(
    caller: &Caller,
    customer: Option<Parsed<Account>>,
    merchant: Option<Parsed<Account>>,
    chain: Option<ChainId>,
) -> Result<EventFilter, Problem> {
    let (client, missing) = (caller.client(), |what| {
        Code::UnknownAccount.because(format!("there is no such {what}")).at(what)
    });
    let account = match (customer, merchant) {
        (None, None) => caller.only_merchant()?,
        (None, Some(Parsed(merchant))) => {
            let id = caller.readable_merchant(merchant).await.map_err(|it| it.at("merchant"))?;
            client.settled_merchant(id).await?.ok_or_else(|| missing("merchant"))?;
            Some(id)
        }
        (Some(Parsed(customer)), None) => {
            caller.require(Scope::Read)?;
            let id = caller.customer(customer).await.map_err(|it| it.at("customer"))?;
            client.account(id).await?.ok_or_else(|| missing("customer"))?;
            Some(id)
        }
        _ => return Err(Code::InvalidRequest.because("give `customer` or `merchant`, not both")),
    };
    if let Some(chain) = chain
        && !client.has_chain(chain).await?
    {
        return Err(Code::InvalidRequest.because(format!("there is no chain {chain}")).at("chain"));
    }
    Ok(EventFilter { account, chain })
}

/// `None` is now.
pub fn start(
    after: Option<&Parsed<FeedCursor>>,
    from: Option<&Parsed<Start>>,
) -> Result<Option<StreamStart>, Problem> {
    match (after, from) {
        (Some(_), Some(_)) => Err(Code::InvalidRequest.because("give `after` or `from`, not both")),
        (Some(Parsed(after)), None) => Ok(Some(StreamStart::after(after.clone()))),
        (None, from) => Ok(from.and_then(|it| it.0.0).map(StreamStart::from_time)),
    }
}

impl EventQuery {
    pub fn types(&self) -> EventTypes {
        self.types.as_ref().map(|it| it.0).unwrap_or_default()
    }

    pub async fn selection(&self, caller: &Caller) -> Result<Selection, Problem> {
        let filter =
            filter(caller, self.customer.clone(), self.merchant.clone(), self.chain).await?;
        let types = self.types();
        caller.api.check_types(types)?;
        Ok(Selection { filter, types, viewer: caller.only_merchant()? })
    }

    /// `None` if the request names no place, or now.
    fn start(&self, headers: &HeaderMap) -> Result<Option<StreamStart>, Problem> {
        match last_event_id(headers)? {
            None => start(self.after.as_ref(), self.from.as_ref()),
            last => Ok(last),
        }
    }
}

impl FromStr for Start {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Ok(Self(if text == "now" { None } else { Some(parse_start(text)?) }))
    }
}
