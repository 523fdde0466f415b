//! The observer follows a cluster through kills, growth and a restore, and answers reads without it.

mod alarms;

use std::process::Child;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use serde_json::Value;
use tributary_client::{
    Amount, AssetId, Client, ClientConfig, Key, PaymentDraft, PaymentId, Request, Verdict,
    wall_clock,
};
use tributary_service::Topology;
use tributary_transport::{Endpoint, Expected, RoleKind};
use tributary_types::{BlockHeight, ChainId};
use tributary_wire::node::{NodeError, NodeReply, NodeRequest};
use tributary_wire::router::{RouterReply, RouterRequest};

use crate::backup::Vault;
use crate::cluster::{Cluster, SMALL, shown, text, wait_until};
use crate::commands::with_accounts;
use crate::holder::{Holder, page};

const LIMIT: Duration = Duration::from_secs(90);

/// The observer of a cluster that is down. It runs until it is dropped.
struct LoneObserver(Child);

impl LoneObserver {
    fn start(cluster: &Cluster) -> Self {
        let config = cluster.path().join("observer/config.toml");
        let mut command = cluster.command(&["run", "observer", "--config", shown(&config)]);
        let log = std::fs::File::create(cluster.path().join("logs/observer.log")).expect("a log");
        Self(command.stderr(log).spawn().expect("it starts"))
    }
}

impl Drop for LoneObserver {
    fn drop(&mut self) {
        self.0.kill().and_then(|()| self.0.wait()).expect("the observer ends");
    }
}

/// Waits until the observer answers as the validators do.
#[track_caller]
fn wait_for_same(cluster: &Cluster, line: &str) {
    let words: Vec<_> = line.split(' ').collect();
    wait_until(&format!("the observer agrees on `{line}`"), LIMIT, || {
        let observed = cluster.run_raw(&[&["--observer"], &words[..]].concat());
        observed.status.success() && text(&observed.stdout) == cluster.run(&words)
    });
}

/// A `client.toml` that names the observer.
pub fn observer_client_file(cluster: &Cluster) -> std::path::PathBuf {
    let file = |name| cluster.path().join(name);
    let address = Topology::load(&file("topology.toml")).expect("read").observers[0].address;
    let usual = std::fs::read_to_string(file("client.toml")).expect("read");
    let usual: Vec<_> = usual.lines().filter(|line| !line.starts_with("routers")).collect();
    let text = format!("routers = ['{address}']\nobserver = 'observer'\n{}", usual.join("\n"));
    std::fs::write(file("reports.toml"), text).expect("written");
    file("reports.toml")
}

fn observer_config(cluster: &Cluster) -> ClientConfig {
    ClientConfig::load(&observer_client_file(cluster)).expect("valid")
}

/// The observer's verdicts on a payment whose id has long expired, without a key and with one.
fn verdicts_on_expired(cluster: &Cluster) -> [Verdict; 2] {
    tokio::runtime::Runtime::new().expect("threads").block_on(async {
        let client = Client::connect(observer_config(cluster)).await.expect("connected");
        let (asset, [payer, payee]) =
            (AssetId::new(1), ["c1", "m1"].map(|it| it.parse().expect("a name")));
        let (payer, payee) =
            (client.place_user(&payer, asset), client.place_merchant(&payee, asset));
        let old = PaymentId::of_bits(wall_clock().minus_ms(3_600_000), 1);
        let plain =
            Request::from(PaymentDraft::between(payer, payee, Amount::new(1), asset)).with_id(old);
        let keyed = plain.clone().with_key(Key::new("order-8").expect("a key"));
        [client.status(plain).await, client.status(keyed).await]
            .map(|it| it.expect("a report").verdict)
    })
}

/// Reads from the observer with the SDK, and verifies the proof.
fn proved_balance(cluster: &Cluster, name: &str, wait: Duration) -> Result<String, String> {
    let config = observer_config(cluster);
    tokio::runtime::Runtime::new().expect("threads").block_on(async {
        let client = Client::connect(config).await.expect("connected").with_own_checks();
        let account = client.place_user(&name.parse().expect("a name"), AssetId::new(1));
        let read = client.with_deadline(wait).account(account).await;
        Ok(read.map_err(|error| error.to_string())?.expect("it is open").value.balance.to_string())
    })
}

