//! The table of bugs. Each bug replaces a text that one file contains exactly once.

use std::fs;
use std::ops::Range;

use anyhow::{Context, Result, bail};
use toml::{Table, Value};

use crate::command;

/// The table, from the root of the checkout.
const TABLE: &str = "sim/sabotage/bugs.toml";

#[cfg_attr(test, derive(Default))]
pub struct Bug {
    pub name: String,
    /// Path from the root.
    pub file: String,
    /// Whether only runs with growth can find it.
    pub needs_growth: bool,
    /// Whether only runs with tiny sealed pages can find it.
    pub needs_sealing: bool,
    /// Whether only runs with a restore can find it.
    pub needs_restore: bool,
    /// Whether only runs with a broken link can find it.
    pub needs_links: bool,
    /// Whether only runs with a charter can find it.
    pub needs_charter: bool,
    /// Whether only runs with clearing can find it.
    pub needs_clearing: bool,
    /// Further options of the simulator.
    pub options: String,
    /// The text to replace.
    find: String,
    /// The text with the bug.
    replace: String,
}

/// Reads the table.
pub fn read() -> Result<Vec<Bug>> {
    let path = command::root().join(TABLE);
    let text = fs::read_to_string(&path).with_context(|| format!("reading {}", path.display()))?;
    let table: Table = text.parse().with_context(|| format!("parsing {TABLE}"))?;
    let entries = table.get("bug").and_then(Value::as_array).context("no [[bug]] in the table")?;
    entries.iter().map(parse).collect()
}

impl Bug {
    /// Returns the file's text with the bug.
    pub fn put_into(&self, text: &str) -> Result<String> {
        let mut changed = text.to_owned();
        changed.replace_range(self.place_in(text)?, &self.replace);
        Ok(changed)
    }

    /// Fails unless the text to replace occurs exactly once.
    pub fn place_in(&self, text: &str) -> Result<Range<usize>> {
        let Self { name, file, find, .. } = self;
        match Vec::from_iter(text.match_indices(find))[..] {
            [(start, _)] => Ok(start..start + find.len()),
            ref all => {
                bail!("{name}: the text to replace occurs {} times in {file}:\n{find}", all.len())
            }
        }
    }

    /// It is named after the text that it replaces.
    #[cfg(test)]
    pub fn replacing(find: &str, replace: &str) -> Self {
        Self { name: find.into(), find: find.into(), replace: replace.into(), ..Self::default() }
    }
}

fn parse(entry: &Value) -> Result<Bug> {
    let field = |name: &str| {
        let value = entry.get(name).and_then(Value::as_str).map(str::to_owned);
        value.with_context(|| format!("{TABLE}: a bug without {name}: {entry}"))
    };
    // Required for readers, but not used here.
    field("story")?;
    Ok(Bug {
        name: field("name")?,
        file: field("file")?,
        needs_growth: entry.get("growth").and_then(Value::as_bool).unwrap_or(false),
        needs_sealing: entry.get("sealing").and_then(Value::as_bool).unwrap_or(false),
        needs_links: entry.get("links").and_then(Value::as_bool).unwrap_or(false),
        needs_restore: entry.get("restore").and_then(Value::as_bool).unwrap_or(false),
        needs_clearing: entry.get("clearing").and_then(Value::as_bool).unwrap_or(false),
        needs_charter: entry.get("charter").and_then(Value::as_bool).unwrap_or(false),
        options: field("options").unwrap_or_default(),
        find: field("find")?,
        replace: field("replace")?,
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    const BUGS_MIN: usize = 25;

    #[test]
    fn every_bug_still_applies_and_changes_something() {
        let bugs = read().unwrap();
        assert!(bugs.len() >= BUGS_MIN, "{} bugs", bugs.len());
        let names: BTreeSet<_> = bugs.iter().map(|bug| &bug.name).collect();
        assert_eq!(names.len(), bugs.len(), "names are unique");
        for bug in &bugs {
            let text = fs::read_to_string(command::root().join(&bug.file)).unwrap();
            assert_ne!(bug.put_into(&text).unwrap(), text, "{}", bug.name);
        }
    }
}
