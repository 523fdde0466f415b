//! Each way in which money moves, and the lists that show it.

use nix::sys::signal::Signal;
use serde_json::{Value, json};
use tributary_client::{Hash, PaymentId, SigningKey, TimeMs, new_payment_id};

use super::{Api, market, payment, with};
use crate::cluster::shown;

#[test]
fn a_repeated_request_gets_the_first_answer_and_other_content_gets_none() {
    let (api, cluster) = market();
    let paid =
        json!({"status": "committed", "amount": "250", "currency": "GBP", "replayed": false});
    let first = api.pay("order 1", &payment(250)).is(201, &paid);
    let id = first.field("id");
    api.pay("order 1", &payment(250)).is(201, &json!({"id": id, "replayed": true}));
    api.pay("order 1", &payment(251))
        .has_problem(422, "key_reused")
        .is(422, &json!({"outcome": "not_accepted"}));
    api.pay("", &payment(250)).has_problem(400, "idempotency_missing");

    let refused = api.pay("order 2", &payment(10_000)).has_problem(402, "insufficient_funds");
    assert_eq!(refused.field("detail"), "the payer has 97.50 GBP and needs 100.00 GBP");
    let issue = json!({"kind": "issue", "payee": "ann", "amount": "1000", "currency": "GBP"});
    api.pay("top-up", &issue).is(201, &json!({"kind": "issue"}));
    assert_eq!(refused.json.get("replayed"), None);
    let again = json!({"id": refused.field("id"), "outcome": "refused", "replayed": true});
    api.pay("order 2", &payment(10_000)).is(402, &again);

    let by_id = json!({"id": new_payment_id()});
    api.pay("", &with(payment(50), &by_id)).is(201, &by_id);
    api.pay("", &with(payment(50), &by_id)).is(201, &json!({"replayed": true}));
    api.pay("", &with(payment(51), &by_id)).has_problem(422, "id_reused");
    api.ann_has(10_700);

    let status = |id: &dyn std::fmt::Display| api.get(&format!("/v1/payments/{id}"));
    status(&id).is(200, &json!({"status": "committed", "payee": first.field("payee")}));
    status(&refused.field("id"))
        .is(200, &json!({"status": "refused", "code": "insufficient_funds"}));
    status(&new_payment_id()).has_problem(404, "not_seen");
    let old = PaymentId::new(TimeMs::new(1_700_000_000_000), [7; 10]);
    status(&old).has_problem(410, "never_executed");
    api.pay("", &with(payment(1), &json!({"id": old}))).has_problem(402, "expired");

    let proof = cluster.path().join("proof.json");
    std::fs::write(&proof, api.get(&format!("/v1/payments/{id}/proof")).text).unwrap();
    assert!(cluster.run(&["verify", shown(&proof)]).contains(&id));
    cluster.run(&["merchants", "--settled"]);
    api.get("/v1/merchants/shop").is(200, &json!({"balance": "300", "on_its_way": "0"}));
}

#[test]
fn holds_splits_and_refunds_keep_their_limits() {
    let (api, _cluster) = market();
    let pence = |amount: &str| json!({"amount": amount, "currency": "GBP"});
    let hold = with(payment(800), &json!({"seconds": 3_600}));
    let id = api.post("/v1/holds", "h", &hold).is(201, &json!({"status": "held"})).field("id");
    api.get("/v1/customers/ann")
        .is(200, &json!({"balance": "10000", "held": "800", "available": "9200"}));
    api.get(&format!("/v1/payments/{id}")).is(200, &json!({"status": "held", "amount": "800"}));
    let [hold, captures, void] = ["", "/captures", "/void"].map(|it| format!("/v1/holds/{id}{it}"));
    let paid =
        api.post(&captures, "c1", &pence("500")).is(201, &json!({"capture_of": id})).field("id");
    api.post(&captures, "c1", &pence("500")).is(201, &json!({"id": paid, "capture_of": id}));
    api.post(&captures, "c2", &pence("301")).has_problem(402, "capture_exceeds_hold");
    api.get(&hold).is(200, &json!({"remaining": "300"}));
    api.post(&void, "v", &json!({})).is(201, &json!({"status": "voided"}));
    api.get(&hold).is(200, &json!({"remaining": "0"}));

    let refund = |key, of: &str, amount| {
        api.post("/v1/refunds", key, &with(pence(amount), &json!({"payment": of})))
    };
    refund("r1", &paid, "200").is(201, &json!({"kind": "refund", "refund_of": paid}));
    refund("r1", &paid, "200").is(201, &json!({"replayed": true}));
    refund("r2", &paid, "301").has_problem(402, "refund_exceeds_payment");
    refund("r3", &id, "1").has_problem(400, "unknown_payment");
    let in_euros = json!({"payment": paid, "amount": "1", "currency": "EUR"});
    api.post("/v1/refunds", "r4", &in_euros).is(400, &json!({"field": "currency"}));

    let legs = json!([{"payee": "shop", "amount": "900"}, {"payee": "platform", "amount": "100"}]);
    let split = json!({"payer": "ann", "currency": "GBP", "legs": legs});
    let [first, again] = [false, true].map(|replayed| {
        api.post("/v1/splits", "s", &split).is(201, &json!({"replayed": replayed}))
    });
    let fee = first.json["legs"][1]["id"].as_str().unwrap();
    assert_eq!(again.json["legs"][1]["id"], fee);
    refund("r5", fee, "101").has_problem(402, "refund_exceeds_payment");
    refund("r6", fee, "100").is(201, &json!({}));
    let payout = json!({"kind": "payout", "payer": "shop", "payee": "ann"});
    api.pay("p", &with(pence("7"), &payout)).is(201, &json!({"kind": "payout"}));
    api.ann_has(10_000 - 500 + 200 - 1_000 + 100 + 7);
}

