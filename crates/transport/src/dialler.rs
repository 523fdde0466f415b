//! Keeps a link connected: connects, serves the connection while it lasts, and connects again. The
//! wait between attempts grows while they fail.

use std::collections::HashMap;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quinn::{Connection, ConnectionError};
use rand::RngExt as _;
use tokio::io::{AsyncRead, AsyncWriteExt as _};
use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, timeout};

use crate::closed_port::Probe;
use crate::endpoint::Endpoint;
use crate::identity::{Expected, Identity, Role, RoleKind};
use crate::limits::{
    ACKNOWLEDGE_WAIT, HANDSHAKE_WAIT, LARGE_MESSAGES_IN_FLIGHT_MAX, LINK_BYTES_MAX,
    LINK_MESSAGES_MAX, LINK_REQUESTS_MAX, RECONNECT_DELAY_MAX, RECONNECT_DELAY_MIN,
    ROUTER_KEEP_ALIVE_INTERVAL,
};
use crate::link::Session;
use crate::outage::Outage;
use crate::outgoing::Outgoing;
use crate::queue::frame_queue;
use crate::stats::count;
use crate::stream::{CloseCode, STREAM_OF_MESSAGES, write_frames};
use crate::trust::{Peer, exchange};
use crate::unix_sockets::{self, SocketPair};
use crate::when_woken;

/// quinn sends the stream with the higher number first. Other streams have 0.
const URGENT_PRIORITY: i32 = 1;

pub(crate) struct Dialler {
    pub(crate) endpoint: Endpoint,
    pub(crate) address: SocketAddr,
    pub(crate) expected: Expected,
    pub(crate) outage: Outage,
    /// The node through which the link goes, if it takes a detour.
    pub(crate) way: watch::Receiver<Option<String>>,
    /// See [`PeerLink::ends`](crate::PeerLink::ends).
    pub(crate) ends_found: watch::Sender<u64>,
    /// See [`PeerLink::revoked`](crate::PeerLink::revoked).
    pub(crate) revoked_found: watch::Sender<Option<String>>,
}

/// Why there is no connection.
enum NoConnection {
    NoListener,
    /// The certificate of either end.
    Revoked(String),
    Other(String),
}

impl From<String> for NoConnection {
    fn from(reason: String) -> Self {
        Self::Other(reason)
    }
}

impl Dialler {
    /// Runs until the last [`PeerLink`](crate::PeerLink) is dropped.
    pub(crate) async fn run(
        mut self,
        sessions: watch::Sender<Option<Arc<Session>>>,
        mut addresses: watch::Receiver<SocketAddr>,
    ) {
        let mut delay = RECONNECT_DELAY_MIN;
        loop {
            // The wait fails once the last link is dropped.
            let known = addresses.wait_for(|address| address.port() != 0).await.map(|it| *it);
            let Ok(address) = known else { return };
            self.address = address;
            let probe = self.probe();
            let mut way = self.way.clone();
            let is_direct = way.borrow_and_update().is_none();
            let attempt = tokio::select! {
                attempt = self.dial(probe.as_ref().filter(|_| is_direct)) => attempt,
                // A handshake cannot change its way.
                Ok(()) = way.changed() => continue,
                Ok(()) = addresses.changed() => continue,
                () = sessions.closed() => return,
            };
            let is_closed = matches!(attempt, Err(NoConnection::NoListener));
            self.revoked_found.send_replace(match &attempt {
                Err(NoConnection::Revoked(reason)) => Some(reason.clone()),
                _ => None,
            });
            match attempt {
                Ok((connection, peer)) => {
                    let begin = Instant::now();
                    let moved = self.close_if_moved(connection.clone(), addresses.clone());
                    let watched = async { tokio::join!(self.report_return(&peer, begin), moved).0 };
                    let served = tokio::select! {
                        served = self.serve(connection, &peer, probe.as_ref(), &sessions) => served,
                        never = when_woken(watched) => match never {},
                    };
                    if served.is_none() {
                        return;
                    }
                    // Without a growing wait, a peer that closes at once would be dialled without
                    // pause.
                    let lasted = begin.elapsed() >= RECONNECT_DELAY_MAX;
                    delay = if lasted { RECONNECT_DELAY_MIN } else { doubled(delay) };
                }
                Err(NoConnection::NoListener) => self.report_peer_end(),
                Err(NoConnection::Other(reason) | NoConnection::Revoked(reason)) => {
                    self.report_outage(&reason);
                    delay = doubled(delay);
                }
            }
            let wait = if is_closed { RECONNECT_DELAY_MAX } else { jittered(delay) };
            tokio::select! {
                () = tokio::time::sleep(wait) => {}
                () = port_opens(probe.as_ref()), if is_closed => {}
                Ok(()) = way.changed() => {}
                () = sessions.closed() => return,
            }
        }
    }

