//! Events as pages and as a stream: nothing lost, nothing twice.

mod outage;

use std::io::{BufRead as _, BufReader, Lines};
use std::time::Duration;

use serde_json::{Value, json};

use super::{Api, market, new_key, payment, with};

/// A stream of events, as a browser reads it.
pub struct Stream {
    lines: Lines<BufReader<ureq::BodyReader<'static>>>,
    pub last_id: String,
}

impl Api {
    /// All events up to now, and the address of the next page.
    pub fn events(&self, query: &str) -> (Vec<Value>, String) {
        let (mut all, mut next) = (Vec::new(), format!("/v1/events?{query}"));
        loop {
            let page = self.get(&next).is(200, &json!({}));
            all.extend(page.json["data"].as_array().unwrap().iter().cloned());
            next = page.field("next");
            if page.json["has_more"] == false {
                return (all, next);
            }
        }
    }

    /// An empty `last_id` is none.
    pub fn stream(&self, query: &str, last_id: &str) -> Stream {
        self.stream_at(&format!("/v1/events?{query}"), last_id)
    }

    pub fn stream_at(&self, path: &str, last_id: &str) -> Stream {
        let request = self.agent.get(format!("{}{path}", self.url));
        let request = request.header("authorization", format!("Bearer {}", self.key));
        let request =
            request.header("accept", "text/event-stream").header("last-event-id", last_id);
        let reply =
            request.config().timeout_recv_body(Some(Duration::from_secs(180))).build().call();
        let reply = reply.unwrap();
        assert_eq!(reply.headers()["content-type"], "text/event-stream", "{}", reply.status());
        let lines = BufReader::new(reply.into_body().into_reader()).lines();
        Stream { lines, last_id: last_id.to_owned() }
    }
}

impl Iterator for Stream {
    type Item = Value;

    fn next(&mut self) -> Option<Value> {
        loop {
            match self.lines.next()?.unwrap().split_once(": ") {
                Some(("id", id)) => self.last_id = id.to_owned(),
                Some(("data", data)) => return Some(serde_json::from_str(data).unwrap()),
                _ => {}
            }
        }
    }
}

/// Type and amount of each.
fn short(events: &[Value]) -> Vec<String> {
    let text = |value: &Value| value.as_str().unwrap().trim_start_matches("payment.").to_owned();
    events
        .iter()
        .map(|it| format!("{} {}", text(&it["type"]), text(&it["data"]["amount"])))
        .collect()
}

#[test]
fn each_reader_gets_each_outcome_that_concerns_it_once() {
    let (mut api, cluster) = market();
    let (first, next) = api.events("");
    assert_eq!(short(&first), ["committed 10000"]);
    let is_elsewhere = |name: &String| {
        api.post("/v1/customers", "", &json!({"name": name, "currency": "GBP"}))
            .is(201, &json!({}));
        cluster.json(&["account", name])["chain"] != first[0]["chain"]
    };
    let far = (0..).map(|number| format!("far{number}")).find(is_elsewhere).unwrap();

    for _ in 0..2 {
        api.pay("1", &payment(100)).is(201, &json!({}));
    }
    api.pay("1", &payment(101)).has_problem(422, "key_reused");
    api.pay("2", &payment(20_000)).has_problem(402, "insufficient_funds");
    api.pay("3", &with(payment(30), &json!({"kind": "transfer", "payee": far})))
        .is(201, &json!({}));
    api.post("/v1/holds", "4", &with(payment(7), &json!({"seconds": 60}))).is(201, &json!({}));

    let all = ["committed 100", "refused 20000", "pending 30", "committed 30", "held 7"];
    let (later, _) = api.events(next.split_once('?').unwrap().1);
    assert_eq!(short(&later), all);
    assert_eq!(api.events("limit=1").0.len(), 6);
    assert_eq!(short(&api.events("customer=ann&limit=2").0[1..]), all);
    assert_eq!(short(&api.events(&format!("chain={}", first[0]["chain"])).0[1..]), all);
    assert_eq!(short(&api.events(&format!("customer={far}")).0), all[2..4]);
    let (cursor, time) =
        (later[1]["cursor"].as_str().unwrap(), later[4]["timestamp"].as_str().unwrap());
    assert_eq!(short(&api.events(&format!("after={cursor}")).0), all[2..]);
    assert_eq!(api.events(&format!("from={time}")).0.last().unwrap()["id"], later[4]["id"]);
    assert!(api.events("from=now").0.is_empty());

    let stream = [("accept", "text/event-stream")];
    for (query, code) in [
        ("merchant=nobody", "unknown_account"),
        ("chain=9", "invalid_request"),
        ("after=7", "invalid_request"),
        ("after=1_1.999999.0", "cluster_refused"),
    ] {
        api.send("GET", &format!("/v1/events?{query}"), &stream, "").has_problem(400, code);
    }

    api.key = new_key(&cluster, "--merchant", "shop");
    assert_eq!(short(&api.events("").0), ["committed 100", "held 7"]);
    for other in ["merchant=platform", "customer=ann"] {
        api.get(&format!("/v1/events?{other}")).has_problem(403, "forbidden");
    }
}

#[test]
fn a_stream_follows_a_customer_to_a_new_chain_and_ends_when_its_key_is_revoked() {
    let (api, cluster) = market();
    let mut stream = api.stream("customer=ann", "");
    api.pay("1", &payment(1)).is(201, &json!({}));
    let before = stream.next().unwrap();
    cluster.run(&["chain", "add"]);
    cluster.run(&["chain", "drain", &before["chain"].to_string(), "--into", "4"]);
    api.pay("2", &payment(2)).is(201, &json!({}));
    let after = stream.next().unwrap();
    assert_eq!((&after["chain"], &after["data"]["amount"]), (&json!(4), &json!("2")));

    assert!(stream.lines.any(|line| line.unwrap() == ":"), "an idle stream has heartbeats");
    cluster.run(&["api", "keys", "revoke", &api.key]);
    assert_eq!(stream.next(), None);
}
