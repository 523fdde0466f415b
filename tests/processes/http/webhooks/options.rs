//! Types, batches, rotations, test events and makers. `database` checks them on both databases.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use ring::hmac;
use serde_json::{Value, json};

use super::{Receiver, amounts};
use crate::cluster::Cluster;
use crate::http::{Api, new_key, payment, with};

const WEBHOOKS: &str = "/v1/webhooks";

impl Receiver {
    /// Of the last request.
    pub(super) fn is_signed_by(&self, secret: &str) -> bool {
        let (text, signatures) = self.seen.lock().unwrap().signed.clone();
        let key = BASE64_STANDARD.decode(secret.trim_start_matches("whsec_")).unwrap();
        let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), text.as_bytes());
        signatures.split(' ').any(|it| it == format!("v1,{}", BASE64_STANDARD.encode(tag)))
    }
}

/// It pays only `platform`, and leaves no webhook.
pub fn check(api: &mut Api, cluster: &Cluster) {
    let own = new_key(cluster, "--scopes", "pay,read,admin");
    let usual = std::mem::replace(&mut api.key, own);
    let (batches, expiries) = (Receiver::start(), Receiver::start());
    let start = api.get("/v1/events?from=now").field("cursor");
    let order = |amount| with(payment(amount), &json!({"payee": "platform"}));
    let hold = with(order(9), &json!({"seconds": 1}));
    let hold = api.post("/v1/holds", &start, &hold).is(201, &json!({})).field("id");
    let pay = |amount| api.pay(&format!("{start} {amount}"), &order(amount)).is(201, &json!({}));
    (1..=5).for_each(|amount| drop(pay(amount)));

    let request = json!({
        "url": batches.url, "merchant": "platform", "after": start, "types": ["payment.committed"],
        "batch_size": 3,
    });
    let create = |key, more: Value| api.post(WEBHOOKS, key, &with(request.clone(), &more));
    create("", json!({"types": ["paid"]})).blames("types", "payment.committed");
    create("", json!({"types": []})).blames("types", "at least one");
    create("", json!({"batch_size": 1_001})).blames("batch_size", "1000");
    batches.reply_with(&[500]);
    let created = create("options", json!({})).is(201, &json!({"batch_size": 3}));
    create("options", json!({})).is(201, &json!({"secret": created.json["secret"]}));
    create("options", json!({"batch_size": 4})).has_problem(422, "key_reused");
    let more = json!({"url": expiries.url, "types": ["hold.expired"], "batch_size": null});
    create("", more).is(201, &json!({"types": ["hold.expired"]}));
    let events =
        |number: usize| batches.taken(number)[number - 1]["events"].as_array().unwrap().clone();
    assert_eq!([1, 2].map(|it| amounts(&events(it))), [vec![1, 2, 3], vec![4, 5]]);
    assert_eq!(events(1)[0]["data"]["payer_details"]["name"], Value::Null);

    let (path, first) = (format!("{WEBHOOKS}/{}", created.field("id")), created.field("secret"));
    let rotate = |key, body: Value| api.post(&format!("{path}/rotations"), key, &body);
    let allow = |is_allowed: bool| {
        let switch = json!({"sees_customers": is_allowed});
        api.post("/v1/merchants/platform", "", &switch).is(200, &json!({}));
    };
    let second = rotate("r", json!({})).is(201, &json!({})).field("secret");
    rotate("r", json!({})).is(201, &json!({"secret": second}));
    rotate("r", json!({"overlap_seconds": 1})).has_problem(422, "key_reused");
    rotate("", json!({"overlap_seconds": 604_801})).blames("overlap_seconds", "a week");
    create("options", json!({})).is(201, &json!({"secret": null}));
    allow(true);
    pay(6);
    assert_eq!(events(3)[0]["data"]["payer_details"]["name"], "ann");
    allow(false);
    assert!(first != second && batches.is_signed_by(&first) && batches.is_signed_by(&second));

    let third = rotate("", json!({"overlap_seconds": 0})).field("secret");
    let test = || api.post(&format!("{path}/tests"), "", &json!({}));
    test().is(201, &json!({"status": 200, "event_count": 1}));
    assert_eq!(events(4)[0]["type"], "webhook.test");
    assert_eq!([first, second, third].map(|it| batches.is_signed_by(&it)), [false, false, true]);
    batches.reply_with(&[410]);
    test().is(201, &json!({"status": 410}));
    api.get(&path).is(200, &json!({"status": "active", "old_secrets_until": null}));
    api.post(&format!("{WEBHOOKS}/%00/rotations"), "", &json!({})).has_problem(404, "not_found");

    let expiry = &expiries.taken(1)[0];
    assert_eq!((&expiry["type"], &expiry["data"]["id"]), (&json!("hold.expired"), &json!(hold)));
    api.key = usual;
    let maker = created.json["created_by"]["id"].as_str().unwrap();
    let made = || api.get(&format!("{WEBHOOKS}?created_by={maker}")).json["data"].take();
    assert_eq!(made().as_array().unwrap().len(), 2);
    cluster.run(&["api", "keys", "revoke", maker, "--end-webhooks"]);
    assert_eq!(made(), json!([]));
}
