//! The gateway as a service: what it tells its operators, and SIGHUP.

mod proxy;

use std::fs::{self, File};
use std::io::Write as _;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::sys::stat::Mode;
use nix::unistd::{Pid, mkfifo};
use serde_json::Value;
use time::OffsetDateTime;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tributary_client::Credentials;
use tributary_testnet::reserve_address;
use tributary_transport::authority::CertificateAuthority;

use super::refusals::{fill_room, tls_client};
use super::{Api, new_key};
use crate::cluster::{Cluster, SMALL, program, scratch, shown, text, wait_until};

const WAIT: Duration = Duration::from_secs(60);

/// A gateway whose log is in a file.
struct Service {
    api: Api,
    log: PathBuf,
}

impl Service {
    /// It has no address until [`Self::wait_until_listening`].
    fn spawn(mut command: Command, key: &str, log: PathBuf) -> Self {
        let gateway = command.stderr(File::create(&log).unwrap()).spawn().unwrap();
        let agent = ureq::Agent::config_builder().http_status_as_error(false).proxy(None).build();
        let api = Api { gateway, url: String::new(), key: key.to_owned(), agent: agent.into() };
        Self { api, log }
    }

    fn wait_until_listening(&mut self) {
        self.api.url = self.logs("listening at ");
    }

    /// Waits for a line of the log, and returns what follows this part of it.
    fn logs(&self, part: &str) -> String {
        let rest = || {
            let log = fs::read_to_string(&self.log).unwrap();
            Some(log.split_once(part)?.1.split_once('\n')?.0.to_owned())
        };
        wait_until(part, WAIT, || rest().is_some());
        rest().unwrap()
    }
}

/// The port of `http`.
struct Probe(String, ureq::Agent);

impl Probe {
    fn get(&self, page: &str) -> (u16, String) {
        let mut reply = self.1.get(format!("http://{}/{page}", self.0)).call().unwrap();
        (reply.status().as_u16(), reply.body_mut().read_to_string().unwrap())
    }

    fn metric(&self, series: &str) -> i64 {
        let page = self.get("metrics").1;
        let value = page.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
        value.unwrap_or_else(|| panic!("{series} in {page}")).parse().unwrap()
    }

    /// Of the two user chains and the HF chain.
    fn reached(&self) -> [i64; 3] {
        [1, 2, 3].map(|it| self.metric(&format!("tributary_chain_reachable{{chain=\"{it}\"}}")))
    }

    /// Of the front-end's certificate, of that for HTTPS, and the earlier one.
    fn ends(&self) -> [i64; 3] {
        let named = |name| {
            format!("tributary_named_certificate_end_timestamp_seconds{{certificate=\"{name}\"}}")
        };
        let first = "tributary_certificate_end_timestamp_seconds".to_owned();
        [named("front-end"), named("https"), first].map(|series| self.metric(&series))
    }

    fn limit(&self, name: &str) -> [i64; 2] {
        let labels = format!("{{limit=\"{name}\",scope=\"process\"}}");
        ["used", "max"].map(|it| self.metric(&format!("tributary_limit_{it}{labels}")))
    }
}

fn hang_up(child: &Child) {
    kill(Pid::from_raw(child.id().try_into().unwrap()), Signal::SIGHUP).unwrap();
}

/// Writes a certificate of the front-end's identity into a folder, and returns its end.
fn issue(cluster: &Cluster, folder: &str, days: i64) -> i64 {
    let path = |name: &str| cluster.path().join(name);
    let read = |name| fs::read_to_string(path(name)).unwrap();
    let authority = CertificateAuthority::load(&read("ca/ca.pem"), &read("ca/ca.key.pem")).unwrap();
    let [ca, certificate, key] =
        ["ca/ca.pem", "front-end/certificate.pem", "front-end/key.pem"].map(path);
    let front_end = Credentials::load(&ca, &certificate, &key).unwrap();
    let day = |number| OffsetDateTime::now_utc() + time::Duration::days(number);
    let (begin, end) = (day(-1), day(days));
    let issued = authority.issue_for(front_end.identity(), begin, end).unwrap();
    fs::create_dir_all(path(folder)).unwrap();
    fs::write(path(folder).join("key.pem"), issued.key_pem).unwrap();
    fs::write(path(folder).join("certificate.pem"), issued.certificate_pem).unwrap();
    end.unix_timestamp()
}

fn serves(api: &Api, cluster: &Cluster, certificate: &Path) -> bool {
    let mut tls = tls_client(cluster);
    tls.complete_io(&mut TcpStream::connect(api.address()).unwrap()).unwrap();
    tls.peer_certificates().unwrap()[0] == CertificateDer::from_pem_file(certificate).unwrap()
}

