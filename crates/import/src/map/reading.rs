//! What one record says by the map: its kind, amount, currency and time.

use std::borrow::Cow;

use csv::StringRecord;
use iso_currency::Currency;
use tributary_client::{Amount, AssetEntry};

use super::Map;
use super::amount::{self, Mark};
use super::field::{Column, Field, NO_COLUMN};
use super::rule::{Meaning, Rule, Sign};
use super::timeline::{Readings, Timeline};
use crate::limits::REFERENCE_BYTES_MAX;
use crate::rows::{RowKind, parse_currency};
use crate::source::shown;

/// To tell the sign of an amount in a currency that the cluster does not have.
const SCALE_OF_UNKNOWN: u8 = 4;
const ADD_A_RULE: &str = "add a rule to a map of your own (see --print-map)";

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
    pub(super) time: Option<Readings>,
    /// The index of the rule that fits it.
    rule: Option<usize>,
}

/// The amount of a record.
struct Money<'a, 'c> {
    minor: Result<i128, String>,
    currency: &'c str,
    /// If the cluster has the currency.
    asset: Option<&'a AssetEntry>,
}

impl Map {
    /// Only a row that would be paid needs a valid time, and a currency of the cluster.
    pub(crate) fn read<'a>(
        &self,
        (line, cells): (u32, &StringRecord),
        assets: &'a [AssetEntry],
        timeline: &mut Timeline,
    ) -> Result<Reading<'a>, Fault> {
        let time = || timeline.read(&self.time.value(cells, ""), line, self.dates);
        let time = self.time.is_set().then(time).transpose();
        self.check_known(cells)?;
        let (field, row_currency) = (self.amount_field(), self.currency.value(cells, ""));
        let Money { minor, currency, asset } = self.money(cells, &row_currency, assets);
        let sign =
            minor.as_ref().ok().map(|it| if *it < 0 { Sign::Negative } else { Sign::Positive });
        let rule = self.rules.iter().position(|rule| {
            rule.sign.is_none_or(|wanted| Some(wanted) == sign) && rule.fits(cells)
        });
        if let Some(index) = rule.filter(|index| self.rules[*index].is == Meaning::Ignored) {
            return Ok(Reading::Ignored(index, minor.ok().zip(asset)));
        }
        let minor = minor.map_err(|reason| fault(field, cells, reason))?;
        let kind = self.kind_of(cells, rule, minor)?;
        let wrong_amount = |why: &str| {
            Err(fault(field, cells, format!("amount {} {why}", shown(&field.value(cells, "")))))
        };
        if minor == 0 || (minor < 0 && (kind == RowKind::Payment || self.kind.is_set())) {
            return wrong_amount("is not above zero");
        }
        if !currency.eq_ignore_ascii_case(&row_currency) {
            let (own, other) = (shown(currency), shown(&row_currency));
            return wrong_amount(&format!("is in {own}, but the payment is in {other}"));
        }
        let asset = asset.ok_or_else(|| self.without_asset(cells, currency))?;
        let time = time.map_err(|reason| fault(&self.time, cells, reason))?;
        let amount = Amount::new(minor.unsigned_abs());
        Ok(Reading::Row(Booking { kind, amount, asset, time, rule }))
    }

    pub(crate) fn reference_of<'a>(
        &'a self,
        booking: &Booking<'_>,
        cells: &'a StringRecord,
    ) -> Result<Cow<'a, str>, Fault> {
        let own = booking.rule.map(|index| &self.rules[index].reference);
        let field = own.filter(|field| field.is_set()).unwrap_or(&self.reference);
        let time = match booking.time.filter(|_| field.has_time()) {
            None => String::new(),
            // Clusters keep references for a long time, so this text never changes.
            Some([moment, other]) if moment == other => {
                let time = moment.local;
                format!("{}T{:02}:{:02}", time.date(), time.hour(), time.minute())
            }
            Some(_) => {
                let text = shown(&self.time.value(cells, ""));
                let reason = format!("{text} has two readings; say which with --dates");
                return Err(fault(&self.time, cells, reason));
            }
        };
        let first = field.alternatives(cells, (booking.asset.code.as_str(), &time)).next();
        Ok(first.map(|(text, _)| text).unwrap_or_default())
    }

    /// What the report says of the rows that each rule ignores.
    pub(crate) fn reasons(&self) -> Vec<String> {
        (0..self.rules.len()).map(|index| self.reason(index)).collect()
    }

    fn reason(&self, rule: usize) -> String {
        self.rules[rule].reason.clone().unwrap_or_else(|| format!("rule {} of the map", rule + 1))
    }

    /// What the report says of the file's form.
    pub(crate) fn note(&self) -> Option<String> {
        self.note.clone()
    }

    fn check_known(&self, cells: &StringRecord) -> Result<(), Fault> {
        let is_known = |column: &Column| {
            self.rules.iter().filter_map(|rule| rule.condition_on(column)).any(|it| it.fits(cells))
        };
        let Some(column) = self.known.iter().find(|it| !is_known(it)) else { return Ok(()) };
        let reason = format!("the map does not know {}; {ADD_A_RULE}", shown(column.cell(cells)));
        Err(Fault::Row(column.name.clone(), reason))
    }

    /// The first alternative of the amount that is not zero.
    fn money<'a, 'c>(
        &'c self,
        cells: &'c StringRecord,
        row_currency: &'c str,
        assets: &'a [AssetEntry],
    ) -> Money<'a, 'c> {
        let asset_of =
            |code: &str| assets.iter().find(|it| it.code.as_str().eq_ignore_ascii_case(code));
        let mut zero = None;
        for (text, column) in self.amount_field().alternatives(cells, ("", "")) {
            let is_it = |amounts: &Column| column.is_some_and(|it| it.key == amounts.key);
            let own = self.currency_of.iter().find(|(amounts, _)| is_it(amounts));
            let own = own.map(|(_, currency)| currency.cell(cells)).filter(|it| !it.is_empty());
            let currency = own.unwrap_or(row_currency);
            let asset = asset_of(currency);
            let money = Money { minor: self.minor(&text, asset), currency, asset };
            if money.minor != Ok(0) {
                return money;
            }
            zero.get_or_insert(money);
        }
        zero.unwrap_or_else(|| {
            let minor = Err("the amount is missing".to_owned());
            Money { minor, currency: row_currency, asset: asset_of(row_currency) }
        })
    }

    fn minor(&self, text: &str, asset: Option<&AssetEntry>) -> Result<i128, String> {
        if !self.amount.is_set() {
            return amount::minor(text);
        }
        let mark = self.decimal.or_else(|| match asset {
            Some(asset) => amount::usual_mark(text, self.usual_decimal?, asset.scale),
            // Only the sign is used.
            None => amount::has_two_readings(text).then_some(Mark::Point),
        });
        amount::decimal(text, mark, asset.map_or(SCALE_OF_UNKNOWN, |asset| asset.scale))
    }

    fn kind_of(
        &self,
        cells: &StringRecord,
        rule: Option<usize>,
        minor: i128,
    ) -> Result<RowKind, Fault> {
        match rule.map(|index| (index, &self.rules[index])) {
            Some((_, Rule { is: Meaning::Payment, .. })) => Ok(RowKind::Payment),
            Some((_, Rule { is: Meaning::Refund, .. })) => Ok(RowKind::Refund),
            Some((index, rule)) => {
                let column = rule.conditions.first().map_or(NO_COLUMN, |it| &it.column.name);
                Err(Fault::Row(column.to_owned(), self.reason(index)))
            }
            None if !self.rules.is_empty() => Err(self.without_rule(cells)),
            None if self.kind.is_set() => match self.kind.value(cells, "") {
                word if word.eq_ignore_ascii_case("payment") => Ok(RowKind::Payment),
                word if word.eq_ignore_ascii_case("refund") => Ok(RowKind::Refund),
                word => {
                    let reason = format!("{} is neither payment nor refund", shown(&word));
                    Err(fault(&self.kind, cells, reason))
                }
            },
            None if minor < 0 => Ok(RowKind::Refund),
            None => Ok(RowKind::Payment),
        }
    }

    fn without_rule(&self, cells: &StringRecord) -> Fault {
        let conditions = self.rules.iter().flat_map(|rule| &rule.conditions);
        let first = conditions.map(|it| &it.column).take(usize::from(self.known.is_empty()));
        let columns: Vec<_> = self.known.iter().chain(first).collect();
        let values: Vec<_> = columns.iter().map(|column| shown(column.cell(cells))).collect();
        let values = if values.is_empty() { "a row".to_owned() } else { values.join(", ") };
        let amount = shown(&self.amount_field().value(cells, ""));
        let reason = format!("no rule of the map fits {values} with amount {amount}; {ADD_A_RULE}");
        Fault::Row(columns.first().map_or(NO_COLUMN, |it| &it.name).to_owned(), reason)
    }

    fn without_asset(&self, cells: &StringRecord, currency: &str) -> Fault {
        let code = match parse_currency(cut(currency)) {
            Ok(code) => code,
            Err(reason) => return fault(&self.currency, cells, reason),
        };
        let decimals = Currency::from_code(code.as_str()).and_then(Currency::exponent);
        let option = if decimals.is_some() { "" } else { " --decimals N" };
        Fault::File(format!(
            "the cluster has no asset {code}: an operator adds it with `assets add {code}{option}`"
        ))
    }
}

pub fn fault(field: &Field, cells: &StringRecord, reason: String) -> Fault {
    Fault::Row(field.column_name(cells).to_owned(), reason)
}

/// At most as much of a text as a reference may have.
pub fn cut(text: &str) -> &str {
    &text[..text.floor_char_boundary(REFERENCE_BYTES_MAX)]
}
