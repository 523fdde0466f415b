//! A rate is an exact fraction. An amount is rounded once, in the dealer's favour.

use std::cmp::Ordering;
use std::num::NonZeroU128;
use std::str::FromStr;

use num_bigint::BigUint;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::Amount;

/// The significant digits of [`Rate::decimal`].
const SHOWN_DIGITS: usize = 7;

/// So many units are given for so many units. It is in its lowest terms.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Fraction", into = "Fraction")]
pub struct Rate {
    gives: NonZeroU128,
    takes: NonZeroU128,
}

#[derive(Serialize, Deserialize)]
struct Fraction {
    gives: Amount,
    takes: Amount,
}

/// A text is no rate.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{0:?} is no rate: write a number above zero, such as 1.0939")]
pub struct RateTextError(String);

impl Rate {
    /// One for one.
    pub const ONE: Self = Self { gives: NonZeroU128::MIN, takes: NonZeroU128::MIN };

    /// `None` if one of them is zero.
    #[must_use]
    pub fn new(gives: u128, takes: u128) -> Option<Self> {
        let common = greatest_common_divisor(gives, takes).max(1);
        Some(Self {
            gives: NonZeroU128::new(gives / common)?,
            takes: NonZeroU128::new(takes / common)?,
        })
    }

    /// What it gives for an amount, rounded down. `None` beyond 128 bits.
    #[must_use]
    pub fn gives_for(self, taken: Amount) -> Option<Amount> {
        let (gives, takes) = (self.gives.get(), self.takes.get());
        let large = || u128::try_from(BigUint::from(taken.get()) * gives / takes).ok();
        taken.get().checked_mul(gives).map(|it| it / takes).or_else(large).map(Amount::new)
    }

    /// The least amount for which it gives at least `given`. `None` beyond 128 bits.
    #[must_use]
    pub fn takes_for(self, given: Amount) -> Option<Amount> {
        let (gives, takes) = (self.gives.get(), self.takes.get());
        let large =
            || u128::try_from((BigUint::from(given.get()) * takes + (gives - 1)) / gives).ok();
        given.get().checked_mul(takes).map(|it| it.div_ceil(gives)).or_else(large).map(Amount::new)
    }

    /// The opposite direction.
    #[must_use]
    pub const fn inverse(self) -> Self {
        Self { gives: self.takes, takes: self.gives }
    }

    /// One rate after the other. `None` if that needs more than 128 bits.
    #[must_use]
    pub fn times(self, other: Self) -> Option<Self> {
        let one = Self::new(self.gives.get(), other.takes.get())?;
        let two = Self::new(other.gives.get(), self.takes.get())?;
        Some(Self {
            gives: one.gives.checked_mul(two.gives)?,
            takes: one.takes.checked_mul(two.takes)?,
        })
    }

    /// What is left of one after this share, such as a spread. `None` unless the share is below one.
    #[must_use]
    pub fn rest_of_one(self) -> Option<Self> {
        Self::new(self.takes.get().checked_sub(self.gives.get())?, self.takes.get())
    }

    /// A rate between minor units as one between whole units, such as `1.190348`. It is cut off after seven
    /// significant digits. `scales` are the decimals of the currencies that it takes and gives.
    #[must_use]
    pub fn decimal(self, scales: (u8, u8)) -> String {
        let power = |exponent: u8| BigUint::from(10_u8).pow(exponent.into());
        let (gives, takes) =
            (power(scales.0) * self.gives.get(), power(scales.1) * self.takes.get());
        let (mut text, mut rest) = ((&gives / &takes).to_string(), gives % &takes);
        let significant = |text: &str| text.trim_start_matches(['0', '.']).replace('.', "").len();
        text.push('.');
        while rest != BigUint::ZERO && significant(&text) < SHOWN_DIGITS {
            rest *= 10_u8;
            text += &(&rest / &takes).to_string();
            rest %= &takes;
        }
        text.trim_end_matches('.').to_owned()
    }
}

/// The higher rate gives more.
impl Ord for Rate {
    fn cmp(&self, other: &Self) -> Ordering {
        let product = |one: &Self, two: &Self| BigUint::from(one.gives.get()) * two.takes.get();
        product(self, other).cmp(&product(other, self))
    }
}

impl PartialOrd for Rate {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// A decimal number, such as `174.01`.
impl FromStr for Rate {
    type Err = RateTextError;

    fn from_str(text: &str) -> Result<Self, RateTextError> {
        let (whole, fraction) = text.split_once('.').unwrap_or((text, "0"));
        let digits = format!("{whole}{fraction}").parse::<Amount>().ok();
        let unit = u32::try_from(fraction.len()).ok().and_then(|it| 10_u128.checked_pow(it));
        let parts = digits.zip(unit).filter(|_| !whole.is_empty() && !fraction.is_empty());
        let rate = parts.and_then(|(digits, unit)| Self::new(digits.get(), unit));
        rate.ok_or_else(|| RateTextError(text.to_owned()))
    }
}

impl TryFrom<Fraction> for Rate {
    type Error = &'static str;

    fn try_from(Fraction { gives, takes }: Fraction) -> Result<Self, &'static str> {
        Self::new(gives.get(), takes.get()).ok_or("both amounts of a rate must be above zero")
    }
}

impl From<Rate> for Fraction {
    fn from(Rate { gives, takes }: Rate) -> Self {
        Self { gives: Amount::new(gives.get()), takes: Amount::new(takes.get()) }
    }
}

const fn greatest_common_divisor(one: u128, other: u128) -> u128 {
    if other == 0 { one } else { greatest_common_divisor(other, one % other) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rate(text: &str) -> Rate {
        text.parse().unwrap()
    }

    #[test]
    fn amounts_are_rounded_in_the_dealers_favour_at_every_size() {
        let third = Rate::new(2, 6).unwrap();
        assert_eq!(third.gives_for(Amount::new(11)), Some(Amount::new(3)));
        assert_eq!(third.inverse().takes_for(Amount::new(10)), Some(Amount::new(4)));
        let (nearly_one, large) =
            (Rate::new(u128::MAX - 1, u128::MAX).unwrap(), Amount::new(1 << 80));
        assert_eq!(nearly_one.gives_for(large), Some(Amount::new((1 << 80) - 1)));
        assert_eq!(nearly_one.takes_for(large), Some(Amount::new((1 << 80) + 1)));
        assert_eq!(third.takes_for(Amount::new(u128::MAX)), None);
    }

    #[test]
    fn texts_are_exact_and_are_shown_between_whole_units() {
        assert_eq!(rate("0.004").rest_of_one(), Some(rate("0.996")));
        assert_eq!(rate("1").rest_of_one(), None);
        assert_eq!(rate("2.5").times(rate("0.4")), Some(Rate::ONE));
        assert!(rate("0.83673") < rate("0.8368"));
        assert_eq!(rate("0.83673").inverse().decimal((2, 2)), "1.195128");
        assert_eq!(rate("1.7401").decimal((2, 0)), "174.01");
        assert_eq!(rate("1.7401").inverse().decimal((0, 2)), "0.005746796");
        assert_eq!(rate("200").decimal((0, 0)), "200");
        for wrong in ["", "0", "0.0", "-1", "1,5", ".5", "5.", "1e3", "N/A", "1.2.3"] {
            assert!(wrong.parse::<Rate>().is_err(), "{wrong}");
        }
    }
}
