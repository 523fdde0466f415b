//! Serves one connection of a listener. Each of its streams or UNIX sockets has its own task.
//!
//! At most [`REQUESTS_IN_FLIGHT_MAX`] requests run at the same time. Further ones are not read
//! until one ends, or while [`LINK_BYTES_MAX`] of replies wait for the peer. Messages are handled
//! one after the other, in order.

use std::sync::Arc;

use quinn::{Connection, RecvStream, SendStream};
use tokio::io::{AsyncRead, AsyncReadExt, BufReader};
use tokio::sync::Semaphore;

use crate::detour;
use crate::frame::{Frame, FrameError, FrameKind, too_long};
use crate::identity::{Identity, Role};
use crate::limits::{
    CONNECTION_TUNNELS_MAX, FRAME_BYTES_MAX, LARGE_MESSAGE_BYTES_MAX, LINK_BYTES_MAX,
    REQUESTS_IN_FLIGHT_MAX, WRITE_BYTES_MAX,
};
use crate::listener::{Handler, Service};
use crate::outgoing::Outgoing;
use crate::protocol::Protocol;
use crate::queue::frame_queue;
use crate::stats::{count, count_bytes};
use crate::stream::{
    CloseCode, STREAM_OF_MESSAGES, STREAM_OF_ONE_LARGE_MESSAGE, STREAM_OF_REVOCATIONS, write_frames,
};
use crate::trust::{Peer, exchange};
use crate::unix_sockets::PersistentStream;

pub(crate) struct ServerConnection<H> {
    service: Arc<Service<H>>,
    connection: Connection,
    peer: Arc<Identity>,
    certificate: Peer,
    /// Each running request holds a permit.
    in_flight: Arc<Semaphore>,
}

fn rewording<H: Handler>(protocol: Protocol) -> fn(Vec<u8>) -> Vec<u8> {
    match protocol {
        Protocol::First | Protocol::Revocations | Protocol::Trust => H::reword_for_released,
        Protocol::TypedErrors | Protocol::TypedErrorsAndTrust => H::reword_for_third_release,
        Protocol::SharedPolls => std::convert::identity,
    }
}

impl<H: Handler> ServerConnection<H> {
    pub(crate) fn new(
        service: Arc<Service<H>>,
        connection: Connection,
        certificate: Peer,
    ) -> Arc<Self> {
        let in_flight = Arc::new(Semaphore::new(REQUESTS_IN_FLIGHT_MAX));
        let peer = Arc::clone(&certificate.identity);
        Arc::new(Self { service, connection, peer, certificate, in_flight })
    }

    /// Serves the peer's streams until the connection is closed.
    pub(crate) async fn run(self: Arc<Self>) {
        let mut sockets = self.service.acceptor.expect(&self.connection);
        tokio::spawn(Arc::clone(&self).guard());
        if H::PASSES_ON {
            self.connection.set_max_concurrent_bi_streams((1 + CONNECTION_TUNNELS_MAX).into());
        }
        loop {
            tokio::select! {
                stream = self.connection.accept_bi() => {
                    let Ok((send, receive)) = stream else { return };
                    if H::PASSES_ON && send.id().index() > 0 {
                        tokio::spawn(Arc::clone(&self).tunnel(send, receive));
                    } else {
                        self.spawn(|served| served.requests(Outgoing::Quic(send), receive));
                    }
                }
                stream = self.connection.accept_uni() => {
                    let Ok(receive) = stream else { return };
                    self.spawn(|served| served.one_way(receive));
                }
                (stream, receive, send) = sockets.next() => match stream {
                    PersistentStream::Requests => {
                        count(&self.service.stats.shortcuts_taken);
                        self.spawn_while_open(|served| {
                            served.requests(Outgoing::Unix(send), receive)
                        });
                    }
                    PersistentStream::Messages => {
                        self.spawn_while_open(|served| served.messages(receive));
                    }
                },
            }
        }
    }

