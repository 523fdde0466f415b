//! Takes in the lines of `display-names.tsv`, which older programs can still change.
//!
//! A line counts only if it differs from what the same file had before. So an outdated file undoes
//! no later change. No line brings an erased name back.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};
use tributary_types::{AccountClass, AccountId, AccountName, InstitutionId};

use crate::names::profile::{Erasure, Origin, ProfileKey, Profiles};
use crate::names::store::{BATCH_NAMES_MAX, Edit, among};
use crate::sql::{Json, Sql, sql};
use crate::{Database, Result};

const CUSTOMER_MARK: &str = "erased:c:";
const MERCHANT_MARK: &str = "erased:m:";
/// The part of an id that is the hash of its name.
const SERIAL_MASK: u128 = (1 << 80) - 1;
const SERIAL_DIGITS: usize = 20;
const EMPTY: u32 = 0;

/// One file on one machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileId(i64);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileProgress {
    pub inode: u64,
    pub bytes: u64,
    /// Seconds and nanoseconds.
    pub modified: (i64, i64),
    /// Of all its bytes. It tells whether the file has only grown since.
    pub hash: String,
}

impl FileId {
    pub fn of(path: &Path) -> Self {
        // Without that file, machines differ by their paths alone.
        let host = std::fs::read("/proc/sys/kernel/hostname").unwrap_or_default();
        let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
        let hash = blake3::hash(&[host.as_slice(), path.as_os_str().as_encoded_bytes()].concat());
        Self(i64::from_be_bytes(*hash.as_bytes().first_chunk().expect("a hash has 32 bytes")))
    }
}

/// An empty line with this name tells gateways that share the file of an [`Erasure::All`]. The
/// account's own name cannot do that, because it is erased too.
pub fn erasure_mark(key: ProfileKey) -> AccountName {
    let prefix = if key.is_merchant() { MERCHANT_MARK } else { CUSTOMER_MARK };
    let mark = format!("{prefix}{:0SERIAL_DIGITS$x}", key.0.get() & SERIAL_MASK);
    mark.parse().expect("it is short, and ASCII")
}

impl Database {
    pub async fn file_progress(&self, file: FileId) -> Result<FileProgress> {
        let row = self.row(sql!("SELECT progress FROM name_files WHERE file = ?", file.0)).await?;
        row.map_or_else(|| Ok(FileProgress::default()), |row| row.get(0).map(|Json(it)| it))
    }

    pub async fn set_file_progress(&self, file: FileId, progress: &FileProgress) -> Result<()> {
        let upsert = sql!(
            "INSERT INTO name_files VALUES (?, ?) \
             ON CONFLICT (file) DO UPDATE SET progress = excluded.progress",
            file.0,
            Json(progress)
        );
        self.execute(upsert).await.map(drop)
    }

    /// Makes lines that this program writes into a file count as taken.
    pub async fn note_lines(
        &self,
        institution: InstitutionId,
        file: FileId,
        lines: &[(AccountName, String)],
    ) -> Result<()> {
        for batch in lines.chunks(BATCH_NAMES_MAX) {
            self.execute(note(file, &by_key(institution, batch))).await?;
        }
        Ok(())
    }

    /// Returns whether a line was an erasure, which [`Database::scrub`] must follow.
    pub async fn take_lines(
        &self,
        institution: InstitutionId,
        file: FileId,
        lines: &[(AccountName, String)],
    ) -> Result<bool> {
        let mut has_erased = false;
        for batch in lines.chunks(BATCH_NAMES_MAX) {
            let mut lines = by_key(institution, batch);
            let keys: Vec<_> = lines.keys().copied().collect();
            let query =
                sql!("SELECT account, checksum FROM name_file_lines WHERE file = ? AND", file.0);
            let mut before = BTreeMap::new();
            for row in self.rows(query.and(among(&keys))).await? {
                before.insert(ProfileKey(row.get(0)?), row.get::<u32>(1)?);
            }
            lines.retain(|key, line| before.get(key) != Some(&checksum(&line.1)));
            if lines.is_empty() {
                continue;
            }
            let keys: Vec<_> = lines
                .iter()
                .flat_map(|(key, line)| marked(*key, line).unwrap_or(*key).namesakes())
                .collect();
            let mut edit = Edit::begin(self, &keys).await?;
            for (key, line) in &lines {
                has_erased |= line.1.is_empty();
                let had_text = before.get(key).is_some_and(|it| *it != EMPTY);
                apply(&mut edit.profiles, *key, line, had_text);
            }
            edit.transaction.execute(note(file, &lines)).await?;
            edit.commit().await?;
        }
        Ok(has_erased)
    }
}

type Line = (AccountName, String);

fn apply(profiles: &mut Profiles, key: ProfileKey, line: &Line, had_text: bool) {
    if let Some(erased) = marked(key, line) {
        return profiles.erase(erased, Erasure::All);
    }
    let ((name, text), both) = (line, key.namesakes());
    if text.is_empty() {
        return both.into_iter().for_each(|key| profiles.erase(key, Erasure::DisplayName));
    }
    let known = || both.iter().filter_map(|key| Some((*key, profiles.0.get(key)?)));
    if known().any(|it| it.1.display_name.as_ref() == Some(text)) {
        return;
    }
    let keys = match known().next() {
        Some(_) => known().filter(|it| it.1.name.is_some()).map(|it| it.0).collect(),
        None => both.to_vec(),
    };
    for key in keys {
        let profile = profiles.entry(key);
        match &mut profile.display_name {
            Some(stored) if had_text => stored.clone_from(text),
            _ => profile.add(*name, Some(text), Origin::File),
        }
    }
}

/// The account, if the line is an [`erasure_mark`]. `key` tells the institution.
fn marked(key: ProfileKey, (name, text): &Line) -> Option<ProfileKey> {
    let mut kinds = [CUSTOMER_MARK, MERCHANT_MARK].into_iter().zip(key.namesakes());
    let (digits, key) =
        kinds.find_map(|(mark, key)| Some((name.as_str().strip_prefix(mark)?, key)))?;
    let serial = u128::from_str_radix(digits, 16)
        .ok()
        .filter(|_| digits.len() == SERIAL_DIGITS && text.is_empty())?;
    AccountId::from_u128((key.0.get() & !SERIAL_MASK) | serial).ok().map(ProfileKey)
}

/// By the key that a customer of the name has. Of two lines with one name, the later one counts.
fn by_key(institution: InstitutionId, lines: &[Line]) -> BTreeMap<ProfileKey, &Line> {
    lines.iter().map(|it| (ProfileKey::named(AccountClass::User, institution, &it.0), it)).collect()
}

fn note(file: FileId, lines: &BTreeMap<ProfileKey, &Line>) -> Sql {
    let rows = lines.iter().map(|(key, line)| sql!("(?, ?, ?)", key.0, file.0, checksum(&line.1)));
    sql!("INSERT INTO name_file_lines VALUES")
        .and_list(rows)
        .and(sql!("ON CONFLICT (account, file) DO UPDATE SET checksum = excluded.checksum"))
}

fn checksum(text: &str) -> u32 {
    let first =
        *blake3::hash(text.as_bytes()).as_bytes().first_chunk().expect("a hash has 32 bytes");
    if text.is_empty() { EMPTY } else { u32::from_be_bytes(first).max(1) }
}
