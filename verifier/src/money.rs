//! Money as people read it: decimals by the asset's scale, and its currency.

use std::fmt;

use tributary_chain::operation::AssetEntry;
use tributary_ledger::Balance;
use tributary_types::AssetId;

/// An amount with its asset. It displays as `54,023.18 GBP`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Money {
    minor: Balance,
    /// The asset, or its number if it is not known.
    asset: Result<AssetEntry, AssetId>,
}

impl Money {
    /// `minor` units of `asset`.
    #[must_use]
    pub fn new(minor: impl Into<Balance>, asset: &AssetEntry) -> Self {
        Self { minor: minor.into(), asset: Ok(asset.clone()) }
    }

    /// `minor` units of an asset of which only the number is known.
    #[must_use]
    pub fn of_unknown_asset(minor: impl Into<Balance>, asset: AssetId) -> Self {
        Self { minor: minor.into(), asset: Err(asset) }
    }

    /// The amount in minor units.
    #[must_use]
    pub const fn minor(&self) -> Balance {
        self.minor
    }

    /// The number alone, without separators of thousands: `54023.18`.
    #[must_use]
    pub fn decimal(&self) -> String {
        self.number(str::to_owned)
    }

    fn number(&self, write_whole: fn(&str) -> String) -> String {
        let scale = self.asset.as_ref().map_or(0, |asset| usize::from(asset.scale));
        let digits = format!("{:0>1$}", self.minor.to_string().trim_start_matches('-'), scale + 1);
        let (whole, fraction) = digits.split_at(digits.len() - scale);
        let mut text = String::from(if self.minor.is_negative() { "-" } else { "" });
        text.push_str(&write_whole(whole));
        if scale > 0 {
            text.extend([".", fraction]);
        }
        text
    }
}

/// Puts a comma between the thousands of a row of digits: `54,023`.
#[must_use]
pub fn with_commas(digits: &str) -> String {
    let mut text = String::new();
    for (index, digit) in digits.char_indices() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

impl fmt::Display for Money {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&match &self.asset {
            Ok(asset) => format!("{} {}", self.number(with_commas), asset.code),
            Err(number) => format!("{} minor units of asset {number}", self.number(with_commas)),
        })
    }
}