/// What `status` says of each chain of the observer. It may find errors.
fn observed_chains(cluster: &Cluster) -> Value {
    let output = cluster.run_raw(&["status", "--output", "json"]);
    let status: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    let mut processes = status["processes"].as_array().expect("processes").iter();
    let observer = processes.find(|it| it["name"] == "observer").expect("the observer");
    observer["status"]["observer"]["chains"].clone()
}

/// Waits until the chains have stood still for a while, with the observer at their heights.
fn wait_until_idle(cluster: &Cluster) {
    let mut last = (Vec::new(), Instant::now());
    wait_until("the cluster is idle", LIMIT, || {
        let (status, observed) = (cluster.status(), observed_chains(cluster));
        let chains = status["chains"].as_array().expect("chains").iter();
        let heights = |it: &Value| {
            (it["height"].clone(), observed[it["chain"].to_string()]["height"].clone())
        };
        let now: Vec<_> = chains.map(heights).collect();
        if now != last.0 || now.iter().any(|(nodes, observer)| nodes != observer) {
            last = (now, Instant::now());
        }
        last.1.elapsed() > Duration::from_secs(2)
    });
}

/// Asks the observer for a block, with the certificate of this directory.
fn salvage_as(folder: &std::path::Path) -> NodeReply {
    let config = ClientConfig::load(&folder.join("client.toml")).expect("valid");
    let address = Topology::load(&folder.join("topology.toml")).expect("read").observers[0].address;
    let (chain, from) = (ChainId::new(1), BlockHeight::new(1));
    let request = RouterRequest::Salvage(Box::new(NodeRequest::Blocks { chain, from, to: from }));
    let reply = tokio::runtime::Runtime::new().expect("threads").block_on(async {
        let endpoint = Endpoint::client(&config.credentials).expect("a port").with_typed_errors();
        let link = endpoint.connect(address, Expected::any(RoleKind::Auditor));
        link.request(tributary_wire::encode(&request)).await.expect("a reply")
    });
    match tributary_wire::decode(&reply).expect("decoded") {
        RouterReply::Salvage(reply) => *reply,
        other => panic!("{other:?}"),
    }
}

fn check_salvage(cluster: &Cluster, vault: &Vault, merchant: &Holder<'_>) {
    for reply in [merchant.folder.as_path(), cluster.path()].map(salvage_as) {
        let NodeReply::Error(NodeError::Refused(reason)) = reply else { panic!("{reply:?}") };
        assert!(reason.contains("only an auditor"), "{reason}");
    }
    let salvaged = cluster.json(&vault.line("salvage", "backup").split(' ').collect::<Vec<_>>());
    assert!(salvaged["chains"][0]["height"].as_u64() > Some(0), "{salvaged}");
    let missing = salvaged["missing"].to_string();
    assert!(missing.contains("revocations that an observer knew"), "{missing}");
    assert!(missing.contains("replicas had data") && !missing.contains("gap"), "{missing}");
}