    /// Connects and returns the connection with the peer's identity.
    async fn dial(&self, probe: Option<&Probe>) -> Result<(Connection, Identity), NoConnection> {
        // First check for a closed port: QUIC repeats a lost first datagram only after a second.
        if probe.is_some_and(Probe::is_refused) {
            return Err(NoConnection::NoListener);
        }
        let keep_alive = self.watches_silence().then_some(ROUTER_KEEP_ALIVE_INTERVAL);
        let connecting = match self.endpoint.start_handshake(self.address, keep_alive) {
            Ok(connecting) => connecting,
            // This process is stopping: there is nothing to try and nothing to log.
            Err(quinn::ConnectError::EndpointStopping) => return std::future::pending().await,
            Err(error) => return Err(error.to_string().into()),
        };
        let connected =
            async { self.admit(connecting.await.map_err(|error| error.to_string())?).await };
        tokio::select! {
            connected = timeout(HANDSHAKE_WAIT, connected) => {
                connected.map_err(|_| "the handshake timed out".to_owned())?
            }
            () = port_closes(probe, || 0) => Err(NoConnection::NoListener),
        }
    }

    /// Checks the peer and reads its trust list and revocations. So a process knows them before any reply.
    async fn admit(&self, connection: Connection) -> Result<(Connection, Identity), NoConnection> {
        let peer = Peer::of(&connection)?;
        let found = Identity::clone(&peer.identity);
        if !self.expected.admits(&found) {
            count(&self.endpoint.stats.identities_refused);
            let reason = format!("expected a {}, found {found}", self.expected.role);
            connection.close(CloseCode::NotAdmitted.code(), reason.as_bytes());
            return Err(reason.into());
        }
        let trust = &self.endpoint.trust;
        // A front-end stores no list, so a removed CA could show it an old one. A router stores the list.
        let is_front_end = self.expected.role == RoleKind::Router && self.takes_lists();
        if is_front_end && !peer.is_of_configured_ca(trust) {
            let reason = format!("the front-end's ca.pem lacks the CA of {found}");
            connection.close(CloseCode::NotAdmitted.code(), reason.as_bytes());
            return Err(reason.into());
        }
        let later = exchange::receive_first(trust, &connection, self.takes_lists()).await;
        let known = peer.check_listener(trust);
        if let Some(ConnectionError::ApplicationClosed(close)) = connection.close_reason()
            && close.error_code == CloseCode::Revoked.code()
        {
            let reason = String::from_utf8_lossy(&close.reason);
            // A refused process gets no trust list, so it may not know the listener's CA.
            return Err(NoConnection::Revoked(match known {
                Ok(()) => reason.into_owned(),
                Err(_) => format!("a listener of an unknown CA says: {}", reason.escape_debug()),
            }));
        }
        let later = later?;
        known.inspect_err(|why| connection.close(CloseCode::NotAdmitted.code(), why.as_bytes()))?;
        exchange::check(trust, &connection, &peer).map_err(NoConnection::Revoked)?;
        self.exchange_revocations(connection.clone(), peer, later);
        Ok((connection, found))
    }

    /// A router takes none from another router, which may have kept one that a restore has lost.
    fn takes_lists(&self) -> bool {
        self.expected.role != RoleKind::Router || self.endpoint.role() != RoleKind::Router
    }

    /// Starts a task that ends with the connection.
    fn exchange_revocations(
        &self,
        connection: Connection,
        peer: Peer,
        incoming: Option<exchange::Incoming>,
    ) {
        let Endpoint { trust, refusals, .. } = self.endpoint.clone();
        let takes_lists = self.takes_lists();
        tokio::spawn(async move {
            let receiving = async {
                let Some(incoming) = incoming else { return Ok(()) };
                exchange::receive(&trust, incoming, takes_lists).await.inspect_err(|reason| {
                    connection.close(CloseCode::Malformed.code(), reason.as_bytes());
                })
            };
            let guarding = exchange::guard(&trust, &connection, &peer);
            if let Err(reason) = tokio::try_join!(receiving, guarding) {
                refusals.warn(&peer.identity.to_string(), &reason);
            }
        });
    }

