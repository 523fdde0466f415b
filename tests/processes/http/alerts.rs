//! Alerts on their way from the observer to commands, HTTP, webhooks and pages.

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader};
use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::{Value, json};

use super::webhooks::{LOOPBACK, Receiver};
use super::{Api, new_key};
use crate::backup::Vault;
use crate::cluster::{Cluster, SMALL, wait_until};

const WAIT: Duration = Duration::from_secs(120);
const NAMES: [&str; 6] = ["a", "b", "c", "d", "e", "f"];

/// Each customer has 100.00. Only sums from 20.00 pass through.
fn watched_cluster() -> Cluster {
    let cluster = Cluster::up(&[SMALL, &["--alerts"]].concat());
    let config = cluster.path().join("observer/config.toml");
    let rules = "payers = 3\nlimits = ['GBP=10.00']\npass_minimums = ['GBP=20.00']\n";
    std::fs::write(&config, std::fs::read_to_string(&config).expect("read") + rules)
        .expect("written");
    cluster.signal("observer", Signal::SIGKILL);
    for name in NAMES {
        cluster.says(&format!("accounts open {name} --currency GBP"), 0, &[]);
        cluster.says(&format!("pay issuer {name} 100.00"), 0, &[]);
    }
    cluster
}

fn pay(cluster: &Cluster, lines: &[&str]) {
    lines.iter().for_each(|line| cluster.says(&format!("pay {line} --require-final"), 0, &[]));
}

/// All open alerts, oldest first, once there are so many.
fn alerts(cluster: &Cluster, count: usize) -> Vec<Value> {
    let list = || cluster.json(&["alerts", "list"]).as_array().expect("a list").clone();
    wait_until("the alerts", WAIT, || list().len() >= count);
    list().into_iter().rev().collect()
}

fn patterns(alerts: &[Value]) -> Vec<&str> {
    let mut patterns: Vec<_> = alerts.iter().filter_map(|it| it["pattern"].as_str()).collect();
    patterns.sort_unstable();
    patterns
}

/// With the observer's settings, a backtest finds what the observer has found.
fn check_backtest(cluster: &Cluster, live: &[Value]) {
    let config = cluster.path().join("observer/config.toml").display().to_string();
    let pairs = |all: &[Value]| {
        BTreeSet::from_iter(all.iter().map(|it| format!("{} {}", it["pattern"], it["account"])))
    };
    let line = ["aml-alerts", "backtest", config.as_str()];
    // Six deposits and nine transfers.
    wait_until("the warehouse", WAIT, || {
        cluster.run_raw(&line).status.success() && cluster.json(&line)["tested"] == 15
    });
    assert_eq!(pairs(cluster.json(&line)["alerts"].as_array().expect("a list")), pairs(live));
    let fewer = ["many_payers: alerts 0", "Flagged 4 of 6", "raise --count"];
    cluster.says(&format!("aml-alerts backtest {config} --set payers=0 --count 1"), 0, &fewer);
    cluster.says("aml-alerts backtest", 0, &["Flagged 0 of 6", "from 100.00 GBP"]);
    cluster.says("aml-alerts backtest --set payees=3", 2, &["payees"]);
    cluster.says("aml-alerts backtest --set alerts.payers=1", 2, &["from 2 to 100"]);
}

#[test]
fn each_pattern_alerts_once_despite_a_kill_and_an_officer_closes_or_blocks() {
    let cluster = watched_cluster();
    let (mut api, receiver) = (Api::start(&cluster, LOOPBACK), Receiver::start());
    let webhook = json!({"url": receiver.url, "alerts": true});
    api.get("/v1/alerts").has_problem(403, "forbidden");
    api.post("/v1/webhooks", "", &webhook).has_problem(403, "forbidden");
    api.key = new_key(&cluster, "--scopes", "admin,read,alerts");
    api.post("/v1/webhooks", "", &webhook).is(201, &json!({"alerts": true}));

    // A transfer between chains has three outcomes, and a repetition has one more.
    pay(&cluster, &["a f 9.50 --key k", "a f 9.50 --key k", "b f 9.50", "b e 9.50", "c f 1.00"]);
    assert_eq!(patterns(&alerts(&cluster, 1)), ["many_payers"]);
    cluster.signal("observer", Signal::SIGKILL);
    pay(&cluster, &["d f 1.00", "b d 9.90", "a c 50.00", "c e 48.00", "e a 1.00"]);
    let all = alerts(&cluster, 6);
    assert_eq!(
        patterns(&all),
        ["below_limit", "cycle", "cycle", "cycle", "many_payers", "pass_through"]
    );
    check_backtest(&cluster, &all);
    let below = all.iter().find(|it| it["pattern"] == "below_limit").unwrap();
    assert_eq!((&below["payment_count"], &below["limit_amount"]), (&json!(3), &json!("1000")));
    assert_eq!(Vec::from_iter(receiver.taken(6).iter().map(|it| it["data"].clone())), all);
    let page = api.get("/v1/alerts?after=alerts_0&limit=4").is(200, &json!({"data": all[..4]}));
    api.get(&page.field("next")).is(200, &json!({"data": all[4..]}));
    let mut follow = cluster.command(&["alerts", "follow", "--after", "alerts_0"]);
    let mut follow = follow.stdout(std::process::Stdio::piped()).spawn().unwrap();
    let line = BufReader::new(follow.stdout.take().unwrap()).lines().next();
    follow.kill().and_then(|()| follow.wait()).unwrap();
    assert!(line.unwrap().unwrap().ends_with("many_payers  f"));

    let id = |place: usize| all[place]["id"].as_str().unwrap();
    let decisions = format!("/v1/alerts/{}/decisions", id(1));
    api.key = new_key(&cluster, "--scopes", "alerts");
    api.post(&decisions, "", &json!({"reason": "x", "block": true})).has_problem(403, "forbidden");
    api.post(&decisions, "", &json!({"reason": "rent"}))
        .is(201, &json!({"state": "closed", "blocked": false}));
    api.key = new_key(&cluster, "--scopes", "alerts,compliance,read");
    let officer = api.browser();
    assert!(officer.page("alerts").contains("Many payers"));
    cluster.says("pay f b 0.10 --require-final", 0, &[]);
    assert!(
        officer.act(&format!("alerts/{}/block?reason=mule", id(0))).contains("closed and blocked")
    );
    cluster.says("pay f b 0.10", 1, &["frozen"]);
    cluster.says(
        &format!("alerts close {} --reason seen --block", id(2)),
        0,
        &["closed yes", "seen"],
    );
    cluster.says("people log", 0, &["close an alert", "block the account of an alert"]);
}

#[test]
fn after_a_restore_lost_payments_no_longer_count_and_old_alerts_stay() {
    let cluster = watched_cluster();
    let vault = Vault::new(&cluster);
    pay(&cluster, &["a f 1.00", "b f 1.00"]);
    let backup = vault.create(&cluster);
    pay(&cluster, &["a e 9.50", "a e 9.50", "c f 1.00"]);
    let lost = alerts(&cluster, 1);
    cluster.stop();
    vault.restore_over(&cluster, &backup);
    cluster.start(&[]);
    pay(&cluster, &["a e 9.50", "d f 1.00"]);
    let all = alerts(&cluster, 2);
    assert_eq!((patterns(&all), &all[0]), (vec!["many_payers"; 2], &lost[0]));
    assert_eq!(all[1]["payments"][0], lost[0]["payments"][0]);
}
