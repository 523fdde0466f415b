//! Captures with legs, splits as one object, and refunds of the rest.

use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::{Value, json};
use tributary_client::{AccountClass, AccountId, InstitutionId, Slot, new_payment_id};

use super::{Api, Reply, market, payment, with};
use crate::cluster::{Cluster, wait_until};

#[test]
fn legs_are_paid_together_and_each_is_refunded_once() {
    let (mut api, cluster) = market();
    the_rest_is_refunded_once(&api);
    let capture = a_capture_pays_its_legs_out_of_the_hold(&api, &cluster);
    a_whole_refund_tells_of_each_leg(&api, &cluster, &capture);
    the_commands_do_the_same(&cluster);
    api.ann_has(10_000);
    keys_refund_only_what_they_may(&mut api, &cluster);
    cluster.run(&["books"]);
}

fn of_legs(reply: &Reply, field: &str) -> Value {
    reply.json["legs"].as_array().unwrap().iter().map(|it| it[field].clone()).collect()
}

fn the_rest_is_refunded_once(api: &Api) {
    let id = api.pay("1", &payment(500)).field("id");
    let (url, rest) = (format!("/v1/payments/{id}"), json!({"payment": id}));
    let refund = |key, more| api.post("/v1/refunds", key, &with(rest.clone(), &more));
    api.get(&url).is(200, &json!({"amount_refunded": "0"}));
    refund("part", json!({"currency": "GBP"})).is(400, &json!({"field": "amount"}));
    refund("part", json!({"amount": null})).is(400, &json!({"field": "amount"}));
    refund("part", json!({"amount": "120"})).is(400, &json!({"field": "currency"}));
    refund("part", json!({"amount": "120", "currency": "GBP"})).is(201, &json!({}));
    refund("part", json!({})).has_problem(422, "key_reused");
    let first = refund("rest", json!({"description": "broken"})).is(201, &json!({"amount": "380"}));
    let same = json!({"id": first.field("id"), "replayed": true, "description": "broken"});
    refund("rest", json!({"description": "other"})).is(201, &same);
    refund("rest", json!({})).is(201, &with(same, &json!({"description": null})));
    refund("part", json!({})).has_problem(422, "key_reused");
    refund("more", json!({})).has_problem(402, "refund_exceeds_payment");
    api.get(&url).is(200, &json!({"amount_refunded": "500"}));
    wait_until("both refunds are listed", Duration::from_secs(60), || {
        let list = &api.get(&format!("{url}/refunds")).json["data"];
        list[0]["amount"] == "120" && list[1]["description"] == "broken"
    });

    // The rest has the same amount as the part.
    let other = json!({"payment": api.pay("halved", &payment(8)).field("id")});
    let part = |amount: &str| with(other.clone(), &json!({"amount": amount, "currency": "GBP"}));
    let half = refund("half", part("4")).is(201, &json!({})).field("id");
    refund("half", other.clone()).is(422, &json!({"code": "key_reused", "first_id": half}));
    refund("excess", part("9")).has_problem(402, "refund_exceeds_payment");
    refund("excess", other.clone()).has_problem(422, "key_reused");
    refund("other half", other).is(201, &json!({"amount": "4"}));

    let by_id = json!({"payment": api.pay("2", &payment(9)).field("id"), "id": new_payment_id()});
    for replayed in [false, true] {
        refund("", by_id.clone()).is(201, &json!({"amount": "9", "replayed": replayed}));
    }
}

fn a_capture_pays_its_legs_out_of_the_hold(api: &Api, cluster: &Cluster) -> String {
    let new = with(payment(1_200), &json!({"seconds": 3_600, "metadata": {"order": "7"}}));
    let hold = api.post("/v1/holds", "h", &new).is(201, &json!({"state": "open"})).field("id");
    let url = format!("/v1/holds/{hold}");
    let capture = |key, payee: &str, fee: &str| {
        let legs = json!([{"payee": payee, "amount": fee}]);
        let body = json!({"amount": "900", "currency": "GBP", "legs": legs, "description": "vase"});
        api.post(&format!("{url}/captures"), key, &body)
    };
    let (name, slot) = ("far".parse().unwrap(), Slot::new(7).unwrap());
    let foreign = AccountId::named(AccountClass::Hf, InstitutionId::new(2), &name, slot);
    capture("c", &foreign.to_string(), "1").blames("legs[0].payee", "of the institution");
    cluster.says(&format!("holds capture {hold} --legs {foreign}=1"), 1, &["is at another"]);
    capture("c", "shop", "1").blames("legs[0].payee", "other merchants");
    capture("much", "platform", "301").has_problem(402, "capture_exceeds_hold");
    let paid = capture("c", "platform", "100").is(201, &json!({"capture_of": hold}));
    let others = &paid.json["other_legs"];
    capture("c", "platform", "100").is(201, &json!({"other_legs": others, "replayed": true}));
    capture("c", "platform", "101").has_problem(422, "key_reused");
    api.post(&format!("{url}/void"), "v", &json!({})).is(201, &json!({"released": "200"}));
    let ended = json!({"state": "voided", "captured": "1000", "released": "200", "metadata": {"order": "7"}});
    wait_until("the state is told", Duration::from_secs(60), || {
        api.get(&url).json["state"].is_string()
    });
    api.get(&url).is(200, &ended);
    api.get(&format!("/v1/payments/{hold}")).is(200, &ended);
    api.post("/v1/holds", "h", &new).is(201, &ended);
    cluster.says(&format!("payments show {hold}"), 0, &["voided: 10.00 GBP was captured"]);

    let (id, fee) = (paid.field("id"), others[0]["id"].as_str().unwrap());
    let whole = json!({"id": id, "amount": "1000", "capture_of": hold, "amount_refunded": "0"});
    let split = api.get(&format!("/v1/splits/{fee}")).is(200, &whole);
    assert_eq!(of_legs(&split, "description"), json!(["vase", "vase"]));
    api.get(&format!("/v1/splits/{hold}")).has_problem(404, "not_found");
    for (leg, other) in [(&*id, fee), (fee, &*id)] {
        let part = json!({"payment": leg, "amount": "10", "currency": "GBP"});
        assert_eq!(api.post("/v1/refunds", "leg", &part).json["other_legs"][0]["id"], other);
    }
    id
}

