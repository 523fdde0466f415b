//! The orders of a regulator, by HTTP and on the pages.

use serde_json::{Value, json};
use tributary_client::Signers;
use tributary_client::compliance::Regulator;
use tributary_types::SigningKey;

use super::policies::signed;
use super::{Api, Reply, market, new_key, payment, with};
use crate::cluster::Cluster;

fn judge() -> SigningKey {
    SigningKey::from_seed([2; 32])
}

fn appoint(cluster: &Cluster) {
    tokio::runtime::Runtime::new().expect("a runtime").block_on(async {
        let client = cluster.client().await;
        let signers = Signers { keys: vec![judge().public()], threshold: 1, reset_delay_ms: None };
        let (name, institutions) = ("court".parse().expect("a name"), vec![client.institution()]);
        let appointed = client.compliance().appoint(Regulator { name, signers, institutions });
        appointed.await.expect("appointed");
    });
}

fn order(id: &str, measure: &Value) -> Value {
    with(
        json!({"regulator": "court", "id": id, "customer": "ann", "document": "cd".repeat(32)}),
        measure,
    )
}

/// Signs it, and submits it twice.
fn enforce(api: &Api, order: Value) -> Reply {
    let dry = api.post("/v1/dry-runs/orders", "", &order).is(200, &json!({"threshold": 1}));
    let order = with(order, &json!({"expires_ms": dry.json["expires_ms"]}));
    api.post("/v1/orders", "", &order).has_problem(400, "owner_signature_missing");
    let order = with(order, &json!({"signatures": signed(&judge(), &dry.field("signing_hash"))}));
    let first = api.post("/v1/orders", "", &order).is(201, &json!({}));
    api.post("/v1/orders", "", &order).is(201, &first.json)
}

#[test]
fn an_order_blocks_and_seizes_once_and_no_merchant_learns_of_it() {
    let (mut api, cluster) = market();
    let block = order("case-1", &json!({"measure": "block"}));
    api.post("/v1/orders", "", &block).has_problem(403, "forbidden");
    api.key = new_key(&cluster, "--scopes", "pay,read,compliance,admin");
    api.post("/v1/dry-runs/orders", "", &block).blames("regulator", "no regulator");
    appoint(&cluster);
    api.post("/v1/orders", "", &block).blames("expires_ms", "missing");
    let wrong = order("case-1", &json!({"measure": "block", "amount": "1"}));
    api.post("/v1/dry-runs/orders", "", &wrong).blames("measure", "none of them");

    let dry = |amount, refusal: Value| {
        api.post("/v1/dry-runs", "a", &payment(amount)).is(200, &json!({"refusal": refusal}));
    };
    enforce(&api, block).is(201, &json!({"is_in_force": true}));
    dry(1, json!("debit_account_frozen"));
    api.pay("blocked", &payment(1)).has_problem(402, "debit_account_frozen");
    assert!(api.browser().page("accounts/ann").contains("neither pay nor be paid"));
    every_view_shows_the_block(&api, &cluster);
    let lifts = json!({"regulator": "court", "id": "case-1"});
    enforce(&api, order("case-2", &json!({"measure": "lift", "lifts": lifts})));
    enforce(&api, order("case-3", &json!({"measure": "block_amount", "amount": "9000"})));
    dry(1_000, json!(null));
    dry(1_001, json!("insufficient_funds"));
    let restricted = json!({"is_blocked": false, "blocked_amount": "9000"});
    api.get("/v1/customers/ann/compliance").is(200, &restricted);
    let rest = json!({"status": "open", "balance": "10000", "available": "1000"});
    api.get("/v1/customers/ann").is(200, &restricted).is(200, &rest);

    let seize = json!({"measure": "seize", "amount": "2500", "to": "platform"});
    let seized = enforce(&api, order("case-4", &seize));
    api.ann_has(7_500);
    let [operation, id, account] = ["operation", "payment", "account"].map(|it| seized.field(it));
    let path = format!("/v1/payments/{id}");
    api.get(&path).is(200, &json!({"seized_by": operation, "amount": "2500"}));
    let newest = api.get("/v1/orders?customer=ann&limit=3");
    assert_eq!(newest.json["data"][0], seized.json);
    let oldest = api.get(&newest.field("next")).is(200, &json!({"next": null}));
    assert_eq!(oldest.json["data"][0]["is_in_force"], false);
    let proof = api.get(&format!("/v1/orders/{operation}/proof?account={account}"));
    let file = cluster.path().join("order.json");
    std::fs::write(&file, proof.is(200, &json!({})).text).unwrap();
    cluster.says(&format!("proofs verify {}", file.display()), 0, &[]);
    assert!(api.browser().page("orders").contains("lift case-1"));
    assert!(api.browser().page(&format!("payments/{id}")).contains("Seized by"));

    a_blocked_merchant_sends_nothing(&api, &cluster);
    api.key = new_key(&cluster, "--merchant", "platform");
    api.get("/v1/merchants/platform").is(200, &json!({"available": "0", "is_blocked": null}));
    assert!(!api.browser().page("merchants/platform").contains("regulator"));
    api.get(&format!("{path}/proof")).has_problem(403, "forbidden");
    for path in [&path, "/v1/payments", "/v1/events"] {
        let text = api.get(path).text;
        assert!(text.contains(&id) && !text.contains("seiz"), "{text}");
    }
    for path in [&format!("payments/{id}"), "merchants/platform/payments"] {
        let page = api.browser().page(path);
        assert!(page.contains(&id) && !page.to_lowercase().contains("seiz"), "{page}");
    }
}

fn every_view_shows_the_block(api: &Api, cluster: &Cluster) {
    let blocked = json!({"status": "frozen", "is_blocked": true});
    api.get("/v1/customers/ann").is(200, &blocked).is(200, &json!({"available": "0"}));
    api.post("/v1/customers/ann/unfreeze", "", &json!({})).is(200, &blocked);
    assert_eq!(api.get("/v1/customers?search=ann").json["data"][0]["is_blocked"], true);
    assert!(api.browser().page("customers").contains("frozen, blocked"));
    cluster.says("accounts show ann", 0, &["frozen", "available 0.00 GBP"]);
    for command in ["accounts reopen ann", "accounts list"] {
        cluster.says(command, 0, &["frozen, blocked by a regulator"]);
    }
}

fn a_blocked_merchant_sends_nothing(api: &Api, cluster: &Cluster) {
    cluster.run(&["merchants", "--settled"]);
    let new = json!({"merchant": "platform", "amount": "1", "currency": "GBP"});
    let id = api.post("/v1/withdrawals", "w", &new).is(201, &json!({})).field("id");
    enforce(
        api,
        order("case-5", &json!({"measure": "block", "customer": null, "merchant": "platform"})),
    );
    api.post(&format!("/v1/withdrawals/{id}/sent"), "", &json!({})).has_problem(422, "wrong_state");
    let blocked =
        json!({"status": "frozen", "is_blocked": true, "balance": "2499", "available": "0"});
    api.get("/v1/merchants/platform").is(200, &blocked);
    assert!(api.browser().page("merchants/platform").contains("regulator has blocked"));
    for command in ["merchants show platform", "merchants list"] {
        cluster.says(command, 0, &["frozen, blocked by a regulator"]);
    }
}
