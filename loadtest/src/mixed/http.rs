//! The HTTP/1.1 connections to a gateway. Each carries one request at a time, and stays open.

use std::fs;
use std::future::poll_fn;
use std::path::Path;
use std::pin::Pin;
use std::sync::{Arc, Mutex};

use anyhow::{Context, Result, ensure};
use futures_util::future::{BoxFuture, try_join_all};
use hyper::body::Body as _;
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HOST, HeaderMap, HeaderValue};
use hyper::{Request, Uri};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use crate::drive::lock;
use crate::progress;
use crate::runner::ANSWER_WAIT;

/// The reply to a full batch has about 4 MiB.
const REPLY_BYTES_MAX: usize = 32 << 20;

type Connection = SendRequest<String>;

pub struct Http {
    url: Uri,
    tls: Option<TlsConnector>,
    headers: HeaderMap,
    /// One permit for each request that may be in flight.
    permits: Semaphore,
    idle: Mutex<Vec<Connection>>,
}

/// Parses the address of a gateway. The result does not end with a slash.
pub fn parse_url(text: &str) -> Result<String, String> {
    let is_plain = text.parse::<Uri>().is_ok_and(|uri| {
        matches!(uri.scheme_str(), Some("http" | "https"))
            && uri.host().is_some_and(|host| !host.is_empty())
    });
    match is_plain && !text.contains(['@', '?', '#']) {
        true => Ok(text.trim_end_matches('/').to_owned()),
        false => Err("expected an address such as http://127.0.0.1:8080".to_owned()),
    }
}

impl Http {
    /// It trusts the system's authorities, or those of `SSL_CERT_FILE`, and uses no proxy.
    pub fn new(url: &str, key_file: &Path, connections: usize) -> Result<Self> {
        let name = key_file.display();
        let key = fs::read_to_string(key_file).with_context(|| format!("cannot read {name}"))?;
        let key = key.trim();
        ensure!(
            !key.is_empty() && key.bytes().all(|byte| byte.is_ascii_graphic()),
            "{name} must hold an API key and nothing else"
        );
        let mut authorization = HeaderValue::try_from(format!("Bearer {key}"))?;
        authorization.set_sensitive(true);
        let url: Uri = url.parse()?;
        let headers = HeaderMap::from_iter([
            (HOST, url.authority().context("the gateway has no host")?.as_str().try_into()?),
            (AUTHORIZATION, authorization),
            (CONTENT_TYPE, HeaderValue::from_static("application/json")),
        ]);
        let tls = (url.scheme_str() == Some("https")).then(tls).transpose()?;
        Ok(Self { url, tls, headers, permits: Semaphore::new(connections), idle: Mutex::default() })
    }

    /// Opens all connections, so that their handshakes do not count as latency.
    pub async fn warm_up(&self) -> Result<()> {
        let all = try_join_all((0..self.permits.available_permits()).map(|_| self.connection()));
        let all = timeout(ANSWER_WAIT, all).await.context("connecting")??;
        lock(&self.idle).extend(all);
        Ok(())
    }

    /// Waits for a free connection, and posts JSON. Returns the status and body of the reply.
    pub async fn post(
        &self,
        path: &str,
        key: Option<String>,
        json: String,
    ) -> Result<(u16, Vec<u8>)> {
        let mut request =
            Request::post([self.url.path().trim_end_matches('/'), path].concat()).body(json)?;
        *request.headers_mut() = self.headers.clone();
        if let Some(key) = key {
            request.headers_mut().insert("idempotency-key", key.try_into()?);
        }
        timeout(ANSWER_WAIT, self.exchange(request)).await.context("no reply from the gateway")?
    }

    async fn exchange(&self, request: Request<String>) -> Result<(u16, Vec<u8>)> {
        let _permit = self.permits.acquire().await?;
        let mut connection = self.connection().await?;
        let (head, mut frames) = connection.send_request(request).await?.into_parts();
        let announced = usize::try_from(frames.size_hint().lower())?;
        let mut body = Vec::with_capacity(announced.min(REPLY_BYTES_MAX));
        while let Some(frame) = poll_fn(|context| Pin::new(&mut frames).poll_frame(context)).await {
            body.extend_from_slice(&frame?.into_data().unwrap_or_default());
            ensure!(body.len() <= REPLY_BYTES_MAX, "a reply exceeds {REPLY_BYTES_MAX} bytes");
        }
        lock(&self.idle).push(connection);
        Ok((head.status.as_u16(), body))
    }

    /// Takes an idle connection that the gateway has not closed, or opens a new one.
    async fn connection(&self) -> Result<Connection> {
        loop {
            let Some(mut connection) = lock(&self.idle).pop() else {
                return self.connect().await.context("connecting");
            };
            if connection.ready().await.is_ok() {
                return Ok(connection);
            }
        }
    }

    /// Boxed, so that requests do not carry the state of a TLS handshake. The box also keeps the connection's task
    /// in this optimized crate.
    fn connect(&self) -> BoxFuture<'_, Result<Connection>> {
        Box::pin(async move {
            let host = self.url.host().unwrap_or_default().trim_matches(['[', ']']);
            let port = self.url.port_u16().unwrap_or(if self.tls.is_some() { 443 } else { 80 });
            let stream = TcpStream::connect((host, port)).await?;
            stream.set_nodelay(true)?;
            match &self.tls {
                Some(tls) => start(tls.connect(host.to_owned().try_into()?, stream).await?).await,
                None => start(stream).await,
            }
        })
    }
}

async fn start(stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static) -> Result<Connection> {
    let (connection, driver) = http1::handshake(TokioIo::new(stream)).await?;
    // The task ends with the connection, and its errors reach the request in flight.
    tokio::spawn(driver);
    Ok(connection)
}

fn tls() -> Result<TlsConnector> {
    let (found, mut roots) = (rustls_native_certs::load_native_certs(), RootCertStore::empty());
    for error in &found.errors {
        progress(&format!("warning: fewer authorities are trusted: {error}"));
    }
    roots.add_parsable_certificates(found.certs);
    let config = ClientConfig::builder_with_provider(tributary_transport::crypto_provider());
    let config = config.with_safe_default_protocol_versions()?.with_root_certificates(roots);
    Ok(Arc::new(config.with_no_client_auth()).into())
}

#[cfg(test)]
mod tests {
    use hyper::service::service_fn;
    use hyper::{Response, server};
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn requests_share_a_connection_until_the_gateway_closes_it() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/api", listener.local_addr().unwrap()).parse().unwrap();
        tokio::spawn(async move {
            for number in 0..3 {
                let reply = service_fn(move |request: Request<_>| async move {
                    let reply = Response::builder()
                        .header("connection", &request.headers()["idempotency-key"]);
                    reply.body(format!("{number} {}", request.uri()))
                });
                let stream = TokioIo::new(listener.accept().await.unwrap().0);
                tokio::spawn(server::conn::http1::Builder::new().serve_connection(stream, reply));
            }
        });
        let (headers, idle) = Default::default();
        let http = Http { url, tls: None, headers, permits: Semaphore::new(1), idle };
        http.warm_up().await.unwrap();
        let post = |key: &str| http.post("/pay", Some(key.to_owned()), String::new());
        let replies = try_join_all(["keep-alive", "close", "close"].map(post)).await.unwrap();
        assert_eq!(replies, [0, 0, 1].map(|it| (200, format!("{it} /api/pay").into_bytes())));
    }
}
