//! Streams that are opened while chains do not answer, or the gateway is full.

use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::json;

use super::{Stream, short};
use crate::cluster::wait_until;
use crate::http::refusals::fill_room;
use crate::http::{Api, market, new_key, payment};

/// The `id` of a stream's first frame.
fn first_id(mut stream: Stream) -> String {
    stream.lines.find_map(|line| Some(line.unwrap().strip_prefix("id: ")?.to_owned())).unwrap()
}

/// The events up to the one of this amount.
fn until(stream: &mut Stream, amount: u64) -> Vec<String> {
    let mut events = Vec::new();
    while events.last() != Some(&format!("committed {amount}")) {
        events.extend(short(&[stream.next().expect("the stream goes on")]));
    }
    events
}

#[test]
fn a_stream_that_opens_during_an_outage_waits_and_loses_nothing() {
    let (api, cluster) = market();
    let before = api.events("").0.pop().unwrap();
    let (cursor, time) = (before["cursor"].as_str().unwrap(), &before["timestamp"]);
    let from = format!("from={}", time.as_str().unwrap());
    let pay_only = format!("Bearer {}", new_key(&cluster, "--scopes", "pay"));
    let full = new_key(&cluster, "--scopes", "read");
    let (_room, full) = (fill_room(&api, &cluster, &full), format!("Bearer {full}"));
    let mut headers = vec![("accept", "text/event-stream"), ("authorization", &*full)];
    api.send("GET", "/v1/events", &headers, "").has_problem(429, "overloaded");
    headers.push(("cache-control", "no-cache"));
    let mut told_to_return = String::new();
    wait_until("the gateway sees the first payment", Duration::from_secs(60), || {
        let reply = api.send("GET", "/v1/events", &headers, "").is(200, &json!({}));
        assert!(reply.text.contains("retry: 1000\n"), "{}", reply.text);
        let id = reply.text.lines().find_map(|line| line.strip_prefix("id: ")).unwrap();
        told_to_return = id.to_owned();
        api.events(&format!("after={id}")).0.is_empty()
    });

    cluster.signal("shard-1", Signal::SIGSTOP);
    let (new, mut streams, ids) = std::thread::scope(|scope| {
        let api = &api;
        let open = |(query, id)| scope.spawn(move || api.stream(query, id));
        let streams =
            [("", ""), ("customer=ann", ""), ("", cursor), (&*from, ""), ("customer=x", "")];
        let (streams, left) = (streams.map(open), open(("", "")));
        let new = Api::start(&cluster, &[]);
        let ids = [first_id(new.stream("", "")), first_id(left.join().unwrap()), told_to_return];
        (new, streams.map(|it| it.join().unwrap()), ids)
    });
    headers[1].1 = &pay_only;
    let forbidden = api.send("GET", "/v1/events", &headers, "");
    let hasty = [("idempotency-key", "1"), ("prefer", "respond-async, Wait = \"1\"; x")];
    let unknown = api.send("POST", "/v1/payments", &hasty, &payment(1).to_string());
    cluster.signal("shard-1", Signal::SIGCONT);
    forbidden.has_problem(403, "forbidden");
    unknown.has_problem(504, "no_answer");
    for amount in [1, 2] {
        api.pay(&amount.to_string(), &payment(amount)).is(201, &json!({}));
    }

    let all = ["committed 10000", "committed 1", "committed 2"];
    let [now, named, resumed, timed, unknown_name] = &mut streams;
    for stream in [now, named, resumed, &mut new.stream("", &ids[1]), &mut new.stream("", &ids[2])]
    {
        assert_eq!(until(stream, 2), all[1..]);
    }
    assert_eq!(until(timed, 2), all);
    assert_eq!(unknown_name.next(), None);
    // The new gateway has never seen the chain, so its stream may begin a minute early.
    let early = until(&mut api.stream("", &ids[0]), 2);
    assert!(early == all || early == all[1..], "{early:?}");
}
