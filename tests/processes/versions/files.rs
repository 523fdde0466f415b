//! The files that 411897f keeps beside the chains stay readable. This test needs no `../shared`.
//!
//! `tests/fixtures/gateway-1.tar.gz` was written by the released program. Its cluster has rules 7,
//! three API keys, an active and a disabled webhook, the names of customers, a display name, the
//! journal of an import of `rows.csv`, and the idempotency key `order 1`, which is kept for a day.
//! `said.json` has the secrets, and what the program said of all this.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use ring::hmac;
use serde_json::{Value, json};

use super::gateway::{Gateway, SERVE};
use super::release::unpack;
use super::stored::read_json;
use crate::cluster::{Cluster, eventually, scratch, shown};
use crate::data::tests_folder;
use crate::kept::check_json;

/// 2026-12-27T04:30:00Z, six minutes after the fixture was written.
const SOON_AFTER: u64 = 1_798_345_800;
const DELIVERED_WITHIN: Duration = Duration::from_secs(60);

#[test]
fn api_keys_webhooks_names_and_the_journal_of_the_second_release_go_on() {
    let files = scratch();
    let folder = files.path().to_owned();
    unpack(&tests_folder().join("fixtures/gateway-1.tar.gz"), &folder);
    let mut cluster = Cluster::in_directory(files);
    if !cluster.set_clock(SOON_AFTER) {
        return;
    }
    let receiver = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let said = redirect_webhooks(&cluster, &read_json(&folder.join("said.json")), &receiver);
    cluster.start(&[]);

    check_json(&said["key_list"], &cluster.json(&["api", "keys"]), &[], "API keys");
    check_json(&said["names"], &cluster.json(&["names"]), &[], "display names");
    cluster.says("statement kiosk", 0, &["bob"]);
    let report = cluster.json(&["import", shown(&folder.join("rows.csv"))]);
    assert_eq!((&report["submitted"], &report["outcomes"]["committed"]), (&json!(0), &json!(2)));

    let gateway = Gateway::start(cluster.command(SERVE));
    let [all, read, merchant] =
        ["all", "read", "merchant"].map(|name| said["keys"][name].as_str().expect("a key"));
    for (path, then) in said["replies"].as_object().expect("an object") {
        check_json(then, &gateway.get(all, path).1, &[], path);
    }
    let of = |amount| json!({"payer": "ann", "payee": "shop", "amount": amount, "currency": "GBP"});
    assert_eq!(gateway.get(read, "/v1/customers/ann").0, 200);
    assert_eq!(gateway.pay(read, "order 2", &of("200")).0, 403);
    assert_eq!(gateway.get(merchant, "/v1/merchants/shop").0, 200);
    assert_ne!(gateway.get(merchant, "/v1/merchants/kiosk").0, 200);
    assert_eq!(gateway.pay(all, "order 1", &of("100")).1["replayed"], true);

    let (_, paid) = gateway.pay(all, "order 2", &of("200"));
    let event = next_delivery(&receiver, said["secret"].as_str().expect("a secret"));
    assert_eq!(event["data"]["id"], paid["id"], "no earlier event is delivered again");
}

/// The port of their receiver was free then. Returns what was said, with the new address.
fn redirect_webhooks(cluster: &Cluster, said: &Value, receiver: &TcpListener) -> Value {
    let old = said["receiver"].as_str().expect("an address");
    let new = format!("http://{}", receiver.local_addr().expect("an address"));
    for webhook in fs::read_dir(cluster.path().join("webhooks")).expect("webhooks") {
        let file = webhook.expect("a folder").path().join("webhook.json");
        let content = fs::read_to_string(&file).expect("read");
        fs::write(file, content.replace(old, &new)).expect("written");
    }
    serde_json::from_str(&said.to_string().replace(old, &new)).expect("JSON")
}

/// The next event that arrives. It must be of the active webhook, and signed with its secret.
fn next_delivery(receiver: &TcpListener, secret: &str) -> Value {
    receiver.set_nonblocking(true).expect("set");
    let (mut stream, _) = eventually("a delivery", DELIVERED_WITHIN, || receiver.accept().ok());
    let mut reader = BufReader::new(&stream);
    let lines = (&mut reader).lines().map(|line| line.expect("a header"));
    let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
    assert_eq!(head[0], "POST /hook HTTP/1.1");
    let headers: BTreeMap<_, _> = head.iter().filter_map(|line| line.split_once(": ")).collect();
    let mut body = vec![0; headers["content-length"].parse().expect("a length")];
    reader.read_exact(&mut body).expect("a body");
    stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").expect("written");

    let key = BASE64_STANDARD.decode(secret.trim_start_matches("whsec_")).expect("a secret");
    let signed = format!("{}.{}.", headers["webhook-id"], headers["webhook-timestamp"]);
    let signed = [signed.as_bytes(), &body].concat();
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), &signed);
    assert_eq!(headers["webhook-signature"], format!("v1,{}", BASE64_STANDARD.encode(tag)));
    serde_json::from_slice(&body).expect("JSON")
}
