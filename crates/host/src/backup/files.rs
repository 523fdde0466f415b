//! The files of a backup.
//!
//! ```text
//! manifest                  the last block of each chain; JSON
//! chain-N/MILLION/HEIGHT    consecutive blocks from that height on, without their outcomes
//! ```
//!
//! Each file is a mark, a random nonce, and its content sealed by ChaCha20-Poly1305 together with its
//! name. So a file that is changed, cut or renamed is refused. Blocks that the manifest covers are
//! never written again. An interrupted run may leave files that nothing refers to.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use tributary_files::PUBLIC_MODE;
use tributary_types::{BlockHeight, ChainId, Hash};
use tributary_wire::node::ArchivedBlock;

use super::{BackupError, Manifest, at, system};

const MARK: &[u8] = b"tributary backup 1\n";
const KEY_CONTEXT: &str = "tributary backup 1 encryption key";
const MANIFEST: &str = "manifest";
const LOCK: &str = "lock";
const HEIGHTS_PER_FOLDER: u64 = 1_000_000;

/// A directory with its key.
#[derive(Debug)]
pub struct Backup {
    directory: PathBuf,
    key: LessSafeKey,
}

impl Backup {
    /// Reads the key, and nothing else.
    ///
    /// # Errors
    /// [`BackupError::Io`], [`BackupError::NoKey`].
    pub fn open(directory: &Path, key_file: &Path) -> Result<Self, BackupError> {
        let no_key = || BackupError::NoKey(key_file.to_owned());
        let text = fs::read_to_string(key_file).map_err(at(key_file))?;
        let secret: Hash = text.trim().parse().map_err(|_| no_key())?;
        let key = blake3::derive_key(KEY_CONTEXT, secret.as_bytes());
        let key = UnboundKey::new(&CHACHA20_POLY1305, &key).map_err(|_| no_key())?;
        Ok(Self { directory: directory.to_owned(), key: LessSafeKey::new(key) })
    }

    /// Creates the directory. Others cannot write to it until the file is dropped.
    pub(super) fn lock(&self) -> Result<File, BackupError> {
        fs::create_dir_all(&self.directory).map_err(at(&self.directory))?;
        let path = self.directory.join(LOCK);
        let file = File::create(&path).map_err(at(&path))?;
        match file.try_lock() {
            Ok(()) => Ok(file),
            Err(TryLockError::WouldBlock) => Err(BackupError::InUse(self.directory.clone())),
            Err(TryLockError::Error(error)) => Err(at(&path)(error)),
        }
    }

    /// # Errors
    /// [`BackupError::Missing`] before the first complete run, or an error of the file.
    pub fn manifest(&self) -> Result<Manifest, BackupError> {
        let path = self.directory.join(MANIFEST);
        if !path.try_exists().map_err(at(&path))? {
            return Err(BackupError::Missing(self.directory.clone()));
        }
        serde_json::from_slice(&self.read(MANIFEST)?).map_err(|_| BackupError::UnknownFormat(path))
    }

    pub(super) fn put_manifest(&self, manifest: &Manifest) -> Result<(), BackupError> {
        self.write(MANIFEST, serde_json::to_vec(manifest).map_err(system)?)
    }

    pub(super) fn blocks(
        &self,
        chain: ChainId,
        first: BlockHeight,
    ) -> Result<Vec<ArchivedBlock>, BackupError> {
        let name = name_of(chain, first);
        let blocks = tributary_wire::decode::<Vec<ArchivedBlock>>(&self.read(&name)?).ok();
        let blocks = blocks.filter(|blocks| !blocks.is_empty());
        blocks.ok_or_else(|| BackupError::UnknownFormat(self.directory.join(name)))
    }

    /// `blocks` ascend.
    pub(super) fn put_blocks(&self, blocks: &[ArchivedBlock]) -> Result<(), BackupError> {
        let Some(ArchivedBlock { header, .. }) = blocks.first() else { return Ok(()) };
        self.write(&name_of(header.chain, header.height), tributary_wire::encode(&blocks))
    }

    fn read(&self, name: &str) -> Result<Vec<u8>, BackupError> {
        let path = self.directory.join(name);
        let file = fs::read(&path).map_err(at(&path))?;
        let parts = file.strip_prefix(MARK).and_then(<[u8]>::split_first_chunk::<NONCE_LEN>);
        let (nonce, sealed) = parts.ok_or_else(|| BackupError::UnknownFormat(path.clone()))?;
        let (nonce, mut content) = (Nonce::assume_unique_for_key(*nonce), sealed.to_vec());
        let opened = self.key.open_in_place(nonce, Aad::from(name), &mut content);
        let length = opened.map_err(|_| BackupError::Undecryptable(path))?.len();
        content.truncate(length);
        Ok(content)
    }

    /// The file is durable on return. After a crash it has its old or its new content.
    fn write(&self, name: &str, mut content: Vec<u8>) -> Result<(), BackupError> {
        let (path, nonce) = (self.directory.join(name), rand::random::<[u8; NONCE_LEN]>());
        let unique = Nonce::assume_unique_for_key(nonce);
        self.key.seal_in_place_append_tag(unique, Aad::from(name), &mut content).map_err(system)?;
        let written = || -> io::Result<()> {
            path.parent().map_or(Ok(()), tributary_files::create_directory)?;
            tributary_files::replace(&path, [MARK, &nonce, &content].concat(), PUBLIC_MODE)
        };
        written().map_err(at(&path))
    }
}

fn name_of(chain: ChainId, first: BlockHeight) -> String {
    format!("chain-{chain}/{}/{first}", first.get() / HEIGHTS_PER_FOLDER)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_opens_only_unchanged_under_its_name_and_with_its_key() {
        let folder = tempfile::tempdir().unwrap();
        let open = |key: &str| {
            fs::write(folder.path().join("key"), key).unwrap();
            Backup::open(folder.path(), &folder.path().join("key"))
        };
        assert!(matches!(open("secret"), Err(BackupError::NoKey(_))));
        let (backup, other) = (open(&"1".repeat(64)).unwrap(), open(&"2".repeat(64)).unwrap());
        backup.write("a/b", b"ann pays the bakery".to_vec()).unwrap();
        assert_eq!(backup.read("a/b").unwrap(), b"ann pays the bakery");
        assert!(matches!(other.read("a/b"), Err(BackupError::Undecryptable(_))));
        let sealed = fs::read(folder.path().join("a/b")).unwrap();
        assert!(!sealed.windows(6).any(|part| part == b"bakery"));
        fs::write(folder.path().join("a/c"), &sealed).unwrap();
        assert!(matches!(backup.read("a/c"), Err(BackupError::Undecryptable(_))));
        for place in 0..sealed.len() {
            let mut changed = sealed.clone();
            changed[place] ^= 1;
            for content in [&changed[..], &sealed[..place]] {
                fs::write(folder.path().join("a/b"), content).unwrap();
                assert!(backup.read("a/b").is_err(), "byte {place}");
            }
        }
        let _held = backup.lock().unwrap();
        assert!(matches!(backup.lock(), Err(BackupError::InUse(_))));
    }
}
