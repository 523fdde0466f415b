//! A backup follows its cluster through kills and changes, and a restore begins at its checkpoints.

use std::fs::{self, File};
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::process::Child;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};
use tributary_client::wall_clock;
use tributary_objects::ObjectStore;
use tributary_testnet::reserve_address;

use super::{LOAD, Vault};
use crate::cluster::{Cluster, SMALL, metrics, s3_server, shown, wait_until};

const WAIT: Duration = Duration::from_secs(180);
/// More keys and refunded sums than stay in memory under the lowest limits.
const PAYMENTS: usize = 20;

/// A process in the background. It is killed when it is dropped.
struct Background(Child);

/// `backup create --follow`.
struct Follower {
    process: Background,
    http: SocketAddr,
    log: PathBuf,
}

impl Drop for Background {
    fn drop(&mut self) {
        self.0.kill().and_then(|()| self.0.wait()).expect("it ends");
    }
}

impl Follower {
    fn start(cluster: &Cluster, vault: &Vault, place: &str, options: &str) -> Self {
        let http = reserve_address().expect("a port");
        let log = vault.path(&format!("follower-{}.log", http.port()));
        let line = format!("{} --follow --http {http} {options}", vault.line("create", place));
        let mut command = cluster.command(&line.split(' ').collect::<Vec<_>>());
        command.env("TMPDIR", vault.path("")).stderr(File::create(&log).expect("a log"));
        let mut follower =
            Self { process: Background(command.spawn().expect("it starts")), http, log };
        wait_until("it opens its port", WAIT, || {
            let ended = follower.process.0.try_wait().expect("a status");
            assert_eq!(ended, None, "{}", follower.log());
            TcpStream::connect(http).is_ok()
        });
        follower
    }

    fn log(&self) -> String {
        fs::read_to_string(&self.log).expect("a log")
    }

    /// 0 until it is measured.
    fn metric(&self, name: &str) -> f64 {
        let (all, name) = (metrics(self.http), format!("tributary_backup_{name} "));
        all.lines().find_map(|it| it.strip_prefix(&name)?.parse().ok()).unwrap_or(0.0)
    }

    /// Afterwards the backup has all that was acknowledged before.
    fn catch_up(&self) {
        let now = wall_clock().get() as f64 / 1e3;
        wait_until("a run completes", WAIT, || self.metric("complete_timestamp_seconds") > now);
    }

    /// Waits until the cluster and the backup both stand still for several runs.
    fn wait_until_idle(&self, vault: &Vault) {
        let manifest = || fs::read(vault.path("backup/manifest")).ok();
        wait_until("nothing is written", WAIT, || {
            let before = manifest();
            (0..3).for_each(|_| self.catch_up());
            manifest() == before
        });
    }

    fn stop(mut self) {
        let pid = Pid::from_raw(self.process.0.id().try_into().expect("a pid"));
        kill(pid, Signal::SIGTERM).expect("it is told");
        assert!(self.process.0.wait().expect("it ends").success(), "{}", self.log());
    }
}

/// What a command says of each chain.
fn chains(cluster: &Cluster, line: &str) -> Vec<Value> {
    let said = cluster.json(&line.split(' ').collect::<Vec<_>>());
    said["chains"].as_array().expect("chains").clone()
}

fn give_topology(cluster: &Cluster, vault: &Vault) {
    let copied =
        fs::copy(cluster.path().join("topology.toml"), vault.path("auditor/topology.toml"));
    copied.expect("copied");
}

/// Restores the stopped cluster, and checks that each chain executed only the blocks after the
/// checkpoint that `made` tells of.
fn restore(cluster: &Cluster, vault: &Vault, place: &str, id: &str, made: &[Value]) {
    Vault::remove_data(cluster);
    let restored = chains(cluster, &vault.line(&format!("restore --id {id}"), place));
    let number = |value: &Value| value.as_u64().expect("a number");
    assert_eq!(restored.len(), made.len());
    for (chain, made) in restored.iter().zip(made) {
        let (height, began) = (number(&chain["height"]), number(&made["replay"]["ended"]));
        assert!(began > 0, "{made}");
        let expected = json!({
            "began": began, "ended": height, "executed": height - began, "damaged_checkpoints": [],
        });
        assert_eq!(chain["replay"], expected);
    }
    assert!(restored.iter().any(|chain| number(&chain["replay"]["executed"]) > 0));
    cluster.start(&[]);
    give_topology(cluster, vault);
}

