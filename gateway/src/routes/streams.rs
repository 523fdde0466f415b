//! Events as a stream.
//!
//! A standard client of server-sent events stops for good at any status other than 200, and comes
//! back after a stream that ends. So only a wrong request gets a problem. While the cluster does not
//! answer, the stream opens and waits.

use std::convert::Infallible;
use std::time::Duration;

use axum::http::{HeaderMap, HeaderName, header};
use axum::response::sse::{self, KeepAlive, Sse};
use axum::response::{IntoResponse as _, Response};
use futures_util::{StreamExt as _, stream};
use tokio::time::{Instant, sleep, timeout_at};
use tributary_client::{AskError, EventFilter};

use super::events::EventQuery;
use crate::access::caller::Caller;
use crate::events::event::Selection;
use crate::events::feed::{Cursor, Feed, Message, News};
use crate::events::stream_start::{StreamStart, before_new_payments};
use crate::features::clearing;
use crate::features::clearing::cursor::JournalCursor;
use crate::limits::{HEARTBEAT_INTERVAL, RECONNECT_DELAY, STREAM_OPEN_TIME_MAX};
use crate::problem::Problem;
use crate::server::capacity::Place;

/// Half of the time for opening is left to check the request.
const NOW_TIME_MAX: Duration = Duration::from_millis(STREAM_OPEN_TIME_MAX.as_secs() * 1_000 / 2);

type Frames = Vec<sse::Event>;

struct Stream {
    caller: Caller,
    request: StreamRequest,
    /// `None` until the cluster has answered.
    feed: Option<Feed>,
    _permit: Place,
}

enum StreamRequest {
    Payments(Box<EventQuery>, StreamStart),
    Clearing(JournalCursor),
}

pub fn is_asked_for(request: &HeaderMap) -> bool {
    has_word(request, header::ACCEPT, "text/event-stream")
}

/// `start` is `None` for now.
pub async fn open(
    caller: Caller,
    query: EventQuery,
    start: Option<StreamStart>,
) -> Result<Response, Problem> {
    let (permit, deadline) = (caller.long_reply()?, Instant::now() + STREAM_OPEN_TIME_MAX);
    let start = match start {
        Some(start) => start.for_types(query.types(), false),
        None => {
            let client = caller.api.client.with_deadline(NOW_TIME_MAX);
            StreamStart::now(&client, &caller.api.chains, query.chain)
                .await
                .for_types(query.types(), true)
        }
    };
    let (waiting, request) = (opening(&start), StreamRequest::Payments(Box::new(query), start));
    respond(Stream { caller, request, feed: None, _permit: permit }, waiting, deadline).await
}

/// As [`open`], for the events of clearing.
pub async fn open_clearing(
    caller: Caller,
    start: Option<JournalCursor>,
) -> Result<Response, Problem> {
    let (permit, deadline) = (caller.long_reply()?, Instant::now() + STREAM_OPEN_TIME_MAX);
    let client = caller.api.client.with_deadline(NOW_TIME_MAX);
    let by_time = JournalCursor::From(before_new_payments(&client));
    let start = match start {
        Some(start) => start,
        None => JournalCursor::now(&client).await.unwrap_or(by_time),
    };
    let request = StreamRequest::Clearing(start);
    respond(Stream { caller, request, feed: None, _permit: permit }, opening(&start), deadline)
        .await
}

/// `waiting` is the first frame if the cluster has not answered by the deadline.
async fn respond(
    mut state: Stream,
    waiting: sse::Event,
    deadline: Instant,
) -> Result<Response, Problem> {
    let stopped = state.caller.api.stopped();
    let first = match timeout_at(deadline, state.begin()).await {
        Ok(Ok(frames)) => frames,
        Ok(Err(problem)) if !is_temporary(&problem) => return Err(problem),
        _ => vec![waiting.comment("waiting for the cluster")],
    };
    let later = stream::unfold(state, async |mut state| Some((state.next().await?, state)));
    let frames = stream::iter([first]).chain(later).flat_map(stream::iter);
    let frames = frames.take_until(stopped).map(Ok::<_, Infallible>);
    let sse = Sse::new(frames).keep_alive(KeepAlive::new().interval(HEARTBEAT_INTERVAL));
    // Without it, nginx holds events back.
    Ok(([("x-accel-buffering", "no")], sse).into_response())
}

