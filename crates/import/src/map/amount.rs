//! Amounts as files write them. The result is in minor units, and below zero for a negative one.
//!
//! Nothing is rounded, and nothing that has two readings is guessed.

use serde::Deserialize;

use crate::limits::AMOUNT_MAX;
use crate::source::shown;

/// What may stand between groups of digits, besides the mark that is not the decimal one.
const GAPS: [char; 5] = [' ', '\u{a0}', '\u{202f}', '\'', '’'];

const DECIMALS_WAY_OUT: &str =
    "; if all amounts are in major units, name the column amount and use --map decimal";

/// The decimal mark.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Mark {
    Point,
    Comma,
}

/// Digits alone, perhaps after a minus sign.
pub fn minor(text: &str) -> Result<i128, String> {
    let digits = text.strip_prefix('-').unwrap_or(text);
    if !is_digits(digits) {
        let is_decimal = digits.contains(['.', ',']) && decimal(digits, None, 2).is_ok();
        let way_out = if is_decimal { DECIMALS_WAY_OUT } else { "" };
        return Err(format!(
            "amount {} is not a whole number of minor units (digits only){way_out}",
            shown(text)
        ));
    }
    signed(text, digits, digits.len() < text.len())
}

/// An amount in major units of a currency with `scale` decimals. Without `mark`, either is read.
pub fn decimal(text: &str, mark: Option<Mark>, scale: u8) -> Result<i128, String> {
    let wrong = |why: &str| format!("amount {} {why}", shown(text));
    let (number, is_negative) = without_sign(text);
    let two_readings = "has two readings; say which with --decimal-mark point or comma";
    let (mark, other) =
        match mark.or_else(|| only_mark(number)).ok_or_else(|| wrong(two_readings))? {
            Mark::Point => ('.', ','),
            Mark::Comma => (',', '.'),
        };
    let (whole, fraction) = number.split_once(mark).unwrap_or((number, "0"));
    let groups: Vec<_> = whole.split(|it| it == other || GAPS.contains(&it)).collect();
    let is_grouped = match &groups[..] {
        // In India the groups before the last one have two digits.
        [first, between @ .., last] => {
            (first.len() <= 3 && !first.starts_with('0') && last.len() == 3)
                && [2, 3].iter().any(|size| between.iter().all(|group| group.len() == *size))
        }
        _ => true,
    };
    if !is_grouped || !groups.iter().copied().chain([fraction]).all(is_digits) {
        return Err(wrong(&format!("is no number like 1234{mark}50")));
    }
    let (fraction, scale) = (fraction.trim_end_matches('0'), usize::from(scale));
    if fraction.len() > scale {
        return Err(wrong(&format!("has more than the {scale} decimals of its currency")));
    }
    signed(text, &format!("{}{fraction:0<scale$}", groups.concat()), is_negative)
}

/// The mark of an amount that has two readings, such as `1.250`, in the export of a provider that
/// mostly writes `usual`. The currency must agree: three digits are decimals only if it has as many.
pub fn usual_mark(text: &str, usual: Mark, scale: u8) -> Option<Mark> {
    let are_decimals = text.contains(if usual == Mark::Point { '.' } else { ',' });
    (has_two_readings(text) && are_decimals == (scale >= 3)).then_some(usual)
}

pub fn has_two_readings(text: &str) -> bool {
    only_mark(without_sign(text).0).is_none()
}

/// The number, and whether it is negative.
fn without_sign(text: &str) -> (&str, bool) {
    let in_brackets = || text.strip_prefix('(')?.strip_suffix(')');
    let negative = text.strip_prefix(['-', '−']).or(text.strip_suffix('-')).or_else(in_brackets);
    (negative.or(text.strip_prefix('+')).unwrap_or(text), negative.is_some())
}

/// The decimal mark, if the number has one reading.
fn only_mark(number: &str) -> Option<Mark> {
    let Some(at) = number.rfind(['.', ',']) else { return Some(Mark::Point) };
    let (before, last, after) = (&number[..at], &number[at..=at], &number[at + 1..]);
    let (own, other) =
        if last == "." { (Mark::Point, Mark::Comma) } else { (Mark::Comma, Mark::Point) };
    if before.contains(last) {
        return Some(other);
    }
    let may_be_thousands = after.len() == 3 && before.len() <= 3 && !before.starts_with('0');
    (!may_be_thousands).then_some(own)
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn signed(text: &str, digits: &str, is_negative: bool) -> Result<i128, String> {
    match digits.parse::<i128>() {
        Ok(size) if size.unsigned_abs() <= AMOUNT_MAX => Ok(if is_negative { -size } else { size }),
        _ => Err(format!("amount {} is above the limit of 2^80 minor units", shown(text))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_decimal_amount_is_exact_or_refused() {
        let (point, comma) = (Some(Mark::Point), Some(Mark::Comma));
        for (text, mark, scale, expected) in [
            ("12.5", None, 2, 1_250),
            ("-75,57", None, 2, -7_557),
            ("1,653.75", None, 2, 165_375),
            ("1.653,75", None, 2, 165_375),
            ("1\u{a0}653,75", None, 2, 165_375),
            ("1,234,567", None, 0, 1_234_567),
            ("12,34,567.00", None, 2, 123_456_700),
            ("(3.00)", None, 2, -300),
            ("3.00-", None, 2, -300),
            ("0.125", None, 3, 125),
            ("1,250", point, 2, 125_000),
            ("1,250", comma, 2, 125),
            ("500.00", point, 0, 500),
        ] {
            assert_eq!(decimal(text, mark, scale), Ok(expected), "{text}");
        }
        for (text, mark) in [
            ("1,250", None),
            ("1.250", None),
            ("12,50", point),
            ("12.50", comma),
            ("0,125", point),
            ("1.255", point),
            ("1.25E+05", None),
            ("£5", None),
            ("--5", None),
            ("5.", None),
            ("", None),
            ("99999999999999999999999999", None),
        ] {
            assert!(decimal(text, mark, 2).is_err(), "{text}");
        }
    }
}
