//! Every process runs, but payments are refused or one fault would stop them.

use std::fs;

use super::prometheus::Prometheus;
use super::{SEEN_WITHIN, wait_for_message};
use crate::cluster::{Cluster, shown, text, wait_until};

/// A replica reports a block a moment after it has executed it.
#[track_caller]
fn status_comes_to(cluster: &Cluster, code: i32, part: &str) {
    wait_until(&format!("status says {part:?}"), SEEN_WITHIN, || {
        let output = cluster.run_raw(&["status"]);
        output.status.code() == Some(code) && text(&output.stdout).contains(part)
    });
}

fn alerts(prometheus: Option<&Prometheus>, name: &str, labels: &str) {
    if let Some(prometheus) = prometheus {
        prometheus.wait_for(&format!(r#"ALERTS{{alertname="Tributary{name}",{labels}}}"#));
    }
}

pub fn check_keys_run_out(cluster: &Cluster, prometheus: Option<&Prometheus>) {
    let pay = |key: u32| format!("pay ann shop 1 --key order-{key}");
    cluster.says("rules set --keys-max 5", 0, &[]);
    (1..=4).for_each(|key| cluster.says(&pay(key), 0, &[]));
    status_comes_to(
        cluster,
        0,
        "warning: chain 1 has 4 of at most 5 keys of institution 1, and at",
    );
    alerts(prometheus, "LimitNear", r#"limit="keys",chain="1",institution="1""#);

    cluster.says(&pay(5), 0, &[]);
    assert!(!cluster.run_raw(&pay(6).split(' ').collect::<Vec<_>>()).status.success());
    let full = "has 5 of at most 5 keys of institution 1, and refuses payments with a new key";
    status_comes_to(cluster, 1, full);
    cluster.says("top", 0, &[full]);
    alerts(prometheus, "LimitReached", r#"limit="keys",chain="1",institution="1""#);
    cluster.says("rules set --keys-max 100", 0, &[]);
    cluster.says("status --wait 60", 0, &[]);
}

pub fn check_validators_leave(cluster: &Cluster, prometheus: Option<&Prometheus>) {
    cluster.says("validator remove 2 --chain 1", 0, &[]);
    cluster.says("validator remove 1 --chain 1", 0, &[]);
    status_comes_to(cluster, 0, "warning: chain 1 has 1 validator where it had 3");
    alerts(prometheus, "TooFewValidators", r#"chain="1""#);
}

pub fn check_last_key_is_revoked(cluster: &Cluster, prometheus: Option<&Prometheus>) {
    // The router's directory stands for a machine that has only this process.
    let machine = cluster.path().join("router-1");
    fs::copy(machine.join("config.toml"), machine.join("router.toml")).expect("copied");
    let check = format!("--cluster {} deploy check", shown(&machine));
    cluster.says(&check, 0, &["router ok"]);

    let keys = cluster.json(&["institutions", "keys"]);
    // The second one is for front-ends that sign their own batches.
    let [own, second] = [0, 1].map(|index| keys[index]["key"].as_str().expect("a key"));
    let other = cluster.run(&["institutions", "new-key", shown(&cluster.path().join("other"))]);
    cluster.says(&format!("institutions add other --operator --key {}", other.trim()), 0, &[]);
    for key in [second, own] {
        cluster.says(&format!("institutions revoke-key 1 {key}"), 0, &[]);
    }
    let unregistered = format!("its signing key {own} is not registered for institution 1");
    let parts = ["router-1 router NOT READY", &unregistered, "its last signing key is revoked"];
    cluster.says("status", 1, &parts);
    wait_for_message(cluster, "router-1", &unregistered);
    cluster.says(&check, 1, &["router wrong", &unregistered]);
    alerts(prometheus, "SigningKeyRevoked", r#"instance="router-1""#);
    alerts(prometheus, "InstitutionCannotPay", r#"institution="1""#);
}
