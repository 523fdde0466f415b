//! A merchant's balance and statements explain themselves, and add up.

use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};
use tributary_client::{Amount, Balance, PaymentDraft, TimeMs};

use crate::cluster::{Cluster, SMALL, scratch, shown, text, wait_until};
use crate::data::{shared, write};
use crate::shops::Shop;

/// Enough for several pages of history on each chain.
const PAYMENTS: usize = 5_000;

#[test]
fn statements_add_up_in_every_format_and_period() {
    let (files, cluster) = (scratch(), Cluster::up(SMALL));
    let file = files.path().join("payments.csv");
    let row = |row| format!("r{row},t,c{},m1,100,GBP,payment\n", row % 20);
    write(&file, &(0..PAYMENTS).map(row).collect::<String>());
    cluster.run(&["import", shown(&file), "--opening-merchants", "300"]);
    cluster.says("merchants float m1 10.00 --low-mark 5.00", 0, &["10.00 GBP"]);
    cluster.run(&["merchants", "--settled"]);
    let refund = cluster.json(&["pay", "m1", "c1", "0.40", "--reference", "=<a>&\"b\""]);
    cluster.run(&["pay", "m1", "issuer", "7.00"]);

    let (received, balance) = ("+ received 5,000.00 GBP", "balance 4,995.60 GBP");
    cluster.says("merchant m1 --settled", 0, &[received, balance]);
    cluster.says("statement m1", 0, &[received, "- payouts 0.40 GBP", balance]);
    let newest =
        ["withdrawal issuer -7.00 GBP", "payout c1 -0.40 GBP", "`merchants statement m1` has all"];
    cluster.says("merchant m1 --history", 0, &newest);

    let whole = movements(&cluster, &[], ["0", "499560"]);
    assert_eq!(whole.len(), PAYMENTS + 3);
    let refund = cluster.json(&["payment", refund["id"].as_str().unwrap()]);
    let time = refund["time_iso"].as_str().unwrap();
    let before = movements(&cluster, &["--to", time], ["0", "500300"]);
    let after = movements(&cluster, &["--from", time], ["500300", "499560"]);
    assert_eq!([before, after].concat(), whole);
    assert_eq!(cluster.json(&["merchant", "m1", "--from", time])["history"][1]["amount"], "-40");
    assert!(movements(&cluster, &["--to", "2001-01-01"], ["0", "0"]).is_empty());
    cluster.says("statement m1 --from 2026-03-02 --to 2026-03-01", 2, &["period is empty"]);

    let csv = cluster.run(&["statement", "m1", "--output", "CSV"]);
    let rows = csv::Reader::from_reader(csv.as_bytes()).into_records().map(Result::unwrap);
    let rows: Vec<_> = rows.collect();
    let amounts = rows.iter().filter_map(|row| row[4].parse::<i64>().ok());
    assert_eq!((rows.len(), amounts.sum::<i64>()), (whole.len() + 2, 499_560));
    assert!(rows.iter().any(|row| &row[3] == "'=<a>&\"b\""), "a reference is no formula");
    check_camt(&cluster, whole.len());

    for format in ["table", "csv", "json", "camt.053"] {
        let output = cluster.run_into_closed_pipe(&["statement", "m1", "--output", format]);
        assert_eq!((output.status.code(), text(&output.stderr)), (Some(0), String::new()));
    }
}

