//! Statements are the files of the command line.

use serde_json::json;

use super::{market, new_key, payment};

#[test]
fn a_merchant_downloads_its_statement_in_every_format() {
    let (mut api, cluster) = market();
    let batch: Vec<_> = (0..1_000)
        .map(|key| super::with(payment(2), &json!({"idempotency_key": key.to_string()})))
        .collect();
    api.pay("", &json!(batch)).is(207, &json!({}));
    api.key = new_key(&cluster, "--merchant", "shop");
    let path = "/v1/merchants/shop/statement";

    let (mut served, mut printed) = (api.get(path).json, cluster.json(&["statement", "shop"]));
    assert_eq!(served["summary"]["closing_balance"], "2000");
    for movement in printed["movements"].as_array_mut().unwrap() {
        // A merchant's key does not see the names of customers.
        assert_eq!(movement["counterparty_name"].take(), "ann");
        movement["counterparty"] = movement["counterparty_account"].clone();
    }
    assert_eq!(served["movements"].take(), printed["movements"]);
    assert_eq!(api.get(&format!("{path}?format=csv")).text.lines().count(), 1_003);
    assert_eq!(api.get(&format!("{path}?format=camt.053")).text.matches("<Ntry>").count(), 1_000);
    let parquet = api.get(&format!("{path}?format=parquet")).text;
    assert!(parquet.starts_with("PAR1") && parquet.ends_with("PAR1"));
    assert_eq!(api.get(&format!("{path}?to=2001-01-01")).json["movements"], json!([]));

    api.get(&format!("{path}?from=2026-03-02&to=2026-03-01")).is(400, &json!({"field": "to"}));
    api.get("/v1/merchants/platform/statement").has_problem(403, "forbidden");
}

#[test]
fn a_past_period_has_a_full_first_page_and_its_own_balances() {
    let (api, cluster) = market();
    let pay = |round: u64, count: u64| {
        let keyed = |key| json!({"idempotency_key": format!("{round} {key}")});
        let batch: Vec<_> = (0..count).map(|key| super::with(payment(1), &keyed(key))).collect();
        api.pay("", &json!(batch)).is(207, &json!({}));
        api.get("/v1/payments?merchant=shop&limit=1").json["data"][0]["time"].take()
    };
    let old = pay(0, 150);
    // Blocks can have the same time.
    let later = (1..100).map(|round| (149 + round, pay(round, 1))).find(|it| it.1 != old);
    let (count, end) = later.unwrap();
    pay(100, 500);
    let end = end.as_str().unwrap();
    let page = api.get(&format!("/v1/payments?merchant=shop&before={end}")).json;
    assert_eq!((page["data"].as_array().unwrap().len(), &page["data"][0]["time"]), (100, &old));
    let rest = api.get(page["next"].as_str().unwrap()).json;
    assert_eq!(100 + rest["data"].as_array().unwrap().len() as u64, count);

    cluster.wait_until_marked();
    let summary =
        api.get(&format!("/v1/merchants/shop/statement?from={end}")).json["summary"].take();
    let balances = [&summary["opening_balance"], &summary["closing_balance"]];
    assert_eq!(balances, [&json!(count.to_string()), &json!((count + 501).to_string())]);
}
