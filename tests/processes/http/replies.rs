//! Replies and errors say what happened, to whose account, and what to do next.

use std::time::Duration;

use serde_json::{Value, json};
use tributary_client::{AccountId, new_payment_id};

use super::{Api, market, new_key, payment, with};
use crate::cluster::{Cluster, wait_until};

const WAIT: Duration = Duration::from_secs(60);

fn pence(amount: u64, more: &Value) -> Value {
    with(json!({"amount": amount.to_string(), "currency": "GBP"}), more)
}

fn open(api: &Api, accounts: &str, name: &str) -> String {
    let opened =
        api.post(&format!("/v1/{accounts}"), "", &json!({"name": name, "currency": "GBP"}));
    opened.is(201, &json!({"status": "open"})).field("id")
}

#[test]
fn holds_voids_and_refunds_tell_what_they_did() {
    let (api, cluster) = market();
    a_void_names_its_hold_and_what_it_released(&api, &cluster);
    a_repeated_hold_tells_that_its_time_is_over(&api);
    a_refund_of_a_split_names_the_other_legs(&api);
    a_transfer_between_chains_is_listed_once_with_its_end(&api, &cluster);
}

fn a_void_names_its_hold_and_what_it_released(api: &Api, cluster: &Cluster) {
    let request = with(payment(8_000), &json!({"seconds": 600}));
    let state = |is_open, rest| json!({"status": "held", "is_open": is_open, "remaining": rest});
    let first = api.post("/v1/holds", "h", &request).is(201, &state(true, "8000"));
    let (id, until) = (first.field("id"), json!({"until": first.field("until")}));
    let hold = format!("/v1/holds/{id}");
    api.post(&format!("{hold}/captures"), "c", &pence(2_500, &json!({}))).is(201, &json!({}));
    api.post("/v1/holds", "h", &request).is(201, &state(true, "5500")).is(201, &until);

    let voided = json!({"status": "voided", "void_of": id, "released": "5500", "amount": "8000"});
    let void = |key, media_type| {
        let headers = [("idempotency-key", key), ("content-type", media_type)];
        api.send("POST", &format!("{hold}/void"), &headers, "")
    };
    let void_id = void("v", "application/json").is(201, &voided).field("id");
    void("v", "text/plain").is(201, &voided).is(201, &json!({"id": void_id, "replayed": true}));
    let late = void("late", "application/json").has_problem(402, "hold_not_open").field("id");
    void("late", "application/json").is(402, &json!({"detail": "the hold was voided"}));
    api.post("/v1/holds", "h", &request).is(201, &state(false, "0"));
    api.get(&format!("/v1/payments/{id}")).is(200, &state(false, "0"));
    api.get(&hold).is(200, &json!({"is_open": false, "payer_type": "customer"}));
    api.get(&api.get("/v1/idempotency-keys?key=v&payer=ann").field("url")).is(200, &voided);
    api.get(&format!("/v1/payments/{late}")).is(200, &json!({"void_of": id, "released": null}));

    let merchant = format!("Bearer {}", new_key(cluster, "--merchant", "shop"));
    let events = api.send("GET", "/v1/events", &[("authorization", &merchant)], "").json;
    let event = events["data"].as_array().unwrap().last().unwrap();
    let told = ["id", "void_of", "released", "payee_type"].map(|name| &event["data"][name]);
    assert_eq!(told, [&void_id, &id, "5500", "merchant"], "{events}");
}

fn a_repeated_hold_tells_that_its_time_is_over(api: &Api) {
    let request = with(payment(10), &json!({"seconds": 1, "id": new_payment_id()}));
    api.post("/v1/holds", "", &request).is(201, &json!({"is_open": true}));
    wait_until("the hold ends", WAIT, || {
        api.post("/v1/holds", "", &request).json["is_open"] == false
    });
}

