//! The table `when` of a rule, and the tested account that follows from it.

use tributary_client::compliance::{Conditions, Kinds, Tested};
use tributary_client::{AssetEntry, PaymentKind};
use tributary_verifier::words::find_institution;

use super::names::Names;
use super::values::{Field, Read, Wrong, quoted};

pub(super) const KINDS: [(&str, PaymentKind); 6] = [
    ("payment", PaymentKind::Payment),
    ("refund", PaymentKind::Refund),
    ("payout", PaymentKind::Payout),
    ("transfer", PaymentKind::Transfer),
    ("deposit", PaymentKind::Issue),
    ("withdrawal", PaymentKind::Redeem),
];

pub(super) const SIDES: [(&str, Tested); 3] =
    [("payer", Tested::Payer), ("payee", Tested::Payee), ("merchant", Tested::Merchant)];

/// The keys that read an account, for the payer and for the payee.
pub(super) const LEVEL: [&str; 2] = ["payer_level", "payee_level"];
pub(super) const TAGS: [&str; 2] = ["payer_tags", "payee_tags"];
pub(super) const WITHOUT_TAGS: [&str; 2] = ["payer_without_tags", "payee_without_tags"];
pub(super) const TODAY: [&str; 2] = ["paid_today_above", "received_today_above"];
pub(super) const MONTH: [&str; 2] = ["paid_this_month_above", "received_this_month_above"];
pub(super) const BALANCE_ABOVE: [&str; 2] = ["payer_balance_above", "balance_above"];
pub(super) const BALANCE_BELOW: [&str; 2] = ["balance_below", "payee_balance_below"];
const OF_ACCOUNT: [[&str; 2]; 7] =
    [LEVEL, TAGS, WITHOUT_TAGS, TODAY, MONTH, BALANCE_ABOVE, BALANCE_BELOW];
const OF_PAYMENT: [&str; 7] = [
    "kind",
    "currency",
    "amount_above",
    "amount_at_most",
    "payer_institution",
    "payee_institution",
    "between_institutions",
];

pub(super) fn currency<'a>(when: &[Field<'_>], names: &'a Names) -> Read<Option<&'a AssetEntry>> {
    let Some(field) = when.iter().find(|it| it.key == "currency") else { return Ok(None) };
    let code = field.text()?;
    let found = names.assets.iter().find(|it| it.code.as_str() == code);
    found.map(Some).ok_or_else(|| field.wrong(format!("the cluster has no {}", quoted(code))))
}

/// Sets the condition of one field.
pub(super) fn set(
    when: &mut Conditions,
    field: Field<'_>,
    asset: Option<&AssetEntry>,
    names: &Names,
) -> Read<()> {
    let amount = || field.amount(asset).map(Some);
    let institutions = || {
        field.each(|it| find_institution(it.text()?, &names.institutions).map_err(|e| it.wrong(e)))
    };
    match field.key {
        "currency" => when.asset = asset.map(|it| it.id),
        "kind" => when.kinds = field.each(|it| choice(it, &KINDS))?.into_iter().collect(),
        "amount_above" => when.amount_above = amount()?,
        "amount_at_most" => when.amount_at_most = amount()?,
        "payer_institution" => when.payer_institutions = institutions()?,
        "payee_institution" => when.payee_institutions = institutions()?,
        "between_institutions" => {
            let is_between =
                field.value.as_bool().ok_or_else(|| field.wrong("write true or false"));
            when.between_institutions = Some(is_between?);
        }
        key if LEVEL.contains(&key) => (when.level_min, when.level_max) = levels(field)?,
        key if TAGS.contains(&key) => when.tags = field.each(Field::parsed)?,
        key if WITHOUT_TAGS.contains(&key) => when.without_tags = field.each(Field::parsed)?,
        key if TODAY.contains(&key) => when.today_above = amount()?,
        key if MONTH.contains(&key) => when.month_above = amount()?,
        key if BALANCE_ABOVE.contains(&key) => when.balance_above = amount()?,
        key if BALANCE_BELOW.contains(&key) => when.balance_below = amount()?,
        _ => return Err(field.unknown(&[&OF_PAYMENT, OF_ACCOUNT.as_flattened()].concat())),
    }
    Ok(())
}

/// `stated` is the rule's `tests`. Without it and without a condition about an account, the payer is tested.
pub(super) fn tested(stated: Option<Field<'_>>, when: &[Field<'_>]) -> Read<Tested> {
    let stated = stated.map(|field| Ok::<_, Wrong>((field.key, choice(field, &SIDES)?)));
    let mut first = stated.transpose()?;
    for field in when {
        let Some(side) = (0..2).find(|side| OF_ACCOUNT.iter().any(|it| it[*side] == field.key))
        else {
            continue;
        };
        let (word, side) = SIDES[side];
        match *first.get_or_insert((field.key, side)) {
            (_, Tested::Merchant) => {
                return Err(field.wrong("a rule about a merchant reads only the payment"));
            }
            (key, other) if other != side => {
                return Err(field.wrong(format!(
                    "it tests the {word}, and {key} the other side. A rule tests one account, \
                     because the two can be on different chains"
                )));
            }
            _ => {}
        }
    }
    Ok(first.map_or(Tested::Payer, |it| it.1))
}

/// Refuses a kind that never reaches the tested account, because the writer would rely on it.
pub(super) fn check_kinds(field: Field<'_>, kinds: Kinds, tested: Tested) -> Read<()> {
    use PaymentKind::{Issue, Payment, Payout, Redeem, Refund, Transfer};
    let (possible, who): (&[_], _) = match tested {
        Tested::Payer => (&[Payment, Transfer, Redeem], "a customer that pays"),
        Tested::Payee => (&[Refund, Payout, Transfer, Issue], "a customer that is paid"),
        Tested::Merchant => (&[Refund, Payout, Transfer, Redeem], "a merchant that pays"),
    };
    match KINDS.iter().find(|it| !kinds.is_all() && kinds.has(it.1) && !possible.contains(&it.1)) {
        Some((word, _)) => Err(field.wrong(format!(
            "the rule tests {who}, and a {word} has none. Name the account by `tests`"
        ))),
        None => Ok(()),
    }
}

fn choice<T: Copy>(field: Field<'_>, all: &[(&str, T)]) -> Read<T> {
    let text = field.text()?;
    all.iter().find(|it| it.0 == text).map(|it| it.1).ok_or_else(|| {
        let words: Vec<_> = all.iter().map(|it| it.0).collect();
        field.wrong(format!("{} is none of {}", quoted(text), words.join(", ")))
    })
}

/// Both ends are included.
fn levels(field: Field<'_>) -> Read<(u8, Option<u8>)> {
    let text = field.text()?;
    let range = match text.split_once("..").unwrap_or((text, text)) {
        (least, "") => least.parse().ok().map(|least| (least, None)),
        (least, most) => least.parse().ok().zip(most.parse().ok().map(Some)),
    };
    range.ok_or_else(|| field.wrong("write a level from 0 to 255, or a range: \"0..1\" or \"2..\""))
}
