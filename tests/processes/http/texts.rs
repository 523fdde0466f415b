//! References, descriptions and metadata: where they show, which count, and their erasure.

mod books;
mod outages;
mod retention;
mod support;

use std::time::Duration;

use serde_json::{Value, json};
use tributary_client::new_payment_id;
use tributary_testing::needs;

use super::{Api, Reply, market, new_key, payment, with};
use crate::cluster::{Cluster, wait_until};

fn reference(word: &str) -> String {
    format!("order-2026-12-100000-{word}")
}

fn attached(word: &str) -> Value {
    json!({"description": format!("<{word}> für Zoë"), "metadata": {"cart": word}})
}

/// A payment of 1.00 with all three texts.
fn order(word: &str) -> Value {
    with(with(payment(100), &attached(word)), &json!({"reference": reference(word)}))
}

fn shown(word: &str) -> Value {
    with(attached(word), &json!({"reference_text": reference(word), "texts_missing": null}))
}

fn erased() -> Value {
    json!({"reference_text": null, "description": null, "metadata": null, "texts_erased": true})
}

fn read(api: &Api, id: &str) -> Reply {
    api.get(&format!("/v1/payments/{id}"))
}

fn event_of(api: &Api, id: &str) -> Value {
    let events = api.get("/v1/events?customer=ann&limit=1000").json["data"].take();
    events.as_array().unwrap().iter().find(|it| it["data"]["id"] == id).unwrap()["data"].clone()
}

/// Searches the blocks, the logs and the database.
fn is_on_disk(cluster: &Cluster, word: &str) -> bool {
    let mut grep = std::process::Command::new("grep");
    grep.args(["-rqsF", "-D", "skip", word, cluster.dir()]).status().unwrap().success()
}

#[test]
fn a_payment_keeps_its_own_words_until_they_are_erased() {
    let (mut api, cluster) = market();
    every_request_takes_texts(&api);
    repetitions_change_nothing(&api);
    wrong_texts_are_refused(&api);
    commands_share_the_texts(&api, &cluster);
    books::a_stripe_import_matches_its_statement(&api, &cluster);
    books::a_customer_has_a_statement(&api, &cluster);
    erased_texts_stay_erased(&api, &cluster);
    a_merchants_erasure_finds_references_in_the_index(&api, &cluster);

    let id = api.pay("last", &order("last")).field("id");
    read(&api, &id).is(200, &shown("last"));
    api.key = new_key(&cluster, "--merchant", "shop");
    read(&api, &id)
        .is(200, &with(shown("last"), &json!({"metadata": null, "payer_details": null})));
    let statement = api.get("/v1/merchants/shop/statement").text;
    assert!(
        statement.contains("<last>")
            && !statement.contains("cart")
            && !statement.contains("\"ann\"")
    );
    api.get("/v1/customers/ann/statement").has_problem(403, "forbidden");
    for path in [&format!("/v1/payments/{id}/texts"), "/v1/customers/ann/payment-texts"] {
        api.send("DELETE", path, &[], "").has_problem(403, "forbidden");
    }
    support::a_bundle_has_no_secret_and_no_person(&api, &cluster, &id);
}

fn split(word: &str) -> Value {
    let legs = json!([{"payee": "shop", "amount": "9"}, {"payee": "platform", "amount": "1"}]);
    with(
        attached(word),
        &json!({"payer": "ann", "currency": "GBP", "legs": legs, "reference": reference(word)}),
    )
}

