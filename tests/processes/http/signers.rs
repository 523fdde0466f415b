//! Two signers pay, hold and split by HTTP, and one of them objects to a reset. Others end an escrow.

use std::time::Duration;

use serde_json::{Value, json};
use tributary_types::{Hash, SigningKey};

use super::policies::signed;
use super::{Api, market, new_key, payment, with};
use crate::cluster::{Cluster, eventually};

const PATH: &str = "/v1/customers/ann/signers";

#[test]
fn two_signers_pay_once_and_one_ends_a_reset() {
    let (mut api, cluster) = market();
    let keys = [1, 2].map(|it| SigningKey::from_seed([it; 32]));
    let sign = |count: usize, hash: String| -> Vec<Value> {
        let hash: Hash = hash.parse().unwrap();
        keys[..count]
            .iter()
            .map(|it| json!({"key": it.public(), "signature": it.sign(&hash)}))
            .collect()
    };
    api.get(PATH).is(200, &json!({"version": null, "signers": null}));
    let signers = json!({"keys": [keys[0].public(), keys[1].public()], "threshold": 2, "reset_delay_ms": 900_000});
    for _ in 0..2 {
        let set = json!({"action": "set", "version": 0, "signers": signers});
        api.post(PATH, "", &set).is(200, &json!({"version": 1, "signers": signers}));
    }
    let legs = json!([{"payee": "shop", "amount": "4"}, {"payee": "platform", "amount": "1"}]);
    let split = json!({"payer": "ann", "currency": "GBP", "legs": legs});
    let hold = with(payment(25), &json!({"seconds": 600}));
    for (path, dry, request) in
        [("payments", "", payment(100)), ("splits", "/splits", split), ("holds", "/holds", hold)]
    {
        let dry = api.post(&format!("/v1/dry-runs{dry}"), path, &request);
        let send = |count| {
            let joint = json!({"expires_ms": dry.json["joint_expires_ms"], "signatures": sign(count, dry.field("joint_hash"))});
            api.post(
                &format!("/v1/{path}"),
                path,
                &with(request.clone(), &json!({"joint_signature": joint})),
            )
        };
        send(1).has_problem(400, "owner_signature_missing");
        send(2).is(201, &json!({}));
        send(2).is(201, &json!({}));
    }
    api.get("/v1/customers/ann").is(200, &json!({"balance": "9895", "held": "25"}));

    let reset = json!({"action": "request_reset", "version": 1, "signers": signers});
    api.post(PATH, "", &reset).is(400, &json!({"field": "action"}));
    let open = api.post(PATH, "", &with(reset, &json!({"document": "ab".repeat(32)})));
    let step = |action| json!({"action": action, "version": 1, "allowed_from_ms": open.json["reset"]["allowed_from_ms"]});
    assert_eq!(api.post(PATH, "", &step("complete_reset")).field("code"), "unauthorized");
    let dry = api.post("/v1/dry-runs/customers/ann/signers", "", &step("object_to_reset"));
    let objection =
        with(step("object_to_reset"), &json!({"signatures": sign(1, dry.field("signing_hash"))}));
    api.post(PATH, "", &objection).is(200, &json!({"version": 1, "reset": null}));
    two_of_three_keys_end_an_escrow(&mut api, &cluster);
}

/// An object with the `approval` of these keys, for the request of this dry run.
pub fn approval(keys: &[SigningKey], dry: &Value) -> Value {
    let hash = dry["approval_hash"].as_str().unwrap_or_else(|| panic!("nothing to sign: {dry}"));
    let signatures: Vec<_> = keys.iter().map(|it| signed(it, hash)[0].take()).collect();
    json!({"approval": {"expires_ms": dry["approval_expires_ms"], "signatures": signatures}})
}

fn two_of_three_keys_end_an_escrow(api: &mut Api, cluster: &Cluster) {
    cluster.says("accounts open bob --currency GBP", 0, &[]);
    cluster.says("pay issuer bob 10.00", 0, &[]);
    let keys = [3, 4, 5].map(|it| SigningKey::from_seed([it; 32]));
    let (public, document) = (keys.each_ref().map(|it| it.public()), "cd".repeat(32));
    let escrow = |threshold: u16| json!({"escrow": {"threshold": threshold, "keys": public, "document": document}});
    let hold = with(payment(800), &json!({"payer": "bob", "seconds": 600}));
    let make = |threshold| api.post("/v1/holds", "escrow", &with(hold.clone(), &escrow(threshold)));
    make(4).is(400, &json!({"field": "escrow"}));
    let id = make(2).is(201, &escrow(2)).field("id");
    make(1).has_problem(422, "key_reused");

    let part = json!({"amount": "300", "currency": "GBP"});
    let [right, wrong] =
        [document.clone(), "ef".repeat(32)].map(|it| with(part.clone(), &json!({"document": it})));
    for (body, said) in [(part, "needs its document"), (wrong, "differs")] {
        let dry = api.post(&format!("/v1/dry-runs/holds/{id}/captures"), "captures", &body);
        dry.blames("document", said).has_problem(400, "approval_missing");
    }
    for (step, body, remaining) in [("captures", right, "500"), ("void", json!({}), "0")] {
        let dry = api.post(&format!("/v1/dry-runs/holds/{id}/{step}"), step, &body);
        let dry = dry.is(200, &json!({"refusal": "approval_missing"})).json;
        assert_eq!(dry["approvals"][0]["keys"], json!(public));
        let send =
            |more| api.post(&format!("/v1/holds/{id}/{step}"), step, &with(body.clone(), &more));
        send(json!({})).blames("approval", "in escrow");
        send(approval(&keys[..1], &dry)).has_problem(400, "approval_missing");
        for replayed in [false, true] {
            send(approval(&keys[1..], &dry)).is(201, &json!({"replayed": replayed}));
        }
        api.get(&format!("/v1/holds/{id}"))
            .is(200, &with(escrow(2), &json!({"remaining": remaining})));
    }
    api.get("/v1/customers/bob").is(200, &json!({"balance": "700", "held": "0"}));

    // The other hold is ann's plain one.
    api.key = new_key(cluster, "--merchant", "shop");
    let listed = eventually("the index has both holds", Duration::from_secs(60), || {
        api.get("/v1/holds?merchant=shop").json["data"]
            .as_array()
            .filter(|it| it.len() == 2)
            .cloned()
    });
    let events = api.events("merchant=shop").0.into_iter().map(|mut it| it["data"].take());
    let holds: Vec<_> = events.filter(|it| it["status"] == "held").chain(listed).collect();
    assert_eq!(holds.len(), 4);
    for hold in holds {
        let expected = if hold["id"] == id { escrow(2) } else { json!({}) };
        assert!(hold["escrow"] == expected["escrow"] && hold["escrow_missing"].is_null(), "{hold}");
    }
}
