//! Accepts connections. A listener identifies each peer, asks the [`Handler`] whether to admit it,
//! and then serves the connection (`server_connection`).

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use quinn::{Connection, Incoming};
use tokio::net::UnixListener;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::timeout;

use crate::credentials::Credentials;
use crate::fair_limit::FairLimit;
use crate::identity::Identity;
use crate::limits::{
    CONNECTIONS_MAX, DRAIN_WAIT, HANDSHAKE_WAIT, HANDSHAKES_MAX, HANDSHAKES_UNPROVEN_MAX,
    TUNNELS_MAX,
};
use crate::refusals::RefusalLog;
use crate::server_connection::ServerConnection;
use crate::socket::{BindError, bind, close, take_large_datagrams, transport_config};
use crate::stats::{TransportStats, count};
use crate::stream::CloseCode;
use crate::trust::{Peer, Trust, exchange};
use crate::unix_sockets::{SocketAcceptor, UnixSockets, open_socket_listener};

/// What a server does with requests and messages.
pub trait Handler: Send + Sync + 'static {
    /// Whether peers may reach other nodes through this listener: see [`Handler::address_of_node`].
    const PASSES_ON: bool = false;

    /// Decides whether this peer may connect. If not, the connection is closed.
    ///
    /// # Errors
    /// The reason. The peer gets it too.
    fn admit(&self, peer: &Identity) -> Result<(), String>;

    /// Whether the process has learnt which certificates are revoked. Once true, it stays true.
    fn knows_revocations(&self) -> bool {
        true
    }

    /// The reply that takes the place of [`Handler::request`] until
    /// [`Handler::knows_revocations`]. `None` for a request that even a revoked peer may make.
    fn early_reply(&self, _payload: &[u8]) -> Option<Vec<u8>> {
        None
    }

    /// Tells that a connection was refused or closed because the peer's certificate is revoked, or does
    /// not count under the charter.
    fn refused_as_revoked(&self) {}

    /// The address of a node that a peer wants to reach through this one. Datagrams are passed on to no
    /// other address.
    fn address_of_node(&self, _name: &str) -> Option<SocketAddr> {
        None
    }

    /// Answers a request. An error refuses it with a reason.
    fn request(
        self: Arc<Self>,
        peer: Arc<Identity>,
        payload: Bytes,
    ) -> impl Future<Output = Result<Vec<u8>, String>> + Send;

    /// Turns a reply of [`Handler::request`] into one that released programs can decode. It is
    /// called unless the peer connected [with typed errors](crate::Endpoint::with_typed_errors).
    fn reword_for_released(reply: Vec<u8>) -> Vec<u8> {
        reply
    }

    /// The same for a peer of release 0.3 that connected with typed errors.
    fn reword_for_third_release(reply: Vec<u8>) -> Vec<u8> {
        reply
    }

    /// Receives a one-way message. They arrive in the order sent. Must not block.
    ///
    /// # Errors
    /// The reason. The connection is closed.
    fn message(&self, peer: &Identity, payload: Bytes) -> Result<(), String>;

    /// Decides whether this peer may send large messages, before one is read. By default none may.
    ///
    /// # Errors
    /// The reason. The connection is closed.
    fn admit_large_message(&self, peer: &Identity) -> Result<(), String> {
        Err(format!("{peer} may send no large messages"))
    }

    /// Receives a large message.
    ///
    /// # Errors
    /// The reason. The connection is closed.
    fn large_message(&self, peer: &Identity, _payload: Bytes) -> Result<(), String> {
        self.admit_large_message(peer)
    }
}

/// Most writers of replies: for each connection a QUIC stream, and a UNIX socket that came too late
/// to be used.
const WRITERS_MAX: usize = 2 * CONNECTIONS_MAX;

/// A listening endpoint. Dropping it stops it at once; [`Listener::shutdown`] lets running requests
/// finish.
#[derive(Debug)]
pub struct Listener {
    endpoint: quinn::Endpoint,
    closing: watch::Sender<bool>,
    writers: Arc<Semaphore>,
    stats: Arc<TransportStats>,
    trust: Trust,
    connections: Arc<FairLimit>,
    tunnels: Arc<FairLimit>,
}

/// Replaces the credentials of a listener.
#[derive(Debug)]
pub(crate) struct ListenerHandle {
    endpoint: quinn::Endpoint,
    closing: watch::Receiver<bool>,
    trust: Trust,
}

