//! A gateway that reads from the observer.

use std::fs;
use std::time::Duration;

use serde_json::json;

use super::{Api, payment};
use crate::cluster::{Cluster, SMALL, wait_until};
use crate::observer::observer_client_file;

#[test]
fn it_shows_balances_and_payments_and_pays_nothing() {
    let cluster = Cluster::up(&[SMALL, &["--warehouse"]].concat());
    cluster.open_market();
    let id = cluster.id_of("pay ann shop 2.50");
    let (own, usual) = (cluster.path().join("client.toml"), cluster.path().join("usual.toml"));
    fs::copy(&own, &usual).unwrap();
    fs::rename(observer_client_file(&cluster), &own).unwrap();
    let api = Api::start(&cluster, &[]);
    fs::rename(usual, own).unwrap();
    wait_until("the observer has the payment", Duration::from_secs(90), || {
        api.get("/v1/customers/ann").json["balance"] == "9750"
    });
    api.get(&format!("/v1/payments/{id}")).is(200, &json!({"amount": "250"}));
    let refused = api.pay("order-1", &payment(100));
    assert!(refused.status >= 400 && refused.text.contains("only answers reads"), "{refused:?}");
    assert_eq!(cluster.json(&["account", "ann"])["balance"], "9750");
}
