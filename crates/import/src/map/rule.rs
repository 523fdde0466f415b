//! The rules of a map, which say what a row is.

use std::collections::BTreeMap;

use csv::StringRecord;
use serde::Deserialize;

use super::field::{Column, Field, OneOrMany};

/// Named lists of values. In a rule, `@name` stands for all values of one.
pub type Lists = BTreeMap<String, Vec<String>>;

/// The first rule that fits a row decides.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rule {
    #[serde(default)]
    when: BTreeMap<String, OneOrMany>,
    pub sign: Option<Sign>,
    pub is: Meaning,
    /// What the report says of an ignored or a bad row.
    pub reason: Option<String>,
    /// For the rows of this rule, instead of the map's.
    #[serde(default)]
    pub reference: Field,
    /// Made of `when`.
    #[serde(skip)]
    pub conditions: Vec<Condition>,
}

/// The column must have one of the values.
#[derive(Debug, Clone)]
pub struct Condition {
    pub column: Column,
    /// In small letters. One that ends in `*` stands for all that begin so.
    values: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Sign {
    Positive,
    Negative,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Meaning {
    Payment,
    Refund,
    Ignored,
    Bad,
}

impl Rule {
    /// Makes the conditions. In a map without lists, `@` is a letter like any other.
    pub fn prepare(&mut self, lists: &Lists) -> Result<(), String> {
        for (name, written) in std::mem::take(&mut self.when) {
            let mut values = Vec::new();
            for value in &written.0 {
                let all = match value.strip_prefix('@').filter(|_| !lists.is_empty()) {
                    Some(list) => {
                        &lists.get(list).ok_or_else(|| format!("no list is {value}"))?[..]
                    }
                    None => std::slice::from_ref(value),
                };
                values.extend(all.iter().map(|it| it.to_lowercase()));
            }
            self.conditions.push(Condition { column: Column::new(&name), values });
        }
        Ok(())
    }

    /// Whether the cells fit, whatever the sign.
    pub fn fits(&self, cells: &StringRecord) -> bool {
        self.conditions.iter().all(|condition| condition.fits(cells))
    }

    pub fn condition_on(&self, column: &Column) -> Option<&Condition> {
        self.conditions.iter().find(|condition| condition.column.key == column.key)
    }

    pub fn columns_mut(&mut self) -> impl Iterator<Item = &mut Column> {
        let conditions = self.conditions.iter_mut().map(|condition| &mut condition.column);
        conditions.chain(self.reference.columns_mut())
    }
}

impl Condition {
    pub fn fits(&self, cells: &StringRecord) -> bool {
        let cell = self.column.cell(cells).to_lowercase();
        self.values.iter().any(|value| match value.strip_suffix('*') {
            Some(start) => cell.starts_with(start),
            None => cell == *value,
        })
    }
}
