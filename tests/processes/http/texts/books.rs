//! What a bookkeeper does with statements.

use std::collections::BTreeMap;

use serde_json::json;

use super::Api;
use crate::cluster::{Cluster, scratch, shown};
use crate::statements::check_schema;

fn rows(csv: &str) -> Vec<BTreeMap<String, String>> {
    csv::Reader::from_reader(csv.as_bytes()).deserialize().map(Result::unwrap).collect()
}

pub fn a_stripe_import_matches_its_statement(api: &Api, cluster: &Cluster) {
    let (mut export, mut expected) =
        ("id,Type,Amount,Currency,Created (UTC)\n".to_owned(), Vec::new());
    for number in 1..=600 {
        let (kind, pounds) = if number % 50 == 0 { ("refund", -1) } else { ("charge", number) };
        let id = format!("txn_3Pq{number:04}LkdIwHu7ix0snN0B1");
        export += &format!("{id},{kind},{pounds}.00,gbp,2026-03-02 10:00\n");
        expected.push((format!("stripe/{id}"), (pounds * 100).to_string()));
    }
    let folder = scratch();
    let file = folder.path().join("stripe.csv");
    std::fs::write(&file, export).unwrap();
    let import = [
        "import",
        shown(&file),
        "--map",
        "stripe",
        "--opening-customers",
        "auto",
        "--opening-merchants",
        "auto",
    ];
    cluster.run(&import);

    let served =
        |format: &str| api.get(&format!("/v1/merchants/stripe-GBP/statement?format={format}")).text;
    let booked = |csv: &str| {
        let mut rows = rows(csv);
        rows.retain(|it| ["payment", "refund"].contains(&it["kind"].as_str()));
        rows.sort_by_key(|it| it["reference_text"].clone());
        rows
    };
    for csv in
        [served("csv"), cluster.run(&["merchants", "statement", "stripe-GBP", "--output", "csv"])]
    {
        let matched =
            booked(&csv).into_iter().map(|it| (it["reference_text"].clone(), it["amount"].clone()));
        assert_eq!(matched.collect::<Vec<_>>(), expected);
    }
    for format in ["json", "camt.053", "parquet"] {
        let file = served(format);
        assert!(expected.iter().all(|(reference, _)| file.contains(reference)), "{format}");
    }

    cluster.run(&["payments", "erase", "--customer", "stripe-payers-GBP"]);
    cluster.run(&import);
    let rows = booked(&served("csv"));
    assert_eq!(rows.len(), expected.len());
    assert!(rows.iter().all(|it| it["reference_text"].is_empty() && it["texts"] == "erased"));
}

pub fn a_customer_has_a_statement(api: &Api, cluster: &Cluster) {
    // A frozen customer of another chain sends a transfer back.
    let chain = |name: &str| cluster.json(&["accounts", "show", name])["chain"].take();
    let own = chain("ann");
    let far = (0..).map(|number| format!("far{number}")).find(|name| {
        api.post("/v1/customers", "", &json!({"name": name, "currency": "GBP"}));
        chain(name) != own
    });
    let transfer = json!({"kind": "transfer", "payer": "ann", "payee": far, "amount": "7", "currency": "GBP", "description": "=1+1"});
    let send = |key| {
        api.send(
            "POST",
            "/v1/payments",
            &[("idempotency-key", key), ("prefer", "wait=60")],
            &transfer.to_string(),
        )
    };
    send("there").is(201, &json!({}));
    cluster.run(&["accounts", "freeze", &far.unwrap()]);
    send("back").is(402, &json!({}));

    let statement =
        |query: &str| api.get(&format!("/v1/customers/ann/statement?{query}")).is(200, &json!({}));
    let whole = statement("").json;
    let (summary, movements) = (&whole["summary"], whole["movements"].as_array().unwrap());
    api.get("/v1/customers/ann").is(200, &json!({"balance": summary["closing_balance"]}));
    assert_eq!((&summary["customer"], &summary["count"]), (&json!("ann"), &json!(movements.len())));
    let last: Vec<_> = movements.iter().rev().take(3).map(|it| &it["amount"]).collect();
    assert_eq!(last, ["7", "-7", "-7"]);

    let time = movements[movements.len() / 2]["time"].as_str().unwrap();
    let [before, after] = ["to", "from"].map(|end| statement(&format!("{end}={time}")).json);
    assert_eq!(before["summary"]["closing_balance"], after["summary"]["opening_balance"]);
    assert_eq!(
        &[before, after].map(|it| it["movements"].as_array().unwrap().clone()).concat(),
        movements
    );

    assert!(rows(&statement("format=csv").text).iter().any(|it| it["description"] == "'=1+1"));
    let (folder, xml) = (scratch(), statement("format=camt.053").text);
    assert!(xml.contains("<AddtlTxInf>&lt;paid&gt; für Zoë<"), "{xml}");
    let file = folder.path().join("ann.xml");
    std::fs::write(&file, xml).unwrap();
    check_schema(&file, "schemas/camt.053.001.08.xsd");
    api.get("/v1/customers/nobody/statement").has_problem(404, "not_found");
}
