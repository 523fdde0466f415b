//! Customers of alpha pay pounds, and shops and customers get euros through a dealer at bravo.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::runtime::Runtime;
use tributary_client::compliance::DealerKey;
use tributary_client::market::{Dealer, Rate, ReferenceRates};
use tributary_client::{AccountId, SigningKey};

use super::bank::{Bank, TWO_BANKS};
use super::{Reply, with};
use crate::cluster::{Cluster, eventually, wait_until};

const WAIT: Duration = Duration::from_secs(120);
const QUOTE_TIME: Duration = Duration::from_secs(1_800);
const ALL_SCOPES: &str = "--scopes pay,refund,read,admin";
/// It is too long for a block, so the shop gets it from the database.
const REFERENCE: &str = "order-2026-12-100000";

fn open(bank: &Bank, kind: &str, name: &str, currency: &str) -> String {
    let account = json!({"name": name, "currency": currency});
    bank.api.post(&format!("/v1/{kind}"), "", &account).is(201, &json!({})).field("id")
}

fn quote(bank: &Bank, asked: &Value) -> Reply {
    bank.api.post("/v1/quotes", "", asked)
}

/// On a busy machine the dealer can be too late for one request.
fn offer(bank: &Bank, asked: &Value) -> Reply {
    let answer = || Some(quote(bank, asked)).filter(|it| ![424, 504].contains(&it.status));
    eventually("the dealer answers", WAIT, answer).is(200, &json!({}))
}

/// The body that pays a new quote.
fn quoted(bank: &Bank, asked: &Value) -> Value {
    json!({"quote": offer(bank, asked).field("quote")})
}

/// It is repeated while a float is on its way.
fn pay(bank: &Bank, key: &str, body: &Value) -> Reply {
    eventually("the exchange is decided", WAIT, || {
        Some(bank.api.post("/v1/exchanges", key, body)).filter(|it| {
            it.json["code"] != "float_too_low" && ![202, 503, 504].contains(&it.status)
        })
    })
}

fn to_shop(euro_cents: u64) -> Value {
    json!({"payer": "ann", "payee": "shop", "receive_amount": euro_cents.to_string()})
}

#[test]
fn a_quote_is_paid_once_and_refunded_within_its_amount() {
    let cluster = Cluster::up(TWO_BANKS);
    let (mut alpha, bravo) =
        (Bank::start(&cluster, "alpha", ""), Bank::start(&cluster, "bravo", ""));
    let ann = alpha.open("customers", "ann", None, 20_000);
    let shop = open(&alpha, "merchants", "shop", "EUR");
    open(&alpha, "merchants", "other", "EUR");
    alpha.says("merchants float shop 50.00", 0, &[]);
    alpha.api.get("/v1/rates").is(200, &json!({"data": [], "silent": []}));
    let none = quote(&alpha, &to_shop(1_000)).has_problem(424, "no_quote");
    assert!(none.field("detail").contains("no dealer is registered"), "{}", none.text);

    let runtime = Runtime::new().unwrap();
    start_dealer(&alpha, &bravo, &runtime);
    wrong_requests_name_their_field(&alpha);
    let id = a_key_pays_one_quote(&alpha, &ann, &shop);
    the_shop_sees_a_payment(&mut alpha, &id);
    refunds_are_bounded(&mut alpha, &id);
    limits_hold_for_the_first_payer(&mut alpha);
    an_owner_signs_the_dry_runs_hash(&alpha);
    a_customer_of_another_chain_is_paid(&alpha, &bravo, &runtime, &ann);
}

