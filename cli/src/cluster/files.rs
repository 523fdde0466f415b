//! Reads and replaces files of a cluster that running processes may use.

use std::fs;
use std::path::Path;

use anyhow::Context as _;
pub use tributary_files::{PRIVATE_MODE, PUBLIC_MODE};

pub fn read(path: &Path) -> anyhow::Result<String> {
    fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))
}

/// [`tributary_files::replace`], with the path in its error.
pub fn replace(path: &Path, content: &str, mode: u32) -> anyhow::Result<()> {
    let written = tributary_files::replace(path, content, mode);
    written.with_context(|| format!("cannot write {}", path.display()))
}