fn start(cluster: &Cluster) -> (Service, Probe) {
    let key = new_key(cluster, "--scopes", "pay");
    let http = reserve_address().unwrap();
    let settings = format!(
        "client = 'client.toml'\napi_keys = 'api-keys'\nlisten = '127.0.0.1:0'\nhttp = '{http}'\n\
         [https]\ncertificate = 'https/certificate.pem'\nkey = 'https/key.pem'\n"
    );
    let file = cluster.path().join("gateway.toml");
    fs::write(&file, settings).unwrap();
    let command = cluster.command(&["run", "gateway", "--config", shown(&file)]);
    let service = Service::spawn(command, &key, cluster.path().join("gateway.log"));
    wait_until("the port", WAIT, || TcpStream::connect(http).is_ok());
    let probe = Probe(http.to_string(), service.api.agent.clone());
    (service, probe)
}

#[test]
fn a_gateway_tells_what_it_cannot_reach_and_takes_new_certificates() {
    let cluster = Cluster::up(SMALL);
    let (front_end, https) = (issue(&cluster, "front-end", 20), issue(&cluster, "https", 10));
    cluster.signal("router-1", Signal::SIGSTOP);
    let (mut gateway, probe) = start(&cluster);
    let (status, reasons) = probe.get("readyz");
    assert!(status == 503 && reasons.contains("waiting for a router"), "{reasons}");
    assert_eq!(probe.get("healthz").0, 200);
    assert_eq!((probe.reached(), probe.ends()), ([0; 3], [front_end, https, https]));
    hang_up(&gateway.api.gateway);
    cluster.signal("router-1", Signal::SIGCONT);
    gateway.wait_until_listening();
    wait_until("ready", WAIT, || probe.get("readyz").0 == 200);

    let room = fill_room(&gateway.api, &cluster, &gateway.api.key);
    assert_eq!(probe.limit("gateway_body_bytes"), [128 << 20, 256 << 20]);
    assert_eq!(probe.limit("gateway_body_bytes_of_key"), [128 << 20; 2]);
    assert_eq!(probe.limit("gateway_connections"), [16, 16_384]);
    assert_eq!(probe.metric("tributary_gateway_connections_total{protocol=\"http/1.1\"}"), 16);
    assert_eq!(probe.limit("gateway_http2_requests"), [0, 16_384]);
    assert_eq!(probe.limit("gateway_streams"), [0, 2_048]);
    let said = ["this machine's gateway has 134217728 of", "certificate of this machine's gateway"];
    cluster.says("status --wait 30s", 0, &said);
    drop(room);

    let (front_end, https) = (issue(&cluster, "front-end", 30), issue(&cluster, "https", 40));
    hang_up(&gateway.api.gateway);
    wait_until("new ends", WAIT, || probe.ends() == [front_end, https, front_end]);
    fs::write(cluster.path().join("https/key.pem"), "half a k").unwrap();
    hang_up(&gateway.api.gateway);
    gateway.logs("the HTTPS certificate from before stays in use");
    assert!(serves(&gateway.api, &cluster, &cluster.path().join("https/certificate.pem")));

    cluster.signal("hf-1", Signal::SIGSTOP);
    wait_until("a silent chain", WAIT, || probe.reached() == [1, 1, 0]);
    let (status, page) = (probe.get("readyz").0, probe.get("status").1);
    cluster.signal("hf-1", Signal::SIGCONT);
    let reasons = &serde_json::from_str::<Value>(&page).unwrap()["reasons"];
    assert!(status == 503 && reasons.to_string().contains("cannot reach chain 3"), "{page}");
    gateway.logs("the gateway cannot reach chain 3");
    gateway.logs("the gateway reaches chain 3 again");
    wait_until("ready again", WAIT, || probe.get("readyz").0 == 200);
    drop(gateway);
    cluster.says("status --wait 30s", 0, &["this machine's gateway does not answer"]);

    // Without this file, `status` knows only what it would on another machine.
    fs::remove_file(cluster.path().join("gateway.toml")).unwrap();
    cluster.run(&["cluster", "restart", "router-1"]);
    let status = || text(&cluster.command(&["status"]).output().unwrap().stdout);
    wait_until("the gateway is missed", WAIT, || status().contains("Payments over HTTP fail"));
    cluster.run(&["status", "--forget-gateways", "--wait", "30s"]);
    assert!(!status().contains("-gateway of"));
}

#[test]
fn no_role_dies_of_sighup_while_it_still_reads_its_settings() {
    let folder = scratch();
    let settings = folder.path().join("settings.toml");
    mkfifo(&settings, Mode::S_IRWXU).unwrap();
    for role in ["gateway", "router", "relay", "shard-node", "hf-aggregator"] {
        let mut command = Command::new(program());
        command.args(["run", role, "--config", shown(&settings)]).stderr(Stdio::piped());
        let child = command.spawn().unwrap();
        // This returns when the role has opened the pipe too.
        let mut pipe = File::create(&settings).unwrap();
        pipe.write_all(b"no TOML").unwrap();
        hang_up(&child);
        drop(pipe);
        let output = child.wait_with_output().unwrap();
        assert_eq!(output.status.code(), Some(1), "{role}: {}", output.status);
        assert!(text(&output.stderr).contains("settings.toml"), "{}", text(&output.stderr));
    }
}
