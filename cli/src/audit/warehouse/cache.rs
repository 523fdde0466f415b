//! Local copies of a bucket's files. So DuckDB needs neither an extension nor the bucket's secret.
//!
//! A copy is written only after its hash was checked, and is named by that hash.

use std::collections::BTreeSet;
use std::fs::{self, DirBuilder};
use std::io::ErrorKind;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use tributary_objects::Location;
use tributary_warehouse::{TableFile, Warehouse};

use crate::exit::tell;

/// A larger download is announced.
const QUIET_BYTES_MAX: u64 = 64 << 20;
const PRIVATE_FOLDER_MODE: u32 = 0o700;
const EXTENSION: &str = ".parquet";

/// The folder of one store.
pub struct Cache(PathBuf);

impl Cache {
    pub fn open(root: Option<&Path>, location: &Location) -> Result<Self> {
        let of_user = || {
            let named = std::env::var_os("XDG_CACHE_HOME").filter(|it| !it.is_empty());
            let all =
                named.map(PathBuf::from).or_else(|| Some(std::env::home_dir()?.join(".cache")));
            Some(all?.join("tributary/warehouse"))
        };
        let root = root.map(Path::to_owned).or_else(of_user).context("give --cache")?;
        let store = tributary_verifier::fingerprint(location.to_string().as_bytes(), None)?;
        let folder = std::path::absolute(root.join(store.to_string()))?;
        let made = DirBuilder::new().recursive(true).mode(PRIVATE_FOLDER_MODE).create(&folder);
        made.with_context(|| format!("cannot create {}: see --cache", folder.display()))?;
        Ok(Self(folder))
    }

    /// Removes the copies of all other files, such as merged ones.
    pub fn keep_only<'a>(&self, files: impl Iterator<Item = &'a TableFile>) -> Result<()> {
        let kept: BTreeSet<_> = files.map(name_of).collect();
        for entry in fs::read_dir(&self.0).with_context(|| self.0.display().to_string())? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            // Drafts have another extension: they are the downloads of other programs.
            if name.ends_with(EXTENSION)
                && !kept.contains(&name)
                && let Err(error) = fs::remove_file(entry.path())
                && error.kind() != ErrorKind::NotFound
            {
                return Err(error).context(format!("cannot remove {}", entry.path().display()));
            }
        }
        Ok(())
    }

    /// Downloads those that it lacks, and returns the paths of all.
    pub fn fetch(&self, warehouse: &Warehouse, files: &[&TableFile]) -> Result<Vec<PathBuf>> {
        let (mut paths, mut lacking) = (Vec::new(), Vec::new());
        for file in files {
            let path = self.0.join(name_of(file));
            if !path.metadata().is_ok_and(|it| it.len() == file.bytes) {
                lacking.push((file, path.clone()));
            }
            paths.push(path);
        }
        let bytes = lacking.iter().fold(0, |sum, (file, _)| file.bytes.saturating_add(sum));
        if bytes > QUIET_BYTES_MAX {
            let (megabytes, folder) = (bytes / 1_000_000, self.0.display());
            tell(&format!(
                "Copying {megabytes} MB to {folder}. --from and --to choose fewer days."
            ));
        }
        for (file, path) in lacking {
            tributary_files::replace(&path, warehouse.read(file)?, tributary_files::PRIVATE_MODE)
                .with_context(|| format!("cannot write {}", path.display()))?;
        }
        Ok(paths)
    }
}

fn name_of(file: &TableFile) -> String {
    format!("{}{EXTENSION}", file.hash)
}
