//! The HTTP endpoint of a process: `/healthz`, `/readyz`, `/status`, `/metrics`, `/revocations`.
//!
//! `/healthz` answers 200 while the process runs. `/readyz` answers 200 if it is ready, otherwise
//! 503; the body is `{"ready":…,"reasons":[…]}`. It is plain HTTP without authentication, and
//! read-only. Bind it to an address that only operators can reach.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Json, Response};
use axum::routing::get;
use serde::Serialize;
use thiserror::Error;
use tokio::net::TcpListener;
use tokio::sync::Semaphore;
use tokio::task::JoinError;

use crate::forecast::Forecaster;
use crate::limits::Limit;
use crate::readiness_log::ReadinessLog;
use crate::runtime::spawn_blocking;
use crate::status::{self, ProcessStatus, Usage};
use crate::telemetry::MetricsHandle;
use crate::{status_metrics, wall_clock};

/// How often samples are merged into buckets, in ms. Without it they would pile up while no scraper
/// reads the metrics.
const METRICS_UPKEEP_INTERVAL_MS: u64 = 5_000;
/// How often the process looks whether it is ready, for its log.
const READINESS_INTERVAL: Duration = Duration::from_secs(1);
/// How often a node notes what it uses, for its forecasts.
const FORECAST_INTERVAL: Duration = Duration::from_secs(15);
/// Blocking threads that write pages. Payments share the network's threads, and do not wait for these.
pub const PAGE_THREADS: usize = 1;

/// Adds what only the role knows.
type Details = Arc<dyn Fn(&mut ProcessStatus) + Send + Sync>;

/// Reports why a process is not ready.
pub trait Readiness: Send + Sync + 'static {
    /// One short sentence for each reason. Empty if the process is ready.
    fn missing(&self) -> Vec<String>;
}

impl<F: Fn() -> Vec<String> + Send + Sync + 'static> Readiness for F {
    fn missing(&self) -> Vec<String> {
        self()
    }
}

/// The address cannot be opened, or the server failed.
#[derive(Debug, Error)]
#[error("HTTP address {address}: {reason}")]
pub struct ObserveError {
    pub address: SocketAddr,
    pub reason: String,
}

/// An open port. [`Observer::serve`] answers its requests.
pub struct Observer {
    listener: TcpListener,
    address: SocketAddr,
    pages: Router<Arc<Shared>>,
    /// What never changes.
    constant: ProcessStatus,
    details: Details,
}

impl std::fmt::Debug for Observer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Observer({})", self.address)
    }
}

impl Observer {
    /// Opens the port.
    ///
    /// # Errors
    /// [`ObserveError`], for example if the port is in use.
    pub async fn bind(address: SocketAddr) -> Result<Self, ObserveError> {
        let failed = |error: std::io::Error| ObserveError {
            address,
            reason: match error.kind() {
                std::io::ErrorKind::AddrInUse => "the port is taken".to_owned(),
                _ => error.to_string(),
            },
        };
        let listener = TcpListener::bind(address).await.map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        let (version, commit) = status::version();
        let constant = ProcessStatus {
            version: version.to_owned(),
            commit: commit.map(str::to_owned),
            started_ms: wall_clock().get(),
            ..ProcessStatus::default()
        };
        Ok(Self { listener, address, pages: Router::new(), constant, details: Arc::new(|_| {}) })
    }

    #[must_use]
    pub fn named(mut self, role: &str, name: &str) -> Self {
        (self.constant.role, self.constant.name) = (role.to_owned(), name.to_owned());
        self
    }

    /// `details` completes the status. It may read files.
    #[must_use]
    pub fn with_details(
        self,
        details: impl Fn(&mut ProcessStatus) + Send + Sync + 'static,
    ) -> Self {
        Self { details: Arc::new(details), ..self }
    }

    /// Also answers `/revocations`, with the keys of the certificates that the process refuses.
    #[must_use]
    pub fn with_revocations(
        self,
        keys: impl Fn() -> String + Clone + Send + Sync + 'static,
    ) -> Self {
        let page = get(move || std::future::ready(keys()));
        Self { pages: self.pages.route("/revocations", page), ..self }
    }

    /// The address, with the actual port if port 0 was requested.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// Answers requests until the future is dropped.
    ///
    /// # Errors
    /// [`ObserveError`] if the server fails.
    // Boxed so that the server is compiled here, and not again for each role.
    pub fn serve(
        self,
        readiness: Arc<dyn Readiness>,
        metrics: Option<MetricsHandle>,
    ) -> impl Future<Output = Result<(), ObserveError>> + Send {
        let served: Pin<Box<dyn Future<Output = _> + Send>> =
            Box::pin(self.run(readiness, metrics));
        served
    }

    async fn run(
        self,
        readiness: Arc<dyn Readiness>,
        metrics: Option<MetricsHandle>,
    ) -> Result<(), ObserveError> {
        let Self { listener, address, pages, constant, details } = self;
        let threads = Arc::new(Semaphore::new(PAGE_THREADS));
        let (forecaster, started) = (Mutex::new(Forecaster::of_node()), Instant::now());
        let shared = Shared { readiness, metrics, constant, details, threads, forecaster, started };
        let shared = Arc::new(shared);
        let router = pages
            .route("/healthz", get(|| async { "ok\n" }))
            .route("/readyz", get(readyz))
            .route("/status", get(status_page))
            .route("/metrics", get(metrics_page))
            .with_state(Arc::clone(&shared));
        let server = axum::serve(listener, router);
        tokio::select! {
            served = server => served.map_err(|error| ObserveError { address, reason: error.to_string() }),
            never = run_upkeep(shared.metrics.as_ref()) => match never {},
            never = log_readiness(&shared) => match never {},
            ended = record_use(&shared) => ended.map_err(|error| ObserveError { address, reason: error.to_string() }),
        }
    }
}

