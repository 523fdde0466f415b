//! Webhooks to a receiver of the test's own, on loopback.

mod database;
mod messages;
mod options;
mod restore;
mod shared;

use std::collections::{BTreeMap, VecDeque};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::{Value, json};

use super::{Api, market, payment, with};
use crate::cluster::{Cluster, text, wait_until};

const WAIT: Duration = Duration::from_secs(120);
pub const LOOPBACK: &[&str] = &["--allow-webhooks", "127.0.0.1/32"];

pub struct Receiver {
    pub url: String,
    seen: Arc<Mutex<Seen>>,
}

#[derive(Default)]
struct Seen {
    /// The statuses of the next replies. After them it is 200.
    replies: VecDeque<u16>,
    /// The value of this header in all replies.
    retry_after: Option<String>,
    /// Of all replies.
    body: String,
    paths: Vec<String>,
    taken: Vec<Value>,
    /// Of the last request: the signed text, and its signatures.
    signed: (String, String),
}

impl Receiver {
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/hook", listener.local_addr().unwrap());
        let seen = Arc::<Mutex<Seen>>::default();
        let shared = Arc::clone(&seen);
        std::thread::spawn(move || {
            listener.incoming().for_each(|it| _ = answer(&it.unwrap(), &shared))
        });
        Self { url, seen }
    }

    fn reply_with(&self, statuses: &[u16]) {
        self.seen.lock().unwrap().replies.extend(statuses);
    }

    pub fn taken(&self, count: usize) -> Vec<Value> {
        wait_until("deliveries", WAIT, || self.seen.lock().unwrap().taken.len() >= count);
        self.seen.lock().unwrap().taken.clone()
    }
}

/// `None` if the gateway was killed meanwhile.
fn answer(mut stream: &TcpStream, seen: &Mutex<Seen>) -> Option<()> {
    let mut reader = BufReader::new(stream);
    let head: Vec<_> =
        (&mut reader).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let headers: BTreeMap<_, _> = head.iter().filter_map(|line| line.split_once(": ")).collect();
    let mut body = vec![0; headers.get("content-length")?.parse().unwrap()];
    reader.read_exact(&mut body).ok()?;
    let event: Value = serde_json::from_slice(&body).unwrap();
    assert_eq!(event["id"], headers["webhook-id"]);
    let mut seen = seen.lock().unwrap();
    let status = seen.replies.pop_front().unwrap_or(200);
    let signed = [headers["webhook-id"], headers["webhook-timestamp"], &text(&body)].join(".");
    seen.signed = (signed, headers["webhook-signature"].to_owned());
    seen.paths.push(head[0].clone());
    seen.taken.extend((status == 200).then_some(event));
    let (body, length) = (&seen.body, seen.body.len());
    let headers = format!("location: /elsewhere\r\ncontent-length: {length}\r\nconnection: close");
    let pause =
        seen.retry_after.as_ref().map_or_else(String::new, |it| format!("Retry-After: {it}\r\n"));
    write!(stream, "HTTP/1.1 {status} X\r\n{pause}{headers}\r\n\r\n{body}").ok()
}

fn amounts(events: &[Value]) -> Vec<u64> {
    events.iter().map(|it| it["data"]["amount"].as_str().unwrap().parse().unwrap()).collect()
}

