//! Outcomes that are not known yet, while processes stand still or die.

use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::json;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use tributary_client::wall_clock;

use super::{Api, Reply, market, payment};
use crate::cluster::{Cluster, eventually, wait_until};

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
    wait_until("the index", WAIT, || api.get("/v1/payments").json["data"][0]["amount"] == "500");
    let paused = cluster.pause(&["hf-1"]);
    let payout = json!({"kind": "payout", "payer": "shop", "payee": "ann", "amount": "200", "currency": "GBP"});
    // The timeout can end before the chain has answered. A retry has the same key.
    let submit = || Some(within(&api, 3, "2", &payout)).filter(|it| it.status != 504);
    let pending = eventually("the chain answers", WAIT, submit);
    let listed = |query: &str| api.get(&format!("/v1/payments?{query}")).json["data"][0].clone();
    for whose in ["", "&customer=ann", "&merchant=shop"] {
        wait_until("it is listed", WAIT, || {
            listed(&format!("status=pending{whose}"))["id"] == pending.json["id"]
        });
    }
    let next = api.get("/v1/payments?status=pending&customer=ann&limit=1").field("next");
    api.get(&next).is(200, &json!({"data": [], "next": null}));
    drop(paused);
    let pending = pending.is(202, &json!({"status": "pending", "code": "awaiting_funds"}));
    let url = pending.field("url");
    assert_eq!(pending.headers["location"], url.as_str());
    wait_until("the payout", WAIT, || api.get(&url).json["status"] == "committed");
    api.pay("2", &payout).is(201, &json!({"id": pending.field("id"), "replayed": true}));
    api.ann_has(9_700);

    wait_until("the index", WAIT, || listed("kind=payout")["status"] == "committed");
    let time = api.get(&url).field("time");
    assert_eq!(listed(&format!("kind=payout&from={time}"))["time"], time);
    assert!(listed(&format!("kind=payout&before={time}")).is_null());
    assert_eq!(api.get("/v1/merchants/shop/statement").json["movements"][1]["time"], time);
}

#[test]
fn a_key_answers_the_first_outcome_after_23_hours_and_a_failover_but_not_after_25() {
    let mut cluster = Cluster::up(&["--chains", "1", "--replicas", "3", "--relays", "1"]);
    cluster.open_market();
    let api = Api::start(&cluster, &[]);
    let paid = api.pay("paid", &payment(100)).is(201, &json!({})).field("id");
    let refused = api.pay("refused", &payment(10_000)).is(402, &json!({})).field("id");

    let Some(api) = restart_later(&mut cluster, 23) else { return };
    cluster_time_has_passed(&api, 23);
    let top_up = json!({"kind": "issue", "payee": "ann", "amount": "1000", "currency": "GBP"});
    api.pay("top-up", &top_up).is(201, &json!({}));
    cluster.kill_leader(1);
    within(&api, 60, "paid", &payment(100)).is(201, &json!({"id": paid, "replayed": true}));
    within(&api, 60, "refused", &payment(10_000)).is(402, &json!({"id": refused}));
    api.ann_has(10_899);

    let api = restart_later(&mut cluster, 25).unwrap();
    within(&api, 60, "paid", &payment(100)).is(201, &json!({"replayed": false}));
}

/// Restarts the cluster with clocks that are this many hours fast. `None` without libfaketime.
fn restart_later(cluster: &mut Cluster, hours: u64) -> Option<Api> {
    cluster.stop();
    cluster.set_clock(wall_clock().get() / 1_000 + hours * 3_600).then(|| {
        cluster.start(&[]);
        Api::start(cluster, &[])
    })
}

/// Pays 1, and checks the time of its block.
fn cluster_time_has_passed(api: &Api, hours: i64) {
    let id = within(api, 60, "clock", &payment(1)).is(201, &json!({})).field("id");
    let time = api.get(&format!("/v1/payments/{id}")).field("time");
    let ahead = OffsetDateTime::parse(&time, &Rfc3339).unwrap() - OffsetDateTime::now_utc();
    assert_eq!((ahead + time::Duration::minutes(30)).whole_hours(), hours);
}
