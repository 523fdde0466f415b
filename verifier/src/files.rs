//! Reads the files of a verifier as streams, each up to a limit. A file can also be a pipe.

use std::fs::File;
use std::io::{self, BufReader, Read, Write};
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use thiserror::Error;
use tributary_ledger::Genesis;
use tributary_ledger::proof::EpochsProof;
use tributary_types::Hash;

use crate::json_digest::JsonDigest;
use crate::proof::Proof;
use crate::state::State;

/// Of each file of JSON. A proof with the most headers that a chain allows has 5 MB.
pub const FILE_BYTES_MAX: u64 = 16 << 20;
/// More than a salt with its line end.
const SALT_BYTES_MAX: u64 = 128;

#[derive(Debug, Error)]
pub enum FileError {
    #[error("cannot read {}: {reason}", path.display())]
    Unreadable { path: PathBuf, reason: io::Error },
    #[error("{} has more than {FILE_BYTES_MAX} bytes", .0.display())]
    TooLarge(PathBuf),
    #[error("{} holds no {expected}: {reason}", path.display())]
    Malformed { path: PathBuf, expected: &'static str, reason: String },
    #[error("{} has fields that are not part of a proof", .0.display())]
    ForeignFields(PathBuf),
}

/// Reads and validates it.
///
/// # Errors
/// [`FileError`].
#[inline]
pub fn genesis(path: &Path) -> Result<Genesis, FileError> {
    let genesis: Genesis = parse(path, open(path)?, "genesis", io::sink())?;
    genesis.validate().map_err(|error| malformed(path, "genesis", &error))?;
    Ok(genesis)
}

/// Does not verify it. Its blanks and the order of its fields are free.
///
/// # Errors
/// [`FileError`].
#[inline]
pub fn proof(path: &Path) -> Result<Proof, FileError> {
    proof_from(path, open(path)?)
}

/// As [`proof`], from any source. `path` is its name in errors.
///
/// # Errors
/// [`FileError`].
pub fn proof_from(path: &Path, source: impl Read) -> Result<Proof, FileError> {
    let (mut of_file, mut of_proof) = (JsonDigest::default(), JsonDigest::default());
    let proof: Proof = parse(path, source, "proof", &mut of_file)?;
    serde_json::to_writer(&mut of_proof, &proof)
        .map_err(|error| malformed(path, "proof", &error))?;
    match (of_file.finish(), of_proof.finish()) {
        (Some(one), Some(other)) if one == other => Ok(proof),
        _ => Err(FileError::ForeignFields(path.to_owned())),
    }
}

/// A file of `proofs epochs --record`. Does not verify it.
///
/// # Errors
/// [`FileError`].
#[inline]
pub fn epochs(path: &Path) -> Result<EpochsProof, FileError> {
    parse(path, open(path)?, "record of epochs", io::sink())
}

/// `None` if there is no such file.
///
/// # Errors
/// [`FileError`].
#[inline]
pub fn state(path: &Path) -> Result<Option<State>, FileError> {
    match File::open(path) {
        Ok(file) => parse(path, file, "state of a verifier", io::sink()).map(Some),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(reason) => Err(unreadable(path, reason)),
    }
}

/// # Errors
/// [`FileError`].
pub fn salt(path: &Path) -> Result<Hash, FileError> {
    let text = io::read_to_string(open(path)?.take(SALT_BYTES_MAX));
    let text = text.map_err(|reason| unreadable(path, reason))?;
    let expected = "salt of `records new-salt`";
    text.trim_ascii_end().parse().map_err(|error| malformed(path, expected, &error))
}

/// `copy` gets the text too.
fn parse<T: DeserializeOwned>(
    path: &Path,
    mut source: impl Read,
    expected: &'static str,
    mut copy: impl Write,
) -> Result<T, FileError> {
    // With one type of reader, the parser of each part of a proof is compiled only once.
    let (source, copy): (&mut dyn Read, &mut dyn Write) = (&mut source, &mut copy);
    let mut tee = Tee { source: source.take(FILE_BYTES_MAX + 1), copy };
    match serde_json::from_reader(BufReader::new(&mut tee)) {
        _ if tee.source.limit() == 0 => Err(FileError::TooLarge(path.to_owned())),
        Ok(value) => Ok(value),
        Err(error) if error.is_io() => Err(unreadable(path, error.into())),
        Err(error) => Err(malformed(path, expected, &error)),
    }
}

fn open(path: &Path) -> Result<File, FileError> {
    File::open(path).map_err(|reason| unreadable(path, reason))
}

fn unreadable(path: &Path, reason: io::Error) -> FileError {
    FileError::Unreadable { path: path.to_owned(), reason }
}

/// The reason can quote a stranger's text, which must not begin a line of its own or move the cursor.
fn malformed(path: &Path, expected: &'static str, reason: &dyn ToString) -> FileError {
    let reason = reason.to_string().replace(char::is_control, " ");
    FileError::Malformed { path: path.to_owned(), expected, reason }
}

struct Tee<R, W> {
    source: R,
    copy: W,
}

impl<R: Read, W: Write> Read for Tee<R, W> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.source.read(buffer)?;
        self.copy.write_all(&buffer[..count])?;
        Ok(count)
    }
}
