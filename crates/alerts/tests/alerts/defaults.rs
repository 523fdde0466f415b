//! What the default rules and minimums flag.

use std::collections::BTreeSet;

use flate2::read::GzDecoder;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use tributary_alerts::{Detectors, MEAN_MIN_UNITS, Observation, PASS_MIN_UNITS, Rules};
use tributary_testing::needs;
use tributary_types::PaymentKind::{Payment as Purchase, Payout, Refund, Transfer};
use tributary_types::{AccountId, Amount};

use super::{DAY, MINUTE_MS, Row, account, observe};

const MEAN_MIN: u128 = MEAN_MIN_UNITS * 100;

fn flagged(rules: Rules, rows: &[Row<'_>]) -> BTreeSet<AccountId> {
    let mut detectors = Detectors::new(rules, &[]);
    let [mean_min, pass_min] = [MEAN_MIN, PASS_MIN_UNITS * 100].map(Amount::new);
    let alerts = rows.iter().flat_map(|row| {
        observe(*row, |it| {
            detectors.detect(&Observation { limits: &[], mean_min, pass_min, ..*it })
        })
    });
    alerts.map(|it| it.account).collect()
}

fn table(text: &str) -> Vec<Vec<&str>> {
    text.lines().skip(1).map(|it| it.split(',').collect()).collect()
}

#[test]
fn payers_and_cycles_count_once_their_sum_reaches_the_minimum() {
    let count = |transfers: &[(&str, &str, u128)]| {
        let rows = Vec::from_iter(transfers.iter().map(|it| (Transfer, it.0, it.1, it.2, 1)));
        flagged(Rules { payers: 3, ..Rules::default() }, &rows).len()
    };
    let most = 3 * MEAN_MIN - 3;
    assert_eq!(count(&[("a", "z", most), ("b", "z", 1), ("c", "z", 1)]), 0);
    assert_eq!(count(&[("a", "z", most), ("b", "z", 1), ("c", "z", 1), ("a", "z", 1)]), 1);
    assert_eq!(count(&[("a", "b", most), ("b", "c", 1), ("c", "a", 1)]), 0);
    assert_eq!(count(&[("a", "b", most), ("b", "c", 1), ("c", "a", 2)]), 3);
    // A small cycle does not hide a longer one.
    assert_eq!(
        count(&[("a", "b", 1), ("b", "d", 1), ("b", "c", most), ("c", "d", most), ("d", "a", 1)]),
        4
    );
}

#[test]
fn small_random_transfers_flag_nobody_and_hide_no_large_cycle() {
    let names = Vec::from_iter((0..48).map(|it| format!("c{it}")));
    let mut rows = Vec::new();
    for number in 0..440_u64 {
        let [payer, payee, amount, ..] = *blake3::hash(&number.to_be_bytes()).as_bytes();
        let [payer, payee] = [payer, payee].map(|it| names[usize::from(it) % 48].as_str());
        rows.push((Transfer, payer, payee, u128::from(amount % 50 + 1) * 100, number / 6));
    }
    rows.retain(|it| it.1 != it.2);
    assert_eq!(flagged(Rules::default(), &rows), BTreeSet::new());
    let cycle = [("c1", "c2"), ("c2", "c3"), ("c3", "c1")];
    rows.extend(cycle.map(|it| (Transfer, it.0, it.1, 200_000, DAY)));
    let found = flagged(Rules { payers: 0, pass_ms: 0, ..Rules::default() }, &rows);
    assert!(cycle.iter().all(|it| found.contains(&account(it.0))));
}

/// The labels can be told from the amounts, so all transfers get the same one. A step counts as a day.
/// The defaults were chosen on the accounts with even numbers. Never tune them on the odd ones.
#[test]
fn errors_on_labelled_transfers() {
    let Some(folder) = needs::shared("data/consortium/aml") else { return };
    let [nodes, transfers] = ["nodes.csv", "transactions.csv"]
        .map(|it| std::fs::read_to_string(folder.join(it)).unwrap());
    let (nodes, number) = (table(&nodes), |text: &str| text.parse::<u64>().unwrap());
    let rows = table(&transfers).into_iter().filter(|it| it[0] != it[1]);
    let rows = Vec::from_iter(rows.map(|it| (Transfer, it[0], it[1], 10_000, number(it[3]) * DAY)));
    assert_eq!(rows.len(), 120_543);
    let all = Rules::default();
    let none = Rules { payers: 0, pass_ms: 0, cycle_length_max: 0, ..all };
    let runs = [
        // The data's own. Its seven steps include both ends.
        ("baseline", Rules { payers: 6, window_ms: 8 * DAY * MINUTE_MS, ..none }),
        ("defaults", all),
        ("many_payers", Rules { payers: all.payers, ..none }),
        ("cycle", Rules { cycle_length_max: all.cycle_length_max, ..none }),
        ("pass_through", Rules { pass_ms: all.pass_ms, ..none }),
    ]
    .map(|(name, rules)| (name, flagged(rules, &rows)));
    let [tuning, held_out] = [(0, "tuning"), (1, "held out")].map(|(parity, title)| {
        let half = Vec::from_iter(nodes.iter().filter(|it| number(it[0]) % 2 == parity));
        let labelled = half.iter().filter(|it| it[1] == "1").count();
        println!("{title}, {labelled} labelled: flagged, of them labelled, precision, recall");
        runs.each_ref().map(|(name, accounts)| {
            let found = Vec::from_iter(half.iter().filter(|it| accounts.contains(&account(it[0]))));
            let (count, right) = (found.len(), found.iter().filter(|it| it[1] == "1").count());
            let [precision, recall] = [count.max(1), labelled].map(|it| right as f64 / it as f64);
            println!("| {name} | {count} | {right} | {precision:.3} | {recall:.3} |");
            (count, right)
        })
    });
    assert_eq!(tuning, [(258, 94), (302, 135), (212, 91), (114, 59), (0, 0)]);
    assert_eq!(held_out, [(242, 93), (278, 114), (200, 86), (106, 51), (0, 0)]);
    let [baseline, defaults, ..] = held_out;
    assert!(defaults.1 > baseline.1 && defaults.1 * baseline.0 > baseline.1 * defaults.0);
}

/// Purchases and refunds alone are part of no pattern, so a second run takes the refunds as payouts.
#[test]
fn errors_on_retail_customers() {
    let Some(folder) = needs::shared("data/retail") else { return };
    let file = std::fs::File::open(folder.join("payments.csv.gz")).unwrap();
    let text = std::io::read_to_string(GzDecoder::new(file)).unwrap();
    let lines = table(&text);
    let names = lines.iter().flat_map(|it| [it[2], it[3]]);
    let customers = BTreeSet::from_iter(names.filter(|it| it.starts_with('c'))).len();
    let [published, as_payouts] = [Refund, Payout].map(|back| {
        let rows = lines.iter().map(|it| {
            let seconds = OffsetDateTime::parse(it[1], &Rfc3339).unwrap().unix_timestamp();
            let kind = if it[6] == "refund" { back } else { Purchase };
            (kind, it[2], it[3], it[4].parse::<u128>().unwrap(), seconds.unsigned_abs() / 60)
        });
        flagged(Rules::default(), &Vec::from_iter(rows)).len()
    });
    println!("{published} of {customers} customers, and {as_payouts} with refunds as payouts");
    assert_eq!((published, customers), (0, 3_002));
    assert!(as_payouts * 100 < customers);
}
