//! A cluster of a release gets the newest rules.

use std::fs;
use std::time::Duration;

use nix::sys::signal::Signal;
use tributary_client::RULES_MAX;

use super::mixed::MixedCluster;
use super::release::{FIRST, Programs, SECOND};
use super::shop::{self, Sdk};
use super::terms;
use crate::cluster::{Cluster, SMALL, scratch, shown, text, wait_until};
use crate::data::sample_rows;
use crate::import::check_totals;

const WAIT: Duration = Duration::from_secs(60);

#[test]
fn the_upgrade_waits_for_every_replica_and_old_front_ends_and_relays_go_on() {
    let Some(mixed) = MixedCluster::up(FIRST, &["--chains", "1", "--relays", "1"]) else { return };
    let cluster = &mixed.cluster;
    cluster.open_market();
    let before = cluster.id_of("pay ann shop 10.00");
    cluster.says("rules upgrade", 1, &["upgrade the programs first"]);
    mixed.upgrade(&["router-1", "shard-1", "shard-2", "hf-1", "hf-2", "hf-3"]);
    eventually_says(&mixed, "shard-3: validator 2 of chain 1 knows only version 5");
    cluster.says("rules upgrade", 1, &["nothing is changed"]);
    cluster.says("hold ann shop 1.00", 1, &["Not accepted"]);

    mixed.upgrade(&["shard-3"]);
    eventually_says(&mixed, "Chains that would switch: 2");
    cluster.says("hold ann shop 1.00", 1, &["an operator must run `tributary rules upgrade`"]);
    let switched = cluster.json(&["rules", "upgrade"]);
    let (operation, proof) =
        (switched[0]["operation"].as_str().expect("an id"), proof_file(&mixed));
    cluster.says(&format!("payment {operation} --proof {proof}"), 0, &[]);
    cluster.says(&format!("verify {proof}"), 0, &["committed", "set_rules"]);
    cluster.says("rules upgrade", 0, &["already"]);
    cluster.says(&format!("pay ann shop 10.00 --id {before}"), 0, &["not paid again"]);
    old_front_ends_read_everything(&mixed, &before);
    an_old_node_stops_with_a_sentence(&mixed);
}

#[test]
fn the_upgrade_waits_for_every_node_of_the_second_release_and_its_other_programs_go_on() {
    let options = ["--chains", "1", "--relays", "1"];
    let Some(mixed) = MixedCluster::up(SECOND, &options) else { return };
    let MixedCluster { cluster, released, today, .. } = &mixed;
    let old = |line: &str| released.json(cluster.path(), &line.split(' ').collect::<Vec<_>>());
    let versions = || [0, 1].map(|chain| old("rules")[chain]["version"].clone());
    cluster.open_market();
    let keyed = old("pay ann shop 10.00 --key before");
    mixed.upgrade(&["shard-1", "shard-2", "hf-1", "hf-2", "hf-3"]);
    eventually_says(&mixed, "shard-3: validator 2 of chain 1 knows only version 7");
    cluster.says("rules upgrade", 1, &["nothing is changed"]);
    assert_eq!(versions(), [7; 2]);

    mixed.upgrade(&["shard-3"]);
    // An old router cannot pass the order on. Those of other institutions may stay old.
    for command in ["rules upgrade --dry-run", "rules upgrade"] {
        cluster.says(command, 1, &["the router does not know", "upgrade the programs first"]);
    }
    assert_eq!(versions(), [7; 2]);
    mixed.upgrade(&["router-1"]);
    eventually_says(&mixed, "Chains that would switch: 2");
    cluster.says("rules upgrade", 0, &[]);
    // The old command line neither takes the rules back nor stumbles over them.
    old("rules upgrade");
    old("rules set --refund-period 90d");
    fs::remove_file(cluster.path().join("router-1/upgraded")).expect("removed");
    mixed.restart(&["router-1"]);
    cluster.says("rules set --refund-period 91d", 0, &["91d"]);
    assert_eq!(versions(), [RULES_MAX; 2]);
    assert_eq!(old("pay ann shop 10.00 --key before")["id"], keyed["id"]);
    terms::check(cluster, released, [released, today]);
    shop::run(SECOND, cluster, released, Sdk::Released);
    released.run(cluster.path(), &["status", "--wait", "60"]);
    an_old_node_stops_with_a_sentence(&mixed);
}

