//! No text is lost when gateways and PostgreSQL are killed, and no plain payment waits for them.

use std::io::Write as _;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};
use tributary_client::{new_payment_id, wall_clock};
use tributary_testnet::Postgres;

use super::{Api, attached, event_of, is_on_disk, order, payment, read, reference, shown, with};
use crate::cluster::{Cluster, SMALL, eventually, wait_until};
use crate::http::webhooks::{LOOPBACK, Receiver};

const LIMIT: Duration = Duration::from_secs(120);

#[test]
fn texts_survive_kills_of_gateway_and_postgres() {
    let mut cluster = Cluster::up(SMALL);
    let Some(postgres) = cluster.use_postgres() else { return };
    cluster.open_market();
    let api = Api::start(&cluster, &[]);
    let before = api.pay("before", &order("before")).is(201, &shown("before")).field("id");

    postgres.kill();
    api.pay("during", &order("during")).has_problem(503, "unavailable");
    cluster.says("pay ann shop 1 --description x", 3, &["submitted nothing", "cannot be stored"]);
    api.ann_has(9_900);
    let long = with(payment(1), &json!({"reference": reference("kept")}));
    let kept =
        api.pay("kept", &long).is(201, &json!({"reference_text": reference("kept")})).field("id");
    assert_eq!(event_of(&api, &kept)["reference_text"], reference("kept"));
    let typed = cluster.json(&["pay", "ann", "shop", "1", "--reference", &reference("typed")]);
    read(&api, &before).is(200, &json!({"description": null, "texts_missing": true}));
    assert_eq!(api.get("/v1/merchants/shop/statement").json["movements"][0]["texts"], "missing");
    cluster.says("merchants statement shop", 0, &["texts are missing"]);
    drop(api);

    postgres.start();
    let api = Api::start(&cluster, &[]);
    wait_until("the files are stored", LIMIT, || !is_on_disk(&cluster, "order-2026-12"));
    read(&api, &before).is(200, &shown("before"));
    read(&api, &kept).is(200, &json!({"reference_text": reference("kept")}));
    read(&api, typed["id"].as_str().unwrap())
        .is(200, &json!({"reference_text": reference("typed")}));
    api.pay("during", &order("during")).is(201, &shown("during"));

    let api = a_gateway_dies_before_the_outcome(api, &cluster, &postgres);
    the_sweep_keeps_what_has_executed(&api, &mut cluster, &postgres, &before);
}

#[test]
fn plain_payments_need_no_database_and_late_texts_are_marked() {
    let cluster = Cluster::up(SMALL);
    let Some(postgres) = cluster.use_postgres() else { return };
    cluster.open_market();
    let api = Api::start(&cluster, LOOPBACK);
    // A reply that waited for the database would have more texts while that answers.
    pay_plainly(&api, "answering");
    a_repeated_hold_does_not_read_the_index(&api, &postgres);
    let ann = api.get("/v1/customers/ann").field("id");
    assert_eq!(cluster.json(&["pay", &ann, "shop", "1"])["payer"], "ann");
    let hanging = Hanging::new(&postgres);
    pay_plainly(&api, "hanging");
    let paid = succeeds_without_names(&cluster, &["pay", &ann, "shop", "1"]);
    succeeds_without_names(&cluster, &["refund", paid["id"].as_str().unwrap()]);
    drop(hanging);
    another_machine_has_the_text(&api, &cluster, &postgres);
}

/// PostgreSQL's processes are stopped, and their connections stay open.
struct Hanging(Vec<Pid>);

impl Hanging {
    fn new(postgres: &Postgres) -> Self {
        let all = postgres.query(
            "SELECT split_part(pg_read_file('postmaster.pid'), chr(10), 1)::int \
             UNION ALL SELECT pid FROM pg_stat_activity WHERE pid <> pg_backend_pid()",
        );
        let all = all.lines().map(|it| Pid::from_raw(it.parse().unwrap()));
        // A connection may have ended since the query.
        let hanging = Self(all.filter(|it| kill(*it, Signal::SIGSTOP).is_ok()).collect());
        assert!(hanging.0.len() > 1);
        hanging
    }
}

