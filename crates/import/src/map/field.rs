//! A field of a map: fixed text with `{columns}` in it, or a list of such alternatives.

use std::borrow::Cow;
use std::collections::BTreeMap;

use csv::StringRecord;
use serde::{Deserialize, Deserializer};

use crate::source::{column_key, trimmed};

/// Stands for the row's currency, in capital letters.
const CURRENCY: &str = "$currency";
/// Stands for the row's time to the minute, however the file writes it.
const TIME: &str = "$time";
/// What a message has in place of a column's name.
pub const NO_COLUMN: &str = "of the map";

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(try_from = "OneOrMany")]
pub struct Field(Vec<Vec<Part>>);

#[derive(Debug, Clone, Deserialize)]
#[serde(from = "Texts")]
pub struct OneOrMany(pub Vec<String>);

#[derive(Deserialize)]
#[serde(untagged, expecting = "expected a text in quotation marks, or a list of texts")]
enum Texts {
    One(String),
    Many(Vec<String>),
}

#[derive(Debug, Clone)]
enum Part {
    Text(String),
    Column(Column),
    Currency,
    Time,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(from = "String")]
pub struct Column {
    /// As the file has it, once it is found there.
    pub name: String,
    /// Of its name in the map.
    pub key: String,
    /// The file need not have it.
    pub is_optional: bool,
    /// Its place in the header.
    pub index: Option<usize>,
    /// Stands for its cells if it has no place.
    pub default: String,
}

impl Column {
    pub fn new(text: &str) -> Self {
        let (name, is_optional) = text.strip_suffix('?').map_or((text, false), |name| (name, true));
        let (key, default) = (column_key(name), String::new());
        Self { name: name.to_owned(), key, is_optional, index: None, default }
    }

    pub fn cell<'a>(&'a self, cells: &'a StringRecord) -> &'a str {
        self.index.map_or(&self.default, |index| cells.get(index).map_or("", trimmed))
    }
}

impl From<String> for Column {
    fn from(text: String) -> Self {
        Self::new(&text)
    }
}

/// Reads a table whose keys and values are names of columns.
pub fn column_pairs<'de, D: Deserializer<'de>>(
    table: D,
) -> Result<Vec<(Column, Column)>, D::Error> {
    let table = BTreeMap::<String, Column>::deserialize(table)?;
    Ok(table.into_iter().map(|(name, other)| (name.into(), other)).collect())
}

impl Field {
    pub fn is_set(&self) -> bool {
        !self.0.is_empty()
    }

    /// The first alternative whose cells are all filled; empty if there is none.
    pub fn value<'a>(&'a self, cells: &'a StringRecord, currency: &str) -> Cow<'a, str> {
        self.values(cells, currency).next().unwrap_or_default()
    }

    /// Every alternative whose cells are all filled.
    pub fn values<'a>(
        &'a self,
        cells: &'a StringRecord,
        currency: &str,
    ) -> impl Iterator<Item = Cow<'a, str>> {
        self.alternatives(cells, (currency, "")).map(|(text, _)| text)
    }

    /// The [`Self::values`] of a row whose time is known, each with its first column.
    pub fn alternatives<'a>(
        &'a self,
        cells: &'a StringRecord,
        (currency, time): (&str, &str),
    ) -> impl Iterator<Item = (Cow<'a, str>, Option<&'a Column>)> {
        let filled = |column: &'a Column| Some(column.cell(cells)).filter(|cell| !cell.is_empty());
        self.0.iter().filter_map(move |parts| {
            let text = match &parts[..] {
                [Part::Column(column)] => Cow::Borrowed(filled(column)?),
                [Part::Text(text)] => Cow::Borrowed(&**text),
                parts => {
                    let texts = parts.iter().map(|part| match part {
                        Part::Text(text) => Some(&**text),
                        Part::Column(column) => filled(column),
                        Part::Currency => Some(currency),
                        Part::Time => Some(time),
                    });
                    Cow::Owned(texts.collect::<Option<String>>()?)
                }
            };
            Some((text, parts.iter().find_map(Part::column)))
        })
    }

    pub fn has_time(&self) -> bool {
        self.0.iter().flatten().any(|part| matches!(part, Part::Time))
    }

    /// The column that a message names for this field.
    pub fn column_name(&self, cells: &StringRecord) -> &str {
        let filled = self.columns().find(|column| !column.cell(cells).is_empty());
        filled.or_else(|| self.columns().next()).map_or(NO_COLUMN, |column| &column.name)
    }

    pub fn columns(&self) -> impl Iterator<Item = &Column> {
        self.0.iter().flatten().filter_map(Part::column)
    }

    pub fn columns_mut(&mut self) -> impl Iterator<Item = &mut Column> {
        self.0.iter_mut().flatten().filter_map(|part| match part {
            Part::Column(column) => Some(column),
            _ => None,
        })
    }
}

impl Part {
    const fn column(&self) -> Option<&Column> {
        match self {
            Self::Column(column) => Some(column),
            _ => None,
        }
    }
}

impl From<Texts> for OneOrMany {
    fn from(texts: Texts) -> Self {
        Self(match texts {
            Texts::One(text) => vec![text],
            Texts::Many(texts) => texts,
        })
    }
}

impl TryFrom<OneOrMany> for Field {
    type Error = String;

    fn try_from(texts: OneOrMany) -> Result<Self, String> {
        texts.0.iter().map(|text| parts(text)).collect::<Result<_, _>>().map(Self)
    }
}

fn parts(text: &str) -> Result<Vec<Part>, String> {
    let (mut parts, mut rest) = (Vec::new(), text);
    let fixed = |text: &str| (!text.is_empty()).then(|| Part::Text(text.to_owned()));
    while let Some((before, after)) = rest.split_once('{') {
        let unclosed = || format!("the {{ in {text:?} is never closed");
        let (name, after) = after.split_once('}').ok_or_else(unclosed)?;
        parts.extend(fixed(before));
        parts.push(match name {
            CURRENCY => Part::Currency,
            TIME => Part::Time,
            name => Part::Column(Column::new(name)),
        });
        rest = after;
    }
    parts.extend(fixed(rest));
    Ok(parts)
}
