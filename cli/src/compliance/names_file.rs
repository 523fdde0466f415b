//! Reads the names to screen from CSV in UTF-8, with a header.

use std::fs::File;
use std::path::Path;

use anyhow::{Context as _, Result};
use csv::{Reader, StringRecord};
use tributary_database::names::ProfileKey;

const NAME_COLUMNS: [&str; 3] = ["display_name", "full_name", "name"];
const ID_COLUMNS: [&str; 3] = ["id", "customer", "account"];

/// One name to screen.
pub struct Subject {
    pub profile: Option<ProfileKey>,
    pub customer: Option<String>,
    pub name: String,
    /// In its file.
    pub line: Option<u64>,
}

pub struct NamesFile {
    reader: Reader<File>,
    name: usize,
    id: Option<usize>,
}

impl NamesFile {
    pub fn open(path: &Path, name_column: Option<&str>, id_column: Option<&str>) -> Result<Self> {
        let mut reader = Reader::from_path(path)?;
        let header = reader.headers()?;
        let find = |title: &str| header.iter().position(|it| it.trim().eq_ignore_ascii_case(title));
        let column = |given: Option<&str>, usual: [&str; 3]| match given {
            Some(title) => {
                find(title).map(Some).with_context(|| format!("it has no column {title:?}"))
            }
            None => Ok(usual.into_iter().find_map(find)),
        };
        let name = column(name_column, NAME_COLUMNS)?.with_context(|| {
            format!("it has none of the columns {}: give --name-column", NAME_COLUMNS.join(", "))
        })?;
        let id = column(id_column, ID_COLUMNS)?;
        Ok(Self { reader, name, id })
    }

    /// Empty at the end of the file.
    pub fn next_batch(&mut self, count: usize) -> Result<Vec<Subject>> {
        let subject = |row: StringRecord| Subject {
            profile: None,
            customer: self.id.map(|id| plain(&row[id])).filter(|it| !it.is_empty()),
            name: plain(&row[self.name]),
            line: row.position().map(csv::Position::line),
        };
        self.reader.records().take(count).map(|row| Ok(subject(row?))).collect()
    }
}

/// Without control characters, which a terminal would obey.
pub fn plain(text: &str) -> String {
    text.replace(char::is_control, " ").trim().to_owned()
}
