//! A gateway of release 0.3 releases a policy while a chain still runs on release 0.2. That chain
//! freezes its channel. Today's programs replay its blocks, thaw it, and restore its backups.

use std::fs;
use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::json;
use tributary_client::{ChainId, SetRules};

use super::gateway::{Gateway, SERVE};
use super::mixed::MixedCluster;
use super::release::{Programs, SECOND, THIRD};
use crate::backup::Vault;
use crate::cluster::{Cluster, scratch, wait_until};

const LIMIT: Duration = Duration::from_secs(60);
const ADDED_NODE: &str = "shard-3-1";
const POLICY: &str = r#"
[[rule]]
name = "large"
when = { currency = "GBP", amount_above = "20.00" }
then = "refuse"
"#;

#[tokio::test(flavor = "multi_thread")]
async fn a_channel_that_the_second_release_froze_thaws_and_its_backup_restores() {
    let (files, options) = (scratch(), ["--chains", "1", "--replicas", "1", "--relays", "1"]);
    let Some(third) = Programs::released(THIRD, files.path()) else { return };
    let Some(mixed) = MixedCluster::up(SECOND, &options) else { return };
    let cluster = &mixed.cluster;
    cluster.open_market();
    mixed.released.run(cluster.path(), &["chain", "add"]);
    mixed.released.run(cluster.path(), &["chain", "drain", "1", "--into", "3"]);
    fs::write(cluster.path().join(ADDED_NODE).join("uncut"), "").unwrap();
    mixed.restart(&[ADDED_NODE]);
    // The relay stays that of release 0.2.
    mixed.upgrade(&["router-1", "shard-1", "hf-1"]);
    let orders = [1, 2].map(|it| SetRules { chain: ChainId::new(it), version: 8, limits: None });
    cluster.client().await.admin().order_rules(&orders).await.unwrap();
    release_a_policy(cluster, &third);
    cluster.says("pay ann shop 30.00", 0, &[]);

    // A killed node saves no checkpoint, so today's program replays its log.
    fs::write(cluster.path().join(ADDED_NODE).join("upgraded"), "").unwrap();
    let killed = cluster.pid(ADDED_NODE);
    cluster.signal(ADDED_NODE, Signal::SIGKILL);
    wait_until("the node runs again", LIMIT, || cluster.pid(ADDED_NODE) != killed);
    cluster.wait_ready();
    let vault = Vault::new(cluster);
    let frozen_backup = vault.create(cluster);

    cluster.signal(ADDED_NODE, Signal::SIGSTOP);
    cluster.says("rules upgrade --skip-chain 2", 1, &["cannot be skipped"]);
    cluster.says(
        "rules upgrade --skip-chain 3",
        0,
        &["Chain 2 changed", "Chain 3 keeps its rules"],
    );
    cluster.signal(ADDED_NODE, Signal::SIGCONT);
    thaw(cluster).await;
    cluster.says(&vault.line("create", "thawed"), 0, &[]);
    cluster.says(&vault.line("verify", "thawed"), 0, &["is valid"]);

    cluster.stop();
    vault.restore_over(cluster, &frozen_backup);
    cluster.start(&[]);
    thaw(cluster).await;
}

fn release_a_policy(cluster: &Cluster, third: &Programs) {
    let create = ["api", "keys", "create", "test", "--scopes", "compliance,read"];
    let created = third.json(cluster.path(), &create);
    let key = created["key"].as_str().expect("a key");
    let release = |it: Gateway| it.put(key, "/v1/policies/p/release", &json!({"version": 1})).1;
    let today = Gateway::start(cluster.command(SERVE));
    let policy = json!({"name": "p", "text": POLICY}).to_string();
    today.post(key, "/v1/policies", "application/json", &policy);
    let refusal = release(today).to_string();
    assert!(refusal.contains("chain 3 has version 7"), "{refusal}");
    let reply = release(Gateway::start(third.command("tributary", cluster.path(), SERVE)));
    wait_until(&format!("the channel freezes after {reply}"), LIMIT, || is_frozen(cluster));
}

async fn thaw(cluster: &Cluster) {
    wait_until("the chain shows its frozen channel", LIMIT, || is_frozen(cluster));
    cluster.says("rules upgrade", 0, &["Chain 3 changed"]);
    cluster.client().await.admin().wait_until_announced().await.expect("the policy arrives");
    assert!(!is_frozen(cluster));
    cluster.says("pay ann shop 30.00", 1, &["policy_refused"]);
    cluster.run(&["merchants", "--settled"]);
    assert_eq!(cluster.json(&["merchant", "shop"])["merchant"]["balance"], "3000");
    cluster.run(&["books"]);
}

fn is_frozen(cluster: &Cluster) -> bool {
    cluster.run(&["chains", "list"]).contains("FROZEN")
}
