//! `GET /v1/events`: what became of payments, oldest first, as pages or as a stream.

use std::convert::Infallible;
use std::str::FromStr;

use axum::Json;
use axum::http::{HeaderMap, Uri, header};
use axum::response::sse::{self, KeepAlive, Sse};
use axum::response::{IntoResponse as _, Response};
use futures_util::{StreamExt as _, stream};
use serde::{Deserialize, Serialize};
use tributary_client::{AskError, ChainId, EventCursor, EventFilter, TimeMs};
use tributary_reports::times::parse_start;
use utoipa::{IntoParams, ToSchema};

use super::lists::page_limit;
use crate::accounts::Account;
use crate::api_keys::Scope;
use crate::caller::Caller;
use crate::catalogue::Code;
use crate::event::{self, Event, Page};
use crate::input::{Parsed, Query};
use crate::limits::{HEARTBEAT_INTERVAL, RECONNECT_DELAY, STREAM_PAGE_EVENTS};
use crate::problem::Problem;
use crate::room::Place;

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
    chain: Option<ChainId>,
    /// The `cursor` of an event or a page.
    #[param(value_type = Option<String>, nullable = false)]
    after: Option<Parsed<EventCursor>>,
    /// In place of `after`: a day, a time, or `now`. By default pages begin with the first event,
    /// and a stream begins now.
    #[param(value_type = Option<String>, nullable = false)]
    from: Option<Parsed<Start>>,
    /// Of a page. The default is 100.
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<usize>,
}

/// `None` is now.
pub struct Start(pub Option<TimeMs>);

#[derive(Serialize, ToSchema)]
pub struct EventList {
    /// It can be empty although more follow.
    data: Vec<Event>,
    /// `false`: there are no more for now. Ask for `next` later.
    has_more: bool,
    /// After this page. It never expires.
    cursor: String,
    /// The address of the next page.
    next: String,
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
    caller: Caller,
    uri: Uri,
    headers: HeaderMap,
    Query(query): Query<EventQuery>,
) -> Result<Response, Problem> {
    let filter = filter(&caller, query.customer, query.merchant, query.chain).await?;
    let accepted = headers.get(header::ACCEPT).and_then(|it| it.to_str().ok());
    let is_stream = accepted.is_some_and(|it| it.contains("text/event-stream"));
    let limit = page_limit(query.limit)?;
    let after = match (last_event_id(&headers)?, query.after, query.from) {
        (Some(last), ..) => last,
        (None, None, None) if !is_stream => EventCursor::default(),
        (None, after, from) => start(&caller, filter, after, from).await?,
    };
    if is_stream {
        return stream(caller, filter, after).await;
    }
    let page = event::page(&caller.client(), filter, &after, limit).await?;
    let cursor = page.next.to_string();
    let pairs = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
    let next =
        form_urlencoded::Serializer::for_suffix(format!("{}?", uri.path()), uri.path().len() + 1)
            .extend_pairs(pairs.filter(|(name, _)| name != "after" && name != "from"))
            .append_pair("after", &cursor)
            .finish();
    Ok(Json(EventList { data: page.events, has_more: page.has_more, cursor, next }).into_response())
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

/// Now, unless one of the two is given.
pub async fn start(
    caller: &Caller,
    filter: EventFilter,
    after: Option<Parsed<EventCursor>>,
    from: Option<Parsed<Start>>,
) -> Result<EventCursor, Problem> {
    match (after, from) {
        (Some(_), Some(_)) => Err(Code::InvalidRequest.because("give `after` or `from`, not both")),
        (Some(Parsed(after)), None) => Ok(after),
        (None, from) => {
            Ok(caller.client().event_cursor(filter.chain, from.and_then(|it| it.0.0)).await?)
        }
    }
}

fn last_event_id(headers: &HeaderMap) -> Result<Option<EventCursor>, Problem> {
    let given = headers.get("last-event-id").filter(|it| !it.is_empty());
    let cursor = given.map(|it| it.to_str().unwrap_or_default().parse()).transpose();
    cursor.map_err(|error| Code::InvalidRequest.because(error).at("Last-Event-ID"))
}

struct Stream {
    caller: Caller,
    filter: EventFilter,
    after: EventCursor,
    has_more: bool,
    _place: Place,
}

/// The first page is read before the status is sent, so a wrong cursor gets a problem.
async fn stream(
    caller: Caller,
    filter: EventFilter,
    after: EventCursor,
) -> Result<Response, Problem> {
    let place = caller.long_reply()?;
    let first = event::page(&caller.client(), filter, &after, STREAM_PAGE_EVENTS).await?;
    // A client that loses the connection before the first event comes back to this place.
    let opening = sse::Event::default().retry(RECONNECT_DELAY).id(after.to_string());
    let stopped = caller.api.stopped();
    let mut state = Stream { caller, filter, after, has_more: true, _place: place };
    let first = state.advance(first);
    let later = stream::unfold(state, async |mut state| Some((state.next().await?, state)));
    let frames = stream::iter([vec![opening], first]).chain(later).flat_map(stream::iter);
    let frames = frames.take_until(stopped).map(Ok::<_, Infallible>);
    let sse = Sse::new(frames).keep_alive(KeepAlive::new().interval(HEARTBEAT_INTERVAL));
    // Without it, nginx holds events back.
    Ok(([("x-accel-buffering", "no")], sse).into_response())
}

impl Stream {
    /// `None` ends the stream. The client's next request then learns the reason.
    async fn next(&mut self) -> Option<Vec<sse::Event>> {
        let (client, newest) = (self.caller.client(), &self.caller.api.newest);
        while self.caller.has_valid_key() {
            if !self.has_more && !newest.may_be_after(&client, &self.after, self.filter.chain).await
            {
                continue;
            }
            match event::page(&client, self.filter, &self.after, STREAM_PAGE_EVENTS).await {
                Ok(page) => return self.caller.has_valid_key().then(|| self.advance(page)),
                Err(AskError::Unreachable { .. } | AskError::Moved(_)) => self.has_more = false,
                Err(error) => {
                    tracing::warn!("a stream of events ends: {error}");
                    break;
                }
            }
        }
        None
    }

    fn advance(&mut self, page: Page) -> Vec<sse::Event> {
        (self.after, self.has_more) = (page.next, page.has_more);
        let frame = |it: &Event| sse::Event::default().id(&it.cursor).json_data(it);
        page.events.iter().map(|it| frame(it).expect("an event is JSON")).collect()
    }
}

impl FromStr for Start {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Ok(Self(if text == "now" { None } else { Some(parse_start(text)?) }))
    }
}