fn a_whole_refund_tells_of_each_leg(api: &Api, cluster: &Cluster, id: &str) {
    let url = format!("/v1/splits/{id}/refunds?customer=ann");
    let refund = |wait| api.send("POST", &url, &[("prefer", wait)], "");
    cluster.run(&["merchants", "freeze", "platform"]);
    for _ in 0..3 {
        let part = refund("wait=60").is(207, &json!({"status": "incomplete"}));
        assert_eq!(of_legs(&part, "status"), json!(["refunded", "refused"]));
        assert_eq!(part.json["legs"][1]["problem"]["code"], "debit_account_frozen");
    }
    cluster.says(&format!("splits refund {id}"), 1, &["shop refunded 8.90", "platform refused"]);
    api.ann_has(9_910);

    // The fee is on the HF chain, and cannot come back while the relay stands.
    cluster.run(&["merchants", "unfreeze", "platform"]);
    cluster.run(&["merchants", "--settled"]);
    cluster.signal("relay-1", Signal::SIGSTOP);
    for _ in 0..2 {
        wait_until("the fee waits", Duration::from_secs(60), || {
            let reply = refund("wait=1");
            assert_ne!(reply.status, 201, "{}", reply.text);
            reply.status == 202 && of_legs(&reply, "status") == json!(["refunded", "pending"])
        });
    }
    cluster.signal("relay-1", Signal::SIGCONT);
    refund("wait=60").is(201, &json!({"status": "refunded"}));
    api.get(&format!("/v1/splits/{id}")).is(200, &json!({"amount_refunded": "1000"}));
}

fn the_commands_do_the_same(cluster: &Cluster) {
    let hold = cluster.json(&["holds", "create", "ann", "shop", "5.00"]);
    let hold = hold["id"].as_str().unwrap();
    let capture = ["holds", "capture", hold, "--legs", "platform=0.50", "--key", "k"];
    let [first, again] = [(); 2].map(|()| cluster.json(&capture));
    assert_eq!((&first["legs"], &again["replay"]), (&again["legs"], &json!(true)));
    let id = first["id"].as_str().unwrap();
    cluster.says(&format!("refund {id}"), 0, &["0.50 GBP was paid to platform"]);
    cluster.says(&format!("splits show {id}"), 0, &["shop 4.50 GBP 4.50 GBP", "paid 5.00 GBP"]);
    cluster.says(
        &format!("splits refund {id}"),
        0,
        &["shop already_refunded", "platform refunded"],
    );
    cluster.says("index update", 0, &[]);
    let listed = cluster.json(&["splits", "list", "--limit", "1"]);
    let leg = &listed["payments"][0];
    assert_eq!(json!([leg["belongs_to"], leg["payer"], leg["amount"]]), json!([id, "ann", "50"]));
    assert_eq!(json!([listed["payments"][1], listed["has_more"]]), json!([null, true]));
}

fn keys_refund_only_what_they_may(api: &mut Api, cluster: &Cluster) {
    let legs = json!([{"payee": "shop", "amount": "60"}, {"payee": "platform", "amount": "50"}]);
    let split = json!({"payer": "ann", "currency": "GBP", "legs": legs});
    let split = api.post("/v1/splits", "s", &split).is(201, &json!({"amount": "110"}));
    let (whole, ids) = (format!("/v1/splits/{}/refunds", split.field("id")), of_legs(&split, "id"));
    let key = |rights: &[&str]| {
        cluster.run(&[&["api", "keys", "create", "k"], rights].concat()).trim().to_owned()
    };
    api.key = key(&["--scopes", "refund", "--limit", "GBP=1.00"]);
    api.post(&whole, "", &json!({})).has_problem(403, "amount_over_limit");
    api.key = key(&["--merchant", "shop", "--refunds"]);
    api.post(&whole, "", &json!({})).has_problem(403, "forbidden");
    let refund = |leg: usize| api.post("/v1/refunds", "own", &json!({"payment": ids[leg]}));
    refund(1).has_problem(400, "unknown_payment");
    refund(0).is(201, &json!({"amount": "60", "other_legs": null}));
}