impl Drop for Hanging {
    fn drop(&mut self) {
        for error in self.0.iter().filter_map(|it| kill(*it, Signal::SIGCONT).err()) {
            eprintln!("cannot continue a process of PostgreSQL: {error}");
        }
    }
}

fn pay_plainly(api: &Api, word: &str) {
    let twice = |path: &str, body: &Value, texts: &Value| {
        let post = || api.post(path, &format!("{word} {path}"), body).is(201, texts);
        let id = post().field("id");
        post().is(201, &json!({"id": id, "replayed": true}));
        id
    };
    let own = json!({"reference_text": reference(word), "texts_missing": null});
    let long = with(payment(9), &json!({"reference": reference(word)}));
    let paid = twice("/v1/payments", &long, &own);
    let held = with(long, &json!({"seconds": 600}));
    let hold = twice("/v1/holds", &held, &own);
    let inherited = json!({"reference_text": null, "texts_missing": true});
    let part = json!({"amount": "1", "currency": "GBP"});
    twice(&format!("/v1/holds/{hold}/captures"), &part, &inherited);
    twice("/v1/refunds", &with(part, &json!({"payment": paid})), &inherited);
    twice(&format!("/v1/holds/{hold}/void"), &json!({}), &json!({"released": "8"}));
    twice("/v1/holds", &held, &with(own, &json!({"state": "voided", "captured": "1"})));
}

/// The index gets a wrong sum, so a reply shows where its own comes from.
fn a_repeated_hold_does_not_read_the_index(api: &Api, postgres: &Postgres) {
    let hold = || api.post("/v1/holds", "ended", &with(payment(50), &json!({"seconds": 600})));
    let path = format!("/v1/holds/{}", hold().field("id"));
    let part = json!({"amount": "37", "currency": "GBP"});
    api.post(&format!("{path}/captures"), "part", &part).is(201, &json!({}));
    api.post(&format!("{path}/void"), "rest", &json!({})).is(201, &json!({}));
    let [right, wrong] = [13_u128, 12].map(|it| format!("{:032x}", it.swap_bytes()));
    wait_until("a read has the wrong sum", LIMIT, || {
        postgres.query(&format!(
            "UPDATE index_payments SET entry = decode(replace(encode(entry, 'hex'), '{right}', '{wrong}'), 'hex') \
             WHERE number IN (SELECT number FROM index_holds WHERE is_open = 0)"
        ));
        api.get(&path).json["released"] == "12"
    });
    hold().is(201, &json!({"state": "voided", "captured": "37", "released": "13"}));
}

/// Its timeout ends before its wait for names, so it fails if it reads them first.
fn succeeds_without_names(cluster: &Cluster, command: &[&str]) -> Value {
    let arguments =
        [command, &["--key", command[0], "--timeout", "2s", "--output", "json"]].concat();
    let run = || Some(cluster.run_raw(&arguments)).filter(|it| it.status.success());
    serde_json::from_slice(&eventually(command[0], LIMIT, run).stdout).unwrap()
}