    /// Serves one connection until it breaks. Returns `None` once the link is dropped.
    async fn serve(
        &self,
        connection: Connection,
        peer: &Identity,
        probe: Option<&Probe>,
        sessions: &watch::Sender<Option<Arc<Session>>>,
    ) -> Option<()> {
        let Some(streams) = self.open(&connection, peer).await else {
            connection.close(CloseCode::Done.code(), b"no streams");
            return Some(());
        };
        let (requests, request_queue) = frame_queue(LINK_REQUESTS_MAX, LINK_BYTES_MAX);
        let (messages, message_queue) = frame_queue(LINK_MESSAGES_MAX, LINK_BYTES_MAX);
        let (urgent, urgent_queue) = frame_queue(LINK_MESSAGES_MAX, LINK_BYTES_MAX);
        let session = Arc::new(Session {
            connection: connection.clone(),
            is_on_this_machine: streams.are_unix_sockets,
            is_silent: watch::Sender::new(false),
            requests,
            messages,
            urgent: streams.urgent.is_some().then_some(urgent),
            large: Arc::new(Semaphore::new(LARGE_MESSAGES_IN_FLIGHT_MAX as usize)),
            pending: Mutex::new(Some(HashMap::new())),
            next_number: AtomicU64::new(1),
        });
        let stats = &self.endpoint.stats;
        // If the receivers are gone, the link was dropped, and the loop below ends.
        sessions.send_replace(Some(Arc::clone(&session)));
        // With UNIX sockets no probes are needed: the system closes them when the peer's process
        // ends.
        let silence_probe = probe.filter(|_| !streams.are_unix_sockets);
        let mut messages_written = pin!(write_frames(message_queue, streams.messages, stats));
        let urgent_written = async {
            write_frames(urgent_queue, streams.urgent?, stats).await;
            Some(())
        };
        let end = tokio::select! {
            Some(()) = urgent_written => End::Broken,
            () = write_frames(request_queue, streams.requests, stats) => End::Broken,
            () = &mut messages_written => End::Broken,
            () = session.read_replies(streams.replies, stats) => End::Broken,
            end = when_woken(self.wait_for_end(&session, silence_probe, sessions)) => end,
        };
        let reason = connection.close_reason();
        let is_closed = || streams.are_unix_sockets && probe.is_some_and(Probe::is_refused);
        match end {
            End::PortClosed => self.report_peer_end(),
            // Streams end with their connection, so either end may be seen first.
            End::Broken if reason.is_none() && is_closed() => self.report_peer_end(),
            End::Broken | End::Unused => self.report_close(reason.as_ref()),
        }
        sessions.send_replace(None);
        session.lock().take();
        drop(session);
        let is_wanted = !matches!(end, End::Unused);
        if !is_wanted {
            // The link is dropped, so no message follows the last one: let that one arrive.
            drop(timeout(ACKNOWLEDGE_WAIT, messages_written).await);
        }
        connection.close(CloseCode::Done.code(), b"link closed");
        is_wanted.then_some(())
    }

    /// Waits for the ends that no stream shows, and meanwhile marks a silent peer.
    async fn wait_for_end(
        &self,
        session: &Session,
        probe: Option<&Probe>,
        sessions: &watch::Sender<Option<Arc<Session>>>,
    ) -> End {
        let described = self.described_peer();
        tokio::select! {
            _ = session.connection.closed() => End::Broken,
            () = self.peer_ends(probe, &session.connection) => End::PortClosed,
            () = sessions.closed() => End::Unused,
            never = session.watch_silence(&described), if self.watches_silence() => match never {},
        }
    }

    /// Elections and detours deal with a silent node. But a relay's long polls also go to followers.
    fn watches_silence(&self) -> bool {
        self.expected.role != RoleKind::Node || self.endpoint.role() == RoleKind::Relay
    }

    /// A detour would keep a connection to the peer's old address alive for ever. A direct one stays
    /// while it works, so that a mistyped address cuts nothing at once.
    async fn close_if_moved(
        &self,
        connection: Connection,
        mut addresses: watch::Receiver<SocketAddr>,
    ) -> Infallible {
        let mut way = self.way.clone();
        loop {
            let wanted = *addresses.borrow_and_update();
            let is_on_detour = way.borrow_and_update().is_some();
            if is_on_detour && wanted != self.address && wanted.port() != 0 {
                connection.close(CloseCode::Done.code(), b"another address");
            }
            tokio::select! {
                Ok(()) = addresses.changed() => {}
                Ok(()) = way.changed() => {}
                else => return std::future::pending().await,
            }
        }
    }

    /// During a detour, a refusal on the direct way may come from a firewall. A detour that only
    /// a third node vouches for does not count.
    async fn peer_ends(&self, probe: Option<&Probe>, connection: &Connection) {
        let began_on_detour = self.way.borrow().is_some();
        let node = self.expected.name.as_deref().unwrap_or_default();
        loop {
            port_closes(probe, || connection.stats().udp_rx.datagrams).await;
            let is_on_detour = began_on_detour && self.way.borrow().is_some();
            if !is_on_detour && !self.endpoint.links.has_detour(node) {
                return;
            }
        }
    }

