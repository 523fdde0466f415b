//! The gateway with the Byzantine-tolerant engine.

use std::time::Duration;

use serde_json::{Value, json};
use tributary_client::{Hash, SigningKey};

use super::webhooks::{LOOPBACK, Receiver};
use super::{Api, payment, with};
use crate::cluster::{Cluster, wait_until};

#[test]
fn a_shop_works_under_bft_and_a_refusal_that_can_pass_is_unknown() {
    let options = "--engine bft --chains 1 --relays 1 --institutions alpha,bravo --charter 2";
    let cluster = Cluster::up(&options.split(' ').collect::<Vec<_>>());
    cluster.open_market();
    let (api, receiver, any) = (Api::start(&cluster, LOOPBACK), Receiver::start(), json!({}));
    api.post("/v1/webhooks", "", &json!({"url": receiver.url, "merchant": "shop"})).is(201, &any);
    let paid = api.pay("1", &payment(250)).is(201, &json!({"replayed": false})).field("id");
    api.pay("1", &payment(250)).is(201, &json!({"id": paid, "replayed": true}));
    api.pay("1", &payment(251)).has_problem(422, "key_reused");
    api.get(&format!("/v1/payments/{paid}"))
        .is(200, &json!({"status": "committed", "is_foreign": null}));

    let part = json!({"amount": "100", "currency": "GBP"});
    let hold = api.post("/v1/holds", "2", &with(payment(800), &json!({"seconds": 600})));
    let hold = hold.is(201, &any).field("id");
    api.post(&format!("/v1/holds/{hold}/captures"), "3", &part)
        .is(201, &json!({"capture_of": hold}));
    api.post("/v1/refunds", "4", &with(part, &json!({"payment": paid})))
        .is(201, &json!({"refund_of": paid}));
    api.ann_has(10_000 - 250);
    assert_eq!(receiver.taken(1)[0]["data"]["id"], paid);
    for list in ["/v1/payments?merchant=shop", "/v1/events?merchant=shop&from=2020-01-01"] {
        wait_until(list, Duration::from_secs(60), || {
            api.get(list).is(200, &any).text.contains(&paid)
        });
    }

    let owner = SigningKey::from_seed([9; 32]);
    api.post(
        "/v1/customers",
        "",
        &json!({"name": "bob", "currency": "GBP", "owner": owner.public()}),
    )
    .is(201, &any);
    cluster.says("pay issuer bob 1.00", 0, &[]);
    let request = with(payment(30), &json!({"payer": "bob"}));
    api.pay("5", &request)
        .is(503, &json!({"outcome": "unknown"}))
        .blames("owner_signature", "owner_signature_missing");
    a_cancellation_is_final(&cluster, &api, &request);
    let dry = api.post("/v1/dry-runs", "5", &request).is(200, &any);
    let signature = owner.sign(&dry.field("signing_hash").parse::<Hash>().unwrap());
    let signed = with(request, &json!({"id": dry.field("id"), "owner_signature": signature}));
    api.pay("5", &signed).is(201, &json!({"replayed": false}));
    // The command learns that from `unauthorized`, which is not final here.
    cluster.says("assets add CHF", 1, &["needs 2 members"]);

    let bravo = |line: &str| format!("--cluster {}/institutions/bravo {line}", cluster.dir());
    cluster.says(&bravo("accounts open eve --currency GBP"), 0, &[]);
    let shop = api.get("/v1/merchants/shop").field("id");
    let foreign = tributary_client::new_payment_id();
    cluster.says(
        &bravo(&format!("pay eve {shop} 1.00 --id {foreign}")),
        1,
        &["insufficient_funds"],
    );
    api.get(&format!("/v1/payments/{foreign}")).is(200, &json!({"is_foreign": true}));
    api.get(&format!("/v1/payments/{foreign}?payer=ann")).has_problem(404, "not_seen");
}

/// `unsigned` lacks the signature of Bob's owner.
fn a_cancellation_is_final(cluster: &Cluster, api: &Api, unsigned: &Value) {
    let headers = [("idempotency-key", "6"), ("prefer", "wait=30, final")];
    api.send("POST", "/v1/payments", &headers, &unsigned.to_string())
        .is(402, &json!({"outcome": "refused", "cause": "owner_signature_missing"}));
    api.pay("6", unsigned).has_problem(402, "registry_conflict");
    assert!(api.pay("6", unsigned).field("title").starts_with("the payment was cancelled"));
    let batch = json!([with(unsigned.clone(), &json!({"idempotency_key": "7"}))]).to_string();
    let reply = api.send("POST", "/v1/payments", &headers[1..], &batch).is(207, &json!({}));
    assert_eq!(reply.json["results"][0]["problem"]["cause"], "owner_signature_missing");
    // Without a key, the node compares each replay with its original.
    let line = format!("pay bob shop 0.30 --id {}", tributary_client::new_payment_id());
    let (last_try, cause) =
        (format!("{line} --final --format json"), "\"owner_signature_missing\"");
    cluster.says(&last_try, 1, &["registry_conflict", cause]);
    cluster.says(&line, 1, &["registry_conflict"]);
}
