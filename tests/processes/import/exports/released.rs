//! What a released program has paid by a provider's map is not paid again: by today's map, by the
//! map that it printed, or from the provider's other report.

use std::path::Path;

use serde_json::Value;

use crate::cluster::{Cluster, SMALL, scratch, shown};
use crate::data::shared;
use crate::import::once::OtherMachine;
use crate::versions::{Programs, SECOND};

/// The map and a file that the release reads. The last two have rows that it pays wrongly.
const FILES: [(&str, &str); 6] = [
    ("stripe", "exports/stripe-all-transactions-2023.csv"),
    ("paypal", "exports/paypal-activity-en.csv"),
    ("sumup", "exports/sumup-transactions-2024.csv"),
    ("adyen", "maps/adyen-fee-currency.csv"),
    ("paypal", "maps/paypal-status-failed.csv"),
    ("sumup", "maps/sumup-declined.csv"),
];

/// The map, and one payment and its refund in each of two reports. `#` stands for a number.
const REPORTS: [(&str, [&str; 2]); 2] = [
    (
        "stripe",
        [
            "id,Type,Amount,Currency,Created (UTC)\n\
             txn_a#,charge,40.00,eur,2026-03-02 10:00\ntxn_b#,refund,-5.00,eur,2026-03-03 10:00",
            "balance_transaction_id,created,currency,gross,reporting_category\n\
             txn_a#,2026-03-02 11:00:09,eur,40.00,charge\ntxn_b#,2026-03-03 11:00:09,eur,-5.00,refund",
        ],
    ),
    (
        "paypal",
        [
            "Date,Time,Name,Type,Status,Currency,Gross,Transaction ID\n\
             25/03/2026,10:00:00,Jo Marx,Website Payment,Completed,EUR,40.00,A#\n\
             26/03/2026,10:00:00,Jo Marx,Payment Refund,Completed,EUR,-5.00,B#",
            "Date,Time,Description,Currency,Gross,Transaction ID,Name\n\
             3/25/2026,02:00:00,Website Payment,EUR,40.00,A#,Jo Marx\n\
             3/26/2026,02:00:00,Payment Refund,EUR,-5.00,B#,Jo Marx",
        ],
    ),
];

#[track_caller]
fn assert_paid_before(report: &Value) {
    assert!(report["paid_before"].as_u64() > Some(0), "{report}");
    assert_eq!(report["paid_before"], report["rows"], "{report}");
    assert_eq!([&report["submitted"], &report["bad"]], [0, 0], "{report}");
}

fn written(folder: &Path, name: &str, text: &str) -> String {
    let path = folder.join(name);
    std::fs::write(&path, text).expect("written");
    shown(&path).to_owned()
}

#[test]
fn what_the_release_paid_is_not_paid_again_by_any_map_or_report() {
    let files = scratch();
    let Some(data) = shared("") else { return };
    let Some(release) = Programs::released(SECOND, files.path()) else { return };
    let cluster = Cluster::up(SMALL);
    cluster.run(&["assets", "add", "POR", "--decimals", "2"]);
    let by_release =
        |file: &str, map| release.json(cluster.path(), &["import", file, "--map", map]);
    let elsewhere =
        |file: &str, map: &str| OtherMachine::of(&cluster).import(file, &["--map", map]);

    for (map, name) in FILES {
        let file = data.join(name);
        let (file, paid) = (shown(&file), by_release(shown(&file), map));
        let printed = release.run(cluster.path(), &["import", "--print-map", map]);
        let own = elsewhere(file, &written(files.path(), "own.toml", &printed));
        assert_paid_before(&own);
        assert_eq!(own["rows"], paid["rows"], "{name}");

        for today in [cluster.json(&["import", file, "--map", map]), elsewhere(file, map)] {
            assert_paid_before(&today);
            let left_out = today["left_out"].as_array().expect("rows").iter();
            let is_paid =
                |row: &&Value| row["reason"].as_str().is_some_and(|it| it.contains("paid"));
            let wrongly = left_out.filter(is_paid).count() as u64;
            assert_eq!(
                today["rows"].as_u64().map(|rows| rows + wrongly),
                paid["rows"].as_u64(),
                "{today}"
            );
        }
    }

    for (map, reports) in REPORTS {
        let file = |report: usize, number: &str| {
            written(files.path(), "report.csv", &reports[report].replace('#', number))
        };
        assert_eq!(by_release(&file(0, "1"), map)["submitted"], 2);
        assert_paid_before(&elsewhere(&file(1, "1"), map));
        assert_eq!(elsewhere(&file(1, "2"), map)["submitted"], 2);
        assert_paid_before(&elsewhere(&file(0, "2"), map));
    }

    // PayPal's reports can differ in the payer's name, and the cluster keeps references by customer.
    for (number, first, second) in [("3", "Jo Marx", ""), ("4", "", "JO MARX")] {
        let file = |report: usize, name| {
            let text = REPORTS[1].1[report].replace('#', number).replace("Jo Marx", name);
            written(files.path(), "report.csv", &text)
        };
        assert_eq!(by_release(&file(0, first), "paypal")["submitted"], 2);
        let renamed = elsewhere(&file(1, second), "paypal");
        assert_eq!([&renamed["bad"], &renamed["submitted"]], [2, 0], "{renamed}");
        assert!(renamed["left_out"].to_string().contains("for another customer"), "{renamed}");
    }
    cluster.run(&["books"]);
}
