//! Where a dealer's key is.

use std::path::{Path, PathBuf};

use clap::Args;

#[derive(Debug, Args)]
pub struct KeyOption {
    /// The dealer's key: a file or a PKCS#11 URI. By default dealer.key in the directory of --cluster.
    #[arg(long = "key-file", alias = "key", value_name = "FILE")]
    key: Option<PathBuf>,
}

impl KeyOption {
    pub fn path(&self, root: &Path) -> PathBuf {
        self.key.clone().unwrap_or_else(|| root.join("dealer.key"))
    }
}
