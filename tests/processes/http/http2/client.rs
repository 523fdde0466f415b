//! A caller with one connection of HTTP/2.

use std::future::poll_fn;
use std::sync::Arc;

use bytes::Bytes;
use h2::SendStream;
use h2::client::{Builder, ResponseFuture, SendRequest};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::task::JoinHandle;
use tokio_rustls::TlsConnector;
use tributary_transport::authority::SERVER_NAME;

use crate::cluster::Cluster;
use crate::http::refusals::tls_config;
use crate::http::{Api, Reply};

type Headers<'a> = &'a [(&'a str, &'a str)];

trait Socket: AsyncRead + AsyncWrite + Unpin + Send {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send> Socket for T {}

pub struct Client {
    pub sender: SendRequest<Bytes>,
    pub connection: JoinHandle<Result<(), h2::Error>>,
    url: String,
    key: String,
}

impl Client {
    pub async fn open(api: &Api, cluster: &Cluster) -> Self {
        Self::with_window(api, cluster, 65_535).await
    }

    /// It takes this many bytes of a reply before they are read.
    pub async fn with_window(api: &Api, cluster: &Cluster, bytes: u32) -> Self {
        let stream = TcpStream::connect(api.address()).await.unwrap();
        stream.set_nodelay(true).unwrap();
        let mut socket: Box<dyn Socket> = Box::new(stream);
        if api.url.starts_with("https:") {
            let mut config = tls_config(cluster);
            config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
            let tls = TlsConnector::from(Arc::new(config));
            socket = Box::new(tls.connect(SERVER_NAME.try_into().unwrap(), socket).await.unwrap());
        }
        let mut builder = Builder::new();
        builder.initial_window_size(bytes).initial_connection_window_size(16 << 20);
        let (sender, connection) = builder.handshake(socket).await.unwrap();
        let connection = tokio::spawn(connection);
        Self { sender, connection, url: api.url.clone(), key: api.key.clone() }
    }

    /// Sends a head, such as `GET /v1/assets`. A `POST` is left open for its body.
    pub fn begin(&self, line: &str, headers: Headers) -> (ResponseFuture, SendStream<Bytes>) {
        self.try_begin(line, headers).unwrap()
    }

    pub fn try_begin(
        &self,
        line: &str,
        headers: Headers,
    ) -> Result<(ResponseFuture, SendStream<Bytes>), h2::Error> {
        let ((method, path), bearer) =
            (line.split_once(' ').unwrap(), format!("Bearer {}", self.key));
        let usual = [("authorization", bearer.as_str()), ("content-type", "application/json")];
        let usual = usual.iter().filter(|it| headers.iter().all(|given| given.0 != it.0));
        let mut request =
            ureq::http::Request::builder().method(method).uri(self.url.clone() + path);
        for (name, value) in usual.chain(headers) {
            request = request.header(*name, *value);
        }
        self.sender.clone().send_request(request.body(()).unwrap(), method != "POST")
    }

    pub async fn ask(&self, line: &str, headers: Headers<'_>) -> Reply {
        read(self.begin(line, headers).0).await.unwrap()
    }

    /// Declares no length by itself, and reads nothing until it has sent everything.
    pub async fn post(&self, path: &str, headers: Headers<'_>, body: impl ToString) -> Reply {
        let (reply, mut stream) = self.begin(&format!("POST {path}"), headers);
        let mut body = Bytes::from(body.to_string());
        while !body.is_empty() {
            stream.reserve_capacity(body.len());
            let bytes = poll_fn(|context| stream.poll_capacity(context)).await.unwrap().unwrap();
            stream.send_data(body.split_to(bytes.min(body.len())), false).unwrap();
        }
        stream.send_data(body, true).unwrap();
        read(reply).await.unwrap()
    }

    /// Begins a payment without a length, and returns when the gateway asks for its body.
    pub async fn announce(&self, key: &str) -> (ResponseFuture, SendStream<Bytes>) {
        let headers = [("expect", "100-continue"), ("idempotency-key", key)];
        let (mut reply, stream) = self.begin("POST /v1/payments", &headers);
        let interim = poll_fn(|context| reply.poll_informational(context)).await;
        assert_eq!(interim.unwrap().unwrap().status(), 100);
        (reply, stream)
    }
}

pub async fn read(reply: ResponseFuture) -> Result<Reply, h2::Error> {
    let ((head, mut body), mut bytes) = (reply.await?.into_parts(), Vec::new());
    while let Some(chunk) = body.data().await.transpose()? {
        body.flow_control().release_capacity(chunk.len())?;
        bytes.extend(chunk);
    }
    let text = String::from_utf8(bytes).unwrap();
    let json = serde_json::from_str(&text).unwrap_or_default();
    Ok(Reply { status: head.status.as_u16(), headers: head.headers, text, json })
}
