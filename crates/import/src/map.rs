//! A map says which columns make a payment. It is a TOML file; some come with the program.

pub(crate) mod amount;
pub(crate) mod date;
pub(crate) mod field;
pub(crate) mod layout;
pub(crate) mod reading;
pub(crate) mod rule;
pub(crate) mod timeline;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use serde::Deserialize;

pub use self::amount::Mark;
pub use self::date::First;
use self::field::{Column, Field, OneOrMany};
use self::layout::Layout;
use self::rule::{Lists, Rule};
use crate::limits::MAP_BYTES_MAX;

/// The maps that come with the program, by name. The first one is the default.
pub const BUILT_IN: [(&str, &str); 7] = [
    ("tributary", include_str!("../maps/tributary.toml")),
    ("decimal", include_str!("../maps/decimal.toml")),
    ("stripe", include_str!("../maps/stripe.toml")),
    ("paypal", include_str!("../maps/paypal.toml")),
    ("adyen", include_str!("../maps/adyen.toml")),
    ("sumup", include_str!("../maps/sumup.toml")),
    ("camt.053", include_str!("../maps/camt.053.toml")),
];

/// Further names of the map `camt.053`.
pub const CAMT_NAMES: [&str; 6] = ["camt", "camt.052", "camt.054", "camt052", "camt053", "camt054"];

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Map {
    pub(crate) reference: Field,
    pub(crate) currency: Field,
    #[serde(default)]
    pub(crate) amount: Field,
    #[serde(default)]
    pub(crate) amount_minor: Field,
    #[serde(default)]
    pub(crate) payer: Field,
    #[serde(default)]
    pub(crate) payee: Field,
    #[serde(default)]
    pub(crate) customer: Field,
    #[serde(default)]
    pub(crate) merchant: Field,
    #[serde(default)]
    pub(crate) payer_name: Field,
    #[serde(default)]
    pub(crate) payee_name: Field,
    #[serde(default)]
    pub(crate) customer_name: Field,
    #[serde(default)]
    pub(crate) merchant_name: Field,
    #[serde(default)]
    pub(crate) kind: Field,
    #[serde(default)]
    pub(crate) refund_of: Field,
    #[serde(default)]
    pub(crate) time: Field,
    pub(crate) decimal: Option<Mark>,
    /// Decides an amount that has two readings, where there is no `decimal`.
    usual_decimal: Option<Mark>,
    /// The column that has the currency of a column of amounts.
    #[serde(default, deserialize_with = "field::column_pairs")]
    currency_of: Vec<(Column, Column)>,
    #[serde(default)]
    pub(crate) dates: First,
    /// A merchant gets one payment under a reference, whichever customer a file names.
    #[serde(default)]
    unique: bool,
    /// A row is bad unless the rules name its value in each of these.
    #[serde(default)]
    known: Vec<Column>,
    #[serde(default)]
    lists: Lists,
    #[serde(default, rename = "rule")]
    pub(crate) rules: Vec<Rule>,
    #[serde(default, rename = "layout")]
    layouts: Vec<Layout>,
    /// Kinds of files that the map does not read, and the columns that tell them.
    #[serde(default)]
    unread: BTreeMap<String, Vec<String>>,
    /// Of the layout that the file has.
    #[serde(skip)]
    note: Option<String>,
}

impl Default for Map {
    fn default() -> Self {
        Self::parse(BUILT_IN[0].1).expect("a test reads every built-in map")
    }
}

impl Map {
    /// A built-in map by its name, or else a file.
    #[inline]
    pub fn load(name: &Path) -> Result<Self> {
        if let Some(text) = name.to_str().and_then(built_in) {
            return Self::parse(text);
        }
        let mut text = String::new();
        let read =
            File::open(name).and_then(|it| it.take(MAP_BYTES_MAX + 1).read_to_string(&mut text));
        let (shown, names) = (name.display(), BUILT_IN.map(|(name, _)| name).join(", "));
        let bytes =
            read.with_context(|| format!("{shown} is none of {names}, and no readable file"))?;
        ensure!(bytes as u64 <= MAP_BYTES_MAX, "{shown} has more than {MAP_BYTES_MAX} bytes");
        Self::parse(&text).with_context(|| format!("the map {shown}"))
    }

    #[inline]
    pub fn parse(text: &str) -> Result<Self> {
        let mut map: Self = toml::from_str(text)?;
        ensure!(map.amount.is_set() != map.amount_minor.is_set(), "give amount or amount_minor");
        let has_kind = map.kind.is_set();
        ensure!(!has_kind || map.rules.is_empty(), "give kind or rules, not both");
        let by_direction = [&map.payer, &map.payee, &map.payer_name, &map.payee_name];
        let by_role = [&map.customer, &map.merchant, &map.customer_name, &map.merchant_name];
        match (by_direction.map(Field::is_set), by_role.map(Field::is_set)) {
            ([true, true, ..], [false, false, false, false]) => ensure!(
                has_kind || !map.rules.is_empty(),
                "payer and payee need kind or rules; to go by the sign, give customer and merchant"
            ),
            ([false, false, false, false], [true, true, ..]) => {}
            _ => bail!("give either customer and merchant, or payer and payee"),
        }
        ensure!(map.reference.columns().next().is_some(), "reference needs a column: \"{{Name}}\"");
        for rule in &mut map.rules {
            rule.prepare(&map.lists).map_err(anyhow::Error::msg)?;
            let has_column = !rule.reference.is_set() || rule.reference.columns().next().is_some();
            ensure!(has_column, "the reference of a rule needs a column: \"{{Name}}\"");
            ensure!(map.time.is_set() || !rule.reference.has_time(), "{{$time}} needs time");
        }
        ensure!(!map.fields().any(Field::has_time), "{{$time}} is for the reference of a rule");
        ensure!(map.time.is_set() || !map.unique, "unique needs time");
        for column in &map.known {
            let is_named = map.rules.iter().any(|rule| rule.condition_on(column).is_some());
            ensure!(is_named, "known has the column {}, but no rule has", column.name);
        }
        Ok(map)
    }