#[test]
fn it_joins_a_running_cluster_and_answers_with_proofs_while_the_validators_are_stopped() {
    let cluster = with_accounts(SMALL);
    cluster.says("--observer books", 1, &["has no observer", "--warehouse"]);
    let early = cluster.id_of("pay c1 m1 1.00");
    cluster.says("merchants open m2 --currency GBP", 0, &[]);
    cluster.start(&["--warehouse"]);
    cluster.says("--observer accounts show c1", 0, &["9.00 GBP", "Read from observer: chain 1 at"]);

    cluster.signal("observer", Signal::SIGKILL);
    let late = cluster.id_of("pay c1 m1 2.00 --key order-7");
    cluster.says("merchants list --settled", 0, &["m1 3.00 GBP"]);
    wait_until_idle(&cluster);
    for line in ["books", "merchants list", "accounts show c1"] {
        wait_for_same(&cluster, line);
    }
    cluster.says("--observer merchants statement m1", 0, &["closing balance 3.00 GBP as of block"]);
    cluster.says("status --wait 60s", 0, &["observer observer ready", "observer 1 follows"]);
    assert!(page(&cluster, "observer", "metrics").contains("observer_alarm{chain=\"1\"} 0"));
    let merchant = Holder::issue(&cluster, "merchant m1");
    let topology = [cluster.path(), &merchant.folder].map(|it| it.join("topology.toml"));
    std::fs::copy(&topology[0], &topology[1]).expect("copied");
    let vault = Vault::new(&cluster);
    std::fs::copy(&topology[0], vault.path("auditor/topology.toml")).expect("copied");

    cluster.stop();
    let observer = LoneObserver::start(&cluster);
    wait_until("it answers alone", LIMIT, || {
        cluster.run_raw(&["--observer", "books"]).status.success()
    });
    let proof = format!("{}/proof.json", cluster.dir());
    for (read, says) in [
        (format!("payments show {early}"), "committed"),
        (format!("payments show {late}"), "committed"),
        ("merchants show m1".to_owned(), "3.00 GBP"),
    ] {
        cluster.says(&format!("--observer {read} --proof {proof}"), 0, &[says]);
        cluster.says(&format!("proofs verify {proof}"), 0, &[]);
    }
    assert_eq!(proved_balance(&cluster, "c1", LIMIT).as_deref(), Ok("700"));
    let verdicts = verdicts_on_expired(&cluster);
    assert!(matches!(verdicts, [Verdict::NeverExecuted, Verdict::NotSeen { .. }]), "{verdicts:?}");
    cluster.says("--observer pay c1 m1 1.00", 1, &["an observer only answers reads"]);
    cluster.says(
        "--observer withdrawals create --merchant m1 1.00 --key w1",
        1,
        &["not an observer"],
    );
    cluster.says(
        "--observer clearing windows 1 --currency GBP --output pacs.009",
        1,
        &["not an observer"],
    );
    cluster.says("--observer=other books", 1, &["has no observer named other"]);
    cluster.says("--observer status", 2, &["--observer is for commands that read"]);
    merchant.says("--observer merchants show m1", 0, &["3.00 GBP"]);
    merchant.says("--observer merchants show m2", 1, &["may not read"]);

    // After a kill it cannot know what it has answered before, so it needs the nodes once.
    drop(observer);
    let observer = LoneObserver::start(&cluster);
    wait_until("it says why it waits", LIMIT, || {
        text(&cluster.run_raw(&["status"]).stdout).contains("chain 1 has not caught up at block")
    });
    check_salvage(&cluster, &vault, &merchant);
    drop(observer);
    damage_and_cure(&cluster);
    cluster.start(&[]);
    wait_for_same(&cluster, "accounts show c1");
}

/// Types the command that the observer names, and leaves damage that it must overcome by itself.
fn damage_and_cure(cluster: &Cluster) {
    let (config, data) =
        (cluster.path().join("observer/config.toml"), cluster.path().join("observer/data"));
    let damage = |name: &str| {
        std::fs::create_dir_all(data.join("blocks/first")).expect("created");
        std::fs::write(data.join(name), [0xff; 9]).expect("written");
    };
    for name in ["blocks/first/rocksdb/CURRENT", "blocks/first/format"] {
        damage(name);
        let output = cluster.run_raw(&["run", "observer", "--config", shown(&config)]);
        let said = text(&output.stderr);
        let line = said.split('`').find(|it| it.starts_with("mv ")).expect(&said);
        let typed = std::process::Command::new("sh").args(["-c", line]).status();
        assert!(typed.expect("a shell").success() && !data.join("blocks").exists());
    }
    ["cluster", "epochs.json", "blocks/caught-up.json"].into_iter().for_each(damage);
}

