//! The import journal: the payment id of each reference, and its outcome.
//!
//! A line is synced before its payment is submitted. So a repeated import finds what became of it,
//! also where the cluster keeps no key for it.
//!
//! ```text
//! id REFERENCE PAYMENT-ID CONTENT     before submission
//! done PAYMENT-ID OUTCOME             after a final outcome
//! ```
//!
//! A crash may leave an incomplete last line. It was not synced, so its payment was not submitted,
//! and the line is dropped.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};
use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, BufRead as _, BufReader, BufWriter, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use tributary_client::{Hash, OutcomeCode, PaymentId, new_payment_id};

/// Digits of the cluster's hash in the name of its journal.
const HASH_DIGITS: usize = 16;
const BUFFER_BYTES: usize = 1 << 20;

/// One id of a reference.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Entry {
    pub id: PaymentId,
    /// Digest of the payment without its id.
    pub content: Hash,
    /// The final outcome, if it is known.
    pub outcome: Option<OutcomeCode>,
}

/// The journal of one cluster. Its file is locked while it is open.
#[derive(Debug)]
pub struct Journal {
    path: PathBuf,
    file: BufWriter<File>,
    was_empty: bool,
    is_read_only: bool,
    /// The reference of an entry that must precede the next id.
    mark: Option<String>,
}

/// Gets each id of the journal with its reference: those with an outcome first, then the others.
pub type Visitor<'a> = &'a mut dyn FnMut(&str, Entry);

/// The journal of the cluster in `directory`. The file's name begins with the cluster's hash, so that
/// a new cluster in the same directory does not use it. Earlier versions kept the file beside the
/// directory; it is moved from there.
pub fn path_in(directory: &Path, cluster: &Hash) -> Result<PathBuf> {
    let name = format!("{}.import-journal", &cluster.to_string()[..HASH_DIGITS]);
    let path = directory.join(&name);
    let mut beside = directory.file_name().unwrap_or_default().to_os_string();
    beside.push(format!(".{name}"));
    let beside = directory.with_file_name(beside);
    if !path.exists() && beside.exists() {
        std::fs::rename(&beside, &path)
            .with_context(|| format!("cannot move {} into the cluster", beside.display()))?;
    }
    Ok(path)
}

impl Journal {
    /// Opens or creates the journal and reads it. It keeps no entry in memory. Fails if another
    /// import uses it.
    pub fn open(path: PathBuf, visit: Visitor<'_>) -> Result<Self> {
        Self::open_with(path, visit, |directory| File::open(directory)?.sync_all())
    }

    /// `sync_directory` makes the names in a directory durable, for a new journal. Without that a
    /// power failure can remove it although its content is on the disk, and a repeated import could
    /// pay again.
    fn open_with(
        path: PathBuf,
        visit: Visitor<'_>,
        sync_directory: impl FnOnce(&Path) -> io::Result<()>,
    ) -> Result<Self> {
        let shown = path.display().to_string();
        let mut file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path)
            .with_context(|| format!("cannot open the import journal {shown}"))?;
        match file.try_lock() {
            Err(TryLockError::WouldBlock) => bail!("another import is running: {shown} is locked"),
            locked => locked.with_context(|| format!("cannot lock the import journal {shown}"))?,
        }
        let whole = read(&file, &shown, visit)?;
        if whole == 0 {
            let directory = path.parent().filter(|parent| !parent.as_os_str().is_empty());
            sync_directory(directory.unwrap_or(Path::new(".")))
                .with_context(|| format!("cannot sync the directory of {shown}"))?;
        }
        file.set_len(whole).with_context(|| format!("cannot truncate {shown}"))?;
        file.seek(SeekFrom::End(0)).with_context(|| format!("cannot seek in {shown}"))?;
        let file = BufWriter::with_capacity(BUFFER_BYTES, file);
        Ok(Self { path, file, was_empty: whole == 0, is_read_only: false, mark: None })
    }

    /// Reads it from its beginning once more, with what was written since.
    pub fn read_again(&mut self, visit: Visitor<'_>) -> Result<()> {
        self.sync()?;
        let (mut file, shown) = (self.file.get_ref(), self.path.display().to_string());
        file.rewind().with_context(|| format!("cannot seek in {shown}"))?;
        // That leaves the file at its end, where the next line goes.
        read(file, &shown, visit).map(drop)
    }

    pub const fn was_empty(&self) -> bool {
        self.was_empty
    }

    /// For a dry run: from now on nothing is written.
    pub const fn set_read_only(&mut self) {
        self.is_read_only = true;
    }

    /// It is written only with the next id, so that an empty journal stays empty until then.
    pub(crate) fn set_mark(&mut self, mark: Option<String>) {
        self.mark = mark;
    }

    /// Gives `reference` this id. Durable after [`Journal::sync`].
    pub fn assign(&mut self, reference: &str, id: PaymentId, content: Hash) -> Result<()> {
        if let Some(mark) = self.mark.take() {
            let unused = new_payment_id();
            self.assign(&mark, unused, Hash::ZERO)?;
            self.finish(unused, OutcomeCode::Expired)?;
        }
        let content = hex::encode(content.as_bytes());
        self.write(format_args!("id {} {id} {content}\n", escape(reference)))
    }

    /// Records the final outcome of an id that has none. Durable after [`Journal::sync`].
    pub fn finish(&mut self, id: PaymentId, outcome: OutcomeCode) -> Result<()> {
        self.write(format_args!("done {id} {outcome}\n"))
    }

    pub fn sync(&mut self) -> Result<()> {
        let context = || format!("cannot sync the import journal {}", self.path.display());
        self.file.flush().with_context(context)?;
        self.file.get_ref().sync_data().with_context(context)
    }

    fn write(&mut self, line: std::fmt::Arguments<'_>) -> Result<()> {
        let written = if self.is_read_only { Ok(()) } else { self.file.write_fmt(line) };
        written.with_context(|| format!("cannot write the import journal {}", self.path.display()))
    }
}

