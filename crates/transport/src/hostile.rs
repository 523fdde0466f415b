//! Tests with hostile and careless peers. Where a link would behave too well, they use QUIC
//! directly.

use std::collections::BTreeSet;
use std::io::IoSlice;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use rustls::RootCertStore;
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use time::OffsetDateTime;
use tokio::io::AsyncReadExt as _;

use crate::authority::{CertificateAuthority, SERVER_NAME};
use crate::frame::{Frame, FrameKind};
use crate::limits::{FRAME_BYTES_MAX, HANDSHAKE_WAIT, HANDSHAKES_MAX, LINK_REQUESTS_MAX};
use crate::stream::CloseCode;
use crate::unix_sockets::{self, SocketPair};
use crate::{
    Credentials, Endpoint, Expected, Handler, Identity, Listener, PeerLink, RequestError, Role,
    RoleKind, UnixSockets,
};

/// How long a condition may take to hold.
const PATIENCE: Duration = Duration::from_secs(10);

struct Echo;

impl Handler for Echo {
    fn admit(&self, peer: &Identity) -> Result<(), String> {
        if peer.name == "unwelcome" { Err("not you".to_owned()) } else { Ok(()) }
    }

    async fn request(
        self: Arc<Self>,
        _peer: Arc<Identity>,
        payload: Bytes,
    ) -> Result<Vec<u8>, String> {
        match &payload[..] {
            b"endless" => std::future::pending().await,
            b"too long" => Ok(vec![0; FRAME_BYTES_MAX + 1]),
            other => Ok(other.to_vec()),
        }
    }

    fn message(&self, _peer: &Identity, _payload: Bytes) -> Result<(), String> {
        Err("no messages".to_owned())
    }
}

/// A listener and the CA of its peers.
struct TestServer {
    authority: CertificateAuthority,
    listener: Listener,
    address: SocketAddr,
}

impl TestServer {
    fn new() -> Self {
        let authority = CertificateAuthority::create("test", 1).unwrap();
        let hour = time::Duration::hours(1);
        let credentials = credentials(&authority, Role::Node, "a", hour);
        let any_port = "127.0.0.1:0".parse().unwrap();
        let listener =
            Listener::bind(any_port, &credentials, UnixSockets::On, Arc::new(Echo)).unwrap();
        let address = listener.local_addr().unwrap();
        Self { authority, listener, address }
    }

    /// A link of a relay, whose certificate is valid for this time.
    fn link_for(&self, name: &str, validity: time::Duration) -> PeerLink {
        let credentials = credentials(&self.authority, Role::Relay, name, validity);
        let endpoint = Endpoint::client(&credentials).unwrap();
        endpoint.connect(self.address, Expected::any(RoleKind::Node))
    }

    fn link(&self) -> PeerLink {
        self.link_for("r", time::Duration::hours(1))
    }

    /// A client without a certificate.
    fn anonymous(&self) -> quinn::ClientConfig {
        let mut roots = RootCertStore::empty();
        let ca = CertificateDer::from_pem_slice(self.authority.certificate_pem().as_bytes());
        roots.add(ca.unwrap()).unwrap();
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let mut config = rustls::ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        config.alpn_protocols = vec![b"tributary/2".to_vec()];
        let config = quinn::crypto::rustls::QuicClientConfig::try_from(config).unwrap();
        quinn::ClientConfig::new(Arc::new(config))
    }

    /// A connection of an admitted peer that does not behave like a link.
    async fn connection(&self) -> quinn::Connection {
        let hour = time::Duration::hours(1);
        let crypto = credentials(&self.authority, Role::Relay, "rude", hour).client();
        let config = quinn::ClientConfig::new(crypto);
        dialler().connect_with(config, self.address, SERVER_NAME).unwrap().await.unwrap()
    }

    /// Such a connection and its UNIX sockets.
    async fn sockets(&self) -> (quinn::Connection, SocketPair) {
        let connection = self.connection().await;
        let sockets = unix_sockets::connect(&connection, &node_a()).await.unwrap();
        (connection, sockets)
    }
}

/// The identity of the listener.
fn node_a() -> Identity {
    Identity { role: Role::Node, name: "a".to_owned() }
}

fn request(payload: &'static str) -> BytesMut {
    let mut bytes = BytesMut::new();
    Frame { kind: FrameKind::Request, number: 1, payload: payload.into() }.put(&mut bytes);
    bytes
}

fn credentials(
    authority: &CertificateAuthority,
    role: Role,
    name: &str,
    validity: time::Duration,
) -> Credentials {
    let identity = Identity { role, name: name.to_owned() };
    let now = OffsetDateTime::now_utc();
    let issued =
        authority.issue_for(&identity, now - time::Duration::hours(1), now + validity).unwrap();
    let ca = authority.certificate_pem();
    Credentials::from_pem(ca, &issued.certificate_pem, &issued.key_pem).unwrap()
}

fn dialler() -> quinn::Endpoint {
    quinn::Endpoint::client("127.0.0.1:0".parse().unwrap()).unwrap()
}

