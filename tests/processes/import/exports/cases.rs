//! Small exports with known sums, each of which stands for a kind of fault.

use serde_json::Value;

use super::sum;
use crate::cluster::{Cluster, SMALL, shown};
use crate::data::shared;

/// The file, whose first word is its map; its currency; its payments and refunds.
const CASES: [(&str, &str, i128, i128); 18] = [
    ("maps/paypal-status-failed", "USD", 500, 0),
    ("maps/paypal-dispute", "USD", 7_000, 7_000),
    ("maps/paypal-top-up", "USD", 500, 0),
    ("maps/paypal-types", "USD", 1_600, 0),
    ("maps/paypal-us-dates", "USD", 3_000, 0),
    ("maps/paypal-statement-form", "GBP", 2_000, 0),
    ("maps/paypal-german", "EUR", 102_000, 0),
    ("maps/stripe-dispute", "USD", 8_000, 8_000),
    ("maps/stripe-refund-failed", "USD", 10_000, 5_000),
    ("maps/stripe-itemised", "EUR", 4_000, 500),
    ("maps/sumup-declined", "EUR", 900, 0),
    ("maps/sumup-short-year", "EUR", 4_100, 0),
    ("maps/adyen-instalments", "EUR", 4_000, 0),
    ("maps/adyen-fee-currency", "USD", 1_000, 0),
    ("maps/decimal-kwd", "KWD", 2_000, 0),
    ("exports/stripe-hledger", "USD", 1_200, 77),
    ("exports/stripe-balance-summary-2025", "CHF", 50_800, 0),
    ("exports/paypal-statement-en", "USD", 2_201_080, 0),
];

fn has_two_readings(report: &Value) -> bool {
    report["notes"].to_string().contains("two readings")
}

#[test]
fn each_case_of_a_provider_has_its_sums() {
    let Some(folder) = shared("") else { return };
    let cluster = Cluster::up(SMALL);
    cluster.run(&["assets", "add", "KWD", "--decimals", "3"]);
    cluster.run(&["assets", "add", "CHF", "--decimals", "2"]);
    for (name, currency, payments, refunds) in CASES {
        let file = folder.join(format!("{name}.csv"));
        let map = name.split(['/', '-']).nth(1).expect("a map");
        let mut arguments = vec!["import", shown(&file), "--map", map];
        if map == "decimal" {
            assert!(cluster.refused(&arguments).contains("--decimal-mark point"));
            arguments.extend(["--decimal-mark", "point"]);
        }
        let report = cluster.json(&arguments);
        let sums = ["payments", "refunds"].map(|it| sum(&report, currency, it));
        assert_eq!(sums, [payments, refunds], "{name}: {report}");
        match name {
            "maps/adyen-fee-currency" => {
                assert_eq!(
                    (sum(&report, "USD", "ignored"), report["sums"].get("EUR")),
                    (-40, None)
                );
            }
            "maps/paypal-us-dates" => {
                assert_eq!(
                    [&report["first_day"], &report["last_day"]],
                    ["2026-03-04", "2026-03-25"]
                );
                assert!(!has_two_readings(&report), "{report}");
            }
            "maps/paypal-statement-form" => {
                assert!(
                    has_two_readings(&report) && report["first_day"] == "2026-03-02",
                    "{report}"
                );
                let again = cluster.json(&[&arguments[..], &["--dates", "month-first"]].concat());
                assert!(!has_two_readings(&again) && again["first_day"] == "2026-02-03", "{again}");
                assert_eq!([&again["paid_before"], &again["submitted"]], [1, 0]);
            }
            _ => {}
        }
    }
    cluster.run(&["books"]);
}
