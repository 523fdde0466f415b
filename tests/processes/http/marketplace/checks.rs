//! Compares the shop's books with everything that the gateways tell.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::shop::{Books, Entry};
use super::{CUSTOMERS, MERCHANTS, WAIT};
use crate::cluster::wait_until;
use crate::http::Api;
use crate::http::webhooks::Receiver;

pub fn all_agree(gateways: &[Api], receiver: &Receiver, books: &Books) {
    for api in gateways {
        let mut indexed = Vec::new();
        wait_until("the index and the references", WAIT, || {
            indexed = list(api, "payments?status=all").unwrap_or_default();
            let is_final =
                |it: &Value| it["status"] != "pending" && it["reference_text"].is_string();
            indexed.len() >= books.len() && indexed.iter().all(is_final)
        });
        check_payments(&indexed, books);
        let events = api.events("limit=1000").0;
        check_payments(&final_payments(&events), books);
        check_webhook(receiver, &events, books);
        MERCHANTS.iter().for_each(|name| check_account(api, "merchants", name, books));
        CUSTOMERS.iter().for_each(|name| check_account(api, "customers", name, books));

        let holds = list(api, "holds?state=captured").unwrap();
        check_rows(&holds, books, |it| it.status == "held");
        let order = "order-2026-12-10011";
        for filter in ["reference=", "metadata=order:"] {
            let found = list(api, &format!("payments?status=all&{filter}{order}")).unwrap();
            check_rows(&found, books, |it| it.texts["reference"] == order);
        }
    }
}

/// `None` while the index does not answer.
fn list(api: &Api, query: &str) -> Option<Vec<Value>> {
    let (mut all, mut next) = (Vec::new(), Some(format!("/v1/{query}")));
    while let Some(path) = next {
        let page = Some(api.get(&path)).filter(|it| it.status != 503)?.is(200, &json!({})).json;
        assert!(page["index"]["until"].is_string(), "{page}");
        all.extend_from_slice(page["data"].as_array().unwrap());
        next = page["next"].as_str().map(str::to_owned);
    }
    Some(all)
}

fn id(row: &Value) -> &str {
    row["id"].as_str().unwrap()
}

fn final_payments(events: &[Value]) -> Vec<Value> {
    events.iter().map(|it| it["data"].clone()).filter(|it| it["status"] != "pending").collect()
}

/// The rows are the chosen entries, each once and with its texts.
#[track_caller]
fn check_rows(rows: &[Value], books: &Books, is_chosen: impl Fn(&Entry) -> bool) {
    let mut ids: Vec<_> = rows.iter().map(id).collect();
    ids.sort_unstable();
    let chosen: Vec<_> =
        books.iter().filter(|it| is_chosen(it.1)).map(|it| it.0.as_str()).collect();
    assert!(!chosen.is_empty());
    assert_eq!(ids, chosen);
    for row in rows {
        let sent = ["reference", "description", "metadata"].map(|it| &books[id(row)].texts[it]);
        assert_eq!(["reference_text", "description", "metadata"].map(|it| &row[it]), sent, "{row}");
    }
}

#[track_caller]
fn check_payments(payments: &[Value], books: &Books) {
    check_rows(payments, books, |_| true);
    for payment in payments {
        let entry = &books[id(payment)];
        assert_eq!(payment["status"], entry.status, "{payment}");
        assert_eq!(payment["amount"], entry.amount.to_string(), "{payment}");
    }
}

fn check_account(api: &Api, kind: &str, name: &str, books: &Books) {
    let change = |it: &Entry| match it.status {
        "committed" if it.payee == name => it.amount,
        "committed" if it.payer == name => -it.amount,
        _ => 0,
    };
    let balance = books.values().map(change).sum::<i64>().to_string();
    let path = format!("/v1/{kind}/{name}");
    wait_until(&format!("{name} has {balance}"), WAIT, || {
        api.get(&path).json["balance"] == balance
    });
    let statement = api.get(&format!("{path}/statement")).is(200, &json!({})).json;
    assert_eq!(statement["summary"]["closing_balance"], balance);
    let movements = statement["movements"].as_array().unwrap();
    check_rows(movements, books, |it| change(it) != 0);
    for movement in movements {
        assert_eq!(movement["amount"], change(&books[id(movement)]).to_string(), "{movement}");
    }
}

/// A kill can repeat a batch. Each event's first delivery is in the order of its chain.
fn check_webhook(receiver: &Receiver, events: &[Value], books: &Books) {
    let mut firsts = Vec::new();
    wait_until("all deliveries", WAIT, || {
        let (batches, mut seen) = (receiver.taken(0), BTreeSet::new());
        let all = batches.iter().flat_map(|it| it["events"].as_array().unwrap());
        firsts = all.filter(|it| seen.insert(id(it).to_owned())).cloned().collect();
        firsts.len() >= events.len()
    });
    let by_chain = |events: &[Value]| {
        let mut chains = BTreeMap::<_, Vec<_>>::new();
        for event in events {
            chains.entry(event["chain"].as_u64()).or_default().push(id(event).to_owned());
        }
        chains
    };
    assert_eq!(by_chain(&firsts), by_chain(events));
    check_payments(&final_payments(&firsts), books);
}