#[test]
fn a_webhook_repeats_stops_and_replays_and_reaches_only_allowed_addresses() {
    let ((strict, cluster), receiver) = (market(), Receiver::start());
    let request = json!({"url": receiver.url, "merchant": "shop"});
    for url in [
        receiver.url.replace("127.0.0.1", "localhost"),
        receiver.url.replace("http", "https"),
        "x".into(),
    ] {
        strict.post("/v1/webhooks", "", &json!({"url": url})).is(400, &json!({"field": "url"}));
    }
    drop(strict);
    let api = Api::start(&cluster, LOOPBACK);
    let created = api.post("/v1/webhooks", "", &request).is(201, &json!({"status": "active"}));
    assert!(created.field("secret").starts_with("whsec_"));
    let path = format!("/v1/webhooks/{}", created.field("id"));
    let attempts = |api: &Api| api.get(&format!("{path}/deliveries")).json["data"].clone();
    let replay =
        |api: &Api, body| api.post(&format!("{path}/replays"), "", &body).is(201, &json!({}));

    receiver.reply_with(&[500, 307, 200, 200, 410]);
    for amount in 1..=3 {
        api.pay(&amount.to_string(), &payment(amount)).is(201, &json!({}));
    }
    wait_until("410", WAIT, || attempts(&api)[0]["status"] == 410);
    api.get(&path).is(200, &json!({"status": "disabled", "secret": null}));
    let shown = || cluster.json(&["webhooks", "show", &created.field("id")]);
    wait_until("the command line shows it", WAIT, || shown()["status"] == "disabled");
    assert_eq!(shown(), api.get(&path).json);
    assert_eq!(cluster.json(&["webhooks", "list"]), json!([shown()]));
    let log = attempts(&api);
    let statuses: Vec<_> = log.as_array().unwrap().iter().map(|it| &it["status"]).collect();
    assert_eq!(
        (json!(statuses), &log[2]["attempt"]),
        (json!([410, 200, 200, 307, 500]), &json!(3))
    );
    replay(&api, json!({"after": log[1]["before"]}));
    assert_eq!(amounts(&receiver.taken(4)), [1, 2, 2, 3]);
    wait_until("the record", WAIT, || attempts(&api).as_array().unwrap().len() == 7);

    // The address is checked for each delivery, by the settings of that time.
    drop(api);
    let strict = Api::start(&cluster, &[]);
    strict.pay("4", &payment(4)).is(201, &json!({}));
    wait_until("a refusal", WAIT, || {
        attempts(&strict)[0]["error"].to_string().contains("not allowed")
    });
    let api = Api::start(&cluster, LOOPBACK);
    drop(strict);
    assert_eq!(amounts(&receiver.taken(5)), [1, 2, 2, 3, 4]);
    assert_eq!(receiver.seen.lock().unwrap().paths, ["POST /hook HTTP/1.1"; 8]);

    // While its progress cannot be written, a webhook waits and repeats nothing.
    wait_until("the record", WAIT, || attempts(&api)[0]["status"] == 200);
    let progress = cluster.path().join("webhooks").join(created.field("id")).join("progress.json");
    std::fs::remove_file(&progress).and_then(|()| std::fs::create_dir(&progress)).unwrap();
    api.pay("5", &payment(5)).is(201, &json!({}));
    receiver.taken(6);
    api.pay("6", &payment(6)).is(201, &json!({}));
    api.get(&path).has_problem(503, "unavailable");
    std::fs::remove_dir(progress).unwrap();
    assert_eq!(amounts(&receiver.taken(7))[5..], [5, 6]);

    assert_eq!(api.get("/v1/webhooks").json["data"][0]["id"], created.json["id"]);
    api.send("DELETE", &path, &[], "").is(204, &json!({}));
    api.get(&path).has_problem(404, "not_found");
}

#[test]
fn events_come_complete_once_and_in_order_while_routers_and_nodes_are_killed() {
    const PAYERS: [&str; 4] = ["ann", "bob", "cat", "dan"];
    const ROUNDS: u64 = 40;
    let cluster = Cluster::up(&["--chains", "2", "--replicas", "3", "--relays", "1"]);
    cluster.open_market();
    for payer in &PAYERS[1..] {
        cluster.run(&["accounts", "open", payer, "--asset", "GBP"]);
        cluster.run(&["pay", "issuer", payer, "100.00"]);
    }
    let (api, receiver) = (Api::start(&cluster, LOOPBACK), Receiver::start());
    let request = json!({"url": receiver.url, "merchant": "shop"});
    api.post("/v1/webhooks", "", &request).is(201, &json!({}));
    let mut stream = api.stream("merchant=shop", "");
    let mut streamed = Vec::new();
    for round in 1..=ROUNDS {
        let key = round.to_string();
        let batch =
            PAYERS.map(|it| with(payment(round), &json!({"payer": it, "idempotency_key": key})));
        wait_until("a batch", WAIT, || {
            let results = api.pay("", &json!(batch)).json["results"].clone();
            (0..PAYERS.len()).all(|index| results[index]["status"] == 201)
        });
        match round % 16 {
            3 => cluster.signal("router-1", Signal::SIGKILL),
            6 | 12 => cluster.kill_leader(1 + round % 16 / 12),
            9 | 15 => {
                streamed.extend(stream.by_ref().take(9));
                cluster.wait_ready();
                stream = api.stream("merchant=shop", &stream.last_id);
            }
            _ => {}
        }
    }
    // Whatever came twice would come before this one.
    let last = PAYERS
        .map(|it| with(payment(ROUNDS + 1), &json!({"payer": it, "idempotency_key": "last"})));
    api.pay("", &json!(last)).is(207, &json!({}));
    let count = PAYERS.len() * (1..=ROUNDS + 1).count();
    streamed.extend(stream.take(count - streamed.len()));
    for events in [streamed, receiver.taken(count), api.events("merchant=shop&limit=7").0] {
        let mut by_payer = BTreeMap::<_, Vec<_>>::new();
        for event in events {
            by_payer.entry(event["data"]["payer"].to_string()).or_default().push(event);
        }
        let found: Vec<_> = by_payer.values().map(|events| amounts(events)).collect();
        assert_eq!(found, vec![Vec::from_iter(1..=ROUNDS + 1); PAYERS.len()]);
    }
}