/// It gives 1.25 EUR for a pound and 0.80 GBP for a euro, and at most 100.00 of either.
fn start_dealer(alpha: &Bank, bravo: &Bank, runtime: &Runtime) {
    let accounts = ["GBP", "EUR"].map(|currency| {
        let id = open(bravo, "merchants", currency, currency);
        let deposit =
            json!({"kind": "issue", "payee": id, "amount": "100000", "currency": currency});
        bravo.api.pay(currency, &deposit).is(201, &json!({}));
        bravo.says(&format!("merchants float {currency} 100.00"), 0, &[]);
        id.parse().unwrap()
    });
    let (operator, client) = (alpha.client(runtime), bravo.client(runtime));
    let key = SigningKey::from_seed([7; 32]);
    let first = DealerKey { accounts: Vec::new(), key: None };
    runtime.block_on(operator.compliance().set_dealer_key(first)).unwrap();
    let registered = DealerKey { accounts: accounts.into(), key: Some(key.public()) };
    runtime.block_on(client.compliance().set_dealer_key(registered)).unwrap();
    let rates = || alpha.api.get("/v1/rates?from=GBP").is(200, &json!({})).json;
    wait_until("the dealer is silent", WAIT, || rates()["silent"][0]["dealer"]["institution"] == 2);

    let dealer = runtime.block_on(Dealer::read(&client, key.into(), QUOTE_TIME)).unwrap();
    let reference = [("GBP", "0.8"), ("EUR", "1")];
    let reference = reference.map(|(code, rate)| (code.parse().unwrap(), rate.parse().unwrap()));
    let prices = dealer.prices(&ReferenceRates::from(reference), Rate::ONE);
    let mut questions =
        runtime.block_on(client.messages().subscribe(&[dealer.id.topic()])).unwrap();
    runtime.spawn(async move {
        loop {
            let incoming = questions.next().await;
            let reply = dealer.answer(&prices, &incoming.message().body).await;
            if let Err(error) = incoming.answer(reply).await {
                eprintln!("the gateway no longer waits: {error}");
            }
        }
    });
    let book = eventually("the dealer has prices", WAIT, || {
        Some(rates()).filter(|it| it["silent"] == json!([]))
    });
    let price = json!({"from": "GBP", "to": "EUR", "rate": "1.25", "receive_max": "10000"});
    assert_eq!(book["data"], json!([with(price, &json!({"dealer": book["data"][0]["dealer"]}))]));
}

fn wrong_requests_name_their_field(alpha: &Bank) {
    alpha.api.get("/v1/rates?to=XXX").blames("to", "XXX");
    for (change, field, said) in [
        (json!({"send_amount": "1"}), "send_amount", "one of"),
        (json!({"receive_amount": null}), "send_amount", "one of"),
        (json!({"receive_amount": "0"}), "receive_amount", "above zero"),
        (json!({"receive_currency": "GBP"}), "receive_currency", "is in EUR"),
        (json!({"payee": "nobody"}), "payee", "no merchant"),
        (json!({"payer": null}), "payer", "missing"),
    ] {
        quote(alpha, &with(to_shop(100), &change)).is(400, &json!({})).blames(field, said);
    }
    let same = json!({"payee": "ann", "payee_type": "customer"});
    quote(alpha, &with(to_shop(100), &same)).has_problem(400, "invalid_request");
    quote(alpha, &to_shop(10_001)).has_problem(424, "no_quote");

    let body = quoted(alpha, &to_shop(100));
    let text = body["quote"].as_str().unwrap();
    alpha.api.post("/v1/exchanges", "", &body).has_problem(400, "idempotency_missing");
    pay(alpha, "x", &json!({"quote": text[..text.len() - 9]})).blames("quote", "not a whole quote");
    pay(alpha, "x", &with(body.clone(), &json!({"refunded_before": "0"})))
        .blames("refund_of", "missing");
    // The signature is at the end.
    let (start, end) = text.split_at(text.len() - 50);
    let forged = format!("{start}{}{}", if end.starts_with('A') { 'B' } else { 'A' }, &end[1..]);
    pay(alpha, "x", &json!({"quote": forged}))
        .has_problem(400, "quote_invalid")
        .blames("quote", "new quote");
    alpha.has("ann", 20_000);
}

