//! A ride platform's requests, and the books that it computes from them alone.
//!
//! The books have each account's net worth: its balance, minus its debt, plus what it is owed. That
//! does not depend on when the ledger lends or collects.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use tributary_client::{TimeMs, wall_clock};
use tributary_reports::times::iso;

use super::WAIT;
use super::shop::{Shop, money};
use crate::cluster::wait_until;
use crate::http::webhooks::Receiver;
use crate::http::{Api, with};

pub const LENDER: &str = "loans";
pub const ISSUER: &str = "issuer";

pub struct Platform<'a> {
    pub shop: Shop,
    api: &'a Api,
    accounts: BTreeMap<String, Account>,
    /// The path, body and id of each committed request. Its index is its idempotency key.
    sent: Vec<(String, Value, Value)>,
    /// By the id of the leg.
    labels: BTreeMap<String, Value>,
    /// Reads that must come to have these fields, by their path.
    expected: Vec<(String, Value)>,
    /// Past balances, by their path.
    past: Vec<(String, Value)>,
}

#[derive(Default)]
struct Account {
    id: Value,
    net: i64,
    gross: i64,
    fee: i64,
    written_off: i64,
}

pub struct Order {
    pub reply: Value,
    /// As they were requested.
    pub legs: Vec<Value>,
}

impl Order {
    pub fn reversals(&self) -> String {
        format!("transactions/{}/reversals", id(&self.reply))
    }
}

pub fn id(reply: &Value) -> &str {
    reply["id"].as_str().unwrap()
}

fn kind(name: &str) -> &'static str {
    if name.starts_with("rider") { "customer" } else { "merchant" }
}

pub fn party(name: &str) -> Value {
    json!({(kind(name)): name})
}

fn path_of(name: &str) -> String {
    format!("/v1/{}s/{name}", kind(name))
}

pub fn leg(label: &str, payer: &str, payee: &str, amount: i64) -> Value {
    json!({"label": label, "payer": party(payer), "payee": party(payee), "amount": amount.to_string()})
}

pub fn transaction(account: &str, legs: &[Value]) -> Value {
    json!({"account": party(account), "currency": "GBP", "legs": legs})
}

/// An absent amount is zero.
fn pence(amount: &Value) -> i64 {
    amount.as_str().map_or(0, |it| it.parse().unwrap())
}

impl<'a> Platform<'a> {
    pub fn new(gateways: &'a [Api]) -> Self {
        let (api, (accounts, sent, labels, expected, past)) = (&gateways[0], Default::default());
        let shop = Shop::new(api);
        shop.connect(gateways);
        Self { shop, api, accounts, sent, labels, expected, past }
    }

    pub fn open(&mut self, name: &str, more: &Value) {
        let request = with(json!({"name": name, "currency": "GBP"}), more);
        let id = self.shop.post(&format!("{}s", kind(name)), name, &request, 201)["id"].take();
        self.accounts.insert(name.to_owned(), Account { id, ..Account::default() });
    }

    pub fn set_limit(&self, name: &str, limit: &str) {
        let line =
            json!({"account": party(name), "lender": LENDER, "limit": limit, "currency": "GBP"});
        assert_eq!(self.shop.post("credit-lines", name, &line, 200)["limit"], limit);
    }

    /// Sends the request twice.
    pub fn write_off(&mut self, name: &str, amount: i64) {
        let total = &mut self.accounts.get_mut(name).unwrap().written_off;
        let request = json!({"account": party(name), "written_off_before": total.to_string()});
        *total += amount;
        for _ in 0..2 {
            let request = with(money(amount), &request);
            let line = self.shop.post("credit-lines/write-offs", name, &request, 200);
            assert_eq!(pence(&line["written_off"]), *total);
        }
        self.book(LENDER, name, amount);
    }

    /// The idempotency key of the next request that commits.
    pub fn next_key(&self) -> String {
        self.sent.len().to_string()
    }

    /// The caller books it.
    pub fn commit(&mut self, path: &str, body: Value) -> Value {
        let reply = self.shop.post(path, &self.next_key(), &body, 201);
        self.sent.push((path.to_owned(), body, reply["id"].clone()));
        reply
    }

    pub fn pay(&mut self, kind: &str, payer: &str, payee: &str, amount: i64) -> Order {
        let mut request =
            with(money(amount), &json!({"kind": kind, "payee": self.accounts[payee].id}));
        if payer != ISSUER {
            request["payer"] = self.accounts[payer].id.clone();
        }
        self.book(payer, payee, amount);
        Order {
            reply: self.commit("payments", request),
            legs: vec![leg("payment", payer, payee, amount)],
        }
    }

    /// Returns the id of a hold that must be captured in full by the end.
    pub fn hold(&mut self, payer: &str, payee: &str, amount: i64, more: &Value) -> String {
        let request = with(json!({"payer": payer, "payee": payee, "seconds": 3_600}), more);
        let hold = id(&self.commit("holds", with(money(amount), &request))).to_owned();
        let end = json!({"state": "captured", "captured": amount.to_string(), "remaining": "0"});
        self.expected.push((format!("/v1/holds/{hold}"), end));
        hold
    }

