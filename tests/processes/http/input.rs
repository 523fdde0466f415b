//! Wrong requests: each gets a problem that names the place, and moves nothing.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;

use serde_json::json;

use super::{market, payment, with};

#[test]
fn a_wrong_request_is_told_its_field_and_line_and_pays_nothing() {
    let (api, _cluster) = market();
    for (field, value, code, said) in [
        ("amount", json!(250), "invalid_request", "expected a string"),
        ("amount", json!("2.50"), "invalid_request", "2.50"),
        ("amount", json!("-1"), "invalid_request", "-1"),
        ("amount", json!("9".repeat(100_000)), "invalid_request", "line 1"),
        ("amonut", json!("1"), "invalid_request", "unknown field"),
        ("id", json!("3f2504e0-4f89-41d3-9a0c-0305e82c3301"), "invalid_request", "7"),
        ("reference", json!("é".repeat(256)), "invalid_request", "255 characters"),
        ("payer", json!(null), "invalid_request", "missing"),
        ("payer", json!("a b"), "unknown_account", "by the text whose hash is n-"),
        ("payer", json!("a\u{7}"), "invalid_request", "control character"),
        ("payer", json!("bob"), "unknown_account", "no customer is named bob"),
        ("payee", json!("ann"), "unknown_account", "no merchant is named ann"),
        ("payer", json!({}), "invalid_request", "invalid type: object, expected a string"),
        ("payer_type", json!("merchant"), "invalid_request", "does not fit `kind`"),
        ("payee_type", json!("shop"), "invalid_request", "unknown value `shop`, expected one of"),
        ("kind", json!(5), "invalid_request", "expected a string"),
        ("currency", json!("XTS"), "unknown_currency", "XTS"),
    ] {
        let reply = api.pay("k", &with(payment(1), &json!({field: value}))).has_problem(400, code);
        assert!(reply.blames(field, said).text.len() < 2_000);
    }
    for (seconds, code, said) in [
        (json!("60"), "invalid_request", "expected a whole number"),
        (json!(-1), "invalid_request", "expected a whole number"),
        (json!(2_678_401), "period_too_long", "2678400 seconds"),
        (json!(u64::MAX), "period_too_long", "2678400 seconds"),
    ] {
        for path in ["/v1/holds", "/v1/dry-runs/holds"] {
            let hold = with(payment(1), &json!({"seconds": seconds}));
            api.post(path, "k", &hold).has_problem(400, code).blames("seconds", said);
        }
    }
    let no_amount = json!([{"payer": "ann", "payee": "shop", "currency": "GBP"}]);
    api.pay("", &no_amount).blames("[0].amount", "missing");
    api.get("/v1/events?chain=x").blames("chain", "expected a whole number");
    let raw =
        |headers: &[(&str, &str)], body: &str| api.send("POST", "/v1/payments", headers, body);
    let cut = raw(&[], "{\n\"payer\": \"ann\",\n\"amount\": \"1\" \"")
        .has_problem(400, "invalid_request");
    assert!(cut.field("detail").contains("line 3"), "{}", cut.text);
    let good = payment(1).to_string();
    let twice = good.replace('}', r#","amount":"2"}"#);
    for body in ["", "null", &"[".repeat(100_000), &twice, &format!("{good}{good}")] {
        raw(&[("idempotency-key", "k")], body).has_problem(400, "invalid_request");
    }
    raw(&[("idempotency-key", &"k".repeat(256))], &good)
        .is(400, &json!({"field": "Idempotency-Key"}));
    raw(&[("content-type", "text/plain")], &good).has_problem(415, "not_json");
    api.post("/v1/payments?dry_run=true", "k", &payment(1)).is(400, &json!({"field": "dry_run"}));
    api.get("/v1/payments?merchant=shop&cursor=x").is(400, &json!({"field": "cursor"}));
    api.get("/v1/payments?merchant=shop&limit=0").is(400, &json!({"field": "limit"}));
    api.get("/v1/customers/bob").has_problem(404, "not_found");
    api.get("/v2").has_problem(404, "not_found");
    let wrong = api.send("DELETE", "/v1/holds", &[], "").has_problem(405, "method_not_allowed");
    assert_eq!(wrong.headers["allow"], "POST,GET,HEAD");
    api.ann_has(10_000);
    api.pay(&"k".repeat(255), &payment(1)).is(201, &json!({}));
}

#[test]
fn bodies_that_never_come_take_bounded_room_and_free_it() {
    let (api, cluster) = market();
    let announce = |bytes: usize| {
        let mut stream = TcpStream::connect(api.address()).unwrap();
        let head = format!(
            "POST /v1/payments HTTP/1.1\r\nAuthorization: Bearer {}\r\nExpect: 100-continue\r\n\
             Content-Type: application/json\r\nContent-Length: {bytes}\r\n\r\n",
            api.key
        );
        stream.write_all(head.as_bytes()).unwrap();
        let line = BufReader::new(&stream).lines().next().unwrap().unwrap();
        (line.split(' ').nth(1).unwrap().to_owned(), stream)
    };
    assert_eq!(announce((8 << 20) + 1).0, "413");
    let slow: Vec<_> = (0..16).map(|_| announce(8 << 20)).collect();
    assert!(slow.iter().all(|(status, _)| status == "100"));
    let full = api.get("/v1/assets").has_problem(429, "overloaded");
    assert_eq!(full.headers["retry-after"], "1");
    let other = format!("Bearer {}", super::new_key(&cluster, "--scopes", "read"));
    api.send("GET", "/v1/assets", &[("authorization", &other)], "").is(200, &json!({}));
    drop(slow);
    let limit = std::time::Duration::from_secs(20);
    crate::cluster::wait_until("room", limit, || api.get("/v1/assets").status == 200);
}
