//! The local end of a process's links: one socket, its credentials, and whom it trusts.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use tokio::time::timeout;

use crate::authority::SERVER_NAME;
use crate::credentials::Credentials;
use crate::detour::{DetourSocket, LinkTable};
use crate::expiry;
use crate::identity::{Expected, RoleKind};
use crate::limits::ACKNOWLEDGE_WAIT;
use crate::link::PeerLink;
use crate::refusals::RefusalLog;
use crate::socket::{BindError, bind, close, take_large_datagrams, transport_config};
use crate::stats::TransportStats;
use crate::trust::Trust;

/// The local endpoint of all links. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Endpoint {
    pub(crate) endpoint: quinn::Endpoint,
    pub(crate) credentials: Arc<RwLock<Credentials>>,
    pub(crate) stats: Arc<TransportStats>,
    pub(crate) refusals: Arc<RefusalLog>,
    pub(crate) trust: Trust,
    pub(crate) socket: Arc<DetourSocket>,
    pub(crate) links: Arc<LinkTable>,
    takes_typed_errors: bool,
}

impl Endpoint {
    /// An endpoint on any free port. It needs a tokio runtime.
    ///
    /// # Errors
    /// [`BindError`], one sentence.
    pub fn client(credentials: &Credentials) -> Result<Self, BindError> {
        let address = SocketAddr::from(([0, 0, 0, 0], 0));
        let other = |error: std::io::Error| BindError::Other { address, reason: error.to_string() };
        let socket = DetourSocket::new(bind(address)?).map_err(other)?;
        let endpoint = quinn::Endpoint::new_with_abstract_socket(
            take_large_datagrams(quinn::EndpointConfig::default()),
            None,
            Arc::<DetourSocket>::clone(&socket),
            Arc::new(quinn::TokioRuntime),
        )
        .map_err(other)?;
        let trust = credentials.trust().clone();
        let credentials = Arc::new(RwLock::new(credentials.clone()));
        tokio::spawn(expiry::watch(Arc::downgrade(&credentials)));
        Ok(Self {
            endpoint,
            credentials,
            stats: Arc::default(),
            refusals: Arc::default(),
            trust,
            socket,
            links: Arc::default(),
            takes_typed_errors: false,
        })
    }

    /// Links that are made from now on tell their peers that this program decodes typed errors.
    /// Other links get replies as released programs do: see
    /// [`Handler::reword_for_released`](crate::Handler::reword_for_released).
    #[must_use]
    pub fn with_typed_errors(self) -> Self {
        Self { takes_typed_errors: true, ..self }
    }

    /// A link to `address`. It connects in the background, and again whenever the connection
    /// breaks. A peer that is not as `expected` is refused. If the direct way to a named node is broken,
    /// the link goes through another node to which this endpoint has a link.
    #[must_use]
    pub fn connect(&self, address: SocketAddr, expected: Expected) -> PeerLink {
        PeerLink::dial(self, address, expected)
    }

    pub(crate) fn role(&self) -> RoleKind {
        self.credentials.read().unwrap_or_else(PoisonError::into_inner).identity().role.kind()
    }

    /// Uses other credentials for handshakes from now on.
    pub fn replace_credentials(&self, credentials: &Credentials) {
        let mut current = self.credentials.write().unwrap_or_else(PoisonError::into_inner);
        *current = credentials.clone();
        self.trust.configure(Arc::clone(&credentials.cas));
    }

    /// [`Credentials::issuers`] of the certificate in use.
    #[must_use]
    pub fn issuers(&self) -> Vec<tributary_types::Hash> {
        self.credentials().issuers().to_vec()
    }

    #[doc(hidden)]
    #[must_use]
    pub const fn revocations(&self) -> &Trust {
        &self.trust
    }

    /// Whom this endpoint accepts.
    #[must_use]
    pub const fn trust(&self) -> &Trust {
        &self.trust
    }

    pub(crate) fn start_handshake(
        &self,
        address: SocketAddr,
        keep_alive: Option<Duration>,
    ) -> Result<quinn::Connecting, quinn::ConnectError> {
        let mut config = quinn::ClientConfig::new(match self.takes_typed_errors {
            true => self.credentials().typed_client(),
            false => self.credentials().client(),
        });
        config.transport_config(transport_config(keep_alive));
        self.endpoint.connect_with(config, address, SERVER_NAME)
    }

    /// The credentials for new connections.
    pub(crate) fn credentials(&self) -> Credentials {
        self.credentials.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// When the first of the certificates in use ends, as Unix time.
    #[must_use]
    pub fn certificate_ends_ms(&self) -> u64 {
        self.credentials().ends_ms()
    }

    /// The nodes to which the direct way is broken, each with the node through which it is reached.
    #[must_use]
    pub fn detours(&self) -> BTreeMap<String, String> {
        self.links.detours()
    }

    /// The address of a connected node on another machine, if it has answered there directly. A host
    /// name proves nothing: its owner can point it anywhere.
    #[must_use]
    pub fn proved_address(&self, node: &str) -> Option<SocketAddr> {
        self.links.proved_address(node)
    }

    /// Counters of all links.
    #[must_use]
    pub fn stats(&self) -> &Arc<TransportStats> {
        &self.stats
    }

    /// Waits until dropped links have sent their queues, at most [`ACKNOWLEDGE_WAIT`], then closes
    /// as [`Endpoint::close`].
    pub async fn finish(&self) {
        drop(timeout(ACKNOWLEDGE_WAIT, self.endpoint.wait_idle()).await);
        self.close().await;
    }

    /// Closes all connections, and waits briefly until the peers know: otherwise they would have to
    /// wait for a timeout. Links do not connect again.
    pub async fn close(&self) {
        close(&self.endpoint).await;
    }
}
