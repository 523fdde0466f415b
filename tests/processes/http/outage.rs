//! A payment to a merchant never needs the HF chain.

use serde_json::json;
use tributary_client::{AccountId, PaymentId, TimeMs, new_payment_id};

use super::{Api, market, new_key, payment, with};
use crate::cluster::Cluster;

#[test]
fn a_new_gateway_pays_merchants_by_name_while_the_hf_chain_stands() {
    let (api, cluster) = market();
    let ann: AccountId = api.get("/v1/customers/ann").field("id").parse().unwrap();
    pay_without_hf_chain(&cluster, "before");
    let (slot, other) = (ann.slot_field(), if ann.slot_field() < 8_192 { 2 } else { 1 });
    cluster.says(&format!("chain move --slots {slot} --to {other}"), 0, &[]);
    pay_without_hf_chain(&cluster, "after");
    cluster.run(&["merchants", "--settled"]);
    api.get("/v1/merchants/shop").is(200, &json!({"balance": "288"}));
    api.ann_has(10_000 - 292);
    a_withdrawal_is_not_denied_for_anothers_payment_with_its_id(&api, &cluster);
}

fn a_withdrawal_is_not_denied_for_anothers_payment_with_its_id(api: &Api, cluster: &Cluster) {
    let id = new_payment_id();
    let withdrawal = json!({"id": id, "kind": "redeem", "payer": "shop", "payer_type": "merchant"});
    let withdrawal = with(withdrawal, &json!({"amount": "1", "currency": "GBP"}));
    api.pay("", &withdrawal).is(201, &json!({}));
    api.pay("", &with(payment(1), &json!({"id": id, "payee": "platform"}))).is(201, &json!({}));
    let key = format!("Bearer {}", new_key(cluster, "--merchant", "shop"));
    let status = |wait| {
        let headers = [("authorization", key.as_str()), ("prefer", wait)];
        api.send("GET", &format!("/v1/payments/{id}"), &headers, "")
    };
    let paused = cluster.pause(&["hf-1"]);
    status("wait=2").has_problem(504, "no_answer");
    drop(paused);
    status("wait=60").is(200, &json!({"movement": "withdrawal"}));
}

/// The shop gets 144, and the platform 2.
fn pay_without_hf_chain(cluster: &Cluster, round: &str) {
    let _paused = cluster.pause(&["hf-1"]);
    let api = Api::start(cluster, &[]);
    let (key, ok) = (|name| format!("{round} {name}"), json!({}));
    api.post("/v1/dry-runs", &key("p"), &payment(100)).is(200, &json!({"refusal": null}));
    let paid = api.pay(&key("p"), &payment(100)).is(201, &ok);
    api.get(&format!("/v1/payments/{}", paid.field("id"))).is(200, &json!({"status": "committed"}));
    let old = json!({"id": PaymentId::new(TimeMs::new(1_700_000_000_000), [7; 10])});
    api.pay("", &with(payment(1), &old)).has_problem(402, "expired");

    let legs = json!([{"payee": "shop", "amount": "9"}, {"payee": "platform", "amount": "1"}]);
    let split = json!({"payer": "ann", "currency": "GBP", "legs": legs});
    api.post("/v1/splits", &key("s"), &split).is(201, &ok);
    let hold = api.post("/v1/holds", &key("h"), &with(payment(50), &json!({"seconds": 600})));
    let hold = format!("/v1/holds/{}", hold.is(201, &ok).field("id"));
    let capture = json!({"amount": "30", "currency": "GBP"});
    api.post(&format!("{hold}/captures"), &key("c"), &capture).is(201, &ok);
    api.post(&format!("{hold}/void"), &key("v"), &ok).is(201, &json!({"released": "20"}));

    let batch = ["nobody", "shop"]
        .map(|payee| with(payment(3), &json!({"payee": payee, "idempotency_key": key(payee)})));
    let results = api.pay("", &json!(batch)).is(207, &ok).json["results"].take();
    assert_eq!([&results[0]["status"], &results[1]["status"]], [400, 201], "{results}");
    cluster.says("pay ann shop=0.02,platform=0.01", 0, &["committed"]);
}
