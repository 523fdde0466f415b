//! A link: a connection to one address that is restored whenever it breaks (`dialler`).
//!
//! If a request gets no reply, the error says whether it was sent. If it was, the peer may or may
//! not have executed it.

use std::collections::HashMap;
use std::convert::Infallible;
use std::future::pending;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use quinn::Connection;
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncWriteExt, BufReader};
use tokio::sync::{Semaphore, oneshot, watch};
use tokio::time::{sleep, timeout};

use crate::detour::Watcher;
use crate::dialler::Dialler;
use crate::endpoint::Endpoint;
use crate::frame::{Frame, FrameKind, too_long};
use crate::identity::{Expected, RoleKind};
use crate::limits::{
    CONNECT_WAIT, FRAME_BYTES_MAX, LINK_REQUESTS_MAX, SILENCE_LOOK_INTERVAL, SILENCE_WAIT,
    WRITE_BYTES_MAX,
};
use crate::outage::Outage;
use crate::protocol::Protocol;
use crate::queue::{FrameSender, NotQueued};
use crate::stats::{TransportStats, count, count_bytes};
use crate::stream::STREAM_OF_ONE_LARGE_MESSAGE;

/// Why a request has no reply.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum RequestError {
    /// Not sent.
    #[error("not connected to {0}")]
    NotConnected(SocketAddr),
    /// Not sent.
    #[error("too many requests to {0} are under way")]
    QueueFull(SocketAddr),
    /// The peer refused it, or it is longer than [`FRAME_BYTES_MAX`].
    #[error("refused: {0}")]
    Refused(String),
    /// Sent, and the connection broke before a reply. The peer may or may not have executed it.
    #[error("connection to {0} lost before a reply")]
    Lost(SocketAddr),
}

impl RequestError {
    /// Whether the peer may have seen the request.
    #[must_use]
    pub const fn was_sent(&self) -> bool {
        matches!(self, Self::Refused(_) | Self::Lost(_))
    }
}

/// Why a message was not sent.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum SendError {
    #[error("not connected to {0}")]
    NotConnected(SocketAddr),
    #[error("the queue to {0} is full")]
    QueueFull(SocketAddr),
}

/// A connection to one address that is restored when it breaks. Cheap to clone. Dropping the last
/// clone closes it.
#[derive(Debug, Clone)]
pub struct PeerLink {
    name: Option<Arc<str>>,
    address: watch::Sender<SocketAddr>,
    session: watch::Receiver<Option<Arc<Session>>>,
    ends: watch::Receiver<u64>,
    revoked: watch::Receiver<Option<String>>,
    stats: Arc<TransportStats>,
}

/// One connection of a link.
#[derive(Debug)]
pub(crate) struct Session {
    pub(crate) connection: Connection,
    /// Whether it uses UNIX sockets.
    pub(crate) is_on_this_machine: bool,
    pub(crate) is_silent: watch::Sender<bool>,
    pub(crate) requests: FrameSender,
    pub(crate) messages: FrameSender,
    /// `None` if urgent messages go with the others.
    pub(crate) urgent: Option<FrameSender>,
    pub(crate) large: Arc<Semaphore>,
    /// Requests without a reply; `None` once the connection is gone.
    pub(crate) pending: Mutex<Option<HashMap<u64, oneshot::Sender<Frame>>>>,
    pub(crate) next_number: AtomicU64,
}

impl PeerLink {
    /// Starts the tasks that keep the connection.
    pub(crate) fn dial(endpoint: &Endpoint, address: SocketAddr, expected: Expected) -> Self {
        let (sender, session) = watch::channel(None);
        let (ends_found, ends) = watch::channel(0);
        let (revoked_found, revoked) = watch::channel(None);
        let (wanted, addresses) = watch::channel(address);
        let name = expected.name.as_deref().map(Arc::from);
        let (way_found, way) = watch::channel(None);
        if let (RoleKind::Node, Some(node)) = (expected.role, &expected.name) {
            let watcher = Watcher::new(endpoint.clone(), node.clone(), way_found);
            tokio::spawn(watcher.run(sender.clone(), addresses.clone()));
        }
        let stats = Arc::clone(&endpoint.stats);
        let (endpoint, outage) = (endpoint.clone(), Outage::default());
        let dialler =
            Dialler { endpoint, address, expected, outage, way, ends_found, revoked_found };
        tokio::spawn(dialler.run(sender, addresses));
        Self { name, address: wanted, session, ends, revoked, stats }
    }