fn another_machine_has_the_text(api: &Api, cluster: &Cluster, postgres: &Postgres) {
    let receiver = Receiver::start();
    let webhook = json!({"url": receiver.url, "merchant": "platform"});
    wait_until("the database answers", LIMIT, || api.get("/v1/webhooks").status == 200);
    api.post("/v1/webhooks", "", &webhook).is(201, &json!({}));
    let fee = with(payment(1), &json!({"payee": "platform"}));
    api.pay("fee", &fee).is(201, &json!({}));
    // So this gateway has the webhook's lease.
    receiver.taken(1);

    let settings = format!("url = '{}'\nfolder = '{}/other'", postgres.url(), cluster.dir());
    std::fs::write(cluster.path().join("database.toml"), settings).unwrap();
    let other = Api::start(cluster, LOOPBACK);
    other.get("/v1/customers/ann").is(200, &json!({}));
    wait_until("both report", LIMIT, || postgres.query("SELECT count(*) FROM spools") == "2");
    postgres.kill();
    let long = with(fee, &json!({"reference": reference("far")}));
    let id = other.pay("far", &long).is(201, &json!({})).field("id");
    drop(other);
    postgres.start();

    let delivered = || receiver.taken(1).into_iter().find(|it| it["data"]["id"] == id);
    wait_until("the webhook goes on", LIMIT, || delivered().is_some());
    assert_eq!(delivered().unwrap()["data"]["texts_missing"], true);
    read(api, &id).is(200, &json!({"reference_text": null, "texts_missing": true}));
    let _back = Api::start(cluster, LOOPBACK);
    wait_until("the text comes", LIMIT, || read(api, &id).json["texts_missing"].is_null());
    read(api, &id).is(200, &json!({"reference_text": reference("far")}));
}

fn count(postgres: &Postgres, condition: &str) -> u32 {
    postgres
        .query(&format!("SELECT count(*) FROM payment_texts WHERE {condition}"))
        .trim()
        .parse()
        .unwrap()
}

fn a_gateway_dies_before_the_outcome(api: Api, cluster: &Cluster, postgres: &Postgres) -> Api {
    let routers = cluster.processes("router");
    routers.iter().for_each(|it| cluster.signal(it, Signal::SIGSTOP));
    let (body, mut stream) =
        (order("cut").to_string(), std::net::TcpStream::connect(api.address()).unwrap());
    let head = "POST /v1/payments HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nIdempotency-Key: cut";
    write!(
        stream,
        "{head}\r\nAuthorization: Bearer {}\r\nContent-Length: {}\r\n\r\n{body}",
        api.key,
        body.len()
    )
    .unwrap();
    wait_until("the texts are stored", LIMIT, || count(postgres, "description LIKE '<cut>%'") == 1);
    drop(api);
    routers.iter().for_each(|it| cluster.signal(it, Signal::SIGCONT));

    let api = Api::start(cluster, &[]);
    let again = api.pay("cut", &with(order("cut"), &attached("again")));
    let first = postgres
        .query("SELECT encode(id, 'hex') FROM payment_texts WHERE description LIKE '<cut>%'");
    let has_first_executed = again.field("id").replace('-', "") == first.trim();
    let expected: Value = attached(if has_first_executed { "cut" } else { "again" });
    read(&api, &again.is(201, &expected).field("id")).is(200, &expected);
    api
}

fn the_sweep_keeps_what_has_executed(
    api: &Api,
    cluster: &mut Cluster,
    postgres: &Postgres,
    paid: &str,
) {
    // As if gateways had died: after a payment, and before two, of which one can still execute.
    postgres.query("UPDATE payment_texts SET is_open = 1");
    let now = new_payment_id().get();
    for (id, text) in [(now - (3_600_000 << 80), "expired"), (now, "recent")] {
        postgres.query(&format!(
            "INSERT INTO payment_texts SELECT new, new, new, content, request, 1, account, reference, \
             other, 1, 0, '{text}' FROM payment_texts, decode('{id:032x}', 'hex') AS new LIMIT 1"
        ));
    }
    if !cluster.set_clock(wall_clock().get() / 1_000 + 900) {
        return;
    }
    let _ahead = Api::start(cluster, &[]);
    wait_until("the sweep has run", LIMIT, || {
        count(postgres, "description = 'expired' OR description LIKE '<before>%' AND is_open = 1")
            == 0
    });
    assert_eq!(count(postgres, "description = 'recent'"), 1);
    read(api, paid).is(200, &shown("before"));
}
