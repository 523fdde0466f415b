//! Accepts connections and serves HTTP on them. A slow or vanished peer loses its connection.

pub(crate) mod capacity;
mod connection;
pub(crate) mod headers;
pub(crate) mod health;
mod http1;
mod http10;
mod http2;
pub(crate) mod input;
pub(crate) mod tls;
mod unread;
mod wording;

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use axum::http::{HeaderValue, header};
use futures_util::FutureExt as _;
use futures_util::future::LocalBoxFuture;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::net::{TcpListener, TcpSocket};
use tokio::sync::{Semaphore, watch};
use tokio::task::{JoinError, JoinSet};
use tokio::time::{timeout, timeout_at};
use tributary_client::Client;
use tributary_service::failures::Failures;
use tributary_service::settings::Settings as _;

use crate::api::Api;
use crate::features::clearing;
use crate::features::compliance::screening::{self, state::Screening};
use crate::features::messages::responder::Responder;
use crate::limits::{CONNECTIONS_MAX, IDLE_SECONDS_DEFAULT, STOP_WAIT_MAX};
use crate::routes::Routes;
use crate::server::health::Stage;
use crate::server::tls::Tls;
use crate::settings::GatewaySettings;
use crate::webhooks;

/// Connections that wait to be accepted.
const BACKLOG: u32 = 4_096;
/// How long to pause after `accept` fails, as with "too many open files".
const ACCEPT_PAUSE: Duration = Duration::from_millis(200);
/// How long shutdown waits for background tasks. systemd kills the process after 30 s.
const FINISH_WAIT_MAX: Duration = Duration::from_secs(20);

static FAILURES: Failures = Failures::new();
/// Histograms of request latency, indexed by HTTP status.
static TIMES: [OnceLock<metrics::Histogram>; 1_000] = [const { OnceLock::new() }; 1_000];

/// Builds the dashboard's routes, which are served beside the API.
pub type Pages = fn(&Arc<Api>, &GatewaySettings) -> axum::Router;

/// A gateway whose port is open.
pub struct Gateway {
    listener: TcpListener,
    address: SocketAddr,
    tls: Option<Arc<Tls>>,
    connections: Arc<Semaphore>,
    idle_max: Duration,
    api: Arc<Api>,
    routes: Arc<Routes>,
    responders: Vec<Responder>,
}

impl Gateway {
    /// # Errors
    /// If the port cannot be opened, or the certificate cannot be used.
    pub async fn bind(client: Client, settings: &GatewaySettings, pages: Pages) -> Result<Self> {
        settings.validate()?;
        let tls = settings.https.clone().map(Tls::load).transpose()?;
        Self::bind_with(client, settings, tls, pages).await
    }