/// Returns the id of the exchange, in which the shop gets 10.00 EUR.
fn a_key_pays_one_quote(alpha: &Bank, ann: &str, shop: &str) -> String {
    let amounts = json!({
        "payer": ann, "payee": shop, "rate": "1.25",
        "send_amount": "800", "send_currency": "GBP", "receive_amount": "1000", "receive_currency": "EUR",
    });
    let offer = offer(alpha, &to_shop(1_000)).is(200, &amounts);
    assert_eq!(offer.json["path"][0]["institution"], 2);
    let texts = json!({"reference": REFERENCE, "description": "a hat"});
    let body = with(json!({"quote": offer.field("quote")}), &texts);
    let checked = json!({"payer": ann, "payee": shop, "is_covered": true, "refusal": null});
    alpha.api.post("/v1/dry-runs/exchanges", "a", &body).is(200, &checked);
    let paid = pay(alpha, "a", &body).is(201, &amounts).is(201, &json!({"status": "committed"}));
    let id = paid.field("id");
    let again = pay(alpha, "a", &body).is(201, &json!({"id": id, "replayed": true}));
    assert_eq!(again.json["legs"][1]["id"], paid.json["legs"][1]["id"]);

    let renewed = with(quoted(alpha, &to_shop(1_000)), &texts);
    let reused =
        pay(alpha, "a", &renewed).has_problem(422, "key_reused").is(422, &json!({"first_id": id}));
    let first = &reused.json["first_exchange"];
    assert_eq!((&first["status"], &first["send_amount"]), (&json!("committed"), &json!("800")));
    pay(alpha, "b", &body).has_problem(422, "quote_used");
    alpha.has("ann", 19_200);
    let read = alpha.api.get(&format!("/v1/exchanges/{id}")).is(200, &amounts);
    read.is(200, &json!({"id": id, "amount_refunded": "0"}));
    let deposit = alpha.api.get("/v1/payments?customer=ann").json["data"][1]["id"].take();
    alpha
        .api
        .get(&format!("/v1/exchanges/{}", deposit.as_str().unwrap()))
        .has_problem(404, "not_found");
    id
}

fn the_shop_sees_a_payment(alpha: &mut Bank, id: &str) {
    alpha.use_key("--merchant shop");
    let events = alpha.api.get("/v1/events?merchant=shop").is(200, &json!({})).json["data"].take();
    assert_eq!((&events[0]["type"], &events[1]), (&json!("payment.committed"), &Value::Null));
    let payment = json!({
        "kind": "payment", "amount": "1000", "currency": "EUR",
        "exchange_of": id, "reference_text": REFERENCE, "description": "a hat",
    });
    let data = &events[0]["data"];
    assert_eq!(&with(data.clone(), &payment), data);
    let leg = data["id"].as_str().unwrap();
    alpha
        .api
        .get(&format!("/v1/payments/{leg}"))
        .is(200, &payment)
        .is(200, &json!({"amount_refunded": "0"}));
    assert_eq!(alpha.api.get("/v1/payments?merchant=shop").json["data"][0]["exchange_of"], id);
    alpha
        .api
        .get(&format!("/v1/exchanges/{leg}"))
        .is(200, &json!({"id": id, "send_amount": "800"}));
    quote(alpha, &to_shop(100)).has_problem(403, "forbidden");

    alpha.use_key("--merchant other --refunds");
    alpha.api.get(&format!("/v1/exchanges/{id}")).has_problem(404, "not_found");
    quote(alpha, &json!({"refund_of": id, "send_amount": "1"}))
        .blames("refund_of", "no such exchange");
    alpha.use_key(ALL_SCOPES);
    for leg in [id, leg] {
        alpha
            .api
            .post("/v1/refunds", "r", &json!({"payment": leg}))
            .blames("payment", "/v1/quotes");
        alpha
            .api
            .post(&format!("/v1/splits/{leg}/refunds"), "", &json!({}))
            .has_problem(400, "unknown_payment");
    }
}

fn refunds_are_bounded(alpha: &mut Bank, id: &str) {
    alpha.api.pay("more", &json!({"kind": "issue", "payee": "shop", "payee_type": "merchant", "amount": "20000", "currency": "EUR"})).is(201, &json!({}));
    alpha.use_key("--merchant shop --refunds --limit EUR=7.00");
    let back = |cents: &str, more: Value| {
        let refund_of = json!({"refund_of": id});
        let body = quoted(alpha, &with(json!({"send_amount": cents}), &refund_of));
        with(with(body, &refund_of), &more)
    };
    // 7.50 EUR are only 6.00 GBP in the submitted leg.
    pay(alpha, "r1", &back("750", json!({}))).has_problem(403, "amount_over_limit");
    pay(alpha, "r1", &back("500", json!({"refund_of": null}))).has_problem(403, "forbidden");
    let body = back("500", json!({"refunded_before": "0"}));
    let refund = pay(alpha, "r1", &body)
        .is(201, &json!({"receive_amount": "400", "receive_currency": "GBP"}));
    assert_eq!(refund.json["legs"][0]["movement"], "refund");
    pay(alpha, "r1", &body).is(201, &json!({"id": refund.field("id"), "replayed": true}));
    pay(alpha, "r2", &back("100", json!({"refunded_before": "0"})))
        .is(402, &json!({"code": "refunded_total_differs"}));
    pay(alpha, "r3", &back("505", json!({}))).has_problem(402, "refund_exceeds_payment");
    alpha.api.get(&format!("/v1/exchanges/{id}")).is(200, &json!({"amount_refunded": "500"}));

    alpha.use_key(ALL_SCOPES);
    let key = alpha.api.get("/v1/idempotency-keys?key=r1&kind=payout&payer=shop&payee=ann");
    alpha.api.get(&key.field("url")).is(200, &json!({"exchange_of": refund.field("id")}));
    alpha.has("ann", 19_600);
}

