//! A real Prometheus that scrapes a cluster, with the rules and the dashboard of `deploy/monitoring`.

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};
use tributary_service::Topology;
use tributary_service::forecast::NOTICE;
use tributary_service::limits::{Limit, NEAR_PERCENT};
use tributary_testnet::reserve_address;

use super::SEEN_WITHIN;
use crate::cluster::{scratch, text, wait_until};
use crate::data::tests_folder;

/// The metrics of roles and settings that the scraped cluster lacks.
const HISTORY: [&str; 6] = [
    "tributary_alerts_",
    "tributary_backup_",
    "tributary_member_",
    "tributary_observer_",
    "tributary_packs_",
    "tributary_warehouse_",
];

pub struct Prometheus {
    child: Child,
    address: SocketAddr,
    targets: Vec<(String, SocketAddr)>,
    folder: tempfile::TempDir,
}

fn file(name: &str) -> PathBuf {
    tests_folder().join("../deploy/monitoring").join(name)
}

fn is_installed() -> bool {
    tributary_testing::needs::has_program("promtool")
}

#[track_caller]
fn succeeds(promtool: &mut Command) {
    let output = promtool.output().expect("promtool runs");
    assert!(output.status.success(), "{}{}", text(&output.stdout), text(&output.stderr));
}

#[test]
fn each_alert_fires_for_its_fault_only() {
    if !is_installed() {
        return;
    }
    succeeds(Command::new("promtool").args(["check", "config"]).arg(file("prometheus.yml")));
    succeeds(Command::new("promtool").args(["test", "rules"]).arg(file("alerts.test.yml")));
    let read = |name| fs::read_to_string(file(name)).expect("read");
    let tests = read("alerts.test.yml");
    for name in read("alerts.yml").lines().filter_map(|line| line.split_once("- alert: ")) {
        assert!(tests.contains(&format!("alertname=\"{}\"", name.1)), "{name:?} has no test");
    }
}

#[test]
fn the_rules_and_the_manual_follow_the_table_of_limits() {
    let read = |name| fs::read_to_string(file(name)).expect("read");
    let near = format!("tributary_limit_max) >= {}", NEAR_PERCENT as f64 / 100.0);
    assert!(read("alerts.yml").contains(&near), "{near}");
    let soon = format!("{{chain!=\"\"}})) < {} * 86400", NOTICE.as_secs() / 86_400);
    assert!(read("alerts.yml").contains(&soon), "{soon}");
    let manual = read("../../docs/operate/monitoring.md");
    for Limit { name, .. } in Limit::ALL {
        assert!(manual.contains(&format!("`{name}`")), "the manual lacks the limit {name}");
    }
}

/// The reference is generated from the code.
#[test]
fn the_rules_for_observers_backups_and_packs_name_metrics_that_exist() {
    let read = |name| fs::read_to_string(file(name)).expect("read");
    let (rules, reference) = (read("alerts.yml"), read("../../docs/reference/metrics.md"));
    for prefix in HISTORY {
        let words = rules.split(|it: char| !it.is_ascii_alphanumeric() && it != '_');
        let metrics: Vec<_> = words.filter(|it| it.starts_with(prefix)).collect();
        assert!(!metrics.is_empty(), "no rule has {prefix}");
        for metric in metrics {
            assert!(reference.contains(&format!("`{metric}`")), "{metric}");
        }
    }
}

impl Prometheus {
    pub fn start(topology: &Topology) -> Option<Self> {
        is_installed().then_some(())?;
        let nodes = topology.nodes.iter().map(|it| (it.name.clone(), it.http));
        let routers = topology.routers.iter().map(|it| (it.name.clone(), it.http));
        let relays = topology.relays.iter().map(|it| (it.name.clone(), it.http));
        let targets: Vec<_> = nodes.chain(routers).chain(relays).collect();
        let target =
            |(name, http): &_| json!({ "targets": [http], "labels": { "instance": name } });
        let config = json!({
            "global": { "scrape_interval": "1s", "evaluation_interval": "1s" },
            "rule_files": [file("alerts.yml")],
            "scrape_configs": [{
                "job_name": "tributary",
                "static_configs": targets.iter().map(target).collect::<Vec<_>>(),
            }],
        });
        let folder = scratch();
        fs::write(folder.path().join("prometheus.yml"), config.to_string()).expect("written");
        let address = reserve_address().expect("a free port");
        let mut command = Command::new("prometheus");
        command.current_dir(folder.path()).stderr(Stdio::null());
        command.args(["--config.file=prometheus.yml", "--storage.tsdb.path=data"]);
        let child = command.arg(format!("--web.listen-address={address}")).spawn();
        Some(Self { child: child.expect("it starts"), address, targets, folder })
    }

    /// Every process follows the conventions, every panel has data, and every metric of a rule exists.
    pub fn check_metrics_and_queries(&self, pay: impl Fn()) {
        for (name, http) in &self.targets {
            let page = ureq::get(format!("http://{http}/metrics")).call().expect(name);
            let path = self.folder.path().join(name);
            fs::write(&path, page.into_body().read_to_string().expect(name)).expect("written");
            let page = fs::File::open(path).expect("opened");
            succeeds(Command::new("promtool").args(["check", "metrics"]).stdin(page));
        }
        self.wait_for(&format!("count(tributary_ready == 1) == {}", self.targets.len()));
        let dashboard = fs::read_to_string(file("dashboard.json")).expect("read");
        let dashboard: Value = serde_json::from_str(&dashboard).expect("JSON");
        for panel in dashboard["panels"].as_array().expect("panels") {
            let query = panel["targets"][0]["expr"].as_str().expect("a query");
            let query = query.replace("$__rate_interval", "1m");
            wait_until(&query, SEEN_WITHIN, || {
                let has_data = self.has_number(&query);
                (!has_data).then(&pay);
                has_data
            });
        }
        let rules = fs::read_to_string(file("alerts.yml")).expect("read");
        let words = rules.split(|it: char| !it.is_ascii_alphanumeric() && it != '_');
        // The tests of devices, of engines, of clearing by HTTP and of the database check these.
        let words = words.filter(|it| !it.starts_with("tributary_bft_"));
        // It exists only once a validator has lied.
        let words = words.filter(|it| *it != "tributary_router_refused_receipts_total");
        let words = words.filter(|it| !it.starts_with(crate::devices::METRICS));
        let words = words.filter(|it| !it.starts_with("tributary_clearing_"));
        let words = words.filter(|it| !it.starts_with("tributary_gateway_"));
        let words = words.filter(|it| !HISTORY.iter().any(|prefix| it.starts_with(prefix)));
        for metric in words.filter(|it| it.starts_with("tributary_") || it.starts_with("process_"))
        {
            self.wait_for(metric);
        }
    }

    pub fn wait_for(&self, query: &str) {
        wait_until(query, SEEN_WITHIN, || self.has_number(query));
    }

    fn has_number(&self, query: &str) -> bool {
        let request = ureq::get(format!("http://{}/api/v1/query", self.address));
        let body = match request.query("query", query).call() {
            Ok(response) => response.into_body().read_to_string().expect("a body"),
            // It is starting.
            Err(ureq::Error::Io(_) | ureq::Error::StatusCode(503)) => return false,
            Err(error) => panic!("{query}: {error}"),
        };
        let answer: Value = serde_json::from_str(&body).expect("JSON");
        let series = answer["data"]["result"].as_array().expect("series");
        series.iter().any(|it| it["value"][1] != "NaN")
    }
}

impl Drop for Prometheus {
    fn drop(&mut self) {
        self.child.kill().and_then(|()| self.child.wait()).expect("Prometheus ends");
    }
}
