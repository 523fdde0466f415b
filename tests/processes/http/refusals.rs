//! Requests that are refused before their body is read. The caller gets the reply all the same.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::time::Duration;

use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use tributary_transport::authority::SERVER_NAME;

use super::{Api, new_key};
use crate::cluster::{Cluster, SMALL, shown};

const JSON: &str = "Content-Type: application/json\r\n";
const EXPECT: &str = "Expect: 100-continue\r\n";
const BATCH_BYTES: usize = 5_000_000;

pub trait Socket: Read + Write {}
impl<T: Read + Write> Socket for T {}

/// A caller that reads nothing until it has sent everything, as most do.
pub struct Connection(pub BufReader<Box<dyn Socket>>);

impl Connection {
    pub fn open(api: &Api, cluster: &Cluster) -> Self {
        let stream = TcpStream::connect(api.address()).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        if api.url.starts_with("http://") {
            return Self(BufReader::new(Box::new(stream)));
        }
        Self(BufReader::new(Box::new(StreamOwned::new(tls_client(cluster), stream))))
    }

    /// `headers` are whole lines.
    pub fn head(&mut self, request: &str, key: &str, headers: &str) {
        let head = format!("{request} HTTP/1.1\r\nAuthorization: Bearer {key}\r\n{headers}\r\n");
        self.send(head.as_bytes());
    }

    fn send(&mut self, bytes: &[u8]) {
        self.0.get_mut().write_all(bytes).and_then(|()| self.0.get_mut().flush()).unwrap();
    }

    /// The status, and whether the connection ends.
    pub fn reply(&mut self) -> (u16, bool) {
        let lines = (&mut self.0).lines().map(Result::unwrap);
        let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
        let headers: BTreeMap<_, _> = head.iter().filter_map(|it| it.split_once(": ")).collect();
        let length = headers.get("content-length").map_or(0, |it| it.parse().unwrap());
        self.0.read_exact(&mut vec![0; length]).unwrap();
        (head[0][9..12].parse().unwrap(), headers.get("connection") == Some(&"close"))
    }
}

pub fn tls_client(cluster: &Cluster) -> ClientConnection {
    ClientConnection::new(Arc::new(tls_config(cluster)), SERVER_NAME.try_into().unwrap()).unwrap()
}

pub fn tls_config(cluster: &Cluster) -> ClientConfig {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(cluster.path().join("ca/ca.pem")).unwrap()).unwrap();
    ClientConfig::builder().with_root_certificates(roots).with_no_client_auth()
}

/// Takes all of a key's room for bodies, until the connections are dropped.
pub fn fill_room(api: &Api, cluster: &Cluster, key: &str) -> Vec<Connection> {
    let announce = |_| {
        let mut connection = Connection::open(api, cluster);
        let headers = format!("{JSON}{EXPECT}Content-Length: {}\r\n", 8 << 20);
        connection.head("POST /v1/payments", key, &headers);
        assert_eq!(connection.reply().0, 100);
        connection
    };
    (0..16).map(announce).collect()
}

#[test]
fn an_early_refusal_reaches_a_caller_that_still_sends() {
    let cluster = Cluster::up(SMALL);
    let [certificate, key] =
        ["certificate.pem", "key.pem"].map(|it| cluster.path().join("router-1").join(it));
    let https = ["--certificate", shown(&certificate), "--key", shown(&key)];
    for options in [&[][..], &https] {
        let api = Api::start(&cluster, options);
        let [reader, full] = ["read", "pay"].map(|it| new_key(&cluster, "--scopes", it));
        let _room = fill_room(&api, &cluster, &full);
        let own = api.key.as_str();
        let long = format!("X-Long: {}\r\n", "x".repeat(100_000));
        for (status, request, key, headers, bytes) in [
            (429, "POST /v1/payments", &*full, JSON, BATCH_BYTES),
            (401, "POST /v1/payments", "wrong", JSON, BATCH_BYTES),
            (401, "POST /v1/refunds", "wrong", JSON, BATCH_BYTES),
            (400, "POST /v1/payments?dry_run=true", own, JSON, BATCH_BYTES),
            (403, "GET /v1/webhooks", &*reader, JSON, BATCH_BYTES),
            (404, "POST /v1/payment", own, JSON, BATCH_BYTES),
            (405, "PUT /v1/payments", own, JSON, BATCH_BYTES),
            (413, "POST /v1/payments", own, JSON, 20_000_000),
            (415, "POST /v1/payments", own, "", BATCH_BYTES),
            (431, "POST /v1/payments", own, &*long, BATCH_BYTES),
        ] {
            let open = |more: &str| {
                let mut connection = Connection::open(&api, &cluster);
                connection.head(request, key, &format!("{headers}{more}"));
                connection
            };
            check(status, &api, bytes, open);
        }

        let mut endless = Connection::open(&api, &cluster);
        endless.head("POST /v1/payments", "wrong", "Content-Length: 99999999999\r\n");
        let mebibyte = vec![b' '; 1 << 20];
        let sent = (0..200).take_while(|_| endless.0.get_mut().write_all(&mebibyte).is_ok());
        assert!((63..200).contains(&sent.count()));
    }
}

/// Sends a body in each way that HTTP/1.1 has. `open` sends the head, with further headers.
fn check(status: u16, api: &Api, bytes: usize, open: impl Fn(&str) -> Connection) {
    let (body, length) = (vec![b' '; bytes], format!("Content-Length: {bytes}\r\n"));
    let mut plain = open(&length);
    plain.send(&body);
    let ends = matches!(status, 413 | 431);
    assert_eq!(plain.reply(), (status, ends));
    if !ends {
        plain.head("GET /v1/assets", &api.key, "");
        assert_eq!(plain.reply(), (200, false), "after {status}");
    }
    assert_eq!(open(&format!("{EXPECT}{length}")).reply(), (status, true));
    for more in [EXPECT, "Connection: close\r\n"] {
        let mut hasty = open(&format!("{more}{length}"));
        hasty.send(&body);
        assert_eq!(hasty.reply(), (status, true), "{more}");
    }
    let mut chunked = open("Transfer-Encoding: chunked\r\n");
    chunked.send(&[format!("{bytes:x}\r\n").as_bytes(), &body, b"\r\n0\r\n\r\n"].concat());
    assert_eq!(chunked.reply(), (status, true));
}