fn limits_hold_for_the_first_payer(alpha: &mut Bank) {
    let (small, large) = (quoted(alpha, &to_shop(125)), quoted(alpha, &to_shop(250)));
    let payout =
        json!({"payer": "shop", "payer_type": "merchant", "payee": "ann", "send_amount": "125"});
    let payout = quoted(alpha, &payout);
    alpha.use_key("--scopes pay --limit GBP=1.00");
    pay(alpha, "c", &large).has_problem(403, "amount_over_limit").blames("quote", "2.00 GBP");
    pay(alpha, "c", &payout).has_problem(403, "forbidden");
    let id = pay(alpha, "c", &small).is(201, &json!({})).field("id");
    alpha.api.get(&format!("/v1/exchanges/{id}")).has_problem(403, "forbidden");
    alpha.use_key(ALL_SCOPES);
    alpha.has("ann", 19_500);
}

fn an_owner_signs_the_dry_runs_hash(alpha: &Bank) {
    let owner = SigningKey::from_seed([8; 32]);
    alpha.says(&format!("accounts open owned --currency GBP --owner {}", owner.public()), 0, &[]);
    alpha.says("pay issuer owned 1.00", 0, &[]);
    let body = quoted(alpha, &with(to_shop(125), &json!({"payer": "owned"})));
    assert_eq!(pay(alpha, "o", &body).field("field"), "owner_signature");
    let checked = alpha.api.post("/v1/dry-runs/exchanges", "o", &body).is(200, &json!({}));
    let signature = owner.sign(&checked.field("signing_hash").parse().unwrap());
    let signed = json!({"id": checked.field("id"), "owner_signature": signature});
    pay(alpha, "o", &with(body, &signed)).is(201, &json!({}));
    alpha.has("owned", 0);
}

fn a_customer_of_another_chain_is_paid(alpha: &Bank, bravo: &Bank, runtime: &Runtime, ann: &str) {
    let client = alpha.client(runtime);
    let chain = |id: &str| client.chain_of(id.parse::<AccountId>().unwrap());
    let remote = |currency| {
        let mut ids =
            (0..64).map(|it| open(bravo, "customers", &format!("{currency}{it}"), currency));
        ids.find(|id| chain(id) != chain(ann)).unwrap()
    };
    let bob = remote("EUR");
    let asked = json!({"payer": "ann", "payee": bob, "send_amount": "400"});
    quote(alpha, &asked).blames("receive_currency", "another institution");
    let asked = with(asked, &json!({"receive_currency": "EUR"}));
    let id = pay(alpha, "d", &quoted(alpha, &asked))
        .is(201, &json!({"receive_amount": "500"}))
        .field("id");
    bravo.has(&bob, 500);
    let path = format!("/v1/exchanges/{id}");
    alpha.api.get(&path).is(200, &json!({"status": "committed", "amount_refunded": null}));
    assert_eq!(
        bravo.api.get(&format!("/v1/payments?customer={bob}")).json["data"][0]["exchange_of"],
        id
    );
    let refund_of = json!({"refund_of": id});
    let back = quoted(bravo, &with(json!({"receive_amount": "100"}), &refund_of));
    pay(bravo, "e", &with(back, &refund_of)).is(201, &json!({"payee": ann, "send_amount": "125"}));
    bravo.api.get(&path).is(200, &json!({"amount_refunded": "125"}));

    // The payee's chain refuses euros for an account in pounds, and all legs come back.
    let wrong = quoted(alpha, &with(asked, &json!({"payee": remote("GBP")})));
    let refused = pay(alpha, "f", &wrong).is(402, &json!({"outcome": "refused"})).field("id");
    let absent = alpha.api.get(&format!("/v1/exchanges/{refused}")).has_problem(404, "not_found");
    alpha.api.get(&absent.field("url")).is(200, &json!({"status": "refused"}));
    alpha.has("ann", 19_200);
}
