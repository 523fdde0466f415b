//! The marketplace's program. Its books have what it sent, under the ids that it got.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::{Value, json};

use super::{CUSTOMERS, MERCHANTS, WAIT};
use crate::cluster::{eventually, wait_until};
use crate::http::{Api, with};

pub type Books = BTreeMap<String, Entry>;

pub struct Entry {
    pub status: &'static str,
    pub payer: &'static str,
    pub payee: &'static str,
    pub amount: i64,
    /// `reference`, `description` and `metadata`.
    pub texts: Value,
}

pub struct Shop {
    agent: ureq::Agent,
    key: String,
    urls: Mutex<Vec<String>>,
    requests: AtomicUsize,
    books: Mutex<Books>,
}

fn texts(order: &str, step: &str) -> Value {
    let description = format!("Roses, \"{step}\" für {order}");
    json!({"reference": order, "description": description, "metadata": {"order": order}})
}

pub fn money(amount: i64) -> Value {
    json!({"amount": amount.to_string(), "currency": "GBP"})
}

fn order(payer: &str, amount: i64, texts: &Value) -> Value {
    with(with(money(amount), texts), &json!({"payer": payer, "payee": "florist"}))
}

/// A capture and a refund have the reference of their hold or payment.
fn following(amount: i64, texts: &Value, more: &Value) -> Value {
    let mut request = with(with(money(amount), texts), more);
    request.as_object_mut().unwrap().remove("reference");
    request
}

impl Shop {
    pub fn new(api: &Api) -> Self {
        let (urls, (requests, books)) = (Mutex::new(vec![api.url.clone()]), Default::default());
        Self { agent: api.agent.clone(), key: api.key.clone(), urls, requests, books }
    }

    pub fn connect(&self, gateways: &[Api]) {
        *self.urls.lock().unwrap() = gateways.iter().map(|it| it.url.clone()).collect();
    }

    pub fn open(&self, webhook: &Value) {
        self.post("webhooks", "all", webhook, 201);
        for name in MERCHANTS {
            self.post("merchants", name, &json!({"name": name, "currency": "GBP"}), 201);
        }
        for name in CUSTOMERS {
            self.post("customers", name, &json!({"name": name, "currency": "GBP"}), 201);
            let texts = texts(&format!("top-up-2026-12-of-{name}"), "top-up");
            let top_up =
                with(with(money(10_000), &texts), &json!({"kind": "issue", "payee": name}));
            let paid = self.post("payments", name, &top_up, 201);
            self.book(&paid["id"], "committed", ["issuer", name], 10_000, &texts);
        }
    }

    /// All customers buy at once. The fault comes when their first requests are answered.
    pub fn sell_during(&self, round: u64, fault: impl FnOnce()) {
        let booked = || self.books.lock().unwrap().len();
        let before = booked();
        std::thread::scope(|scope| {
            for (number, customer) in CUSTOMERS.into_iter().enumerate() {
                scope.spawn(move || {
                    self.sell(customer, &format!("order-2026-12-100{round}{number}"))
                });
            }
            wait_until("a sale", WAIT, || booked() > before);
            fault();
        });
    }

    pub fn pay_plainly(&self, payer: &'static str, reference: &str) {
        let texts = json!({"reference": reference});
        let paid = self.post("payments", reference, &order(payer, 7, &texts), 201);
        self.book(&paid["id"], "committed", [payer, "florist"], 7, &texts);
    }

    pub fn withdraw(&self) {
        let texts = texts("withdrawal-2026-week-1", "withdrawal");
        let request = with(with(money(300), &texts), &json!({"merchant": "florist"}));
        let withdrawal = self.post("withdrawals", "week 1", &request, 201);
        self.book(&withdrawal["payment"], "committed", ["florist", "issuer"], 300, &texts);
    }

    pub fn into_books(self) -> Books {
        self.books.into_inner().unwrap()
    }

    fn sell(&self, payer: &'static str, reference: &str) {
        let (fee, sent) = (json!({"payee": "platform", "amount": "10"}), texts(reference, "split"));
        let legs = json!([{"payee": "florist", "amount": "90"}, fee]);
        let request = with(json!({"payer": payer, "legs": legs, "currency": "GBP"}), &sent);
        let split = self.post("splits", reference, &request, 201);
        self.book(&split["legs"][0]["id"], "committed", [payer, "florist"], 90, &sent);
        self.book(&split["legs"][1]["id"], "committed", [payer, "platform"], 10, &sent);

        self.pay_plainly(payer, &format!("{reference}-card"));
        let sent = texts(reference, "too dear");
        let refused = self.post("payments", reference, &order(payer, 99_999, &sent), 402);
        self.book(&refused["id"], "refused", [payer, "florist"], 99_999, &sent);

        let sent = texts(reference, "hold");
        let request = with(order(payer, 60, &sent), &json!({"seconds": 3_600}));
        let hold = self.post("holds", reference, &request, 201);
        self.book(&hold["id"], "held", [payer, "florist"], 60, &sent);
        let sent = texts(reference, "capture");
        let path = format!("holds/{}/captures", hold["id"].as_str().unwrap());
        let capture =
            self.post(&path, reference, &following(50, &sent, &json!({"legs": [fee]})), 201);
        self.book(&capture["id"], "committed", [payer, "florist"], 50, &sent);
        self.book(&capture["other_legs"][0]["id"], "committed", [payer, "platform"], 10, &sent);

        let sent = texts(reference, "refund");
        let request = following(12, &sent, &json!({"payment": split["id"]}));
        let refund = self.post("refunds", reference, &request, 201);
        self.book(&refund["id"], "committed", ["florist", payer], 12, &sent);
    }

    fn book(
        &self,
        id: &Value,
        status: &'static str,
        [payer, payee]: [&'static str; 2],
        amount: i64,
        texts: &Value,
    ) {
        let (id, texts) = (id.as_str().unwrap().to_owned(), texts.clone());
        let entry = Entry { status, payer, payee, amount, texts };
        assert!(self.books.lock().unwrap().insert(id, entry).is_none());
    }

    pub fn post(&self, path: &str, key: &str, body: &Value, expected: u16) -> Value {
        let (status, reply) = self.answer(path, key, body);
        assert_eq!(status, expected, "{path} {key} {body}: {reply}");
        reply
    }

    /// Repeats the request, at each gateway in turn, until its outcome is known.
    pub fn answer(&self, path: &str, key: &str, body: &Value) -> (u16, Value) {
        let (status, text) = eventually(&format!("an answer to {path} {key}"), WAIT, || {
            self.try_post(path, key, body)
                .ok()
                .filter(|it| !matches!(it.0, 202 | 409 | 429 | 503 | 504))
        });
        (status, serde_json::from_str(&text).expect(&text))
    }

    fn try_post(&self, path: &str, key: &str, body: &Value) -> Result<(u16, String), ureq::Error> {
        let urls = self.urls.lock().unwrap().clone();
        let url = &urls[self.requests.fetch_add(1, Ordering::Relaxed) % urls.len()];
        let request = self.agent.post(format!("{url}/v1/{path}")).content_type("application/json");
        let request = request.header("authorization", format!("Bearer {}", self.key));
        // A dry run needs the key of its request.
        let path = path.trim_start_matches("dry-runs/");
        let request = request.header("idempotency-key", format!("{path} {key}"));
        let mut reply = request.send(body.to_string())?;
        Ok((reply.status().as_u16(), reply.body_mut().read_to_string()?))
    }
}