    /// The peer's name. If any name will do, its address.
    #[must_use]
    pub fn name(&self) -> String {
        self.name.as_deref().map_or_else(|| self.address().to_string(), str::to_owned)
    }

    /// The peer's address.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        *self.address.borrow()
    }

    /// An open connection stays. Port 0 stands for an address that is not known, and changes nothing.
    pub fn set_address(&self, address: SocketAddr) {
        if address.port() != 0 && address != self.address() {
            self.address.send_replace(address);
        }
    }

    #[must_use]
    pub fn is_connected(&self) -> bool {
        self.session.borrow().is_some()
    }

    /// Whether the peer is connected, but has sent nothing for [`SILENCE_WAIT`]. A peer that is only
    /// slow still acknowledges keep-alives. Of a node, only a relay learns that.
    #[must_use]
    pub fn is_silent(&self) -> bool {
        self.session.borrow().as_ref().is_some_and(|it| *it.is_silent.borrow())
    }

    /// Returns once this peer is [silent](Self::is_silent) while another one could take over.
    pub async fn until_replaceable(&self, hears_another: impl Fn() -> bool) {
        self.falls_silent().await;
        while !(self.is_silent() && hears_another()) {
            sleep(SILENCE_LOOK_INTERVAL).await;
        }
    }

    async fn falls_silent(&self) {
        let mut sessions = self.session.clone();
        loop {
            let silence = sessions.borrow_and_update().as_ref().map(|it| it.is_silent.subscribe());
            let is_silent = async { silence?.wait_for(|it| *it).await.ok().map(drop) };
            tokio::select! {
                Some(()) = is_silent => return,
                Ok(()) = sessions.changed() => {}
                else => pending().await,
            }
        }
    }

    /// Whether the peer is connected and not [silent](Self::is_silent).
    #[must_use]
    pub fn is_heard(&self) -> bool {
        self.session.borrow().as_ref().is_some_and(|it| !*it.is_silent.borrow())
    }

    /// Whether the peer's program is of the first release, which knows no later requests. Waits
    /// for a connection at most [`CONNECT_WAIT`].
    ///
    /// # Errors
    /// [`RequestError::NotConnected`].
    pub async fn is_of_first_release(&self) -> Result<bool, RequestError> {
        Ok(!crate::trust::exchange::is_supported(&self.connected().await?.connection))
    }

    /// Whether the peer's program is newer than release 0.3. Only an endpoint
    /// [with typed errors](Endpoint::with_typed_errors) learns that.
    ///
    /// # Errors
    /// [`RequestError::NotConnected`] after [`CONNECT_WAIT`].
    pub async fn takes_shared_polls(&self) -> Result<bool, RequestError> {
        Ok(Protocol::of(&self.connected().await?.connection) >= Protocol::SharedPolls)
    }

    /// QUIC's estimate, or zero by UNIX sockets. `None` without a connection.
    #[must_use]
    pub fn round_trip(&self) -> Option<Duration> {
        let session = self.session.borrow().clone()?;
        Some(if session.is_on_this_machine { Duration::ZERO } else { session.connection.rtt() })
    }

    /// The round trip within which `count` of these peers answer. Zero if fewer are connected.
    pub fn round_trip_of<'a>(count: usize, links: impl Iterator<Item = &'a Self>) -> Duration {
        let mut all: Vec<_> = links.filter_map(Self::round_trip).collect();
        all.sort_unstable();
        all.get(..count).and_then(<[_]>::last).copied().unwrap_or_default()
    }

    /// Whether the peer is connected, and its program is newer than release 0.2. Only an endpoint
    /// [with typed errors](Endpoint::with_typed_errors) learns that.
    #[must_use]
    pub fn is_after_second_release(&self) -> bool {
        let session = self.session.borrow();
        session.as_ref().is_some_and(|it| Protocol::of(&it.connection) >= Protocol::TypedErrors)
    }

    /// Whether the peer is connected, and its program is new enough to be asked for the ledger's topology.
    #[must_use]
    pub fn knows_topology(&self) -> bool {
        let session = self.session.borrow();
        session.as_ref().is_some_and(|it| Protocol::of(&it.connection) >= Protocol::Trust)
    }

    /// The reason, if the last attempt to connect failed because this end's or the peer's
    /// certificate is revoked.
    #[must_use]
    pub fn revoked(&self) -> Option<String> {
        self.revoked.borrow().clone()
    }

    /// Counts how often the process at the address was found to have ended, or not to run. It may
    /// have been restarted since. A peer that is only silent or unreachable is not counted. The
    /// channel closes with the link.
    #[must_use]
    pub fn ends(&self) -> watch::Receiver<u64> {
        self.ends.clone()
    }

    /// It grows at least once in each [`KEEP_ALIVE_INTERVAL`](crate::limits::KEEP_ALIVE_INTERVAL) while the peer lives.
    pub(crate) fn received_datagrams(&self) -> Option<u64> {
        self.session.borrow().as_ref().map(|it| it.connection.stats().udp_rx.datagrams)
    }

    /// Whether there is a connection within [`CONNECT_WAIT`].
    pub(crate) async fn wait_until_connected(&self) -> bool {
        self.connected().await.is_ok()
    }

    /// Sends a request and waits for its reply. It waits for a connection at most [`CONNECT_WAIT`].
    /// The caller sets the deadline for the reply: dropping the future cancels the request.
    ///
    /// # Errors
    /// [`RequestError`]. [`RequestError::was_sent`] tells whether the peer may have seen the
    /// request.
    pub async fn request(&self, payload: impl Into<Bytes>) -> Result<Bytes, RequestError> {
        let payload = payload.into();
        if payload.len() > FRAME_BYTES_MAX {
            return Err(RequestError::Refused(too_long("request", payload.len())));
        }
        let session = self.connected().await?;
        let number = session.next_number.fetch_add(1, Ordering::Relaxed);
        let (sender, reply) = oneshot::channel();
        match session.add_pending(number, sender) {
            Some(true) => {}
            Some(false) => {
                count(&self.stats.queue_full);
                return Err(RequestError::QueueFull(self.address()));
            }
            None => return Err(RequestError::NotConnected(self.address())),
        }
        let mut guard = PendingGuard { session: &session, number, answered: false };
        let frame = Frame { kind: FrameKind::Request, number, payload };
        match session.requests.try_send(frame) {
            Ok(()) => {}
            Err(NotQueued::Full) => {
                count(&self.stats.queue_full);
                return Err(RequestError::QueueFull(self.address()));
            }
            Err(NotQueued::Closed) => return Err(RequestError::NotConnected(self.address())),
        }
        let reply = reply.await;
        guard.answered = reply.is_ok();
        match reply {
            Ok(frame) if frame.kind == FrameKind::Reply => Ok(frame.payload),
            Ok(frame) => {
                Err(RequestError::Refused(String::from_utf8_lossy(&frame.payload).into_owned()))
            }
            Err(_) => Err(RequestError::Lost(self.address())),
        }
    }

    /// Appends a one-way message to the queue. Never waits.
    ///
    /// # Errors
    /// [`SendError`]. The message is not sent.
    pub fn send(&self, payload: impl Into<Bytes>) -> Result<(), SendError> {
        self.send_prefixed(Vec::new(), payload.into())
    }

    /// The same for a message in two parts: a few bytes, and a `rest` that links can share.
    ///
    /// # Errors
    /// [`SendError`]. The message is not sent.
    pub fn send_prefixed(&self, prefix: Vec<u8>, rest: Bytes) -> Result<(), SendError> {
        self.queue_message(prefix, rest, |session| &session.messages)
    }

    /// The same for a small message to a node. It may overtake those of [`PeerLink::send`].
    ///
    /// # Errors
    /// [`SendError`]. The message is not sent.
    pub fn send_urgent(&self, payload: impl Into<Bytes>) -> Result<(), SendError> {
        self.queue_message(Vec::new(), payload.into(), |it| {
            it.urgent.as_ref().unwrap_or(&it.messages)
        })
    }

    fn queue_message(
        &self,
        prefix: Vec<u8>,
        payload: Bytes,
        queue: fn(&Session) -> &FrameSender,
    ) -> Result<(), SendError> {
        let session = self.session.borrow().clone();
        let session = session.ok_or(SendError::NotConnected(self.address()))?;
        let frame = Frame { kind: FrameKind::Message, number: 0, payload };
        queue(&session).try_send_prefixed((prefix, frame)).map_err(|error| match error {
            NotQueued::Full => {
                count(&self.stats.queue_full);
                SendError::QueueFull(self.address())
            }
            NotQueued::Closed => SendError::NotConnected(self.address()),
        })
    }

    /// Sends a large message on its own stream and waits until the peer has received it. At most
    /// [`LARGE_MESSAGES_IN_FLIGHT_MAX`] are sent at the same time.
    ///
    /// [`LARGE_MESSAGES_IN_FLIGHT_MAX`]: crate::limits::LARGE_MESSAGES_IN_FLIGHT_MAX
    ///
    /// # Errors
    /// [`SendError::NotConnected`] if there is no connection or it breaks.
    pub async fn send_large(&self, payload: Bytes) -> Result<(), SendError> {
        let lost = || SendError::NotConnected(self.address());
        let session = self.session.borrow().clone().ok_or_else(lost)?;
        let _permit = session.large.acquire().await.map_err(|_| lost())?;
        let mut stream = session.connection.open_uni().await.map_err(|_| lost())?;
        stream.write_u8(STREAM_OF_ONE_LARGE_MESSAGE).await.map_err(|_| lost())?;
        count_bytes(&self.stats.bytes_sent, payload.len());
        stream.write_chunk(payload).await.map_err(|_| lost())?;
        stream.finish().map_err(|_| lost())?;
        stream.stopped().await.map_err(|_| lost())?;
        Ok(())
    }

    async fn connected(&self) -> Result<Arc<Session>, RequestError> {
        // Fast path: a connected link needs no timer and no subscription.
        let session = self.session.borrow().clone();
        match session {
            Some(session) => Ok(session),
            None => Box::pin(self.wait_for_connection()).await,
        }
    }

    async fn wait_for_connection(&self) -> Result<Arc<Session>, RequestError> {
        let mut session = self.session.clone();
        let found = timeout(CONNECT_WAIT, session.wait_for(Option::is_some)).await;
        match found {
            Ok(Ok(session)) => session.clone().ok_or(RequestError::NotConnected(self.address())),
            Ok(Err(_)) | Err(_) => Err(RequestError::NotConnected(self.address())),
        }
    }
}