fn a_refund_of_a_split_names_the_other_legs(api: &Api) {
    open(api, "merchants", "courier");
    let legs = [("shop", "900"), ("platform", "100"), ("courier", "50")]
        .map(|(payee, amount)| json!({"payee": payee, "payee_type": "merchant", "amount": amount}));
    let split = json!({"payer": "ann", "payer_type": "customer", "currency": "GBP", "legs": legs});
    let split = api.post("/v1/splits", "s", &split).is(201, &json!({})).json;
    let others = |numbers: [usize; 2]| {
        let leg =
            |it: &Value| json!({"id": it["id"], "payee": it["payee"], "amount": it["amount"]});
        json!({"other_legs": numbers.map(|number| leg(&split["legs"][number]))})
    };
    let refund = |key, amount, of: &Value| {
        api.post("/v1/refunds", key, &pence(amount, &json!({"payment": of["id"]})))
    };
    refund("all", 1_050, &split)
        .has_problem(402, "refund_exceeds_payment")
        .is(402, &others([1, 2]));
    refund("first", 900, &split).is(201, &others([1, 2])).is(201, &json!({"movement": "refund"}));
    refund("fee", 100, &split["legs"][1]).is(201, &others([0, 2]));
    let plain = api.pay("plain", &payment(5)).json;
    refund("of plain", 1, &plain).is(201, &json!({"other_legs": null}));

    open(api, "customers", "bob");
    let wrong = pence(1, &json!({"payment": plain["id"], "customer": "bob"}));
    let refused = api.post("/v1/refunds", "bob", &wrong).has_problem(400, "unknown_payment");
    refused.blames("customer", plain["payer"].as_str().unwrap());
    refund("none", 1, &json!({"id": new_payment_id()})).blames("payment", "no payment or hold");
}

fn a_transfer_between_chains_is_listed_once_with_its_end(api: &Api, cluster: &Cluster) {
    let is_on_first = |id: &str| id.parse::<AccountId>().unwrap().slot_field() < 8_192;
    let ann = is_on_first(&api.get("/v1/customers/ann").field("id"));
    let mut names = (0..).map(|number| format!("far-{number}"));
    let far = names.find(|name| is_on_first(&open(api, "customers", name)) != ann).unwrap();
    let transfer = with(payment(7), &json!({"kind": "transfer", "payee": far, "reference": "far"}));
    api.pay("arrives", &transfer).is(201, &json!({}));
    cluster.run(&["accounts", "freeze", &far]);
    api.pay("returns", &transfer).has_problem(402, "credit_account_frozen");
    let statuses = |query: &str| {
        let list = api.get(&format!("/v1/payments?customer=ann&reference=far{query}")).json;
        list["data"].as_array().unwrap().iter().map(|it| it["status"].clone()).collect::<Vec<_>>()
    };
    assert_eq!(statuses(""), ["refused", "committed"]);
    assert_eq!(statuses("&status=committed"), ["committed"]);
    assert!(statuses("&status=pending").is_empty());
    let list = api.get("/v1/payments?customer=ann&reference=far").json;
    for listed in list["data"].as_array().unwrap() {
        let id = listed["id"].as_str().unwrap();
        api.get(&format!("/v1/payments/{id}")).is(200, &json!({"time": listed["time"]}));
        assert_eq!(cluster.json(&["payment", id])["time_iso"], listed["time"]);
    }
}

#[test]
fn replies_and_errors_tell_whose_account_it_is() {
    let (mut api, cluster) = market();
    a_merchant_withdraws_what_is_available(&api, &cluster);
    a_shared_name_is_a_customers_unless_a_type_is_sent(&api);
    a_key_is_found_by_names(&api);
    the_name_of_a_closed_account_is_refused(&api, &cluster);

    api.key = new_key(&cluster, "--scopes", "pay");
    let types = json!({"kind": "transfer", "payer_type": "merchant", "payee_type": "merchant"});
    let transfer = with(pence(1, &json!({"payer": "shop", "payee": "platform"})), &types);
    api.pay("by name", &transfer).has_problem(403, "forbidden");
    api.key = new_key(&cluster, "--scopes", "pay,refund,admin");
    a_key_without_the_scope_read_learns_no_balance(&api);
}

