//! Reads `sdn.csv`, `alt.csv` and `sdn_comments.csv` as OFAC publishes them.
//!
//! The files have no header, write `-0- ` for an empty field, and end with the byte 0x1A. A row that
//! cannot be read is an error, and so is a truncated file, because a list with gaps would clear the
//! people in them.

use std::collections::BTreeMap;

use thiserror::Error;
use tributary_csv::{ByteRecord, LineError, Start, Text};

use crate::name::{Name, NameError};

/// Of a ZIP archive, or one of OFAC's CSV files. The list of 2021 has 2 MB.
pub const LIST_BYTES_MAX: usize = 64 << 20;
/// Entries and aliases together. The list of 2021 has 20,886.
pub const ENTRIES_MAX: usize = 500_000;
pub(crate) const ENTRY_FIELDS: usize = 12;
pub(crate) const ALIAS_FIELDS: usize = 5;
pub(crate) const COMMENT_FIELDS: usize = 2;
/// OFAC cuts remarks after this many characters, also within a word.
const REMARKS_CUT: usize = 1_000;
const EMPTY: &str = "-0-";
const END_OF_FILE: u8 = 0x1a;
const TRUNCATED: &str = "so it seems truncated: download it again. If you know that it is \
                         complete, mark its end with `printf '\\032' >> FILE`";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct List {
    entries: BTreeMap<u32, Entry>,
    name_count: usize,
    has_end_marks: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// OFAC's `ent_num`, or the digits of another list's id.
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

impl From<LineError> for ListError {
    fn from(LineError { line, reason }: LineError) -> Self {
        Self::Row { row: line as usize, reason }
    }
}

impl List {
    /// From the bytes of `sdn.csv`.
    pub fn parse(sdn: &[u8]) -> Result<Self, ListError> {
        let mut list = Self { entries: BTreeMap::new(), name_count: 0, has_end_marks: false };
        list.has_end_marks = for_each_row(sdn, ("sdn.csv", ENTRY_FIELDS), |number, fields, _| {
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
        self.has_end_marks &= for_each_row(alt, ("alt.csv", ALIAS_FIELDS), |number, fields, _| {
            self.add_name(number, &fields[3])
        })?;
        Ok(self)
    }

    /// Adds the bytes of `sdn_comments.csv`, which has the rest of long remarks.
    pub fn with_comments(mut self, comments: &[u8]) -> Result<Self, ListError> {
        for_each_row(comments, ("sdn_comments.csv", COMMENT_FIELDS), |number, fields, raw| {
            let remarks = &mut self.entry(number)?.remarks;
            // A blank on either side of the cut was trimmed.
            if remarks.chars().nth(REMARKS_CUT - 1).is_none() || raw[1].starts_with(b" ") {
                remarks.push(' ');
            }
            remarks.push_str(&fields[1]);
            Ok(())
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

    /// A file that OFAC has not written may lack the end mark. Nothing then proves it complete.
    #[must_use]
    pub const fn has_end_marks(&self) -> bool {
        self.has_end_marks
    }

    fn entry(&mut self, number: u32) -> Result<&mut Entry, String> {
        let unknown = || format!("the list has no entry {number}: are both files of the same day?");
        self.entries.get_mut(&number).ok_or_else(unknown)
    }

    fn add_name(&mut self, number: u32, name: &str) -> Result<(), String> {
        Name::new(name).map_err(|error: NameError| error.to_string())?;
        self.entry(number)?.names.push(name.to_owned());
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

/// `take` gets the entry's number, its fields and the raw row. Returns whether there is an end mark.
fn for_each_row(
    bytes: &[u8],
    (file, field_count): (&str, usize),
    mut take: impl FnMut(u32, &[String], &ByteRecord) -> Result<(), String>,
) -> Result<bool, ListError> {
    if bytes.len() > LIST_BYTES_MAX {
        return Err(ListError::TooLarge);
    }
    let text = Text::new(bytes, None).map_err(|error| LineError::at(1, error.to_string()))?;
    if let Some(reason) = text.other_format() {
        return Err(LineError::at(1, format!("{reason}: use OFAC's {file}")).into());
    }
    // A line above the first complete row may be a damaged entry, so it is not skipped.
    let first = text.find_header(&mut |_, cells| cells.len() == field_count);
    let start =
        first.filter(|it| it.above.is_empty()).map_or(Start::TOP_WITH_COMMAS, |it| it.start);
    let (mut rows, mut record) = (text.rows(start), ByteRecord::new());
    let (mut last_line, mut has_end_mark, mut is_from_ofac) = (None, false, None);
    while let Some(line) = rows.read(&mut record)? {
        let wrong = |reason: String| ListError::from(LineError { line, reason });
        let content = record.as_slice().trim_ascii();
        has_end_mark = content.last().map_or(has_end_mark, |byte| *byte == END_OF_FILE);
        if matches!(content, [] | [END_OF_FILE]) {
            continue;
        }
        rows.check_stray_marks(line, &record)?;
        if rows.lacks_line_break() && !has_end_mark {
            return Err(wrong(format!("the file ends within this row, {TRUNCATED}")));
        }
        let found = record.len();
        if found != field_count {
            return Err(wrong(format!(
                "it has {found} fields, and OFAC's {file} has {field_count}"
            )));
        }
        // OFAC leaves no field empty, and writes a blank after `-0-`.
        is_from_ofac.get_or_insert_with(|| record.iter().all(|it| !matches!(it, b"" | b"-0-")));
        let fields: Vec<_> = record.iter().map(text_of).collect();
        let number = fields[0].parse().map_err(|_| wrong("it begins with no number".to_owned()))?;
        take(number, &fields, &record).map_err(wrong)?;
        last_line = Some(line);
    }
    let line = last_line.ok_or(ListError::Empty)?;
    // Comments name no party, so a missing row clears nobody.
    if field_count != COMMENT_FIELDS && is_from_ofac == Some(true) && !has_end_mark {
        let reason = format!("OFAC's end mark 0x1A is missing after this row, {TRUNCATED}");
        return Err(LineError { line, reason }.into());
    }
    Ok(has_end_mark)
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
