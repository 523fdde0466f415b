//! Both ends of a tunnel: a stream whose datagrams a node passes on to another node, and back.
//!
//! Every bidirectional stream after that of the requests is a tunnel. A listener that passes nothing
//! on, such as a released one, allows no such stream, so it never sees one.
//!
//! A tunnel carries frames. The client's first one names the node, and all others are datagrams.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use quinn::{Connection, RecvStream, SendStream};
use tokio::io::BufReader;
use tokio::net::UdpSocket;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::ping::Ping;
use super::socket::{DetourSocket, Route};
use crate::frame::{Frame, FrameKind};
use crate::limits::{
    IDLE_WAIT, RECONNECT_DELAY_MAX, TUNNEL_BUFFER_BYTES, TUNNEL_DATAGRAMS_MAX,
    TUNNEL_FRAME_BYTES_MAX,
};

/// The client's end. Dropping it closes the tunnel and removes its route.
pub(super) struct Tunnel {
    socket: Arc<DetourSocket>,
    address: SocketAddr,
    datagrams: mpsc::Sender<Bytes>,
    task: JoinHandle<()>,
    pub ping: Ping,
}

impl Tunnel {
    /// Opens a tunnel to `node`, which this process knows at `address`.
    pub fn open(
        socket: &Arc<DetourSocket>,
        carrier: Connection,
        node: &str,
        address: SocketAddr,
    ) -> Self {
        let (datagrams, mut queue) = mpsc::channel(TUNNEL_DATAGRAMS_MAX);
        let (name, own, receiver) = (node.to_owned(), datagrams.clone(), Arc::clone(socket));
        let task = tokio::spawn(async move {
            let Ok((mut send, receive)) = carrier.open_bi().await else { return };
            let sending = async move {
                let mut next = Bytes::from(name);
                while write(&mut send, next).await.is_ok() {
                    let Some(datagram) = queue.recv().await else { return };
                    next = datagram;
                }
            };
            let receiving = async {
                let mut receive = BufReader::new(receive);
                while let Ok(frame) = Frame::read_up_to(&mut receive, TUNNEL_FRAME_BYTES_MAX).await
                {
                    receiver.receive(address, &own, frame.payload).await;
                }
            };
            tokio::select! {
                () = sending => {}
                () = receiving => {}
            }
            // A node that refuses is not asked again at once.
            sleep(RECONNECT_DELAY_MAX).await;
        });
        Self {
            socket: Arc::clone(socket),
            address,
            datagrams,
            task,
            ping: socket.answers.new_ping(),
        }
    }

    pub fn leads_to(&self, address: SocketAddr) -> bool {
        self.address == address && !self.task.is_finished()
    }

    pub fn send_ping(&self) {
        if self.datagrams.capacity() < TUNNEL_DATAGRAMS_MAX {
            return;
        }
        // A ping that cannot be sent gets no answer, which says the same.
        drop(self.datagrams.try_send(self.ping.datagram()));
    }

    /// From now on, all datagrams to the node go through this tunnel.
    pub fn route(&self, datagram_bytes_max: u16) {
        let route = Route { tunnel: self.datagrams.clone(), datagram_bytes_max };
        self.socket.set_route(self.address, route);
    }
}

impl Drop for Tunnel {
    fn drop(&mut self) {
        self.socket.remove_routes(&self.datagrams);
        self.task.abort();
    }
}

/// The node's end. It runs until the client closes the tunnel or falls silent, or `address_of` gives
/// another answer.
///
/// # Errors
/// Why the tunnel is refused.
pub(crate) async fn pass_on(
    mut send: SendStream,
    receive: RecvStream,
    address_of: impl Fn(&str) -> Option<SocketAddr>,
) -> Result<(), String> {
    let mut receive = BufReader::new(receive);
    let Some(name) = read(&mut receive).await? else { return Ok(()) };
    let name = String::from_utf8_lossy(&name);
    // Clients ask all their nodes, so this is no fault.
    let Some(address) = address_of(&name) else { return Ok(()) };
    let socket = connect(address).map_err(|error| format!("no socket for {name}: {error}"))?;
    // The socket's errors tell of lost datagrams. The client notices that itself.
    let forth = async {
        while let Some(datagram) = read(&mut receive).await?
            && address_of(&name) == Some(address)
        {
            drop(socket.send(&datagram).await);
        }
        Ok(())
    };
    let back = async {
        let mut buffer = vec![0; TUNNEL_FRAME_BYTES_MAX];
        loop {
            let Ok(length) = socket.recv(&mut buffer).await else { continue };
            if write(&mut send, Bytes::copy_from_slice(&buffer[..length])).await.is_err() {
                return;
            }
        }
    };
    tokio::select! {
        end = forth => end,
        () = back => Ok(()),
    }
}

fn connect(address: SocketAddr) -> io::Result<UdpSocket> {
    let socket = std::net::UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
    socket2::SockRef::from(&socket).set_recv_buffer_size(TUNNEL_BUFFER_BYTES)?;
    socket.connect(address)?;
    socket.set_nonblocking(true)?;
    UdpSocket::from_std(socket)
}

/// `None` if the client is gone.
async fn read(stream: &mut BufReader<RecvStream>) -> Result<Option<Bytes>, String> {
    match timeout(IDLE_WAIT, Frame::read_up_to(stream, TUNNEL_FRAME_BYTES_MAX)).await {
        Ok(Ok(frame)) => Ok(Some(frame.payload)),
        Ok(Err(error)) if error.is_malformed() => {
            Err(format!("expected a frame of at most {TUNNEL_FRAME_BYTES_MAX} bytes"))
        }
        Ok(Err(_)) | Err(_) => Ok(None),
    }
}

async fn write(stream: &mut SendStream, payload: Bytes) -> Result<(), quinn::WriteError> {
    let mut bytes = BytesMut::new();
    Frame { kind: FrameKind::Message, number: 0, payload }.put(&mut bytes);
    stream.write_chunk(bytes.freeze()).await
}