    /// Tells the peer the revocations, and closes the connection once the peer is refused.
    async fn guard(self: Arc<Self>) {
        let Self { service, connection, peer, certificate, .. } = &*self;
        if let Err(reason) = exchange::guard(&service.trust, connection, certificate).await {
            service.note_revoked(peer, &reason);
        }
    }

    /// Runs a task. Closes the connection if the task ends with an error of the peer.
    fn spawn<F>(self: &Arc<Self>, serve: impl FnOnce(Arc<Self>) -> F)
    where
        F: Future<Output = Result<(), Close>> + Send + 'static,
    {
        let (served, serving) = (Arc::clone(self), serve(Arc::clone(self)));
        tokio::spawn(async move {
            let Err(Close { code, reason }) = serving.await else { return };
            if matches!(code, CloseCode::Malformed) {
                count(&served.service.stats.frames_malformed);
            }
            served.service.refusals.warn(&served.peer.to_string(), &reason);
            served.connection.close(code.code(), reason.as_bytes());
        });
    }

    /// Serves a UNIX socket only as long as its connection is open. Otherwise the peer could keep
    /// using it.
    fn spawn_while_open<F>(self: &Arc<Self>, serve: impl FnOnce(Arc<Self>) -> F)
    where
        F: Future<Output = Result<(), Close>> + Send + 'static,
    {
        let (connection, serving) = (self.connection.clone(), serve(Arc::clone(self)));
        self.spawn(|_| async move {
            tokio::select! {
                end = serving => end,
                _ = connection.closed() => Ok(()),
            }
        });
    }

    async fn requests(
        self: Arc<Self>,
        send: Outgoing,
        receive: impl AsyncRead + Unpin,
    ) -> Result<(), Close> {
        let Service { writers, stats, closing, .. } = &*self.service;
        let Ok(writing) = Arc::clone(writers).acquire_owned().await else { return Ok(()) };
        let (replies, queue) = frame_queue(REQUESTS_IN_FLIGHT_MAX, LINK_BYTES_MAX);
        let (stats_of_replies, connection) = (Arc::clone(stats), self.connection.clone());
        tokio::spawn(async move {
            tokio::select! {
                () = write_frames(queue, send, &stats_of_replies) => {}
                _ = connection.closed() => {}
            }
            drop(writing);
        });
        let mut closing = closing.clone();
        let mut receive = BufReader::with_capacity(WRITE_BYTES_MAX, receive);
        let mut is_checked = false;
        let reword = rewording::<H>(Protocol::of(&self.connection));
        while !*closing.borrow_and_update() {
            replies.wait_for_space().await;
            let read = tokio::select! {
                // A request that has already arrived is read without checking for the stop.
                biased;
                read = Frame::read(&mut receive) => read,
                _ = closing.changed() => return Ok(()),
            };
            let frame = match read {
                Ok(frame) => frame,
                Err(error) => return Close::after(error),
            };
            if frame.kind != FrameKind::Request {
                return Err(Close::malformed(format!("{:?} in a request stream", frame.kind)));
            }
            count(&stats.requests_received);
            count_bytes(&stats.bytes_received, frame.payload.len());
            if !is_checked {
                is_checked = self.service.handler.knows_revocations();
                if self.certificate.check(&self.service.trust).is_err() {
                    return Ok(());
                }
                if !is_checked && let Some(reply) = self.service.handler.early_reply(&frame.payload)
                {
                    let (kind, payload) = (FrameKind::Reply, reply.into());
                    replies.send(Frame { kind, number: frame.number, payload }).await;
                    continue;
                }
            }
            let Ok(permit) = Arc::clone(&self.in_flight).acquire_owned().await else {
                return Ok(());
            };
            let (handler, peer) = (Arc::clone(&self.service.handler), Arc::clone(&self.peer));
            let replies = replies.clone();
            tokio::spawn(async move {
                let reply = handler.request(peer, frame.payload).await.map(reword);
                let (kind, payload) = match reply {
                    Ok(payload) if payload.len() <= FRAME_BYTES_MAX => (FrameKind::Reply, payload),
                    Ok(payload) => (FrameKind::Refusal, too_long("reply", payload.len()).into()),
                    Err(reason) => (FrameKind::Refusal, reason.into_bytes()),
                };
                let reply = Frame { kind, number: frame.number, payload: payload.into() };
                // Fails only if the peer is gone.
                replies.send(reply).await;
                drop(permit);
            });
        }
        Ok(())
    }

