//! A map says which columns make a payment. It is a TOML file; some come with the program.

pub(crate) mod amount;
pub(crate) mod date;
pub(crate) mod field;
pub(crate) mod reading;
pub(crate) mod timeline;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use csv::StringRecord;
use serde::Deserialize;

use self::amount::Mark;
use self::date::First;
use self::field::{Column, Field, OneOrMany};
use crate::limits::MAP_BYTES_MAX;
use crate::source::column_key;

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
    #[serde(default)]
    pub(crate) dates: First,
    #[serde(default, rename = "rule")]
    pub(crate) rules: Vec<Rule>,
}

/// Says what a row is. The first rule that fits a row decides.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Rule {
    /// Each column must have one of its values.
    #[serde(default)]
    when: BTreeMap<String, OneOrMany>,
    pub sign: Option<Sign>,
    pub is: Meaning,
    /// What the report says of an ignored row.
    pub reason: Option<String>,
    #[serde(skip)]
    pub conditions: Vec<(Column, Vec<String>)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Sign {
    Positive,
    Negative,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Meaning {
    Payment,
    Refund,
    Ignored,
}

impl Default for Map {
    fn default() -> Self {
        Self::parse(BUILT_IN[0].1).expect("a test reads every built-in map")
    }
}

impl Map {
    /// A built-in map by its name, or else a file.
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
            let lower = |values: &OneOrMany| values.0.iter().map(|it| it.to_lowercase()).collect();
            let conditions =
                rule.when.iter().map(|(name, values)| (Column::new(name), lower(values)));
            rule.conditions = conditions.collect();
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

    pub(crate) fn has_kind(&self) -> bool {
        self.kind.columns().next().is_some()
    }

    pub(crate) fn has_decimal_comma(&self) -> bool {
        self.decimal == Some(Mark::Comma)
    }

    pub(crate) fn amount_field(&self) -> &Field {
        if self.amount.is_set() { &self.amount } else { &self.amount_minor }
    }

    /// Each of them once.
    pub(crate) fn required_columns(&self) -> Vec<&str> {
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
        let conditions = self.rules.iter().flat_map(|rule| &rule.conditions);
        let columns = fields.into_iter().flatten().flat_map(Field::columns);
        let mut names: Vec<&str> = Vec::new();
        for column in columns.chain(conditions.map(|(column, _)| column)) {
            if !column.is_optional && !names.contains(&&*column.name) {
                names.push(&column.name);
            }
        }
        names
    }

    /// Finds each column in the header.
    pub(crate) fn bind(&mut self, header: &StringRecord) {
        let keys: Vec<_> = header.iter().map(column_key).collect();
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
        let conditions = self.rules.iter_mut().flat_map(|rule| &mut rule.conditions);
        let columns = fields.into_iter().flat_map(Field::columns_mut);
        for column in columns.chain(conditions.map(|(column, _)| column)) {
            let key = column_key(&column.name);
            column.index = keys.iter().position(|other| *other == key);
        }
    }
}

impl Rule {
    /// Whether the cells fit, whatever the sign. A value that ends in `*` fits all that begin so.
    pub(crate) fn fits(&self, cells: &StringRecord) -> bool {
        self.conditions.iter().all(|(column, values)| {
            let cell = column.cell(cells).to_lowercase();
            values.iter().any(|value| match value.strip_suffix('*') {
                Some(start) => cell.starts_with(start),
                None => cell == *value,
            })
        })
    }
}

/// The text of a built-in map.
pub fn built_in(name: &str) -> Option<&'static str> {
    let name = if matches!(name, "camt" | "camt053") { "camt.053" } else { name };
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
        for (rest, expected) in [
            ("customer = '{buyer}'", "give either customer and merchant"),
            ("payer = '{a}'\npayee = '{b}'", "need kind or rules"),
            ("customer = '{buyer'\nmerchant = 'm'", "never closed"),
            ("costumer = '{buyer}'", "unknown field `costumer`"),
        ] {
            let error = Map::parse(&format!("{start}{rest}")).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
