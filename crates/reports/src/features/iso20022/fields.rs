//! The fields that several messages have.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use tributary_client::{Amount, AssetCode, InstitutionId, Reference, TimeMs};
use uuid::{Builder, Uuid, Variant, Version};

use super::element::{Element, Invalid};
use crate::show::times::parse_time;
use crate::show::xml::DIGITS_MAX;

/// The schemas' limits, in characters.
pub(super) const ID_MAX: usize = 35;
pub(super) const NAME_MAX: usize = 140;
pub(super) const REASON_MAX: usize = 105;
const ACCOUNT_MAX: usize = 34;
const DECIMALS_MAX: u32 = 5;

/// The unique end-to-end reference of a transfer: a UUID of version 4.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Uetr(Uuid);

/// The texts by which a message names a bank: its BIC, its id in a clearing system, and another id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Agent {
    pub bic: Option<String>,
    pub ids: Vec<String>,
}

/// Its fraction has no zero at the end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DecimalAmount {
    digits: u64,
    decimals: u32,
    pub currency: AssetCode,
}

impl FromStr for Uetr {
    type Err = Invalid;

    fn from_str(text: &str) -> Result<Self, Invalid> {
        let is_uetr = |it: &Uuid| {
            (it.get_version(), it.get_variant()) == (Some(Version::Random), Variant::RFC4122)
                && it.to_string() == text
        };
        let rule = || Invalid("a UETR is a UUID of version 4, in small letters".to_owned());
        Uuid::try_parse(text).ok().filter(is_uetr).map(Self).ok_or_else(rule)
    }
}

impl TryFrom<String> for Uetr {
    type Error = Invalid;

    fn try_from(text: String) -> Result<Self, Invalid> {
        text.parse()
    }
}

impl From<Uetr> for String {
    fn from(uetr: Uetr) -> Self {
        uetr.to_string()
    }
}

impl fmt::Display for Uetr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Uetr {
    /// For a transfer that has none. It must never change, or a retry pays again.
    pub fn derived(sender: InstitutionId, transaction_id: &str) -> Self {
        let input = [&sender.get().to_be_bytes()[..], transaction_id.as_bytes()].concat();
        let hash = blake3::derive_key("tributary iso20022 uetr 1", &input);
        Self(Builder::from_random_bytes(std::array::from_fn(|it| hash[it])).into_uuid())
    }

    /// That of the transfer and of its returns in the ledger.
    pub const fn reference(self) -> Reference {
        Reference(self.0.into_bytes())
    }
}

impl Agent {
    pub(super) fn read(agent: &Element) -> Result<Self, Invalid> {
        let id = |path| agent.get("FinInstnId")?.optional(path, ID_MAX);
        let ids = [id("ClrSysMmbId/MmbId")?, id("Othr/Id")?].into_iter().flatten().collect();
        Ok(Self { bic: id("BICFI")?, ids })
    }

    pub(super) fn at(element: &Element, path: &str) -> Result<Option<Self>, Invalid> {
        element.find(path)?.map(Self::read).transpose()
    }

    /// The most exact first. The first eight characters of a BIC name the bank without its branch.
    pub fn texts(&self) -> impl Iterator<Item = &str> {
        let bic = self.bic.as_deref();
        bic.into_iter()
            .chain(bic.and_then(|it| it.get(..8)))
            .chain(self.ids.iter().map(String::as_str))
    }
}

impl DecimalAmount {
    pub(super) fn read(element: &Element) -> Result<Self, Invalid> {
        let wrong = |rule| Invalid(format!("{} must have {rule}", element.name));
        let code = element.attributes.iter().find(|it| it.0 == "Ccy").map(|it| it.1.as_str());
        let code = code.filter(|it| it.len() == 3 && it.bytes().all(|it| it.is_ascii_uppercase()));
        let currency = code.and_then(|it| it.parse().ok());
        let currency = currency.ok_or_else(|| wrong("a Ccy of three capital letters"))?;
        let (digits, decimals) = number(element)?;
        Ok(Self { digits, decimals, currency })
    }

    /// In the unit of [`exact_value`].
    pub(super) fn exact_value(self) -> u128 {
        scaled((self.digits, self.decimals))
    }

