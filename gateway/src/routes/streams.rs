//! `GET /v1/events` as a stream.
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
use tributary_client::{AskError, EventCursor, EventFilter};

use super::events::EventQuery;
use crate::caller::Caller;
use crate::event::{self, Event, Page};
use crate::limits::{
    HEARTBEAT_INTERVAL, RECONNECT_DELAY, STREAM_OPEN_TIME_MAX, STREAM_PAGE_EVENTS,
};
use crate::problem::Problem;
use crate::room::Place;
use crate::stream_start::StreamStart;

/// Half of the time for opening is left to check the request.
const NOW_TIME_MAX: Duration = Duration::from_millis(STREAM_OPEN_TIME_MAX.as_secs() * 1_000 / 2);

type Frames = Vec<sse::Event>;

struct Stream {
    caller: Caller,
    query: EventQuery,
    start: StreamStart,
    /// `None` until the cluster has answered.
    reader: Option<Reader>,
    _place: Place,
}

struct Reader {
    filter: EventFilter,
    after: EventCursor,
    has_more: bool,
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
    let (place, deadline) = (caller.long_reply()?, Instant::now() + STREAM_OPEN_TIME_MAX);
    let start = match start {
        Some(start) => start,
        None => {
            let client = caller.api.client.with_deadline(NOW_TIME_MAX);
            StreamStart::now(&client, &caller.api.chains, query.chain).await
        }
    };
    let stopped = caller.api.stopped();
    let mut state = Stream { caller, query, start, reader: None, _place: place };
    let first = match timeout_at(deadline, state.begin()).await {
        Ok(Ok(frames)) => frames,
        Ok(Err(problem)) if !is_temporary(&problem) => return Err(problem),
        _ => vec![opening(&state.start).comment("waiting for the cluster")],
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
    start: &StreamStart,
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
        let (filter, client) = (self.query.filter(&self.caller).await?, self.caller.client());
        let after = self.start.cursor(&client, filter.chain).await?;
        let page = event::page(&client, filter, &after, STREAM_PAGE_EVENTS).await?;
        let opening = opening(&after);
        let reader = self.reader.insert(Reader { filter, after, has_more: true });
        Ok([opening].into_iter().chain(reader.advance(page)).collect())
    }

    /// `None` ends the stream. The client's next request then learns the reason.
    async fn next(&mut self) -> Option<Frames> {
        while self.caller.has_valid_key() {
            let frames = match &mut self.reader {
                Some(reader) => {
                    let read = reader.read(&self.caller).await;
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

impl Reader {
    /// `None` if there is nothing new, or a chain does not answer.
    async fn read(&mut self, caller: &Caller) -> Result<Option<Frames>, AskError> {
        let (client, newest) = (caller.client(), &caller.api.newest);
        if !self.has_more && !newest.may_be_after(&client, &self.after, self.filter.chain).await {
            return Ok(None);
        }
        self.has_more = false;
        match event::page(&client, self.filter, &self.after, STREAM_PAGE_EVENTS).await {
            Ok(page) => Ok(Some(self.advance(page))),
            Err(AskError::Unreachable { .. } | AskError::Moved(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn advance(&mut self, page: Page) -> Frames {
        (self.after, self.has_more) = (page.next, page.has_more);
        let frame = |it: &Event| sse::Event::default().id(&it.cursor).json_data(it);
        page.events.iter().map(|it| frame(it).expect("an event is JSON")).collect()
    }
}
