//! Reads `sdn.csv` and `alt.csv` as OFAC publishes them.
//!
//! The files have no header, write `-0- ` for an empty field, and end with the byte 0x1A. A row that
//! cannot be read is an error, because a list with gaps would clear the people in them.

use std::collections::BTreeMap;

use thiserror::Error;

use crate::name::{Name, NameError};

/// Of one file. The list of 2021 has 2 MB.
pub const LIST_BYTES_MAX: usize = 64 << 20;
/// Entries and aliases together. The list of 2021 has 20,886.
pub const ENTRIES_MAX: usize = 500_000;
const ENTRY_FIELDS: usize = 12;
const ALIAS_FIELDS: usize = 5;
const EMPTY: &str = "-0-";
const END_OF_FILE: u8 = 0x1a;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct List {
    entries: BTreeMap<u32, Entry>,
    name_count: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// OFAC's `ent_num`.
    pub number: u32,
    pub kind: Kind,
    /// The main name first, then the aliases.
    pub names: Vec<String>,
    pub programs: String,
    /// Dates of birth, passports and the like.
    pub remarks: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Person,
    Organization,
    Vessel,
    Aircraft,
}

#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ListError {
    #[error("it has no rows")]
    Empty,
    #[error("it has more than {LIST_BYTES_MAX} bytes or {ENTRIES_MAX} names")]
    TooLarge,
    #[error("row {row}: {reason}")]
    Row { row: usize, reason: String },
}

impl List {
    /// From the bytes of `sdn.csv`.
    pub fn parse(sdn: &[u8]) -> Result<Self, ListError> {
        let mut list = Self { entries: BTreeMap::new(), name_count: 0 };
        for_each_row(sdn, ("sdn.csv", ENTRY_FIELDS), |number, fields| {
            let kind = match fields[2].to_ascii_lowercase().as_str() {
                "individual" => Kind::Person,
                "vessel" => Kind::Vessel,
                "aircraft" => Kind::Aircraft,
                _ => Kind::Organization,
            };
            let (programs, remarks) = (fields[3].replace("] [", ", "), fields[11].clone());
            let entry = Entry { number, kind, names: Vec::new(), programs, remarks };
            if list.entries.insert(number, entry).is_some() {
                return Err(format!("entry {number} comes twice"));
            }
            list.add_name(number, &fields[1])
        })?;
        Ok(list)
    }

    /// Adds the bytes of `alt.csv`.
    pub fn with_aliases(mut self, alt: &[u8]) -> Result<Self, ListError> {
        for_each_row(alt, ("alt.csv", ALIAS_FIELDS), |number, fields| {
            self.add_name(number, &fields[3])
        })?;
        Ok(self)
    }

    pub fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.entries.values()
    }

    #[must_use]
    pub const fn name_count(&self) -> usize {
        self.name_count
    }

    fn add_name(&mut self, number: u32, name: &str) -> Result<(), String> {
        Name::new(name).map_err(|error: NameError| error.to_string())?;
        let unknown = || format!("the list has no entry {number}: are both files of the same day?");
        self.entries.get_mut(&number).ok_or_else(unknown)?.names.push(name.to_owned());
        self.name_count += 1;
        if self.name_count > ENTRIES_MAX { Err(ListError::TooLarge.to_string()) } else { Ok(()) }
    }
}

impl Entry {
    /// It changes with any name, program or remark, but not with the order of the aliases.
    #[must_use]
    pub fn fingerprint(&self) -> [u8; 32] {
        let mut names: Vec<_> = self.names.iter().map(String::as_str).collect();
        names.sort_unstable();
        let mut hasher = blake3::Hasher::new();
        hasher.update(&self.number.to_be_bytes());
        for text in [self.kind.as_str(), &self.programs, &self.remarks].into_iter().chain(names) {
            hasher.update(&(text.len() as u64).to_be_bytes()).update(text.as_bytes());
        }
        hasher.finalize().into()
    }
}

impl Kind {
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Person => "person",
            Self::Organization => "organization",
            Self::Vessel => "vessel",
            Self::Aircraft => "aircraft",
        }
    }
}

/// `take` gets the entry's number and all fields.
fn for_each_row(
    bytes: &[u8],
    (file, field_count): (&str, usize),
    mut take: impl FnMut(u32, &[String]) -> Result<(), String>,
) -> Result<(), ListError> {
    if bytes.len() > LIST_BYTES_MAX {
        return Err(ListError::TooLarge);
    }
    let bytes = bytes.trim_ascii_end();
    let bytes = bytes.strip_suffix(&[END_OF_FILE]).unwrap_or(bytes);
    let reader = csv::ReaderBuilder::new().has_headers(false).flexible(true).from_reader(bytes);
    let mut result = Err(ListError::Empty);
    for (row, record) in (1..).zip(reader.into_byte_records()) {
        let wrong = |reason: String| ListError::Row { row, reason };
        let record = record.map_err(|error| wrong(error.to_string()))?;
        let fields: Vec<_> = record.iter().map(text_of).collect();
        if fields.len() != field_count {
            let found = fields.len();
            return Err(wrong(format!(
                "it has {found} fields, and OFAC's {file} has {field_count}"
            )));
        }
        let number = fields[0].parse().map_err(|_| wrong("it begins with no number".to_owned()))?;
        take(number, &fields).map_err(wrong)?;
        result = Ok(());
    }
    result
}

/// A field that is not UTF-8 is read as Latin-1. Control characters become blanks.
fn text_of(field: &[u8]) -> String {
    let latin = |_| field.iter().copied().map(char::from).collect();
    let text = str::from_utf8(field).map_or_else(latin, str::to_owned);
    match text.replace(char::is_control, " ").trim() {
        EMPTY => String::new(),
        text => text.to_owned(),
    }
}
