//! Keeps a truncated download from looking complete to a caller that speaks HTTP/1.0, as nginx does
//! by default.
//!
//! HTTP/1.0 has no chunks, so a streamed body would end with its connection, whether it is whole or not.
//! Such a caller gets the body with its length, or an error.

use axum::body::{Body, HttpBody as _};
use axum::http::header;
use axum::response::{IntoResponse as _, Response};
use futures_util::TryStreamExt as _;
use tokio::time::timeout;

use crate::limits::{HTTP10_DOWNLOAD_BYTES_MAX, WAIT_MAX};
use crate::problem::Problem;
use crate::problem::catalogue::Code;

pub async fn with_length(reply: Response) -> Response {
    // A stream of events is never complete: its reader reconnects with the last event's id.
    let media_type = reply.headers().get(header::CONTENT_TYPE);
    let is_events = media_type.is_some_and(|it| it == "text/event-stream");
    if is_events || reply.body().size_hint().exact().is_some() {
        return reply;
    }
    let (head, body) = reply.into_parts();
    match timeout(WAIT_MAX, collect(body)).await.unwrap_or_else(|_| Err(unfinished())) {
        Ok(whole) => Response::from_parts(head, whole.into()),
        Err(problem) => problem.into_response(),
    }
}

async fn collect(body: Body) -> Result<Vec<u8>, Problem> {
    let (mut parts, mut whole) = (body.into_data_stream(), Vec::new());
    // The route has logged the cause.
    while let Some(part) = parts.try_next().await.map_err(|_| unfinished())? {
        if whole.len() + part.len() > HTTP10_DOWNLOAD_BYTES_MAX {
            return Err(Code::InvalidRequest.because(format!(
                "a download of over {} MiB needs HTTP/1.1 or HTTP/2, because HTTP/1.0 cannot show \
                 that it was truncated. Behind nginx, set `proxy_http_version 1.1;`",
                HTTP10_DOWNLOAD_BYTES_MAX >> 20
            )));
        }
        whole.extend_from_slice(&part);
    }
    Ok(whole)
}

fn unfinished() -> Problem {
    Code::Unavailable.because("the download could not be completed. Retry it")
}

#[cfg(test)]
mod tests {
    use futures_util::stream;

    use super::*;

    #[tokio::test]
    async fn a_streamed_reply_is_whole_or_an_error() {
        let half = HTTP10_DOWNLOAD_BYTES_MAX / 2;
        for (second, status) in [(Ok(half), 200), (Ok(half + 1), 400), (Err("no answer"), 503)] {
            let parts = [Ok(half), second].map(|it| it.map(|bytes| vec![b'x'; bytes]));
            let reply = with_length(Response::new(Body::from_stream(stream::iter(parts)))).await;
            let is_whole = reply.body().size_hint().exact() == Some(2 * half as u64);
            assert_eq!((reply.status().as_u16(), is_whole), (status, status == 200));
        }
    }
}
