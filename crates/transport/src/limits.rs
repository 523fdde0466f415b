//! All limits of the transport.

use std::time::Duration;

/// Most bytes of one frame's payload.
pub const FRAME_BYTES_MAX: usize = 8 << 20;
/// Most bytes of one large message. Snapshots are that large: a chain's state has 32 bytes for each
/// payment id of the last ten minutes.
pub const LARGE_MESSAGE_BYTES_MAX: usize = 4 << 30;
/// Large messages that one peer may send at the same time.
pub const LARGE_MESSAGES_IN_FLIGHT_MAX: u32 = 2;
/// Requests of one connection that are processed at the same time. Further ones stay unread.
pub const REQUESTS_IN_FLIGHT_MAX: usize = 4_096;
/// Requests of a link that have no reply yet.
pub const LINK_REQUESTS_MAX: usize = 8_192;
/// One-way messages that wait in the queue of a connection.
pub const LINK_MESSAGES_MAX: usize = 4_096;
/// Most bytes of one-way messages in the queue of a connection; requests and replies have the same
/// limit. The last one may exceed it, and so may replies to requests under way.
pub const LINK_BYTES_MAX: usize = 64 << 20;
/// Connections of a listener. One peer may have at most as many as are still free.
pub const CONNECTIONS_MAX: usize = 2_048;
/// Tunnels that a node keeps open for others, each with a socket. One peer, or one member of a charter,
/// may have at most as many as are still free.
pub const TUNNELS_MAX: usize = 512;
/// Tunnels of one connection.
pub const CONNECTION_TUNNELS_MAX: u32 = 64;
/// Datagrams that wait for one tunnel, and that wait for an endpoint after they have left its tunnels.
pub const TUNNEL_DATAGRAMS_MAX: usize = 1_024;
/// Requested size of the receive buffer of a tunnel's socket, in bytes.
pub const TUNNEL_BUFFER_BYTES: usize = 256 << 10;
/// Most bytes of a datagram in a tunnel.
pub const TUNNEL_FRAME_BYTES_MAX: usize = 16 << 10;
/// Handshakes of a listener at the same time.
pub const HANDSHAKES_MAX: usize = 512;
/// From this number of handshakes, a peer must first prove its address. So forged addresses cannot
/// use up the handshakes.
pub const HANDSHAKES_UNPROVEN_MAX: usize = 64;
/// Bytes that are collected for one write.
pub const WRITE_BYTES_MAX: usize = 256 << 10;
/// Payloads of this size or more are written without a copy.
pub const WHOLE_BYTES_MIN: usize = 32 << 10;
/// How long a handshake may take.
pub const HANDSHAKE_WAIT: Duration = Duration::from_secs(5);
/// How long a client waits for the listener's answer on a UNIX socket. After that the link stays on
/// QUIC, so this must suffice for a busy machine that starts all its nodes at once.
pub const SHORTCUT_WAIT: Duration = Duration::from_secs(3);
/// Pause after the system failed to accept a UNIX socket.
pub const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// A connection is lost after this time without a datagram.
pub const IDLE_WAIT: Duration = Duration::from_secs(10);
/// How often an idle connection sends a datagram.
pub const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(2);
/// The same for a link whose silence must be noticed soon: to a router or an observer, or of a relay.
pub const ROUTER_KEEP_ALIVE_INTERVAL: Duration = Duration::from_millis(250);
/// A peer is silent after this time without a datagram, or three round trips if those take longer.
pub const SILENCE_WAIT: Duration = Duration::from_secs(1);
/// How often a link, or a request that waits, checks whether its peer is silent.
pub const SILENCE_LOOK_INTERVAL: Duration = Duration::from_millis(200);
/// How often the port of a silent peer is probed.
pub const PROBE_INTERVAL: Duration = Duration::from_millis(50);
/// First wait before a link connects again.
pub const RECONNECT_DELAY_MIN: Duration = Duration::from_millis(20);
/// Longest wait before a link connects again.
pub const RECONNECT_DELAY_MAX: Duration = Duration::from_millis(1_000);
/// How long a request waits for a connection.
pub const CONNECT_WAIT: Duration = Duration::from_millis(1_000);
/// How long a stopping listener waits for running requests.
pub const DRAIN_WAIT: Duration = Duration::from_secs(5);
/// How long to wait until a peer acknowledges the last bytes of a stream. A dead peer never does.
pub const ACKNOWLEDGE_WAIT: Duration = Duration::from_millis(500);
/// How long a closing endpoint waits until its peers know.
pub const CLOSE_WAIT: Duration = Duration::from_millis(200);
/// How often the process checks its certificate: whether the files have changed, and whether it
/// expires.
pub const CREDENTIALS_INTERVAL: Duration = Duration::from_secs(2);
/// Time before the expiry from which a warning is logged. For short-lived certificates it is the
/// last third of their period.
pub const EXPIRY_NOTICE: Duration = Duration::from_secs(30 * 24 * 3_600);
/// How often that warning is logged.
pub const EXPIRY_NOTICE_INTERVAL: Duration = Duration::from_secs(3_600);
/// How often an expired certificate is logged.
pub const EXPIRY_INTERVAL: Duration = Duration::from_secs(60);
/// Most revoked certificates; under a charter, of each CA. Those of a CA that is no longer trusted do
/// not count after a restart.
pub const REVOCATIONS_MAX: usize = 4_096;
/// Longest signature of a revocation, in bytes: that of RSA with 8,192 bits.
pub const REVOCATION_SIGNATURE_BYTES_MAX: usize = 1_024;
/// Pause after the file of revocations could not be written.
pub const REVOCATIONS_SAVE_PAUSE: Duration = Duration::from_secs(5);
/// Requested size of the socket buffers, in bytes. The system may grant less.
pub const SOCKET_BUFFER_BYTES: usize = 8 << 20;
/// Flow control window of a stream, in bytes.
pub const STREAM_WINDOW_BYTES: u32 = 16 << 20;
/// Flow control window of a connection, in bytes.
pub const CONNECTION_WINDOW_BYTES: u32 = 64 << 20;

const _: () = assert!(HANDSHAKES_UNPROVEN_MAX < HANDSHAKES_MAX);
const _: () = assert!(WRITE_BYTES_MAX < FRAME_BYTES_MAX);
const _: () = assert!(FRAME_BYTES_MAX < STREAM_WINDOW_BYTES as usize);
const _: () = assert!(FRAME_BYTES_MAX < LINK_BYTES_MAX);
const _: () = assert!(ACKNOWLEDGE_WAIT.as_millis() < DRAIN_WAIT.as_millis());
const _: () = assert!(REVOCATIONS_MAX * (REVOCATION_SIGNATURE_BYTES_MAX + 128) < FRAME_BYTES_MAX);
