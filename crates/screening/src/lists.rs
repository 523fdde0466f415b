//! The parties of several lists, with one index.

use std::fmt::{self, Display};
use std::path::Path;
use std::time::SystemTime;

use thiserror::Error;

use crate::forms::Source;
use crate::index::Index;
use crate::name::Name;
use crate::party::Party;

/// It can be shared between threads.
pub struct Lists {
    content: Content,
    index: Index,
    digest: [u8; 32],
}

/// The best of a party's names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Found<'a> {
    pub party: &'a Party,
    pub listed_name: &'a str,
    pub score: u8,
}

/// One list that was read.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Publication {
    /// The source and the letters of the file's name, so that a date in it changes nothing.
    pub name: String,
    pub source: Source,
    pub entry_count: usize,
    pub name_count: usize,
    /// The start in UTC of the day that the file states.
    pub published: Option<SystemTime>,
    /// Of the file. For OFAC's CSV, the earlier of entries and aliases.
    pub modified: Option<SystemTime>,
}

#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("cannot read {file}: {reason}")]
pub struct ListsError {
    pub file: String,
    pub reason: String,
}

/// A file, which may be in an archive.
#[derive(Clone)]
pub(crate) struct Origin {
    pub path: String,
    pub modified: Option<SystemTime>,
}

#[derive(Default)]
pub(crate) struct Content {
    parties: Vec<Party>,
    publications: Vec<Publication>,
    warnings: Vec<String>,
}

impl Lists {
    pub(crate) fn new(mut content: Content) -> Self {
        content.publications.sort_by(|one, other| one.name.cmp(&other.name));
        content.parties.sort_by_key(|it| (it.source, it.entry.number, it.fingerprint));
        content.parties.dedup_by_key(|it| it.fingerprint);
        let fingerprints = Vec::from_iter(content.parties.iter().map(|it| it.fingerprint));
        let index = Index::new(content.parties.iter().map(|it| &it.entry));
        Self { content, index, digest: blake3::hash(fingerprints.as_flattened()).into() }
    }

    /// The parties with a score of at least `threshold`, the best first.
    #[must_use]
    pub fn screen(&self, name: &Name, threshold: u8) -> Vec<Found<'_>> {
        let found = self.index.find(name, threshold).into_iter().map(|(party, text, score)| {
            let party = &self.parties()[party];
            Found { party, listed_name: &party.entry.names[text], score }
        });
        found.collect()
    }

    #[must_use]
    pub fn parties(&self) -> &[Party] {
        &self.content.parties
    }

    #[must_use]
    pub fn publications(&self) -> &[Publication] {
        &self.content.publications
    }

    #[must_use]
    pub fn warnings(&self) -> &[String] {
        &self.content.warnings
    }

    #[must_use]
    pub fn name_count(&self) -> usize {
        name_count(self.parties())
    }

    /// It changes with any fingerprint, but not with the paths, order or dates of the files.
    #[must_use]
    pub const fn digest(&self) -> [u8; 32] {
        self.digest
    }
}

impl fmt::Debug for Lists {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_list().entries(self.publications()).finish()
    }
}

impl Display for Publication {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}: {} entries, {} names", self.name, self.entry_count, self.name_count)?;
        let time = self.published.map(|it| humantime::format_rfc3339(it).to_string());
        time.map_or(Ok(()), |time| write!(out, ", of {time:.10}"))
    }
}

impl ListsError {
    pub(crate) fn new(file: impl Display, reason: impl Display) -> Self {
        Self { file: file.to_string(), reason: reason.to_string() }
    }
}

impl Content {
    pub fn warn(&mut self, origin: &Origin, text: impl Display) {
        self.warnings.push(format!("{}: {text}", origin.path));
    }

    pub fn add(
        &mut self,
        origin: &Origin,
        source: Source,
        published: Option<SystemTime>,
        parties: Vec<Party>,
    ) {
        let stem = Path::new(&origin.path).file_stem().unwrap_or_default().to_string_lossy();
        let letters = stem.to_lowercase().replace(|it: char| !it.is_alphabetic(), "");
        let name = format!("{} {letters}", source.as_str()).trim_end().to_owned();
        let (entry_count, name_count, modified) =
            (parties.len(), name_count(&parties), origin.modified);
        self.parties.extend(parties);
        let Some(known) = self.publications.iter_mut().find(|it| it.name == name) else {
            let new = Publication { name, source, entry_count, name_count, published, modified };
            return self.publications.push(new);
        };
        let days_differ = known.published.zip(published).is_some_and(|it| it.0 != it.1);
        known.entry_count = known.entry_count.max(entry_count);
        known.name_count = known.name_count.max(name_count);
        known.published = known.published.max(published);
        known.modified = known.modified.max(modified);
        if days_differ {
            self.warn(origin, "another file has this list of another day: remove the older one");
        }
    }
}

fn name_count(parties: &[Party]) -> usize {
    parties.iter().map(|it| it.entry.names.len()).sum()
}
