//! Old blocks leave the nodes for a real S3 server, while nodes, disks and the server fail.

use std::fs;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use serde_json::Value;
use tokio::runtime::Runtime;
use tributary_client::AskError;
use tributary_objects::ObjectStore;
use tributary_replica::store::BlockStore as _;
use tributary_service::Topology;
use tributary_service::data_dir::{self, Origin};
use tributary_service::topology::NodeEntry;
use tributary_storage::{Database, DatabaseLimits};
use tributary_testnet::S3Server;
use tributary_types::{BlockHeight, ChainId};

use crate::background::Background;
use crate::backup::Vault;
use crate::cluster::{Cluster, eventually, metrics, s3_server, scratch, shown, text, wait_until};
use crate::data::sample_rows;

const WAIT: Duration = Duration::from_secs(120);
const NODES: [&str; 3] = ["shard-1", "shard-2", "shard-3"];

/// A cluster whose user chain has a store, tiny packs, and an id window of a few seconds.
fn cluster(store: &str, key: &Path, options: &[&str]) -> Cluster {
    let cluster = Cluster::up(&[&["--chains", "1", "--relays", "1"], options].concat());
    cluster.says(&format!("backup new-key {}", shown(key)), 0, &[]);
    shorten_id_window(&cluster, 5_000);
    configure(&cluster, &(section(store, key) + "[limits]\ncheckpoint_after_blocks = 5\n"));
    cluster.start(&[]);
    cluster
}

/// Stops a new cluster, and lets it begin again with another genesis.
pub fn shorten_id_window(cluster: &Cluster, back_ms: u64) {
    cluster.stop();
    let path = cluster.path().join("genesis.json");
    let mut genesis: Value = serde_json::from_slice(&fs::read(&path).expect("read")).expect("JSON");
    genesis["parameters"]["id_window_back_ms"] = back_ms.into();
    genesis["parameters"]["id_window_ahead_ms"] = 2_000.into();
    fs::write(path, genesis.to_string()).expect("written");
    for node in nodes(cluster) {
        erase(cluster, &node, Origin::New);
    }
}

fn section(store: &str, key: &Path) -> String {
    format!("\n[packs]\nstore = {store:?}\nkey = {key:?}\nkeep_hours = 0\npack_bytes = 8192\n")
}

fn configure(cluster: &Cluster, lines: &str) {
    for node in nodes(cluster).iter().filter(|node| node.name.starts_with("shard")) {
        append(&config(cluster, &node.name), lines);
    }
}

fn config(cluster: &Cluster, name: &str) -> PathBuf {
    cluster.path().join(name).join("config.toml")
}

fn append(path: &Path, lines: &str) {
    fs::write(path, fs::read_to_string(path).expect("read") + lines).expect("written");
}

fn nodes(cluster: &Cluster) -> Vec<NodeEntry> {
    Topology::load(&cluster.path().join("topology.toml")).expect("a topology").nodes
}

fn node(cluster: &Cluster, name: &str) -> NodeEntry {
    nodes(cluster).into_iter().find(|node| node.name == name).expect("a node")
}

fn database(cluster: &Cluster, name: &str) -> PathBuf {
    cluster.path().join(name).join("data/database")
}

fn erase(cluster: &Cluster, node: &NodeEntry, origin: Origin) {
    let data = cluster.path().join(&node.name).join("data");
    fs::remove_dir_all(&data).expect("removed");
    data_dir::create(&data, origin, node.replicas.iter().map(|it| it.chain)).expect("created");
}

/// The value of the series with this name and label; 0 before it has one.
fn metric(node: &NodeEntry, name: &str, label: &str) -> u64 {
    let all = metrics(node.http);
    let line = all.lines().find(|line| line.starts_with(name) && line.contains(label));
    line.and_then(|line| line.rsplit(' ').next()).map_or(0, |it| it.parse().expect("a count"))
}

fn height(node: &NodeEntry, stage: &str) -> u64 {
    metric(node, "tributary_packs_height", stage)
}

/// Repeats a command until it succeeds: on a busy machine an id can miss so short a window.
fn insist(cluster: &Cluster, line: &str) -> String {
    eventually(line, WAIT, || {
        let output = cluster.run_raw(&line.split(' ').collect::<Vec<_>>());
        if !output.status.success() {
            eprint!("{}", text(&output.stderr));
        }
        output.status.success().then(|| text(&output.stdout))
    })
}

