//! The command line as people and scripts use it: results that cannot be misread, and mistakes that
//! get the next step.

use std::process::Command;

use serde_json::{Value, json};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use crate::cluster::{Cluster, SMALL, program, text};

/// The customer c1 with 10.00 GBP, and the merchant m1.
pub fn with_accounts(options: &[&str]) -> Cluster {
    let cluster = Cluster::up(options);
    cluster.says("accounts open c1 --currency gbp", 0, &["c1 open 0.00 GBP"]);
    cluster.says("pay issuer c1 10.00", 0, &["committed 10.00 GBP issuer c1"]);
    cluster.says("merchants open m1 --currency GBP", 0, &["m1 open"]);
    cluster
}

#[test]
fn accounts_are_opened_frozen_and_closed() {
    let cluster = with_accounts(SMALL);
    cluster.says("pay c1 m1 2.50", 0, &["committed 2.50 GBP c1 m1"]);
    cluster.says("merchants freeze m1", 0, &["m1 frozen"]);
    cluster.says("pay c1 m1 250", 1, &["the payee's account is frozen"]);
    cluster.says("merchants reopen m1", 0, &["m1 open"]);
    cluster.says("pay c1 m1 250", 0, &["2.50 GBP"]);
    cluster.says("accounts freeze c1", 0, &["c1 frozen 5.00 GBP"]);
    cluster.says("pay c1 m1 250", 1, &["the payer's account is frozen"]);
    cluster.says("accounts reopen c1", 0, &["c1 open"]);
    cluster.says("accounts close c1", 1, &["the account has money"]);
    cluster.says("pay c1 issuer 5.00", 0, &["c1 issuer"]);
    cluster.says("accounts close c1", 0, &["c1 closed"]);
    cluster.says("accounts reopen c1", 1, &["stays closed"]);
    cluster.says("accounts open c1 --currency GBP", 1, &["c1 exists and is closed"]);
    cluster.says("merchants close m1", 0, &["m1 closed"]);
    cluster.says("accounts show c1", 0, &["payment c1 m1 2.50 GBP committed"]);

    cluster.says("accounts open yuki --currency JPY", 1, &["assets add JPY"]);
    cluster.says("assets add jpy --decimals 0", 0, &["JPY 0 4"]);
    cluster.says("assets add JPY --decimals 2", 1, &["exists with 0 decimals"]);
    cluster.says("accounts open yuki --currency JPY", 0, &["0 JPY"]);
    cluster.says("pay issuer yuki 15.00", 2, &["JPY has exactly 0 decimals"]);
    cluster.says("pay issuer yuki 1500", 0, &["1,500 JPY"]);
    cluster.says("books --output csv", 0, &["JPY,1500,"]);
}

#[test]
fn old_forms_print_what_the_new_ones_print_also_for_names_that_look_like_verbs() {
    let cluster = Cluster::up(SMALL);
    cluster.says("merchant open list --currency GBP", 0, &["list open"]);
    cluster.says("account open capture --currency GBP", 0, &["capture open"]);
    cluster.says("pay issuer capture 10.00", 0, &["committed"]);
    let hold = cluster.id_of("hold capture list 5.00");
    let id = cluster.id_of(&format!("capture {hold} 2.00"));
    cluster.run(&["merchants", "--settled"]);
    let printed =
        |line: &str| cluster.run(&line.split(' ').chain(["--output", "csv"]).collect::<Vec<_>>());
    for (old, new, expected) in [
        ("merchants", "merchants list", "list,200,"),
        ("merchant list --history", "merchants show list --history", &id),
        ("account capture", "accounts show capture", &id),
        ("holds capture", "holds list capture", "list,500,300,GBP"),
        (&format!("payment {id}"), &format!("payments show {id}"), "committed"),
    ] {
        let shown = printed(old);
        assert!(shown.contains(expected), "{old}: {shown}");
        assert_eq!(shown, printed(new), "{old}");
    }
    cluster.says(&format!("void {hold}"), 0, &["3.00 GBP"]);
    cluster.says("merchant close", 1, &["there is no account named close"]);
    cluster.says("merchant close list", 0, &["list closed"]);
}

