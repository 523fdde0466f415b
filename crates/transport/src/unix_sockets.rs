//! UNIX sockets between processes of one machine. They replace the two persistent QUIC streams of a
//! connection, because they are faster.
//!
//! QUIC still connects and authenticates the processes, carries large messages, and detects a lost
//! connection. Two secrets tell which connection and which stream a socket belongs to. Both ends
//! derive them from the TLS session (RFC 8446, section 7.5). The client sends one of them, and the
//! listener answers with the other.
//!
//! ```text
//!  dialler                                       listener
//!     │ ◀──────────── QUIC, mutual TLS ────────────▶ │
//!     │ ── UNIX socket: the stream's question ─────▶ │  finds the connection and stream
//!     │ ◀─────────────────────────────── its answer ─│  proves that it is the listener
//!     │ ◀══════════════════ frames ════════════════▶ │
//! ```
//!
//! Both processes must run as the same user. Otherwise a local process of another user could pose
//! as the listener, relay the secrets to the real one on another machine, and read everything. If
//! anything fails, the QUIC streams are used.

mod accept;
mod connect;
mod halves;

use quinn::Connection;
use tokio::net::UnixStream;

pub(crate) use accept::{SocketAcceptor, open_socket_listener};
pub(crate) use connect::{SocketPair, connect};
pub(crate) use halves::SocketWriter;

use crate::identity::Identity;

/// Label of the exported secrets (RFC 8446, section 7.5).
const EXPORTER_LABEL: &[u8] = b"EXPORTER-tributary-shortcut";
/// Length of a secret in bytes.
const SECRET_BYTES: usize = 32;

/// The user id that the kernel reports if it cannot map the real one (user namespaces).
const OVERFLOW_USER: u32 = 65_534;

/// Whether a listener accepts UNIX sockets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnixSockets {
    /// From processes of the same user on the same machine.
    On,
    /// All peers use QUIC only.
    Off,
}

impl UnixSockets {
    /// Converts the setting `shortcuts`.
    #[must_use]
    pub const fn from_setting(is_offered: bool) -> Self {
        if is_offered { Self::On } else { Self::Off }
    }
}

/// The persistent streams of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum PersistentStream {
    /// Requests and their replies.
    Requests = 1,
    /// One-way messages.
    Messages = 2,
}

impl PersistentStream {
    const ALL: [Self; 2] = [Self::Requests, Self::Messages];
}

/// The secrets of one stream. Only the two ends of the connection know them.
struct Secrets {
    /// Sent by the client.
    question: [u8; SECRET_BYTES],
    /// Sent by the listener.
    answer: [u8; SECRET_BYTES],
}

impl Secrets {
    /// `None` if TLS exports no secrets.
    fn of(connection: &Connection, stream: PersistentStream) -> Option<Self> {
        let (mut question, mut answer) = ([0; SECRET_BYTES], [0; SECRET_BYTES]);
        for (side, secret) in [(0, &mut question), (1, &mut answer)] {
            let context = [stream as u8, side];
            connection.export_keying_material(secret, EXPORTER_LABEL, &context).ok()?;
        }
        Some(Self { question, answer })
    }
}

/// The socket address of a listener, in Linux's abstract namespace (unix(7)). It leaves no file
/// behind, and each network namespace has its own addresses, as with ports.
fn name(identity: &Identity, port: u16) -> String {
    format!("\0{identity}@{port}")
}

/// Whether the process at the other end runs as the same user.
fn is_own_user(socket: &UnixStream) -> bool {
    let own = rustix::process::geteuid().as_raw();
    own != OVERFLOW_USER && socket.peer_cred().is_ok_and(|peer| peer.uid() == own)
}