    /// Replaces the map's merchant. `text` is a field: a name, which may have columns in it.
    pub fn set_merchant(&mut self, text: &str) -> Result<()> {
        ensure!(self.merchant.is_set(), "--merchant needs a map with a merchant: see --map");
        self.merchant =
            Field::try_from(OneOrMany(vec![text.to_owned()])).map_err(anyhow::Error::msg)?;
        self.merchant_name = Field::default();
        Ok(())
    }

    /// Replaces the map's decimal mark.
    pub fn set_decimal(&mut self, mark: Mark) -> Result<()> {
        ensure!(self.amount.is_set(), "--decimal-mark needs amounts with decimals: see --map");
        self.decimal = Some(mark);
        Ok(())
    }

    /// Replaces the map's order of dates, in every layout.
    pub fn set_dates(&mut self, first: First) -> Result<()> {
        ensure!(self.time.is_set(), "--dates needs a map with a time: see --map");
        self.dates = first;
        self.layouts.iter_mut().for_each(|layout| layout.dates = None);
        Ok(())
    }

    pub(crate) fn has_kind(&self) -> bool {
        self.kind.columns().next().is_some()
    }

    pub(crate) fn has_decimal_comma(&self) -> bool {
        self.decimal == Some(Mark::Comma)
    }

    pub(crate) fn amount_field(&self) -> &Field {
        if self.amount.is_set() { &self.amount } else { &self.amount_minor }
    }

    fn fields(&self) -> impl Iterator<Item = &Field> {
        let fields = [
            [&self.reference, &self.payer, &self.payee, &self.customer, &self.merchant],
            [&self.amount, &self.amount_minor, &self.currency, &self.kind, &self.refund_of],
            [
                &self.payer_name,
                &self.payee_name,
                &self.customer_name,
                &self.merchant_name,
                &self.time,
            ],
        ];
        fields.into_iter().flatten()
    }

    /// Every column that the map reads, some more than once.
    fn columns(&self) -> impl Iterator<Item = &Column> {
        let references = self.rules.iter().map(|rule| &rule.reference);
        let conditions = self.rules.iter().flat_map(|rule| &rule.conditions);
        let of_fields = self.fields().chain(references).flat_map(Field::columns);
        let currencies = self.currency_of.iter().map(|(_, currency)| currency);
        of_fields.chain(conditions.map(|condition| &condition.column)).chain(currencies)
    }

    fn columns_mut(&mut self) -> impl Iterator<Item = &mut Column> {
        let fields = [
            &mut self.reference,
            &mut self.currency,
            &mut self.amount,
            &mut self.amount_minor,
            &mut self.payer,
            &mut self.payee,
            &mut self.customer,
            &mut self.merchant,
            &mut self.payer_name,
            &mut self.payee_name,
            &mut self.customer_name,
            &mut self.merchant_name,
            &mut self.kind,
            &mut self.refund_of,
            &mut self.time,
        ];
        let of_fields = fields.into_iter().flat_map(Field::columns_mut);
        let of_rules = self.rules.iter_mut().flat_map(Rule::columns_mut);
        let currencies = self.currency_of.iter_mut().map(|(_, currency)| currency);
        of_fields.chain(of_rules).chain(currencies).chain(&mut self.known)
    }
}

/// The text of a built-in map.
pub fn built_in(name: &str) -> Option<&'static str> {
    let is_camt = CAMT_NAMES.iter().any(|other| other.eq_ignore_ascii_case(name));
    let name = if is_camt { "camt.053" } else { name };
    BUILT_IN.iter().find(|(own, _)| own.eq_ignore_ascii_case(name)).map(|(_, text)| *text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn built_in_maps_are_valid_and_mistakes_are_named() {
        for (name, text) in BUILT_IN {
            assert!(Map::parse(text).is_ok(), "{name}");
        }
        let start = "reference = '{id}'\ncurrency = 'GBP'\namount = '{sum}'\n";
        let (parties, rule) = ("customer = 'c'\nmerchant = 'm'\n", "[[rule]]\nis = 'payment'\n");
        for (rest, expected) in [
            ("customer = '{buyer}'", "give either customer and merchant"),
            ("payer = '{a}'\npayee = '{b}'", "need kind or rules"),
            ("customer = '{buyer'\nmerchant = 'm'", "never closed"),
            (&format!("{parties}known = ['Type']"), "known has the column Type, but no rule"),
            (&format!("{parties}lists.a = []\n{rule}when.Type = '@b'"), "no list is @b"),
            (&format!("{parties}{rule}reference = 'x'"), "of a rule needs a column"),
            (&format!("{parties}{rule}reference = '{{id}}{{$time}}'"), "{$time} needs time"),
            ("customer = '{$time}'\nmerchant = 'm'", "is for the reference of a rule"),
            (&format!("{parties}unique = true"), "unique needs time"),
            ("costumer = '{buyer}'", "unknown field `costumer`"),
        ] {
            let error = Map::parse(&format!("{start}{rest}")).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
