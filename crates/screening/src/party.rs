//! Merges the records of a file into parties. Those of one id may come in any order.

use std::collections::{BTreeMap, BTreeSet};

use tributary_csv::{LineError, shown};

use crate::forms::{Form, Source};
use crate::list::{ENTRIES_MAX, Entry, Kind};
use crate::name::Name;
use crate::record::{Node, clean, key};

const TEXT_BYTES_MAX: usize = 256 << 20;
/// What a kept text costs besides its characters.
const TEXT_OVERHEAD_BYTES: usize = 48;
/// Each hit has a copy of its entry's remarks and programs.
const SHOWN_CHARACTERS_MAX: usize = 4_000;

/// An entry of one of the lists.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Party {
    pub source: Source,
    /// As its list writes it.
    pub id: String,
    /// Except for OFAC, its programs begin with the source and the id.
    pub entry: Entry,
    /// Of the entry before its remarks were shortened, or continued from OFAC's comments.
    pub fingerprint: [u8; 32],
}

impl Party {
    pub(crate) fn new(source: Source, id: String, fingerprint: [u8; 32], mut entry: Entry) -> Self {
        for text in [&mut entry.remarks, &mut entry.programs] {
            if let Some((end, _)) = text.char_indices().nth(SHOWN_CHARACTERS_MAX) {
                *text = format!("{}…", &text[..end]);
            }
        }
        Self { source, id, entry, fingerprint }
    }
}

/// What is kept of all files together.
#[derive(Default)]
pub(crate) struct Kept {
    pub entries: usize,
    pub names: usize,
    pub bytes: usize,
}

impl Kept {
    pub fn check(&self) -> Result<(), String> {
        if self.names.max(self.entries) > ENTRIES_MAX || self.bytes > TEXT_BYTES_MAX {
            return Err(format!(
                "the lists have more than {ENTRIES_MAX} names or {TEXT_BYTES_MAX} bytes of text"
            ));
        }
        Ok(())
    }

    /// Returns whether `item`, which has `bytes` of text, is new.
    fn insert<T: Ord>(&mut self, set: &mut BTreeSet<T>, bytes: usize, item: T) -> bool {
        let is_new = set.insert(item);
        self.bytes += usize::from(is_new) * (bytes + TEXT_OVERHEAD_BYTES);
        is_new
    }
}

#[derive(Default)]
pub(crate) struct Drafts {
    by_id: BTreeMap<String, Draft>,
    /// Names such as `????`, of entries that have others.
    pub unusable_names: usize,
}

#[derive(Default)]
struct Draft {
    line: u32,
    kind: Option<Kind>,
    /// With whether the list marks it as the main name, or it is only the first.
    main: Option<(String, bool)>,
    names: BTreeSet<String>,
    weak_names: BTreeSet<String>,
    programs: BTreeSet<String>,
    /// Each with its position in the form.
    remarks: BTreeSet<(usize, String)>,
}

impl Drafts {
    pub fn add(
        &mut self,
        form: &Form,
        line: u32,
        record: &Node,
        kept: &mut Kept,
    ) -> Result<(), String> {
        let id = record.text_of(form.id).ok_or("this entry has no id")?;
        let draft = self.by_id.entry(id).or_insert_with_key(|id| {
            kept.entries += 1;
            kept.bytes += id.len();
            Draft { line, ..Draft::default() }
        });
        draft.kind = kind(form, record).or(draft.kind);
        for program in record.at(form.programs).iter().filter_map(|it| it.text_of("")) {
            kept.insert(&mut draft.programs, program.len(), program);
        }
        for (position, (label, path, text)) in form.remarks.iter().enumerate() {
            for text in record.at(path).iter().filter_map(|it| it.text_of(text)) {
                let remark = if label.is_empty() { text } else { format!("{label} {text}") };
                kept.insert(&mut draft.remarks, remark.len(), (position, remark));
            }
        }
        for (path, text) in form.names {
            let (each, text) = text.split_once(':').unwrap_or(("", text));
            for node in record.at(path) {
                for name in node.at(each).iter().filter_map(|it| it.text_of(text)) {
                    let mut all =
                        if form.source == Source::Ofac { vec![name] } else { spellings(&name) };
                    all.retain(|it| draft.names.contains(it) || Name::new(it).is_ok());
                    self.unusable_names += usize::from(all.is_empty());
                    draft.add_names(form, node, all, kept);
                    kept.check()?;
                }
            }
        }
        kept.check()
    }

