//! Data that the first release stored: today's programs open them, say the same, and go on.

use std::fs::read_to_string;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::Value;

use super::load::Load;
use super::release::{FIRST, Programs, Release, unpack};
use crate::cluster::{Cluster, SMALL, scratch, shown, wait_until};
use crate::data::write;
use crate::kept::{check_csv, check_json};

/// How long block time may take to follow the clock: it gains an hour per block.
const TIME_FOLLOWS_WITHIN: Duration = Duration::from_secs(120);

#[test]
fn what_the_release_imported_gets_no_money_again_and_its_double_names_are_not_paid() {
    let files = scratch();
    let Some(released) = Programs::released(FIRST, files.path()) else { return };
    let (cluster, path) = (Cluster::up(SMALL), files.path().join("rows.csv"));
    let week = "r-1,t,ann,acme,1000,GBP,payment\n";
    for rows in [week, "r-2,t,acme,supplier,400,GBP,payment\n"] {
        write(&path, rows);
        released.run(cluster.path(), &["import", shown(&path)]);
    }
    write(&path, &format!("{week}r-3,t,ann,acme,100,GBP,payment\n"));
    cluster.says(&format!("import {}", shown(&path)), 0, &["1 paid before", "created 1.00 GBP"]);
    cluster.says("pay ann acme 1", 1, &["acme is the merchant", "name one by its id"]);
}

#[test]
fn data_of_the_first_release_open_and_are_paid_with() {
    let Some((cluster, said)) = unpack_cluster(FIRST) else { return };
    // As an operator does with certificates that end.
    cluster.run(&["cluster", "renew"]);
    cluster.start(&[]);

    check_said(&cluster, &said);
    // The import of then is complete: its journal is in the cluster's folder.
    let report = cluster.json(&["import", shown(&said.join("s.csv"))]);
    let rows = &report["rows"];
    assert_eq!((&report["submitted"], &report["outcomes"]["committed"]), (&0.into(), rows));
    check_said(&cluster, &said);

    wait_until("block time follows the clock", TIME_FOLLOWS_WITHIN, || {
        cluster.run_raw(&["pay", "issuer", "c1", "300"]).status.success()
    });
    cluster.run(&["pay", "c1", "m1", "200"]);
    cluster.run(&["merchants", "--settled"]);
    let balance = |account: &Value| -> u128 {
        account["balance"].as_str().and_then(|text| text.parse().ok()).expect("an amount")
    };
    let now = balance(&cluster.json(&["account", "c1"]));
    assert_eq!(now, balance(&read_json(&said.join("c1.json"))) + 100);
    cluster.run(&["books"]);
    upgrade_under_load(&cluster);
}

/// The stopped cluster of a release, and the folder with what its programs said of it.
#[track_caller]
pub fn unpack_cluster(release: Release) -> Option<(Cluster, PathBuf)> {
    let scratch = scratch();
    unpack(&release.file("-data.tgz")?, scratch.path());
    let said = scratch.path().join(format!("{release}-data"));
    std::fs::rename(said.join("cluster"), scratch.path().join("cluster")).expect("renamed");
    Some((Cluster::in_directory(scratch), said))
}

/// Clients of both versions pay while the rules change. Then an earlier payment is refunded.
fn upgrade_under_load(cluster: &Cluster) {
    let files = scratch();
    let (released, today) =
        (Programs::released(FIRST, files.path()).expect("a release"), Programs::today());
    let paid = cluster.id_of("pay c1 m1 50");
    let load = Load::start(cluster.path(), &released, &today);
    load.wait_for_payments();
    cluster.says("rules upgrade", 0, &["Chain 1 changed after block"]);
    load.wait_for_payments();
    load.finish([&released, &today]);
    cluster.stop();
    cluster.start(&[]);
    cluster.says(&format!("pay c1 m1 50 --id {paid}"), 0, &["not paid again"]);
    cluster.says(&format!("refund {paid}"), 0, &["committed 0.50"]);
}

/// The cluster says what it said when it was stopped.
fn check_said(cluster: &Cluster, said: &Path) {
    let csv = |command: &str| cluster.run(&["--output", "csv", command]);
    let text = |name: &str| read_to_string(said.join(name)).expect("a file of the release");
    check_csv(&text("merchants.csv"), &csv("merchants"));
    assert_eq!(csv("books"), text("books.csv"));

    let before = read_json(&said.join("c1.json"));
    let entries = before["history"].as_array().expect("a list").len().to_string();
    let account = cluster.json(&["account", "c1", "--history", &entries]);
    // The chain goes on; its height is that of the moment.
    check_json(&before, &account, &["height"], "c1");
    let payment = read_json(&said.join("payment.json"));
    let now = cluster.json(&["payment", payment["id"].as_str().expect("an id")]);
    for (key, value) in payment.as_object().expect("an object") {
        assert_eq!(&now[key], value, "{key}");
    }
    for proof in ["payment.proof.json", "m1.proof.json"] {
        cluster.run(&["verify", shown(&said.join(proof))]);
    }
}

pub fn read_json(file: &Path) -> Value {
    let text = read_to_string(file).expect("a file of the release");
    serde_json::from_str(&text).expect("JSON")
}
