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
        // Only the command line's directory has the names of customers.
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
