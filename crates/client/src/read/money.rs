//! Money as people read and write it: decimals by the asset's scale, and its currency.

use thiserror::Error;
use tributary_chain::operation::AssetEntry;
use tributary_ledger::Balance;
use tributary_types::{Amount, AmountError, AssetId};
pub use tributary_verifier::{Money, with_commas};

use crate::connect::client::Client;

/// # Amounts as text
impl Client {
    /// `minor` units of an asset, to show to people.
    #[must_use]
    pub fn money(&self, minor: impl Into<Balance>, asset: AssetId) -> Money {
        match self.asset_by_id(asset) {
            Some(entry) => Money::new(minor, entry),
            None => Money::of_unknown_asset(minor, asset),
        }
    }
}

/// An amount as it was typed. `250` is minor units. `2.50` must have exactly the decimals of its
/// currency, so that `1.250` is never taken for 1.25 when it meant 1,250.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AmountText {
    text: String,
    digits: Amount,
    decimals: usize,
}

/// Why a text is not an amount of a currency.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{0}")]
pub struct AmountTextError(String);

impl std::str::FromStr for AmountText {
    type Err = AmountTextError;

    fn from_str(text: &str) -> Result<Self, AmountTextError> {
        let (whole, fraction) = match text.split_once('.') {
            Some((whole, fraction)) if !whole.is_empty() && !fraction.is_empty() => {
                (whole, fraction)
            }
            _ => (text, ""),
        };
        match format!("{whole}{fraction}").parse() {
            Ok(digits) => Ok(Self { text: text.to_owned(), digits, decimals: fraction.len() }),
            Err(AmountError::NotDigits(_)) => Err(AmountTextError(format!(
                "{text:?} is no amount: write 2.50, or 250 for minor units, without sign or commas"
            ))),
            Err(error) => Err(AmountTextError(error.to_string())),
        }
    }
}

impl AmountText {
    /// The amount, if it was typed in minor units and so does not depend on the currency.
    #[must_use]
    pub fn as_minor(&self) -> Option<Amount> {
        (self.decimals == 0).then_some(self.digits)
    }

    /// The amount in minor units of `asset`.
    ///
    /// # Errors
    /// [`AmountTextError`] if the text has decimals, but not as many as the asset.
    pub fn in_asset(&self, asset: &AssetEntry) -> Result<Amount, AmountTextError> {
        if self.decimals == 0 || self.decimals == usize::from(asset.scale) {
            return Ok(self.digits);
        }
        let AssetEntry { code, scale, .. } = asset;
        let example = Money::new(Amount::new(250), asset).decimal();
        Err(AmountTextError(format!(
            "amount {}: {code} has exactly {scale} decimals, as in {example}",
            self.text
        )))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn asset(scale: u8) -> AssetEntry {
        AssetEntry { id: AssetId::new(1), code: "XTS".parse().unwrap(), scale }
    }

    #[test]
    fn money_has_its_decimals_thousands_and_currency() {
        for (minor, scale, shown) in [
            ("5402318", 2, "54,023.18 XTS"),
            ("0", 2, "0.00 XTS"),
            ("-5", 2, "-0.05 XTS"),
            ("-10000", 2, "-100.00 XTS"),
            ("1234567", 0, "1,234,567 XTS"),
            ("1250", 3, "1.250 XTS"),
        ] {
            let minor: Balance = minor.parse().unwrap();
            assert_eq!(Money::new(minor, &asset(scale)).to_string(), shown);
        }
    }

    #[test]
    fn decimals_must_be_exactly_those_of_the_currency() {
        let read = |text: &str, scale| {
            text.parse::<AmountText>().and_then(|it| it.in_asset(&asset(scale))).map(Amount::get)
        };
        assert_eq!([read("2.50", 2), read("250", 2), read("250", 0)], [Ok(250), Ok(250), Ok(250)]);
        for wrong in ["2.5", "1.250", "2,50", "1,250.00", "2.", ".50", "-2.50", "1e3", "1.2.3", ""]
        {
            assert!(read(wrong, 2).is_err(), "{wrong}");
        }
        assert!(read("2.50", 0).is_err());
        for minor in [0, 1, 999, 1_000, u128::MAX] {
            for scale in [0, 1, 2, 18, u8::MAX] {
                let text = Money::new(Amount::new(minor), &asset(scale)).decimal();
                assert_eq!(read(&text, scale), Ok(minor));
            }
        }
    }
}
