//! The number and the decimals of a new asset, which can never change. The decimals are those of
//! ISO 4217, unless others are given.

use iso_currency::Currency;
use tributary_client::{
    AdminAction, AskError, AssetCode, AssetEntry, AssetId, Client, RegistryChange,
};

use crate::actions::outcome::if_known;

pub const PERMANENT: &str = "An asset can never be changed or removed.";
/// With more, the largest payment would be less than a million units.
pub const DECIMALS_MAX: u8 = 18;
/// The beginning of a code that claims to be no currency of ISO 4217.
const PRIVATE_PREFIX: &str = "X-";
const NUMERIC_CODE_MAX: u16 = 999;
const SUGGESTIONS_MAX: usize = 3;

/// The number that an open proposal has for this code. Otherwise the next one that no other proposal
/// has, so that several can pass. `None` if the highest is taken.
pub async fn number(
    client: &Client,
    known: &[AssetEntry],
    code: AssetCode,
) -> Result<Option<AssetId>, AskError> {
    let view = if_known(client.admin().governance(client.genesis().hf_chain()).await)?;
    let open =
        view.iter().flat_map(|it| &it.value.proposals).filter(|it| it.1.requirement.is_some());
    let proposed = open.flat_map(|it| &it.0.resolution.actions).filter_map(|action| match action {
        AdminAction::Register(RegistryChange::Asset(it)) => Some(it),
        AdminAction::ChangeClearing(change) => change.new_asset(),
        _ => None,
    });
    let (same, others): (Vec<_>, Vec<_>) = proposed.partition(|it| it.code == code);
    let highest = known.iter().map(|it| it.id.get()).max().unwrap_or(0);
    let earlier = same.iter().map(|it| it.id).find(|id| known.iter().all(|it| it.id != *id));
    let mut later = (highest..=u32::MAX).skip(1).map(AssetId::new);
    Ok(earlier.or_else(|| later.find(|id| others.iter().all(|it| it.id != *id))))
}

/// The decimals with a doubt about them, or the reason why there are none.
pub fn choose(code: AssetCode, given: Option<u8>) -> Result<(u8, Option<String>), String> {
    if code.as_str().starts_with(PRIVATE_PREFIX) {
        return Ok((given.ok_or_else(|| format!("{code} is a private asset."))?, None));
    }
    let Some(currency) = Currency::from_code(code.as_str()) else {
        let doubt = unknown(code);
        return Ok((given.ok_or_else(|| doubt.clone())?, Some(doubt)));
    };
    let name = currency.name();
    match (given, currency.exponent().and_then(|it| u8::try_from(it).ok())) {
        (Some(given), Some(usual)) if given != usual => {
            let doubt = format!("{code} ({name}) has {usual} decimals in ISO 4217, not {given}.");
            Ok((given, Some(doubt)))
        }
        (Some(decimals), _) | (None, Some(decimals)) => Ok((decimals, None)),
        (None, None) => Err(format!("{code} ({name}) has no minor unit in ISO 4217.")),
    }
}

fn unknown(code: AssetCode) -> String {
    let named = |it: &Currency| format!("{} ({})", it.code(), it.name());
    let meant: Vec<_> = likely_meant(code.as_str()).iter().map(named).collect();
    match meant.is_empty() {
        true => format!("{code} is no currency of ISO 4217."),
        false => format!("{code} is no currency of ISO 4217: did you mean {}?", meant.join(" or ")),
    }
}

/// The codes with the same letters in another order, or else those with one other letter. The
/// currencies of many countries come first.
fn likely_meant(code: &str) -> Vec<Currency> {
    let letters = |code: &str| {
        let mut letters = code.as_bytes().to_vec();
        letters.sort_unstable();
        letters
    };
    let all = || (0..=NUMERIC_CODE_MAX).filter_map(Currency::from_numeric);
    let distance = |it: &Currency| strsim::osa_distance(it.code(), code);
    let mut meant: Vec<_> = all().filter(|it| letters(it.code()) == letters(code)).collect();
    if meant.iter().all(|it| distance(it) > 1) {
        meant.extend(all().filter(|it| distance(it) == 1));
    }
    meant.sort_by_key(|it| (std::cmp::Reverse(it.used_by().len()), it.code()));
    meant.truncate(SUGGESTIONS_MAX);
    meant
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(code: &str, given: Option<u8>) -> Result<(u8, Option<String>), String> {
        choose(code.parse().unwrap(), given)
    }

    #[test]
    fn the_default_is_that_of_iso_4217() {
        for (code, decimals) in [("GBP", 2), ("JPY", 0), ("KWD", 3), ("CLF", 4), ("ISK", 0)] {
            assert_eq!(chosen(code, None), Ok((decimals, None)), "{code}");
            assert_eq!(chosen(code, Some(decimals)), Ok((decimals, None)), "{code}");
        }
        for code in ["XAU", "X-MILES"] {
            assert_eq!(chosen(code, Some(6)), Ok((6, None)), "{code}");
            assert!(chosen(code, None).is_err(), "{code}");
        }
    }

    #[test]
    fn a_given_value_wins_with_a_warning() {
        let doubt = "JPY (Japanese yen) has 0 decimals in ISO 4217, not 2.";
        assert_eq!(chosen("JPY", Some(2)), Ok((2, Some(doubt.to_owned()))));
        let doubt = "GPB is no currency of ISO 4217: did you mean GBP (Pound sterling)?";
        assert_eq!(chosen("GPB", Some(2)), Ok((2, Some(doubt.to_owned()))));
        assert_eq!(chosen("GPB", None), Err(doubt.to_owned()));
    }

    #[test]
    fn a_mistyped_code_leads_to_the_meant_one() {
        for (typed, meant) in [("UDS", "USD"), ("ERU", "EUR"), ("EUT", "EUR"), ("JYP", "JPY")] {
            assert_eq!(likely_meant(typed)[0].code(), meant, "{typed}");
        }
        assert_eq!(chosen("QQQ", None), Err("QQQ is no currency of ISO 4217.".to_owned()));
    }
}