#[test]
fn a_customer_with_a_merchants_name_gets_none_of_its_money_and_an_owner_must_sign() {
    let (api, cluster) = market();
    let owner = SigningKey::from_seed([9; 32]);
    let twin = json!({"name": "shop", "currency": "GBP", "owner": owner.public()});
    let id = api.post("/v1/customers", "", &twin).is(201, &json!({})).field("id");
    api.post("/v1/customers", "", &twin).is(201, &json!({"id": id}));
    api.pay("1", &payment(100))
        .is(201, &json!({"payee": api.get("/v1/merchants/shop").field("id")}));
    api.pay("2", &with(payment(100), &json!({"payee": id}))).has_problem(400, "unknown_account");
    api.pay("3", &with(payment(30), &json!({"kind": "transfer"}))).is(201, &json!({"payee": id}));

    let bakery = json!({"name": "bakery", "currency": "GBP"});
    let bakery = api.post("/v1/merchants", "", &bakery).is(201, &json!({})).field("id");
    let request = with(payment(30), &json!({"payer": "shop", "payee": "bakery"}));
    api.pay("4", &request).has_problem(400, "owner_signature_missing");
    let dry = api.post("/v1/dry-runs", "4", &request).is(200, &json!({"is_covered": true}));
    let signature = owner.sign(&dry.field("signing_hash").parse::<Hash>().unwrap());
    let signed = json!({"id": dry.field("id"), "owner_signature": signature});
    api.pay("4", &with(request.clone(), &signed)).is(201, &json!({"payee": bakery}));
    let uncovered = json!({"is_covered": false, "refusal": "insufficient_funds"});
    api.post("/v1/dry-runs", "5", &request).is(200, &uncovered);

    api.pay("6", &with(payment(30), &json!({"kind": "transfer"}))).is(201, &json!({}));
    let legs = json!([{"payee": "bakery", "amount": "4"}, {"payee": "platform", "amount": "1"}]);
    let split = json!({"payer": "shop", "currency": "GBP", "legs": legs});
    let hold = with(request.clone(), &json!({"amount": "25", "seconds": 60}));
    for (path, request) in [("splits", split), ("holds", hold)] {
        let dry = api.post(&format!("/v1/dry-runs/{path}"), path, &request);
        let dry = dry.is(200, &json!({"is_covered": true, "refusal": null}));
        let signature = owner.sign(&dry.field("signing_hash").parse::<Hash>().unwrap());
        let signed = json!({"id": dry.field("id"), "owner_signature": signature});
        api.post(&format!("/v1/{path}"), path, &with(request, &signed)).is(201, &json!({}));
    }
    cluster.run(&["merchants", "freeze", "bakery"]);
    let frozen = with(payment(1), &json!({"payee": "bakery"}));
    api.post("/v1/dry-runs", "7", &frozen).is(200, &json!({"refusal": "credit_account_frozen"}));

    let first = api.get("/v1/merchants?limit=2");
    let last = api.get(&first.field("next")).is(200, &json!({"next": null}));
    assert_eq!(
        [&first.json["data"][1]["name"], &last.json["data"][0]["name"]],
        ["platform", "bakery"]
    );
}

#[test]
fn a_full_batch_has_an_outcome_for_each_payment_in_order() {
    let (api, _cluster) = market();
    let keyed = |index: usize| with(payment(2), &json!({"idempotency_key": index.to_string()}));
    let mut batch: Vec<_> = (0..8_192).map(keyed).collect();
    batch[1]["payee"] = json!("nobody");
    let statuses = |batch: &[Value]| -> Vec<u64> {
        let body = json!(batch).to_string();
        let reply =
            api.send("POST", "/v1/payments", &[("prefer", "wait=60")], &body).is(207, &json!({}));
        reply.json["results"]
            .as_array()
            .unwrap()
            .iter()
            .map(|it| it["status"].as_u64().unwrap())
            .collect()
    };
    let expected = [vec![201, 400], vec![201; 4_999], vec![402; 3_191]].concat();
    assert!(statuses(&batch) == expected);
    assert!(statuses(&batch[..100]) == expected[..100]);
    api.ann_has(0);
    assert!(statuses(&[]).is_empty());
    api.pay("one for all", &json!([keyed(0)])).is(400, &json!({"field": "Idempotency-Key"}));
    let mixed = json!([keyed(0), with(payment(1), &json!({"id": new_payment_id()}))]);
    api.pay("", &mixed).is(400, &json!({"field": "[1].idempotency_key"}));
    batch.push(keyed(8_192));
    assert!(api.pay("", &json!(batch)).is(400, &json!({})).text.contains("at most 8192"));
}