#[test]
fn old_front_ends_of_a_grown_cluster_pay_and_get_no_wrong_answer() {
    let files = scratch();
    let Some(released) = Programs::released(FIRST, files.path()) else { return };
    let cluster = Cluster::up(SMALL);
    cluster.open_market();
    cluster.says("chain add", 0, &[]);
    cluster.says("chain move --slots 0-16383 --to 4", 0, &[]);
    let paid = released.json(cluster.path(), &["pay", "ann", "shop", "100"]);
    let id = paid["id"].as_str().expect("an id");
    cluster.says(&format!("payment {id}"), 0, &["committed"]);
    for read in [&["payment", id][..], &["account", "ann"], &["merchants", "--settled"], &["books"]]
    {
        let output = released.run_raw(cluster.path(), read);
        assert!(!output.status.success(), "{read:?}");
        assert!(text(&output.stderr).contains("slots have moved"), "{}", released.failure(&output));
    }

    let fails = |line: &[&str], sentence: &str| {
        let output = released.run_raw(cluster.path(), line);
        let said = released.failure(&output);
        assert!(output.status.code() == Some(1) && said.contains(sentence), "{said}");
    };
    fails(&["payment", id], "A payment that was submitted may be paid");
    fails(&["pay", "issuer", "ann", "100"], "wrong_chain");
    cluster.says("account ann", 0, &["balance 99.00 GBP"]);
    let data = sample_rows(files.path(), 40);
    fails(&["import", shown(&data.path)], "wrong_chain");
    assert_eq!(cluster.json(&["import", shown(&data.path)])["outcomes"]["committed"], data.rows);
    let mut totals = data.totals;
    totals.extend([("shop".to_owned(), (100, 0)), ("platform".to_owned(), (0, 0))]);
    check_totals(&cluster, &totals);
}

#[test]
fn old_front_ends_pay_and_read_after_a_change_of_validators_and_refuse_later_proofs() {
    let files = scratch();
    let Some(released) = Programs::released(FIRST, files.path()) else { return };
    let cluster = Cluster::up(SMALL);
    cluster.open_market();
    for chain in 1..=3 {
        cluster.says(&format!("validator replace 0 --chain {chain}"), 0, &[]);
    }
    // A new router fetches a route table that the later validators have signed.
    cluster.signal("router-1", Signal::SIGKILL);
    cluster.wait_ready();
    let paid = released.json(cluster.path(), &["pay", "ann", "shop", "100"]);
    let (id, proof) =
        (paid["id"].as_str().expect("an id"), format!("{}/proof.json", cluster.dir()));
    for read in [&["payment", id][..], &["account", "ann"], &["merchants", "--settled"], &["books"]]
    {
        released.run(cluster.path(), read);
    }
    cluster.says(&format!("payment {id} --proof {proof}"), 0, &[]);
    let output = released.run_raw(cluster.path(), &["verify", &proof]);
    assert_eq!(output.status.code(), Some(1), "{}", released.failure(&output));
}

fn proof_file(mixed: &MixedCluster) -> String {
    format!("{}/proof.json", mixed.cluster.dir())
}

/// The router reaches restarted replicas a moment after they are ready.
fn eventually_says(mixed: &MixedCluster, sentence: &str) {
    wait_until(sentence, WAIT, || {
        text(&mixed.cluster.run_raw(&["rules", "upgrade", "--dry-run"]).stderr).contains(sentence)
    });
}

fn old_front_ends_read_everything(mixed: &MixedCluster, paid: &str) {
    let MixedCluster { cluster, released, .. } = mixed;
    let old = |line: &str| released.json(cluster.path(), &line.split(' ').collect::<Vec<_>>());
    let [refund, refused] = [(); 2].map(|()| cluster.id_of(&format!("refund {paid}")));
    let hold = cluster.id_of("hold ann shop 5.00");
    cluster.says(&format!("capture {hold} 2.00"), 0, &[]);
    cluster.says("pay ann shop=900,platform=100", 0, &[]);
    assert_eq!(old(&format!("payment {refused}"))["verdict"], "refused");
    assert!(old(&format!("payment {hold}"))["payment"].is_null());
    let ann = old("account ann");
    assert_eq!(
        (&ann["balance"], ann["history"].as_array().map(Vec::len)),
        (&"8800".into(), Some(6))
    );
    old("merchants --settled");
    old("books");
    let proof = proof_file(mixed);
    for proved in [format!("payment {refund}"), "merchant shop".to_owned()] {
        old(&format!("{proved} --proof {proof}"));
        released.run(cluster.path(), &["verify", &proof]);
    }
}

fn an_old_node_stops_with_a_sentence(mixed: &MixedCluster) {
    let cluster = &mixed.cluster;
    let marker = cluster.path().join("shard-3/upgraded");
    fs::remove_file(&marker).expect("removed");
    cluster.signal("shard-3", Signal::SIGKILL);
    let log = || fs::read_to_string(cluster.path().join("logs/shard-3.log")).expect("a log");
    // It meets the new rules in its checkpoint or in its log.
    wait_until("the old node stops", WAIT, || {
        let sentences = [
            "has no such page",
            "not a valid remembered outcome code",
            "is no block body",
            "is not a valid version of the rules",
            "this program does not know rules version",
        ];
        sentences.iter().any(|sentence| log().contains(sentence))
    });
    assert!(!log().contains("panicked"), "{}", log());
    cluster.says("pay ann shop 1.00 --key meanwhile", 0, &[]);
    fs::write(marker, "").expect("written");
    cluster.wait_ready();
    cluster.says("books", 0, &[]);
}