    pub fn finish(self, source: Source) -> Result<Vec<Party>, LineError> {
        self.by_id.into_iter().map(|(id, draft)| draft.finish(source, id)).collect()
    }
}

impl Draft {
    fn add_names(&mut self, form: &Form, node: &Node, names: Vec<String>, kept: &mut Kept) {
        let (is_main, is_weak) = (node.passes(form.main), node.passes(form.weak));
        for name in names {
            // OFAC leaves its weak aliases out of `alt.csv`. The others call full names weak too.
            let is_weak =
                is_weak && !is_main && (form.source == Source::Ofac || !name.contains(' '));
            if !is_weak && self.main.as_ref().is_none_or(|it| is_main && !it.1) {
                self.main = Some((name.clone(), is_main));
            }
            let set = if is_weak { &mut self.weak_names } else { &mut self.names };
            let is_new = kept.insert(set, name.len(), name);
            kept.names += usize::from(is_new);
        }
    }

    fn finish(mut self, source: Source, id: String) -> Result<Party, LineError> {
        if self.names.is_empty() {
            self.names.append(&mut self.weak_names);
        }
        if self.names.is_empty() {
            let reason = format!("entry {} has no name that can be screened", shown(&id));
            return Err(LineError::at(self.line, reason));
        }
        let weak = self.weak_names.difference(&self.names).map(|it| format!("a.k.a. {it}"));
        let remarks =
            Vec::from_iter(self.remarks.into_iter().map(|it| it.1).chain(weak)).join("; ");
        let main = self.main.and_then(|it| self.names.take(&it.0));
        let names = main.into_iter().chain(self.names).collect();
        let mut programs = Vec::from_iter(self.programs).join(", ");
        if source != Source::Ofac {
            // This keeps the fingerprints of two lists apart, and every release shows it.
            programs = format!("{} {id}: {programs}", source.as_str());
        }
        let number = id.replace(|it: char| !it.is_ascii_digit(), "").parse().unwrap_or(0);
        let kind = self.kind.unwrap_or(Kind::Organization);
        let entry = Entry { number, kind, names, programs, remarks };
        Ok(Party::new(source, id, entry.fingerprint(), entry))
    }
}

/// The digits are those of OFAC's advanced XML.
fn kind(form: &Form, record: &Node) -> Option<Kind> {
    let text =
        if form.kind.is_empty() { record.name.clone() } else { record.text_of(form.kind)? };
    match key(&text).as_str() {
        "individual" | "person" | "p" | "4" => Some(Kind::Person),
        "vessel" | "ship" | "1" => Some(Kind::Vessel),
        "aircraft" | "2" => Some(Kind::Aircraft),
        _ => None,
    }
}

/// A field can have several names, as in `A; B (C)`. Returns the whole, the parts outside brackets,
/// and those within that are in another script. Other brackets hold notes.
fn spellings(text: &str) -> Vec<String> {
    let (mut outside, mut inside, mut depth) = (String::new(), String::new(), 0_usize);
    for character in text.chars() {
        match (character, depth) {
            ('(', _) => {
                inside.extend((depth == 0).then_some(';'));
                outside.push(' ');
                depth += 1;
            }
            (')', _) => depth = depth.saturating_sub(1),
            (_, 0) => outside.push(character),
            (_, 1) => inside.push(character),
            _ => {}
        }
    }
    let is_latin = |text: &str| text.contains(|it: char| it.is_ascii_alphabetic());
    let is_latin_outside = is_latin(&outside);
    let others = inside.split(';').filter(|it| {
        it.contains(char::is_alphabetic)
            && is_latin(it) != is_latin_outside
            && key(it) != "originalscript"
    });
    let mut all =
        Vec::from_iter([text].into_iter().chain(outside.split(';')).chain(others).map(clean));
    all.dedup();
    all
}
