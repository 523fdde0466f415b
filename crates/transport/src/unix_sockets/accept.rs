//! The listener's side: accepts UNIX sockets and passes each to its connection.

use std::collections::HashMap;
use std::io::{self, IoSlice};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use quinn::Connection;
use tokio::io::AsyncReadExt as _;
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::time::{sleep, timeout};

use super::halves::{SocketReader, SocketWriter, split};
use super::{PersistentStream, SECRET_BYTES, Secrets, is_own_user, name};
use crate::identity::Identity;
use crate::limits::{ACCEPT_PAUSE, HANDSHAKE_WAIT, HANDSHAKES_MAX};
use crate::refusals::RefusalLog;

/// Name for refused sockets in the log. Their process is unknown.
const UNKNOWN_PEER: &str = "a UNIX socket";

/// A socket, and the stream that it replaces.
type ArrivedSocket = (PersistentStream, SocketReader, SocketWriter);

/// Opens the UNIX socket of the listener. `None` if the system refuses it.
pub(crate) fn open_socket_listener(identity: &Identity, port: u16) -> Option<UnixListener> {
    let listener = UnixListener::bind(name(identity, port)).inspect_err(|error| {
        tracing::warn!("no UNIX sockets, peers on this machine use QUIC: {error}");
    });
    listener.ok()
}

/// Passes each accepted socket to the connection that expects it.
#[derive(Default)]
pub(crate) struct SocketAcceptor {
    /// The expected sockets by their question. Each question is accepted once.
    expected: Mutex<HashMap<[u8; SECRET_BYTES], ExpectedSocket>>,
    /// Notifies of new entries in `expected`.
    news: watch::Sender<()>,
    refusals: RefusalLog,
}

/// A stream that may still be replaced by a socket.
struct ExpectedSocket {
    stream: PersistentStream,
    answer: [u8; SECRET_BYTES],
    arrivals: mpsc::Sender<ArrivedSocket>,
}

/// Receives the sockets of one connection.
pub(crate) struct ArrivingSockets<'a> {
    acceptor: &'a SocketAcceptor,
    questions: Vec<[u8; SECRET_BYTES]>,
    sockets: mpsc::Receiver<ArrivedSocket>,
}

impl SocketAcceptor {
    /// Accepts sockets until the future is dropped.
    pub(crate) async fn run(self: Arc<Self>, listener: UnixListener) {
        let handshakes = Arc::new(Semaphore::new(HANDSHAKES_MAX));
        while let Ok(place) = Arc::clone(&handshakes).acquire_owned().await {
            let socket = match listener.accept().await {
                Ok((socket, _)) => socket,
                Err(error) => {
                    self.refusals.warn(UNKNOWN_PEER, &error.to_string());
                    sleep(ACCEPT_PAUSE).await;
                    continue;
                }
            };
            let acceptor = Arc::clone(&self);
            tokio::spawn(async move {
                match timeout(HANDSHAKE_WAIT, acceptor.admit(socket)).await {
                    Ok(Ok(())) => {}
                    Ok(Err(error)) => acceptor.refusals.warn(UNKNOWN_PEER, &error.to_string()),
                    Err(_) => acceptor.refusals.warn(UNKNOWN_PEER, "no connection expects it"),
                }
                drop(place);
            });
        }
    }

    /// Expects the sockets of a connection until the returned value is dropped.
    pub(crate) fn expect(&self, connection: &Connection) -> ArrivingSockets<'_> {
        let (sender, sockets) = mpsc::channel(PersistentStream::ALL.len());
        let mut questions = Vec::with_capacity(PersistentStream::ALL.len());
        for stream in PersistentStream::ALL {
            let Some(Secrets { question, answer }) = Secrets::of(connection, stream) else {
                continue;
            };
            self.lock()
                .insert(question, ExpectedSocket { stream, answer, arrivals: sender.clone() });
            questions.push(question);
        }
        self.news.send_replace(());
        ArrivingSockets { acceptor: self, questions, sockets }
    }

    async fn admit(&self, mut socket: UnixStream) -> io::Result<()> {
        if !is_own_user(&socket) {
            return Err(io::Error::other("a process of another user"));
        }
        let mut question = [0; SECRET_BYTES];
        socket.read_exact(&mut question).await?;
        let ExpectedSocket { stream, answer, arrivals } = self.expected(&question).await;
        let (reader, mut writer) = split(socket)?;
        writer.write_all(&mut [IoSlice::new(&answer)]).await?;
        // Fails only if the connection is gone. Then the socket is closed too.
        drop(arrivals.send((stream, reader, writer)).await);
        Ok(())
    }

    /// Waits for the stream with this `question`. The client may connect its socket before the
    /// listener has finished the QUIC handshake.
    async fn expected(&self, question: &[u8; SECRET_BYTES]) -> ExpectedSocket {
        let mut news = self.news.subscribe();
        loop {
            if let Some(expected) = self.lock().remove(question) {
                return expected;
            }
            // Cannot fail: `self` owns the sender.
            drop(news.changed().await);
        }
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<[u8; SECRET_BYTES], ExpectedSocket>> {
        self.expected.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ArrivingSockets<'_> {
    /// The next socket. Never returns once all have arrived.
    pub(crate) async fn next(&mut self) -> ArrivedSocket {
        match self.sockets.recv().await {
            Some(arrival) => arrival,
            None => std::future::pending().await,
        }
    }
}

impl Drop for ArrivingSockets<'_> {
    fn drop(&mut self) {
        let mut expected = self.acceptor.lock();
        for question in &self.questions {
            expected.remove(question);
        }
    }
}