#[test]
fn after_a_restore_it_reaches_the_restored_history_and_forgets_the_lost_blocks() {
    let cluster = with_accounts(&[SMALL, &["--warehouse"]].concat());
    let vault = Vault::new(&cluster);
    let kept = cluster.id_of("pay c1 m1 1.00");
    let backup = vault.create(&cluster);
    let lost = cluster.id_of("pay c1 m1 4.00");
    cluster.says(&vault.line("create", "later"), 0, &[]);
    wait_for_same(&cluster, "accounts show c1");
    cluster.stop();
    vault.restore_over(&cluster, &backup);
    cluster.start(&[]);
    cluster.says("pay c1 m1 2.00", 0, &["committed"]);
    cluster.says("merchants list --settled", 0, &["m1 3.00 GBP"]);
    for line in ["accounts show c1", "merchants list", "books", "proofs epochs"] {
        wait_for_same(&cluster, line);
    }
    cluster.says(&format!("--observer payments show {kept}"), 0, &["committed"]);
    let answer = cluster.run_raw(&["--observer", "payments", "show", &lost]);
    assert!(!answer.status.success() && !text(&answer.stdout).contains("committed"));
    cluster.signal("observer", Signal::SIGKILL);
    cluster.says("pay c1 m1 0.50", 0, &["committed"]);
    wait_for_same(&cluster, "accounts show c1");
    let data = cluster.path().join("observer/data");
    assert!(!data.join("blocks/first").exists() && !data.join("alarms").exists());

    // The later backup has the lost payment, so the observer must not begin there.
    restore_observer(&cluster, &vault, "later");
    cluster.signal("observer", Signal::SIGKILL);
    wait_until("it refuses the lost blocks", LIMIT, || {
        let log = std::fs::read_to_string(cluster.path().join("logs/observer.log"));
        log.expect("the log").contains("with a backup of the present history")
    });
    restore_observer(&cluster, &vault, "backup");
    cluster.says("pay c1 m1 0.25", 0, &["committed"]);
    wait_for_same(&cluster, "accounts show c1");
    assert!(!data.join("from-backup").exists());
}

fn restore_observer(cluster: &Cluster, vault: &Vault, place: &str) {
    let config = cluster.path().join("observer/config.toml");
    let verb = format!("restore-observer --config {}", shown(&config));
    cluster.says(&vault.line(&verb, place), 0, &["the observer's next start"]);
}

#[test]
fn it_follows_an_added_chain_and_replaced_validators() {
    let cluster =
        with_accounts(&["--chains", "1", "--replicas", "1", "--relays", "1", "--warehouse"]);
    cluster.says("chain add --take-share", 0, &["Chain 3 is active"]);
    cluster.says("validator replace 0 --chain 2", 0, &["safe to switch it off"]);
    for name in ["c2", "c3", "c4", "c5"] {
        cluster.says(&format!("accounts open {name} --currency gbp"), 0, &[]);
        cluster.says(&format!("pay c1 {name} 1.00"), 0, &[]);
    }
    // It begins again at the genesis, and needs the successions.
    cluster.signal("observer", Signal::SIGKILL);
    cluster.says("pay c1 m1 1.00", 0, &["committed"]);
    for line in ["books", "accounts show c1", "accounts show c2", "accounts show c5"] {
        wait_for_same(&cluster, line);
    }
    assert!(observed_chains(&cluster)["3"]["height"].as_u64() > Some(0));
}

#[test]
fn it_finds_keys_in_sealed_pages_after_a_restart() {
    let cluster = Cluster::up(&[SMALL, &["--warehouse"]].concat());
    cluster.says("rules set --keys-max 16384", 0, &[]);
    let load =
        "loadtest --accounts 20 --merchants 2 --lag-probes 0 --keys --rate 1000 --duration 2";
    let first = format!("{}/first.json", cluster.dir());
    cluster.says(&format!("{load} --json {first}"), 0, &[]);
    wait_for_same(&cluster, "books");
    let vault = Vault::new(&cluster);
    vault.create(&cluster);
    cluster.says(&vault.line("checkpoint", "backup"), 0, &[]);
    cluster.stop();
    assert!(cluster.path().join("observer/data/blocks/first/sealed").is_dir());
    cluster.start(&[]);
    // A key that it did not find would be paid twice there, and raise the alarm.
    cluster.says(&format!("{load} --seed 2 --repeat-keys {first}"), 0, &["their first answer"]);
    wait_until_idle(&cluster);
    wait_for_same(&cluster, "books");
    // Now the keys come from the backup's checkpoint, and it executes their repetitions again.
    cluster.stop();
    restore_observer(&cluster, &vault, "backup");
    cluster.start(&[]);
    wait_until_idle(&cluster);
    wait_for_same(&cluster, "books");
}

#[test]
fn under_bft_and_a_charter_it_passes_over_a_node_that_hangs() {
    let options = "--chains 1 --relays 1 --engine bft --institutions alpha,bravo --charter 2";
    let cluster = with_accounts(&options.split(' ').chain(["--warehouse"]).collect::<Vec<_>>());
    cluster.signal("bravo-shard-4", Signal::SIGSTOP);
    cluster.says("pay c1 m1 2.00", 0, &["committed"]);
    wait_for_same(&cluster, "accounts show c1");
    cluster.signal("bravo-shard-4", Signal::SIGCONT);
}
