//! The cluster that 411897f stored: today's programs open it, say the same, switch its rules and
//! adopt a charter under load, go on with its key, hold and split, and restore its backup.
//!
//! Its hold, its time for refunds and its certificates end. So all programs run with a clock that is
//! set to the night in which it was stored.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use tributary_client::RULES_MAX;
use tributary_service::Topology;

use super::gateway::{Gateway, SERVE};
use super::load::Load;
use super::release::{Programs, SECOND};
use super::stored::{read_json, unpack_cluster};
use super::terms::movements;
use crate::cluster::{Cluster, shown, text};
use crate::institutions::add_institution;
use crate::kept::{check_csv, check_json};

/// 2026-12-27T00:00:00Z, ten minutes after it was stopped.
const SOON_AFTER: u64 = 1_798_329_600;
/// What the release says of its backup.
const BACKUP_ID: &str = "de64a480d77cb3aa";

#[test]
fn data_of_the_second_release_open_go_on_and_come_back_from_their_backup() {
    let Some((mut cluster, said)) = unpack_cluster(SECOND) else { return };
    if !cluster.set_clock(SOON_AFTER) {
        return;
    }
    cluster.start(&[]);
    check_said(&cluster, &said);
    nothing_is_paid_again(&cluster, &said);
    let versions = |cluster: &Cluster| column(&cluster.json(&["rules"]), "version");
    assert_eq!(versions(&cluster), [7; 4]);
    let [released, today] =
        [Programs::released(SECOND, &said).expect("a release"), Programs::today()]
            .map(|programs| programs.with_clock_of(&cluster));
    let load = Load::start(cluster.path(), &released, &today);
    load.wait_for_payments();
    cluster.says("rules upgrade", 0, &[]);
    load.wait_for_payments();
    adopt_a_charter(&cluster, &released);
    load.wait_for_payments();
    load.finish([&released, &today]);
    assert_eq!(versions(&cluster), [RULES_MAX; 4]);
    nothing_is_paid_again(&cluster, &said);
    go_on(&cluster, &said);

    cluster.stop();
    for node in Topology::load(&cluster.path().join("topology.toml")).expect("a topology").nodes {
        fs::remove_dir_all(cluster.path().join(node.name).join("data")).expect("removed");
    }
    let backup = format!("{0}/backup --key {0}/backup.key", shown(&said));
    cluster.says(&format!("backup verify {backup}"), 0, &[BACKUP_ID, "is valid"]);
    cluster.says(&format!("backup restore {backup} --id {BACKUP_ID}"), 0, &["is restored"]);
    cluster.start(&[]);
    check_said(&cluster, &said);
    nothing_is_paid_again(&cluster, &said);
    go_on(&cluster, &said);
    the_release_pays_and_verifies(&cluster, &released, &said);
}

fn adopt_a_charter(cluster: &Cluster, released: &Programs) {
    let (key, bravo) = add_institution(cluster, "bravo", 2);
    let [own, other] = ["own", "other"].map(|name| format!("{}/{name}.json", cluster.dir()));
    cluster.says(&format!("charter init --out {own}"), 0, &[]);
    bravo.says(&format!("charter init --out {other} --batch-key {key}"), 0, &[]);
    let proposal = cluster.json(&["charter", "adopt", &own, &other, "--threshold", "2"]);
    bravo.says(
        &format!("approve {}", proposal["id"].as_str().expect("an id")),
        0,
        &["carried out"],
    );
    let refusal = |root: &Path, line: &str| {
        text(&released.run_raw(root, &line.split(' ').collect::<Vec<_>>()).stderr)
    };
    assert!(refusal(cluster.path(), "assets add CHF --decimals 2").contains("no right"));
    // The release could not decode this operation. It asks in two ways, and shows the first refusal.
    let adoption = cluster.json(&["charter", "log"])[0]["operation"].clone();
    let said = refusal(
        &bravo.folder,
        &format!("payment {} --proof {own}", adoption.as_str().expect("an id")),
    );
    assert!(said.contains("needs programs that know rules version"), "{said}");
}

/// In the epoch that the restore has begun.
fn the_release_pays_and_verifies(cluster: &Cluster, released: &Programs, said: &Path) {
    let run = |line: &str| released.run(cluster.path(), &line.split(' ').collect::<Vec<_>>());
    let paid: Value = serde_json::from_str(&run("--output json pay ann shop 2.00")).expect("JSON");
    let (id, proof) = (paid["id"].as_str().expect("an id"), cluster.path().join("proof.json"));
    for read in [format!("payment {id}"), "merchant shop".to_owned()] {
        run(&format!("{read} --proof {}", shown(&proof)));
        assert!(run(&format!("verify {}", shown(&proof))).contains("verified"));
    }
    assert!(run(&format!("refund {id}")).contains("committed"));
    // Its journal has the mark of the epoch by now.
    run(&format!("import {}", shown(&said.join("s.csv"))));
    cluster.says("proofs epochs", 0, &[BACKUP_ID]);
}