fn a_merchant_withdraws_what_is_available(api: &Api, cluster: &Cluster) {
    cluster.says("merchants float shop 3.00 --low-mark 3.00", 0, &[]);
    api.pay("sale", &payment(1_000)).is(201, &json!({}));
    let funds = json!({"balance": "1000", "available": "700", "float": "300"});
    wait_until("the settlement", WAIT, || api.get("/v1/merchants/shop").json["balance"] == "1000");
    api.get("/v1/merchants/shop").is(200, &funds);
    assert_eq!(api.get("/v1/merchants").json["data"][0]["available"], "700");

    let withdrawal = |amount| pence(amount, &json!({"kind": "redeem", "payer": "shop"}));
    let unknown = api.pay("w1", &withdrawal(1)).has_problem(400, "unknown_account");
    unknown.blames("payer", "for a merchant, send `payer_type` as `merchant`");
    let of_merchant = |amount| with(withdrawal(amount), &json!({"payer_type": "merchant"}));
    let short = json!({"detail": "the merchant has 7.00 GBP available and needs 10.00 GBP"});
    api.pay("w1", &of_merchant(1_000)).is(402, &short);
    let done = json!({"movement": "withdrawal", "payer_type": "merchant", "payee_type": "issuer"});
    api.pay("w2", &of_merchant(700)).is(201, &done);
    api.get("/v1/merchants/shop").is(200, &json!({"available": "0", "paid_out": "700"}));
    let payout = pence(50, &json!({"kind": "payout", "payer": "platform", "payee": "ann"}));
    let short = json!({"detail": "the merchant has 0.00 GBP available and needs 0.50 GBP"});
    api.pay("payout", &payout).is(402, &short);
}

fn a_shared_name_is_a_customers_unless_a_type_is_sent(api: &Api) {
    let (customer, merchant) = (open(api, "customers", "twin"), open(api, "merchants", "twin"));
    let as_merchant = |side: &str| json!({format!("{side}_type"): "merchant"});
    for (kind, side, amount) in [("issue", "payee", 90), ("redeem", "payer", 20)] {
        let request = pence(amount, &json!({"kind": kind, side: "twin"}));
        let told = json!({side: customer, format!("{side}_type"): "customer"});
        api.post("/v1/dry-runs", kind, &request).is(200, &told);
        wait_until("the gateway knows the new merchant", WAIT, || {
            api.post("/v1/dry-runs", kind, &request).json["warning"].is_string()
        });
        let batch = api.pay("", &json!([with(request.clone(), &json!({"idempotency_key": kind}))]));
        let warning = api.pay(kind, &request).is(201, &told).field("warning");
        assert!(warning.contains(&format!("send `{side}_type`")), "{warning}");
        assert_eq!(batch.json["results"][0]["payment"]["warning"], warning);
        let request = with(request, &as_merchant(side));
        api.pay(kind, &request)
            .is(201, &with(json!({side: merchant, "warning": null}), &as_merchant(side)));
    }
    let transfer = pence(5, &json!({"kind": "transfer", "payer": "twin", "payee": "platform"}));
    api.pay("t", &transfer).blames("payee", "send `payee_type` as `merchant`");
    let half = with(transfer, &as_merchant("payer"));
    api.pay("t", &half).has_problem(400, "invalid_request").blames("payee_type", "send both");
    let whole = with(with(half, &as_merchant("payee")), &json!({"idempotency_key": "t"}));
    for _ in ["new", "repeated"] {
        let batch = api.pay("", &json!([whole])).json;
        let paid = &batch["results"][0]["payment"];
        assert_eq!([&paid["payer"], &paid["payer_type"]], [&merchant, "merchant"], "{batch}");
    }
    api.get("/v1/customers/twin").is(200, &json!({"balance": "70"}));
    api.get("/v1/merchants/twin").is(200, &json!({"balance": "65"}));
    let by_id = pence(1, &json!({"kind": "redeem", "payer": merchant, "payer_type": "customer"}));
    api.pay("id", &by_id).blames("payer", "is no customer");
}