impl ListenerHandle {
    /// As [`Listener::replace_credentials`]. A stopping listener stays closed.
    pub(crate) fn replace_credentials(&self, credentials: &Credentials) {
        self.trust.configure(Arc::clone(&credentials.cas));
        self.endpoint.set_server_config(Some(server_config(credentials)));
        if *self.closing.borrow() {
            self.endpoint.set_server_config(None);
        }
    }
}

/// The state that all connections of a listener share.
pub(crate) struct Service<H> {
    pub(crate) handler: Arc<H>,
    pub(crate) stats: Arc<TransportStats>,
    pub(crate) refusals: RefusalLog,
    pub(crate) trust: Trust,
    connections: Arc<FairLimit>,
    /// The same connections by member, because a member can make any number of identities.
    members: Arc<FairLimit>,
    pub(crate) tunnels: Arc<FairLimit>,
    /// Permits for handshakes. They end before the connection is counted, so unknown peers take no
    /// connection from known ones.
    handshakes: Arc<Semaphore>,
    /// Assigns arriving UNIX sockets to their connections.
    pub(crate) acceptor: Arc<SocketAcceptor>,
    /// True once the listener stops: no more requests are read.
    pub(crate) closing: watch::Receiver<bool>,
    /// Each writer of replies holds a permit, so that a stop can wait for them.
    pub(crate) writers: Arc<Semaphore>,
}

impl Listener {
    /// Listens on `address` and serves peers with `handler` on the current tokio runtime. Port 0
    /// selects any free port.
    ///
    /// # Errors
    /// [`BindError`], one sentence.
    pub fn bind<H: Handler>(
        address: SocketAddr,
        credentials: &Credentials,
        unix_sockets: UnixSockets,
        handler: Arc<H>,
    ) -> Result<Self, BindError> {
        let socket = bind(address)?;
        let other =
            |reason: std::io::Error| BindError::Other { address, reason: reason.to_string() };
        let port = socket.local_addr().map_err(other)?.port();
        let socket_listener = match unix_sockets {
            UnixSockets::On => open_socket_listener(credentials.identity(), port),
            UnixSockets::Off => None,
        };
        let endpoint = quinn::Endpoint::new(
            take_large_datagrams(credentials.reset().endpoint_config()),
            Some(server_config(credentials)),
            socket,
            Arc::new(quinn::TokioRuntime),
        )
        .map_err(other)?;
        let stats = Arc::new(TransportStats::default());
        let writers = Arc::new(Semaphore::new(WRITERS_MAX));
        let (closing, is_closing) = watch::channel(false);
        let connections = FairLimit::new(CONNECTIONS_MAX);
        let tunnels = FairLimit::new(TUNNELS_MAX);
        let service = Arc::new(Service {
            handler,
            stats: Arc::clone(&stats),
            refusals: RefusalLog::default(),
            trust: credentials.trust().clone(),
            connections: Arc::clone(&connections),
            members: FairLimit::new(CONNECTIONS_MAX),
            tunnels: Arc::clone(&tunnels),
            handshakes: Arc::new(Semaphore::new(HANDSHAKES_MAX)),
            acceptor: Arc::default(),
            closing: is_closing,
            writers: Arc::clone(&writers),
        });
        tokio::spawn(service.run(endpoint.clone(), socket_listener));
        Ok(Self {
            endpoint,
            closing,
            writers,
            stats,
            connections,
            tunnels,
            trust: credentials.trust().clone(),
        })
    }

    /// The address, with the actual port.
    ///
    /// # Errors
    /// If the operating system does not report it.
    pub fn local_addr(&self) -> std::io::Result<SocketAddr> {
        self.endpoint.local_addr()
    }

    /// Counters of this listener.
    #[must_use]
    pub fn stats(&self) -> &Arc<TransportStats> {
        &self.stats
    }

    /// The limit on the connections of peers.
    #[must_use]
    pub const fn connections(&self) -> &Arc<FairLimit> {
        &self.connections
    }

    /// Counts the open tunnels, through which peers reach other nodes.
    #[must_use]
    pub const fn tunnels(&self) -> &Arc<FairLimit> {
        &self.tunnels
    }

    /// Uses other credentials for handshakes from now on.
    pub fn replace_credentials(&self, credentials: &Credentials) {
        self.handle().replace_credentials(credentials);
    }

    pub(crate) fn handle(&self) -> ListenerHandle {
        ListenerHandle {
            endpoint: self.endpoint.clone(),
            closing: self.closing.subscribe(),
            trust: self.trust.clone(),
        }
    }

