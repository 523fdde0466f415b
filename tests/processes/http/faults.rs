//! Outcomes that are not known yet, while processes stand still or die.

use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::json;

use super::{Api, Reply, market, payment};
use crate::cluster::wait_until;

const WAIT: Duration = Duration::from_secs(60);

fn within(api: &Api, seconds: u32, key: &str, body: &serde_json::Value) -> Reply {
    let headers = [("idempotency-key", key), ("prefer", &format!("wait={seconds}"))];
    api.send("POST", "/v1/payments", &headers, &body.to_string())
}

#[test]
fn an_unknown_outcome_has_an_address_and_a_repetition_elsewhere_pays_once() {
    let (api, cluster) = market();
    let first = api.pay("before", &payment(1)).is(201, &json!({})).field("id");
    cluster.signal("shard-1", Signal::SIGSTOP);
    let key = "order 7 & more";
    let mut replies = std::thread::scope(|scope| {
        [(); 2]
            .map(|()| scope.spawn(|| within(&api, 3, key, &payment(100))))
            .map(|it| it.join().unwrap())
    });
    cluster.signal("shard-1", Signal::SIGKILL);
    replies.sort_by_key(|reply| reply.status);
    let [second, unknown] = replies;
    let unknown = unknown.has_problem(504, "no_answer").is(504, &json!({"outcome": "unknown"}));
    second.has_problem(409, "still_running").is(409, &json!({"url": unknown.field("url")}));
    assert!(!unknown.text.contains("127.0.0.1"), "{}", unknown.text);

    drop(api);
    cluster.signal("router-1", Signal::SIGKILL);
    let api = Api::start(&cluster, &[]);
    let id = within(&api, 60, key, &payment(100)).is(201, &json!({})).field("id");
    let told = api.get(&unknown.field("url")).is(200, &json!({"id": id, "status": "committed"}));
    api.get(&told.field("url")).is(200, &json!({"amount": "100"}));
    api.pay("before", &payment(1)).is(201, &json!({"id": first, "replayed": true}));
    api.ann_has(9_899);
}

#[test]
fn a_payout_that_waits_for_money_is_pending_until_its_address_says_otherwise() {
    let (api, cluster) = market();
    api.pay("1", &payment(500)).is(201, &json!({}));
    cluster.run(&["merchants", "--settled"]);
    cluster.signal("relay-1", Signal::SIGSTOP);
    let payout = json!({"kind": "payout", "payer": "shop", "payee": "ann", "amount": "200", "currency": "GBP"});
    let pending = within(&api, 3, "2", &payout);
    cluster.signal("relay-1", Signal::SIGCONT);
    let pending = pending.is(202, &json!({"status": "pending", "code": "awaiting_funds"}));
    let url = pending.field("url");
    assert_eq!(pending.headers["location"], url.as_str());
    wait_until("the payout", WAIT, || api.get(&url).json["status"] == "committed");
    api.pay("2", &payout).is(201, &json!({"id": pending.field("id"), "replayed": true}));
    api.ann_has(9_700);
}