    /// Opens the connection's persistent streams. Returns `None` if the connection breaks.
    async fn open(&self, connection: &Connection, peer: &Identity) -> Option<Streams> {
        if let Some(SocketPair { requests, replies, messages }) =
            unix_sockets::connect(connection, peer).await
        {
            count(&self.endpoint.stats.shortcuts_taken);
            return Some(Streams {
                requests: Outgoing::Unix(requests),
                replies: Box::new(replies),
                messages: Outgoing::Unix(messages),
                urgent: None,
                are_unix_sockets: true,
            });
        }
        let (requests, replies) = connection.open_bi().await.ok()?;
        let open_messages = |priority| async move {
            let mut stream = connection.open_uni().await.ok()?;
            stream.set_priority(priority).ok()?;
            stream.write_u8(STREAM_OF_MESSAGES).await.ok()?;
            Some(Outgoing::Quic(stream))
        };
        Some(Streams {
            requests: Outgoing::Quic(requests),
            replies: Box::new(replies),
            messages: open_messages(0).await?,
            // Listeners of all releases read a second stream of messages.
            urgent: match peer.role {
                Role::Node => Some(open_messages(URGENT_PRIORITY).await?),
                _ => None,
            },
            are_unix_sockets: false,
        })
    }

    /// `None` if the system refuses a socket. Then only a timeout shows that the peer has ended.
    fn probe(&self) -> Option<Probe> {
        let probe = Probe::new(self.address).inspect_err(|error| {
            let reason =
                format!("cannot probe its port, so its end shows by timeout only: {error}");
            self.endpoint.refusals.problem(&self.address.to_string(), &reason);
        });
        probe.ok()
    }

    fn report_close(&self, reason: Option<&ConnectionError>) {
        // A restarted process answers this way, because it does not know the connection.
        if matches!(reason, Some(ConnectionError::Reset)) {
            self.count_peer_end();
        }
        if let Some(reason) =
            reason.filter(|reason| !matches!(reason, ConnectionError::LocallyClosed))
        {
            self.report_outage(&reason.to_string());
        }
    }

    fn report_peer_end(&self) {
        self.count_peer_end();
        self.report_outage("no process listens on its port");
    }

    fn described_peer(&self) -> String {
        let role = || format!("the {}", self.expected.role);
        format!("{} at {}", self.expected.name.clone().unwrap_or_else(role), self.address)
    }

    fn report_outage(&self, reason: &str) {
        let Some(seconds) = self.outage.fails(reason, Instant::now().into_std()) else { return };
        let peer = self.described_peer();
        match seconds {
            0 => tracing::warn!("{peer} is out of reach: {reason}"),
            _ => tracing::warn!(
                "{peer} has been out of reach for {seconds} s: {reason}. Check that it runs, and \
                 that UDP passes"
            ),
        }
    }

    /// A peer that closes each connection at once is not back.
    async fn report_return(&self, peer: &Identity, connected: Instant) -> Infallible {
        tokio::time::sleep(RECONNECT_DELAY_MAX).await;
        if let Some(seconds) = self.outage.ends(connected.into_std()) {
            tracing::info!("{} is back after {seconds} s", peer.name);
        }
        std::future::pending().await
    }

    fn count_peer_end(&self) {
        self.ends_found.send_modify(|count| *count += 1);
    }
}

/// The persistent streams of a connection: UNIX sockets where possible, else QUIC streams.
struct Streams {
    requests: Outgoing,
    replies: Box<dyn AsyncRead + Send + Unpin>,
    messages: Outgoing,
    urgent: Option<Outgoing>,
    are_unix_sockets: bool,
}

/// How a connection ended.
enum End {
    /// It broke, or the peer closed it.
    Broken,
    /// The peer's process has ended.
    PortClosed,
    /// The last link was dropped.
    Unused,
}

async fn port_closes(probe: Option<&Probe>, received: impl Fn() -> u64) {
    match probe {
        Some(probe) => probe.port_closes(received).await,
        None => std::future::pending().await,
    }
}

async fn port_opens(probe: Option<&Probe>) {
    match probe {
        Some(probe) => probe.port_opens().await,
        None => std::future::pending().await,
    }
}

fn doubled(delay: Duration) -> Duration {
    (delay * 2).min(RECONNECT_DELAY_MAX)
}

/// Between half of `delay` and all of it, so that many links do not dial at the same moment.
fn jittered(delay: Duration) -> Duration {
    delay.mul_f64(rand::rng().random_range(0.5..1.0))
}