/// For a stream that cannot be opened. If the problem will pass, a standard client gets a stream that
/// ends at once, and comes back. The standard makes such a client send `Cache-Control: no-cache`.
pub fn end_at_once(
    request: &HeaderMap,
    problem: Problem,
    start: &impl ToString,
) -> Result<Response, Problem> {
    if !is_temporary(&problem) || !has_word(request, header::CACHE_CONTROL, "no-cache") {
        return Err(problem);
    }
    let frame = opening(start).comment(problem.0.kind.code);
    Ok(Sse::new(stream::iter([Ok::<_, Infallible>(frame)])).into_response())
}

/// A client that loses the connection before the first event comes back to this place.
fn opening(start: &impl ToString) -> sse::Event {
    sse::Event::default().retry(RECONNECT_DELAY).id(start.to_string())
}

fn is_temporary(problem: &Problem) -> bool {
    matches!(problem.0.kind.status, 429 | 500..)
}

fn has_word(request: &HeaderMap, name: HeaderName, word: &str) -> bool {
    let mut lines = request.get_all(name).into_iter().filter_map(|line| line.to_str().ok());
    lines.any(|line| line.to_ascii_lowercase().contains(word))
}

impl Stream {
    /// Checks the request, and reads the first page.
    async fn begin(&mut self) -> Result<Frames, Problem> {
        let client = self.caller.client();
        let mut feed = match &self.request {
            StreamRequest::Payments(query, start) => {
                let Selection { filter, types, viewer } = query.selection(&self.caller).await?;
                let after = Cursor::Payments(start.cursor(&client, filter.chain).await?);
                Feed::new(filter, after).with_types(types).for_merchant(viewer)
            }
            StreamRequest::Clearing(start) => {
                let empty = Box::pin(clearing::events::page(&client, *start, 0))
                    .await?
                    .unless_restored()?;
                Feed::new(EventFilter::default(), Cursor::Clearing(empty.next))
            }
        };
        let opening = opening(&feed.after);
        let first = read(&mut feed, &self.caller).await?;
        self.feed = Some(feed);
        Ok([opening].into_iter().chain(first).collect())
    }

    /// `None` ends the stream. The client's next request then learns the reason.
    async fn next(&mut self) -> Option<Frames> {
        while self.caller.has_valid_key() {
            let frames = match &mut self.feed {
                Some(feed) => {
                    let read = read_news(feed, &self.caller).await;
                    read.inspect_err(|error| tracing::warn!("a stream ends: {error}")).ok()?
                }
                None => match Box::pin(self.begin()).await {
                    Ok(frames) => Some(frames),
                    Err(problem) if is_temporary(&problem) => {
                        sleep(RECONNECT_DELAY).await;
                        None
                    }
                    Err(_) => return None,
                },
            };
            if frames.is_some() {
                return frames.filter(|_| self.caller.has_valid_key());
            }
        }
        None
    }
}

/// `None` if there is nothing new, or a chain does not answer.
async fn read_news(feed: &mut Feed, caller: &Caller) -> Result<Option<Frames>, AskError> {
    if !feed.may_have_news(&caller.api, &caller.client()).await {
        return Ok(None);
    }
    match read(feed, caller).await {
        Err(AskError::Unreachable { .. } | AskError::Moved(_)) => Ok(None),
        frames => frames.map(Some),
    }
}

async fn read(feed: &mut Feed, caller: &Caller) -> Result<Frames, AskError> {
    let News { events, restores, .. } = feed.read(&caller.api, &caller.client()).await?;
    // Only the events of payments tell of a restore themselves.
    if !restores.is_empty() && matches!(feed.after, Cursor::Clearing(_)) {
        return Err(AskError::Refused("the cluster was restored".to_owned()));
    }
    let frame = |it: Message| sse::Event::default().id(it.cursor).data(it.body);
    Ok(events.into_iter().map(frame).collect())
}
