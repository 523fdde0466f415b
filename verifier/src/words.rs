//! Times, institutions, documents, orders and schemes in words. Reports and pages use the same ones.

use time::OffsetDateTime;
use time::macros::format_description;
use tributary_chain::clearing::Backing;
use tributary_chain::operation::InstitutionEntry;
use tributary_chain::regulator::{Measure, Order};
use tributary_ledger::Balance;
use tributary_ledger::clearing::Scheme;
use tributary_types::{AccountId, Amount, InstitutionId, TimeMs};

use crate::money::Money;

const NS_PER_MS: i128 = 1_000_000;

/// `2026-03-01T09:30:00.000Z`. A time after the year 9999 stays a number.
#[must_use]
pub fn iso(time: TimeMs) -> String {
    let format =
        format_description!("[year]-[month]-[day]T[hour]:[minute]:[second].[subsecond digits:3]Z");
    let moment = OffsetDateTime::from_unix_timestamp_nanos(i128::from(time.get()) * NS_PER_MS);
    moment.ok().and_then(|it| it.format(format).ok()).unwrap_or_else(|| format!("{time} ms"))
}

/// By number or by name.
///
/// # Errors
/// A sentence, unless exactly one institution is called so.
pub fn find_institution(text: &str, all: &[InstitutionEntry]) -> Result<InstitutionId, String> {
    let number = text.parse::<InstitutionId>().ok();
    let mut found =
        all.iter().filter(|it| number.map_or(it.name.as_str() == text, |id| it.id == id));
    match (found.next(), found.next()) {
        (Some(entry), None) => Ok(entry.id),
        (Some(_), Some(_)) => {
            Err(format!("several institutions are named {text}: give its number"))
        }
        (None, _) => Err(format!("there is no institution {text:?}")),
    }
}

/// Its name, or its number if the name could be misread.
#[must_use]
pub fn institution(id: InstitutionId, all: &[InstitutionEntry]) -> String {
    let name = all.iter().find(|it| it.id == id).map(|it| it.name.to_string());
    let is_clear =
        |name: &String| !name.contains(['/', ',']) && find_institution(name, all) == Ok(id);
    name.filter(is_clear).unwrap_or_else(|| id.to_string())
}

pub(crate) fn institutions(ids: &[InstitutionId], all: &[InstitutionEntry]) -> Vec<String> {
    ids.iter().map(|id| institution(*id, all)).collect()
}

/// A regulator's order with all its fields. It has no currency, because that is the account's.
#[must_use]
pub fn order(order: &Order) -> String {
    named_order(order, &|account| account.to_string(), &|amount| format!("{amount} minor units"))
}

/// As [`order`], for a reader that knows the accounts' names or their currency.
#[must_use]
pub fn named_order(
    Order { name, account, measure, document, expires }: &Order,
    label: &dyn Fn(AccountId) -> String,
    money: &dyn Fn(Amount) -> String,
) -> String {
    let account = label(*account);
    let measure = match measure {
        Measure::Block => format!("block {account}, so that it can neither pay nor be paid"),
        Measure::BlockAmount(amount) => format!("block {} of {account}", money(*amount)),
        Measure::Seize { amount, to } => {
            format!("seize {} of {account}, and pay them to {}", money(*amount), label(*to))
        }
        Measure::Lift(it) => format!("lift the order {} of {} from {account}", it.id, it.regulator),
    };
    format!(
        "Order {} of {}: {measure}.\nIts document has the fingerprint {document}. It can be executed \
         before {}.",
        name.id,
        name.regulator,
        iso(*expires)
    )
}

/// A document's status with the parties that cause it, such as `waiting for bravo`.
#[must_use]
pub fn document(
    confirmed_by: &[String],
    waiting_for: &[String],
    withdrawn_by: &[String],
) -> String {
    match (withdrawn_by, waiting_for) {
        ([], []) => format!("confirmed by {}", confirmed_by.join(", ")),
        ([], waiting) => format!("waiting for {}", waiting.join(", ")),
        (withdrawn, _) => format!("withdrawn by {}", withdrawn.join(", ")),
    }
}

/// What backs an asset.
#[must_use]
pub fn scheme(scheme: &Scheme, all: &[InstitutionEntry]) -> String {
    let (asset, code) = (&scheme.asset, scheme.asset.code);
    match scheme.backing {
        Backing::Issuer((issuer, supply)) => {
            let issued = Money::new(Balance::of(scheme.issued, scheme.redeemed), asset);
            format!(
                "Only {} issues {code}. {issued} of at most {} are outstanding.",
                institution(issuer, all),
                Money::new(supply, asset)
            )
        }
        Backing::Agent(agent) => {
            let state = match (scheme.is_enforced, scheme.covered_since) {
                (false, _) => "Debts are counted, but no cover limits them yet.",
                (true, None) => {
                    "Cover is being enforced, but not every chain has confirmed that it suffices."
                }
                (true, Some(_)) => "Cover is enforced.",
            };
            format!("The agent of {code} is {}. {state}", institution(agent, all))
        }
    }
}
