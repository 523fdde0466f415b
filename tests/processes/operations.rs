//! An operator sees what is wrong: by `status`, in the logs, and in Prometheus.

mod engines;
mod prometheus;
mod refusals;

use std::fs;
use std::net::TcpListener;
use std::time::{Duration, Instant};

use serde_json::Value;
use tributary_service::Topology;

use self::prometheus::Prometheus;
use crate::cluster::{Cluster, scratch, shown, text, wait_until};

const SEEN_WITHIN: Duration = Duration::from_secs(60);
/// Two seconds for the answers, and time to start the program on a busy machine.
const STATUS_WITHIN: Duration = Duration::from_secs(4);

fn topology(cluster: &Cluster) -> Topology {
    Topology::load(&cluster.path().join("topology.toml")).expect("a topology")
}

/// Waits for a message in a log of JSON lines.
fn wait_for_message(cluster: &Cluster, process: &str, part: &str) {
    wait_until(&format!("{process} logs {part:?}"), SEEN_WITHIN, || {
        let log = fs::read_to_string(cluster.path().join(format!("logs/{process}.log")));
        let log = log.expect("a log");
        log.split_inclusive('\n').filter(|line| line.ends_with('\n')).any(|line| {
            let line: Value = serde_json::from_str(line).expect(line);
            line["message"].as_str().expect("a message").contains(part)
        })
    });
}