    /// In minor units of a currency with `scale` decimals. `None` if it would have to be rounded.
    pub fn in_minor_units(self, scale: u8) -> Option<Amount> {
        let factor = 10_u128.checked_pow(u32::from(scale).checked_sub(self.decimals)?)?;
        factor.checked_mul(self.digits.into()).map(Amount::new)
    }
}

impl fmt::Display for DecimalAmount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}e-{} {}", self.digits, self.decimals, self.currency)
    }
}

/// A number in units of the last decimal that an amount can have.
pub(super) fn exact_value(element: &Element) -> Result<u128, Invalid> {
    number(element).map(scaled)
}

fn scaled((digits, decimals): (u64, u32)) -> u128 {
    u128::from(digits) * 10_u128.pow(DECIMALS_MAX - decimals)
}

/// The digits of a number, and how many of them are decimals.
fn number(element: &Element) -> Result<(u64, u32), Invalid> {
    let text = element.text.trim_ascii();
    let text = text.strip_prefix('+').unwrap_or(text);
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let fraction = fraction.trim_end_matches('0');
    let digits = format!("0{whole}{fraction}");
    let is_number = text.contains(|it: char| it.is_ascii_digit())
        && digits.bytes().all(|it| it.is_ascii_digit())
        && digits.trim_start_matches('0').len() <= DIGITS_MAX;
    match (digits.parse(), u32::try_from(fraction.len())) {
        (Ok(digits), Ok(decimals @ ..=DECIMALS_MAX)) if is_number => Ok((digits, decimals)),
        _ => Err(Invalid(format!(
            "{} must have a number of at most 18 digits and 5 decimals, such as 20.00",
            element.name
        ))),
    }
}

/// A time without an offset counts as UTC.
pub(super) fn time(element: &Element, path: &str) -> Result<TimeMs, Invalid> {
    let text = element.get(path)?.text.trim_ascii();
    let parsed = parse_time(text).or_else(|_| parse_time(&format!("{text}Z")));
    parsed.map_err(|rule| Invalid(format!("{path}: {rule}")))
}

/// The IBAN or other id of the account at `path`.
pub(super) fn account(element: &Element, path: &str) -> Result<String, Invalid> {
    let id = |form| element.optional(&format!("{path}/{form}"), ACCOUNT_MAX);
    match (id("IBAN")?, id("Othr/Id")?) {
        (Some(only), None) | (None, Some(only)) => Ok(only),
        _ => {
            Err(Invalid(format!("{} must have either {path}/IBAN or {path}/Othr/Id", element.name)))
        }
    }
}

/// A text that fits a field of so many characters. `None` if nothing is left of it.
pub(super) fn fitted(text: &str, characters_max: usize) -> Option<String> {
    let printable =
        text.chars().filter(|it| !it.is_control() && *it < '\u{fffe}' || *it > '\u{ffff}');
    Some(printable.take(characters_max).collect::<String>()).filter(|it| !it.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_derived_uetr_never_changes() {
        let uetr = Uetr::derived("7".parse().unwrap(), "TX-1");
        assert_eq!(uetr, "4e2942e8-d7b5-4382-8b63-107878676290".parse::<Uetr>().unwrap());
    }

    #[test]
    fn an_amount_is_never_rounded() {
        let read = |text: &str| {
            DecimalAmount::read(&Element::parse(format!("<A Ccy='GBP'>{text}</A>").as_bytes())?)
        };
        for (text, scale, minor) in [
            ("20", 2, Some(2_000)),
            (" +20.5 ", 2, Some(2_050)),
            (".050000000", 2, Some(5)),
            ("0.001", 2, None),
            ("100.00", 0, Some(100)),
            ("1.5", 0, None),
            ("999999999999999999", 38, None),
        ] {
            assert_eq!(read(text).unwrap().in_minor_units(scale), minor.map(Amount::new), "{text}");
        }
        for wrong in ["", ".", "-1", "1e3", "1,00", "1.2.3", "0.000001", "1000000000000000000"] {
            assert!(read(wrong).is_err(), "{wrong}");
        }
    }
}