    pub(crate) async fn bind_with(
        client: Client,
        settings: &GatewaySettings,
        tls: Option<Arc<Tls>>,
        pages: Pages,
    ) -> Result<Self> {
        let files = getrlimit(Resource::Nofile);
        if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files })
        {
            tracing::warn!(%error, "the limit on open files stays at {:?}", files.current);
        }
        let lists = Screening::open(settings.screening.clone()).await?;
        let listener = listen(settings.listen)
            .with_context(|| format!("cannot listen at {}", settings.listen))?;
        let api = Api::new(client, settings, lists)?;
        Box::pin(screening::upkeep::prepare(&api)).await;
        let routes = Arc::new(Routes::new(&api, pages(&api, settings)));
        api.chains.read_all(&api.client).await;
        let connections = Arc::new(Semaphore::new(CONNECTIONS_MAX));
        let (address, responders) = (listener.local_addr()?, Responder::all(&api).await);
        let idle_seconds = settings.idle_timeout_seconds.unwrap_or(IDLE_SECONDS_DEFAULT);
        let idle_max = Duration::from_secs(idle_seconds.into());
        Ok(Self { listener, address, tls, connections, idle_max, api, routes, responders })
    }

    pub(crate) fn stage(&self) -> Stage {
        Stage::Serving { api: Arc::clone(&self.api), connections: Arc::clone(&self.connections) }
    }

    /// The base URL. It has the actual port if the settings asked for port 0.
    #[must_use]
    pub fn url(&self) -> String {
        format!("{}://{}", if self.tls.is_some() { "https" } else { "http" }, self.address)
    }

    /// Serves until `stop` completes, and then finishes the requests in flight.
    ///
    /// Both futures are boxed so that the server is compiled here, and not again by each caller.
    pub fn serve(self, stop: LocalBoxFuture<'_, ()>) -> LocalBoxFuture<'_, ()> {
        Box::pin(self.serve_until(stop))
    }

    async fn serve_until(self, mut stop: LocalBoxFuture<'_, ()>) {
        let (stopping, _) = watch::channel(());
        let mut tasks = background_tasks(&self.api);
        for responder in self.responders {
            tasks.spawn(responder.run(Arc::clone(&self.api)).boxed());
        }
        // These end by themselves, once they have recorded their work and ended their leases.
        let mut finishing = JoinSet::new();
        finishing.spawn(webhooks::run(Arc::clone(&self.api)).boxed());
        finishing.spawn(crate::payments::index::run(Arc::clone(&self.api)).boxed());
        loop {
            let next = async {
                // No permit is held while waiting, so that taken permits equal open connections.
                drop(self.connections.acquire().await);
                let accepted = self.listener.accept().await;
                (Arc::clone(&self.connections).acquire_owned().await, accepted)
            };
            let next = tokio::select! {
                next = next => next,
                () = &mut stop => break,
                never = pass_on_panic(&mut tasks) => match never {},
                never = pass_on_panic(&mut finishing) => match never {},
            };
            match next {
                (place, Ok((stream, peer))) => {
                    let tls = self.tls.as_deref().map(Tls::acceptor);
                    let served = connection::serve(
                        stream,
                        tls,
                        Arc::clone(&self.routes),
                        self.idle_max,
                        stopping.subscribe(),
                    );
                    tokio::spawn(async move {
                        if let Err(error) = served.await {
                            tracing::debug!(%peer, "connection ended: {error:#}");
                        }
                        drop(place);
                    });
                }
                (_, Err(error)) => {
                    tracing::warn!(%error, "cannot accept a connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
        drop(self.listener);

        self.api.is_stopping.send_replace(true);
        stopping.send_replace(());
        let deadline = tokio::time::Instant::now() + FINISH_WAIT_MAX;
        if timeout(STOP_WAIT_MAX, stopping.closed()).await.is_err() {
            tracing::warn!("{} connections end without a reply", stopping.receiver_count());
        }
        self.api.texts.flush().await;
        if timeout_at(deadline, finishing.join_all()).await.is_err() {
            tracing::warn!("webhooks or the index have not finished: their leases will run out");
        }
        drop(tasks);
    }
}

/// Starts the tasks that requests rely on. They end when the set is dropped.
fn background_tasks(api: &Arc<Api>) -> JoinSet<()> {
    let [watching, probing, naming] = [api; 3].map(Arc::clone);
    JoinSet::from_iter([
        async move { watching.chains.run(&watching.client).map(drop).await }.boxed(),
        async move { probing.joiner.probe_distance(&probing.client).await }.boxed(),
        async move { naming.names.merchants.follow(&naming.client).await }.boxed(),
        clearing::watch::run(Arc::clone(api)).map(drop).boxed(),
        crate::features::compliance::policies::watch::run(Arc::clone(api)).map(drop).boxed(),
        crate::database::run(Arc::clone(api)).boxed(),
        crate::accounts::party_names::run(Arc::clone(api)).boxed(),
        crate::access::run(Arc::clone(api)).boxed(),
        crate::payments::texts::run(Arc::clone(api)).boxed(),
        crate::features::compliance::run(Arc::clone(api)).boxed(),
        crate::features::compliance::fetch::run(Arc::clone(api)).boxed(),
        screening::upkeep::run(Arc::clone(api)).boxed(),
        crate::features::iso20022::upkeep::run(Arc::clone(api)).boxed(),
    ])
}

/// A gateway must not go on without one of its tasks, such as the one that learns of revoked keys.
async fn pass_on_panic(tasks: &mut JoinSet<()>) -> Infallible {
    while let Some(ended) = tasks.join_next().await {
        if let Err(Ok(panic)) = ended.map_err(JoinError::try_into_panic) {
            std::panic::resume_unwind(panic);
        }
    }
    std::future::pending().await
}

fn listen(address: SocketAddr) -> std::io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

fn finish(mut response: axum::response::Response, begin: Instant) -> axum::response::Response {
    let headers = response.headers_mut();
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    let status = response.status();
    if status.is_server_error() {
        let why = "the cluster or the database could not be used. The replies say why";
        FAILURES.note(why, Instant::now());
    }
    let register = || metrics::histogram!("tributary_gateway_request_seconds", "status" => status.as_str().to_owned());
    TIMES[usize::from(status.as_u16())].get_or_init(register).record(begin.elapsed());
    response
}
