//! A copy of the pure crates and the simulator, with a workspace of its own.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use crate::repository::Repository;

/// The simulator and all crates that it uses.
const MEMBERS: [&str; 9] = [
    "crates/types",
    "crates/chain",
    "crates/routing",
    "crates/ledger",
    "crates/replica",
    "crates/testing",
    "crates/wire",
    "crates/decisions",
    "sim",
];

pub struct Tree {
    pub root: PathBuf,
}

impl Tree {
    /// Brings the copy in `root` up to date. Equal files are not written again, so cargo rebuilds
    /// only what changed.
    pub fn copy(root: PathBuf) -> Result<Self> {
        let tree = Self { root };
        let repository = Repository::read()?;
        let mut copied = BTreeSet::new();
        for (path, text) in &repository.files {
            let is_of = |member: &&str| {
                path.strip_prefix(*member).is_some_and(|rest| rest.starts_with('/'))
            };
            let (true, Some(text)) = (MEMBERS.iter().any(is_of), text) else { continue };
            tree.write(path, text)?;
            copied.insert(path.clone());
        }
        tree.remove_others("crates", &copied)?;
        tree.remove_others("sim", &copied)?;
        let text = |name: &str| {
            let file = repository.files.get(name).and_then(Option::as_ref);
            file.with_context(|| format!("there is no {name}"))
        };
        tree.write("Cargo.toml", &manifest_of_copy(text("Cargo.toml")?)?)?;
        tree.write("Cargo.lock", text("Cargo.lock")?)?;
        Ok(tree)
    }

    pub fn read(&self, path: &str) -> Result<String> {
        let path = self.root.join(path);
        fs::read_to_string(&path).with_context(|| format!("reading {}", path.display()))
    }

    /// Writes a file of the copy, unless the text is equal.
    pub fn write(&self, path: &str, text: &str) -> Result<()> {
        let path = self.root.join(path);
        if fs::read_to_string(&path).is_ok_and(|found| found == text) {
            return Ok(());
        }
        let folder = path.parent().context("a file without a folder")?;
        let written = fs::create_dir_all(folder).and_then(|()| fs::write(&path, text));
        written.with_context(|| format!("writing {}", path.display()))
    }

    /// Removes files that the checkout no longer has.
    fn remove_others(&self, folder: &str, copied: &BTreeSet<String>) -> Result<()> {
        for entry in fs::read_dir(self.root.join(folder)).context("reading the copy")? {
            let entry = entry.context("reading the copy")?;
            let name = entry.file_name();
            let path = format!("{folder}/{}", name.to_string_lossy());
            if entry.path().is_dir() {
                self.remove_others(&path, copied)?;
            } else if !copied.contains(&path) {
                remove(&entry.path())?;
            }
        }
        Ok(())
    }
}

fn remove(path: &Path) -> Result<()> {
    fs::remove_file(path).with_context(|| format!("removing {}", path.display()))
}

/// The workspace manifest with the copied members only.
fn manifest_of_copy(manifest: &str) -> Result<String> {
    let mut manifest: toml::Table = manifest.parse()?;
    let workspace = manifest.get_mut("workspace").and_then(toml::Value::as_table_mut);
    let workspace = workspace.context("the manifest has no workspace")?;
    workspace.remove("default-members");
    *workspace.get_mut("members").context("the manifest lists no members")? =
        MEMBERS.to_vec().into();
    Ok(manifest.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_copy_has_only_what_the_simulator_needs() {
        let original = "[workspace]\na = 1\ndefault-members = ['cli']\nmembers = ['cli']\n";
        let copied = manifest_of_copy(original).unwrap();
        let expected = "[workspace]\na = 1\nmembers = [\"crates/types\", \"crates/chain\", \
                        \"crates/routing\", \"crates/ledger\", \"crates/replica\", \
                        \"crates/testing\", \"crates/wire\", \"crates/decisions\", \
                        \"sim\"]\n";
        assert_eq!(copied, expected);
        assert!(manifest_of_copy("[workspace]").is_err());
    }
}