/// The amounts of all pages. `meanwhile` runs after each.
fn listed(api: &Api, query: &str, mut meanwhile: impl FnMut()) -> Vec<u64> {
    let (mut next, mut amounts) = (Some(format!("/v1/payments?{query}")), Vec::new());
    while let Some(url) = next {
        let page = api.get(&url).is(200, &json!({})).json;
        let amount = |it: &Value| it["amount"].as_str().unwrap().parse::<u64>().unwrap();
        amounts.extend(page["data"].as_array().unwrap().iter().map(amount));
        next = page["next"].as_str().map(str::to_owned);
        meanwhile();
    }
    amounts
}

#[test]
fn pages_have_each_payment_once_while_new_ones_come_and_the_payer_moves() {
    let (api, cluster) = market();
    let pay = |amount: u64, reference: &str| {
        let body = with(payment(amount), &json!({"reference": reference, "id": new_payment_id()}));
        api.pay("", &body).is(201, &json!({}))
    };
    let long = "a reference that has more than sixteen bytes";
    let ann: tributary_client::AccountId = pay(1, "=1+1").field("payer").parse().unwrap();
    let shown = pay(2, long).field("reference");
    let (slot, other) = (ann.slot_field(), if ann.slot_field() < 8_192 { 2 } else { 1 });
    cluster.says(&format!("chain move --slots {slot} --to {other}"), 0, &[]);
    (3..=7).for_each(|amount| drop(pay(amount, "x")));

    assert_eq!(listed(&api, "customer=ann&limit=3", || ()), [7, 6, 5, 4, 3, 2, 1, 10_000]);
    let mut pages = 0;
    let amounts = listed(&api, "merchant=shop&limit=2", || {
        pages += 1;
        if pages == 1 {
            cluster.says(&format!("chain move --slots {slot} --to {}", 3 - other), 0, &[]);
        }
        pay(50, "late");
    });
    assert_eq!(amounts, [7, 6, 5, 4, 3, 2, 1]);
    for reference in [long.replace(' ', "+"), shown] {
        assert_eq!(listed(&api, &format!("merchant=shop&reference={reference}"), || ()), [2]);
    }
    let second = &api.get("/v1/payments?merchant=shop&reference=x").json["data"][4]["time"];
    let before = format!("merchant=shop&before={}", second.as_str().unwrap());
    assert_eq!(listed(&api, &before, || ()), [2, 1]);
    assert!(listed(&api, "merchant=shop&from=2999-01-01T00:00:00Z", || ()).is_empty());
    let csv = api.get("/v1/payments?merchant=shop&format=csv").text;
    assert!(
        csv.starts_with("id,time,status,") && csv.ends_with(",1,GBP,'=1+1,,,,'=1+1,,,,,,,\n"),
        "{csv}"
    );

    let foreign =
        api.get("/v1/payments?merchant=shop&limit=1").field("next").replace("shop", "platform");
    assert!(!api.get(&foreign).text.contains("amount"));
}

#[test]
fn payments_that_are_joined_under_load_each_get_their_own_outcome() {
    let (api, cluster) = market();
    api.pay("first", &payment(1)).is(201, &json!({}));
    // While the node stands, the requests pile up at the gateway.
    cluster.signal("shard-1", Signal::SIGSTOP);
    let pay = |number: u64| {
        let (key, id) = match number % 2 {
            0 => (number.to_string(), None),
            _ => (String::new(), Some(new_payment_id())),
        };
        let amount = if number.is_multiple_of(5) { 0 } else { number };
        let reply = api.pay(&key, &with(payment(amount), &json!({"id": id})));
        match amount {
            0 => reply.has_problem(402, "amount_zero"),
            _ => reply.is(201, &json!({"amount": amount.to_string(), "replayed": false})),
        }
    };
    std::thread::scope(|scope| {
        (0..100).for_each(|number| drop(scope.spawn(move || pay(number))));
        let hurried = [("idempotency-key", "hurried"), ("prefer", "wait=1")];
        api.send("POST", "/v1/payments", &hurried, &payment(0).to_string())
            .has_problem(504, "no_answer");
        cluster.signal("shard-1", Signal::SIGCONT);
    });
    api.ann_has(9_999 - 4_000);
}
