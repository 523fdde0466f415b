//! The UDP socket and QUIC parameters of listeners and links.

use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use quinn::{EndpointConfig, IdleTimeout, MtuDiscoveryConfig, TransportConfig, VarInt};
use socket2::{Domain, Protocol, Socket, Type};
use thiserror::Error;
use tokio::time::timeout;

use crate::congestion::LossTolerantFactory;
use crate::limits::{
    CLOSE_WAIT, CONNECTION_WINDOW_BYTES, IDLE_WAIT, KEEP_ALIVE_INTERVAL,
    LARGE_MESSAGES_IN_FLIGHT_MAX, SOCKET_BUFFER_BYTES, STREAM_WINDOW_BYTES,
};
use crate::stream::CloseCode;

/// Most datagrams that quinn passes to the system in one call.
const DATAGRAMS_PER_CALL_MAX: u16 = 10;
/// Most bytes that the system accepts in one call: a UDP packet over IPv4. If quinn passes more,
/// the call fails, and quinn treats it as a lost probe of the path. Then every burst would be lost,
/// also when it is repeated.
const BYTES_PER_CALL_MAX: u16 = 65_507;
/// Largest datagram to receive, and for path discovery to try. It is larger than an Ethernet frame,
/// for loopback and for networks with jumbo frames.
const MTU_BYTES_MAX: u16 = BYTES_PER_CALL_MAX / DATAGRAMS_PER_CALL_MAX;
/// Size of a datagram that every network carries.
const MTU_BYTES_INITIAL: u16 = 1_200;
/// Bidirectional streams of a connection: one, for requests.
const REQUEST_STREAMS_MAX: u32 = 1;
/// One each for messages, urgent messages and revocations.
const LASTING_UNI_STREAMS: u32 = 3;

/// Why a socket cannot be opened.
#[derive(Debug, Error)]
pub enum BindError {
    /// Another process uses the port.
    #[error("address {0} is in use")]
    InUse(SocketAddr),
    #[error("cannot listen on {address}: {reason}")]
    Other { address: SocketAddr, reason: String },
}

/// Opens a UDP socket with large buffers.
pub(crate) fn bind(address: SocketAddr) -> Result<UdpSocket, BindError> {
    let open = || {
        let socket = Socket::new(Domain::for_address(address), Type::DGRAM, Some(Protocol::UDP))?;
        // The system may grant less. That only costs throughput.
        drop(socket.set_recv_buffer_size(SOCKET_BUFFER_BYTES));
        drop(socket.set_send_buffer_size(SOCKET_BUFFER_BYTES));
        socket.bind(&address.into())?;
        Ok(UdpSocket::from(socket))
    };
    open().map_err(|error: std::io::Error| match error.kind() {
        std::io::ErrorKind::AddrInUse => BindError::InUse(address),
        _ => BindError::Other { address, reason: error.to_string() },
    })
}

/// Closes all connections, and waits briefly until the peers know. A process that ends at once
/// would not tell them.
///
/// quinn-proto 0.11.19 sends no close while the congestion window is full (quinn-rs/quinn#2785).
/// Such a peer notices in another way:
/// - While the endpoint exists, it answers the peer's next packet with a stateless reset. That is at
///   most [`KEEP_ALIVE_INTERVAL`] later.
/// - Afterwards its port is closed, which a link finds out (`closed_port`) unless the network drops
///   the answers.
/// - Otherwise, and in listeners, the connection ends after [`IDLE_WAIT`] of silence.
pub(crate) async fn close(endpoint: &quinn::Endpoint) {
    endpoint.close(CloseCode::Done.code(), b"stopping");
    drop(timeout(CLOSE_WAIT, endpoint.wait_idle()).await);
}

/// Accepts datagrams as large as path discovery finds. QUIC's default is the size of an Ethernet
/// frame.
pub(crate) fn take_large_datagrams(mut config: EndpointConfig) -> EndpointConfig {
    config.max_udp_payload_size(MTU_BYTES_MAX).expect("larger than QUIC's smallest datagram");
    config
}

/// QUIC parameters. `keep_alive` replaces [`KEEP_ALIVE_INTERVAL`].
pub(crate) fn transport_config(keep_alive: Option<Duration>) -> Arc<TransportConfig> {
    let mut config = TransportConfig::default();
    let idle = IdleTimeout::try_from(IDLE_WAIT).ok();
    let mut discovery = MtuDiscoveryConfig::default();
    discovery.upper_bound(MTU_BYTES_MAX);
    config
        .max_idle_timeout(idle)
        .keep_alive_interval(keep_alive.or(Some(KEEP_ALIVE_INTERVAL)))
        .max_concurrent_bidi_streams(VarInt::from_u32(REQUEST_STREAMS_MAX))
        .max_concurrent_uni_streams(VarInt::from_u32(
            LASTING_UNI_STREAMS + LARGE_MESSAGES_IN_FLIGHT_MAX,
        ))
        .stream_receive_window(VarInt::from_u32(STREAM_WINDOW_BYTES))
        .receive_window(VarInt::from_u32(CONNECTION_WINDOW_BYTES))
        .send_window(u64::from(CONNECTION_WINDOW_BYTES))
        .congestion_controller_factory(Arc::new(LossTolerantFactory))
        .initial_mtu(MTU_BYTES_INITIAL)
        .mtu_discovery_config(Some(discovery))
        .datagram_receive_buffer_size(None);
    Arc::new(config)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_system_takes_as_many_of_the_largest_datagrams_as_quinn_hands_it() {
        let receiver = UdpSocket::bind(("127.0.0.1", 0)).unwrap();
        let sender = UdpSocket::bind(("127.0.0.1", 0)).unwrap();
        let burst = vec![0; usize::from(MTU_BYTES_MAX * DATAGRAMS_PER_CALL_MAX)];
        let sent = sender.send_to(&burst, receiver.local_addr().unwrap());
        assert_eq!(sent.unwrap(), burst.len());
    }
}
