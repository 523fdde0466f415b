//! Finds the columns of a map in a header. A provider's reports name them differently, so a map can
//! have further layouts.

use std::collections::BTreeMap;

use csv::StringRecord;
use serde::Deserialize;

use super::Map;
use super::amount::Mark;
use super::date::First;
use super::field::{Column, OneOrMany};
use crate::source::column_key;

/// What differs from the map itself. Reference, parties and amount stay, so a row is the same
/// payment in each layout.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Layout {
    /// The names that a column of the map can have here.
    columns: BTreeMap<String, OneOrMany>,
    /// What stands for the cells of a column that the file lacks.
    defaults: BTreeMap<String, String>,
    /// If there are any, the file has no columns but these and those of the map.
    other_columns: Vec<String>,
    /// The file has none of these columns.
    without: Vec<String>,
    usual_decimal: Option<Mark>,
    pub dates: Option<First>,
    /// For the report.
    note: Option<String>,
}

/// A header's names, as they are compared.
pub struct Header(Vec<String>);

impl Header {
    pub fn of(cells: &StringRecord) -> Self {
        Self(cells.iter().map(column_key).collect())
    }

    fn position(&self, name: &str) -> Option<usize> {
        let key = column_key(name);
        self.0.iter().position(|other| *other == key)
    }
}

impl Layout {
    /// The names that the column can have. There is at least one.
    fn names<'a>(&'a self, column: &'a Column) -> &'a [String] {
        let names = of_column(&self.columns, column).map(|names| &names.0[..]);
        names.filter(|names| !names.is_empty()).unwrap_or(std::slice::from_ref(&column.name))
    }

    fn find<'a>(&'a self, column: &'a Column, header: &Header) -> Option<(usize, &'a String)> {
        self.names(column).iter().find_map(|name| Some((header.position(name)?, name)))
    }

    /// The columns that the header lacks, each once. `None` if it has one that it must not have.
    fn missing<'a>(&'a self, map: &'a Map, header: &Header) -> Option<Vec<&'a str>> {
        if self.without.iter().any(|name| header.position(name).is_some()) {
            return None;
        }
        let (mut missing, mut found) = (Vec::new(), Vec::new());
        for column in map.columns() {
            let is_needed = !column.is_optional && of_column(&self.defaults, column).is_none();
            let name = self.names(column)[0].as_str();
            match self.find(column, header) {
                Some((index, _)) => found.push(index),
                None if is_needed && !missing.contains(&name) => missing.push(name),
                None => {}
            }
        }
        found.extend(self.other_columns.iter().filter_map(|name| header.position(name)));
        let is_known = |(index, key): (usize, &String)| key.is_empty() || found.contains(&index);
        let is_allowed = self.other_columns.is_empty() || header.0.iter().enumerate().all(is_known);
        is_allowed.then_some(missing)
    }
}

fn of_column<'a, T>(table: &'a BTreeMap<String, T>, column: &Column) -> Option<&'a T> {
    table.iter().find(|(name, _)| column_key(name) == column.key).map(|(_, value)| value)
}

/// The map as it is written.
static PLAIN: Layout = Layout {
    columns: BTreeMap::new(),
    defaults: BTreeMap::new(),
    other_columns: Vec::new(),
    without: Vec::new(),
    usual_decimal: None,
    dates: None,
    note: None,
};

impl Map {
    /// The first layout of those that lack the fewest columns, and these columns.
    fn nearest_layout(&self, header: &Header) -> (&Layout, Vec<&str>) {
        let layouts = [&PLAIN].into_iter().chain(&self.layouts);
        let fitting = layouts.filter_map(|it| Some((it, it.missing(self, header)?)));
        fitting.min_by_key(|(_, missing)| missing.len()).expect("the map allows other columns")
    }

    /// Each of them once, for the map without a layout.
    pub(crate) fn required_columns(&self) -> Vec<&str> {
        PLAIN.missing(self, &Header(Vec::new())).unwrap_or_default()
    }

    /// What the header lacks. `None` if it has no column of the map.
    pub(crate) fn missing_columns(&self, header: &Header) -> Option<Vec<&str>> {
        let (layout, missing) = self.nearest_layout(header);
        let has_any = self.columns().any(|column| layout.find(column, header).is_some());
        (has_any || missing.is_empty()).then_some(missing)
    }

    /// What the file is, if the map knows its header and does not read it.
    pub(crate) fn unread_kind(&self, header: &Header) -> Option<&str> {
        let has_all = |names: &[String]| names.iter().all(|it| header.position(it).is_some());
        self.unread.iter().find(|(_, names)| has_all(names)).map(|(kind, _)| kind.as_str())
    }

    /// Takes the layout that fits the header, and finds each column.
    pub(crate) fn bind(&mut self, header: &StringRecord) {
        let header = Header::of(header);
        let mut layout = self.nearest_layout(&header).0.clone();
        self.layouts.clear();
        self.usual_decimal = layout.usual_decimal.or(self.usual_decimal);
        self.dates = layout.dates.unwrap_or(self.dates);
        self.note = layout.note.take().or(self.note.take());
        for column in self.columns_mut() {
            let found = layout.find(column, &header).map(|(index, name)| (index, name.clone()));
            column.index = found.as_ref().map(|(index, _)| *index);
            match (found, of_column(&layout.defaults, column)) {
                (Some((_, name)), _) => column.name = name,
                (None, Some(default)) => column.default.clone_from(default),
                (None, None) => {}
            }
        }
    }
}
