//! Settings and backtests, with payments that no cluster has made.

use anyhow::Result;
use serde_json::{Value, json};
use tributary_alerts::Rules;
use tributary_client::{Access, AssetEntry, Payment};
use tributary_types::{
    AccountClass, AccountId, Amount, AssetId, InstitutionId, PaymentId, PaymentKind, Reference,
    Slot, TimeMs,
};
use tributary_warehouse::Completed;

use super::backtest::{Backtest, Findings};
use super::settings::AlertSettings;

fn settings(mut section: Value) -> Result<AlertSettings> {
    section["store"] = json!(".");
    Ok(serde_json::from_value(section)?)
}

/// What institution 1 finds if its customer pays at the time 1, and has the money back over two others at 3.
fn cycle(section: Value, scale: u8, amount: u128, from: u64) -> Result<Findings> {
    let (asset, name, slot) = (AssetId::new(1), "ann".parse()?, Slot::new(0).expect("a slot"));
    let assets = [AssetEntry { id: asset, code: "GBP".parse()?, scale }];
    let access = Access::Institution(InstitutionId::new(1));
    let mut backtest = Backtest::new(&settings(section)?, &assets, access, TimeMs::new(from), 9)?;
    for (time, banks) in [(1, [1, 2]), (2, [2, 3]), (3, [3, 1])] {
        let [debit, credit] = banks
            .map(|it| AccountId::named(AccountClass::User, InstitutionId::new(it), &name, slot));
        let (time, amount, kind) = (TimeMs::new(time), Amount::new(amount), PaymentKind::Transfer);
        let (id, reference) = (PaymentId::new(time, [1; 10]), Reference::default());
        let payment = Payment { id, kind, debit, credit, amount, asset, reference };
        backtest.add(time, vec![Completed::Payment(payment)])?;
    }
    Ok(backtest.findings)
}

#[test]
fn a_bare_section_has_the_rules_that_were_measured() {
    assert_eq!(settings(json!({})).unwrap().rules(), Rules::default());
}

#[test]
fn a_minimum_is_the_stated_one_or_follows_from_the_currency() {
    let flagged = |section, scale, amount| cycle(section, scale, amount, 0).unwrap().flagged();
    for (section, scale, least) in [
        (json!({}), 0, 100),
        (json!({}), 9, 100_000_000_000),
        (json!({"minimums": ["GBP=5.00"], "pass_minimums": ["GBP=9.00"]}), 2, 500),
        (json!({"cycle_length_max": 0}), 2, 100_000),
    ] {
        assert_eq!([least - 1, least].map(|it| flagged(section.clone(), scale, it)), [0, 1]);
    }
    assert_eq!(flagged(json!({"minimums": ["GBP=0"]}), 2, 1), 1);
    assert_eq!(flagged(json!({"pass_minimums": ["GBP=9.00"]}), 2, 1), 1);
    for wrong in ["EUR=1.00", "GBP=1.0"] {
        let error = cycle(json!({"minimums": [wrong]}), 2, 1, 0).err().unwrap();
        assert!(error.to_string().contains(wrong), "{error}");
    }
}

#[test]
fn a_backtest_counts_only_its_period_and_its_institution() {
    for (from, expected) in [(0, (2, 1, 1)), (3, (1, 1, 1)), (4, (0, 0, 0))] {
        let found = cycle(json!({}), 0, 100, from).unwrap();
        assert_eq!((found.tested, found.customers.len(), found.alerts.len()), expected);
    }
}
