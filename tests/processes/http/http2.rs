//! The API and the pages by HTTP/2, and its limits.

mod client;

use std::future::poll_fn;
use std::time::{Duration, Instant};

use h2::Reason;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use self::client::{Client, read};
use super::{Api, market, payment, with};
use crate::cluster::{Cluster, shown};

const PAYMENTS: &str = "/v1/payments";
const KEY: &str = "idempotency-key";
const STRANGER: (&str, &str) = ("authorization", "Bearer wrong");
const PATIENT: (&str, &str) = ("prefer", "wait=60");
const WAIT: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread")]
async fn payments_pages_and_events_work_with_and_without_tls() {
    let (http1, cluster) = market();
    let [certificate, key] =
        ["certificate.pem", "key.pem"].map(|it| cluster.path().join("router-1").join(it));
    let https = ["--certificate", shown(&certificate), "--key", shown(&key)];
    for (name, options) in [("plain", &[][..]), ("tls", &https)] {
        let api = Api::start(&cluster, options);
        let client = Client::open(&api, &cluster).await;
        let first = http1.pay(name, &payment(1)).field("id");
        let again = client.post(PAYMENTS, &[(KEY, &format!("{name} "))], payment(1)).await;
        again.is(201, &json!({"id": first, "replayed": true}));
        pays_many(&client, name).await;
        reads_the_same(&client, &http1).await;
        signs_in(&client, &api).await;
        refuses_wrong_requests(&client).await;
        stops_in_order(client, api, name).await;
    }
    http1.ann_has(10_000 - 2 * (1 + 200 + 500 + 7 + 1));
}

/// Every second payment declares its length.
async fn pays_many(client: &Client, name: &str) {
    let begin = |number: usize| {
        let (key, length) = (format!("{name} {number}"), payment(1).to_string().len().to_string());
        let headers = [(KEY, &*key), PATIENT, ("content-length", &length)];
        let (reply, mut stream) = client.begin("POST /v1/payments", &headers[..2 + number % 2]);
        stream.send_data(payment(1).to_string().into(), true).unwrap();
        reply
    };
    for reply in (0..200).map(begin).collect::<Vec<_>>() {
        read(reply).await.unwrap().is(201, &json!({"replayed": false}));
    }
    let keyed = |it| with(payment(1), &json!({"idempotency_key": format!("{name} batch {it}")}));
    let batch = client.post(PAYMENTS, &[PATIENT], (0..500).map(keyed).collect::<Value>()).await;
    let results = batch.json["results"].as_array().unwrap();
    assert_eq!(results.iter().filter(|it| it["status"] == 201).count(), 500);
}

async fn reads_the_same(client: &Client, http1: &Api) {
    for path in ["/v1/openapi.json", "/v1/assets", "/v1/nothing?a=b", "/app/sign-in"] {
        for method in ["GET", "HEAD"] {
            let both = [
                client.ask(&format!("{method} {path}"), &[]).await,
                http1.send(method, path, &[], ""),
            ];
            let [new, old] = both.map(|mut it| {
                (it.status, it.headers.remove("date").is_some(), it.headers, it.text)
            });
            assert_eq!(new, old, "{method} {path}");
        }
    }
}

/// A browser sends no `Host`, and each cookie in a header of its own.
async fn signs_in(client: &Client, api: &Api) {
    let form = format!("key={}", api.key);
    let foreign = client.post("/app/sign-in", &[("origin", "https://other.example")], &form).await;
    assert!(foreign.status == 403 && foreign.text.contains("another site"), "{}", foreign.text);
    let own = client.post("/app/sign-in", &[("origin", &api.url)], &form).await;
    let session = own.headers["set-cookie"].to_str().unwrap().split(';').next().unwrap();
    let cookies = [("cookie", "a=1"), ("cookie", session), ("cookie", "b=2")];
    assert_eq!(client.ask("GET /app/cluster", &cookies).await.status, 200);
    assert_eq!(client.ask("GET /app/cluster", &cookies[..1]).await.status, 303);
}

/// The connection outlives them all.
async fn refuses_wrong_requests(client: &Client) {
    let large = " ".repeat(12_000_000);
    for (status, headers) in
        [(401, &[STRANGER][..]), (413, &[]), (413, &[("content-length", "12000000")])]
    {
        assert_eq!(client.post(PAYMENTS, headers, &large).await.status, status);
    }
    let long = client.begin("GET /v1/assets", &[("x-long", &"a".repeat(33_000))]);
    assert_eq!(long.0.await.unwrap().status(), 431);
    for length in ["10", "1000"] {
        let headers = [(KEY, "wrong length"), ("content-length", length)];
        let (reply, mut stream) = client.begin("POST /v1/payments", &headers);
        stream.send_data(payment(1).to_string().into(), true).unwrap();
        assert_eq!(read(reply).await.unwrap_err().reason(), Some(Reason::PROTOCOL_ERROR));
    }
    let mut room = Vec::new();
    for _ in 0..16 {
        room.push(client.announce("cancelled").await);
    }
    client.ask("GET /v1/assets", &[]).await.has_problem(429, "overloaded");
    drop(room);
    let begin = Instant::now();
    while client.post(PAYMENTS, &[], &large[..9_000]).await.status == 429 {
        assert!(begin.elapsed() < WAIT, "cancelled requests keep their room");
    }
}