/// Block time, packs and checkpoints advance only with blocks.
fn pay_until(cluster: &Cluster, what: &str, condition: impl Fn(&NodeEntry) -> bool) {
    wait_until(what, WAIT, || {
        insist(cluster, "pay issuer clock 1");
        NODES.iter().all(|name| condition(&node(cluster, name)))
    });
}

fn history(cluster: &Cluster) -> Value {
    let said = insist(cluster, "--output json account c10 --history 1000");
    serde_json::from_str::<Value>(&said).expect("JSON")["history"].clone()
}

fn check_old_reads(cluster: &Cluster, before: &Value) {
    assert_eq!(history(cluster), *before);
    let id = before[0]["payment"]["id"].as_str().expect("a payment");
    let proof = format!("{}/proof.json", cluster.dir());
    insist(cluster, &format!("payment {id} --proof {proof}"));
    cluster.says(&format!("verify {proof}"), 0, &["committed"]);
}

#[test]
fn old_blocks_leave_after_a_backup_and_serve_reads_and_a_lost_disk_from_the_bucket() {
    let Some(server) = s3_server() else { return };
    let folder = scratch();
    let cluster = cluster(&server.location("packs"), &folder.path().join("key"), &[]);
    insist(&cluster, &format!("import {}", shown(&sample_rows(folder.path(), 500).path)));
    // It is packing the imported blocks.
    cluster.signal("shard-2", Signal::SIGKILL);
    insist(&cluster, "accounts open clock --currency GBP");
    let before = history(&cluster);
    assert!(before.as_array().is_some_and(|entries| entries.len() > 1), "{before}");
    cluster.wait_ready();
    let old = NODES.map(|name| metric(&node(&cluster, name), "tributary_height", "executed"));
    let old = old.into_iter().max().expect("three heights");

    check_removal(&cluster, old);
    check_outage(&cluster, &server, &before);
    check_old_reads(&cluster, &before);
    check_lost_disk(&cluster, old);
    check_old_reads(&cluster, &before);
    check_restore(&cluster);
    check_old_reads(&cluster, &before);
}

/// The blocks up to `old` leave, but not before a backup.
fn check_removal(cluster: &Cluster, old: u64) {
    let has_first_file = |name| database(cluster, name).join("bodies/1/0").exists();
    pay_until(cluster, "only a backup is lacking", |node| {
        height(node, "packed") > old && metric(node, "tributary_packs_removal_waits", "backup") == 1
    });
    for name in NODES {
        assert!(height(&node(cluster, name), "removed") == 0 && has_first_file(name));
        assert_eq!(fs::read(database(cluster, name).join("format")).expect("read"), b"3\n");
    }
    let vault = Vault::new(cluster);
    wait_until("every node knows of the backup", WAIT, || {
        vault.create(cluster);
        NODES.iter().all(|name| height(&node(cluster, name), "backed_up") > old)
    });
    pay_until(cluster, "the old blocks are removed", |node| height(node, "removed") >= old);
    assert!(!NODES.into_iter().any(has_first_file));
}

fn check_outage(cluster: &Cluster, server: &S3Server, before: &Value) {
    // The restart empties the caches. With short logs, a lost disk will need a snapshot.
    cluster.stop();
    server.kill();
    configure(cluster, "checkpoint_after_bytes = 1000\n");
    cluster.start(&[]);
    let id = before[0]["payment"]["id"].as_str().expect("a payment");
    let runtime = Runtime::new().expect("a runtime");
    // The command line would ask for a minute.
    let client = runtime.block_on(cluster.client()).with_deadline(Duration::from_secs(6));
    let error = runtime.block_on(client.payment(id.parse().expect("an id"))).err();
    assert!(matches!(error, Some(AskError::Unreachable { .. })), "{error:?}");
    for _ in 0..10 {
        insist(cluster, "pay issuer clock 1");
    }
    wait_until("the status names the store", WAIT, || {
        text(&cluster.run_raw(&["status"]).stdout).contains("has a problem with its old blocks")
    });
    server.start();
}