/// Returns the bytes of the complete lines.
fn read(file: &File, shown: &str, visit: Visitor<'_>) -> Result<u64> {
    let mut lines = BufReader::with_capacity(BUFFER_BYTES, file);
    let (mut bytes, mut whole) = (Vec::new(), 0);
    // The ids without an outcome, each with the number of its line.
    let mut open = HashMap::new();
    for number in 1_u64.. {
        bytes.clear();
        lines.read_until(b'\n', &mut bytes).with_context(|| format!("cannot read {shown}"))?;
        // An incomplete last line may end inside a character, so it is cut off before decoding.
        let Some(line) = bytes.strip_suffix(b"\n") else { break };
        whole += bytes.len() as u64;
        let mut apply = || {
            let mut words = std::str::from_utf8(line)?.trim_end_matches('\r').split(' ');
            match [(); 5].map(|()| words.next()) {
                [Some("id"), Some(reference), Some(id), Some(content), None] => {
                    let entry = Entry { id: id.parse()?, content: content.parse()?, outcome: None };
                    open.insert(entry.id, (number, (unescape(reference), entry)));
                }
                [Some("done"), Some(id), Some(outcome), None, _] => {
                    let code = OutcomeCode::ALL.iter().find(|code| code.as_str() == outcome);
                    let code = code.with_context(|| format!("unknown outcome {outcome}"))?;
                    let known = open.remove(&id.parse()?);
                    let (_, (reference, entry)) =
                        known.with_context(|| format!("unknown id {id}"))?;
                    visit(&reference, Entry { outcome: Some(*code), ..entry });
                }
                _ => bail!("neither an id nor a done line"),
            }
            Ok(())
        };
        apply().with_context(|| {
            format!("{shown}, line {number} is damaged: {:?}", String::from_utf8_lossy(line))
        })?;
    }
    for (reference, entry) in open.into_values().collect::<BTreeMap<_, _>>().into_values() {
        visit(&reference, entry);
    }
    Ok(whole)
}

fn escape(text: &str) -> Cow<'_, str> {
    if !text.contains(['%', ' ', '\n', '\r']) {
        return text.into();
    }
    text.replace('%', "%25").replace(' ', "%20").replace('\n', "%0A").replace('\r', "%0D").into()
}

fn unescape(text: &str) -> String {
    if !text.contains('%') {
        return text.to_owned();
    }
    text.replace("%0D", "\r").replace("%0A", "\n").replace("%20", " ").replace("%25", "%")
}

#[cfg(test)]
mod tests {
    use super::*;
    use tributary_client::TimeMs;

    fn id(number: u8) -> PaymentId {
        PaymentId::new(TimeMs::new(1), [number; 10])
    }

    fn open(path: &Path) -> Result<Journal> {
        Journal::open(path.to_owned(), &mut |_, _| {})
    }

    #[test]
    fn entries_survive_reopening_and_a_torn_last_line_does_not() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("journal");
        let mut journal = open(&path).unwrap();
        journal.assign("caf\u{e9}", id(1), Hash::ZERO).unwrap();
        journal.assign("a b%20", id(2), Hash::ZERO).unwrap();
        journal.finish(id(2), OutcomeCode::InsufficientFunds).unwrap();
        journal.assign("a b%20", id(3), Hash::ZERO).unwrap();
        journal.sync().unwrap();
        drop(journal);
        let whole = std::fs::read(&path).unwrap();
        let torn_inside_of_a_letter = &whole[..="id caf".len()];
        std::fs::write(&path, [&whole, torn_inside_of_a_letter].concat()).unwrap();

        let mut seen = Vec::new();
        Journal::open(path.clone(), &mut |it, entry| {
            seen.push((it.to_owned(), entry.id, entry.outcome))
        })
        .unwrap();
        let refused = Some(OutcomeCode::InsufficientFunds);
        let expected = [("a b%20", 2, refused), ("caf\u{e9}", 1, None), ("a b%20", 3, None)];
        assert_eq!(
            seen,
            expected.map(|(it, number, outcome)| (it.to_owned(), id(number), outcome))
        );
        assert_eq!(std::fs::read(&path).unwrap(), whole);
    }

    #[test]
    fn the_name_of_the_journal_is_durable_before_it_is_used() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("journal");
        let mut synced = None;
        let opened = Journal::open_with(path.clone(), &mut |_, _| {}, |folder| {
            synced = Some((folder.to_owned(), path.exists()));
            Ok(())
        });
        assert!(opened.is_ok());
        assert_eq!(synced, Some((directory.path().to_owned(), true)));
        let refused = Journal::open_with(directory.path().join("other"), &mut |_, _| {}, |_| {
            Err(io::Error::from(io::ErrorKind::StorageFull))
        });
        assert!(refused.unwrap_err().to_string().contains("cannot sync the directory"));
    }

    #[test]
    fn two_imports_at_once_are_refused() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("journal");
        let _held = open(&path).unwrap();
        let error = open(&path).unwrap_err().to_string();
        assert!(error.contains("another import is running"), "{error}");
    }

    #[test]
    fn a_damaged_line_in_the_middle_is_an_error() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("journal");
        std::fs::write(&path, "id a broken\nid b x y\n").unwrap();
        assert!(open(&path).unwrap_err().to_string().contains("line 1"));
    }
}