fn every_request_takes_texts(api: &Api) {
    let check = |path: &str, body: &Value, expected: &Value| {
        let id = api.post(path, path, body).is(201, expected).field("id");
        let event = event_of(api, &id);
        assert!(
            expected.as_object().unwrap().iter().all(|(name, it)| event[name] == *it),
            "{event}"
        );
        read(api, &id).is(200, expected).field("id")
    };
    let paid = check("/v1/payments", &order("paid"), &shown("paid"));
    let hold = check("/v1/holds", &with(order("held"), &json!({"seconds": 600})), &shown("held"));
    let part = with(attached("part"), &json!({"amount": "10", "currency": "GBP"}));
    check(&format!("/v1/holds/{hold}/captures"), &part, &with(shown("held"), &attached("part")));
    check(
        "/v1/refunds",
        &with(part, &json!({"payment": paid})),
        &with(shown("paid"), &attached("part")),
    );
    let leg = api.post("/v1/splits", "split", &split("legs")).json["legs"][1].take();
    assert_eq!(leg["metadata"]["cart"], "legs");
    read(api, leg["id"].as_str().unwrap()).is(200, &shown("legs"));

    let references = ["short", "März", "sixteen bytes ab", "a\u{1b}\0b", &"é".repeat(255)];
    let plain =
        references.map(|it| with(payment(1), &json!({"reference": it, "idempotency_key": it})));
    let batch =
        [&plain[..], &[with(order("batch"), &json!({"idempotency_key": "batch"}))]].concat();
    let results = api.pay("", &json!(batch)).is(207, &json!({})).json["results"].take();
    for (at, sent) in batch.iter().enumerate() {
        let paid = &results[at]["payment"];
        let event = event_of(api, paid["id"].as_str().unwrap());
        assert_eq!(paid["reference"], event["reference"]);
        for it in [paid, &event] {
            assert_eq!(
                (&it["reference_text"], &it["metadata"]),
                (&sent["reference"], &sent["metadata"])
            );
        }
    }
    let refused = api.pay("dear", &with(order("dear"), &json!({"amount": "9999999"})));
    read(api, &refused.is(402, &json!({})).field("id")).is(200, &shown("dear"));
}

fn repetitions_change_nothing(api: &Api) {
    let none = json!({"description": null, "metadata": null});
    for (number, first) in [attached("first"), none.clone()].iter().enumerate() {
        for (key, id) in
            [(format!("twice {number}"), None), (String::new(), Some(new_payment_id()))]
        {
            let body = with(payment(1), &json!({"id": id}));
            let id = api.pay(&key, &with(body.clone(), first)).is(201, first).field("id");
            api.pay(&key, &with(body, &attached("second")))
                .is(201, first)
                .is(201, &json!({"id": id}));
            read(api, &id).is(200, first);
        }
    }
    // The first submission of these ids is not accepted, because its key has other content.
    for second in [attached("second"), none] {
        let body = with(payment(2), &json!({"id": new_payment_id()}));
        api.pay("twice 0", &with(body.clone(), &attached("first"))).has_problem(422, "key_reused");
        read(api, &api.pay("", &with(body, &second)).is(201, &second).field("id")).is(200, &second);
    }
}

fn wrong_texts_are_refused(api: &Api) {
    let many: serde_json::Map<_, _> = (0..51).map(|key| (key.to_string(), json!(""))).collect();
    for (field, value, said) in [
        ("description", json!("é".repeat(1_001)), "not 1001"),
        ("description", json!("a\0"), "NUL"),
        ("metadata", json!(many), "at most 50 keys"),
        ("metadata", json!({"amount": "1"}), "reserved"),
        ("metadata", json!({"": "1"}), "1 to 40"),
        ("metadata", json!({"a": "x".repeat(501)}), "not 501"),
        ("metadata", json!(["a"]), "an object"),
    ] {
        let reply = api.pay("wrong", &with(payment(1), &json!({field: value})));
        reply.has_problem(400, "invalid_request").blames(field, said);
    }
    api.post("/v1/dry-runs", "dry", &order("dry-only")).is(200, &json!({}));
}

fn commands_share_the_texts(api: &Api, cluster: &Cluster) {
    let text = reference("typed-in");
    let pay = ["pay", "ann", "shop", "1", "--reference", &text];
    let id = cluster.json(&pay)["id"].take();
    assert_eq!(cluster.json(&["payments", "show", id.as_str().unwrap()])["reference_text"], text);
    let id = new_payment_id().to_string();
    for description in ["red\u{1b}[31m", "other"] {
        cluster.run(
            &[&pay[..], &["--id", &id, "--description", description, "--metadata", "a=b=c"]]
                .concat(),
        );
    }
    read(api, &id).is(200, &json!({"description": "red\u{1b}[31m", "metadata": {"a": "b=c"}}));
    cluster.says(&format!("payments show {id}"), 0, &[&text, "red [31m", "a=b=c"]);
    cluster.says("merchants statement shop", 0, &[&text, "red [31m"]);
    cluster.says("pay ann shop 1 --metadata a=1 --metadata a=2", 2, &["given twice"]);
    cluster.says(&format!("payments erase {id}"), 0, &["erased"]);
    read(api, &id).is(200, &erased());
    cluster.says(&format!("payments erase {}", new_payment_id()), 1, &["no payment and no text"]);
}

