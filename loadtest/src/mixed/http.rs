//! The connections to a gateway. Each request under way has a connection and a blocking thread.

use std::fs;
use std::path::Path;
use std::sync::{Arc, Condvar, Mutex};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tokio::sync::Semaphore;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::timeout;
use ureq::Agent;
use ureq::http::{HeaderValue, Uri};
use ureq::tls::{Certificate, RootCerts, TlsConfig};

use crate::drive::lock;
use crate::progress;
use crate::runner::ANSWER_WAIT;

/// Of a reply. That to a full batch has about 4 MiB.
const REPLY_BYTES_MAX: u64 = 32 << 20;

/// How long the first connections wait for the last one to open.
const WARM_UP_WAIT: Duration = Duration::from_secs(10);

pub struct Http {
    agent: Agent,
    url: String,
    authorization: HeaderValue,
    connections: Semaphore,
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
        let mut config = Agent::config_builder()
            .proxy(None)
            .max_redirects(0)
            .http_status_as_error(false)
            .max_idle_connections(connections)
            .max_idle_connections_per_host(connections)
            // A global limit would start a thread for each lookup of the host's name.
            .timeout_connect(Some(ANSWER_WAIT))
            .timeout_send_request(Some(ANSWER_WAIT))
            .timeout_send_body(Some(ANSWER_WAIT))
            .timeout_recv_response(Some(ANSWER_WAIT))
            .timeout_recv_body(Some(ANSWER_WAIT));
        if url.parse::<Uri>()?.scheme_str() == Some("https") {
            config = config.tls_config(tls());
        }
        let (agent, connections) = (config.build().into(), Semaphore::new(connections));
        Ok(Self { agent, url: url.to_owned(), authorization, connections })
    }

    /// Opens all connections, each on a thread of its own. A new thread takes milliseconds to get
    /// its memory, and during the load that delay would call for further threads.
    pub async fn warm_up(&self) -> Result<()> {
        let count = self.connections.available_permits();
        let (opened, mut threads) = (Arc::new((Mutex::new(0), Condvar::new())), JoinSet::new());
        for _ in 0..count {
            let request = self.agent.get(format!("{}/v1/problems/not_found", self.url));
            let opened = Arc::clone(&opened);
            threads.spawn_blocking(move || {
                // A connection is in use until its reply is read.
                let reply = request.call();
                let mut so_far = lock(&opened.0);
                *so_far += 1;
                if *so_far == count {
                    opened.1.notify_all();
                }
                drop(opened.1.wait_timeout_while(so_far, WARM_UP_WAIT, |it| *it < count));
                reply?.body_mut().read_to_vec().map(drop)
            });
        }
        threads.join_all().await.into_iter().collect::<Result<(), _>>().context("connecting")
    }

    /// Waits for a free connection, and posts JSON. `read` gets the status and body of the reply, or
    /// the reason why none came. It runs on the connection's thread.
    pub async fn post<T: Send + 'static>(
        &self,
        path: &str,
        idempotency_key: Option<String>,
        json: Vec<u8>,
        read: impl FnOnce(Result<(u16, Vec<u8>), String>) -> T + Send + 'static,
    ) -> Result<T> {
        let Ok(connection) = timeout(ANSWER_WAIT, self.connections.acquire()).await else {
            return Ok(read(Err("no connection to the gateway became free".to_owned())));
        };
        let _connection = connection?;
        let request = self.agent.post(format!("{}{path}", self.url));
        let mut request =
            request.header("authorization", &self.authorization).content_type("application/json");
        if let Some(key) = idempotency_key {
            request = request.header("idempotency-key", key);
        }
        let exchange = move || {
            let mut reply = request.send(&json[..])?;
            let body = reply.body_mut().with_config().limit(REPLY_BYTES_MAX).read_to_vec()?;
            Ok((reply.status().as_u16(), body))
        };
        Ok(spawn_blocking(|| read(exchange().map_err(|it: ureq::Error| it.to_string()))).await?)
    }
}

fn tls() -> TlsConfig {
    let roots = rustls_native_certs::load_native_certs();
    for error in &roots.errors {
        progress(&format!("warning: fewer authorities are trusted: {error}"));
    }
    let roots = roots.certs.iter().map(|it| Certificate::from_der(it).to_owned());
    TlsConfig::builder()
        .root_certs(RootCerts::Specific(Arc::new(roots.collect())))
        .unversioned_rustls_crypto_provider(tributary_transport::crypto_provider())
        .build()
}
