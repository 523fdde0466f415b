//! Real exports of providers and a bank. What is paid and ignored adds up to each file's own totals.

mod cases;
mod released;

use std::path::Path;

use serde_json::Value;

use crate::cluster::{Cluster, SMALL, shown};
use crate::data::{parse_merchants, shared};

/// The cells of a column, in minor units. Every amount of these files has two decimals.
fn column(file: &Path, name: &str, only: Option<(&str, &[&str])>) -> Vec<i128> {
    let mut reader = csv::Reader::from_path(file).expect("readable");
    let header = reader.headers().expect("a header").clone();
    let at = |name: &str| header.iter().position(|it| it == name).expect("a column");
    let rows = reader.records().map(|row| row.expect("a row"));
    let rows =
        rows.filter(|row| only.is_none_or(|(name, values)| values.contains(&&row[at(name)])));
    rows.map(|row| format!("0{}", &row[at(name)]).replace(['.', ','], "").replace("0-", "-"))
        .map(|digits| digits.parse().expect("an amount"))
        .collect()
}

fn sum(report: &Value, currency: &str, name: &str) -> i128 {
    report["sums"][currency][name].as_str().and_then(|it| it.parse().ok()).expect(name)
}

/// By how much the rows of the file change its account, before fees.
fn change(report: &Value, currency: &str) -> i128 {
    let [payments, refunds, ignored] =
        ["payments", "refunds", "ignored"].map(|it| sum(report, currency, it));
    payments - refunds + ignored
}

#[test]
fn five_exports_add_up_to_their_own_totals() {
    let Some(folder) = shared("exports") else { return };
    let cluster = Cluster::up(SMALL);
    let import = |map: &str, name: &str| {
        let file = folder.join(name);
        (cluster.json(&["import", shown(&file), "--map", map]), file)
    };
    let total = |cells: Vec<i128>| cells.iter().sum::<i128>();

    // The currency of this file is scrambled, like its names.
    cluster.run(&["assets", "add", "POR", "--decimals", "2"]);
    let (stripe, file) = import("stripe", "stripe-all-transactions-2023.csv");
    let of_charges = |name| total(column(&file, name, Some(("Type", &["charge", "payment"]))));
    assert_eq!(sum(&stripe, "POR", "payments"), of_charges("Net") + of_charges("Fee"));
    assert_eq!(change(&stripe, "POR") - of_charges("Fee"), total(column(&file, "Net", None)));

    let (paypal, file) = import("paypal", "paypal-activity-en.csv");
    for currency in ["USD", "EUR"] {
        let cells = |name| column(&file, name, Some(("Currency", &[currency])));
        assert_eq!(Some(change(&paypal, currency) + total(cells("Fee"))), cells("Balance").pop());
    }
    assert_eq!([&paypal["first_day"], &paypal["last_day"]], ["2015-12-29", "2016-11-01"]);

    // This batch has a fee and two balance transfers. Its debits equal its credits.
    let (adyen, _) = import("adyen", "adyen-settlement-details-238.csv");
    assert_eq!((adyen["ignored"].as_u64(), change(&adyen, "USD")), (Some(3), 0));

    let (sumup, file) = import("sumup", "sumup-transactions-2024.csv");
    let balances = column(&file, "Saldo disponibile", None);
    let oldest = column(&file, "Importo di fatturazione in uscita", None).pop().expect("a row");
    assert_eq!(balances[balances.len() - 1] + oldest + change(&sumup, "EUR"), balances[0]);

    // The statement's batch of reversals states its total. Its closing balance fits no entries.
    let (bank, _) = import("camt.053", "camt053-oca.xml");
    assert_eq!(
        ["payments", "refunds", "ignored"].map(|it| sum(&bank, "EUR", it)),
        [140_531, 66_405, -75_425]
    );

    let totals = parse_merchants(&cluster.run(&["--output", "csv", "merchants", "--settled"]));
    let reports = [
        ("stripe", &stripe, "POR"),
        ("paypal", &paypal, "USD"),
        ("sumup", &sumup, "EUR"),
        ("bank", &bank, "EUR"),
    ];
    assert_eq!(totals.len(), reports.len());
    for (name, report, currency) in reports {
        let [received, refunded] =
            ["payments", "refunds"].map(|it| sum(report, currency, it).unsigned_abs());
        assert!(received > 0);
        assert_eq!(totals[&format!("{name}-{currency}")], (received, refunded));
    }
}
