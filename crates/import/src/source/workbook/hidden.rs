//! The hidden rows of a sheet. The reader of cells does not tell them.

use tributary_csv::xml::{self, Step};

use super::damaged;
use crate::source::FileError;
use crate::source::archive::{self, Zip};

/// The numbers of the rows, ascending.
pub fn rows(bytes: &[u8], sheet: &str) -> Result<Vec<u32>, FileError> {
    let mut zip = archive::open(bytes)?;
    let path = path_of(&mut zip, sheet)?;
    let (mut hidden, mut number) = (Vec::new(), 0_u32);
    walk(&mut zip, &path, "row", &mut |value| {
        number = value("r")?.and_then(|it| it.parse().ok()).unwrap_or(number.saturating_add(1));
        let is_flat = value("ht")?.is_some_and(|it| it.parse() == Ok(0.0_f64));
        let is_hidden = is_flat || matches!(value("hidden")?.as_deref(), Some("1" | "true"));
        if is_hidden && hidden.last().is_none_or(|last| *last < number) {
            hidden.push(number);
        }
        Ok(())
    })?;
    Ok(hidden)
}

/// The value of an attribute, by its name.
type Attributes<'a> = &'a dyn Fn(&str) -> Result<Option<String>, FileError>;

/// The part that has a sheet. The package leads to the workbook, and that to its sheets.
fn path_of(zip: &mut Zip<'_>, sheet: &str) -> Result<String, FileError> {
    let is_workbook = |kind: &str| kind.ends_with("/officeDocument");
    let workbook = find(zip, ("_rels/.rels", "Relationship"), ("Type", &is_workbook), "Target")?;
    let workbook = workbook.trim_start_matches('/');
    let (folder, name) = workbook.split_at(workbook.rfind('/').map_or(0, |at| at + 1));
    let id = find(zip, (workbook, "sheet"), ("name", &|it| it == sheet), "id")?;
    let relations = format!("{folder}_rels/{name}.rels");
    let target = find(zip, (&relations, "Relationship"), ("Id", &|it| it == id), "Target")?;
    Ok(target.strip_prefix('/').map_or_else(|| format!("{folder}{target}"), str::to_owned))
}

/// The attribute `wanted` of the first element of a part whose attribute `key` fits.
fn find(
    zip: &mut Zip<'_>,
    (part, element): (&str, &str),
    (key, fits): (&str, &dyn Fn(&str) -> bool),
    wanted: &str,
) -> Result<String, FileError> {
    let mut found = None;
    walk(zip, part, element, &mut |value| {
        if found.is_none() && value(key)?.is_some_and(|it| fits(&it)) {
            found = value(wanted)?;
        }
        Ok(())
    })?;
    found.ok_or_else(|| damaged(format_args!("{part} does not lead to the sheet")))
}

/// Gives `take` each element of this name.
fn walk(
    zip: &mut Zip<'_>,
    part: &str,
    element: &str,
    take: &mut dyn FnMut(Attributes<'_>) -> Result<(), FileError>,
) -> Result<(), FileError> {
    let mut names = archive::names(zip).into_iter();
    let found = names.find(|(_, name)| name.eq_ignore_ascii_case(part));
    let (index, _) = found.ok_or_else(|| damaged(format_args!("{part} is missing")))?;
    let walked = xml::walk(archive::file(zip, index)?, &mut |step| match step {
        Step::Start { path, line, tag } if path.rsplit('/').next() == Some(element) => {
            take(&|name| Ok(xml::attribute(tag, line, name)?))
        }
        _ => Ok(()),
    });
    walked.map_err(damaged)
}
