//! Layer 4: mutually authenticated connections between the processes of a cluster, over QUIC and
//! TLS 1.3. No other crate uses quinn or rustls.
//!
//! It carries bytes and does not know what they mean. A server listens with a [`Handler`]. A client
//! holds a [`PeerLink`], which restores its connection by itself. Both sides show a certificate of
//! a trusted CA, which contains their role and name ([`Identity`]).
//!
//! ```text
//!  PeerLink::request ──▶ Handler::request        many at once, replies in any order
//!  PeerLink::send ─────▶ Handler::message        one way, in order
//!  PeerLink::send_urgent ▶ Handler::message      one way, ahead of all else
//!  PeerLink::send_large ▶ Handler::large_message  one way, a stream of its own
//! ```
//!
//! ```no_run
//! # async fn example(credentials: tributary_transport::Credentials)
//! # -> Result<(), Box<dyn std::error::Error>> {
//! use tributary_transport::{Endpoint, Expected, RoleKind};
//!
//! let endpoint = Endpoint::client(&credentials)?;
//! let node = endpoint.connect("127.0.0.1:7001".parse()?, Expected::any(RoleKind::Node));
//! let reply = node.request("question".as_bytes()).await?;
//! # Ok(())
//! # }
//! ```
//!
//! All limits are in [`limits`]. Certificates are replaced on disk ([`Renewal`]), and connections
//! spread the news of revoked ones, and a charter's list of CAs ([`trust`]).
//! A failed request is not retried, because only
//! the caller knows whether that is safe ([`Backoff`] says when).

// Apple's sockets lack `MSG_NOSIGNAL`.
#[cfg(target_vendor = "apple")]
compile_error!("Tributary needs Linux. Use a Linux container, a virtual machine or WSL 2.");

pub mod authority;
mod backoff;
mod closed_port;
mod congestion;
mod credentials;
mod detour;
mod dialler;
mod endpoint;
mod expiry;
mod fair_limit;
mod frame;
#[cfg(test)]
mod hostile;
mod identity;
pub mod limits;
mod link;
mod listener;
pub mod messages;
mod node_links;
mod outage;
mod outgoing;
mod pem;
mod protocol;
mod queue;
mod refusals;
mod renewal;
mod reset;
mod server_connection;
mod socket;
mod stats;
mod stream;
pub mod topology;
pub mod trust;
mod unix_sockets;
mod validity;
mod verifier;
mod when_woken;
pub mod witnesses;

/// What the fuzz targets use. It may change at any time.
#[doc(hidden)]
pub mod fuzzing {
    pub use crate::frame::{Frame, FrameError, FrameKind};
}

pub use backoff::Backoff;
pub use credentials::{Credentials, CredentialsError, crypto_provider};
pub use endpoint::Endpoint;
pub use fair_limit::{FairLimit, FairPermit};
pub use identity::{Expected, Identity, IdentityError, Role, RoleKind};
pub use link::{PeerLink, RequestError, SendError};
pub use listener::{Handler, Listener};
pub use node_links::NodeLinks;
pub use outage::Outage;
pub use refusals::RefusalLog;
pub use renewal::Renewal;
pub use socket::BindError;
pub use stats::TransportStats;
#[doc(hidden)]
pub use trust::Trust as Revocations;
pub use trust::{KeyId, NotConfirmed, Revocation, RevocationFile, RevocationFileError, Trust};
pub use unix_sockets::UnixSockets;
pub use validity::NotValidNow;
/// The old name of [`NotValidNow`].
#[deprecated(note = "renamed: use `NotValidNow`")]
pub use validity::NotValidNow as Outside;
pub use when_woken::when_woken;