fn a_key_is_found_by_names(api: &Api) {
    let sale = api.pay("sale", &payment(1_000));
    let reused = api.pay("sale", &payment(1)).is(422, &json!({"first_id": sale.field("id")}));
    assert!(reused.field("detail").contains(&sale.field("id")), "{}", reused.text);
    let find = |query: &str| api.get(&format!("/v1/idempotency-keys?{query}"));
    let by_ids = format!("payer={}&payee={}", sale.field("payer"), sale.field("payee"));
    for accounts in
        ["payer=ann", "payer=ann&payee=shop", "kind=payment&payer=ann&payee=shop", &by_ids]
    {
        find(&format!("key=sale&{accounts}")).is(200, &json!({"id": sale.field("id")}));
    }
    for (query, payer_type) in [
        ("key=issue&payee=twin", "issuer"),
        ("key=issue&kind=issue&payee=twin&payee_type=merchant", "issuer"),
        ("key=redeem&payer=twin", "customer"),
        ("key=w2&kind=redeem&payer=shop&payer_type=merchant", "merchant"),
        ("key=payout&kind=payout&payer=platform&payee=ann", "merchant"),
    ] {
        find(query).is(200, &json!({"payer_type": payer_type}));
    }
    find("key=other&payer=ann").has_problem(404, "not_seen");
    find("key=w2&payer=shop").blames("payer", "send `payer_type` as `merchant`");
    find("key=sale").blames("payer", "missing");
    find("payer=ann").blames("key", "missing");
    let status = |payer: &str| api.get(&format!("/v1/payments/{}?payer={payer}", sale.field("id")));
    status("ann").is(200, &json!({"status": "committed"}));
    status("twin&payer_type=merchant").has_problem(404, "not_found");
}

fn the_name_of_a_closed_account_is_refused(api: &Api, cluster: &Cluster) {
    for (path, command, name) in
        [("customers", "accounts", "gone"), ("merchants", "merchants", "bust")]
    {
        open(api, path, name);
        let again =
            || api.post(&format!("/v1/{path}"), "", &json!({"name": name, "currency": "GBP"}));
        cluster.run(&[command, "freeze", name]);
        again().is(201, &json!({"status": "frozen"}));
        cluster.run(&[command, "close", name]);
        again().has_problem(402, "status_conflict").blames("name", "choose another name");
    }
}

fn a_key_without_the_scope_read_learns_no_balance(api: &Api) {
    let too_much = payment(1_000_000);
    let legs =
        [("shop", "1000000"), ("platform", "1")].map(|it| json!({"payee": it.0, "amount": it.1}));
    let of_merchant = json!({"kind": "redeem", "payer": "twin", "payer_type": "merchant"});
    for (path, request, payer) in [
        ("payments", too_much.clone(), "payer"),
        ("holds", with(too_much.clone(), &json!({"seconds": 9})), "payer"),
        ("splits", json!({"payer": "ann", "currency": "GBP", "legs": legs}), "payer"),
        ("payments", pence(1_000_000, &of_merchant), "merchant"),
    ] {
        let request = with(request, &json!({"id": new_payment_id()}));
        let hidden = json!({"detail": format!("the {payer} has too little money")});
        for _ in ["new", "repeated"] {
            api.post(&format!("/v1/{path}"), "", &request).is(402, &hidden);
        }
    }
    let batch = api.pay("", &json!([with(too_much.clone(), &json!({"idempotency_key": "b"}))]));
    assert_eq!(batch.json["results"][0]["problem"]["detail"], "the payer has too little money");
    api.post("/v1/dry-runs", "d", &too_much).is(200, &json!({"is_covered": null, "refusal": null}));
}