#[test]
fn a_bucket_follows_through_kills_and_restores_from_its_checkpoints() {
    let Some(server) = s3_server() else { return };
    let cluster = Cluster::up(&["--chains", "2", "--relays", "1"]);
    let (vault, place) = (Vault::new(&cluster), &server.location("backup"));
    let start = || Follower::start(&cluster, &vault, place, "--checkpoint-every 3s");
    let mut follower = start();
    cluster.open_market();
    cluster.says("rules set --keys-max 1024 --refunded-max 1024", 0, &[]);
    let pay = |number| cluster.id_of(&format!("pay ann shop 1.00 --key {number}"));
    let paid: Vec<_> = (0..PAYMENTS).map(pay).collect();
    paid.iter().for_each(|id| cluster.says(&format!("refund {id} 0.30"), 0, &["committed"]));

    cluster.says(&format!("{LOAD} --setup only"), 0, &[]);
    let line = format!("{LOAD} --setup done --duration 600 --rate 40");
    let load = Background(cluster.spawn(&line.split(' ').collect::<Vec<_>>()));
    // A second writer competes for each manifest and checkpoint.
    let rival = start();
    (0..2).for_each(|_| follower.catch_up());
    drop((follower, rival));
    follower = start();
    cluster.kill_leader(1);
    follower.catch_up();
    server.kill();
    wait_until("the outage is logged", WAIT, || follower.log().contains("behind: s3://tributary"));
    server.start();
    follower.catch_up();
    let height = follower.metric("height{chain=\"1\"}");
    wait_until("a checkpoint is made", WAIT, || {
        follower.metric("checkpoint_height{chain=\"1\"}") >= height
    });
    drop(load);
    follower.stop();

    let made = chains(&cluster, &vault.line("checkpoint", place));
    let follower = Follower::start(&cluster, &vault, place, "--no-checkpoints");
    let last = cluster.id_of("pay ann shop 5.00");
    let history = || cluster.json(&["account", "ann", "--history", "100"])["history"].clone();
    let before = history();
    follower.catch_up();
    follower.stop();
    cluster.stop();
    let id = cluster.id_of(&vault.line("verify --from-checkpoints", place));
    let rehearse = format!("rehearse --into {}", vault.path("rehearsal").display());
    assert_eq!(cluster.id_of(&vault.line(&rehearse, place)), id);
    restore(&cluster, &vault, place, &id, &made);
    assert_eq!(history(), before);
    check_money(&cluster, &paid, &last, "81.00");

    // This checkpoint has an epoch, and the blocks before it have a restore.
    cluster.says(&vault.line("create", place), 0, &[]);
    let made = chains(&cluster, &vault.line("checkpoint", place));
    let last = cluster.id_of("pay ann shop 1.00");
    let later = cluster.id_of(&vault.line("create", place));
    cluster.stop();
    restore(&cluster, &vault, place, &later, &made);
    check_money(&cluster, &paid[..4], &last, "80.00");
    cluster.says("proofs epochs", 0, &[&id, &later]);
    cluster.says(&vault.line("verify", place), 0, &["Chain 1 began at the genesis", "is valid"]);
    let store = ObjectStore::open(&place.parse().expect("a place")).expect("a store");
    assert_eq!(store.list("checkpoints/chain-1/heads").expect("listed").len(), 2);
    assert!(store.list("manifests").expect("listed").len() <= 16);
}

