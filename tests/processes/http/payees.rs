//! Customers of alpha pay addresses at bravo, and get transfers back.

use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::bank::{Bank, TWO_BANKS};
use super::{Reply, with};
use crate::cluster::{Cluster, scratch};
use crate::tutorial::follow_page;

fn check(bank: &Bank, to: &str, name: &str) -> Reply {
    bank.api
        .post("/v1/payee-checks", "", &json!({"to": to, "payee_name": name}))
        .is(200, &json!({}))
}

fn to_bob(minor: u64) -> Value {
    json!({"payer": "ann", "to": "bob*bravo", "payee_name": "Roberta Miller", "amount": minor.to_string(), "currency": "GBP"})
}

#[test]
fn the_page_about_payees_prints_what_it_shows() {
    let scratch = scratch();
    let folder = scratch.path().to_owned();
    let _cluster = Cluster::in_directory(scratch);
    assert!(follow_page("consortium/verification-of-payee.md", &folder) >= 3);
}

#[test]
fn only_a_matching_name_is_paid_and_checks_list_no_customers() {
    let cluster = Cluster::up(TWO_BANKS);
    let mut alpha = Bank::start(&cluster, "alpha", "");
    alpha.open("customers", "ann", None, 20_000);
    assert_eq!(check(&alpha, "bob*bravo", "Roberta Miller").field("result"), "not_possible");
    let bravo = Bank::start(&cluster, "bravo", "[payee_checks]");
    let bob = bravo.open("customers", "bob", Some("Roberta Miller"), 0);
    bravo.open("customers", "nameless", None, 0);
    let shop = bravo.open("merchants", "shop", Some("Müller & Co"), 0);
    bravo.open("customers", "shop", Some("Müller & Co"), 0);
    bravo.open("customers", "closed", Some("Jo Smith"), 0);
    bravo.api.post("/v1/customers/closed/close", "", &json!({})).is(200, &json!({}));

    each_name_gets_its_answer(&alpha, &bob, &shop);
    let close = json!({"result": "close_match", "name": "Roberta Miller"});
    let pay = |key, change: Value| alpha.api.pay(key, &with(to_bob(100), &change));
    pay("a", json!({"payee_name": "Robert Miller"}))
        .has_problem(424, "payee_not_matched")
        .is(424, &json!({"payee_check": close}));
    pay("a", json!({"to": "bob"})).blames("to", "ACCOUNT*INSTITUTION");
    pay("a", json!({"to": "bob*zulu"})).blames("to", "zulu");
    pay("a", json!({"payee": "ann"})).blames("to", "takes the place");
    pay("a", json!({"payee_name": null})).blames("payee_name", "missing");
    let batch = alpha.api.pay("", &json!([with(to_bob(1), &json!({"idempotency_key": "b"}))]));
    assert_eq!(batch.json["results"][0]["problem"]["field"], "to");
    alpha.api.post("/v1/dry-runs", "a", &to_bob(100)).is(200, &json!({"payee": bob}));
    alpha.has("ann", 20_000);
    let paid =
        pay("a", json!({})).is(201, &json!({"payee": bob, "movement": "transfer"})).field("id");
    pay("b", json!({"to": "shop*bravo", "payee_name": "Müller & Co"}))
        .is(201, &json!({"payee": shop}));
    pay("a", json!({"to": "shop*bravo", "payee_name": "Müller & Co"}))
        .has_problem(422, "key_reused");
    alpha.says(
        "pay ann --to bob*bravo --name Robert_Miller 1.00",
        1,
        &["close match", "Roberta Miller"],
    );
    alpha.says("pay ann --to bob*bravo --name Roberta_Miller bob", 2, &["is no amount"]);
    alpha.says("messages check-payee eve*bravo Jo_Smith", 1, &["no match"]);

    // A retry needs no answer.
    drop(bravo);
    pay("a", json!({})).is(201, &json!({"id": paid, "replayed": true}));
    alpha.says("pay ann --to bob*bravo --name Roberta_Miller 1.00 --key a", 0, &[&paid]);
    alpha.has("ann", 19_800);

    let bravo = Bank::start(
        &cluster,
        "bravo",
        "[payee_checks]\nneeds_approval = true\nmisses_per_hour_max = 1000",
    );
    approvals_come_first(&alpha, &bravo);
    transfers_go_back_once(&alpha, &bravo);
    drop(bravo);
    let _bravo = Bank::start(&cluster, "bravo", "[payee_checks]\nmisses_per_hour_max = 1");
    // The hour can end between two checks.
    let mut answers = (0..4).map(|_| check(&alpha, "eve*bravo", "Jo Smith").json);
    assert!(
        answers.any(|it| it["reason"].as_str().is_some_and(|it| it.contains("too many checks")))
    );
    alpha.use_key("--scopes read");
    alpha.api.post("/v1/payee-checks", "", &json!({})).has_problem(403, "forbidden");
}