async fn eventually(what: &str, condition: impl Fn() -> bool) {
    let looked = async {
        while !condition() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    assert!(tokio::time::timeout(PATIENCE, looked).await.is_ok(), "{what}");
}

fn read(counter: &AtomicU64) -> u64 {
    counter.load(Ordering::Relaxed)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_without_a_certificate_is_refused() {
    let server = TestServer::new();
    let config = server.anonymous();
    if let Ok(connection) =
        dialler().connect_with(config, server.address, SERVER_NAME).unwrap().await
    {
        // In TLS 1.3 the client gets the refusal only after its own handshake is complete.
        connection.closed().await;
    }
    let stats = server.listener.stats();
    eventually("it is counted", || read(&stats.handshakes_refused) == 1).await;
    assert_eq!(read(&stats.connections_accepted), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_certificate_that_expired_meanwhile_does_not_reconnect() {
    let server = TestServer::new();
    let validity = time::Duration::seconds(3);
    let link = server.link_for("r", validity);
    link.request("hello").await.unwrap();
    expire(validity).await;
    link.send("close the connection").unwrap();
    let stats = server.listener.stats();
    eventually("the handshake is refused", || read(&stats.handshakes_refused) > 0).await;
    assert_eq!(read(&stats.connections_accepted), 1);
}

/// Waits until certificates with this validity have expired.
async fn expire(validity: time::Duration) {
    let until = OffsetDateTime::now_utc() + validity + time::Duration::seconds(1);
    eventually("it expires", || OffsetDateTime::now_utc() > until).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_refusal_of_an_expired_certificate_names_its_owner_and_the_date() {
    let server = TestServer::new();
    let validity = time::Duration::seconds(2);
    let late = credentials(&server.authority, Role::Relay, "late", validity);
    let old = credentials(&server.authority, Role::Node, "old", validity);
    let dial = |credentials: &Credentials, address| {
        let config = quinn::ClientConfig::new(credentials.client());
        dialler().connect_with(config, address, SERVER_NAME).unwrap()
    };
    expire(validity).await;
    let sentence = |error: quinn::ConnectionError, name: &str| {
        let (text, whose) =
            (error.to_string(), format!("the certificate of tributary:{name} expired on 20"));
        assert!(text.contains(&whose) && text.ends_with(" UTC"), "{text}");
    };
    // The server refuses the client after the client believes that it is connected.
    let refused = match dial(&late, server.address).await {
        Ok(connection) => connection.closed().await,
        Err(error) => error,
    };
    sentence(refused, "relay/late");
    // The client refuses the server.
    server.listener.replace_credentials(&old);
    let hour = time::Duration::hours(1);
    let good = credentials(&server.authority, Role::Relay, "r", hour);
    sentence(dial(&good, server.address).await.unwrap_err(), "node/old");
}

#[tokio::test(flavor = "multi_thread")]
async fn random_bytes_in_a_stream_close_that_connection_only() {
    let server = TestServer::new();
    let good = server.link();
    good.request("hello").await.unwrap();
    for seed in 1..=32_u64 {
        let connection = server.connection().await;
        let mut state = seed;
        let bytes: Vec<u8> = std::iter::repeat_with(|| {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            state.to_le_bytes()[3] | 0x80
        })
        .take(4_096)
        .collect();
        let mut stream = if seed % 2 == 0 {
            connection.open_bi().await.unwrap().0
        } else {
            connection.open_uni().await.unwrap()
        };
        // The listener may close the connection before it has read everything.
        drop(stream.write_all(&bytes).await);
        let closed = tokio::time::timeout(PATIENCE, connection.closed()).await.unwrap();
        assert!(matches!(closed, quinn::ConnectionError::ApplicationClosed(_)), "{closed}");
        assert_eq!(read(&server.listener.stats().frames_malformed), seed);
    }
    good.request("still here").await.unwrap();
    assert_eq!(read(&server.listener.stats().connections_accepted), 33);
}

#[tokio::test(flavor = "multi_thread")]
async fn unix_sockets_close_with_their_connection() {
    let server = TestServer::new();
    let (connection, mut sockets) = server.sockets().await;
    // The first request never gets a reply. The second one does.
    for payload in ["endless", "hello"] {
        sockets.requests.write_all(&mut [IoSlice::new(&request(payload))]).await.unwrap();
    }
    let reply = Frame::read(&mut sockets.replies).await.unwrap();
    assert_eq!((reply.kind, &reply.payload[..]), (FrameKind::Reply, &b"hello"[..]));
    connection.close(CloseCode::Done.code(), b"but I keep the sockets");
    let reply = tokio::time::timeout(PATIENCE, sockets.replies.read_u8()).await.unwrap();
    assert!(reply.is_err(), "{reply:?}");
    // The message is never complete, so it gives the listener no reason of its own to close.
    let (mut part, payload) = (BytesMut::new(), vec![0; FRAME_BYTES_MAX].into());
    Frame { kind: FrameKind::Message, number: 0, payload }.put_header(&[], &mut part);
    let until_closed = async {
        while sockets.messages.write_all(&mut [IoSlice::new(&part)]).await.is_ok() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    tokio::time::timeout(PATIENCE, until_closed).await.unwrap();
    let stats = server.listener.stats();
    eventually("it is no longer counted", || read(&stats.connections_open) == 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn random_bytes_in_a_unix_socket_close_its_connection() {
    let server = TestServer::new();
    for is_of_messages in [false, true] {
        let (connection, mut sockets) = server.sockets().await;
        let SocketPair { requests, messages, .. } = &mut sockets;
        let socket = if is_of_messages { messages } else { requests };
        socket.write_all(&mut [IoSlice::new(&[0xff; 64])]).await.unwrap();
        let closed = tokio::time::timeout(PATIENCE, connection.closed()).await.unwrap();
        assert!(matches!(closed, quinn::ConnectionError::ApplicationClosed(_)), "{closed}");
    }
    assert_eq!(read(&server.listener.stats().frames_malformed), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_question_is_accepted_once_and_only_while_its_connection_is_open() {
    let server = TestServer::new();
    let (connection, _sockets) = server.sockets().await;
    let unused = server.connection().await;
    let stats = server.listener.stats();
    eventually("both are connected", || read(&stats.connections_open) == 2).await;
    unused.close(CloseCode::Done.code(), b"too early");
    eventually("one is closed", || read(&stats.connections_open) == 1).await;
    for connection in [connection, unused] {
        assert!(unix_sockets::connect(&connection, &node_a()).await.is_none());
    }
    assert_eq!(read(&stats.shortcuts_taken), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_oversized_request_or_reply_harms_no_other_request() {
    let server = TestServer::new();
    let link = server.link();
    link.request("hello").await.unwrap();
    let other = tokio::spawn({
        let link = link.clone();
        async move { link.request("endless").await }
    });
    let stats = server.listener.stats();
    eventually("the other is under way", || read(&stats.requests_received) == 2).await;
    let request = link.request(vec![0; FRAME_BYTES_MAX + 1]).await;
    assert!(matches!(request, Err(RequestError::Refused(_))), "{request:?}");
    let reply = link.request("too long").await;
    assert!(matches!(reply, Err(RequestError::Refused(_))), "{reply:?}");
    assert!(!other.is_finished());
    assert_eq!(read(&stats.connections_accepted), 1);
    other.abort();
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_beyond_the_limit_of_a_link_are_not_sent() {
    let server = TestServer::new();
    let link = server.link();
    link.request("hello").await.unwrap();
    let mut callers = tokio::task::JoinSet::new();
    for _ in 0..=LINK_REQUESTS_MAX {
        let link = link.clone();
        callers.spawn(async move { link.request("endless").await });
    }
    let first = tokio::time::timeout(PATIENCE, callers.join_next()).await.unwrap();
    let error = first.unwrap().unwrap().unwrap_err();
    assert!(matches!(error, RequestError::QueueFull(_)) && !error.was_sent(), "{error:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_backs_off_if_its_connections_are_closed_at_once() {
    let server = TestServer::new();
    let _link = server.link_for("unwelcome", time::Duration::hours(1));
    tokio::time::sleep(Duration::from_secs(3)).await;
    let dialled = read(&server.listener.stats().identities_refused);
    assert!((2..=20).contains(&dialled), "{dialled} times in 3 s");
}

#[tokio::test(flavor = "multi_thread")]
async fn abandoned_handshakes_do_not_block_other_peers() {
    let server = TestServer::new();
    let sink = UdpSocket::bind("127.0.0.1:0").unwrap();
    sink.set_read_timeout(Some(PATIENCE)).unwrap();
    let (dialler, to) = (dialler(), sink.local_addr().unwrap());
    let (mut initials, mut seen) = (Vec::new(), BTreeSet::new());
    let mut buffer = [0; 2_048];
    let wanted = 2 * HANDSHAKES_MAX;
    let mut dialled = Vec::new();
    while initials.len() < wanted {
        dialled.push(dialler.connect_with(server.anonymous(), to, SERVER_NAME).unwrap());
        let bytes = sink.recv(&mut buffer).unwrap();
        // RFC 9000, 17.2: an Initial packet, and the connection id that its sender chose.
        let id = buffer[6..6 + usize::from(buffer[5])].to_vec();
        if buffer[0] & 0xf0 == 0xc0 && seen.insert(id) {
            initials.push(buffer[..bytes].to_vec());
        }
    }
    drop(dialled);
    for initial in &initials {
        sink.send_to(initial, server.address).unwrap();
    }
    // The burst may cost a valid datagram, and so a retransmission. But the link must not wait
    // until the abandoned handshakes time out.
    let link = server.link();
    let answered = async { while link.request("hello").await.is_err() {} };
    tokio::time::timeout(HANDSHAKE_WAIT - Duration::from_secs(1), answered).await.unwrap();
}
