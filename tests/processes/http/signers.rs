//! Two signers pay, hold and split by HTTP, and one of them objects to a reset.

use serde_json::{Value, json};
use tributary_types::{Hash, SigningKey};

use super::{market, payment, with};

const PATH: &str = "/v1/customers/ann/signers";

#[test]
fn two_signers_pay_once_and_one_ends_a_reset() {
    let (api, _cluster) = market();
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
}