/// Removes a request from [`Session::pending`] when its future is dropped.
struct PendingGuard<'a> {
    session: &'a Session,
    number: u64,
    /// The reply has already removed it.
    answered: bool,
}

impl Drop for PendingGuard<'_> {
    fn drop(&mut self) {
        if self.answered {
            return;
        }
        if let Some(pending) = self.session.lock().as_mut() {
            pending.remove(&self.number);
        }
    }
}

impl Session {
    pub(crate) fn lock(
        &self,
    ) -> std::sync::MutexGuard<'_, Option<HashMap<u64, oneshot::Sender<Frame>>>> {
        self.pending.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a request to the pending ones. `Some(false)` if there are too many, `None` if the
    /// connection is gone.
    fn add_pending(&self, number: u64, sender: oneshot::Sender<Frame>) -> Option<bool> {
        let mut pending = self.lock();
        let pending = pending.as_mut()?;
        let has_room = pending.len() < LINK_REQUESTS_MAX;
        if has_room {
            pending.insert(number, sender);
        }
        Some(has_room)
    }

    /// Keeps `is_silent` up to date. It counts its checks instead of the elapsed time, so that a
    /// process that was frozen itself does not blame its peers.
    pub(crate) async fn watch_silence(&self, peer: &str) -> Infallible {
        let (mut before, mut quiet) = (self.connection.stats().udp_rx.datagrams, Duration::ZERO);
        loop {
            sleep(SILENCE_LOOK_INTERVAL).await;
            let received = self.connection.stats().udp_rx.datagrams;
            quiet = if received == before { quiet + SILENCE_LOOK_INTERVAL } else { Duration::ZERO };
            before = received;
            let is_silent = quiet >= SILENCE_WAIT.max(self.connection.rtt() * 3);
            let changes = |known: &mut bool| std::mem::replace(known, is_silent) != is_silent;
            match (self.is_silent.send_if_modified(changes), is_silent) {
                (true, true) => tracing::warn!("{peer} is silent"),
                (true, false) => tracing::info!("{peer} answers again"),
                _ => {}
            }
        }
    }

    /// Passes each reply to its request until the stream ends.
    pub(crate) async fn read_replies(
        &self,
        receive: impl AsyncRead + Unpin,
        stats: &TransportStats,
    ) {
        let mut receive = BufReader::with_capacity(WRITE_BYTES_MAX, receive);
        while let Ok(frame) = Frame::read(&mut receive).await {
            count_bytes(&stats.bytes_received, frame.payload.len());
            let waiting = self.lock().as_mut().and_then(|pending| pending.remove(&frame.number));
            if let Some(waiting) = waiting {
                // The caller may have just cancelled the request.
                drop(waiting.send(frame));
            }
        }
    }
}
