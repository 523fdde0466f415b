//! Reads the names to screen from CSV with a header. Every row gives a name or an error.

use std::collections::BTreeSet;
use std::io::Read;

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use tributary_csv::{
    ByteRecord, COLUMNS_MAX, Encoding, Header, Rows, StringRecord, Text, is_blank, parse_encoding,
    shown,
};
use tributary_gateway::compliance::screening::subjects::{Subject, plain, words};

use super::name_columns::{self, NameColumns};

/// A batch ends early once its names and ids have this size.
const BATCH_BYTES_MAX: usize = 4 << 20;
const ID_COLUMNS: [&str; 3] = ["id", "customer", "account"];

#[derive(Debug, Default, Args)]
pub struct FileOptions {
    /// Screen only this column of the file. Repeat it for several, or join some as first+last. By default all columns of names.
    #[arg(long, value_name = "TITLE", requires = "file")]
    name_column: Vec<String>,
    /// The file's column that tells customers apart. By default id, customer or account.
    #[arg(long, value_name = "TITLE", requires = "file")]
    id_column: Option<String>,
    /// The file's encoding if it is neither UTF-8 nor UTF-16, such as windows-1252.
    #[arg(long, value_name = "NAME", requires = "file", value_parser = parse_encoding)]
    encoding: Option<&'static Encoding>,
}

pub struct NamesFile<R> {
    rows: Rows<R>,
    header: Header,
    names: Vec<NameColumns>,
    id: Option<usize>,
    has_non_ascii_name: bool,
}

impl<R: Read> NamesFile<R> {
    pub fn new(source: R, options: &FileOptions) -> Result<Self> {
        let (text, mut names, mut is_too_wide) =
            (Text::new(source, options.encoding)?, None, false);
        let header = text.find_header(&mut |_, cells| {
            is_too_wide |= cells.len() > COLUMNS_MAX;
            if cells.len() <= COLUMNS_MAX {
                names = name_columns::find(cells, &options.name_column);
            }
            names.is_some()
        });
        let Some((header, names)) = header.zip(names) else {
            bail!(text.other_format().unwrap_or_else(|| {
                match &options.name_column[..] {
                    _ if is_too_wide => format!("it has more than {COLUMNS_MAX} columns"),
                    [] => {
                        "it has none of the columns display_name, full_name, name, or first_name \
                       with last_name: give --name-column"
                            .to_owned()
                    }
                    given => format!("it has no header with the columns {given:?}"),
                }
            }));
        };
        let find =
            |title: &str| header.cells.iter().position(|it| it.trim().eq_ignore_ascii_case(title));
        let id = match &options.id_column {
            Some(title) => {
                Some(find(title).with_context(|| format!("it has no column {title:?}"))?)
            }
            None => ID_COLUMNS.into_iter().find_map(find),
        };
        Ok(Self { rows: text.rows(header.start), header, names, id, has_non_ascii_name: false })
    }

    /// Tells which columns are screened.
    pub fn columns(&self) -> String {
        let title = |column: &usize| shown(&self.header.cells[*column]);
        let titles = |it: &NameColumns| Vec::from_iter(it.columns.iter().map(title)).join("+");
        Vec::from_iter(self.names.iter().map(titles)).join(", ")
    }

    /// Empty at the end of the file.
    pub fn next_batch(&mut self, count: usize) -> Result<Vec<Subject>> {
        // Sorting a sheet can move customers above its header, so those lines are screened too.
        let above = std::mem::take(&mut self.header.above);
        let above = above.iter().flat_map(|(line, cells)| self.subjects(*line, cells));
        let mut batch: Vec<_> = above.filter(|it| !it.name.is_empty()).collect();
        let (mut bytes, mut size) = (ByteRecord::new(), 0);
        while batch.len() < count
            && size < BATCH_BYTES_MAX
            && let Some(line) = self.rows.read(&mut bytes)?
        {
            self.rows.check_stray_marks(line, &bytes)?;
            let cells = self.rows.decode(line, bytes)?;
            if line != self.header.start.line && !is_blank(&cells) {
                self.check_width(line, &cells)?;
                for subject in self.subjects(line, &cells) {
                    size += subject.name.len() + subject.customer.as_ref().map_or(0, String::len);
                    batch.push(subject);
                }
            }
            bytes = cells.into_byte_record();
        }
        self.has_non_ascii_name |= batch.iter().any(|it| !it.name.is_ascii());
        Ok(batch)
    }