#[test]
fn resources_are_listed_and_shown() {
    let cluster = with_accounts(SMALL);
    let hold = cluster.id_of("holds create c1 m1 5.00 --idempotency-key k");
    cluster.says(&format!("holds capture {hold} 2.00"), 0, &[]);
    cluster.says("index update", 0, &[]);
    cluster.says("holds list", 0, &[&hold]);
    // The old form `holds CUSTOMER` keeps its meaning.
    cluster.says("customers open list --currency GBP", 0, &[]);
    assert_eq!(cluster.json(&["holds", "list"]), json!([]));
    cluster.says("holds list --state open", 0, &[&hold]);
    cluster.says(&format!("holds void {hold}"), 0, &[]);
    cluster.says(&format!("holds show {hold}"), 0, &["voided c1 m1 5.00 GBP 2.00 GBP 3.00 GBP"]);
    cluster.says("customers statement c1", 0, &["8.00"]);
    assert_eq!(cluster.json(&["assets", "show", "gbp"])["currency"], "GBP");
    assert_eq!(cluster.json(&["chains", "show", "1"])["chain"], 1);
    cluster.says("chains show 99", 1, &["no entry has the chain 99"]);
}

#[test]
fn mistakes_get_the_next_step() {
    let cluster = with_accounts(SMALL);
    cluster.says("merchants show c1", 1, &["c1 is a customer: see `customers show c1`"]);
    cluster.says("pay c1 M1 5", 1, &["did you mean m1?"]);
    cluster.says("pay C1 m1 5", 1, &["did you mean c1?"]);
    cluster.says("pay c1 m1 2.5", 2, &["GBP has exactly 2 decimals"]);
    cluster.says("pay c1 m1 11.00", 1, &["the payer has 10.00 GBP and needs 11.00 GBP"]);
    cluster.says("accounts open m1 --currency GBP", 1, &["m1 is a merchant already"]);
    cluster.says("accounts open issuer --currency GBP", 1, &["choose another name"]);
    cluster.says("pay c1 m1 5 --output camt.053", 2, &["only `merchants statement`"]);
    for (amount, code) in [("5", 0), ("5000", 1)] {
        let output = cluster.run_into_closed_pipe(&["pay", "c1", "m1", amount]);
        assert_eq!(output.status.code(), Some(code), "a closed stdout does not change the outcome");
    }
    let id = cluster.json(&["accounts", "show", "c1"])["account"].as_str().unwrap().to_owned();
    cluster.says(&format!("pay {id} m1 5"), 0, &["0.05 GBP c1 m1"]);
    for name in ["m10", "m2"] {
        cluster.run(&["merchants", "open", name, "--currency", "EUR"]);
    }
    let table = cluster.run(&["merchants", "list"]);
    assert!(table.find("m2 ").unwrap() < table.find("m10 ").unwrap(), "{table}");

    let mut ahead = Command::new("faketime");
    ahead.env("FAKETIME_DONT_FAKE_MONOTONIC", "1").args(["-f", "+190"]).arg(program());
    if tributary_testing::needs::has_program("faketime") {
        let said =
            text(&ahead.args(["books", "--cluster", cluster.dir()]).output().unwrap().stderr);
        assert!(said.contains("clock is 3m ") && said.contains("ahead of"), "{said}");
    }
    let load =
        ["loadtest", "--duration", "1", "--rate", "100", "--accounts", "30", "--merchants", "3"];
    assert_eq!(cluster.run_into_closed_pipe(&load).status.code(), Some(0));
    cluster.stop();
    cluster.says("loadtest --asset gbp", 1, &["cluster up"]);
    cluster.says("merchants list", 1, &["the cluster is down", "cluster up"]);
    cluster.says("pay c1 m1 5 --timeout 1s", 3, &["submitted nothing"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_name_that_a_customer_and_a_merchant_share_is_never_chosen_silently() {
    let cluster = with_accounts(SMALL);
    // The command line refuses to open it. The SDK and the API do not.
    let client = cluster.client().await;
    let asset = client.asset("GBP".parse().unwrap()).unwrap().id;
    client
        .admin()
        .apply(client.admin().account_opening(&"m1".parse().unwrap(), asset, None))
        .await
        .unwrap();
    cluster.says("merchants open m2 --currency GBP", 0, &[]);
    let types = |line: &str| cluster.fields_of(line, &["status", "payer_type", "payee_type"]);

    cluster.says("pay issuer m1 3.00", 0, &["taken for the customer", "--payee-type merchant"]);
    for line in ["pay m1 issuer 0.50", "pay m1 m2 0.50", "pay m1 c1 0.50"] {
        cluster.says(line, 0, &["taken for the customer", "--payer-type merchant"]);
    }
    cluster.says("pay c1 m1 1", 1, &["m1 is the merchant", "--payee-type merchant"]);
    let withdrawal = "pay m1 issuer 1.00 --payer-type merchant";
    cluster.says(withdrawal, 1, &["the merchant has 0.00 GBP"]);
    assert_eq!(
        types("pay issuer m1 2.00 --payee-type merchant"),
        json!(["paid", "issuer", "merchant"])
    );
    assert_eq!(types(withdrawal), json!(["paid", "merchant", "issuer"]));
    assert_eq!(types("pay c1 m1 1 --payee-type customer"), json!(["paid", "customer", "customer"]));
    cluster.says("accounts show m1", 0, &["balance 1.51 GBP"]);
    cluster.says("merchants show m1", 0, &["= balance 1.00 GBP"]);
    cluster.says("pay m2 issuer 1 --payer-type customer", 1, &["write --payer-type merchant"]);
    cluster.says("pay issuer c1 1 --payer-type merchant", 2, &["leave out --payer-type"]);

    // Only a merchant can be meant in a split or a hold. No payment to one needs the HF chain.
    assert_eq!(types("pay c1 m1=1,m2=1"), json!(["paid", "customer", "merchant"]));
    let hold = cluster.id_of("holds create c1 m1 5");
    let _paused = cluster.pause(&["hf-1"]);
    assert_eq!(types("pay c1 m2 1"), json!(["paid", "customer", "merchant"]));
    cluster.says(&format!("holds capture {hold}"), 0, &["committed 0.05 GBP"]);
}

#[test]
fn the_same_order_pays_once_and_a_pending_refund_is_told() {
    let cluster = with_accounts(SMALL);
    let placed = OffsetDateTime::now_utc().format(&Rfc3339).unwrap();
    let order = format!("--order 1042 --order-time {placed}");
    cluster.says(&format!("pay c1 m1 2.50 {order}"), 0, &["committed"]);
    cluster.says(&format!("pay c1 m1 250 {order}"), 0, &["was not paid again"]);
    cluster.says(&format!("pay c1 m1 2.60 {order}"), 1, &["Not accepted", "id_reused"]);
    cluster.run(&["merchants", "list", "--settled"]);

    let paused = cluster.pause(&["relay-1"]);
    let refund = format!("pay m1 c1 1.00 {order} --require-final");
    let (hasty, too_slow) =
        (format!("{refund} --timeout 3"), ["submitted nothing", "outcome is unknown"]);
    cluster.says_in_time(&hasty, &too_slow, 3, &["awaiting_funds", "Not final yet"]);
    cluster.says("pay c1 m1 0.30", 0, &["committed"]);
    cluster.says("merchants show m1", 0, &["= balance 2.50 GBP", "on its way 0.30 GBP"]);
    drop(paused);
    cluster.says(&refund, 0, &["committed"]);
    cluster.says("accounts show c1", 0, &["balance 8.20 GBP"]);
}

#[test]
fn without_a_quorum_script_and_person_learn_that_the_outcome_is_unknown() {
    let cluster = with_accounts(&["--chains", "1", "--relays", "1"]);
    let held = cluster.hold_at_first_log_line("pay c1 m1 2.50 --timeout 8s --output json");
    let paused = cluster.pause(&["shard-1", "shard-2"]);
    let output = held.finish();
    let (said, result) =
        (text(&output.stderr), serde_json::from_slice::<Value>(&output.stdout).unwrap());
    assert_eq!(output.status.code(), Some(3), "{said}");
    assert_eq!(json!([result["outcome"], result["submitted"]]), json!(["unknown", true]));
    let id = result["id"].as_str().unwrap();
    let advice = format!("tributary payments show {id}");
    assert!(said.contains("It may be paid") && said.contains(&advice), "{said}");
    cluster.says(&format!("payments show {id} --timeout 1s"), 3, &["is unknown"]);
    cluster.says(&format!("pay c1 m1 2.50 --id {id} --timeout 1s"), 3, &["unknown", id]);

    drop(paused);
    cluster.says(&format!("pay c1 m1 2.50 --id {id}"), 0, &["committed"]);
    cluster.says(&format!("payments show {id}"), 0, &["committed 2.50 GBP c1 m1"]);
    cluster.says("accounts show c1", 0, &["balance 7.50 GBP"]);
}
