//! No text is lost when gateways and PostgreSQL are killed.

use std::io::Write as _;
use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::{Value, json};
use tributary_client::{new_payment_id, wall_clock};
use tributary_testnet::Postgres;

use super::{Api, attached, event_of, is_on_disk, order, payment, read, reference, shown, with};
use crate::cluster::{Cluster, SMALL, wait_until};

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