/// The cluster says what it said when it was stopped.
fn check_said(cluster: &Cluster, said: &Path) {
    let csv = |read: &[&str]| cluster.run(&[&["--output", "csv"], read].concat());
    let text = |name: &str| fs::read_to_string(said.join(name)).expect("a file of the release");
    // With the display name, and the float in the proxies.
    check_csv(&text("merchants.csv"), &csv(&["merchants"]));
    check_csv(&text("books.csv"), &csv(&["books"]));
    let statement = csv(&["statement", "shop"]);
    // The opening row has the height of the moment.
    let rows = |all: &str| movements(all).splitn(3, '\n').last().expect("rows").to_owned();
    check_csv(&rows(&text("shop-statement.csv")), &rows(&statement));
    let ann = cluster.json(&["account", "ann"]);
    check_json(&read_json(&said.join("ann.json")), &ann, &["height"], "ann");
    for proof in ["keyed.proof.json", "shop.proof.json"] {
        cluster.run(&["verify", shown(&said.join(proof))]);
    }
    for name in ["keyed", "refund", "hold", "split"] {
        let (id, proof) = (id(said, name), cluster.path().join("proof.json"));
        let then = read_json(&said.join(format!("{name}.json")));
        let outcome = then["outcome"].as_str().expect("a code");
        cluster.says(&format!("payment {id} --proof {}", shown(&proof)), 0, &[]);
        cluster.says(&format!("verify {}", shown(&proof)), 0, &[&id, outcome]);
    }
    let hold =
        json!([{"id": id(said, "hold"), "remaining": "5500", "until": "2027-01-26T23:50:15.069Z"}]);
    check_json(&hold, &cluster.json(&["holds", "ann"]), &[], "holds");
    cluster.says("merchant m1", 0, &["Café Zoë"]);
    assert_eq!(cluster.json(&["merchant", "shop"])["merchant"]["available"], "3700");
    assert_eq!(column(&cluster.json(&["chains"]), "chain"), [1, 2, 3, 4]);
    cluster.says("validator list --chain 1", 0, &["3 voting"]);
}

fn nothing_is_paid_again(cluster: &Cluster, said: &Path) {
    let report = cluster.json(&["import", shown(&said.join("s.csv"))]);
    assert_eq!(
        (&report["submitted"], &report["outcomes"]["committed"]),
        (&json!(0), &json!(5_000))
    );
    let again = cluster.json(&["pay", "ann", "shop", "10.00", "--key", "order 1"]);
    assert_eq!(again["replay"], true);
    // A repetition has a position of its own.
    let own = ["replay", "height", "index", "detail", "reason"];
    check_json(&read_json(&said.join("keyed.json")), &again, &own, "the key");
    assert_eq!(cluster.json(&["account", "ann"])["balance"], "45700");
}

/// Uses what is left of the refund, the hold and the split, and the API key.
fn go_on(cluster: &Cluster, said: &Path) {
    let [keyed, hold, split] = ["keyed", "hold", "split"].map(|name| id(said, name));
    cluster.says(&format!("refund {keyed} 8.00 --refunded-before 300"), 1, &["7.00 GBP is left"]);
    cluster.says(&format!("refund {keyed} 7.00 --refunded-before 300"), 0, &["committed 7.00"]);
    cluster.says(&format!("capture {hold}"), 0, &["committed 55.00"]);
    cluster.says(&format!("refund {split} 9.00"), 0, &["committed 9.00"]);

    let api_key = read_json(&said.join("api-key.json"));
    let gateway = Gateway::start(cluster.command(SERVE));
    let payment = json!({"payer": "ann", "payee": "shop", "amount": "1", "currency": "GBP"});
    let (status, paid) = gateway.pay(api_key["key"].as_str().expect("a key"), "order 2", &payment);
    assert_eq!((status, &paid["status"]), (201, &json!("committed")), "{paid}");

    cluster.run(&["merchants", "--settled"]);
    assert_eq!(cluster.json(&["account", "ann"])["balance"], "41799");
    assert_eq!(cluster.json(&["merchant", "shop"])["merchant"]["balance"], "8101");
    cluster.run(&["books"]);
}

/// Of the payment of which the release said `NAME.json`.
fn id(said: &Path, name: &str) -> String {
    read_json(&said.join(format!("{name}.json")))["id"].as_str().expect("an id").to_owned()
}

fn column(rows: &Value, name: &str) -> Vec<Value> {
    rows.as_array().expect("a list").iter().map(|row| row[name].clone()).collect()
}