async fn stops_in_order(client: Client, mut api: Api, name: &str) {
    let events = client.begin("GET /v1/events", &[("accept", "text/event-stream")]).0;
    let (mut events, mut text) = (events.await.unwrap().into_body(), String::new());
    let id =
        client.post(PAYMENTS, &[(KEY, &format!("{name} event"))], payment(7)).await.field("id");
    let mut next = async || {
        let chunk = events.data().await?.unwrap();
        events.flow_control().release_capacity(chunk.len()).unwrap();
        Some(chunk)
    };
    while !text.contains(&id) {
        text += str::from_utf8(&next().await.unwrap()).unwrap();
    }
    let (reply, mut stream) = client.announce(&format!("{name} last")).await;
    kill(Pid::from_raw(api.gateway.id().try_into().unwrap()), Signal::SIGTERM).unwrap();
    while next().await.is_some() {}
    stream.send_data(payment(1).to_string().into(), true).unwrap();
    read(reply).await.unwrap().is(201, &json!({"replayed": false}));
    client.connection.await.unwrap().unwrap();
    assert!(api.gateway.wait().unwrap().success());
}

/// All wait for the same 30 s.
#[tokio::test(flavor = "multi_thread")]
async fn idle_slow_and_greedy_callers_lose_their_places() {
    let (api, cluster) = market();
    let (idle, slow) = (Client::open(&api, &cluster).await, Client::open(&api, &cluster).await);
    let mut silent = TcpStream::connect(api.address()).await.unwrap();
    silent.write_all(b"PRI * HTTP/2.0").await.unwrap();
    let _events = slow.begin("GET /v1/events", &[("accept", "text/event-stream")]);
    let (_unread, mut unread) = slow.begin("GET /v1/openapi.json", &[]);
    let (unsent, _stream) = slow.announce("never sent").await;
    assert_eq!(slow.sender.current_max_send_streams(), 1_024);

    cancels_too_much(&api, &cluster).await;
    strangers_take_all_shared_places(&api, &cluster).await;

    assert_eq!(poll_fn(|context| unread.poll_reset(context)).await.unwrap(), Reason::CANCEL);
    assert_eq!(read(unsent).await.unwrap().status, 408);
    idle.connection.await.unwrap().unwrap();
    silent.read_to_end(&mut Vec::new()).await.unwrap();
    assert_eq!(slow.ask("GET /v1/assets", &[]).await.status, 200);
}

async fn cancels_too_much(api: &Api, cluster: &Cluster) {
    let (client, begin) = (Client::with_window(api, cluster, 0).await, Instant::now());
    let mut count = 0;
    let error = loop {
        assert!(begin.elapsed() < WAIT, "{count} requests were cancelled");
        match leave_unread(&client, &[STRANGER], 256).await {
            Ok(replies) => count += replies.len(),
            Err(error) => break error,
        }
    };
    assert!(count >= 2_048, "{count}: {error}");
    let end = client.connection.await.unwrap().unwrap_err();
    assert_eq!(end.reason(), Some(Reason::ENHANCE_YOUR_CALM));
}

async fn strangers_take_all_shared_places(api: &Api, cluster: &Cluster) {
    let mut held = Vec::new();
    for _ in 0..32 {
        let client = Client::with_window(api, cluster, 0).await;
        held.push((leave_unread(&client, &[STRANGER], 8 + 512).await.unwrap(), client));
    }
    let client = Client::with_window(api, cluster, 0).await;
    let _first = leave_unread(&client, &[STRANGER], 8).await.unwrap();
    let error = leave_unread(&client, &[STRANGER], 1).await.unwrap_err();
    assert_eq!(error.reason(), Some(Reason::REFUSED_STREAM));
    leave_unread(&client, &[], 100).await.expect("an API key has room of its own");
}

/// Sends requests, and waits for the heads of their replies. Dropping a body cancels its request.
async fn leave_unread(
    client: &Client,
    headers: &[(&str, &str)],
    count: usize,
) -> Result<Vec<h2::RecvStream>, h2::Error> {
    let sent = (0..count).map(|_| client.try_begin("GET /v1/nothing", headers));
    let mut bodies = Vec::new();
    for (reply, _) in sent.collect::<Result<Vec<_>, _>>()? {
        bodies.push(reply.await?.into_body());
    }
    Ok(bodies)
}
