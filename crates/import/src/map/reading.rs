//! What one record says by the map: its kind, amount, currency and time.

use std::borrow::Cow;

use csv::StringRecord;
use time::PrimitiveDateTime;
use tributary_client::{Amount, AssetEntry};

use super::field::Field;
use super::timeline::Timeline;
use super::{Map, Meaning, Rule, Sign, amount, date};
use crate::limits::REFERENCE_BYTES_MAX;
use crate::rows::{RowKind, parse_currency};
use crate::source::shown;

/// To tell the sign of an amount in a currency that the cluster does not have.
const SCALE_OF_UNKNOWN: u8 = 4;

/// What is wrong with a record.
pub enum Fault {
    /// The column and the reason.
    Row(String, String),
    File(String),
}

/// What a record says, before it is compared with others.
pub enum Reading<'a> {
    Row(Booking<'a>),
    /// With the index of the rule.
    Ignored(usize, Option<(i128, &'a AssetEntry)>),
}

/// A record that is to be paid.
#[derive(Clone, Copy)]
pub struct Booking<'a> {
    pub kind: RowKind,
    pub amount: Amount,
    pub asset: &'a AssetEntry,
    pub(super) time: Option<PrimitiveDateTime>,
}

impl Map {
    /// Kind, amount and currency. Only a row that would be paid needs a currency of the cluster.
    pub(crate) fn read<'a>(
        &self,
        (_line, cells): (u32, &StringRecord),
        assets: &'a [AssetEntry],
        _timeline: &mut Timeline,
    ) -> Result<Reading<'a>, Fault> {
        let (map, field) = (self, self.amount_field());
        let text = map.currency.value(cells, "");
        let asset = assets.iter().find(|it| it.code.as_str().eq_ignore_ascii_case(&text));
        let amount = self.amount(cells, asset.map_or(SCALE_OF_UNKNOWN, |asset| asset.scale));
        let sign =
            amount.as_ref().ok().map(|it| if *it < 0 { Sign::Negative } else { Sign::Positive });
        let fitting = map.rules.iter().enumerate().find(|(_, rule)| {
            rule.sign.is_none_or(|wanted| Some(wanted) == sign) && rule.fits(cells)
        });
        if let Some((index, _)) = fitting.filter(|(_, rule)| rule.is == Meaning::Ignored) {
            return Ok(Reading::Ignored(index, amount.ok().zip(asset)));
        }
        let amount = amount.map_err(|reason| fault(field, cells, reason))?;
        let kind = match fitting {
            Some((_, rule)) if rule.is == Meaning::Refund => RowKind::Refund,
            Some(_) => RowKind::Payment,
            None if !map.rules.is_empty() => return Err(self.without_rule(cells)),
            None if map.kind.is_set() => match map.kind.value(cells, "") {
                word if word.eq_ignore_ascii_case("payment") => RowKind::Payment,
                word if word.eq_ignore_ascii_case("refund") => RowKind::Refund,
                word => {
                    let reason = format!("{} is neither payment nor refund", shown(&word));
                    return Err(fault(&map.kind, cells, reason));
                }
            },
            None if amount < 0 => RowKind::Refund,
            None => RowKind::Payment,
        };
        if amount == 0 || (amount < 0 && (kind == RowKind::Payment || map.kind.is_set())) {
            let reason = format!("amount {} is not above zero", shown(&field.value(cells, "")));
            return Err(fault(field, cells, reason));
        }
        let Some(asset) = asset else {
            let code = parse_currency(cut(&text)).map_err(|it| fault(&map.currency, cells, it))?;
            return Err(Fault::File(format!(
                "the cluster has no asset {code}: an operator adds it with `assets add {code} \
                 --decimals N`"
            )));
        };
        let time = map.time.is_set().then(|| date::parse(&map.time.value(cells, ""), map.dates));
        let time = time.transpose().map_err(|reason| fault(&map.time, cells, reason))?;
        Ok(Reading::Row(Booking { kind, amount: Amount::new(amount.unsigned_abs()), asset, time }))
    }

    pub(crate) fn reference_of<'a>(
        &'a self,
        booking: &Booking<'_>,
        cells: &'a StringRecord,
    ) -> Result<Cow<'a, str>, Fault> {
        Ok(self.reference.value(cells, booking.asset.code.as_str()))
    }

    /// What the report says of the rows that each rule ignores.
    pub(crate) fn reasons(&self) -> Vec<String> {
        let reason = |(number, rule): (usize, &Rule)| {
            rule.reason.clone().unwrap_or_else(|| format!("rule {number} of the map"))
        };
        (1..).zip(&self.rules).map(reason).collect()
    }

    /// What the report says of the file's form.
    pub(crate) fn note(&self) -> Option<String> {
        None
    }

    /// The first alternative that is not zero.
    fn amount(&self, cells: &StringRecord, scale: u8) -> Result<i128, String> {
        let parse = |text: Cow<'_, str>| match self.amount.is_set() {
            true => amount::decimal(&text, self.decimal, scale),
            false => amount::minor(&text),
        };
        let mut amounts = self.amount_field().values(cells, "").map(parse).peekable();
        amounts.peek().ok_or("the amount is missing")?;
        amounts.find(|amount| *amount != Ok(0)).unwrap_or(Ok(0))
    }

    fn without_rule(&self, cells: &StringRecord) -> Fault {
        let first = self.rules.iter().flat_map(|rule| &rule.conditions).next();
        let (column, value) =
            first.map_or(("of the map", ""), |(it, _)| (&it.name, it.cell(cells)));
        let amount = shown(&self.amount_field().value(cells, ""));
        let reason =
            format!("no rule of the map fits {} with amount {amount}; add one", shown(value));
        Fault::Row(column.to_owned(), reason)
    }
}

pub fn fault(field: &Field, cells: &StringRecord, reason: String) -> Fault {
    Fault::Row(field.column_name(cells).to_owned(), reason)
}

/// At most as much of a text as a reference may have.
pub fn cut(text: &str) -> &str {
    &text[..text.floor_char_boundary(REFERENCE_BYTES_MAX)]
}