    /// Fails if names were read in a guessed encoding, because a wrong guess hides their hits.
    pub fn check_encoding(&self) -> Result<()> {
        match self.rows.first_windows_1252_line().filter(|_| self.has_non_ascii_name) {
            Some(line) => bail!(
                "line {line} is not UTF-8, so names may have been misread: confirm \
                 --encoding windows-1252, or give the right one"
            ),
            None => Ok(()),
        }
    }

    fn check_width(&self, line: u32, cells: &StringRecord) -> Result<()> {
        let (found, expected) = match (cells.len(), self.header.cells.len()) {
            // A header of one column does not show the delimiter.
            (1, 1) => (cells[0].trim().split([';', '\t', '|']).count(), 1),
            widths => widths,
        };
        ensure!(
            found == expected,
            "line {line}: it has {found} cells, and the header has {expected}"
        );
        Ok(())
    }

    /// Returns the row's different names. An empty one stands for a missing name of the customer.
    fn subjects(&self, line: u32, cells: &StringRecord) -> Vec<Subject> {
        let cell = |column: &usize| cells.get(*column).map(plain).filter(|it| !it.is_empty());
        let (mut names, mut seen, mut has_own) = (Vec::new(), BTreeSet::new(), false);
        for NameColumns { columns, is_own } in &self.names {
            let name = Vec::from_iter(columns.iter().filter_map(cell)).join(" ");
            let words = words(&name);
            has_own |= *is_own && !words.is_empty();
            if !words.is_empty() && seen.insert(words) {
                names.push(name);
            }
        }
        names.extend((!has_own).then(String::new));
        let (customer, line) = (self.id.as_ref().and_then(cell), Some(line.into()));
        let subject = |name| Subject { profile: None, customer: customer.clone(), name, line };
        names.into_iter().map(subject).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(file: &[u8], options: &FileOptions) -> Result<String> {
        let mut file = NamesFile::new(file, options)?;
        let names = Vec::from_iter(file.next_batch(100)?.into_iter().map(|it| it.name));
        file.check_encoding().map(|()| names.join("|"))
    }

    #[test]
    fn every_name_of_every_row_is_read() {
        for (file, expected) in [
            ("id,full_name,display_name\n1,Bo Lind,bo60\n2,Al Ek,\n", "bo60|Bo Lind|Al Ek"),
            ("\u{feff}Export\r\nID;Full Name\r\n1;Lind, Bo\r\n;\r\n", "Lind, Bo"),
            ("name,name,Alias 1,owner_id\nA,B,C,7", "A|B|C"),
            ("Surname\tGiven names\tname\nLind\tBo\tLIND, Bo\nEk\tAl\t-", "LIND, Bo|Al Ek"),
            ("name,surname,spouse_first_name,spouse_last_name\nA,B,C,D", "A|A B|C D"),
            ("first_name,last_name,first_name,last_name\nA,B,C,D", "A B|C D"),
            ("name,bank_name\n,Alpha", "Alpha|"),
            ("1,Al Ek\nid,name\n2,Bo Lind", "Al Ek|Bo Lind"),
            ("id,name,address\n1,Al Ek,\"1 High St,\nLeeds, UK\"", "Al Ek"),
        ] {
            assert_eq!(names(file.as_bytes(), &FileOptions::default()).unwrap(), expected);
        }
        let (name_column, encoding) =
            (vec!["b+a".into(), "c".into()], parse_encoding("cp1251").ok());
        let options = FileOptions { name_column, encoding, id_column: None };
        assert_eq!(names(b"a,b,c,name\nA,B,\xdf\xed,D", &options).unwrap(), "B A|Ян");
    }

    #[test]
    fn a_file_that_could_hide_a_customer_is_refused() {
        for (file, error) in [
            (&b"name,note\nA,\"call\nB,new\n"[..], "line 2: this quotation mark is never closed"),
            (b"name,note\nA,\"call\nB,12\"\n", "line 2: a cell in quotation marks"),
            (b"name,\"note\nB,12\"\n", "line 1: a cell in quotation marks"),
            (b"name,note\r\n\r\nLind, Bo,\r\n", "line 3: it has 3 cells"),
            (b"name\nBo Lind;Leeds\n", "line 2: it has 2 cells"),
            (b"name\n\xdf\xed\n", "line 2 is not UTF-8"),
            (b"customer,bank_name\nA,B\n", "it has none of the columns"),
            (b"PK\x03\x04", "this is a workbook"),
            (format!("name\n{}", "x".repeat(70_000)).as_bytes(), "line 2: a cell has more than"),
        ] {
            let found = names(file, &FileOptions::default()).unwrap_err().to_string();
            assert!(found.starts_with(error), "{found}");
        }
    }
}
