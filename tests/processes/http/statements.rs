//! Statements are the files of the command line.

use serde_json::json;

use super::{Api, market, new_key, payment};
use crate::cluster::Cluster;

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
    for (account, status) in
        [("merchants/shop", 200), ("merchants/platform", 403), ("customers/ann", 403)]
    {
        api.get(&format!("/v1/{account}/balance?at=2001-01-01")).is(status, &json!({}));
    }
    days_and_times_are_those_of_a_zone(&api, &cluster);
}

fn days_and_times_are_those_of_a_zone(api: &Api, cluster: &Cluster) {
    let path = "/v1/merchants/shop/statement";
    let march = format!("{path}?from=2020-03-01&to=2020-03-31&time_zone=Europe/Berlin");
    let command = "statement shop --from 2020-03-01 --to 2020-03-31 --time-zone Europe/Berlin";
    for file in [api.get(&march).json, cluster.json(&Vec::from_iter(command.split(' ')))] {
        assert_eq!(
            ["from", "to", "time_zone"].map(|it| &file["summary"][it]),
            ["2020-03-01T00:00:00.000+01:00", "2020-04-01T00:00:00.000+02:00", "Europe/Berlin"]
        );
    }
    let camt = api.get(&format!("{march}&format=camt.053")).text;
    assert!(camt.contains("<ToDtTm>2020-03-31T23:59:59.999+02:00<"), "{camt}");
    for (format, times) in [("json", 1_002), ("csv", 1_002), ("camt.053", 2_006)] {
        let file = api.get(&format!("{path}?time_zone=Asia/Kathmandu&format={format}")).text;
        assert_eq!(file.matches("+05:45").count(), times, "{format}");
    }
    // At any time, one of these zones has another day than UTC.
    for zone in ["Pacific/Kiritimati", "-12:00"] {
        let first =
            api.get(&format!("{path}?time_zone={zone}")).json["movements"][0]["time"].take();
        let day = &first.as_str().unwrap()[..10];
        for (end, count) in [("from", 100), ("before", 0)] {
            let list = api.get(&format!("/v1/payments?{end}={day}&time_zone={zone}")).json;
            assert_eq!(list["data"].as_array().unwrap().len(), count, "{end} {zone}");
        }
    }
    api.get(&format!("{path}?time_zone=Berlin")).is(400, &json!({"field": "time_zone"}));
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

    for (kind, name, balance) in
        [("merchants", "shop", count), ("customers", "ann", 10_000 - count)]
    {
        let read = |query: &str| api.get(&format!("/v1/{kind}/{name}/balance{query}"));
        let past = read(&format!("?at={end}"))
            .is(200, &json!({"balance": balance.to_string(), "debt": "0"}));
        assert_eq!(cluster.json(&[kind, "balance", name, "--at", end]), past.json);
        read("?at=2001-01-01").is(200, &json!({"balance": "0", "debt": "0"}));
        read("?at=2999-01-01").has_problem(400, "invalid_request").blames("at", "still to come");
        read("").has_problem(400, "invalid_request");
        api.get(&format!("/v1/{kind}/nobody/balance?at={end}")).has_problem(404, "not_found");
    }
}