    /// Accepts no more connections and requests, waits for running requests and their replies, at
    /// most [`DRAIN_WAIT`], and closes all connections.
    pub async fn shutdown(self) {
        self.closing.send_replace(true);
        self.endpoint.set_server_config(None);
        let all = u32::try_from(WRITERS_MAX).unwrap_or(u32::MAX);
        let drained = timeout(DRAIN_WAIT, self.writers.acquire_many(all)).await;
        if drained.is_err() {
            tracing::warn!(wait = ?DRAIN_WAIT, "stopped with requests still running");
        }
        close(&self.endpoint).await;
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.endpoint.close(CloseCode::Done.code(), b"stopping");
    }
}

fn server_config(credentials: &Credentials) -> quinn::ServerConfig {
    let mut config = quinn::ServerConfig::with_crypto(credentials.server());
    config.transport_config(transport_config(None));
    config
}

impl<H: Handler> Service<H> {
    /// Accepts connections and UNIX sockets until the endpoint is closed.
    async fn run(
        self: Arc<Self>,
        endpoint: quinn::Endpoint,
        socket_listener: Option<UnixListener>,
    ) {
        let acceptor = Arc::clone(&self.acceptor);
        let unix_sockets = async {
            match socket_listener {
                Some(socket_listener) => acceptor.run(socket_listener).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = self.accept(endpoint) => {}
            () = unix_sockets => {}
        }
    }

    async fn accept(self: Arc<Self>, endpoint: quinn::Endpoint) {
        while let Some(incoming) = endpoint.accept().await {
            let under_way = HANDSHAKES_MAX - self.handshakes.available_permits();
            if under_way >= HANDSHAKES_UNPROVEN_MAX && !incoming.remote_address_validated() {
                // Fails only if the address is already proved.
                drop(incoming.retry());
                continue;
            }
            let Ok(handshake) = Arc::clone(&self.handshakes).try_acquire_owned() else {
                self.refusals.warn("a connection", "too many handshakes");
                count(&self.stats.handshakes_refused);
                incoming.refuse();
                continue;
            };
            tokio::spawn(Arc::clone(&self).serve(incoming, handshake));
        }
    }

    async fn serve(self: Arc<Self>, incoming: Incoming, handshake: OwnedSemaphorePermit) {
        let address = incoming.remote_address();
        let connection = match timeout(HANDSHAKE_WAIT, async { incoming.await }).await {
            Ok(Ok(connection)) => connection,
            Ok(Err(error)) => return self.refuse_handshake(address, &error.to_string()),
            Err(_) => return self.refuse_handshake(address, "the handshake took too long"),
        };
        let certificate = match self.identify(&connection) {
            Ok(certificate) => certificate,
            Err(reason) => {
                count(&self.stats.identities_refused);
                self.refusals.warn(&address.ip().to_string(), &reason);
                connection.close(CloseCode::NotAdmitted.code(), reason.as_bytes());
                return;
            }
        };
        let (peer, is_announcer) =
            (Arc::clone(&certificate.identity), certificate.is_announcer(&self.trust));
        if !is_announcer
            && let Err(reason) = exchange::check(&self.trust, &connection, &certificate)
        {
            return self.note_revoked(&peer, &reason);
        }
        drop(handshake);
        let share = certificate.member(&self.trust).map(|it| self.members.acquire(&it, 1));
        let Some(_place) =
            self.connections.acquire(&peer, 1).filter(|_| !matches!(share, Some(None)))
        else {
            let reason = "too many connections";
            self.refusals.warn(&peer.to_string(), reason);
            connection.close(CloseCode::NotAdmitted.code(), reason.as_bytes());
            return;
        };
        if is_announcer {
            let served = exchange::serve_announcer(&self.trust, &connection).await;
            return served.unwrap_or_else(|reason| self.refusals.warn(&peer.to_string(), &reason));
        }
        count(&self.stats.connections_accepted);
        count(&self.stats.connections_open);
        ServerConnection::new(Arc::clone(&self), connection, certificate).run().await;
        self.stats.connections_open.fetch_sub(1, std::sync::atomic::Ordering::Relaxed);
    }

    pub(crate) fn note_revoked(&self, peer: &Identity, reason: &str) {
        self.handler.refused_as_revoked();
        self.refusals.warn(&peer.to_string(), reason);
    }

    fn refuse_handshake(&self, address: SocketAddr, reason: &str) {
        count(&self.stats.handshakes_refused);
        self.refusals.warn(&address.ip().to_string(), reason);
    }

    fn identify(&self, connection: &Connection) -> Result<Peer, String> {
        let peer = Peer::of(connection)?;
        self.handler.admit(&peer.identity)?;
        Ok(peer)
    }
}
