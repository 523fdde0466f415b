//! The import journal: the payment id of each reference.
//!
//! A line is synced before its payment is submitted. So a repeated import submits the same
//! reference under the same id, which the ledger executes only once.
//!
//! ```text
//! id REFERENCE PAYMENT-ID CONTENT     before submission
//! done PAYMENT-ID OUTCOME             after a final outcome
//! ```
//!
//! A crash may leave an incomplete last line. It was not synced, so its payment was not submitted,
//! and the line is dropped.

use std::collections::HashMap;
use std::fs::{File, OpenOptions};
use std::io::{self, BufWriter, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use tributary_client::{Hash, OutcomeCode, PaymentId};

/// Digits of the cluster's hash in the name of its journal.
const HASH_DIGITS: usize = 16;

/// The state of one reference.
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
    entries: HashMap<String, Entry>,
    references: HashMap<PaymentId, String>,
}

impl Journal {
    /// Opens the journal of the cluster in `directory`. The file's name begins with the cluster's
    /// hash, so that a new cluster in the same directory does not use it. Earlier versions kept the
    /// file beside the directory; it is moved from there.
    pub fn of_cluster(directory: &Path, cluster: &Hash) -> anyhow::Result<Self> {
        let name = format!("{}.import-journal", &cluster.to_string()[..HASH_DIGITS]);
        let path = directory.join(&name);
        let mut beside = directory.file_name().unwrap_or_default().to_os_string();
        beside.push(format!(".{name}"));
        let beside = directory.with_file_name(beside);
        if !path.exists() && beside.exists() {
            std::fs::rename(&beside, &path)
                .with_context(|| format!("cannot move {} into the cluster", beside.display()))?;
        }
        Self::open(path)
    }

    /// Opens or creates the journal and reads it. Fails if another import uses it.
    pub fn open(path: PathBuf) -> anyhow::Result<Self> {
        Self::open_with(path, |directory| File::open(directory)?.sync_all())
    }

    /// `sync_directory` makes the names in a directory durable, for a new journal. Without that a
    /// power failure can remove it although its content is on the disk, and a repeated import would
    /// pay again.
    fn open_with(
        path: PathBuf,
        sync_directory: impl FnOnce(&Path) -> io::Result<()>,
    ) -> anyhow::Result<Self> {
        let shown = path.display().to_string();
        let mut file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path)
            .with_context(|| format!("cannot open the import journal {shown}"))?;
        if file.try_lock().is_err() {
            bail!("another import is running: {shown} is locked");
        }
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).with_context(|| format!("cannot read {shown}"))?;
        if bytes.is_empty() {
            let directory = path.parent().filter(|parent| !parent.as_os_str().is_empty());
            sync_directory(directory.unwrap_or(Path::new(".")))
                .with_context(|| format!("cannot sync the directory of {shown}"))?;
        }
        // An incomplete last line may end inside a character, so it is cut off before decoding.
        let whole = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        let text =
            std::str::from_utf8(&bytes[..whole]).with_context(|| format!("{shown} is damaged"))?;
        let mut journal = Self {
            path,
            file: BufWriter::new(file),
            entries: HashMap::new(),
            references: HashMap::new(),
        };
        for (number, line) in text.lines().enumerate() {
            journal
                .apply(line)
                .with_context(|| format!("{shown}, line {} is damaged: {line:?}", number + 1))?;
        }
        let file = journal.file.get_mut();
        file.set_len(whole as u64).with_context(|| format!("cannot truncate {shown}"))?;
        file.seek(SeekFrom::End(0)).with_context(|| format!("cannot seek in {shown}"))?;
        Ok(journal)
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub fn entry(&self, reference: &str) -> Option<&Entry> {
        self.entries.get(reference)
    }

    /// Gives `reference` this id. Durable after [`Journal::sync`].
    pub fn assign(&mut self, reference: &str, id: PaymentId, content: Hash) -> anyhow::Result<()> {
        self.write(&format!("id {} {id} {content}", escape(reference)))
    }

    /// Records a final outcome. Durable after [`Journal::sync`].
    pub fn finish(&mut self, id: PaymentId, outcome: OutcomeCode) -> anyhow::Result<()> {
        self.write(&format!("done {id} {outcome}"))
    }

    pub fn sync(&mut self) -> anyhow::Result<()> {
        let context = || format!("cannot sync the import journal {}", self.path.display());
        self.file.flush().with_context(context)?;
        self.file.get_ref().sync_data().with_context(context)
    }

    fn write(&mut self, line: &str) -> anyhow::Result<()> {
        writeln!(self.file, "{line}")
            .with_context(|| format!("cannot write the import journal {}", self.path.display()))?;
        self.apply(line)
    }

    fn apply(&mut self, line: &str) -> anyhow::Result<()> {
        let words: Vec<_> = line.split(' ').collect();
        match words.as_slice() {
            ["id", reference, id, content] => {
                let reference = unescape(reference);
                let id: PaymentId = id.parse()?;
                let entry = Entry { id, content: content.parse()?, outcome: None };
                self.references.insert(id, reference.clone());
                self.entries.insert(reference, entry);
            }
            ["done", id, outcome] => {
                let id: PaymentId = id.parse()?;
                let code = OutcomeCode::ALL.iter().find(|code| code.as_str() == *outcome);
                let Some(code) = code else { bail!("unknown outcome {outcome}") };
                let Some(reference) = self.references.get(&id) else { bail!("unknown id {id}") };
                if let Some(entry) = self.entries.get_mut(reference)
                    && entry.id == id
                {
                    entry.outcome = Some(*code);
                }
            }
            _ => bail!("neither an id nor a done line"),
        }
        Ok(())
    }
}

