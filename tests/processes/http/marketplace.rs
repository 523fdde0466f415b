//! The marketplace of the tutorial, while gateways, database and leaders are killed.
//!
//! The [`shop`] repeats each request until it has an answer, and keeps its own books. At the end,
//! [`checks`] compares those with the ledger, the index, the statements and a webhook.
//! [`rides`] then does the same for transactions, reversals and credit.

mod checks;
mod ride_books;
mod rides;
mod shop;

use std::time::Duration;

use serde_json::json;
use tributary_testnet::Postgres;

use self::shop::Shop;
use super::Api;
use super::webhooks::{LOOPBACK, Receiver};
use crate::cluster::Cluster;

const WAIT: Duration = Duration::from_secs(180);
const SHAPE: &[&str] = &["--chains", "2", "--replicas", "3", "--relays", "1"];
const CUSTOMERS: [&str; 3] = ["ann", "bob", "3f2c8a1e-7b64-4d09-9c55-0e1d2a6b7c88"];
const MERCHANTS: [&str; 2] = ["florist", "platform"];

#[test]
fn all_records_agree_after_kills_on_sqlite() {
    let cluster = Cluster::up(SHAPE);
    let (gateways, receiver) = trade(&cluster, None);
    rides::run(&cluster, gateways, &receiver);
}

#[test]
fn all_records_agree_after_kills_on_postgres() {
    let cluster = Cluster::up(SHAPE);
    let Some(postgres) = cluster.use_postgres() else { return };
    trade(&cluster, Some(&postgres));
}

fn trade(cluster: &Cluster, postgres: Option<&Postgres>) -> (Vec<Api>, Receiver) {
    let (mut gateways, receiver) = (vec![Api::start(cluster, LOOPBACK)], Receiver::start());
    let shop = Shop::new(&gateways[0]);
    shop.open(&json!({"url": receiver.url, "batch_size": 5}));
    // So the gateway that is killed first has the webhook's lease.
    receiver.taken(1);
    gateways.extend(postgres.map(|_| Api::start(cluster, LOOPBACK)));
    shop.connect(&gateways);
    let mut replace_oldest = || {
        drop(gateways.remove(0));
        gateways.push(Api::start(cluster, LOOPBACK));
        shop.connect(&gateways);
    };

    // SQLite runs within the gateway, and is killed with it.
    shop.sell_during(0, &mut replace_oldest);
    shop.sell_during(1, || {
        postgres.inspect(|it| it.kill());
        // Only the gateways have these references.
        (0..4).for_each(|it| shop.pay_plainly("ann", &format!("order-2026-12-outage-{it}")));
        postgres.inspect(|it| it.start());
        replace_oldest();
    });
    for chain in 1..=3 {
        shop.sell_during(1 + chain, || cluster.kill_leader(chain));
    }
    cluster.wait_ready();
    cluster.run(&["merchants", "--settled"]);
    shop.withdraw();
    checks::all_agree(&gateways, &receiver, &shop.into_books());
    cluster.says("books", 0, &["balance"]);
    (gateways, receiver)
}