    pub fn transact(&mut self, account: &str, legs: &[Value]) -> Order {
        let reply = self.commit("transactions", transaction(account, legs));
        self.book_legs(&reply, legs, 1);
        Order { reply, legs: legs.to_vec() }
    }

    /// The request chooses at most one label.
    pub fn reverse(&mut self, order: &Order, request: &Value) {
        let label = &request["legs"][0]["label"];
        let legs = order.legs.iter().rev().filter(|it| label.is_null() || it["label"] == *label);
        let reply = self.commit(&order.reversals(), request.clone());
        self.book_legs(&reply, &Vec::from_iter(legs.cloned()), -1);
    }

    pub fn book(&mut self, payer: &str, payee: &str, amount: i64) {
        for (name, change) in [(payer, -amount), (payee, amount)] {
            if name != ISSUER {
                self.accounts.get_mut(name).unwrap().net += change;
            }
        }
    }

    /// `sign` is -1 if the reply reverses these legs. Only the ids are taken from it.
    pub fn book_legs(&mut self, reply: &Value, legs: &[Value], sign: i64) {
        let booked = reply["legs"].as_array().unwrap();
        assert_eq!(booked.len(), legs.len(), "{reply}");
        for (leg, booked) in legs.iter().zip(booked) {
            assert!(self.labels.insert(id(booked).to_owned(), leg["label"].clone()).is_none());
            let [payer, payee] = ["payer", "payee"]
                .map(|it| leg[it].as_object().unwrap().values().find_map(Value::as_str).unwrap());
            let amount = sign * pence(&leg["amount"]);
            self.book(payer, payee, amount);
            self.accounts.get_mut(payee).unwrap().gross += amount;
            match self.accounts.get_mut(payer) {
                Some(payer) if leg["label"] == "fee" => payer.fee += amount,
                Some(payer) => payer.gross -= amount,
                None => {}
            }
        }
    }

    /// The balance and debt once the ledger has settled and collected all that it can.
    fn at_rest(&self, name: &str) -> Value {
        let (account, debt) = (&self.accounts[name], |it: &Account| (-it.net).max(0));
        let lent: i64 = if name == LENDER { self.accounts.values().map(debt).sum() } else { 0 };
        json!({"balance": (account.net.max(0) - lent).to_string(), "debt": debt(account).to_string()})
    }

    fn wait_for(&self, path: &str, fields: &Value) {
        wait_until(&format!("{path} has {fields}"), WAIT, || {
            let found = self.api.get(path).json;
            fields.as_object().unwrap().iter().all(|(name, value)| found[name] == *value)
        });
    }

    /// Notes what these accounts and the lender have now, to ask for it at the end.
    pub fn note_balances(&mut self, [one, other]: [&str; 2]) {
        let now = [one, other, LENDER].map(|it| (path_of(it), self.at_rest(it)));
        now.iter().for_each(|(path, fields)| self.wait_for(path, fields));
        let at = TimeMs::new(wall_clock().get() + 1);
        wait_until("the moment has passed", WAIT, || wall_clock() > at);
        self.past
            .extend(now.map(|(path, fields)| (format!("{path}/balance?at={}", iso(at)), fields)));
    }

    pub fn every_request_replays(&self) {
        for (key, (path, body, id)) in self.sent.iter().enumerate() {
            let again = self.shop.post(path, &key.to_string(), body, 201);
            assert!(again["replayed"] == true && again["id"] == *id, "{path} {body}: {again}");
        }
    }

    pub fn all_agree(&self, receiver: &Receiver) {
        self.accounts.keys().for_each(|name| self.wait_for(&path_of(name), &self.at_rest(name)));
        for (name, account) in &self.accounts {
            let file =
                self.api.get(&format!("{}/statement", path_of(name))).is(200, &json!({})).json;
            assert_eq!(file["summary"]["closing_balance"], self.at_rest(name)["balance"], "{name}");
            let rows = file["movements"].as_array().unwrap();
            let sums =
                ["gross", "fee"].map(|it| rows.iter().map(|row| pence(&row[it])).sum::<i64>());
            assert_eq!(sums, [account.gross, account.fee], "{name}");
        }
        self.expected.iter().for_each(|(path, fields)| self.wait_for(path, fields));
        for (path, fields) in &self.past {
            self.api.get(path).is(200, fields);
        }
        let mut delivered = BTreeMap::new();
        wait_until("the webhook has all legs", WAIT, || {
            let batches = receiver.taken(0);
            let events = batches.iter().flat_map(|it| it["events"].as_array().unwrap());
            let legs = events.map(|it| &it["data"]).filter(|it| it["label"].is_string());
            delivered = legs.map(|it| (id(it).to_owned(), it["label"].clone())).collect();
            delivered.len() >= self.labels.len()
        });
        assert_eq!(delivered, self.labels);
    }
}
