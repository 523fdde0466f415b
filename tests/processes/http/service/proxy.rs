//! The gateway behind a real nginx: with the manual's configuration, and with a bare `proxy_pass`.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::process::{Child, Command};
use std::time::Duration;
use std::{fs, thread};

use serde_json::json;
use tempfile::TempDir;
use tributary_testing::needs;
use tributary_testnet::reserve_address;

use super::WAIT;
use crate::cluster::{Cluster, SMALL, scratch, shown, text, wait_until};
use crate::data::code_blocks;
use crate::http::{Api, payment, with};

/// Debian leaves this folder out of the path of all users but root.
const NGINX: &str = "/usr/sbin/nginx";
const STATEMENT: &str = "/v1/merchants/shop/statement";
const PAGE: &str = "/app/merchants/shop/statement?from=2020-01-01&to=2099-01-01&format=csv";
const CURL_TRUNCATED: i32 = 18;
const CURL_TIMED_OUT: i32 = 28;

struct Nginx {
    process: Child,
    folder: TempDir,
    key: String,
    /// The URLs of its two servers.
    manual: String,
    bare: String,
}

impl Nginx {
    fn start(upstream: &str, key: &str) -> Self {
        let (folder, [manual, bare]) = (scratch(), [(); 2].map(|()| reserve_address().unwrap()));
        let certify = "req -x509 -nodes -newkey ed25519 -subj /CN=proxy -keyout privkey.pem \
                       -out fullchain.pem -addext subjectAltName=IP:127.0.0.1";
        let made = Command::new("openssl").args(certify.split(' ')).current_dir(&folder).output();
        assert!(made.unwrap().status.success());
        let of_manual = code_blocks("docs/operate/proxy.md", "## nginx")[0]
            .trim_start_matches("nginx")
            .replace("listen 443", &format!("listen {manual}"))
            .replace("127.0.0.1:8080", upstream)
            .replace("/etc/nginx/", "");
        let paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
        let paths = paths.map(|it| format!("{it}_temp_path {it};")).concat();
        // HTTP/1.0 is the default before nginx 1.29.7.
        let settings = format!(
            "daemon off; master_process off; pid pid; error_log stderr; events {{}}
             http {{ access_log off; {paths} {of_manual} server {{ listen {bare};
             location / {{ proxy_pass http://{upstream}; proxy_http_version 1.0; }} }} }}"
        );
        fs::write(folder.path().join("nginx.conf"), settings).unwrap();
        let options = ["-c", "nginx.conf", "-p", shown(folder.path())];
        let nginx = Self {
            process: Command::new(NGINX).args(options).spawn().unwrap(),
            folder,
            key: key.to_owned(),
            manual: format!("https://{manual}"),
            bare: format!("http://{bare}"),
        };
        wait_until("nginx", WAIT, || {
            [manual, bare].iter().all(|it| TcpStream::connect(it).is_ok())
        });
        nginx
    }

    /// Checks curl's exit code and the reply's status, and returns the body.
    #[track_caller]
    fn curl(&self, server: &str, path: &str, options: &[&str], expected: (i32, &str)) -> String {
        let usual = "-s --noproxy * --cacert fullchain.pem -b jar -c jar -w %{stderr}%{http_code}";
        let mut curl = Command::new("curl");
        curl.current_dir(&self.folder).args(usual.split(' ')).args(["--oauth2-bearer", &self.key]);
        let output = curl.args(options).arg(format!("{server}{path}")).output().unwrap();
        let (status, body) = (text(&output.stderr), text(&output.stdout));
        assert_eq!(
            (output.status.code().unwrap(), &*status),
            expected,
            "{server}{path}: {body:.400}"
        );
        body
    }

    fn pay(&self, keys: std::ops::Range<u32>) {
        let keyed = |key: u32| with(payment(1), &json!({"idempotency_key": key.to_string()}));
        // nginx's own limit for a body is 1 MiB.
        let batch = json!(Vec::from_iter(keys.map(keyed))).to_string() + &" ".repeat(2 << 20);
        fs::write(self.folder.path().join("batch"), batch).unwrap();
        let options = ["-HContent-Type:application/json", "-HPrefer:wait=60", "-d@batch"];
        self.curl(&self.manual, "/v1/payments", &options, (0, "207"));
    }
}

impl Drop for Nginx {
    fn drop(&mut self) {
        if let Err(error) = self.process.kill().and_then(|()| self.process.wait()) {
            eprintln!("cannot stop nginx: {error}");
        }
    }
}

/// A way to the gateway that closes each connection after 10,000 bytes, as a crash would.
fn breaking_link(api: &Api) -> SocketAddr {
    let (listener, target) = (TcpListener::bind("127.0.0.1:0").unwrap(), api.address().to_owned());
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for proxy in listener.incoming().map(Result::unwrap) {
            let gateway = TcpStream::connect(&target).unwrap();
            let [mut from, mut to] = [&proxy, &gateway].map(|it| it.try_clone().unwrap());
            thread::spawn(move || io::copy(&mut from, &mut to));
            thread::spawn(move || {
                io::copy(&mut gateway.take(10_000), &mut &proxy)?;
                proxy.shutdown(Shutdown::Both)
            });
        }
    });
    address
}

#[test]
fn behind_nginx_a_download_is_whole_or_fails() {
    if ![NGINX, "curl", "openssl"].into_iter().all(needs::has_program) {
        return;
    }
    let cluster = Cluster::up(SMALL);
    cluster.open_market();
    let api = Api::start(&cluster, &[]);
    let nginx = Nginx::start(api.address(), &api.key);
    let broken = Nginx::start(&breaking_link(&api).to_string(), &api.key);
    let csv = format!("{STATEMENT}?format=csv");
    nginx.pay(0..300);
    for (proxy, code) in [(&nginx, 0), (&broken, CURL_TRUNCATED)] {
        let form = [format!("-dkey={}", api.key), format!("-HOrigin:{}", proxy.manual)];
        proxy.curl(&proxy.manual, "/app/sign-in", &[&form[0], &form[1]], (0, "303"));
        for server in [&proxy.manual, &proxy.bare] {
            for path in [csv.as_str(), PAGE] {
                let lines = proxy.curl(server, path, &[], (code, "200")).lines().count();
                assert_eq!(lines == 303, code == 0, "{server}{path}: {lines}");
            }
        }
    }
    for server in [&nginx.manual, &nginx.bare] {
        let options = ["-HAccept:text/event-stream", "--max-time", "4"];
        let events = nginx.curl(server, "/v1/events", &options, (CURL_TIMED_OUT, "200"));
        assert!(events.contains("retry:"), "{events:.400}");
    }
    nginx.curl(&nginx.manual, &csv, &["--http1.0"], (0, "505"));

    nginx.pay(300..3_000);
    assert!(nginx.curl(&nginx.manual, STATEMENT, &[], (0, "200")).len() > 1 << 20);
    assert!(nginx.curl(&nginx.bare, STATEMENT, &[], (0, "400")).contains("proxy_http_version 1.1"));
    drop(api);
    idle_connections_end_at_the_set_time(&cluster);
}

fn idle_connections_end_at_the_set_time(cluster: &Cluster) {
    let api = Api::with_settings(cluster, cluster.dir(), "idle_timeout_seconds = 1");
    let http2 = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
    for start in ["GET /v1/problems HTTP/1.1\r\nHost: a\r\n\r\n", http2] {
        let mut stream = TcpStream::connect(api.address()).unwrap();
        // Without the setting, the connection would last for 30 s.
        stream.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
        stream.write_all(start.as_bytes()).unwrap();
        assert!(stream.read_to_end(&mut Vec::new()).unwrap() > 0);
    }
}