fn each_name_gets_its_answer(alpha: &Bank, bob: &str, shop: &str) {
    check(alpha, "bob*bravo", "MILLER, roberta")
        .is(200, &json!({"result": "match", "account": bob, "currency": "GBP"}));
    check(alpha, "shop*bravo", "Muller & Co").is(200, &json!({"result": "match", "account": shop}));
    let close = json!({"result": "close_match", "name": "Roberta Miller"});
    assert_eq!(check(alpha, "bob*bravo", "Robert Miller").json, close);
    for (to, name) in [
        ("bob", "Miller"),
        ("bob", "Jo Smith"),
        ("eve", "Jo Smith"),
        ("nameless", "Jo Smith"),
        ("closed", "Jo Smith"),
        ("closed", "J Smith"),
        ("bob", "?"),
    ] {
        assert_eq!(check(alpha, &format!("{to}*bravo"), name).json, json!({"result": "no_match"}));
    }
}

fn approvals_come_first(alpha: &Bank, bravo: &Bank) {
    alpha.api.pay("c", &to_bob(100)).has_problem(424, "not_approved");
    let runtime = Runtime::new().unwrap();
    let questions = bravo.approve(&runtime);
    let declined = alpha.api.pay("c", &to_bob(5_001)).has_problem(424, "not_approved");
    assert!(declined.field("detail").ends_with("too much"));
    alpha.says("pay ann --to bob*bravo --name Roberta_Miller 50.01", 1, &["declined"]);
    for _ in 0..2 {
        alpha.api.pay("c", &to_bob(5_000)).is(201, &json!({}));
    }
    assert_eq!(questions.lock().unwrap().len(), 3);
    alpha.has("ann", 14_800);
}

/// The customers are on both chains.
fn transfers_go_back_once(alpha: &Bank, bravo: &Bank) {
    for name in ["c1", "c2", "c3", "c4", "c5", "c6"] {
        let payee = bravo.open("customers", name, None, 1_000);
        let transfer = json!({"kind": "transfer", "payer": "ann", "payee": payee, "amount": "300", "currency": "GBP"});
        let id = alpha.api.pay(name, &transfer).is(201, &json!({})).field("id");
        let back = |key, more| {
            bravo.api.post(
                "/v1/refunds",
                key,
                &with(json!({"payment": id, "returned_by": name}), &more),
            )
        };
        alpha
            .api
            .post("/v1/refunds", name, &json!({"payment": id}))
            .has_problem(400, "unknown_payment");
        back("0", json!({"returned_by": "bob"})).blames("payment", "to this customer");
        let part = json!({"amount": "100", "currency": "GBP"});
        back("1", part.clone()).is(201, &json!({"refund_of": id, "kind": "transfer"}));
        back("1", part).is(201, &json!({"replayed": true}));
        bravo.api.get(&format!("/v1/payments/{id}")).is(200, &json!({"amount_refunded": "100"}));
        back("2", json!({"amount": "201", "currency": "GBP"}))
            .has_problem(402, "refund_exceeds_payment");
        bravo.says(&format!("refund {id} --returned-by {name}"), 0, &["2.00 GBP"]);
        bravo.says(&format!("refund {id} --returned-by {name}"), 1, &["refund_exceeds_payment"]);
        bravo.has(name, 1_000);
    }
    alpha.has("ann", 14_800);
}