#[test]
fn both_dry_runs_predict_what_the_ledger_says() {
    let (api, cluster) = super::market();
    let rules = "[[rule]]\nname = 'fee'\nwhen.currency = 'GBP'\nthen.fee = { to = 'shop', fixed = '0.25' }\n\
        [[rule]]\nname = 'cap'\nwhen = { currency = 'GBP', amount_above = '99.95' }\nthen = 'refuse'";
    let file = cluster.path().with_file_name("wallet.toml");
    std::fs::write(&file, rules).unwrap();
    cluster.run(&["policy", "publish", file.to_str().unwrap()]);
    cluster.run(&["policy", "release", "wallet@1"]);
    cluster.run(&["merchants", "freeze", "platform"]);
    for (payee, amount, fee_max, policies, refusal) in [
        ("platform", 100, "25", "allowed", Some("credit_account_frozen")),
        ("shop", 10_001, "25", "policy_refused", Some("insufficient_funds")),
        ("shop", 10_000, "25", "policy_refused", Some("policy_refused")),
        ("shop", 9_976, "25", "allowed", Some("insufficient_funds")),
        ("shop", 200, "24", "fee_above_maximum", Some("fee_above_maximum")),
        ("shop", 300, "25", "allowed", None),
    ] {
        let line = format!("pay ann {payee} {amount} --fee-max {fee_max} --dry-run --output json");
        let output = cluster.run_raw(&line.split(' ').collect::<Vec<_>>());
        let said: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(
            json!([said["policies"], said["refusal"]]),
            json!([policies, refusal]),
            "{line}"
        );
        assert_eq!(output.status.code(), Some(refusal.is_some().into()), "{line}");
        let request = with(payment(amount), &json!({"payee": payee, "fee_max": fee_max}));
        api.post("/v1/dry-runs", &line, &request).is(200, &json!({"refusal": refusal}));
        let paid = api.pay(&line, &request).json;
        assert_eq!(
            paid["code"].as_str().or(paid["status"].as_str()),
            refusal.or(Some("committed"))
        );
    }
    // A capture needs no available money.
    let hold = cluster.json(&["holds", "create", "ann", "shop", "90.00"]);
    let capture = format!("holds capture {} --dry-run", hold["id"].as_str().unwrap());
    cluster.says(&capture, 0, &["allowed"]);
    cluster.says("pay ann shop 90.00 --dry-run", 1, &["insufficient_funds 90.00 GBP"]);
    cluster.says(&format!("{capture} 90.01"), 1, &["capture_exceeds_hold", "ann shop"]);
    let void = format!("holds void {}", hold["id"].as_str().unwrap());
    cluster.says(&format!("{void} --dry-run"), 0, &["allowed"]);
    cluster.says(&void, 0, &[]);
    for line in [capture, format!("{void} --dry-run")] {
        cluster.says(&line, 1, &["hold_not_open"]);
    }
    let paid = cluster.id_of("pay ann shop 2.50");
    for (amount, before, refusal) in
        [("251", "0", "refund_exceeds_payment"), ("100", "1", "refunded_total_differs")]
    {
        let line = format!("refund {paid} {amount} --refunded-before {before} --dry-run");
        cluster.says(&line, 1, &[refusal, "shop ann"]);
        let request = json!({"payment": paid, "amount": amount, "currency": "GBP", "refunded_before": before});
        api.post("/v1/dry-runs/refunds", refusal, &request).is(200, &json!({"refusal": refusal}));
    }
}

#[test]
fn a_dry_run_tells_of_a_suspension() {
    let cluster = Cluster::up(&[
        "--chains",
        "1",
        "--relays",
        "1",
        "--institutions",
        "a,b,c",
        "--charter",
        "2",
    ]);
    let by = |name: &str, line: &str| {
        let directory = format!("{}/institutions/{name}", cluster.dir());
        cluster.run(&[vec!["--cluster", &directory], line.split(' ').collect()].concat())
    };
    let resolve = |line: &str, second: &str| {
        let proposal: Value =
            serde_json::from_str(&by("c", &format!("--output json propose -- {line}"))).unwrap();
        by(second, &format!("approve {}", proposal["id"].as_str().unwrap()));
    };
    cluster.open_market();
    by("b", "merchants open cafe --currency GBP");
    let cafe: Value = serde_json::from_str(&by("b", "--output json merchants list")).unwrap();
    let (api, request) =
        (Api::start(&cluster, &[]), with(payment(1), &json!({"payee": cafe[0]["account"]})));
    for (line, second, refusal) in [
        ("charter suspend b", "a", json!("credit_account_frozen")),
        ("charter reinstate b", "a", json!(null)),
        ("charter suspend a", "b", json!("unauthorized")),
    ] {
        resolve(line, second);
        api.post("/v1/dry-runs", "k", &request).is(200, &json!({"refusal": refusal}));
    }
}
