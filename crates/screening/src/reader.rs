//! Tells the form of each file by its content, and reads all files or none.

use std::error::Error;
use std::io::Read;
use std::time::SystemTime;

use tributary_csv::archive::{self, Limited};
use tributary_csv::{LineError, Text, shown, xml};

use crate::forms::{Form, Source};
use crate::list::LIST_BYTES_MAX;
use crate::lists::{Content, Lists, ListsError, Origin};
use crate::ofac_files::{self, OfacFile, Part};
use crate::party::{Drafts, Kept};
use crate::record::{self, Frame, Node, UNKNOWN, clean};

pub(crate) const FILES_MAX: usize = 64;
/// Unpacked. Such a file is never in memory as a whole.
const FILE_BYTES_MAX: u64 = 512 << 20;
/// Enough for the declaration of XML.
const HEAD_BYTES: u64 = 1_024;
const SKIPPED_ENDINGS: [&str; 7] = [".md", ".xsd", ".tmp", ".part", ".sha256", ".sig", ".asc"];
const MONTHS: &str = "jan feb mar apr may jun jul aug sep oct nov dec";

type Reason = Box<dyn Error>;

#[derive(Default)]
pub(crate) struct Reader {
    /// A later date is wrong, and would make the next editions look old.
    date_max: Option<SystemTime>,
    paths: Vec<String>,
    content: Content,
    ofac: Vec<OfacFile>,
    kept: Kept,
}

impl Lists {
    /// From the names and bytes of files.
    pub fn parse(files: &[(&str, &[u8])]) -> Result<Self, ListsError> {
        let mut reader = Reader::default();
        for &(path, mut bytes) in files {
            reader.add(&Origin { path: path.to_owned(), modified: None }, &mut bytes)?;
        }
        reader.finish()
    }
}

/// Whether a file of a folder or an archive is a note, a signature or an unfinished download.
pub(crate) fn is_skipped(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path).to_lowercase();
    name.starts_with('.')
        || !archive::is_of_a_person(path)
        || SKIPPED_ENDINGS.iter().any(|it| name.ends_with(it))
}

impl Reader {
    pub fn until(date_max: SystemTime) -> Self {
        Self { date_max: Some(date_max), ..Self::default() }
    }

    pub fn add(&mut self, origin: &Origin, source: &mut dyn Read) -> Result<(), ListsError> {
        self.unpack(origin, source, false).map_err(|it| ListsError::new(&origin.path, it))
    }

    pub fn finish(mut self) -> Result<Lists, ListsError> {
        ofac_files::join(self.ofac, &mut self.kept, &mut self.content)?;
        if self.kept.names == 0 {
            let file = self.paths.first().map_or("the lists", String::as_str);
            return Err(ListsError::new(file, "no file has the entries of a list"));
        }
        Ok(Lists::new(self.content))
    }

    fn unpack(
        &mut self,
        origin: &Origin,
        source: &mut dyn Read,
        is_packed: bool,
    ) -> Result<(), Reason> {
        let mut head = Vec::new();
        source.take(HEAD_BYTES).read_to_end(&mut head)?;
        let source = Limited::new(head.as_slice().chain(source), FILE_BYTES_MAX);
        if !archive::is_zip(&head) {
            return self.read(origin, Text::new(source, xml::declared_encoding(&head))?);
        } else if is_packed {
            return Err("it is a ZIP archive within another: unpack it".into());
        }
        let before = self.paths.len();
        archive::for_each_file::<Reason>(&load(source)?, FILE_BYTES_MAX, |name, file| {
            if !is_skipped(name) {
                let origin = Origin { path: format!("{}/{}", origin.path, clean(name)), ..*origin };
                self.unpack(&origin, file, true).map_err(|it| format!("{}: {it}", shown(name)))?;
            }
            Ok(())
        })?;
        if self.paths.len() == before { Err("the archive has no list".into()) } else { Ok(()) }
    }

    fn read(&mut self, origin: &Origin, text: Text<impl Read>) -> Result<(), Reason> {
        self.paths.push(origin.path.clone());
        if self.paths.len() > FILES_MAX {
            return Err(format!("there are more than {FILES_MAX} files").into());
        }
        let mut drafts = Drafts::default();
        let mut take = |form: &Form, line, record: &Node| {
            drafts.add(form, line, record, &mut self.kept).map_err(|it| LineError::at(line, it))
        };
        let first = *text.head().trim_ascii_start().first().ok_or("it has no rows")?;
        let frame = if first == b'<' {
            record::read_xml(text.into_reader(), &mut take)?
        } else if let Some(header) = record::find_header(&text) {
            record::read_csv(text, header, &mut take)?
        } else {
            let part = ofac_files::part_of(&text).ok_or(UNKNOWN)?;
            if part != Part::Addresses {
                let bytes = load(text.into_reader())?;
                self.kept.bytes += bytes.len();
                self.ofac.push(OfacFile { origin: origin.clone(), part, bytes });
            }
            return Ok(self.kept.check()?);
        };
        self.publish(origin, &frame, drafts)
    }

    fn publish(&mut self, origin: &Origin, frame: &Frame, drafts: Drafts) -> Result<(), Reason> {
        let (source, unusable) = (frame.form.source, drafts.unusable_names);
        let parties = drafts.finish(source)?;
        if parties.is_empty() {
            return Err("it has no entries".into());
        }
        let day =
            day_of(&frame.date, source).filter(|it| self.date_max.is_none_or(|max| *it <= max));
        let mut warn = |text: &str| self.content.warn(origin, text);
        if day.is_none() && !frame.date.is_empty() {
            warn(&format!("its date {} is unreadable or in the future", shown(&frame.date)));
        }
        if unusable > 0 {
            warn(&format!(
                "{unusable} aliases are too long or have no letters, and are not screened"
            ));
        }
        if frame.lacks_line_break {
            warn("it ends without a line break, so check the count of entries");
        }
        self.content.add(origin, source, day, parties);
        Ok(())
    }
}

fn load(source: impl Read) -> Result<Vec<u8>, Reason> {
    let mut bytes = Vec::new();
    Limited::new(source, LIST_BYTES_MAX as u64).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Reads `2026-02-27T00:00:09Z`, `Report Date: 07-Sep-2026`, `27/04/2020` and OFAC's `04/22/2020`.
fn day_of(date: &str, source: Source) -> Option<SystemTime> {
    let date = date.trim_start_matches(|it: char| !it.is_ascii_digit()).to_lowercase();
    let mut parts = date.split(|it: char| !it.is_alphanumeric());
    let (year, month, day) = match (parts.next()?, parts.next()?, parts.next()?.split('t').next()?)
    {
        (year, month, day) if year.len() == 4 => (year, month, day),
        (month, day, year) if source == Source::Ofac => (year, month, day),
        (day, month, year) => (year, month, day),
    };
    let named = MONTHS.split(' ').position(|it| month.starts_with(it)).map(|it| it + 1);
    let month = named.or_else(|| month.parse().ok())?;
    humantime::parse_rfc3339(&format!("{year}-{month:02}-{day:0>2}T00:00:00Z")).ok()
}