fn erased_texts_stay_erased(api: &Api, cluster: &Cluster) {
    let erase = |path: &str| api.send("DELETE", path, &[], "");
    let id = api.pay("private", &order("Rosebud")).field("id");
    let legs = api.post("/v1/splits", "private legs", &split("Rosebuds")).json["legs"].take();
    assert!(is_on_disk(cluster, "Rosebud") && !is_on_disk(cluster, "dry-only"));
    for id in [&id, &id, legs[1]["id"].as_str().unwrap()] {
        erase(&format!("/v1/payments/{id}/texts")).is(204, &json!({}));
    }
    api.pay("private", &order("Rosebud")).is(201, &erased());
    read(api, &id).is(200, &erased());
    read(api, legs[0]["id"].as_str().unwrap()).is(200, &erased());
    assert!(!is_on_disk(cluster, "Rosebud"));
    erase(&format!("/v1/payments/{}/texts", new_payment_id())).has_problem(404, "not_found");

    api.pay("/v1/payments", &order("paid")).is(201, &shown("paid"));
    erase("/v1/customers/ann/payment-texts").is(204, &json!({}));
    api.pay("/v1/payments", &order("paid")).is(201, &erased());
    assert!(!is_on_disk(cluster, "für Zo") && !is_on_disk(cluster, "order-2026-12"));

    let sale = api.pay("sale", &order("Sledge")).is(201, &shown("Sledge")).field("id");
    let other = api.pay("other", &with(order("Globe"), &json!({"payee": "platform"}))).field("id");
    let withdrawal = json!({"merchant": "shop", "amount": "999999", "currency": "GBP", "metadata": {"iban": "GB00TEST"}});
    api.post("/v1/withdrawals", "refused", &withdrawal).has_problem(402, "insufficient_funds");
    assert!(is_on_disk(cluster, "GB00TEST"));
    erase("/v1/merchants/shop/payment-texts").is(204, &json!({}));
    read(api, &sale).is(200, &erased());
    assert!(!is_on_disk(cluster, "GB00TEST") && !is_on_disk(cluster, "Sledge"));
    read(api, &other).is(200, &shown("Globe"));
    cluster.says("payments erase --merchant platform", 0, &["erased"]);
    read(api, &other).is(200, &erased());
}

fn a_merchants_erasure_finds_references_in_the_index(api: &Api, cluster: &Cluster) {
    let refused = with(payment(999_999_999), &json!({"reference": reference("Xanadu")}));
    api.pay("bare", &refused).has_problem(402, "insufficient_funds");
    wait_until("the index has it, and it is erased", Duration::from_secs(60), || {
        api.send("DELETE", "/v1/merchants/shop/payment-texts", &[], "").is(204, &json!({}));
        !is_on_disk(cluster, "Xanadu")
    });
}

#[test]
fn a_merchants_erasure_covers_requests_that_moved_no_money() {
    if !needs::has_program("python3") {
        return;
    }
    let (api, cluster) = market();
    for (word, merchant) in [("Current", "merchant"), ("Released", "NULL")] {
        let hold = with(order(word), &json!({"seconds": 600}));
        let hold = api.post("/v1/holds", word, &hold).is(201, &shown(word)).field("id");
        let refused = with(order(&format!("{word}2")), &json!({"amount": "999999999"}));
        api.pay(&format!("{word}2"), &refused).has_problem(402, "insufficient_funds");
        let other = with(order("Globe"), &json!({"payee": "platform"}));
        let other = api.pay(&format!("{word}3"), &other).field("id");
        // Release 0.3 stores no merchant. The index must not help.
        let script = format!(
            "UPDATE payment_texts SET merchant = {merchant}; DELETE FROM index_terms; \
             CREATE TRIGGER IF NOT EXISTS no_terms BEFORE INSERT ON index_terms \
             BEGIN SELECT RAISE(IGNORE); END"
        );
        let run = "import sqlite3, sys; sqlite3.connect(sys.argv[1]).executescript(sys.argv[2])";
        let file = format!("{}/database/tributary.sqlite", cluster.dir());
        let mut python = std::process::Command::new("python3");
        assert!(
            python
                .args(["-c", run, &file, &format!("BEGIN IMMEDIATE; {script}; COMMIT")])
                .status()
                .unwrap()
                .success()
        );

        cluster.says("payments erase --merchant shop", 0, &["erased"]);
        api.get(&format!("/v1/holds/{hold}")).is(200, &erased());
        assert!(!is_on_disk(&cluster, &format!("<{word}")));
        read(&api, &other).is(200, &shown("Globe"));
    }
}
