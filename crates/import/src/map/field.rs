//! A field of a map: fixed text with `{columns}` in it, or a list of such alternatives.

use std::borrow::Cow;

use csv::StringRecord;
use serde::Deserialize;

use crate::source::trimmed;

/// Stands for the row's currency, in capital letters.
const CURRENCY: &str = "$currency";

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
}

#[derive(Debug, Clone)]
pub struct Column {
    pub name: String,
    /// The file need not have it.
    pub is_optional: bool,
    /// Its place in the header.
    pub index: Option<usize>,
}

impl Column {
    pub fn new(text: &str) -> Self {
        let name = text.strip_suffix('?');
        Self { name: name.unwrap_or(text).to_owned(), is_optional: name.is_some(), index: None }
    }

    pub fn cell<'a>(&self, cells: &'a StringRecord) -> &'a str {
        self.index.and_then(|index| cells.get(index)).map_or("", trimmed)
    }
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
        let filled = |column: &Column| Some(column.cell(cells)).filter(|cell| !cell.is_empty());
        self.0.iter().filter_map(move |parts| match &parts[..] {
            [Part::Column(column)] => filled(column).map(Cow::Borrowed),
            [Part::Text(text)] => Some(Cow::Borrowed(&**text)),
            parts => {
                let texts = parts.iter().map(|part| match part {
                    Part::Text(text) => Some(&**text),
                    Part::Column(column) => filled(column),
                    Part::Currency => Some(currency),
                });
                texts.collect::<Option<String>>().map(Cow::Owned)
            }
        })
    }

    /// The column that a message names for this field.
    pub fn column_name(&self, cells: &StringRecord) -> &str {
        let filled = self.columns().find(|column| !column.cell(cells).is_empty());
        filled.or_else(|| self.columns().next()).map_or("of the map", |column| &column.name)
    }

    pub fn columns(&self) -> impl Iterator<Item = &Column> {
        self.0.iter().flatten().filter_map(|part| match part {
            Part::Column(column) => Some(column),
            _ => None,
        })
    }

    pub fn columns_mut(&mut self) -> impl Iterator<Item = &mut Column> {
        self.0.iter_mut().flatten().filter_map(|part| match part {
            Part::Column(column) => Some(column),
            _ => None,
        })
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
        parts.push(if name == CURRENCY { Part::Currency } else { Part::Column(Column::new(name)) });
        rest = after;
    }
    parts.extend(fixed(rest));
    Ok(parts)
}
