//! Reads and writes the files of results.

use std::fs::{self, File};
use std::io::{BufReader, ErrorKind, Read as _};
use std::path::Path;

use anyhow::{Context, Result, ensure};

use crate::measurement::Measurement;
use crate::mixed::keys::KeySample;
use crate::result::LoadResult;

const RESULT_BYTES_MAX: u64 = 1 << 30;

#[inline]
pub fn read_result(path: &Path) -> Result<LoadResult> {
    let name = path.display();
    let file = File::open(path).with_context(|| format!("cannot read {name}"))?;
    let mut limited = file.take(RESULT_BYTES_MAX);
    let result = serde_json::from_reader(BufReader::new(&mut limited));
    ensure!(limited.limit() > 0, "{name} is too large: the limit is {RESULT_BYTES_MAX} bytes");
    result.with_context(|| format!("{name} is not a file of `loadtest --json`"))
}

/// The measurement of a part, with the name of its file.
#[inline]
pub fn read_part(path: &Path) -> Result<(String, Measurement)> {
    let name = path.display().to_string();
    let part = read_result(path)?.measurement;
    let part = part.with_context(|| format!("{name} is not the result of a run with --part"))?;
    Ok((name, part))
}

/// Finds a wrong path before the load instead of after it. Leaves the file as it is.
pub fn check_writable(path: &Path) -> Result<()> {
    let checked = match File::create_new(path) {
        Ok(_) => fs::remove_file(path),
        Err(_) if path.is_file() || path.is_dir() => {
            File::options().append(true).open(path).map(drop)
        }
        // Opening and closing a pipe would end its reader.
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        Err(error) => Err(error),
    };
    checked.with_context(|| format!("cannot write {}", path.display()))
}

pub fn write(path: &Path, text: &str) -> Result<()> {
    fs::write(path, text).with_context(|| format!("cannot write {}", path.display()))
}

pub fn is_same(one: &Path, other: &Path) -> bool {
    let full = |path: &Path| path.canonicalize().or_else(|_| std::path::absolute(path));
    matches!((full(one), full(other)), (Ok(one), Ok(other)) if one == other)
}

/// The samples of keys in a result.
#[inline]
pub fn read_keys(path: &Path) -> Result<Vec<KeySample>> {
    let samples = read_result(path)?.keys.map(|keys| keys.samples).unwrap_or_default();
    ensure!(
        !samples.is_empty() && samples.iter().all(|sample| !sample.key.is_empty()),
        "{} is not the result of a run with --keys",
        path.display()
    );
    Ok(samples)
}