struct Shared {
    readiness: Arc<dyn Readiness>,
    metrics: Option<MetricsHandle>,
    constant: ProcessStatus,
    details: Details,
    threads: Arc<Semaphore>,
    forecaster: Mutex<Forecaster>,
    started: Instant,
}

impl Shared {
    fn status(&self) -> ProcessStatus {
        let (reasons, usage) = (self.readiness.missing(), Usage::measure());
        let files =
            usage.and_then(|it| Some(Limit::OPEN_FILES.at(it.open_files, it.open_files_max?)));
        let limits = files.into_iter().collect();
        let topology_serial = crate::topology_file::serial_in_use();
        let mut status =
            ProcessStatus { reasons, usage, limits, topology_serial, ..self.constant.clone() };
        status.overrides.clone_from(&crate::topology_file::in_use().overrides);
        (self.details)(&mut status);
        if let Some(node) = &mut status.node {
            node.forecasts = self.forecaster().forecasts(self.started.elapsed());
        }
        ProcessStatus { clock_ms: wall_clock().get(), ..status }
    }

    fn forecaster(&self) -> MutexGuard<'_, Forecaster> {
        self.forecaster.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether the process is a node.
    fn record_use(&self) -> bool {
        let status = self.status();
        self.forecaster().record(self.started.elapsed(), &status);
        status.node.is_some()
    }

    async fn on_blocking_thread<T: Send + 'static>(
        self: Arc<Self>,
        work: fn(&Self) -> T,
    ) -> Result<T, JoinError> {
        let permit = Arc::clone(&self.threads).acquire_owned().await;
        spawn_blocking(move || (work(&self), permit).0).await
    }

    async fn write(self: Arc<Self>, page: fn(&Self) -> Response) -> Response {
        self.on_blocking_thread(page).await.unwrap_or_else(|error| {
            (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response()
        })
    }
}

#[derive(Serialize)]
struct ReadyBody {
    ready: bool,
    reasons: Vec<String>,
}

async fn readyz(State(shared): State<Arc<Shared>>) -> Response {
    let reasons = shared.readiness.missing();
    let ready = reasons.is_empty();
    let status = if ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    (status, Json(ReadyBody { ready, reasons })).into_response()
}

async fn status_page(State(shared): State<Arc<Shared>>) -> Response {
    shared.write(|shared| Json(shared.status()).into_response()).await
}

async fn metrics_page(State(shared): State<Arc<Shared>>) -> Response {
    let page = |shared: &Shared| {
        let mut text = shared.metrics.as_ref().map(MetricsHandle::render).unwrap_or_default();
        status_metrics::add(&mut text, &shared.status());
        ([(header::CONTENT_TYPE, "text/plain; version=0.0.4")], text).into_response()
    };
    shared.write(page).await
}

async fn run_upkeep(metrics: Option<&MetricsHandle>) -> Infallible {
    let mut interval = tokio::time::interval(Duration::from_millis(METRICS_UPKEEP_INTERVAL_MS));
    loop {
        interval.tick().await;
        if let Some(metrics) = metrics {
            metrics.upkeep();
        }
    }
}

/// Ends only if a measurement panics. It begins once the process is ready: the memory that a node
/// takes for its state at the start is no growth.
async fn record_use(shared: &Arc<Shared>) -> Result<(), JoinError> {
    while !shared.readiness.missing().is_empty() {
        tokio::time::sleep(READINESS_INTERVAL).await;
    }
    while Arc::clone(shared).on_blocking_thread(Shared::record_use).await? {
        tokio::time::sleep(FORECAST_INTERVAL).await;
    }
    std::future::pending().await
}

async fn log_readiness(shared: &Shared) -> Infallible {
    let mut log = ReadinessLog::default();
    loop {
        log.note(&shared.constant.name, &shared.readiness.missing());
        tokio::time::sleep(READINESS_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    async fn ask(address: SocketAddr, path: &str) -> String {
        let mut stream = tokio::net::TcpStream::connect(address).await.unwrap();
        let request = format!("GET {path} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.unwrap();
        answer
    }

    #[tokio::test]
    async fn a_process_that_is_not_ready_reports_why() {
        let observer = Observer::bind("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let address = observer.address();
        let readiness = Arc::new(|| vec!["chain 1 has no leader".to_owned()]);
        let server = tokio::spawn(observer.serve(readiness, None));
        assert!(ask(address, "/healthz").await.starts_with("HTTP/1.1 200"));
        let answer = ask(address, "/readyz").await;
        assert!(answer.starts_with("HTTP/1.1 503"), "{answer}");
        assert!(answer.ends_with(r#"{"ready":false,"reasons":["chain 1 has no leader"]}"#));
        assert!(ask(address, "/status").await.contains(r#""reasons":["chain 1 has no leader"]"#));
        assert!(ask(address, "/metrics").await.contains("\ntributary_ready 0\n"));
        server.abort();
    }

    #[tokio::test]
    async fn a_port_in_use_is_reported_in_one_sentence() {
        let first = Observer::bind("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let error = Observer::bind(first.address()).await.unwrap_err();
        let expected = format!("HTTP address {}: the port is taken", first.address());
        assert_eq!(error.to_string(), expected);
    }
}