#[test]
fn each_movement_has_one_word_and_the_same_sum_everywhere() {
    let cluster = Cluster::up(SMALL);
    cluster.open_market();
    cluster.run(&["pay", "issuer", "shop", "300.00"]);
    cluster.says(&format!("refund {} 12.00", cluster.id_of("pay ann shop 40.00")), 0, &[]);
    for line in ["shop ann 5.00", "shop issuer 200.00", "shop platform 9.99", "platform shop 1.00"]
    {
        cluster.says(&format!("pay {line} --require-final"), 0, &[]);
    }

    let lines = [
        "+ received 40.00",
        "- refunds 12.00",
        "- payouts 5.00",
        "- withdrawals 200.00",
        "- transfers out 9.99",
        "+ deposits 300.00",
        "+ transfers in 1.00",
        "closing balance 114.01",
    ];
    cluster.says("statement shop", 0, &lines);
    let lines = [
        "- refunds and payouts 17.00",
        "- withdrawals and transfers out 209.99",
        "+ deposits and transfers in 301.00",
        "= balance 114.01",
    ];
    cluster.says("merchant shop", 0, &lines);
    let summary = cluster.json(&["statement", "shop"])["summary"].take();
    let sums = json!({
        "payments": "4000", "refunds": "1200", "payouts": "500", "withdrawals": "20000",
        "deposits": "30000", "transfers_in": "100", "transfers_out": "999",
    });
    let totals =
        json!({"received": "4000", "refunded": "1700", "paid_out": "20999", "paid_in": "30100"});
    assert_eq!((&summary["sums"], &summary["totals"]), (&sums, &totals));

    // The columns that programs read keep their places, their values and their minor units.
    let csv = cluster.run(&["statement", "shop", "--output", "csv"]);
    let rows = csv::Reader::from_reader(csv.as_bytes()).into_records().map(Result::unwrap);
    let rows = rows.filter(|row| !row[4].is_empty());
    let mut rows: Vec<_> =
        rows.map(|row| [&row[14], &row[1], &row[10], &row[4]].join(" ")).collect();
    rows.sort();
    let expected = [
        "deposit issue issue 30000",
        "payment payment payment 4000",
        "payout refund payout -500",
        "refund refund refund -1200",
        "transfer transfer transfer -999",
        "transfer transfer transfer 100",
        "withdrawal redeem redeem -20000",
    ];
    assert_eq!(rows, expected);

    // Once the float is filled, exactly what is available can be withdrawn.
    cluster.run(&["merchants", "float", "shop", "20.00", "--low-mark", "20.00"]);
    let shop = || cluster.json(&["merchant", "shop", "--settled"]);
    wait_until("the float is filled", Duration::from_secs(60), || {
        let mut proxies = shop()["in_flight"].as_array().unwrap().clone().into_iter();
        proxies.all(|it| it["proxy_balance"] == "2000")
    });
    let shop = shop();
    let [available, float] =
        ["available", "float"].map(|it| shop[it].as_str().unwrap().parse::<u32>().unwrap());
    assert!((available, float) == (7_401, 4_000), "{shop}");
    cluster.says(&format!("pay shop issuer {}", available + 1), 1, &["insufficient_funds"]);
    cluster.says(&format!("pay shop issuer {available}"), 0, &["committed"]);
}

/// The movements of a statement, which must have this opening and closing balance.
fn movements(cluster: &Cluster, period: &[&str], balances: [&str; 2]) -> Vec<Value> {
    let statement = cluster.json(&[&["statement", "m1"], period].concat());
    let summary = &statement["summary"];
    assert_eq!(json!([summary["opening_balance"], summary["closing_balance"]]), json!(balances));
    let movements = statement["movements"].as_array().expect("a list").clone();
    assert!(movements.is_sorted_by_key(|movement| movement["time"].as_str()));
    movements
}

fn check_camt(cluster: &Cluster, movements: usize) {
    let xml = cluster.run(&["statement", "m1", "--output", "camt.053"]);
    assert_eq!((xml.matches("<Ntry>").count(), xml.matches("DBIT").count()), (movements, 2));
    assert!(xml.contains("<Amt Ccy=\"GBP\">4995.60</Amt>"));

    let file = cluster.path().join("statement.xml");
    std::fs::write(&file, xml).expect("written");
    check_schema(&file, "schemas/camt.053.001.08.xsd");
}

pub fn check_schema(file: &std::path::Path, schema: &str) {
    let Some(schema) = shared(schema) else { return };
    if tributary_testing::needs::has_program("xmllint") {
        let mut xmllint = Command::new("xmllint");
        xmllint.args(["--noout", "--nonet", "--schema"]).arg(schema).arg(file);
        let output = xmllint.output().expect("xmllint runs");
        assert!(output.status.success(), "{}", text(&output.stderr));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_statement_ends_at_its_block_while_payments_go_on() {
    let cluster = Cluster::up(SMALL);
    let Shop { client, customer, merchant, asset } = Shop::open(&cluster, 1 << 40).await;
    let pay = async || {
        for (from, to, amount) in [(customer, merchant, 7), (merchant, customer, 3)] {
            let draft = PaymentDraft::between(from, to, Amount::new(amount), asset);
            client.send(draft).await.unwrap();
        }
    };
    pay().await;
    let statements = async {
        for _ in 0..5 {
            let always = TimeMs::new(0)..TimeMs::new(u64::MAX);
            let mut statement = client.statement(merchant, always).await.unwrap();
            let (mut sum, mut count) = (Balance::ZERO, 0);
            while let Some((movement, _)) = statement.next().await.unwrap() {
                (sum, count) = (sum.plus(movement.change), count + 1);
            }
            let settled = &statement.merchant.value;
            assert_eq!((sum, count), (settled.balance, settled.payments));
        }
    };
    tokio::select! {
        () = statements => {}
        () = async { loop { pay().await } } => {}
    }
}
