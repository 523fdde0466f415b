//! `cargo xtask manual`: builds `docs` as a searchable site, with mdBook.

use std::path::Path;

use anyhow::{Result, ensure};

use crate::command::{self, Stream};
use crate::needs;

pub fn run_task() -> Result<()> {
    needs::provide("manual")?;
    check()
}

pub fn check() -> Result<()> {
    let site = command::target_dir()?.join("manual");
    build(&site)?;
    println!("{}", site.join("index.html").display());
    Ok(())
}

/// Fails on a warning too: mdBook only warns when it takes `<name>` for HTML and hides it.
pub fn build(site: &Path) -> Result<()> {
    let mut mdbook = command::program("mdbook");
    mdbook.args(["build", "--dest-dir"]).arg(site).env("MDBOOK_LOG", "warn");
    let mut has_warned = false;
    // The search index is loaded only when a reader searches, so its size is no fault.
    command::watch(&mut mdbook, Stream::Stderr, |line| {
        has_warned |= line.contains("WARN") && !line.contains("search index");
    })?;
    ensure!(!has_warned, "mdBook has warned about a page");
    Ok(())
}
