//! The socket of an endpoint's links. It sends a datagram into a tunnel if its address has a route,
//! and hands QUIC the datagrams from that tunnel as if they came from that address.

use std::collections::HashMap;
use std::io::{self, IoSliceMut};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use quinn::udp::{RecvMeta, Transmit};
use quinn::{AsyncUdpSocket, Runtime as _, UdpPoller};
use tokio::sync::mpsc;

use super::lock;
use super::ping::{Answers, Ping};
use crate::limits::TUNNEL_DATAGRAMS_MAX;

#[derive(Debug)]
pub(crate) struct DetourSocket {
    direct: Arc<dyn AsyncUdpSocket>,
    routes: Mutex<HashMap<SocketAddr, Route>>,
    /// The last datagram to each address that acknowledges nothing.
    last_sent: Mutex<HashMap<SocketAddr, Vec<u8>>>,
    arrivals: mpsc::Sender<(SocketAddr, Bytes)>,
    arrived: Mutex<mpsc::Receiver<(SocketAddr, Bytes)>>,
    pub(super) answers: Answers,
}

#[derive(Debug, Clone)]
pub(super) struct Route {
    pub tunnel: mpsc::Sender<Bytes>,
    /// A tunnel could carry any size. QUIC must not find one that the direct way would lose.
    pub datagram_bytes_max: u16,
}

impl Route {
    fn send(&self, datagram: &[u8]) {
        if datagram.len() <= self.datagram_bytes_max.into() {
            // A full tunnel loses datagrams as a network does, and QUIC repeats them.
            drop(self.tunnel.try_send(Bytes::copy_from_slice(datagram)));
        }
    }
}

impl DetourSocket {
    pub(crate) fn new(socket: std::net::UdpSocket) -> io::Result<Arc<Self>> {
        let (arrivals, arrived) = mpsc::channel(TUNNEL_DATAGRAMS_MAX);
        Ok(Arc::new(Self {
            direct: quinn::TokioRuntime.wrap_udp_socket(socket)?,
            routes: Mutex::default(),
            last_sent: Mutex::default(),
            arrivals,
            arrived: Mutex::new(arrived),
            answers: Answers::default(),
        }))
    }

    pub(super) fn set_route(&self, address: SocketAddr, route: Route) {
        lock(&self.routes).insert(address, route);
    }

    pub(super) fn remove_routes(&self, tunnel: &mpsc::Sender<Bytes>) {
        lock(&self.routes).retain(|_, route| !route.tunnel.same_channel(tunnel));
    }

    pub(super) fn keep_last(&self, address: SocketAddr, keeps: bool) {
        let mut last_sent = lock(&self.last_sent);
        if keeps {
            last_sent.entry(address).or_default();
        } else {
            last_sent.remove(&address);
        }
    }

    /// With a window full of lost packets, QUIC sends ever more rarely, and would try a new route late.
    pub(super) fn repeat_last(&self, address: SocketAddr) {
        let last = lock(&self.last_sent).get(&address).cloned();
        if let Some((route, datagram)) = self.route(address).zip(last) {
            route.send(&datagram);
        }
    }

    pub(super) fn ping_directly(&self, destination: SocketAddr, ping: &Ping) {
        let contents = &ping.datagram();
        let ping = Transmit { destination, ecn: None, contents, segment_size: None, src_ip: None };
        // A ping that cannot be sent gets no answer, which says the same.
        drop(self.direct.try_send(&ping));
    }

    /// Only the tunnel of an address's route may speak for that address.
    pub(super) async fn receive(
        &self,
        from: SocketAddr,
        by: &mpsc::Sender<Bytes>,
        datagram: Bytes,
    ) {
        self.answers.note(&datagram);
        if self.route(from).is_some_and(|route| route.tunnel.same_channel(by)) {
            // The receiver lives as long as `self`.
            drop(self.arrivals.send((from, datagram)).await);
        }
    }

    fn route(&self, address: SocketAddr) -> Option<Route> {
        lock(&self.routes).get(&address).cloned()
    }
}

impl AsyncUdpSocket for DetourSocket {
    fn try_send(&self, transmit: &Transmit) -> io::Result<()> {
        let datagrams = || transmit.contents.chunks(transmit.segment_size.unwrap_or(usize::MAX));
        if let Some(last) = lock(&self.last_sent).get_mut(&transmit.destination) {
            datagrams().next_back().unwrap_or_default().clone_into(last);
        }
        let Some(route) = self.route(transmit.destination) else {
            return self.direct.try_send(transmit);
        };
        datagrams().for_each(|datagram| route.send(datagram));
        Ok(())
    }

    fn poll_recv(
        &self,
        context: &mut Context,
        buffers: &mut [IoSliceMut<'_>],
        metas: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        if let Poll::Ready(count) = self.direct.poll_recv(context, buffers, metas)? {
            for (buffer, meta) in buffers.iter().zip(&*metas).take(count) {
                buffer[..meta.len].chunks(meta.stride.max(1)).for_each(|it| self.answers.note(it));
            }
            return Poll::Ready(Ok(count));
        }
        let arrived = ready!(lock(&self.arrived).poll_recv(context));
        let (Some((addr, datagram)), [buffer, ..], [meta, ..]) = (arrived, buffers, metas) else {
            return Poll::Ready(Ok(0));
        };
        let len = datagram.len().min(buffer.len());
        buffer[..len].copy_from_slice(&datagram[..len]);
        *meta = RecvMeta { addr, len, stride: len, ..RecvMeta::default() };
        Poll::Ready(Ok(1))
    }

    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Arc::clone(&self.direct).create_io_poller()
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.direct.local_addr()
    }

    fn max_transmit_segments(&self) -> usize {
        self.direct.max_transmit_segments()
    }

    fn max_receive_segments(&self) -> usize {
        self.direct.max_receive_segments()
    }

    fn may_fragment(&self) -> bool {
        self.direct.may_fragment()
    }
}
