//! Writes a stored table as a file that compiles to the same table. It leaves out no field.

use std::fmt::Display;

use tributary_client::compliance::{Conditions, Consequence, FeeRate, RATE_UNIT, Rule, Tested};
use tributary_client::{Amount, AssetEntry, InstitutionId, Money};
use tributary_verifier::words::institution;

use super::conditions::{
    BALANCE_ABOVE, BALANCE_BELOW, KINDS, LEVEL, MONTH, SIDES, TAGS, TODAY, WITHOUT_TAGS,
};
use super::names::Names;
use super::percent;

/// A key with its value as TOML, if it has one.
type Entry = (&'static str, Option<String>);

#[must_use]
pub fn write(rules: &[Rule], names: &Names) -> String {
    rules.iter().map(|rule| of_rule(rule, names)).collect::<Vec<_>>().join("\n")
}

fn of_rule(Rule { name, tests, when, then }: &Rule, names: &Names) -> String {
    let asset = names.assets.iter().find(|it| Some(it.id) == when.asset);
    let of_account = of_account(when, usize::from(*tests == Tested::Payee), asset);
    let is_implied = *tests == Tested::Payer
        || *tests == Tested::Payee && of_account.iter().any(|it| it.1.is_some());
    let stated = SIDES.iter().filter(|it| it.1 == *tests && !is_implied);
    let stated: String = stated.map(|it| format!("tests = {}\n", text(it.0))).collect();
    let when = table(of_payment(when, asset, names).into_iter().chain(of_account));
    let then = match then {
        Consequence::Refuse => "then = \"refuse\"".to_owned(),
        Consequence::Approval(signers) => {
            let threshold = Some(signers.threshold.to_string());
            let entries = [("keys", list(&signers.keys)), ("threshold", threshold)];
            format!("then.approval = {}", table(entries))
        }
        Consequence::Fee(fee) => format!("then.fee = {}", of_fee(fee, asset, names)),
    };
    format!("[[rule]]\nname = {}\n{stated}when = {when}\n{then}\n", text(name))
}

fn of_payment(when: &Conditions, asset: Option<&AssetEntry>, names: &Names) -> [Entry; 7] {
    let kinds = KINDS.iter().filter(|it| when.kinds.has(it.1)).map(|it| it.0);
    let kinds = (!when.kinds.is_all()).then(|| list(kinds).unwrap_or_else(|| "[]".to_owned()));
    let number = || when.asset.map(|it| text(format!("asset {it}")));
    let institutions =
        |all: &[InstitutionId]| list(all.iter().map(|it| institution(*it, &names.institutions)));
    [
        ("kind", kinds),
        ("currency", asset.map(|it| text(it.code)).or_else(number)),
        ("amount_above", amount(when.amount_above, asset)),
        ("amount_at_most", amount(when.amount_at_most, asset)),
        ("payer_institution", institutions(&when.payer_institutions)),
        ("payee_institution", institutions(&when.payee_institutions)),
        ("between_institutions", when.between_institutions.map(|it| it.to_string())),
    ]
}

fn of_account(when: &Conditions, side: usize, asset: Option<&AssetEntry>) -> [Entry; 7] {
    let levels = match (when.level_min, when.level_max) {
        (0, None) => None,
        (least, None) => Some(format!("{least}..")),
        (least, Some(most)) if least == most => Some(least.to_string()),
        (least, Some(most)) => Some(format!("{least}..{most}")),
    };
    [
        (LEVEL[side], levels.map(text)),
        (TAGS[side], list(&when.tags)),
        (WITHOUT_TAGS[side], list(&when.without_tags)),
        (TODAY[side], amount(when.today_above, asset)),
        (MONTH[side], amount(when.month_above, asset)),
        (BALANCE_ABOVE[side], amount(when.balance_above, asset)),
        (BALANCE_BELOW[side], amount(when.balance_below, asset)),
    ]
}

fn of_fee(fee: &FeeRate, asset: Option<&AssetEntry>, names: &Names) -> String {
    let FeeRate { merchant, fixed, rate, most } = *fee;
    let named = names.merchants.iter().find(|it| it.id == merchant);
    table([
        ("to", Some(named.map_or_else(|| text(merchant), |it| text(&it.text)))),
        ("fixed", amount(Some(fixed).filter(|it| !it.is_zero()), asset)),
        ("rate", (rate > 0).then(|| text(percent(rate, RATE_UNIT)))),
        ("at_most", amount(most, asset)),
    ])
}

fn amount(amount: Option<Amount>, asset: Option<&AssetEntry>) -> Option<String> {
    Some(text(match asset {
        Some(asset) => Money::new(amount?, asset).decimal(),
        None => format!("{} minor units", amount?),
    }))
}

fn table(entries: impl IntoIterator<Item = Entry>) -> String {
    let entries = entries.into_iter().filter_map(|(key, it)| Some(format!("{key} = {}", it?)));
    match entries.collect::<Vec<_>>().join(", ") {
        entries if entries.is_empty() => "{}".to_owned(),
        entries => format!("{{ {entries} }}"),
    }
}

fn list(items: impl IntoIterator<Item: Display>) -> Option<String> {
    let items: Vec<_> = items.into_iter().map(text).collect();
    (!items.is_empty()).then(|| format!("[{}]", items.join(", ")))
}

fn text(value: impl Display) -> String {
    toml::Value::String(value.to_string()).to_string()
}