/// Afterwards the node with the new disk leads.
fn check_lost_disk(cluster: &Cluster, old: u64) {
    cluster.stop();
    let lost = node(cluster, "shard-3");
    erase(cluster, &lost, Origin::Replacement);
    cluster.start(&[]);
    wait_until("it has the old blocks in packs", WAIT, || height(&lost, "removed") >= old);
    assert_eq!(height(&lost, "backed_up"), 0, "so it has removed nothing itself");
    assert!(metric(&lost, "tributary_packs_adopted_total", "chain") > 0);
    cluster.says("node drain shard-1", 0, &[]);
    cluster.says("node drain shard-2 --force", 0, &[]);
    wait_until("it leads", WAIT, || cluster.leader(1).as_deref() == Some("shard-3"));
}

/// A new backup gets its old blocks from the packs, and a restore leaves them there.
fn check_restore(cluster: &Cluster) {
    let vault = Vault::new(cluster);
    let id = vault.create(cluster);
    cluster.says(&vault.line("checkpoint", "backup"), 0, &[]);
    cluster.stop();
    vault.restore_over(cluster, &id);
    for name in NODES {
        let restored = Database::open(&database(cluster, name), DatabaseLimits::default());
        let first = restored.expect("opened").blocks().header(ChainId::new(1), BlockHeight::new(1));
        assert_eq!(first.expect("read"), None);
    }
    cluster.start(&[]);
}

/// It cannot get ready without the lost blocks, and `cluster up` would wait a minute for that.
fn add_observer(cluster: &Cluster) {
    let _up = Background::start(cluster.command(&["cluster", "up", "--warehouse"]));
    wait_until("the observer listens", WAIT, || {
        let topology = Topology::load(&cluster.path().join("topology.toml")).expect("a topology");
        topology.observers.iter().any(|it| TcpStream::connect(it.http).is_ok())
    });
}

#[test]
fn under_bft_nodes_and_observer_are_restored_above_a_lost_pack_that_the_backup_makes_again() {
    let folder = scratch();
    let (store, key) = (folder.path().join("store"), folder.path().join("key"));
    let cluster = cluster(shown(&store), &key, &["--engine", "bft"]);
    insist(&cluster, &format!("import {}", shown(&sample_rows(folder.path(), 200).path)));
    insist(&cluster, "accounts open clock --currency GBP");
    let (before, merchant) = (history(&cluster), insist(&cluster, "merchants list --settled"));
    let old = metric(&node(&cluster, "shard-1"), "tributary_height", "executed");
    let (vault, aged) = (Vault::new(&cluster), Instant::now());
    pay_until(&cluster, "the imported blocks are packed, and older than two id windows", |node| {
        height(node, "packed") > old && aged.elapsed() > Duration::from_secs(20)
    });
    let id = vault.create(&cluster);
    cluster.says(&vault.line("checkpoint", "backup"), 0, &[]);
    cluster.stop();

    let objects = ObjectStore::open(&store.as_path().into()).expect("it opens");
    let names = objects.list("").expect("listed").into_iter().map(|it| it.name);
    let lowest = names.filter(|name| name.ends_with(".pack")).min().expect("a pack");
    objects.delete(&lowest).expect("deleted");
    vault.restore_over(&cluster, &id);
    cluster.start(&[]);
    add_observer(&cluster);
    cluster.stop();
    let observer = config(&cluster, "observer");
    append(&observer, &section(shown(&store), &key));
    let line = vault.line(&format!("restore-observer --config {}", shown(&observer)), "backup");
    cluster.says(&line, 0, &["its checkpoint of block"]);
    cluster.start(&[]);
    insist(&cluster, "pay issuer clock 1");
    assert_eq!(objects.size(&lowest).expect("asked"), None, "no node has its blocks");

    let repack = format!("repack --config {}", shown(&config(&cluster, "shard-1")));
    cluster.says(&vault.line(&repack, "backup"), 0, &[]);
    assert!(objects.size(&lowest).expect("asked").is_some());
    check_old_reads(&cluster, &before);
    assert_eq!(insist(&cluster, "merchants list --settled"), merchant);
    let observed = insist(&cluster, "--observer --output json account c10 --history 1000");
    assert_eq!(serde_json::from_str::<Value>(&observed).expect("JSON")["history"], before);
    let name = merchant.split_whitespace().find(|it| it.starts_with('m')).expect("a merchant");
    let statement = format!("merchants statement {name} --output csv");
    let entries = |said: String| said.lines().count();
    let stated = entries(insist(&cluster, &statement));
    assert!(stated > 1 && stated == entries(insist(&cluster, &format!("--observer {statement}"))));
}
