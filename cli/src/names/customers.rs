//! The names of the customers that were opened from this directory, one on each line of a file.
//!
//! A chain has only a hash of a customer's name. With this file, tables show names instead of ids.
//! No payment depends on it, so a failure is a warning.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use tributary_client::{AccountName, Client};
use tributary_reports::Labels;

use crate::cluster::files::PRIVATE_MODE;
use crate::cluster::layout::Layout;
use crate::exit::tell;

pub fn read(root: &Path) -> BTreeSet<AccountName> {
    let path = Layout::new(root).customer_names();
    tributary_reports::read_customer_names(&path).unwrap_or_else(|error| {
        tell(&format!("warning: cannot read {}: {error}", path.display()));
        BTreeSet::new()
    })
}

pub fn remember(root: &Path, names: impl IntoIterator<Item = AccountName>) {
    let known = read(root);
    let new = names.into_iter().filter(|name| !known.contains(name));
    let lines: String = new.map(|name| format!("{name}\n")).collect();
    let path = Layout::new(root).customer_names();
    let file = File::options().append(true).create(true).mode(PRIVATE_MODE).open(&path);
    if let Err(error) = file.and_then(|mut file| file.write_all(lines.as_bytes())) {
        tell(&format!("warning: cannot write {}, so tables show ids: {error}", path.display()));
    }
}

/// With the names of the customers that were opened from this directory.
pub fn labels(client: &Client, root: &Path) -> Labels {
    let root = root.to_owned();
    Labels::new(client.clone(), Box::new(move || read(&root)))
}
