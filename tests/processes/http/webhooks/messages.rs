//! An institution sends messages to itself by HTTP, and its webhook answers them.

use std::fs;

use serde_json::json;

use super::{LOOPBACK, Receiver, WAIT};
use crate::cluster::{Cluster, shown, wait_until};
use crate::http::{Api, new_key, with};

const MESSAGES: &str = "/v1/messages";

#[test]
fn a_webhook_answers_messages_and_another_gateway_takes_over() {
    let cluster = Cluster::up(&["--chains", "1", "--replicas", "1", "--relays", "1"]);
    let (mut api, receiver) = (Api::start(&cluster, LOOPBACK), Receiver::start());
    let message = json!({"to": "1", "topic": "invoices", "text": "number 17"});
    let hook = json!({"url": receiver.url, "topics": ["invoices"]});
    api.post(MESSAGES, "", &message).has_problem(403, "forbidden");
    api.post("/v1/webhooks", "", &hook).has_problem(403, "forbidden");
    let key = new_key(&cluster, "--scopes", "admin,read,messages");
    api.key.clone_from(&key);
    let send = |api: &Api, change| api.post(MESSAGES, "", &with(message.clone(), &change));
    send(&api, json!({})).has_problem(424, "not_delivered");
    send(&api, json!({"topic": "payee.verify"})).has_problem(403, "forbidden");
    send(&api, json!({"to": "zulu"})).blames("to", "zulu");
    send(&api, json!({"topic": "two words"})).blames("topic", "without blanks");
    send(&api, json!({"base64": "AA=="})).has_problem(400, "invalid_request");
    send(&api, json!({"text": "a".repeat((1 << 20) + 1)})).has_problem(413, "too_large");
    api.post("/v1/webhooks", "", &with(hook.clone(), &json!({"batch_size": 2})))
        .blames("topics", "only `url`");

    let id =
        api.post("/v1/webhooks", "", &hook).is(201, &json!({"topics": ["invoices"]})).field("id");
    let path = format!("/v1/webhooks/{id}");
    api.post(&format!("{path}/replays"), "", &json!({"from": "now"}))
        .has_problem(400, "invalid_request");
    receiver.seen.lock().unwrap().body = "booked".to_owned();
    wait_until("the webhook answers", WAIT, || send(&api, json!({"id": "17"})).status == 200);
    let (replied, evidence) =
        (send(&api, json!({"id": "17"})), cluster.path().join("evidence.json"));
    assert_eq!(replied.json["reply"]["text"], "booked");
    assert_eq!(
        receiver.taken(1).iter().map(|it| &it["data"]).collect::<Vec<_>>(),
        [&replied.json["message"]]
    );
    fs::write(&evidence, replied.text).unwrap();
    cluster.says(&format!("messages verify {}", shown(&evidence)), 0, &["verified"]);

    receiver.reply_with(&[422, 500]);
    let refused = send(&api, json!({"text": null, "base64": "/w=="})).json;
    assert_eq!(
        (&refused["reply"]["is_refusal"], &refused["message"]["base64"]),
        (&json!(true), &json!("/w=="))
    );
    send(&api, json!({"id": "18"})).has_problem(504, "no_answer");
    // The gateway writes the webhook's status first, and then its log.
    let last = || api.get(&format!("{path}/deliveries")).json["data"][0].clone();
    wait_until("the failure is logged", WAIT, || last()["status"] == 500);
    assert_eq!(api.get(&path).json["status"], "failing");

    let mut second = Api::start(&cluster, LOOPBACK);
    second.key = key;
    drop(api);
    wait_until("the other gateway answers", WAIT, || {
        send(&second, json!({"id": "18"})).status == 200
    });
    wait_until("it is well again", WAIT, || second.get(&path).json["status"] == "active");
}