#[test]
fn each_fault_shows_in_status_logs_and_alerts() {
    let mut cluster = Cluster::in_directory(scratch());
    cluster.environment.push(("TRIBUTARY_LOG_FORMAT", "json".to_owned()));
    cluster.start(&["--chains", "1", "--relays", "1"]);
    let prometheus = Prometheus::start(&topology(&cluster));
    cluster.run(&["accounts", "open", "ann", "--currency", "GBP"]);
    cluster.run(&["merchants", "open", "shop", "--currency", "GBP"]);
    cluster.run(&["pay", "issuer", "ann", "100.00"]);
    cluster.run(&["pay", "ann", "shop", "1"]);
    check_healthy(&cluster);
    check_from_behind_a_firewall(&cluster);
    if let Some(prometheus) = &prometheus {
        prometheus.check_metrics_and_queries(|| drop(cluster.run(&["pay", "ann", "shop", "1"])));
    }

    let paused = cluster.pause(&["shard-2", "shard-3"]);
    let reason = "s: chain 1 knows no leader. `tributary status`";
    wait_for_message(&cluster, "shard-1", reason);
    let began = Instant::now();
    let parts = [
        "shard-1 shard-node NOT READY",
        "hf-1 hf-aggregator ready",
        "1 STUCK",
        "2 commits",
        "chain 1 does not commit. It needs 2 of 3 replicas: start or reconnect shard-2, shard-3.",
        "shard-1 is not ready: chain 1 knows no leader.",
        "no answer in time. run: tributary cluster restart shard-2",
    ];
    cluster.says("status", 1, &parts);
    assert!(began.elapsed() < STATUS_WITHIN, "{:?}", began.elapsed());
    if let Some(prometheus) = &prometheus {
        prometheus.wait_for(r#"ALERTS{alertname="TributaryChainStuck",chain="1"}"#);
        prometheus.wait_for(r#"absent(ALERTS{alertname="TributaryChainStuck",chain="2"})"#);
        prometheus.wait_for(r#"ALERTS{alertname="TributaryProcessDown",instance="shard-2"}"#);
    }
    drop(paused);
    wait_for_message(&cluster, "shard-1", "shard-1 is ready after ");
    cluster.signal("hf-2", nix::sys::signal::Signal::SIGKILL);
    wait_for_message(&cluster, "router-1", "hf-2 is back after ");
    check_cures(&cluster);
    cluster.says("status --wait 60", 0, &["1 commits"]);

    refusals::check_keys_run_out(&cluster, prometheus.as_ref());
    refusals::check_validators_leave(&cluster, prometheus.as_ref());
    refusals::check_last_key_is_revoked(&cluster, prometheus.as_ref());
    check_frozen_processes_stop(&cluster);
    if let Some(prometheus) = &prometheus {
        prometheus.wait_for(r#"count(ALERTS{alertname="TributaryNoNodeReports",chain!=""}) == 2"#);
        let is_remembered = r#"ALERTS{alertname="TributaryInstitutionCannotPay",institution="1"}"#;
        prometheus.wait_for(&format!("{is_remembered} and on () absent(tributary_ready)"));
    }
}

fn check_frozen_processes_stop(cluster: &Cluster) {
    for name in ["supervisor", "router-1"] {
        cluster.signal(name, nix::sys::signal::Signal::SIGSTOP);
    }
    cluster.stop();
    let log = fs::read_to_string(cluster.path().join("logs/supervisor.log")).expect("a log");
    let is_killed = |line: &str| line.contains("did not stop in time") && line.contains("router-1");
    assert!(!log.lines().any(is_killed), "{log}");
}

/// A process that hangs is restarted. One that cannot start has its error quoted.
fn check_cures(cluster: &Cluster) {
    cluster.signal("relay-1", nix::sys::signal::Signal::SIGSTOP);
    cluster.says("cluster restart relay-1", 0, &[]);
    cluster.says("cluster restart relay-9", 2, &["there is no process"]);
    let path = cluster.path().join("relay-1/config.toml");
    let config = fs::read_to_string(&path).expect("read");
    fs::write(&path, "spoiled").expect("written");
    cluster.signal("relay-1", nix::sys::signal::Signal::SIGKILL);
    wait_until("`status` quotes the error", SEEN_WITHIN, || {
        let said = text(&cluster.run_raw(&["status"]).stdout);
        said.contains("It ended with: ") && said.contains("logs/relay-1.log")
    });
    fs::write(&path, config).expect("written");
}

fn check_healthy(cluster: &Cluster) {
    let status = cluster.json(&["status", "--wait", "60"]);
    let version = cluster.run(&["--version"]);
    let processes = status["processes"].as_array().expect("processes");
    assert_eq!(processes.len(), 8);
    for process in processes {
        let own = &process["status"];
        assert_eq!((&process["state"], &own["name"]), (&"ready".into(), &process["name"]));
        assert!(own["usage"]["memory_bytes"].as_u64() > Some(1 << 20), "{process}");
        assert!(own["certificate_ends_ms"].as_u64() > own["clock_ms"].as_u64(), "{process}");
        assert!(version.contains(own["commit"].as_str().unwrap_or_default()), "{process}");
    }
    let node = &processes[0]["status"]["node"];
    assert!(node["disks"]["log"]["free_bytes"].as_u64() > Some(0), "{node}");
    // An election can come between the two commands.
    wait_until("`status` and `cluster status` name the same leader", SEEN_WITHIN, || {
        let named = cluster.json(&["status", "--wait", "60"])["chains"][0]["leader"].take();
        named.as_str() == cluster.leader(1).as_deref()
    });
    assert!(status["chains"][0]["height"].as_u64() > Some(3), "{status}");
    let log = fs::read_to_string(cluster.path().join("logs/shard-1.log")).expect("a log");
    assert_eq!(log.lines().filter(|line| line.contains(r#""target":"settings""#)).count(), 1);
}

/// Another institution's HTTP port drops what is sent to it, and there are no pid files.
fn check_from_behind_a_firewall(cluster: &Cluster) {
    let (files, topology) = (scratch(), topology(cluster));
    for name in ["client.toml", "genesis.json", "ca", "front-end", "keys"] {
        std::os::unix::fs::symlink(cluster.path().join(name), files.path().join(name))
            .expect("linked");
    }
    let silent = TcpListener::bind("127.0.0.2:0").expect("a port");
    let hidden = topology.node("shard-3").expect("a node");
    let original = fs::read_to_string(cluster.path().join("topology.toml")).expect("read");
    let closed = silent.local_addr().expect("an address");
    let changed = original.replace(&format!("\"{}\"", hidden.http), &format!("\"{closed}\""));
    fs::write(files.path().join("topology.toml"), changed).expect("written");
    let elsewhere = format!("--cluster {}", shown(files.path()));
    let parts = [
        "shard-3 shard-node hidden",
        "warning: shard-3 cannot be asked",
        "3/3 raft 1 down 2 commits",
    ];
    cluster.says(&format!("{elsewhere} status --wait 60"), 0, &parts);
    let listed = cluster.run_raw(&["cluster", "status", "--dir", shown(files.path())]);
    assert!(listed.status.success() && !text(&listed.stdout).contains("not running"));
    cluster.says(&format!("{elsewhere}/missing status"), 1, &["holds no cluster (see --cluster)"]);
}
