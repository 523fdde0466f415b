//! A UDP socket on loopback that receives and sends many datagrams in one system call. The proxies
//! share the CPU with the programs that are measured.

use std::io::{self, IoSliceMut};
use std::net::{Ipv4Addr, SocketAddr};

use quinn_udp::{RecvMeta, Transmit, UdpSocketState};
use tokio::io::Interest;
use tokio::net::UdpSocket;

/// The system may grant less.
const SOCKET_BUFFER_BYTES: usize = 8 << 20;
/// Most bytes that one call receives.
pub(crate) const BURST_BYTES_MAX: usize = 1 << 16;

pub(crate) struct Socket {
    socket: UdpSocket,
    state: UdpSocketState,
}

/// Datagrams one after the other. All but the last have `stride` bytes.
#[derive(Clone, Copy)]
pub(crate) struct Burst<'a> {
    pub bytes: &'a [u8],
    pub stride: usize,
}

impl Socket {
    /// Binds a free port. It needs a tokio runtime.
    pub fn bind() -> io::Result<Self> {
        let socket = std::net::UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
        let state = UdpSocketState::new((&socket).into())?;
        state.set_recv_buffer_size((&socket).into(), SOCKET_BUFFER_BYTES)?;
        Ok(Self { socket: UdpSocket::from_std(socket)?, state })
    }

    pub fn address(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    /// Skips empty datagrams: they only ask for an ICMP error.
    pub async fn receive<'a>(&self, buffer: &'a mut [u8]) -> io::Result<(SocketAddr, Burst<'a>)> {
        let mut meta = [RecvMeta::default()];
        while meta[0].len == 0 {
            let receive = || {
                self.state.recv((&self.socket).into(), &mut [IoSliceMut::new(buffer)], &mut meta)
            };
            self.socket.async_io(Interest::READABLE, receive).await?;
        }
        let [RecvMeta { addr, len, stride, .. }] = meta;
        Ok((addr, Burst { bytes: &buffer[..len], stride }))
    }

    pub fn send(&self, destination: SocketAddr, burst: Burst<'_>) -> io::Result<()> {
        let Burst { bytes: contents, stride } = burst;
        let segment_size = (contents.len() > stride).then_some(stride);
        let transmit = Transmit { destination, ecn: None, contents, segment_size, src_ip: None };
        self.state.try_send((&self.socket).into(), &transmit)
    }
}