fn check_money(cluster: &Cluster, paid: &[String], last: &str, balance: &str) {
    let has_sealed = |log: &str| {
        let file =
            |chain| cluster.path().join(format!("shard-1/data/database/sealed/{chain}/{log}-0"));
        file(1).exists() || file(2).exists()
    };
    assert!(has_sealed("keys") && has_sealed("refunded"));
    for (number, id) in paid.iter().enumerate() {
        assert_eq!(cluster.id_of(&format!("pay ann shop 1.00 --key {number}")), *id);
        let too_much = format!("refund {id} 0.71 --refunded-before 0.30");
        cluster.says(&too_much, 1, &["0.70 GBP is left"]);
    }
    cluster.says("account ann", 0, &[&format!("balance {balance} GBP")]);
    let proof = cluster.path().join("proof.json");
    for id in [&paid[0], last] {
        cluster.says(&format!("payment {id} --proof {}", shown(&proof)), 0, &[]);
        cluster.says(&format!("verify {}", shown(&proof)), 0, &["committed"]);
    }
    cluster.says("books", 0, &["3 chains balance"]);
}

#[test]
fn a_directory_follows_new_chains_and_validators_and_an_idle_cluster_writes_nothing() {
    let cluster = Cluster::up(SMALL);
    let vault = Vault::new(&cluster);
    let follower = Follower::start(&cluster, &vault, "backup", "--checkpoint-every 1s");
    cluster.open_market();
    for (line, level) in [("create", "error: "), ("create --follow", "ERROR backup: ")] {
        cluster.says(&vault.line(line, "backup"), 1, &[level, "another backup is being written"]);
    }
    cluster.says("chain add --take-share", 0, &[]);
    give_topology(&cluster, &vault);
    cluster.says("validator replace 0 --chain 1", 0, &[]);
    give_topology(&cluster, &vault);
    cluster.says("pay ann shop 1.00", 0, &["committed"]);
    follower.wait_until_idle(&vault);
    assert!(metrics(follower.http).contains("\ntributary_ready 1\n"));
    wait_until("the checkpoints reach the new chain and validator", WAIT, || {
        let age = |chain| follower.metric(&format!("checkpoint_age_seconds{{chain=\"{chain}\"}}"));
        follower.metric("checkpoint_height{chain=\"4\"}") > 0.0 && age(1) <= 1.0
    });

    fs::rename(vault.path("backup/manifest"), vault.path("manifest")).expect("moved");
    cluster.says("pay ann shop 1.00", 0, &["committed"]);
    wait_until("the loss is logged", WAIT, || follower.log().contains("Is its disk mounted?"));
    fs::rename(vault.path("manifest"), vault.path("backup/manifest")).expect("moved");
    follower.catch_up();
    follower.stop();
    cluster.says("status --wait 60", 0, &["backup: the last backup by"]);
    cluster.says("backup forget", 1, &["must be an auditor's directory"]);
    let forget = format!("--cluster {} backup forget", vault.path("auditor").display());
    cluster.says(&forget, 0, &["no longer report"]);
    assert!(!cluster.run(&["status", "--wait", "60"]).contains("the last backup by"));

    let verified = ["Chain 4 began at its checkpoint", "is valid"];
    cluster.says(&vault.line("verify --from-checkpoints", "backup"), 0, &verified);
    let id = cluster.id_of(&vault.line("verify", "backup"));
    cluster.stop();
    vault.restore_over(&cluster, &id);
    cluster.start(&[]);
    cluster.says("merchants --settled", 0, &["2.00 GBP"]);
    cluster.says("books", 0, &["4 chains balance"]);
}

#[test]
fn a_backup_makes_no_blocks_on_idle_chains_under_bft() {
    let cluster = Cluster::up(&["--chains", "1", "--relays", "1", "--engine", "bft"]);
    let vault = Vault::new(&cluster);
    let follower = Follower::start(&cluster, &vault, "backup", "--no-checkpoints");
    cluster.open_market();
    follower.wait_until_idle(&vault);
    follower.stop();
    wait_until("whole runs change nothing", WAIT, || {
        vault.create(&cluster) == vault.create(&cluster)
    });
}
