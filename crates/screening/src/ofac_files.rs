//! Tells OFAC's CSV files apart, which have no header, and joins those that belong together.

use std::io::Read;

use tributary_csv::{Text, trimmed};

use crate::forms::Source;
use crate::list::{ALIAS_FIELDS, COMMENT_FIELDS, ENTRY_FIELDS, Entry, List, ListError};
use crate::lists::{Content, ListsError, Origin};
use crate::party::{Kept, Party};

const ADDRESS_FIELDS: usize = 6;

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Part {
    Entries,
    Aliases,
    Comments,
    Addresses,
}

pub(crate) struct OfacFile {
    pub origin: Origin,
    pub part: Part,
    pub bytes: Vec<u8>,
}

struct Joined {
    origin: Origin,
    list: List,
    parts: Vec<Part>,
}

/// A damaged file counts as entries, whose reader says what is wrong.
pub(crate) fn part_of(text: &Text<impl Read>) -> Option<Part> {
    let is_number = |cell: Option<&str>| cell.is_some_and(|it| trimmed(it).parse::<u32>().is_ok());
    let first = text.find_header(&mut |_, cells| cells.len() > 1 && is_number(cells.get(0)))?;
    // A first row that is cut must not pass for a part that names nobody.
    let is_whole = text.head().iter().any(|it| matches!(it, b'\r' | b'\n' | 0x1a));
    Some(match (first.cells.len(), is_number(first.cells.get(1))) {
        (ENTRY_FIELDS, _) => Part::Entries,
        _ if !first.above.is_empty() => return None,
        (ALIAS_FIELDS, _) => Part::Aliases,
        (ADDRESS_FIELDS, true) if is_whole => Part::Addresses,
        (COMMENT_FIELDS, false) if is_whole => Part::Comments,
        _ => Part::Entries,
    })
}

pub(crate) fn join(
    mut files: Vec<OfacFile>,
    kept: &mut Kept,
    content: &mut Content,
) -> Result<(), ListsError> {
    // The most aliases choose first, and take the smallest list that has all their entries.
    files.sort_by(|one, other| {
        (one.bytes.len(), &one.bytes).cmp(&(other.bytes.len(), &other.bytes))
    });
    files.dedup_by(|one, other| one.bytes == other.bytes);
    let of = |part| files.iter().filter(move |it| it.part == part);
    let mut lists = Vec::new();
    for file in of(Part::Entries).chain(of(Part::Aliases).rev()) {
        let wrong = |reason| ListsError::new(&file.origin.path, reason);
        kept.names -= name_count(&lists);
        if file.part == Part::Entries {
            let list = List::parse(&file.bytes).map_err(|it| wrong(it.to_string()))?;
            lists.push(Joined { origin: file.origin.clone(), list, parts: Vec::new() });
        } else {
            let origin = attach(&mut lists, file, List::with_aliases).map_err(wrong)?;
            origin.modified = origin.modified.min(file.origin.modified);
        }
        kept.names += name_count(&lists);
        kept.check().map_err(wrong)?;
    }
    // Release 0.3 read no comments, and its dismissals must last.
    let fingerprints = |it: &Joined| Vec::from_iter(it.list.entries().map(Entry::fingerprint));
    let fingerprints = Vec::from_iter(lists.iter().map(fingerprints));
    for file in of(Part::Comments).rev() {
        if let Err(reason) = attach(&mut lists, file, List::with_comments) {
            content.warn(&file.origin, format!("these comments are not used: {reason}"));
        }
    }
    for (Joined { origin, list, parts }, fingerprints) in lists.iter().zip(fingerprints) {
        if !parts.contains(&Part::Aliases) {
            content.warn(origin, "without its alt.csv, a party is found only under its main name");
        }
        if !list.has_end_marks() {
            content
                .warn(origin, "the list lacks OFAC's end mark, so check the count of listed names");
        }
        let parties = list.entries().zip(fingerprints).map(|(entry, fingerprint)| {
            Party::new(Source::Ofac, entry.number.to_string(), fingerprint, entry.clone())
        });
        content.add(origin, Source::Ofac, None, parties.collect());
    }
    Ok(())
}

fn name_count(lists: &[Joined]) -> usize {
    lists.iter().map(|it| it.list.name_count()).sum()
}

/// Adds the file to the first list that lacks this part and takes it.
fn attach<'a>(
    lists: &'a mut [Joined],
    file: &OfacFile,
    add: fn(List, &[u8]) -> Result<List, ListError>,
) -> Result<&'a mut Origin, String> {
    let mut errors = Vec::new();
    for joined in lists.iter_mut().filter(|it| !it.parts.contains(&file.part)) {
        match add(joined.list.clone(), &file.bytes) {
            Ok(list) => {
                joined.list = list;
                joined.parts.push(file.part);
                return Ok(&mut joined.origin);
            }
            Err(error) => errors.push(error),
        }
    }
    // It belongs to the list with which it came furthest.
    let row = |it: &&ListError| if let ListError::Row { row, .. } = it { *row } else { 0 };
    let alone = || {
        format!(
            "row 1: its entry is missing: add the file of entries, which like sdn.csv has {ENTRY_FIELDS} fields"
        )
    };
    Err(errors.iter().max_by_key(row).map_or_else(alone, ToString::to_string))
}