    /// A refusal ends only the tunnel, because the peer's topology may just be newer.
    async fn tunnel(self: Arc<Self>, send: SendStream, receive: RecvStream) {
        let Service { handler, tunnels, trust, refusals, .. } = &*self.service;
        let holder = self.certificate.member(trust).unwrap_or_else(|| Arc::clone(&self.peer));
        let end = match tunnels.acquire(&holder, 1) {
            Some(_place) => detour::pass_on(send, receive, |it| handler.address_of_node(it)).await,
            None => Err("too many are open".to_owned()),
        };
        if let Err(reason) = end {
            refusals.warn(&format!("a tunnel of {}", self.peer), &reason);
        }
    }

    /// Serves a unidirectional QUIC stream.
    async fn one_way(self: Arc<Self>, mut receive: RecvStream) -> Result<(), Close> {
        let Ok(tag) = receive.read_u8().await else { return Ok(()) };
        match tag {
            STREAM_OF_MESSAGES => self.messages(receive).await,
            STREAM_OF_ONE_LARGE_MESSAGE => self.large_message(receive).await,
            STREAM_OF_REVOCATIONS => {
                exchange::receive(&self.service.trust, receive.into(), self.peer.role == Role::Node)
                    .await
                    .map_err(Close::malformed)
            }
            other => Err(Close::malformed(format!("stream tag {other} does not exist"))),
        }
    }

    async fn messages(self: Arc<Self>, receive: impl AsyncRead + Unpin) -> Result<(), Close> {
        let Service { handler, stats, .. } = &*self.service;
        let mut receive = BufReader::with_capacity(WRITE_BYTES_MAX, receive);
        loop {
            let frame = match Frame::read(&mut receive).await {
                Ok(frame) => frame,
                Err(error) => return Close::after(error),
            };
            if frame.kind != FrameKind::Message {
                return Err(Close::malformed(format!("{:?} in a message stream", frame.kind)));
            }
            count(&stats.messages_received);
            count_bytes(&stats.bytes_received, frame.payload.len());
            handler.message(&self.peer, frame.payload).map_err(Close::refused)?;
        }
    }

    async fn large_message(&self, mut receive: RecvStream) -> Result<(), Close> {
        let Service { handler, stats, .. } = &*self.service;
        handler.admit_large_message(&self.peer).map_err(Close::refused)?;
        let payload = match receive.read_to_end(LARGE_MESSAGE_BYTES_MAX).await {
            Ok(payload) => payload,
            Err(quinn::ReadToEndError::TooLong) => {
                return Err(Close::malformed("large message beyond its limit".to_owned()));
            }
            Err(quinn::ReadToEndError::Read(_)) => return Ok(()),
        };
        count(&stats.messages_received);
        count_bytes(&stats.bytes_received, payload.len());
        handler.large_message(&self.peer, payload.into()).map_err(Close::refused)
    }
}

/// Why the listener closes a connection.
struct Close {
    code: CloseCode,
    reason: String,
}

impl Close {
    fn malformed(reason: String) -> Self {
        Self { code: CloseCode::Malformed, reason }
    }

    fn refused(reason: String) -> Self {
        Self { code: CloseCode::MessageRefused, reason }
    }

    fn after(error: FrameError) -> Result<(), Self> {
        if error.is_malformed() { Err(Self::malformed(error.to_string())) } else { Ok(()) }
    }
}