fn escape(text: &str) -> String {
    text.replace('%', "%25").replace(' ', "%20").replace('\n', "%0A").replace('\r', "%0D")
}

fn unescape(text: &str) -> String {
    text.replace("%0D", "\r").replace("%0A", "\n").replace("%20", " ").replace("%25", "%")
}

#[cfg(test)]
mod tests {
    use super::*;
    use tributary_client::TimeMs;

    fn id(number: u8) -> PaymentId {
        PaymentId::new(TimeMs::new(1), [number; 10])
    }

    #[test]
    fn entries_survive_reopening_and_a_torn_last_line_does_not() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("journal");
        let mut journal = Journal::open(path.clone()).unwrap();
        journal.assign("a b%20", id(1), Hash::ZERO).unwrap();
        journal.assign("c", id(2), Hash::ZERO).unwrap();
        journal.finish(id(1), OutcomeCode::Committed).unwrap();
        journal.sync().unwrap();
        drop(journal);
        let mut file = OpenOptions::new().append(true).open(&path).unwrap();
        file.write_all(b"id torn 0123").unwrap();
        drop(file);

        let journal = Journal::open(path).unwrap();
        let outcome = Some(OutcomeCode::Committed);
        assert_eq!(
            journal.entry("a b%20"),
            Some(&Entry { id: id(1), content: Hash::ZERO, outcome })
        );
        assert_eq!(journal.entry("c").unwrap().outcome, None);
        assert_eq!(journal.entry("torn"), None);
    }

    #[test]
    fn the_name_of_the_journal_is_durable_before_it_is_used() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("journal");
        let mut synced = None;
        let opened = Journal::open_with(path.clone(), |folder| {
            synced = Some((folder.to_owned(), path.exists()));
            Ok(())
        });
        assert!(opened.is_ok());
        assert_eq!(synced, Some((directory.path().to_owned(), true)));
        let refused = Journal::open_with(directory.path().join("other"), |_| {
            Err(io::Error::from(io::ErrorKind::StorageFull))
        });
        assert!(refused.unwrap_err().to_string().contains("cannot sync the directory"));
    }

    #[test]
    fn a_last_line_that_is_torn_inside_of_a_letter_is_dropped() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("journal");
        let mut journal = Journal::open(path.clone()).unwrap();
        journal.assign("caf\u{e9}", id(1), Hash::ZERO).unwrap();
        journal.sync().unwrap();
        drop(journal);
        let whole = std::fs::read(&path).unwrap();
        let torn = &whole[..="id caf".len()];
        std::fs::write(&path, [&whole, torn].concat()).unwrap();

        let journal = Journal::open(path.clone()).unwrap();
        assert_eq!(journal.entry("caf\u{e9}").map(|entry| entry.id), Some(id(1)));
        assert_eq!(std::fs::read(&path).unwrap(), whole);
    }

    #[test]
    fn a_reassigned_reference_keeps_its_last_id() {
        let directory = tempfile::tempdir().unwrap();
        let mut journal = Journal::open(directory.path().join("journal")).unwrap();
        journal.assign("a", id(1), Hash::ZERO).unwrap();
        journal.finish(id(1), OutcomeCode::InsufficientFunds).unwrap();
        journal.assign("a", id(2), Hash::ZERO).unwrap();
        assert_eq!(journal.entry("a").map(|entry| (entry.id, entry.outcome)), Some((id(2), None)));
    }

    #[test]
    fn two_imports_at_once_are_refused() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("journal");
        let _held = Journal::open(path.clone()).unwrap();
        let error = Journal::open(path).unwrap_err().to_string();
        assert!(error.contains("another import is running"), "{error}");
    }

    #[test]
    fn a_damaged_line_in_the_middle_is_an_error() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("journal");
        std::fs::write(&path, "id a broken\nid b x y\n").unwrap();
        assert!(Journal::open(path).unwrap_err().to_string().contains("line 1"));
    }
}
